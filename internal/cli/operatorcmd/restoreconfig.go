package operatorcmd

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/hsm/recovery"
	"github.com/trentkms/trent/internal/base/terminal"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/server/nodeconfig"
	"github.com/trentkms/trent/internal/server/restore"
	"github.com/trentkms/trent/internal/server/setup"
	"github.com/trentkms/trent/internal/server/target"
)

// backupOpener returns a function that opens a target with the S3 flags as they are now, or else
// with the configuration's settings. The access key is by default beside the configuration.
func (c *configFlags) backupOpener() func(location string) (target.Target, error) {
	s3 := *c.s3()
	if cfg, err := config.Load(c.path); err == nil && cfg.Backup != nil && cfg.Backup.S3 != nil {
		has := targetFlags(*cfg.Backup.S3)
		sameServer := s3.Endpoint == "" || s3.Endpoint == has.Endpoint
		if sameServer && s3.CredentialsFile+s3.RoleARN == "" {
			s3.CredentialsFile, s3.RoleARN = has.CredentialsFile, has.RoleARN
			s3.TokenFile, s3.STSEndpoint = cmp.Or(s3.TokenFile, has.TokenFile), cmp.Or(s3.STSEndpoint, has.STSEndpoint)
		}
		if sameServer {
			s3.Endpoint, s3.Region = has.Endpoint, cmp.Or(s3.Region, has.Region)
			s3.PathStyle, s3.CAFile = cmp.Or(s3.PathStyle, has.PathStyle), cmp.Or(s3.CAFile, has.CAFile)
		}
	}
	if path, err := c.file(); err == nil && s3.CredentialsFile+s3.RoleARN == "" {
		if beside := filepath.Join(filepath.Dir(path), nodeconfig.S3Credentials); readable(beside) == nil {
			s3.CredentialsFile = beside
		}
	}
	return s3.open
}

// loadForRestore finds the backup, and returns the configuration of the node that it is restored
// to. Where flags write the configuration, the region's name and the target come from the backup.
func (c *configFlags) loadForRestore(cmd *cobra.Command, r *restore.Options) (*config.File, error) {
	r.Open = c.backupOpener()
	o := &c.options
	// By themselves, these flags ask for no change of the configuration.
	s3, noBackup := o.S3, o.NoBackup
	o.S3, o.NoBackup = target.S3Options{}, false
	if c.given() {
		found, err := r.Find(cmd.Context(), o.Region)
		if err != nil {
			return nil, err
		}
		o.Region = cmp.Or(o.Region, found)
	}
	existing, err := config.Load(c.path)
	chosen := noBackup || o.BackupTarget+o.BackupS3+o.BackupCommand != "" || err == nil && ships(existing)
	// Without flags, a directory may be a mere copy of the target, and --replace has a node to keep.
	writes := c.given() || err == nil && target.InS3(r.File) && !r.Replace
	if writes && !chosen && r.FromTarget() && !r.Rehearses() {
		o.BackupTarget = r.File
	}
	if target.InS3(o.BackupTarget + o.BackupS3) {
		o.S3 = s3
	}
	c.isolated, c.unsaved = r.DryRun || r.Rehearses(), r.DryRun
	return c.load(cmd, nil)
}

// remember returns a function that makes the configuration what it is now, unless the machine has
// got a node. The next attempt may be from another target, and would take the target of one that
// failed for the operator's choice.
func (c *configFlags) remember() (putBack func(*cobra.Command, *config.File) error) {
	var before []byte
	path, unread := c.file()
	if unread == nil {
		before, unread = os.ReadFile(path)
	}
	return func(cmd *cobra.Command, cfg *config.File) error {
		done, err := setup.Done(cfg)
		switch {
		case done || err != nil:
			return err
		case errors.Is(unread, fs.ErrNotExist):
			err = os.Remove(path)
		case unread != nil:
			err = unread
		default:
			err = setup.SaveConfig(&config.File{Path: path, Source: before})
		}
		if err != nil {
			return fmt.Errorf("%s still has the settings of this attempt: %w", path, err)
		}
		return terminal.Say(cmd.ErrOrStderr(), "Undid the change of %s.\n", path)
	}
}

func ships(cfg *config.File) bool {
	return cfg.Backup != nil && (cfg.Backup.Target != "" || len(cfg.Backup.Command) > 0)
}

// restore runs a restore so that the node's user owns what it writes.
func (c *configFlags) restore(cmd *cobra.Command, r *restore.Options, cfg *config.File) (report *restore.Report, err error) {
	progress := cli.NewProgress(cmd)
	defer progress.Clear()
	r.Progress = func(step string) { progress.Show("%s", step) }
	run := func() (err error) {
		report, err = r.Run(cmd.Context(), cfg)
		return err
	}
	if !c.given() || cfg.HSM.Kind != "pkcs11" {
		err = keepingOwner(cfg, run)
		return report, err
	}
	// Only the node's user makes the library's files its own, and only root may read the keys.
	keys, err := r.RecoveryKeys()
	if err != nil {
		return nil, err
	}
	r.RecoveryKeys = func() ([]*recovery.Key, error) { return keys, nil }
	err = c.asNode(cfg, run)
	return report, err
}

// correctAccount completes a configuration that flags have written: only the decrypted state tells
// the region's account.
func (c *configFlags) correctAccount(cfg *config.File, report *restore.Report) error {
	if report.DryRun || !c.given() || c.options.Account != "" || report.Account == "" || report.Account == cfg.Account {
		return nil
	}
	corrected, err := nodeconfig.Edit(cfg.Path, cfg.Source, &nodeconfig.Options{Account: report.Account}, nil)
	if err == nil {
		err = setup.SaveConfig(corrected)
	}
	if err != nil {
		return fmt.Errorf("the region is restored; set account = %q in %s: %w", report.Account, cfg.Path, err)
	}
	return nil
}

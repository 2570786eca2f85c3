package operatorcmd

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os/exec"
	"path/filepath"
	"reflect"
	"strings"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/cmd/trent/textfile"
	"github.com/trentkms/trent/internal/base/terminal"
	"github.com/trentkms/trent/internal/server/node"
	"github.com/trentkms/trent/internal/server/nodeconfig"
	"github.com/trentkms/trent/internal/server/setup"
)

// configFlags are the flags with which init and join write the node's configuration.
type configFlags struct {
	path    string
	options nodeconfig.Options
}

// add adds the flags that describe the machine, which both commands have.
func (c *configFlags) add(cmd *cobra.Command) {
	f, o := cmd.Flags(), &c.options
	f.SortFlags = false
	f.StringVar(&o.Address, "address", "", "IP address or DNS name at which clients and other nodes reach this machine")
	f.StringVar(&o.Seal, "seal", "", "tpm: seal the embedded HSM with this machine's TPM")
	f.StringVar(&o.TPMDevice, "tpm-device", "", "the TPM's device file (default /dev/tpmrm0)")
	f.StringVar(&o.PKCS11Module, "pkcs11-module", "", "use a PKCS#11 HSM: path of its library")
	f.StringVar(&o.PKCS11Token, "pkcs11-token", "", "label of the PKCS#11 token")
	f.StringVar(&o.PINFile, "pin-file", "", "file with the HSM's PIN, in place of a seal")
	f.BoolVar(&o.AllowSHA1, "allow-oaep-sha1-transport", false, "let keys move between HSMs by OAEP with SHA-1; SoftHSM2 needs it on every node")
	f.StringVar(&o.BackupS3, "backup-s3", "",
		"back up continuously to s3://BUCKET/PREFIX/, with the AWS CLI and the file "+nodeconfig.S3Credentials+" beside the configuration")
	f.StringVar(&o.BackupS3Endpoint, "backup-s3-endpoint", "", "URL of your own S3 server")
	f.StringVar(&o.BackupCommand, "backup-command", "", "back up continuously with this program, which copies its argument off the machine")
	f.StringVar(&o.TLSCertFile, "tls-cert-file", "", "the API's certificate (default: one from the region's CA)")
	f.StringVar(&o.TLSKeyFile, "tls-key-file", "", "the certificate's key")
	f.StringVar(&o.DataDir, "data-dir", "", "the node's data directory (default: the configuration's, or /var/lib/trent)")
	f.StringVar(&c.path, "config", "", config.Usage)
}

// given reports whether a flag asks for a change of the configuration.
func (c *configFlags) given() bool { return !reflect.ValueOf(c.options).IsZero() }

// file returns the absolute path of the configuration, which need not exist.
func (c *configFlags) file() (string, error) {
	path, err := config.Find(c.path)
	if errors.Is(err, config.ErrNone) {
		path = "trent.hcl"
	}
	return filepath.Abs(path)
}

// hasNode reports whether the configuration exists and its data directory holds a node.
func (c *configFlags) hasNode() (bool, error) {
	cfg, err := config.Load(c.path)
	if err != nil {
		return false, nil //nolint:nilerr // the flags may supply what it lacks; otherwise load reports it
	}
	done, err := setup.Done(cfg)
	if errors.Is(err, fs.ErrPermission) {
		err = fmt.Errorf("%w; run this command as root", err)
	}
	return done, err
}

// load returns the configuration. If flags change it, it tests the result as the node's user and
// writes it. It never changes the configuration of a node that exists.
func (c *configFlags) load(cmd *cobra.Command, shared *nodeconfig.Shared) (*config.File, error) {
	if !c.given() {
		cfg, err := config.Load(c.path)
		if err != nil {
			return nil, exit.Usage(err)
		}
		return cfg, nil
	}
	path, err := c.file()
	if err != nil {
		return nil, err
	}
	inUse := exit.Held(fmt.Errorf("this machine has a node already, so %s is unchanged. To change a setting, edit the file and restart the node", path))
	if exists, err := c.hasNode(); err != nil {
		return nil, err
	} else if exists {
		return nil, inUse
	}
	src, err := textfile.Read(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, exit.Usage(fmt.Errorf("read the configuration: %w", err))
	}
	cfg, err := nodeconfig.Edit(path, src, &c.options, shared)
	if err != nil {
		return nil, exit.Usage(err)
	}
	if exists, err := setup.Done(cfg); err != nil {
		return nil, err
	} else if exists {
		return nil, inUse
	}
	tested := cfg
	if shared != nil && shared.Rehearsal {
		tested = node.Isolated(cfg)
	}
	if err := setup.AsOwner(cfg, func() error { return c.test(cmd.Context(), tested) }); err != nil {
		return nil, err
	}
	if err := setup.SaveConfig(cfg); err != nil {
		return nil, err
	}
	return cfg, terminal.Say(cmd.ErrOrStderr(), "Wrote %s.\n", path)
}

// test finds what would keep the node from starting or from shipping backups.
func (c *configFlags) test(ctx context.Context, cfg *config.File) error {
	all := problems(ctx, cfg)
	if c.options.BackupS3 != "" {
		if _, err := exec.LookPath("aws"); err != nil {
			all = append(all, errors.New("--backup-s3 needs the AWS CLI: install the package awscli"))
		}
		if err := readable(filepath.Join(filepath.Dir(cfg.Path), nodeconfig.S3Credentials)); err != nil {
			all = append(all, fmt.Errorf("--backup-s3 needs an access key, in the format of ~/.aws/credentials, that the node's user can read: %w", err))
		}
	}
	var list strings.Builder
	for _, problem := range all {
		if !errors.Is(problem, node.ErrNotTried) {
			list.WriteString("\n- " + problem.Error())
		}
	}
	if list.Len() == 0 {
		return nil
	}
	return exit.Usage(fmt.Errorf("nothing was changed, since the node would not work. Fix this and run the command again:%s", &list))
}

// asNode runs do so that the node's user owns what it writes. A configuration that flags have written
// is known to work for that user; with another one, root may need its own rights.
func (c *configFlags) asNode(cfg *config.File, do func() error) error {
	if c.given() {
		return setup.AsOwner(cfg, func() error { return keepingOwner(cfg, do) })
	}
	return keepingOwner(cfg, do)
}

func keepingOwner(cfg *config.File, do func() error) error {
	defer setup.KeepOwner(cfg, node.NewLogger(cfg.Log))()
	return do()
}

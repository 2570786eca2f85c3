package operatorcmd

import (
	"errors"
	"fmt"
	"io/fs"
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

// configFlags are the flags with which init, join and a restore write the node's configuration.
type configFlags struct {
	path    string
	options nodeconfig.Options
	// isolated makes load leave the backup target untested, and unsaved the file unwritten.
	isolated, unsaved bool
}

// add adds the flags that describe the machine, which all three commands have.
func (c *configFlags) add(cmd *cobra.Command) {
	f, o := cmd.Flags(), &c.options
	f.SortFlags = false
	f.StringVar(&o.Address, "address", "", "IP address or DNS name at which clients and other nodes reach this machine")
	f.StringVar(&o.NodeName, "node-name", "", "the node's name in lists (default: its host name)")
	f.StringVar(&o.Site, "site", "", "the data centre or zone that this machine stands in, such as dc1 (default: the configuration's, or default)")
	f.StringVar(&o.Seal, "seal", "", "tpm: seal the embedded HSM with this machine's TPM")
	f.StringVar(&o.TPMDevice, "tpm-device", "", "the TPM's device file (default /dev/tpmrm0)")
	f.StringVar(&o.PKCS11Module, "pkcs11-module", "", "use a PKCS#11 HSM: path of its library")
	f.StringVar(&o.PKCS11Token, "pkcs11-token", "", "label of the PKCS#11 token")
	f.StringVar(&o.PINFile, "pin-file", "", "file with the HSM's PIN, in place of a seal")
	f.BoolVar(&o.AllowSHA1, "allow-oaep-sha1-transport", false, "let keys move between HSMs by OAEP with SHA-1; SoftHSM2 needs it on every node")
	f.StringVar(&o.BackupTarget, "backup-target", "", "back up continuously to s3://BUCKET/PREFIX or to a directory; "+
		"a bucket's access key is by default in the file "+nodeconfig.S3Credentials+" beside the configuration")
	f.StringVar(&o.BackupS3, "backup-s3", "", "the same as --backup-target, for a bucket")
	c.s3().add(cmd)
	f.StringVar(&o.BackupCommand, "backup-command", "", "back up continuously with this program, which copies its argument off the machine")
	f.StringVar(&o.TLSCertFile, "tls-cert-file", "", "the API's certificate (default: one from the region's CA)")
	f.StringVar(&o.TLSKeyFile, "tls-key-file", "", "the certificate's key")
	f.StringVar(&o.DataDir, "data-dir", "", "the node's data directory (default: the configuration's, or /var/lib/trent)")
	f.StringVar(&c.path, "config", "", config.Usage)
}

// s3 returns the flags that say how a bucket is reached.
func (c *configFlags) s3() *targetFlags { return (*targetFlags)(&c.options.S3) }

// addOfFirstNode also adds the flags that a joining node gets from its token.
func (c *configFlags) addOfFirstNode(cmd *cobra.Command) {
	c.add(cmd)
	f, o := cmd.Flags(), &c.options
	f.StringVar(&o.Region, "region", "", "the region's permanent name (default: the configuration's, or eu-central-1)")
	f.StringVar(&o.Account, "account", "", "the first account's 12 digits (default: the configuration's, or 111122223333)")
	f.StringSliceVar(&o.TLSNames, "tls-name", nil, "a further name for the API's certificate, such as the load balancer's; repeatable")
	f.StringSliceVar(&o.TrustedProxies, "trusted-proxy", nil, "address or network of a load balancer that sends the PROXY protocol; repeatable")
	f.BoolVar(&o.NoConsole, "no-console", false, "do not serve the console")
	f.BoolVar(&o.KMIP, "kmip", false, "also serve KMIP, on port 5696")
	f.BoolVar(&o.Vault, "vault", false, "also serve Vault's API, on port 8200")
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
	if c.isolated || shared != nil && shared.Rehearsal {
		tested = node.Isolated(cfg)
	}
	if err := setup.AsOwner(cfg, func() error { return refuse(cmd, problems(cmd.Context(), tested)) }); err != nil {
		return nil, err
	}
	if c.unsaved {
		return cfg, nil
	}
	if err := setup.SaveConfig(cfg); err != nil {
		return nil, err
	}
	return cfg, terminal.Say(cmd.ErrOrStderr(), "Wrote %s.\n", path)
}

// refuse says the notes among the findings of a check, and returns its problems as one error.
func refuse(cmd *cobra.Command, findings []error) error {
	var list strings.Builder
	for _, found := range findings {
		if _, ok := errors.AsType[remark](found); ok {
			if err := terminal.Say(cmd.ErrOrStderr(), "NOTE: %s\n", found); err != nil {
				return err
			}
		} else if !errors.Is(found, node.ErrNotTried) {
			list.WriteString("\n- " + found.Error())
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

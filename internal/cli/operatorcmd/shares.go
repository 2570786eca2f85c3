package operatorcmd

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/cluster/backup"
	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/cmd/trent/textfile"
	"github.com/trentkms/trent/hsm/recovery"
	"github.com/trentkms/trent/internal/base/terminal"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/cli/admin"
	"github.com/trentkms/trent/internal/server/restore"
	"github.com/trentkms/trent/internal/server/shares"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/membership"
)

// shareFlags give a recovery key as its custodians' shares.
type shareFlags struct{ files, identities []string }

func (f *shareFlags) add(cmd *cobra.Command) {
	cmd.Flags().StringArrayVar(&f.files, "share", nil, "a custodian's share of the recovery key, instead of --recovery-key (repeatable)")
	f.addIdentity(cmd)
}

func (f *shareFlags) addIdentity(cmd *cobra.Command) {
	cmd.Flags().StringArrayVar(&f.identities, "identity", nil, "age identity or SSH key that decrypts a share (repeatable)")
}

func console(cmd *cobra.Command) shares.Console {
	return shares.Console{Context: cmd.Context(), In: cmd.InOrStdin(), Out: cmd.ErrOrStderr()}
}

// use decrypts and verifies the shares, and wipes them once with has returned.
func (f *shareFlags) use(cmd *cobra.Command, with func([]*shares.Share) error) error {
	if len(f.files) == 0 {
		return nil
	}
	if err := cli.ProtectProcess(); err != nil {
		return err
	}
	opener, err := shares.NewOpener(f.identities, console(cmd))
	if err != nil {
		return err
	}
	var all []*shares.Share
	for _, path := range f.files {
		s, err := opener.Open(path)
		if err != nil {
			return err
		}
		defer s.Wipe()
		all = append(all, s)
	}
	return with(all)
}

// keyOr returns the key of the shares or that of a file, nil if neither is given.
func (f *shareFlags) keyOr(cmd *cobra.Command, file, passphrase string) (key *recovery.Key, err error) {
	switch {
	case len(f.files) == 0:
		return readRecoveryKey(cmd, file, passphrase)
	case file != "" || passphrase != "":
		return nil, exit.Usage(errors.New("--share cannot be combined with --recovery-key or --passphrase-file; you are prompted for a share's passphrase"))
	}
	err = f.use(cmd, func(all []*shares.Share) (err error) {
		key, err = shares.Combine(all)
		return err
	})
	return key, err
}

// keysAnd returns the keys of files, and one for each ceremony that the shares are of.
func (f *shareFlags) keysAnd(cmd *cobra.Command, files, passphrases []string) ([]*recovery.Key, error) {
	var keys []*recovery.Key
	if err := f.use(cmd, func(all []*shares.Share) (err error) {
		keys, err = shares.CombineEach(all)
		return err
	}); err != nil {
		return nil, err
	}
	whole, err := readRecoveryKeys(cmd, files, passphrases)
	return append(keys, whole...), err
}

func ceremonyCommand() *cobra.Command {
	var form cli.Format
	var threshold int
	var custodians []string
	cmd := &cobra.Command{
		Use: "ceremony DIRECTORY", Short: "Generate a recovery key and split it into shares for several custodians", Args: cli.Arguments(cobra.ExactArgs(1)),
		Long: "Generate a recovery key and split it into shares. Nobody sees the whole key. Run this on an offline\n" +
			"machine. It creates DIRECTORY with one share per custodian (encrypted with age), the public key to\n" +
			"register, and a record to print and sign.",
		Example: "  trent operator recovery-key ceremony ceremony-1 --threshold 2 \\\n" +
			"    --custodian ann=ann.recipient --custodian bob=id_ed25519.pub --custodian cem=passphrase",
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := shares.NewCeremony(threshold, custodians)
			if err != nil {
				return exit.Usage(err)
			}
			if err := cli.ProtectProcess(); err != nil {
				return err
			}
			record, err := c.Hold(args[0], console(cmd))
			if err != nil {
				return err
			}
			if threshold == len(custodians) {
				_ = terminal.Say(cmd.ErrOrStderr(), "WARNING: every share is needed: the key is lost with any one of them.\n")
			}
			if form == cli.FormatJSON {
				return encode(cmd.OutOrStdout(), record)
			}
			_ = terminal.Say(cmd.ErrOrStderr(), "The shares, %s and %s are in %s. Let each custodian run verify-share, then register the key.\n",
				shares.PublicFile, shares.RecordFile, args[0])
			_, err = io.WriteString(cmd.OutOrStdout(), record.Text())
			return err
		},
	}
	cmd.Flags().IntVar(&threshold, "threshold", 0, "number of shares needed to recover the key, at least 2")
	cmd.Flags().StringArrayVar(&custodians, "custodian", nil, "NAME=RECIPIENT: an age recipient, an SSH public key, a file of these, or \"passphrase\" (repeatable)")
	cli.FormatFlag(cmd, &form)
	return cmd
}

func verifyShareCommand() *cobra.Command {
	var form cli.Format
	var f shareFlags
	var record string
	cmd := &cobra.Command{
		Use: "verify-share FILE", Short: "Check that one share decrypts and is intact", Args: cli.Arguments(cobra.ExactArgs(1)),
		Example: "  trent operator recovery-key verify-share share-1-ann.age --identity ann.key --record record.txt",
		RunE: func(cmd *cobra.Command, args []string) error {
			var recorded []byte
			if record != "" {
				var err error
				if recorded, err = textfile.Read(record); err != nil {
					return exit.Usage(err)
				}
			}
			f.files = args
			return f.use(cmd, func(all []*shares.Share) error {
				s, compared := all[0], "compare it with the record"
				if record != "" {
					if compared = "as in the record"; !strings.Contains(string(recorded), s.Check) {
						return fmt.Errorf("%w: %s does not list this share of %s, with check value %s", shares.ErrWrong, record, s.Set.KeyName(), s.Check)
					}
				}
				if form == cli.FormatJSON {
					return encode(cmd.OutOrStdout(), map[string]any{"name": s.Set.KeyName(), "custodian": s.Custodian(), "number": s.Number,
						"threshold": s.Set.Threshold(), "custodians": s.Set.Custodians, "check": s.Check, "inRecord": record != ""})
				}
				return terminal.Say(cmd.OutOrStdout(), "ok: share %d of %s, held by %s; %d of %d are needed\ncheck value %s, %s\n",
					s.Number, s.Set.KeyName(), s.Custodian(), s.Set.Threshold(), len(s.Set.Custodians), s.Check, compared)
			})
		},
	}
	f.addIdentity(cmd)
	cmd.Flags().StringVar(&record, "record", "", "the ceremony's record, to compare the check value with")
	cli.FormatFlag(cmd, &form)
	return cmd
}

func rehearseCommand() *cobra.Command {
	var form cli.Format
	var f shareFlags
	var keyFile, passphrase string
	cmd := &cobra.Command{
		Use: "rehearse [SNAPSHOT]", Short: "Test a recovery key or its shares, without restoring", Args: cli.Arguments(cobra.MaximumNArgs(1)),
		Long: "Test a recovery key or its shares, and verify a snapshot with it. This needs no node and writes\n" +
			"nothing. The key is held in memory while it runs, so use a machine that you would trust with a\n" +
			"ceremony.",
		Example: "  trent operator recovery-key rehearse region.snapshot --share share-1-ann.age --identity ann.key --share share-3-cem.age",
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 { // before anybody types a passphrase
				if _, err := restore.CheckDigest(args[0]); err != nil {
					return err
				}
			}
			if err := cli.ProtectProcess(); err != nil {
				return err
			}
			key, err := f.keyOr(cmd, keyFile, passphrase)
			if err != nil {
				return err
			}
			if key == nil {
				return exit.Usage(errNoRecoveryKey)
			}
			spki, err := key.Public()
			if err != nil {
				return err
			}
			name, err := membership.RecoveryKeyName(spki)
			if err != nil {
				return err
			}
			var snapshot *restore.Snapshot
			var receipt string
			opens := "Pass a snapshot to prove that it can decrypt the region's data."
			if len(args) > 0 {
				progress := cli.NewProgress(cmd)
				progress.Show("Decrypting and verifying the snapshot")
				var header *backup.Header
				snapshot, err = restore.Inspect(args[0], func(file *backup.File) ([]byte, error) {
					header = &file.Header
					return region.OpenBackupOffline(cmd.Context(), file, key)
				})
				progress.Clear()
				if err != nil {
					return fmt.Errorf("%s is intact, but cannot decrypt the snapshot: %w", name, err)
				}
				for _, d := range snapshot.DomainKeys {
					if !slices.Contains(d.WrappedFor, name) {
						return fmt.Errorf("%s cannot restore this snapshot: it lacks version %d of the domain key. Save a new one once the rotation has ended", name, d.Version)
					}
				}
				receipt, err = rehearsalReceipt(cmd.Context(), key, name, header)
				if err != nil {
					return err
				}
				opens = fmt.Sprintf("It decrypts the snapshot of %s at index %d, with %s. Nothing was restored.", snapshot.Region, snapshot.Index, cli.Count(snapshot.Keys, "key"))
			}
			if form == cli.FormatJSON {
				return encode(cmd.OutOrStdout(), map[string]any{"name": name, "snapshot": snapshot, "receipt": receipt})
			}
			if receipt != "" {
				return terminal.Say(cmd.OutOrStdout(), "ok: %s is intact. %s\nTo have the region's status show the date, run on a node:\n"+
					"  trent operator recovery-key record-rehearsal %s\n", name, opens, receipt)
			}
			return terminal.Say(cmd.OutOrStdout(), "ok: %s is intact. %s\n", name, opens)
		},
	}
	f.add(cmd)
	cmd.Flags().StringVar(&keyFile, "recovery-key", "", "recovery key file, instead of shares")
	passphraseFlag(cmd, &passphrase)
	cli.FormatFlag(cmd, &form)
	return cmd
}

var errNoRecoveryKey = errors.New("give the recovery key with --recovery-key, or its shares with --share")

const oldShares = "The old recovery keys and their shares can still decrypt earlier snapshots and continuous backups,\n" +
	"including every key in them. Save a new snapshot, copy it off the region's machines, and rehearse with\n" +
	"that copy and the new key. Only then destroy the old shares, and the backups from before the change."

func replaceRecoveryCommand() *cobra.Command {
	var f admin.Flags
	var yes bool
	in := membership.RotationRequest{DestroyOld: true}
	cmd := &cobra.Command{
		Use: "replace FILE.pub|DIRECTORY", Short: "Replace all recovery keys with a new one, for example when a custodian leaves", Args: cli.Arguments(cobra.ExactArgs(1)),
		Long: "Replace all registered recovery keys with a new one. This rotates the domain key with --destroy-old,\n" +
			"so that the old keys cannot decrypt anything saved later. No old share is needed.\n\n" + oldShares,
		Example: "  trent operator recovery-key replace ceremony-2/recovery.pub --yes",
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if in.RecoveryKey, err = readPublic(args[0]); err != nil {
				return exit.Usage(err)
			}
			if !in.DryRun && !yes {
				return exit.Held(fmt.Errorf("%s\nRerun with --yes to confirm, or with --dry-run to preview", deadBackups))
			}
			if err := rotate(cmd, &f, in, false); err != nil || in.DryRun {
				return err
			}
			_, err = fmt.Fprintln(cmd.ErrOrStderr(), oldShares)
			return err
		},
	}
	f.Add(cmd)
	cmd.Flags().BoolVar(&in.DryRun, "dry-run", false, "show what would happen, without changing anything")
	cmd.Flags().BoolVar(&yes, "yes", false, "confirm destroying the old domain key versions")
	return cmd
}

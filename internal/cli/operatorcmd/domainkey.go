package operatorcmd

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/cluster/durable"
	"github.com/trentkms/trent/cluster/notify"
	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/cmd/trent/textfile"
	"github.com/trentkms/trent/hsm/recovery"
	"github.com/trentkms/trent/internal/base/terminal"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/cli/admin"
	"github.com/trentkms/trent/internal/server/shares"
	"github.com/trentkms/trent/internal/service/operator"
	"github.com/trentkms/trent/region/membership"
)

// deadBackups says what destroying domain keys means. It is printed before that is done.
const deadBackups = "Destroying old domain key versions cannot be undone. Afterwards, the region's HSMs cannot decrypt\n" +
	"snapshots taken before the rotation ended, earlier session tokens and import tokens are refused, and\n" +
	"previously registered recovery keys cannot decrypt new snapshots. Save a new snapshot after the\n" +
	"rotation, and keep the old recovery keys until you have verified it with the new one."

func rotateCommand() *cobra.Command {
	var f admin.Flags
	var in membership.RotationRequest
	var recoveryFile string
	var yes, noWait bool
	cmd := &cobra.Command{
		Use: "rotate-domain-key", Short: "Rotate the domain key, without downtime", Args: cli.Arguments(cobra.NoArgs),
		Long: "Create a new version of the domain key in the HSM, distribute it to every node, and rewrap all keys\n" +
			"with it. The region keeps serving, and the rotation survives a change of leader. 'trent operator\n" +
			"status' shows its progress.\n\n" +
			"With --destroy-old, every HSM then destroys the old versions and all transport keys that they were\n" +
			"ever wrapped for.\n\n" + deadBackups,
		Example: "  trent operator rotate-domain-key\n" +
			"  trent operator rotate-domain-key --destroy-old --recovery-key new.key.pub --dry-run",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if recoveryFile != "" {
				var err error
				if in.RecoveryKey, err = readPublic(recoveryFile); err != nil {
					return exit.Usage(err)
				}
			}
			if in.DestroyOld && !in.DryRun && !yes {
				return exit.Held(fmt.Errorf("%s\nRerun with --yes to confirm, or with --dry-run to preview", deadBackups))
			}
			return rotate(cmd, &f, in, noWait)
		},
	}
	f.Add(cmd)
	cmd.Flags().BoolVar(&in.DestroyOld, "destroy-old", false, "destroy the old versions afterwards; the HSMs can then no longer decrypt older snapshots")
	cmd.Flags().StringVar(&recoveryFile, "recovery-key", "", "public recovery key to register for the new version; with --destroy-old it replaces all others")
	cmd.Flags().BoolVar(&in.DryRun, "dry-run", false, "show what would happen, without changing anything")
	cmd.Flags().BoolVar(&yes, "yes", false, "confirm --destroy-old")
	cmd.Flags().BoolVar(&noWait, "no-wait", false, "return as soon as the rotation has started")
	return cmd
}

func rotate(cmd *cobra.Command, f *admin.Flags, in membership.RotationRequest, noWait bool) error {
	plan, err := operator.RotateDomainKey.Call(cmd.Context(), f, in)
	if err != nil {
		return err
	}
	out := cmd.OutOrStdout()
	if in.DryRun || noWait || !plan.Started {
		if err := f.Print(out, plan, func(w io.Writer) error { return printPlan(w, &plan) }); err != nil {
			return err
		}
	}
	switch {
	case len(plan.Blocked) > 0:
		return exit.Held(fmt.Errorf("the rotation cannot start: %s", strings.Join(plan.Blocked, "; ")))
	case in.DryRun || noWait:
		return nil
	}
	st, err := awaitRotation(cmd, f, plan.To)
	if err != nil {
		return err
	}
	return f.Print(out, st, func(w io.Writer) error {
		_, err := fmt.Fprintf(w, "domain key version %d is active, %d objects rewrapped%s\n", st.To, st.Done, destroyedWord(&plan))
		return err
	})
}

func destroyedWord(p *membership.RotationPlan) string {
	if !p.DestroyOld {
		return ""
	}
	return ", old versions destroyed. Save a new snapshot now: the region's HSMs can no longer decrypt older ones"
}

// rotationPoll is how often a waiting command asks for the progress of the rotation.
const rotationPoll = 300 * time.Millisecond

// awaitRotation waits for the end of a rotation. It shows progress on a terminal, and reports what
// holds the rotation up anywhere. Interrupting it does not stop the rotation.
func awaitRotation(cmd *cobra.Command, f *admin.Flags, to uint32) (*membership.RotationStatus, error) {
	ctx, progress := cmd.Context(), cli.NewProgress(cmd)
	defer progress.Clear()
	said := ""
	for {
		st, err := operator.GetDomainKeyRotation.Call(ctx, f, operator.None{})
		if err == nil && st != nil && (st.To > to || st.FinishedAt != (time.Time{})) {
			return st, nil
		}
		obstacle := ""
		switch {
		case err != nil:
			obstacle = err.Error()
		case st != nil:
			obstacle = st.Waiting
		}
		if notify.Changed(&said, obstacle) && obstacle != "" {
			progress.Clear()
			_ = terminal.Say(cmd.ErrOrStderr(), "Waiting: %s\n", obstacle)
		}
		if err == nil && st != nil {
			progress.Show("Domain key%s", rotationWord(st))
		}
		select {
		case <-ctx.Done():
			return nil, errors.New("the rotation continues in the background; 'trent operator status' shows its progress")
		case <-time.After(rotationPoll):
		}
	}
}

// rotationWord describes a rotation in the status of a node.
func rotationWord(r *membership.RotationStatus) string {
	switch {
	case r == nil:
		return ""
	case !r.FinishedAt.IsZero():
		return ", since " + r.FinishedAt.Format(time.RFC3339)
	}
	s := fmt.Sprintf(", rotation to version %d: %s, %d of %d rewrapped", r.To, r.Phase, r.Done, r.Total)
	if len(r.Pending) > 0 {
		s += ", not yet destroyed on " + strings.Join(r.Pending, ", ")
	}
	if r.Waiting != "" {
		s += "; waiting: " + r.Waiting
	}
	return s
}

func printPlan(w io.Writer, p *membership.RotationPlan) error {
	_, err := fmt.Fprintf(w, "new version     %d\nolder versions  %s\nobjects         %d to rewrap\nnodes           %s\n", p.To, listed(p.Older), p.Objects, strings.Join(p.Nodes, ", "))
	if len(p.Absent) > 0 {
		_, e := fmt.Fprintln(w, "absent         ", strings.Join(p.Absent, ", "))
		err = errors.Join(err, e)
	}
	if p.DestroyOld {
		_, e := fmt.Fprintf(w, "destroys        versions %s, the transport keys of all nodes, recovery keys: %s\n\n%s\n", listed(p.Older), listed(p.RecoveryKeys), deadBackups)
		err = errors.Join(err, e)
	}
	return err
}

// listed puts commas between values.
func listed[T any](all []T) string {
	if len(all) == 0 {
		return "none"
	}
	return strings.Trim(strings.ReplaceAll(fmt.Sprint(all), " ", ", "), "[]")
}

func recoveryKeyCommand() *cobra.Command {
	return cli.Group("recovery-key", "Manage offline keys that decrypt snapshots if all HSMs are lost",
		recoveryGenerateCommand(), ceremonyCommand(), recoveryRegisterCommand(), recoveryListCommand(), verifyShareCommand(), rehearseCommand(),
		recordRehearsalCommand(), replaceRecoveryCommand(), recoveryRemoveCommand())
}

// recoveryMade is the output of recovery-key generate.
type recoveryMade struct {
	Name    string `json:"name"`
	Private string `json:"privateKeyFile"`
	Public  string `json:"publicKeyFile"`
}

func recoveryGenerateCommand() *cobra.Command {
	var form cli.Format
	var passphrase string
	cmd := &cobra.Command{
		Use: "generate FILE", Short: "Generate a recovery key: FILE (protected by a passphrase) and FILE.pub", Args: cli.Arguments(cobra.ExactArgs(1)),
		Long: "Generate a recovery key. Run this on an offline machine. FILE is the private key, as encrypted PKCS\n" +
			"#8 that openssl can read. FILE.pub is the public key, which you register with the region.\n\n" +
			"Store FILE, the passphrase and the snapshots in separate places: anyone who has all three has every\n" +
			"key of the region.",
		Example: "  trent operator recovery-key generate recovery.key --passphrase-file passphrase.txt",
		RunE: func(cmd *cobra.Command, args []string) error {
			secret, err := newPassphrase(cmd, passphrase)
			if err != nil {
				return exit.Usage(err)
			}
			defer clear(secret)
			made, err := makeRecoveryKey(args[0], secret)
			if err != nil {
				return err
			}
			if form == cli.FormatJSON {
				return json.NewEncoder(cmd.OutOrStdout()).Encode(made)
			}
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "%s\nprivate key  %s\npublic key   %s, for 'trent operator recovery-key register'\n", made.Name, made.Private, made.Public)
			return err
		},
	}
	cli.FormatFlag(cmd, &form)
	passphraseFlag(cmd, &passphrase)
	return cmd
}

func makeRecoveryKey(path string, passphrase []byte) (made recoveryMade, err error) {
	if err := cli.ProtectProcess(); err != nil {
		return made, err
	}
	if err := errors.Join(durable.Absent(path), durable.Absent(path+".pub")); err != nil {
		return made, err
	}
	key, err := recovery.Generate()
	if err != nil {
		return made, err
	}
	private, err := key.Seal(passphrase)
	if err != nil {
		return made, exit.Usage(err)
	}
	public, err := key.PublicPEM()
	if err != nil {
		return made, err
	}
	spki, err := key.Public()
	if err != nil {
		return made, err
	}
	made = recoveryMade{Private: path, Public: path + ".pub"}
	if made.Name, err = membership.RecoveryKeyName(spki); err != nil {
		return made, err
	}
	if err := durable.Create(made.Private, durable.Bytes(private)); err != nil {
		return made, err
	}
	if err := durable.Create(made.Public, durable.Bytes(public)); err != nil {
		return made, errors.Join(err, os.Remove(made.Private))
	}
	return made, nil
}

// readPublic reads the public half of a recovery key from its file, or from a ceremony's directory.
func readPublic(path string) ([]byte, error) {
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		path = filepath.Join(path, shares.PublicFile)
	}
	b, err := textfile.Read(path)
	if err != nil {
		return nil, err
	}
	spki, err := recovery.ParsePublic(b)
	if err != nil {
		return nil, fmt.Errorf("%s: %w; give the FILE.pub of 'recovery-key generate', or the directory or %s of a ceremony", path, err, shares.PublicFile)
	}
	return spki, nil
}

func recoveryRegisterCommand() *cobra.Command {
	var f admin.Flags
	cmd := &cobra.Command{
		Use: "register FILE.pub", Short: "Register a recovery key with the region", Args: cli.Arguments(cobra.ExactArgs(1)),
		Example: "  trent operator recovery-key register recovery.key.pub",
		RunE: func(cmd *cobra.Command, args []string) error {
			spki, err := readPublic(args[0])
			if err != nil {
				return exit.Usage(err)
			}
			info, err := operator.RegisterRecoveryKey.Call(cmd.Context(), &f, spki)
			if err != nil {
				return err
			}
			return f.Print(cmd.OutOrStdout(), info, func(w io.Writer) error {
				_, err := fmt.Fprintf(w, "%s can recover domain key versions %s. Save a snapshot now: it cannot decrypt older ones.\n", info.Name, listed(info.Versions))
				return err
			})
		},
	}
	f.Add(cmd)
	return cmd
}

func recoveryListCommand() *cobra.Command {
	return admin.Command(&cobra.Command{
		Use: "list", Short: "List the registered recovery keys", Args: cli.Arguments(cobra.NoArgs),
		Example: "  trent operator recovery-key list",
	}, operator.ListRecoveryKeys, nil, func(w io.Writer, all []membership.RecoveryKeyInfo) error {
		for _, k := range all {
			if _, err := fmt.Fprintf(w, "%s  since %s, versions %s\n", k.Name, k.CreatedAt.Format(time.RFC3339), listed(k.Versions)); err != nil {
				return err
			}
		}
		return nil
	})
}

// removeRecoveryDry prints what removing a recovery key would do.
func removeRecoveryDry(cmd *cobra.Command, f *admin.Flags, name string) error {
	all, err := operator.ListRecoveryKeys.Call(cmd.Context(), f, operator.None{})
	if err != nil {
		return err
	}
	at := slices.IndexFunc(all, func(k membership.RecoveryKeyInfo) bool { return k.Name == name })
	if at < 0 {
		return fmt.Errorf("there is no recovery key %q", name)
	}
	left := map[string]any{"name": name, "versions": all[at].Versions, "recoveryKeysLeft": len(all) - 1, "dryRun": true}
	return f.Print(cmd.OutOrStdout(), left, func(w io.Writer) error {
		_, err := fmt.Fprintf(w, "Recovery key %s would be removed, with %d wrapped versions of the domain key; %d recovery keys would be left. Nothing was done.\n",
			name, all[at].Versions, len(all)-1)
		return err
	})
}

func recoveryRemoveCommand() *cobra.Command {
	var f admin.Flags
	var dryRun bool
	cmd := &cobra.Command{
		Use: "remove NAME", Short: "Unregister a recovery key", Args: cli.Arguments(cobra.ExactArgs(1)),
		Long: "Unregister a recovery key. It can still decrypt snapshots taken earlier. To make it useless for\n" +
			"future ones, run 'trent operator rotate-domain-key --destroy-old'.",
		Example: "  trent operator recovery-key remove recovery-3f9a1c2e7b4d8a60 --dry-run",
		RunE: func(cmd *cobra.Command, args []string) error {
			if dryRun {
				return removeRecoveryDry(cmd, &f, args[0])
			}
			return operator.RemoveRecoveryKey.Do(cmd.Context(), &f, byName(args))
		},
	}
	f.Add(cmd)
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show what would happen, without changing anything")
	return cmd
}

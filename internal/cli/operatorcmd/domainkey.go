package operatorcmd

import (
	"bytes"
	"context"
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
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/cli/admin"
	"github.com/trentkms/trent/internal/operator"
	"github.com/trentkms/trent/internal/shares"
	"github.com/trentkms/trent/region/membership"
)

// deadBackups says what destroying domain keys means. It is printed before that is done.
const deadBackups = "Destroying the older versions of the domain key cannot be undone: no HSM of the region opens a snapshot taken before the end\n" +
	"of the rotation, session tokens and import tokens issued earlier are refused, and recovery keys registered earlier open\n" +
	"no later snapshot. Take a new snapshot when the rotation is done, and keep the old recovery keys until the new one has verified it."

func rotateCommand() *cobra.Command {
	var f admin.Flags
	var in membership.RotationRequest
	var recoveryFile string
	var yes, noWait bool
	cmd := &cobra.Command{
		Use: "rotate-domain-key", Short: "Make a new version of the domain key and wrap everything under it, while traffic continues", Args: cli.Arguments(cobra.NoArgs),
		Long: "Make a new version of the domain key inside the HSM, distribute it to every node, and wrap everything under it that was\n" +
			"wrapped under older versions. Traffic continues, and so does the rotation if the leader changes. 'trent operator status'\n" +
			"shows its progress.\n\n" +
			"With --destroy-old the older versions are destroyed in every HSM afterwards, with every transport key that they were ever\n" +
			"wrapped for. " + deadBackups,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if recoveryFile != "" {
				var err error
				if in.RecoveryKey, err = readPublic(recoveryFile); err != nil {
					return exit.Usage(err)
				}
			}
			if in.DestroyOld && !in.DryRun && !yes {
				return exit.Held(fmt.Errorf("%s\nRun it again with --yes to confirm, or with --dry-run to see what would be done", deadBackups))
			}
			return rotate(cmd, &f, in, noWait)
		},
	}
	f.Add(cmd)
	cmd.Flags().BoolVar(&in.DestroyOld, "destroy-old", false, "destroy the older versions afterwards; the HSMs then open no older snapshot")
	cmd.Flags().StringVar(&recoveryFile, "recovery-key", "", "public half of a recovery key to register with the new version; with --destroy-old it replaces those registered")
	cmd.Flags().BoolVar(&in.DryRun, "dry-run", false, "say what would be done and do nothing")
	cmd.Flags().BoolVar(&yes, "yes", false, "confirm --destroy-old")
	cmd.Flags().BoolVar(&noWait, "no-wait", false, "return as soon as the rotation has begun")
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
		return exit.Held(fmt.Errorf("the rotation cannot begin: %s", strings.Join(plan.Blocked, "; ")))
	case in.DryRun || noWait:
		return nil
	}
	st, err := awaitRotation(cmd.Context(), f, cmd.ErrOrStderr(), plan.To)
	if err != nil {
		return err
	}
	return f.Print(out, st, func(w io.Writer) error {
		_, err := fmt.Fprintf(w, "domain key version %d is active, %d objects wrapped again%s\n", st.To, st.Done, destroyedWord(&plan))
		return err
	})
}

func destroyedWord(p *membership.RotationPlan) string {
	if !p.DestroyOld {
		return ""
	}
	return ", older versions destroyed. Take a new snapshot now: no HSM of the region opens an older one any more"
}

// rotationPoll is how often a waiting command asks for the progress of the rotation.
const rotationPoll = 300 * time.Millisecond

// awaitRotation waits for the end of a rotation and prints what it waits for. Interrupting it does not stop the rotation.
func awaitRotation(ctx context.Context, f *admin.Flags, progress io.Writer, to uint32) (*membership.RotationStatus, error) {
	said := ""
	for {
		st, err := operator.GetDomainKeyRotation.Call(ctx, f, operator.None{})
		if err == nil && st != nil && (st.To > to || st.FinishedAt != (time.Time{})) {
			return st, nil
		}
		now := ""
		switch {
		case err != nil:
			now = err.Error()
		case st != nil:
			now = strings.TrimPrefix(rotationWord(st), ", ")
		}
		if notify.Changed(&said, now) {
			_, _ = fmt.Fprintln(progress, now)
		}
		select {
		case <-ctx.Done():
			return nil, errors.New("the rotation continues by itself; 'trent operator status' shows its progress")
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
	s := fmt.Sprintf(", rotation to version %d: %s, %d of %d wrapped again", r.To, r.Phase, r.Done, r.Total)
	if len(r.Pending) > 0 {
		s += ", not yet destroyed on " + strings.Join(r.Pending, ", ")
	}
	if r.Waiting != "" {
		s += "; waits: " + r.Waiting
	}
	return s
}

func printPlan(w io.Writer, p *membership.RotationPlan) error {
	_, err := fmt.Fprintf(w, "new version     %d\nolder versions  %s\nobjects         %d to be wrapped again\nnodes           %s\n", p.To, listed(p.Older), p.Objects, strings.Join(p.Nodes, ", "))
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
	return cli.Group("recovery-key", "Offline keys that open a snapshot when every HSM of the region is lost",
		recoveryGenerateCommand(), ceremonyCommand(), recoveryRegisterCommand(), recoveryListCommand(), verifyShareCommand(), rehearseCommand(),
		replaceRecoveryCommand(), recoveryRemoveCommand())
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
		Use: "generate FILE", Short: "Make a recovery key: FILE sealed under a passphrase, and FILE.pub", Args: cli.Arguments(cobra.ExactArgs(1)),
		Long: "Make a recovery key on a machine that is offline. FILE contains the private half, PKCS #8 encrypted with the passphrase, which\n" +
			"openssl reads too; FILE.pub contains the public half, to be registered with the region. Keep FILE and the passphrase apart\n" +
			"from each other and from the snapshots: whoever has all three has every key of the region.",
		RunE: func(cmd *cobra.Command, args []string) error {
			secret, err := readPassphrase(passphrase, cmd.InOrStdin())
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
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "%s\nprivate half  %s\npublic half   %s, for 'trent operator recovery-key register'\n", made.Name, made.Private, made.Public)
			return err
		},
	}
	cli.FormatFlag(cmd, &form)
	passphraseFlag(cmd, &passphrase)
	return cmd
}

func passphraseFlag(cmd *cobra.Command, path *string) {
	cmd.Flags().StringVar(path, "passphrase-file", "", "file with the passphrase of the recovery key, - for standard input")
}

func readPassphrase(path string, stdin io.Reader) ([]byte, error) {
	var b []byte
	var err error
	switch path {
	case "":
		return nil, errors.New("give the file with the passphrase with --passphrase-file, - for standard input")
	case "-":
		b, err = io.ReadAll(io.LimitReader(stdin, 4096))
	default:
		b, err = os.ReadFile(path)
	}
	if err != nil {
		return nil, fmt.Errorf("read the passphrase: %w", err)
	}
	return []byte(strings.TrimRight(string(b), "\r\n")), nil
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

// readRecoveryKey opens the file of a recovery key. It returns nil without a path.
func readRecoveryKey(path, passphrase string, stdin io.Reader) (*recovery.Key, error) {
	if path == "" {
		return nil, nil
	}
	file, err := os.ReadFile(path)
	if err == nil && bytes.Contains(file, []byte("BEGIN AGE ENCRYPTED FILE")) {
		return nil, exit.Usage(fmt.Errorf("%s is encrypted with age: if it is a custodian's share, give it with --share", path))
	}
	secret, unread := readPassphrase(passphrase, stdin)
	if unread != nil {
		return nil, exit.Usage(unread)
	}
	defer clear(secret)
	if err != nil {
		return nil, err
	}
	return recovery.Parse(file, secret)
}

func recoveryRegisterCommand() *cobra.Command {
	var f admin.Flags
	cmd := &cobra.Command{
		Use: "register FILE.pub", Short: "Wrap the domain key for a recovery key, now and after every rotation", Args: cli.Arguments(cobra.ExactArgs(1)),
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
				_, err := fmt.Fprintf(w, "%s opens domain key versions %s. Take a snapshot now: it does not open older ones.\n", info.Name, listed(info.Versions))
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
		Use: "remove NAME", Short: "Stop wrapping the domain key for a recovery key", Args: cli.Arguments(cobra.ExactArgs(1)),
		Long: "Stop wrapping the domain key for a recovery key. It still opens earlier snapshots, until the domain key versions in them\n" +
			"are destroyed (rotate-domain-key --destroy-old).",
		RunE: func(cmd *cobra.Command, args []string) error {
			if dryRun {
				return removeRecoveryDry(cmd, &f, args[0])
			}
			return operator.RemoveRecoveryKey.Do(cmd.Context(), &f, byName(args))
		},
	}
	f.Add(cmd)
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "say what would be done and do nothing")
	return cmd
}

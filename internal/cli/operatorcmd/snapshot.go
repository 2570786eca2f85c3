package operatorcmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/cluster/backup"
	"github.com/trentkms/trent/cluster/durable"
	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/hsm/recovery"
	"github.com/trentkms/trent/internal/base/terminal"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/cli/admin"
	"github.com/trentkms/trent/internal/server/node"
	"github.com/trentkms/trent/internal/server/restore"
	"github.com/trentkms/trent/internal/service/operator"
	"github.com/trentkms/trent/region"
)

func snapshotCommand() *cobra.Command {
	return cli.Group("snapshot", "Save, inspect, verify and restore snapshots",
		snapshotSaveCommand(), snapshotReadCommand("inspect", "Show the contents of a snapshot", true),
		snapshotReadCommand("verify", "Decrypt a snapshot and verify it", false), snapshotRestoreCommand())
}

func snapshotSaveCommand() *cobra.Command {
	var f admin.Flags
	cmd := &cobra.Command{
		Use: "save FILE", Short: "Save an encrypted snapshot to a new file and verify it", Args: cli.Arguments(cobra.ExactArgs(1)),
		Long: "Save an encrypted snapshot to a new file and verify it. It contains every change acknowledged so\n" +
			"far.\n\n" +
			"To decrypt it you need an HSM with the domain key, or a recovery key that was registered when it was\n" +
			"taken. Key material inside it is also wrapped with the domain key.",
		Example: "  trent operator snapshot save region.snapshot",
		RunE: func(cmd *cobra.Command, args []string) error {
			r, err := saveSnapshot(cmd, &f, args[0])
			if err != nil {
				return err
			}
			if warning := r.Warning(); warning != "" {
				_ = terminal.Say(cmd.ErrOrStderr(), "WARNING: %s.\n", warning)
			}
			return f.Print(cmd.OutOrStdout(), r, func(w io.Writer) error {
				what := cli.Count(r.Keys, "key")
				if !r.Decrypted {
					what = "digest only"
				}
				_, err := fmt.Fprintf(w, "saved and verified: index %d, %s, domain key version %d\n", r.Index, what, r.SealedUnder)
				return err
			})
		},
	}
	f.Add(cmd)
	return cmd
}

// saveSnapshot writes the node's snapshot to a new file, which has a temporary name until it is
// verified.
func saveSnapshot(cmd *cobra.Command, f *admin.Flags, path string) (r *restore.Snapshot, err error) {
	progress := cli.NewProgress(cmd)
	progress.Show("Taking the snapshot")
	defer progress.Clear()
	from, err := operator.SaveSnapshot.Open(cmd.Context(), f, operator.None{})
	if err != nil {
		return nil, err
	}
	defer func() { _ = from.Close() }()
	err = durable.Create(path, func(to *os.File) error {
		_, err := io.Copy(io.MultiWriter(to, &savedBytes{progress: progress}), from)
		if err != nil {
			return err
		}
		progress.Clear()
		// A node on another machine does not reveal the file key.
		source := snapshotSource{Flags: *f, digestOnly: f.Remote() != ""}
		r, err = source.report(cmd, to.Name())
		if err != nil {
			return fmt.Errorf("the file was written but cannot be verified: %w", err)
		}
		return nil
	})
	return r, err
}

// savedBytes shows how much was written to it.
type savedBytes struct {
	progress *cli.Progress
	n        int64
}

func (s *savedBytes) Write(p []byte) (int, error) {
	s.n += int64(len(p))
	s.progress.Show("Saving the snapshot: %.1f MB", float64(s.n)/1e6)
	return len(p), nil
}

// snapshotSource is a snapshot and what can open it.
type snapshotSource struct {
	admin.Flags
	recoveryFile, passphrase string
	shares                   shareFlags
	digestOnly               bool
}

func (s *snapshotSource) keyFlags(cmd *cobra.Command) {
	cmd.Flags().StringVar(&s.recoveryFile, "recovery-key", "", "decrypt with this recovery key instead of an HSM")
	passphraseFlag(cmd, &s.passphrase)
	s.shares.add(cmd)
}

// report reads and checks a whole file.
func (s *snapshotSource) report(cmd *cobra.Command, path string) (*restore.Snapshot, error) {
	progress := cli.NewProgress(cmd)
	defer progress.Clear()
	if s.digestOnly {
		progress.Show("Checking the snapshot")
		return restore.CheckDigest(path)
	}
	key, err := s.shares.keyOr(cmd, s.recoveryFile, s.passphrase)
	if err != nil {
		return nil, err
	}
	progress.Show("Decrypting and verifying the snapshot")
	return restore.Inspect(path, func(f *backup.File) ([]byte, error) { return s.openKey(cmd.Context(), f, key) })
}

// openKey opens a file key with the recovery key, through the node on this machine, or with the node's HSM if the node is not running.
func (s *snapshotSource) openKey(ctx context.Context, f *backup.File, key *recovery.Key) ([]byte, error) {
	if key != nil {
		return region.OpenBackupOffline(ctx, f, key)
	}
	in, err := node.SealedKeyOf(f)
	if err != nil {
		return nil, err
	}
	if s.Remote() != "" {
		return nil, exit.Usage(errors.New("a snapshot can be decrypted only on a node or with --recovery-key; --digest-only works everywhere"))
	}
	out, err := operator.OpenSnapshot.Call(ctx, s, *in)
	var refused *net.OpError
	if !errors.As(err, &refused) || s.Socket != "" {
		return out, err
	}
	cfg, err := config.Load(s.Config)
	if err != nil {
		return nil, exit.Usage(err)
	}
	module, err := node.OpenHSM(cfg, false, node.NewLoggerFrom("warn", cfg.Log))
	if err != nil {
		return nil, fmt.Errorf("the node is not running, and its HSM cannot be opened: %w", err)
	}
	defer func() { _ = module.Close() }()
	return region.OpenBackupKey(ctx, module, in.Domain, in.Binding, in.Sealed)
}

func snapshotReadCommand(use, short string, show bool) *cobra.Command {
	var s snapshotSource
	cmd := &cobra.Command{
		Use: use + " FILE", Short: short, Args: cli.Arguments(cobra.ExactArgs(1)),
		Long: short + ".\n\n" +
			"The snapshot is decrypted by the local node, by its HSM if the node is stopped, or with a recovery\n" +
			"key. --digest-only needs none of these:\n" +
			"it shows the header and detects corruption, but not tampering.",
		Example: "  trent operator snapshot " + use + " region.snapshot\n" +
			"  trent operator snapshot " + use + " region.snapshot --recovery-key recovery.key --passphrase-file -",
		RunE: func(cmd *cobra.Command, args []string) error {
			r, err := s.report(cmd, args[0])
			if err != nil {
				return err
			}
			return s.Print(cmd.OutOrStdout(), r, func(w io.Writer) error {
				if show {
					return printSnapshot(w, r)
				}
				var err error
				if r.Decrypted {
					_, err = fmt.Fprintf(w, "ok: decrypted and intact, index %d, digest %s\n", r.Index, r.Digest)
				} else {
					_, err = fmt.Fprintf(w, "ok: intact, not decrypted, index %d\n", r.Index)
				}
				return err
			})
		},
	}
	s.Add(cmd)
	s.keyFlags(cmd)
	cmd.Flags().BoolVar(&s.digestOnly, "digest-only", false, "check the digest without decrypting")
	return cmd
}

func printSnapshot(w io.Writer, r *restore.Snapshot) error {
	err := terminal.Say(w, "region %s, cluster %s\ntaken %s by %s, index %d, region time %s\n",
		r.Region, r.ClusterID, r.CreatedAt.Format(time.RFC3339), r.Program, r.Index, r.RegionTime.Format(time.RFC3339))
	for _, d := range r.DomainKeys {
		wrapped := "wrapped for " + strings.Join(d.WrappedFor, ", ")
		if len(d.WrappedFor) == 0 {
			wrapped = "no wrapped copy: an HSM that holds it is needed"
		}
		err = errors.Join(err, terminal.Say(w, "needs domain key version %d (%s), %s\n", d.Version, d.ID, wrapped))
	}
	if r.Decrypted {
		err = errors.Join(err, terminal.Say(w, "accounts %d, keys %d, grants %d\nnodes %s\ndigest %s\n", r.Accounts, r.Keys, r.Grants, strings.Join(r.Nodes, ", "), r.Digest))
	}
	return err
}

// encode writes v as one line of JSON.
func encode(w io.Writer, v any) error { return json.NewEncoder(w).Encode(v) }

package operatorcmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/cluster/backup"
	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/hsm/recovery"
	"github.com/trentkms/trent/internal/node"
	"github.com/trentkms/trent/internal/operator"
	"github.com/trentkms/trent/region"
)

func snapshotCommand() *cobra.Command {
	return group("snapshot", "Save, inspect, verify and restore the region's state",
		snapshotSaveCommand(), snapshotReadCommand("inspect", "Show the contents of a snapshot", true),
		snapshotReadCommand("verify", "Read a whole snapshot, decrypt it and check it", false), snapshotRestoreCommand())
}

func snapshotSaveCommand() *cobra.Command {
	var f adminFlags
	cmd := &cobra.Command{
		Use: "save FILE", Short: "Save the region's state to a new file, encrypted, and verify the file", Args: arguments(cobra.ExactArgs(1)),
		Long: "Save the region's state to a new file, encrypted, and verify the file. It contains every change that was acknowledged before.\n" +
			"Opening it needs an HSM with the domain key, or a recovery key that was registered when it was taken; key material in\n" +
			"it is additionally wrapped under the domain key.",
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := f.saveSnapshot(cmd.Context(), args[0]); err != nil {
				return err
			}
			// A node on another machine does not reveal the file key.
			r, err := (&snapshotSource{adminFlags: f, digestOnly: f.remote() != ""}).report(cmd, args[0])
			if err != nil {
				return errors.Join(fmt.Errorf("the file was written but cannot be verified: %w", err), os.Remove(args[0]))
			}
			if warning := node.SnapshotWarning(r.header, len(r.Nodes)); warning != "" {
				_ = say(cmd.ErrOrStderr(), "WARNING: %s.\n", warning)
			}
			return f.print(cmd.OutOrStdout(), r, func(w io.Writer) error {
				what := count(r.Keys, "key")
				if !r.Decrypted {
					what = "digest only"
				}
				_, err := fmt.Fprintf(w, "saved and verified: index %d, %s, domain key version %d\n", r.Index, what, r.SealedUnder)
				return err
			})
		},
	}
	f.add(cmd)
	return cmd
}

// saveSnapshot writes the node's snapshot to a new file, which has a temporary name until it is complete.
func (f *adminFlags) saveSnapshot(ctx context.Context, path string) error {
	from, err := operator.SaveSnapshot.Open(ctx, f, operator.None{})
	if err != nil {
		return err
	}
	defer func() { _ = from.Close() }()
	if _, err := os.Lstat(path); err == nil {
		return fmt.Errorf("%s exists already", path)
	}
	to, err := os.CreateTemp(filepath.Dir(path), filepath.Base(path)+".part-*")
	if err != nil {
		return err
	}
	_, err = io.Copy(to, from)
	if err = errors.Join(err, to.Sync(), to.Close()); err == nil {
		err = os.Link(to.Name(), path) // fails if the name is taken by now
	}
	return errors.Join(err, os.Remove(to.Name()))
}

// snapshotReport is the output of snapshot inspect. The counts are set if the file could be decrypted.
type snapshotReport struct {
	Region      string           `json:"region"`
	ClusterID   string           `json:"clusterId"`
	Index       uint64           `json:"index"`
	RegionTime  time.Time        `json:"regionTime"`
	CreatedAt   time.Time        `json:"createdAt"`
	Program     string           `json:"program"`
	SealedUnder uint32           `json:"sealedUnder"`
	DomainKeys  []snapshotDomain `json:"domainKeys"`
	Decrypted   bool             `json:"decrypted"`
	Digest      string           `json:"digest,omitempty"`
	Accounts    int              `json:"accounts,omitempty"`
	Keys        int              `json:"keys,omitempty"`
	Grants      int              `json:"grants,omitempty"`
	Nodes       []string         `json:"nodes,omitempty"`

	header *backup.Header
}

// snapshotDomain is a domain key version that the snapshot needs, and for whom the snapshot contains it wrapped.
type snapshotDomain struct {
	Version    uint32   `json:"version"`
	ID         string   `json:"id"`
	WrappedFor []string `json:"wrappedFor"`
}

func headerReport(h *backup.Header) *snapshotReport {
	r := &snapshotReport{
		Region: h.Region, ClusterID: h.ClusterID, Index: h.Index, RegionTime: time.UnixMilli(h.RegionTime).UTC(), CreatedAt: time.UnixMilli(h.CreatedAt).UTC(),
		Program: h.Program, SealedUnder: h.SealedUnder, header: h,
	}
	for _, d := range h.DomainKeys {
		row := snapshotDomain{Version: d.Version, ID: d.ID, WrappedFor: []string{}}
		for _, w := range d.Wrapped {
			row.WrappedFor = append(row.WrappedFor, w.Name)
		}
		r.DomainKeys = append(r.DomainKeys, row)
	}
	return r
}

func (r *snapshotReport) count(st *fsm.State) {
	r.Decrypted, r.Digest = true, fmt.Sprintf("%x", fsm.Hash(st))
	for a := range st.Accounts("") {
		r.Accounts++
		for k := range st.Keys(a.ID, "") {
			r.Keys++
			r.Grants += int(k.GrantCount)
		}
	}
	_, cfg := st.Config()
	for _, s := range cfg.Servers {
		r.Nodes = append(r.Nodes, string(s.ID))
	}
}

// snapshotSource is a snapshot and what can open it.
type snapshotSource struct {
	adminFlags
	recoveryFile, passphrase string
	digestOnly               bool
}

func (s *snapshotSource) keyFlags(cmd *cobra.Command) {
	cmd.Flags().StringVar(&s.recoveryFile, "recovery-key", "", "open it with this recovery key instead of an HSM")
	passphraseFlag(cmd, &s.passphrase)
}

// report reads and checks a whole file.
func (s *snapshotSource) report(cmd *cobra.Command, path string) (*snapshotReport, error) {
	if s.digestOnly {
		return checkDigest(path)
	}
	key, err := readRecoveryKey(s.recoveryFile, s.passphrase, cmd.InOrStdin())
	if err != nil {
		return nil, err
	}
	h, st, err := node.ReadSnapshot(path, func(f *backup.File) ([]byte, error) { return s.openKey(cmd.Context(), f, key) })
	if err != nil {
		return nil, err
	}
	r := headerReport(h)
	r.count(st)
	return r, nil
}

func checkDigest(path string) (*snapshotReport, error) {
	from, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = from.Close() }()
	f, err := backup.Open(from)
	if err == nil {
		err = f.Check()
	}
	if err != nil {
		return nil, err
	}
	return headerReport(&f.Header), nil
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
	if s.remote() != "" {
		return nil, exit.Usage(errors.New("a snapshot can be decrypted only on a node's own machine or with --recovery-key; --digest-only works everywhere"))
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
	module, err := node.OpenHSM(cfg, false, newLoggerFrom("warn", cfg.Log))
	if err != nil {
		return nil, fmt.Errorf("the node is not running, and its HSM cannot be opened: %w", err)
	}
	defer func() { _ = module.Close() }()
	return region.OpenBackupKey(ctx, module, in.Domain, in.Binding, in.Sealed)
}

func snapshotReadCommand(use, short string, show bool) *cobra.Command {
	var s snapshotSource
	cmd := &cobra.Command{
		Use: use + " FILE", Short: short, Args: arguments(cobra.ExactArgs(1)),
		Long: short + ". It is opened by the node on this machine, by its HSM if the node is not running, or by a recovery key. With --digest-only\n" +
			"none of these is needed: the command shows the header and detects damage to the file, but not forgery.",
		RunE: func(cmd *cobra.Command, args []string) error {
			r, err := s.report(cmd, args[0])
			if err != nil {
				return err
			}
			return s.print(cmd.OutOrStdout(), r, func(w io.Writer) error {
				if show {
					return printSnapshot(w, r)
				}
				var err error
				if r.Decrypted {
					_, err = fmt.Fprintf(w, "ok: decrypted and whole, index %d, digest %s\n", r.Index, r.Digest)
				} else {
					_, err = fmt.Fprintf(w, "ok: whole, not decrypted, index %d\n", r.Index)
				}
				return err
			})
		},
	}
	s.add(cmd)
	s.keyFlags(cmd)
	cmd.Flags().BoolVar(&s.digestOnly, "digest-only", false, "do not decrypt it")
	return cmd
}

func printSnapshot(w io.Writer, r *snapshotReport) error {
	err := say(w, "region %s, cluster %s\ntaken %s by %s, index %d, region time %s\n",
		r.Region, r.ClusterID, r.CreatedAt.Format(time.RFC3339), r.Program, r.Index, r.RegionTime.Format(time.RFC3339))
	for _, d := range r.DomainKeys {
		wrapped := "wrapped for " + strings.Join(d.WrappedFor, ", ")
		if len(d.WrappedFor) == 0 {
			wrapped = "wrapped for nobody: an HSM that holds it is needed"
		}
		err = errors.Join(err, say(w, "needs domain key version %d (%s), %s\n", d.Version, d.ID, wrapped))
	}
	if r.Decrypted {
		err = errors.Join(err, say(w, "accounts %d, keys %d, grants %d\nnodes %s\ndigest %s\n", r.Accounts, r.Keys, r.Grants, strings.Join(r.Nodes, ", "), r.Digest))
	}
	return err
}

// encode writes v as one line of JSON.
func encode(w io.Writer, v any) error { return json.NewEncoder(w).Encode(v) }

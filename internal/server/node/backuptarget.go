package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/internal/server/target"
)

// OpenTarget returns the target of a backup block, nil if there is none. It does not contact the
// target: a node starts while its bucket is down.
func OpenTarget(b *config.Backup) (target.Target, error) {
	if b == nil || b.Target == "" {
		return nil, nil
	}
	var s3 target.S3Options
	if b.S3 != nil {
		s3 = target.S3Options(*b.S3)
	}
	return target.Open(b.Target, s3)
}

// openTarget sets n.target.
func (n *Node) openTarget() (err error) {
	if n.cfg.Backup != nil && n.outside.Target != nil {
		n.target = n.outside.Target
		return nil
	}
	n.target, err = OpenTarget(n.cfg.Backup)
	if err != nil {
		return fmt.Errorf("backup: target: %w", err)
	}
	return nil
}

// ships reports whether the node sends its backups off the machine.
func (n *Node) ships() bool {
	return n.cfg.Backup != nil && (n.target != nil || len(n.cfg.Backup.Command) > 0)
}

// ship hands a snapshot or a segment to the command, or else puts it into the target.
func (n *Node) ship(ctx context.Context, path string) error {
	if n.outside.Ship != nil {
		return n.outside.Ship(ctx, path)
	}
	if command := n.cfg.Backup.Command; len(command) > 0 {
		return shipByCommand(ctx, command, path)
	}
	file, err := os.Open(path) //nolint:gosec // the node's own
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }()
	err = n.target.Put(ctx, filepath.Base(path), file)
	if errors.Is(err, syscall.EROFS) {
		return fmt.Errorf("%w; under systemd, add ReadWritePaths=-%s to the unit in a drop-in", err, n.target.Locate(""))
	}
	return err
}

func shipByCommand(ctx context.Context, command []string, path string) error {
	args := append(slices.Clone(command[1:]), path)
	cmd := exec.CommandContext(ctx, command[0], args...) //nolint:gosec // the operator's own
	// A child of a killed script may keep the output open.
	cmd.WaitDelay = time.Second
	if out, err := cmd.CombinedOutput(); err != nil && !errors.Is(err, exec.ErrWaitDelay) {
		return fmt.Errorf("%s: %w: %s", command[0], errors.Join(err, ctx.Err()), lastOf(out))
	}
	return nil
}

// lastOf returns the end of a command's output.
func lastOf(out []byte) string { return string(out[max(0, len(out)-1000):]) }

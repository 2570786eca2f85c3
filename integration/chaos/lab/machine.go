//go:build linux

package lab

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// Move changes the cluster address of a node that does not run, from its next start on.
func (n *Node) Move() (before, after string, err error) {
	if n.Running() {
		return "", "", errors.New("the node runs")
	}
	before = n.clusterAddr
	if n.ns == nil {
		after, _, err = freeAddresses()
	} else { // the lab's rules match the host, so only the port changes
		host, port, _ := net.SplitHostPort(before)
		number, _ := strconv.Atoi(port)
		after = net.JoinHostPort(host, strconv.Itoa(number+1))
	}
	if err != nil {
		return "", "", err
	}
	text, err := os.ReadFile(n.config)
	if err != nil {
		return "", "", err
	}
	n.clusterAddr = after
	return before, after, os.WriteFile(n.config, []byte(strings.Replace(string(text), strconv.Quote(before), strconv.Quote(after), 1)), 0o600)
}

// Image copies the data directory of a node that does not run. restore puts the copy back; the node must not run then either.
func (n *Node) Image() (restore func() error, err error) {
	if n.Running() {
		return nil, errors.New("the node runs")
	}
	image := filepath.Join(n.Dir, fmt.Sprintf("image-%d", n.starts))
	if _, err := run(context.Background(), nil, "cp", "-a", n.DataDir(), image); err != nil {
		return nil, err
	}
	return func() error {
		if n.Running() {
			return errors.New("the node runs")
		}
		if err := os.RemoveAll(n.DataDir()); err != nil {
			return err
		}
		_, err := run(context.Background(), nil, "cp", "-a", image, n.DataDir())
		return errors.Join(err, syncFiles(n.DataDir()), os.RemoveAll(image))
	}, nil
}

// syncFiles syncs each file below a directory, or a power cut would take it. The lab's disks do not hear of syscall.Sync.
func syncFiles(dir string) error {
	return filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || !e.Type().IsRegular() {
			return err
		}
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		return errors.Join(f.Sync(), f.Close())
	})
}

// BootClock sets the node's clock wrong from its next start on, until Heal.
func (n *Node) BootClock(off time.Duration) { n.settings.ClockOffset = off.String() }

// Signal sends a signal to the node's process.
func (n *Node) Signal(s syscall.Signal) error {
	if !n.Running() {
		return fmt.Errorf("%s does not run", n.Name)
	}
	return n.proc.cmd.Process.Signal(s)
}

// TruncateAudit empties the open segment of the node's audit log while the node runs.
func (n *Node) TruncateAudit() error {
	all, err := filepath.Glob(filepath.Join(n.AuditDir(), "*.jsonl"))
	if err != nil || len(all) == 0 {
		return errors.Join(err, fmt.Errorf("%s has no audit log", n.Name))
	}
	slices.Sort(all)
	open := all[len(all)-1]
	if _, err := keepIntact(open); err != nil {
		return err
	}
	return os.Truncate(open, 0)
}

// Logged returns the last line of the node's log file, after a position, that contains a text.
func (n *Node) Logged(after int64, text string) string {
	b, err := os.ReadFile(n.LogFile())
	if err != nil || int64(len(b)) < after {
		return ""
	}
	at := bytes.LastIndex(b[after:], []byte(text))
	if at < 0 {
		return ""
	}
	line, _, _ := bytes.Cut(b[after:][at:], []byte("\n"))
	return string(line)
}

// Operate runs an operator's command at the node, as the manual describes.
func (n *Node) Operate(ctx context.Context, args ...string) ([]byte, error) {
	return n.trent(ctx, append(append([]string{"operator"}, args...), "--config", n.config)...)
}

package setup

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/trentkms/trent/cluster/durable"
	"github.com/trentkms/trent/cmd/trent/config"
)

// SaveConfig writes a configuration's source to its path. A file that exists keeps its owner and mode.
func SaveConfig(cfg *config.File) error {
	path := cfg.Path
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target
	}
	err := durable.Replace(path, func(f *os.File) error {
		mode := fs.FileMode(0o644) // the node's user reads it, and it holds no secret
		if old, err := os.Stat(path); err == nil {
			mode = old.Mode().Perm()
			if st, ok := old.Sys().(*syscall.Stat_t); ok {
				if err := f.Chown(int(st.Uid), int(st.Gid)); err != nil {
					return err
				}
			}
		}
		_, err := f.Write(cfg.Source)
		return errors.Join(err, f.Chmod(mode))
	})
	if errors.Is(err, fs.ErrPermission) {
		return fmt.Errorf("write the configuration: %w; run this command as root", err)
	}
	return err
}

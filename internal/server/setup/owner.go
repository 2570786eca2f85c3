package setup

import (
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"syscall"

	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/internal/server/node"
)

// KeepOwner lets root work on the files of a node that runs as another user, the owner of the data
// directory. The function that it returns gives that user what root has written meanwhile; call it
// after a failure too. Root does not simply become that user, who must not need to read snapshots
// and recovery keys.
func KeepOwner(cfg *config.File, log *slog.Logger) (handBack func()) {
	data := lookAt(cfg.DataDir)
	if os.Geteuid() != 0 || data.owner == nil || data.owner.Uid == 0 {
		return func() {}
	}
	audit := lookAt(cfg.Audit.Dir)
	return func() {
		// Whatever else belonged to root before stays so: it may be a PIN or a recovery key.
		err := errors.Join(audit.give(data.owner, func(string) bool { return true }), data.give(data.owner, node.OwnsFile))
		if err != nil {
			log.Error("files belong to root that the node has to open: change their owner with chown -R before you start it",
				"owner", data.owner.Uid, "directories", []string{cfg.DataDir, cfg.Audit.Dir}, "error", err)
		}
		if cfg.HSM.Kind == "pkcs11" {
			log.Warn("if the HSM keeps its objects in files, as SoftHSM2 does, new ones belong to root: give them to the node's user",
				"owner", data.owner.Uid)
		}
	}
}

// directory is a directory as it was before a command.
type directory struct {
	path  string          // the nearest one that existed
	owner *syscall.Stat_t // of path
	// missing is the entry of path on the way to the directory, "" if that existed.
	missing string
	roots   map[string]bool // the entries of path that belonged to root
}

func lookAt(path string) directory {
	d := directory{path: filepath.Clean(path), roots: map[string]bool{}}
	info, err := os.Stat(d.path)
	for errors.Is(err, fs.ErrNotExist) && filepath.Dir(d.path) != d.path {
		d.path, d.missing = filepath.Dir(d.path), filepath.Base(d.path)
		info, err = os.Stat(d.path)
	}
	if err != nil {
		return d
	}
	d.owner, _ = info.Sys().(*syscall.Stat_t)
	entries, _ := os.ReadDir(d.path)
	for _, e := range entries {
		d.roots[e.Name()] = ofRoot(e)
	}
	return d
}

// ofRoot reports whether root owns a directory, or a file with no other name: a link that the
// node's user has made must not bring that user somebody else's file.
func ofRoot(e fs.DirEntry) bool {
	info, err := e.Info()
	if err != nil {
		return false
	}
	st, ok := info.Sys().(*syscall.Stat_t)
	return ok && st.Uid == 0 && (e.IsDir() || e.Type().IsRegular() && st.Nlink == 1)
}

// give changes the owner of what is root's in the entries that are new, or always the node's.
func (d directory) give(to *syscall.Stat_t, always func(name string) bool) error {
	root, err := os.OpenRoot(d.path) // no symbolic link leads out of it
	if err != nil {
		return err
	}
	defer func() { _ = root.Close() }()
	entries, err := fs.ReadDir(root.FS(), ".")
	for _, e := range entries {
		name := e.Name()
		if e.Type()&fs.ModeSymlink != 0 || d.missing != "" && name != d.missing || d.roots[name] && !always(name) {
			continue
		}
		err = errors.Join(err, fs.WalkDir(root.FS(), name, func(path string, e fs.DirEntry, err error) error {
			if err != nil || !ofRoot(e) {
				return err
			}
			return root.Lchown(path, int(to.Uid), int(to.Gid))
		}))
	}
	return err
}

package setup

import (
	"log/slog"
	"os"
	"syscall"

	"github.com/trentkms/trent/cmd/trent/config"
)

// warnOfOwner warns root if the new files belong to root but the data directory belongs to somebody else: a node that runs as that user
// could not read them.
func warnOfOwner(cfg *config.File, log *slog.Logger) {
	info, err := os.Stat(cfg.DataDir)
	if err != nil || os.Geteuid() != 0 {
		return
	}
	if owner, ok := info.Sys().(*syscall.Stat_t); ok && owner.Uid != 0 {
		log.Warn("the new files belong to root, but the directory does not: if the node runs as the directory's owner, change theirs with chown -R",
			"owner", owner.Uid, "directories", []string{cfg.DataDir, cfg.Audit.Dir})
	}
}

package operatorcmd

import (
	"context"
	"fmt"
	"time"

	"golang.org/x/sys/unix"

	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/internal/server/node"
	"github.com/trentkms/trent/internal/server/target"
)

// targetTimeout bounds the whole test of a target.
const targetTimeout = 2 * time.Minute

// targetFindings tries the backup's target, if there is one. It returns remarks and problems.
func targetFindings(ctx context.Context, cfg *config.File) (all []error) {
	add := func(err error) { all = append(all, fmt.Errorf("backup: target: %w", err)) }
	t, err := node.OpenTarget(cfg.Backup)
	if err != nil {
		add(err)
	}
	if t == nil {
		return all
	}
	ctx, cancel := context.WithTimeout(ctx, targetTimeout)
	defer cancel()
	try := target.Probe
	if len(cfg.Backup.Command) > 0 { // the command writes, with credentials of its own
		try = target.ProbeReading
	}
	notes, err := try(ctx, t)
	if err != nil {
		add(err)
		return all
	}
	if dir, ok := t.(target.Directory); ok {
		notes = append(notes, fmt.Sprintf("the packaged systemd unit can write to %[1]s only with a drop-in that has "+
			"ReadWritePaths=-%[1]s, and a container only if a volume is mounted there", dir))
		if sameFileSystem(string(dir), cfg.DataDir) {
			notes = append(notes, fmt.Sprintf("%s is on the file system of data_dir, and would be lost with it; "+
				"mount another machine's disk there", dir))
		}
	}
	for _, note := range notes {
		add(remark(note))
	}
	return all
}

func sameFileSystem(a, b string) bool {
	var first, second unix.Stat_t
	return unix.Stat(a, &first) == nil && unix.Stat(b, &second) == nil && first.Dev == second.Dev
}

package config

import (
	"errors"
	"fmt"
	"time"
)

// Backup makes the node save snapshots of the region by itself.
type Backup struct {
	Every     string `hcl:"every"`
	Directory string `hcl:"directory"`
	Keep      int    `hcl:"keep,optional"`
	// Command is run after each snapshot, without a shell, with the path of the snapshot as its last argument.
	Command []string `hcl:"command,optional"`
	// Continuous also hands the changes between snapshots to Command, as segments. SpoolSize bounds those
	// that wait for it, in bytes.
	Continuous bool  `hcl:"continuous,optional"`
	SpoolSize  int64 `hcl:"spool_size,optional"`

	// Interval is Every parsed.
	Interval time.Duration
}

const (
	minBackup    = time.Minute
	keepBackups  = 14
	spoolSize    = 1 << 30
	minSpoolSize = 1 << 20
)

func (b *Backup) complete(base string) (err error) {
	if b.Interval, err = duration(b.Every, 0); err != nil || b.Interval < minBackup {
		return errors.Join(fmt.Errorf("every is %q; it is a duration of at least %v, like 6h", b.Every, minBackup), err)
	}
	if b.Directory == "" {
		return errors.New("directory is empty; it is where the snapshots go")
	}
	resolve(base, &b.Directory)
	if setDefault(&b.Keep, keepBackups); b.Keep < 1 {
		return fmt.Errorf("keep is %d; it is the number of snapshots to keep, at least 1", b.Keep)
	}
	if len(b.Command) > 0 && b.Command[0] == "" {
		return errors.New("command names no program")
	}
	if b.Continuous && len(b.Command) == 0 {
		return errors.New("continuous needs a command that copies each file off this machine")
	}
	if setDefault(&b.SpoolSize, spoolSize); b.SpoolSize < minSpoolSize {
		return fmt.Errorf("spool_size is %d bytes; at least %d", b.SpoolSize, minSpoolSize)
	}
	return nil
}

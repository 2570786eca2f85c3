package cli

import (
	"fmt"

	"golang.org/x/sys/unix"
)

// ProtectProcess disables core dumps, which would contain what is in memory. Other processes of the same user cannot trace a process that
// is not dumpable.
func ProtectProcess() error {
	if err := unix.Setrlimit(unix.RLIMIT_CORE, &unix.Rlimit{}); err != nil {
		return fmt.Errorf("turn core dumps off: %w", err)
	}
	if err := unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0); err != nil {
		return fmt.Errorf("turn core dumps off: %w", err)
	}
	return nil
}

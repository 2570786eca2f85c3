//go:build unix

package soft

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// lockFile takes an exclusive lock that ends with the file's Close or with the process. The lock is on a file of its
// own, since the token file is replaced at each change.
func lockFile(path string) (*os.File, error) {
	file, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, fmt.Errorf("embedded HSM: opening the token's lock file: %w", err)
	}
	if err := unix.Flock(int(file.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		file.Close()
		if errors.Is(err, unix.EWOULDBLOCK) {
			return nil, fmt.Errorf("%w: %s; stop the other node first", ErrLocked, path)
		}
		return nil, fmt.Errorf("embedded HSM: locking %s: %w", path, err)
	}
	return file, nil
}

// unlockFile does not leave it to Close: a child that is just being started shares the descriptor,
// and would keep the lock for a moment.
func unlockFile(file *os.File) error {
	_ = unix.Flock(int(file.Fd()), unix.LOCK_UN) //nolint:gosec // a descriptor; Close unlocks too
	return file.Close()
}

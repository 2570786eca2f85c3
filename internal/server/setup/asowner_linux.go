package setup

import (
	"errors"
	"fmt"
	"os"
	"os/user"
	"strconv"
	"syscall"

	"github.com/trentkms/trent/cmd/trent/config"
)

// AsOwner runs do as the owner of the data directory if the process is root's. What works in do then
// works for the service too, and the files of a PKCS#11 library get the right owner.
func AsOwner(cfg *config.File, do func() error) (err error) {
	owner := lookAt(cfg.DataDir).owner
	if os.Geteuid() != 0 || owner == nil || owner.Uid == 0 {
		return do()
	}
	uid, gid := int(owner.Uid), int(owner.Gid)
	groups := []int{gid}
	if u, err := user.LookupId(strconv.Itoa(uid)); err == nil { // a container's user may have no entry
		ids, _ := u.GroupIds() // without them, do reports what it cannot open
		for _, id := range ids {
			if n, err := strconv.Atoi(id); err == nil {
				groups = append(groups, n)
			}
		}
	}
	wasUID, wasGID, wasEGID := os.Getuid(), os.Getgid(), os.Getegid()
	wasGroups, err := os.Getgroups()
	if err != nil {
		return err
	}
	defer func() {
		back := errors.Join(syscall.Setresuid(wasUID, 0, 0), syscall.Setresgid(wasGID, wasEGID, wasEGID), syscall.Setgroups(wasGroups))
		if err == nil {
			err = back
		}
	}()
	// Root stays the saved user, for the way back. Programs that do starts do not inherit it.
	if err := errors.Join(syscall.Setgroups(groups), syscall.Setresgid(gid, gid, gid), syscall.Setresuid(uid, uid, 0)); err != nil {
		return fmt.Errorf("become user %d, the owner of %s: %w", uid, cfg.DataDir, err)
	}
	return do()
}

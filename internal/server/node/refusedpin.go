package node

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/trentkms/trent/cluster/durable"
	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/cmd/trent/exit"
)

// refusedPIN identifies the PIN file that an HSM has refused, by its time of change and its size. A service manager restarts a node again
// and again, and a token locks its user after a few wrong PINs: for all nodes, if they share it. The PIN itself is not stored in any form,
// since a short one could be found by trying.
type refusedPIN struct {
	Token   string    `json:"token"`
	File    string    `json:"file"`
	Size    int64     `json:"size"`
	Changed time.Time `json:"changed"`
}

// refusedPINFile is the name of the file in the data directory.
const refusedPINFile = "refused-pin.json"

// describePIN returns the present description of a configuration's PIN file.
func describePIN(c config.HSM) (refusedPIN, error) {
	path, err := pinPath(c)
	if err != nil {
		return refusedPIN{}, err
	}
	info, err := os.Stat(path)
	if err != nil {
		return refusedPIN{}, fmt.Errorf("read the HSM's PIN: %w", err)
	}
	return refusedPIN{c.Module + " " + c.Token + c.Serial, c.PINFile, info.Size(), info.ModTime().UTC()}, nil
}

// checkPIN refuses to present a PIN that the HSM has refused at an earlier start.
func checkPIN(dataDir string, now refusedPIN) error {
	b, err := os.ReadFile(filepath.Join(dataDir, refusedPINFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	var was refusedPIN
	if err != nil || json.Unmarshal(b, &was) != nil || was != now {
		return err
	}
	return exit.Held(fmt.Errorf("the HSM refused the PIN in %s at an earlier start; it is not presented again, since a few wrong PINs lock the token: "+
		"write the right PIN into the file (or, if it was right and the token has changed, touch the file), then start the node", now.File))

}

// noteRefusal stores a refusal, or deletes an earlier one.
func noteRefusal(dataDir string, now refusedPIN, refused bool) error {
	path := filepath.Join(dataDir, refusedPINFile)
	if !refused {
		if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return nil
	}
	b, err := json.Marshal(now)
	if err != nil {
		return err
	}
	if err := durable.WriteFile(path, append(b, '\n')); err != nil {
		return err
	}
	// Root may be checking for the node's user, who has to read the file.
	if dir, err := os.Stat(dataDir); err == nil && os.Geteuid() == 0 {
		if owner, ok := dir.Sys().(*syscall.Stat_t); ok {
			return os.Lchown(path, int(owner.Uid), int(owner.Gid))
		}
	}
	return nil
}

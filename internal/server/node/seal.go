package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/trentkms/trent/cluster"
	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/hsm/soft"
	"github.com/trentkms/trent/internal/base/errkind"
	"github.com/trentkms/trent/internal/server/seal"
	"github.com/trentkms/trent/internal/service/operator"
	"github.com/trentkms/trent/region"
)

// ErrNotTried reports a check that did not present a PIN, since the token has counted a wrong one.
var ErrNotTried = errors.New("the PIN was not tried, to keep the token from locking; 'trent operator hsm' tries it")

// TokenPath returns the path of the embedded HSM's token file.
func TokenPath(cfg *config.File) string { return filepath.Join(cfg.DataDir, "hsm", "token") }

// SealOf returns what opens the embedded HSM. A cautious seal is for checks: it creates nothing, and
// does not risk a token's PIN.
func SealOf(cfg *config.File, cautious bool, log *slog.Logger) seal.Seal {
	s := cfg.HSM.Seal
	switch {
	case s == nil:
		return seal.PIN(func() ([]byte, error) { return readPINSource(cfg.HSM) })
	case s.Kind == "tpm":
		return seal.TPM{Device: s.Device, PCRs: s.PCRs, Timeout: s.Limit}
	case s.Kind == "command":
		return seal.Command{Args: s.Command, Timeout: s.Limit}
	}
	token := config.HSM{Module: s.Module, Parameters: s.Parameters, Token: s.Token, Serial: s.Serial, PINFile: s.PINFile}
	return seal.Token{Key: s.Key, ReadOnly: cautious, Timeout: s.Limit, Login: func() (seal.Session, error) {
		return login(cfg.DataDir, token, cautious, log)
	}}
}

// Protection names a node's level of protection, as docs/reference/security.md does.
func Protection(h config.HSM) string {
	switch {
	case h.Kind == "pkcs11":
		return "HSM"
	case h.Seal != nil:
		return "sealed (" + h.Seal.Kind + ")"
	}
	return "PIN file"
}

// adviseOnSeal adds the next step to the errors that no restart fixes.
func adviseOnSeal(err error) error {
	switch {
	case errors.Is(err, seal.ErrOtherSeal):
		return exit.Held(fmt.Errorf("%w. Put the old setting back, or move the token to the new one with 'trent operator seal change' "+
			"(a stopped node needs --old-pin-file or --old-config)", err))
	case errors.Is(err, seal.ErrLost):
		return exit.Held(fmt.Errorf("%w. Keep the data directory. If the node still runs, 'trent operator seal change' reseals it; "+
			"otherwise bring the seal back, or use 'trent operator seal recover' with the recovery key", err))
	}
	return err
}

// CheckHSM tries the PIN or the seal of a configuration, also while its node runs. It returns
// ErrNotTried rather than bring a token closer to locking.
func CheckHSM(ctx context.Context, cfg *config.File, log *slog.Logger) error {
	if cfg.HSM.Kind == "embedded" {
		if _, err := os.Stat(TokenPath(cfg)); errors.Is(err, fs.ErrNotExist) {
			if exists, _ := cluster.HasNode(filepath.Join(cfg.DataDir, "raft")); exists {
				return fmt.Errorf("the node's token file %s is missing: put it back, or use 'trent operator seal recover'", TokenPath(cfg))
			}
		}
		return adviseOnSeal(seal.Check(ctx, SealOf(cfg, true, log), TokenPath(cfg)))
	}
	done := make(chan error, 1)
	go func() { // the library may hang
		s, err := login(cfg.DataDir, cfg.HSM, true, log)
		if err == nil {
			err = s.Close()
		}
		done <- err
	}()
	select {
	case err := <-done:
		return err
	case <-time.After(StartTimeout):
		return fmt.Errorf("%s does not answer", cfg.HSM.Module)
	}
}

// CheckPCRs reports a token that is bound to other PCRs than the configuration says. It opens all the
// same, so the operator would not notice.
func CheckPCRs(cfg *config.File) error {
	s := cfg.HSM.Seal
	if s == nil || s.Kind != "tpm" {
		return nil
	}
	bound, err := seal.BoundPCRs(TokenPath(cfg))
	if err != nil || slices.Equal(bound, s.PCRs) {
		return nil // a token that cannot be read is reported by whatever opens it
	}
	return fmt.Errorf("the token is bound to PCRs %v, the configuration says %v: 'trent operator seal change' applies it", bound, s.PCRs)
}

// sealWatch keeps track of whether the embedded HSM would open again.
type sealWatch struct {
	token *soft.Module // nil unless the node has opened an embedded HSM itself
	// mu is held while a seal is in use: a process can load a PKCS#11 library only once.
	mu      sync.Mutex
	failure atomic.Pointer[error]
	// changed is the hsm block of the last change, nil before.
	changed atomic.Pointer[config.HSM]
}

func (w *sealWatch) err() error {
	if err := w.failure.Load(); err != nil {
		return *err
	}
	return nil
}

// hsmBlock returns the settings that open the HSM now.
func (n *Node) hsmBlock() config.HSM {
	if h := n.seal.changed.Load(); h != nil {
		return *h
	}
	return n.cfg.HSM
}

func (n *Node) sealFails() string {
	if n.seal.err() == nil {
		return ""
	}
	return "The PIN or seal did not open the embedded HSM at the last probe: the node may not start again."
}

// nextConfig returns the configuration with which the node would start again.
func (n *Node) nextConfig() (*config.File, error) {
	if n.cfg.Path == "" {
		return n.cfg, nil
	}
	next, err := config.Load(n.cfg.Path)
	if err == nil && (next.HSM.Kind != n.cfg.HSM.Kind || next.DataDir != n.cfg.DataDir) {
		err = fmt.Errorf("%s names another data directory or another kind of HSM than the node runs with", n.cfg.Path)
	}
	return next, err
}

// watchSeal probes the PIN or seal until the node ends.
func (n *Node) watchSeal() {
	if n.seal.token == nil {
		return
	}
	n.metrics.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "trent_seal_ok", Help: "1 if the PIN or seal opened the embedded HSM at the last probe, 0 if a restart may fail.",
	}, func() float64 {
		if n.seal.err() != nil {
			return 0
		}
		return 1
	}))
	go func() {
		for cfg := n.cfg; ; {
			every := config.DefaultProbe
			if cfg.HSM.Seal != nil {
				every = cfg.HSM.Seal.Interval
			}
			select {
			case <-time.After(every):
			case <-n.life.Done():
				return
			}
			if next := n.probeSeal(); next != nil {
				cfg = next
			}
		}
	}()
}

// probeSeal returns the configuration that it has tried, nil if there is none.
func (n *Node) probeSeal() *config.File {
	n.seal.mu.Lock()
	defer n.seal.mu.Unlock()
	cfg, err := n.nextConfig()
	if err == nil {
		err = CheckHSM(n.life, cfg, n.log)
	}
	switch {
	case n.life.Err() != nil:
	case err != nil:
		err = fmt.Errorf("a restart may fail: %w", err)
		n.seal.failure.Store(&err)
		n.log.Warn("the embedded HSM did not open at the last probe; the node keeps serving", "error", err)
	case n.seal.failure.Swap(nil) != nil:
		n.log.Info("the embedded HSM opens again")
	}
	return cfg
}

// ChangeSeal seals the token as the configuration file says now. The node does it itself, which
// shows that the service can reach the seal. It needs neither the old seal nor a quorum.
func (n backend) ChangeSeal(ctx context.Context) (*operator.SealChanged, error) {
	if n.seal.token == nil {
		return nil, errkind.Conflict.New("only the embedded HSM has a seal; change the PIN of a PKCS#11 token with the vendor's tool")
	}
	n.seal.mu.Lock()
	defer n.seal.mu.Unlock()
	cfg, err := n.nextConfig()
	if err != nil {
		return nil, errkind.Conflict.New("%w", err)
	}
	if err := seal.Change(ctx, n.seal.token, SealOf(cfg, false, n.log)); err != nil {
		return nil, err
	}
	out := &operator.SealChanged{Config: cfg.Path, Protection: Protection(cfg.HSM)}
	n.seal.failure.Store(nil)
	n.seal.changed.Store(&cfg.HSM)
	n.log.Warn("the embedded HSM has a new PIN or seal", "protection", out.Protection)
	out.NoRecoveryKey = cfg.HSM.Seal != nil && n.noRecoveryKey() != ""
	limit, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
	defer cancel()
	err = n.service.RecordEvent(limit, region.OperatorEvent{Name: "ChangeSeal", Details: []region.Note{
		{Name: "node", Value: n.cluster.Identity().NodeID}, {Name: "protection", Value: out.Protection},
	}})
	if out.Audited = err == nil; err != nil {
		n.log.Warn("the change of the seal may be missing from the audit log", "error", err)
	}
	return out, nil
}

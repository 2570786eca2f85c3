package setup

import (
	"context"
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
	"github.com/trentkms/trent/hsm/recovery"
	"github.com/trentkms/trent/hsm/soft"
	"github.com/trentkms/trent/internal/server/node"
	"github.com/trentkms/trent/internal/server/seal"
	"github.com/trentkms/trent/internal/service/operator"
	"github.com/trentkms/trent/region"
)

// mayWriteToken refuses to write a token that the node could not open.
func mayWriteToken(cfg *config.File) error {
	if cfg.HSM.Kind != "embedded" {
		return exit.Usage(errors.New("only the embedded HSM has a seal; change the PIN of a PKCS#11 token with the vendor's tool"))
	}
	info, err := os.Stat(cfg.DataDir)
	if err != nil {
		return err
	}
	if owner, ok := info.Sys().(*syscall.Stat_t); ok && os.Geteuid() == 0 && owner.Uid != 0 {
		return exit.Held(fmt.Errorf("run this as the node's user, who owns %s (runuser -u trent -- trent …): that user has to reach the seal and read the token", cfg.DataDir))
	}
	return nil
}

// ChangeSeal moves a stopped node's token from the PIN or seal of old to that of cfg. If the token
// opens with cfg already, as after a crash at the end of an earlier run, it is sealed once more.
func ChangeSeal(ctx context.Context, cfg *config.File, old config.HSM) (_ *operator.SealChanged, err error) {
	if err := mayWriteToken(cfg); err != nil {
		return nil, err
	}
	log, before := node.NewLoggerFrom("warn", cfg.Log), *cfg
	before.HSM = old
	opts := soft.Options{Path: node.TokenPath(cfg)}
	token, err := seal.Open(ctx, node.SealOf(&before, false, log), opts)
	if err != nil && old != cfg.HSM {
		if token, _ = seal.Open(ctx, node.SealOf(cfg, false, log), opts); token != nil {
			err = nil
		}
	}
	if err != nil {
		return nil, fmt.Errorf("%w; the token is unchanged. A stopped node needs its present PIN or seal: name it with --old-pin-file or --old-config", err)
	}
	defer func() { err = errors.Join(err, token.Close()) }()
	if err := seal.Change(ctx, token, node.SealOf(cfg, false, log)); err != nil {
		return nil, err
	}
	return &operator.SealChanged{Config: cfg.Path, Protection: node.Protection(cfg.HSM)}, nil
}

// RecoverSeal gives a stopped node whose PIN or seal is lost a new token. The domain keys come from
// the node's own log, which holds them wrapped for the recovery key, so nothing is lost. It returns
// where the old token is kept, "" if there was none.
func RecoverSeal(ctx context.Context, cfg *config.File, key *recovery.Key) (kept string, err error) {
	if err := mayWriteToken(cfg); err != nil {
		return "", err
	}
	st, _, err := node.LoadStopped(cfg, true)
	if err != nil {
		return "", err
	}
	if st.Region() == nil {
		return "", errors.New("the node holds no region")
	}
	path := node.TokenPath(cfg)
	staged := path + ".new"
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.RemoveAll(staged)); err != nil { // left by an interrupted run
		return "", err
	}
	defer func() { _, _ = os.Remove(staged), os.Remove(staged+".lock") }()
	token, err := seal.Open(ctx, node.SealOf(cfg, false, node.NewLoggerFrom("warn", cfg.Log)), soft.Options{Path: staged, Create: true, Label: "trent"})
	if err == nil {
		err = errors.Join(region.TakeDomainsOf(ctx, token, st, key), token.Close())
	}
	if err != nil {
		return "", fmt.Errorf("%w (the token is unchanged)", err)
	}
	kept = path + ".replaced-" + time.Now().UTC().Format("20060102T150405.000")
	if err := os.Link(path, kept); errors.Is(err, fs.ErrNotExist) {
		kept = ""
	} else if err != nil {
		return "", err
	}
	if err := os.Rename(staged, path); err != nil {
		return "", err
	}
	return kept, durable.SyncDir(filepath.Dir(path))
}

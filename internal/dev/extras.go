package dev

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"

	"github.com/trentkms/trent/cluster/durable"
	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/internal/dev/seed"
	"github.com/trentkms/trent/internal/server/node"
	"github.com/trentkms/trent/region"
)

// plant makes what the seed file has, if there is one.
func (o *Options) plant(ctx context.Context, n *node.Node) error {
	if o.Seed == "" {
		return nil
	}
	keys, err := seed.Read(o.Seed, o.Account)
	if err != nil {
		return exit.Usage(err)
	}
	made, err := n.Service().PlantSeed(ctx, keys)
	if err != nil {
		return exit.Usage(fmt.Errorf("%s: %w", o.Seed, err))
	}
	n.Log().Info("the seed file is loaded", "file", o.Seed, "new keys", made)
	return nil
}

// servedStore is the served store of trent dev.
const servedStore = "dev"

// serveXKS makes a dev region serve a store with a key foo, and writes its proxy configuration to xks.json. An existing file stays valid.
func (o *Options) serveXKS(ctx context.Context, n *node.Node) error {
	if !o.XKS {
		return nil
	}
	path := filepath.Join(n.Config().DataDir, "xks.json")
	st, err := n.Service().View(ctx)
	if err != nil {
		return err
	}
	row := st.ServedStore(servedStore)
	if _, err := os.Stat(path); err == nil && row != nil {
		return nil
	}
	if row != nil { // the file is lost, and the secret is nowhere else
		if err := n.Service().DeleteServedStore(ctx, servedStore); err != nil {
			return err
		}
	}
	c, err := n.Service().ServeStore(ctx, servedStore, "/kms/xks/v1")
	if err != nil {
		return err
	}
	request := region.ServedKeyWish{ID: "foo"}
	if row != nil {
		if k := st.ServedKey(servedStore, "foo"); k != nil {
			request.Key = "arn:" + n.Config().Partition + ":kms:" + n.Config().Region + ":" + k.Account + ":key/" + k.KeyID
		}
	}
	if _, err := n.Service().ServeKey(ctx, servedStore, request); err != nil {
		return err
	}
	text, err := json.MarshalIndent(c, "", "  ")
	if err != nil {
		return err
	}
	return durable.WriteFile(path, append(text, '\n'))
}

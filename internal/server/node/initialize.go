package node

import (
	"context"
	"crypto/rand"
	"encoding/base32"
	"encoding/base64"
	"fmt"
	"time"

	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/shape"
)

// Initialize makes the region on its first node, with a first account and the credentials of its root user.
func (n *Node) Initialize(ctx context.Context, account, accessKeyID string, secret []byte) error {
	if err := n.waitForLeadership(ctx); err != nil {
		return err
	}
	err := n.service.Initialize(ctx, region.InitConfig{
		ClusterID: n.cluster.Identity().ClusterID, Account: account, AccessKeyID: accessKeyID, Secret: shape.NewSecret(secret),
	})
	if err != nil {
		return err
	}
	return n.service.LimitStorage(ctx)
}

// waitForLeadership waits until this node leads: a region is created by its first and only node.
func (n *Node) waitForLeadership(ctx context.Context) error {
	for {
		if _, ok := n.cluster.Leading(); ok {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("this node did not become the leader: %w", ctx.Err())
		case <-time.After(2 * time.Millisecond):
		}
	}
}

// NewCredentials generates an access key in AWS's form: AKIA and 16 characters, and a secret of 40.
func NewCredentials() (id string, secret []byte) {
	var random [40]byte
	_, _ = rand.Read(random[:]) // never fails
	id = "AKIA" + base32.StdEncoding.EncodeToString(random[:10])
	secret = make([]byte, 40)
	base64.StdEncoding.Encode(secret, random[10:])
	clear(random[:])
	return id, secret
}

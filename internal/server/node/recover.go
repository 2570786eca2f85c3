package node

import (
	"context"

	"github.com/trentkms/trent/internal/service/operator"
	"github.com/trentkms/trent/region/shape"
)

func (n backend) RecoverRoot(ctx context.Context, in operator.RootRequest) (*operator.RootResponse, error) {
	if in.Account == "" {
		in.Account = n.cfg.Account
	}
	id, secret := NewCredentials()
	defer clear(secret)
	deleted, err := n.service.RecoverRoot(ctx, in.Account, id, shape.NewSecret(secret), in.RevokeOld)
	if err != nil {
		return nil, err
	}
	n.log.Warn("new root credentials were made over the admin socket", "account", in.Account, "accessKey", id, "deleted", deleted)
	return &operator.RootResponse{Account: in.Account, AccessKeyID: id, SecretAccessKey: string(secret), Deleted: deleted}, nil
}

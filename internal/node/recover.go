package node

import (
	"context"
	"net/http"

	"github.com/trentkms/trent/region/shape"
)

// RootWish is the body of POST /v1/root-credentials.
type RootWish struct {
	Account   string `json:"account,omitempty"`   // the configuration's if empty
	RevokeOld bool   `json:"revokeOld,omitempty"` // delete the root user's other access keys
}

// RootGiven is the answer to it. The secret is shown once.
type RootGiven struct {
	Account         string   `json:"account"`
	AccessKeyID     string   `json:"accessKeyId"`
	SecretAccessKey string   `json:"secretAccessKey"`
	Deleted         []string `json:"deleted,omitempty"`
}

func (n *Node) adminRootCredentials(ctx context.Context, r *http.Request) (any, error) {
	var in RootWish
	if err := decodeAdmin(r, &in); err != nil {
		return nil, err
	}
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
	return RootGiven{in.Account, id, string(secret), deleted}, nil
}

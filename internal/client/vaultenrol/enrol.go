// Package vaultenrol asks a node to enrol a client of Vault's API: a user with a token, or a role.
package vaultenrol

import (
	"context"
	"errors"
	"math"

	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/internal/client/awsclient"
	"github.com/trentkms/trent/internal/client/enrolapi"
	"github.com/trentkms/trent/internal/protocol/enrolment"
	"github.com/trentkms/trent/region/iamfault"
)

// PolicyName names the inline policy of an enrolled user.
const PolicyName = enrolment.PolicyName

// Client says what a client is called and may do.
type Client struct {
	// User is the name of the user, or of the role.
	User string
	// Mounts are those of KV. Keys are names of transit keys, in which * stands for any text. Those
	// of another mount than transit are MOUNT/NAME.
	Mounts, Keys []string
	// Write also allows changing secrets, and creating, rotating and deleting keys.
	Write bool
	// Days is the life of the token, 0 for no end.
	Days int
	// ExistingUser allows mounts and keys for a user that enrolment has not made.
	ExistingUser bool
}

// Login says whose JWTs log in to a role.
type Login struct {
	// Issuer is the URL of an OpenID Connect provider of the account.
	Issuer string
	// Subjects are values of the claim sub, in which * stands for any text.
	Subjects []string
	// Mount names the provider's mount, if it has none yet. The default is jwt.
	Mount string
}

// Token is a new token.
type Token struct{ ID, Secret string }

// Request enrols a user or, unless the login is empty, a role.
func (e *Client) Request(ctx context.Context, c *awsclient.Client, l Login) (*enrolment.VaultOutput, error) {
	in := &enrolment.VaultInput{
		Name: e.User, Mounts: e.Mounts, Keys: e.Keys, Write: e.Write, Days: int32(max(-1, min(e.Days, math.MaxInt32))),
		ExistingUser: e.ExistingUser, Issuer: l.Issuer, Subjects: l.Subjects, LoginMount: l.Mount,
	}
	if wrong, ok := errors.AsType[*iamfault.Error](in.Check()); ok {
		return nil, exit.Usage(errors.New(wrong.Message))
	}
	return enrolapi.Call[enrolment.VaultOutput](ctx, c, "EnrolVaultClient", in)
}

// Enrol makes what is missing and returns a new token. Mounts and keys replace those that the user
// has in the region; without any, the user has to exist.
func (e *Client) Enrol(ctx context.Context, c *awsclient.Client) (*Token, error) {
	out, err := e.Request(ctx, c, Login{})
	if err != nil {
		return nil, err
	}
	defer out.Token.Wipe()
	return &Token{out.TokenID, string(out.Token.Bytes())}, nil
}

// EnrolRole makes or updates a role for Kubernetes and JWT logins, and returns the path of the
// login mount.
func (e *Client) EnrolRole(ctx context.Context, c *awsclient.Client, l Login) (string, error) {
	if l.Issuer == "" {
		return "", exit.Usage(errors.New("a role needs --issuer"))
	}
	out, err := e.Request(ctx, c, l)
	if err != nil {
		return "", err
	}
	return out.LoginMount, nil
}

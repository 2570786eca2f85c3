package node

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/trentkms/trent/api/acts"
	"github.com/trentkms/trent/region/membership"
)

// errBlocked says that a confirmed rotation cannot begin. Without a confirmation the plan says so.
var errBlocked = errors.New("the rotation cannot begin")

// handleDomainKeys adds the admin API's part about the domain key.
func (n *Node) handleDomainKeys(mux adminMux) {
	mux.handle(acts.RotateDomainKey, n.admin(taking(func(ctx context.Context, in membership.RotationRequest) (any, error) {
		plan, err := n.members.RotateDomainKey(ctx, in)
		if err == nil && len(plan.Blocked) > 0 && ctx.Value(confirmedKey{}) != nil {
			return nil, fmt.Errorf("%w: %s", errBlocked, strings.Join(plan.Blocked, "; ")) // else the act would count as done
		}
		return plan, err
	})))
	mux.handle(acts.GetDomainKeyRotation, n.admin(func(ctx context.Context, _ *http.Request) (any, error) { return n.members.Rotation(ctx) }))
	mux.handle(acts.ListRecoveryKeys, n.admin(func(ctx context.Context, _ *http.Request) (any, error) { return n.members.RecoveryKeys(ctx) }))
	mux.handle(acts.RegisterRecoveryKey, n.admin(taking(func(ctx context.Context, spki []byte) (any, error) { return n.members.AddRecoveryKey(ctx, spki) })))
	mux.handle(acts.RemoveRecoveryKey, n.admin(func(ctx context.Context, r *http.Request) (any, error) {
		return struct{}{}, n.members.RemoveRecoveryKey(ctx, r.PathValue("name"))
	}))
	mux.handle(acts.OpenSnapshot, n.admin(n.adminSnapshotKey))
	mux.handle(acts.RecoverRootCredentials, n.admin(n.adminRootCredentials))
	mux.handle(acts.GetDebugBundle, n.admin(func(ctx context.Context, _ *http.Request) (any, error) { return n.debugParts(ctx) }))
}

// taking makes a handler for requests with a body.
func taking[In any](f func(context.Context, In) (any, error)) func(context.Context, *http.Request) (any, error) {
	return func(ctx context.Context, r *http.Request) (any, error) {
		var in In
		if err := decodeAdmin(r, &in); err != nil {
			return nil, err
		}
		return f(ctx, in)
	}
}

// maxAdminBody bounds the body of a request to the admin API, in bytes.
const maxAdminBody = 1 << 20

// errBody says that a body cannot be read. Sending it again does not help.
var errBody = errors.New("the request cannot be read")

// readAdmin reads a whole body. A reader that stopped at the limit would only report an unexpected end.
func readAdmin(r *http.Request, most int64) ([]byte, error) {
	body, err := io.ReadAll(io.LimitReader(r.Body, most+1))
	switch {
	case err != nil:
		return nil, fmt.Errorf("%w: %w", errBody, err)
	case int64(len(body)) > most:
		clear(body)
		return nil, fmt.Errorf("%w: it has more than %d bytes", errBody, most)
	}
	return body, nil
}

func decodeAdmin(r *http.Request, out any) error {
	body, err := readAdmin(r, maxAdminBody)
	if err != nil {
		return err
	}
	defer clear(body)
	if err := json.NewDecoder(bytes.NewReader(body)).Decode(out); err != nil {
		return fmt.Errorf("%w: %w", errBody, err)
	}
	return nil
}

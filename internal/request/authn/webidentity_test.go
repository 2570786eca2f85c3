package authn

import (
	"context"
	"errors"
	"log/slog"
	"testing"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/oidc"
)

// TestOwnTroubleWithTokens: a token is not called invalid when the trouble is the node's.
func TestOwnTroubleWithTokens(t *testing.T) {
	b := &bearers{log: slog.New(slog.DiscardHandler)}
	_, unreadable := keySetOf(&fsm.OIDCProvider{Keys: "{"})
	for _, cause := range []error{oidc.ErrBusy, context.Canceled, context.DeadlineExceeded, unreadable} {
		if err := b.refuse(nil, cause); !errors.Is(err, cause) || errors.Is(err, fault.ServiceUnavailable) == errors.Is(cause, oidc.ErrKeySet) {
			t.Errorf("%v: %v", cause, err)
		}
	}
}

package fsm

import (
	"errors"
	"testing"
)

// A node of release 0.2.0 must never get a grant with a field that it does not know.
func TestPlainServicesNeedTheirLevel(t *testing.T) {
	service, root := GrantPrincipal{ARN: "s3.amazonaws.com", Plain: true}, GrantPrincipal{ARN: "arn:aws:iam::111122223333:root"}
	for _, g := range []Grant{{Grantee: service}, {Grantee: root, Retiring: &service}} {
		if got := Level(NewGrant(g).Kind()); got != LevelPlainServices {
			t.Errorf("the command of %+v has level %d, want %d", g, got, LevelPlainServices)
		}
		for _, err := range []error{(&CreateGrant{g}).check(), (&CreateServiceGrant{g}).check()} {
			if !errors.Is(err, errPlainService) {
				t.Errorf("an earlier command with %+v: %v, want %v", g, err, errPlainService)
			}
		}
	}
}

package iam

import (
	"testing"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region"
)

// A role that an account has given the path and name of a service's, with a trust policy of its own, must stay under the guard rails.
func TestOnlyForService(t *testing.T) {
	const service = "autoscaling.amazonaws.com"
	for _, c := range []struct {
		name, trust string
		want        bool
	}{
		{"AWSServiceRoleForAutoScaling", region.LinkedRole("", service, "", 0).Trust, true},
		{"AWSServiceRoleForAutoScaling", `{"Statement":[{"Effect":"Allow","Principal":{"AWS":"111122223333"},"Action":"sts:*"}]}`, false},
		{"mine", region.LinkedRole("", service, "", 0).Trust, false},
	} {
		if got := OnlyForService(&fsm.Identity{Type: fsm.IdentityRole, Name: c.name, Path: linkedPath + service + "/", Trust: c.trust}); got != c.want {
			t.Errorf("%s, which trusts %s: %v", c.name, c.trust, got)
		}
	}
	const forged = `x"],"AWS":["111122223333`
	if OnlyForService(&fsm.Identity{Type: fsm.IdentityRole, Name: linkedPrefix + "Me", Path: linkedPath + forged + "/",
		Trust: `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"Service":["` + forged + `"]},"Action":["sts:AssumeRole"]}]}`}) {
		t.Error("quotes in a path add a principal")
	}
}

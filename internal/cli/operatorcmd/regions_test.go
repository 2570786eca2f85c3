package operatorcmd

import (
	"strings"
	"testing"

	"github.com/trentkms/trent/region/federation"
)

// TestForgetSaysWhatIsLeft: the output of forget names the regions that still have to forget, and the command.
func TestForgetSaysWhatIsLeft(t *testing.T) {
	for _, c := range []struct {
		what      string
		out       federation.Forgetting
		want, not string
	}{
		{"left in two", federation.Forgetting{Region: "us-east-1", Elsewhere: []string{"eu-west-1", "ap-south-1"}},
			"in eu-west-1, ap-south-1, by their operators:\n\n  trent operator region forget us-east-1\n", "No other region"},
		{"done", federation.Forgetting{Region: "us-east-1"}, "No other region still has to forget it.", "Not done yet"},
		{"dry run", federation.Forgetting{Region: "us-east-1", DryRun: true}, "nothing is changed", "No other region"},
	} {
		var b strings.Builder
		if err := printForgetting(&b, &c.out); err != nil || !strings.Contains(b.String(), c.want) || strings.Contains(b.String(), c.not) {
			t.Errorf("%s: %v\n%s", c.what, err, b.String())
		}
	}
}

// TestRenewSaysWhatStandsStill: a region whose identities are decided elsewhere serves nobody until it has heard from there.
func TestRenewSaysWhatStandsStill(t *testing.T) {
	said := func(home string) string {
		var b strings.Builder
		if err := printRenewal(&b, &federation.Renewal{Region: "us-east-1", Incarnation: 7, IdentityHome: home}); err != nil {
			t.Fatal(err)
		}
		return b.String()
	}
	if got := said(""); got != "Region us-east-1 has begun incarnation 7.\n" {
		t.Errorf("without a home: %s", got)
	}
	for _, want := range []string{"managed in region eu-west-1", "trent operator region share us-east-1\n", "trent operator region home us-east-1\n"} {
		if got := said("eu-west-1"); !strings.Contains(got, want) {
			t.Errorf("no %q in\n%s", want, got)
		}
	}
}

// TestRegionsSayWhoHasToForget: the list of regions says that too, on both sides, and names the regions that must consent.
func TestRegionsSayWhoHasToForget(t *testing.T) {
	var b strings.Builder
	if err := printRegions(&b, []federation.RegionInfo{
		{Region: "ap-south-1", State: "self"},
		{Region: "sa-east-1", State: "pending", Problem: "refused"},
		{Region: "us-east-1", State: "forgotten", StillKnownBy: []string{"eu-west-1"}},
		{Region: "us-west-2", State: "federated", ForgottenBy: &federation.Forgotten{Region: "eu-west-1", Fence: 7}},
	}, false); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"sa-east-1: its operator must still confirm: 'trent operator region confirm ap-south-1' there\n" +
			"sa-east-1: if that is refused or changes nothing, join with a token from it: 'trent operator region token create ap-south-1' there\n" +
			"sa-east-1: until then it may refuse connections: refused\n",
		"must also be forgotten in eu-west-1: 'trent operator region forget us-east-1' there",
		"forgotten by eu-west-1; if that is intended, 'trent operator region forget us-west-2'",
	} {
		if !strings.Contains(b.String(), want) {
			t.Errorf("no %q in\n%s", want, b.String())
		}
	}
}

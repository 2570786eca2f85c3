package operatorcmd

import (
	"slices"
	"testing"
)

func TestIDOf(t *testing.T) {
	ids := []string{"aaaa1111", "aaaa2222", "bbbb3333"}
	for given, want := range map[string]string{"bbbb": "bbbb3333", "aaaa2": "aaaa2222", "bbb": "bbb", "cccc": "cccc", "aaaa1111": "aaaa1111", "aaaa": ""} {
		if got, err := idOf(given, "nodes", "", ids); got != want || (err == nil) != (want != "") {
			t.Errorf("%s: %q, %v; want %q", given, got, err, want)
		}
	}
}

// TestIDOfAct: the prefix that all ids share names none of them, even if there is only one.
func TestIDOfAct(t *testing.T) {
	for given, want := range map[string]string{"act-": "act-", "act-5d0": "act-5d0", "act-5d0c": "act-5d0c77"} {
		if got, err := idOf(given, "acts", "act-", []string{"act-5d0c77"}); got != want || err != nil {
			t.Errorf("%s: %q, %v", given, got, err)
		}
	}
}

func TestNodeNames(t *testing.T) {
	for address, want := range map[string][]string{
		"trent-1.trent-nodes.kms.svc:7602": {"trent-1.trent-nodes.kms.svc:7602", "trent-1.trent-nodes.kms.svc", "trent-1"},
		"10.0.0.1:7602":                    {"10.0.0.1:7602", "10.0.0.1"},
		"n1:7602":                          {"n1:7602", "n1"},
	} {
		if got := nodeNames(address); !slices.Equal(got, want) {
			t.Errorf("%s: %q", address, got)
		}
	}
}

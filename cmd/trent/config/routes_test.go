package config

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestRouteAccounts(t *testing.T) {
	for setting, want := range map[string][]string{
		``: {}, `accounts = ["011122223333", "444455556666"]`: {"011122223333", "444455556666"},
		`accounts = []`: nil, `accounts = ["*"]`: nil, `accounts = [011122223333]`: nil,
	} {
		path := filepath.Join(t.TempDir(), "node.hcl")
		text := "region = \"us-east-1\"\naccount = \"111122223333\"\ndata_dir = \"d\"\nhsm \"embedded\" {\npin_file = \"p\"\n}\n" +
			"listener \"api\" {\naddress = \"127.0.0.1:0\"\nplain_http = true\n}\n" +
			"route \"xks.invalid\" {\naddress = \"127.0.0.1:1\"\n" + setting + "\n}\n"
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		f, err := Load(path)
		switch {
		case want == nil:
			if err == nil || !strings.Contains(err.Error(), "12 digits") {
				t.Errorf("Load(%s) = %v, want an error about the accounts", setting, err)
			}
		case err != nil:
			t.Errorf("Load(%s) = %v", setting, err)
		case (f.Routes[0].Accounts == nil) != (len(want) == 0), len(want) > 0 && !slices.Equal(*f.Routes[0].Accounts, want):
			t.Errorf("Load(%s) has accounts %v, want %v", setting, f.Routes[0].Accounts, want)
		}
	}
}

package vault_test

import (
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/trentkms/trent/internal/client/kvcopy"
	"github.com/trentkms/trent/internal/client/vaultenrol"
)

// TestCopyGoesOn: whatever was deleted or undeleted since the last copy, new versions arrive.
func TestCopyGoesOn(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	from, to := l.admin(), l.enrol(vaultenrol.Client{User: "db", Mounts: []string{"db"}, Write: true})
	run := func(refused int, report string, gaps ...string) {
		t.Helper()
		var out strings.Builder
		c := kvcopy.Copy{
			HTTP: http.DefaultClient, Address: from.address, Token: from.token, Mount: "secret", To: l.root, Keyring: "alias/kv/db", Report: &out,
			AllowGaps: gaps,
		}
		if err := c.Run(t.Context()); err != nil || c.Refused != refused || !regexp.MustCompile("(?s)"+report).MatchString(out.String()) {
			t.Errorf("Run = %v with %d refused and the report %q, want %d and %q", err, c.Refused, &out, refused, report)
		}
	}
	paths := []string{"current", "halfway", "later", "old", "there"}
	for _, path := range paths {
		from.want(`PUT secret/data/` + path + ` {"data":{"v":1}} => 200`)
		from.want(`PUT secret/data/` + path + ` {"data":{"v":2}} => 200`)
	}
	from.want(`DELETE secret/data/current => 204`)
	from.want(`PUT secret/delete/old {"versions":[1]} => 204`)
	to.want(`PUT db/data/halfway {"data":{"v":1}} => 200`)
	to.want(`PUT db/data/halfway {"data":{"deleted_before_copy":true}} => 200`)
	run(1, "current: version 2 is deleted.*halfway: version 2 is left out.*old: version 1 is deleted")
	to.want(`GET db/data/halfway => 404`)

	from.want(`PUT secret/undelete/current {"versions":[2]} => 204`)
	from.want(`PUT secret/undelete/old {"versions":[1]} => 204`)
	from.want(`DELETE secret/data/later => 204`)
	to.want(`PUT db/delete/there {"versions":[1]} => 204`)
	const report = "current: version 2 is left out.*later: version 2 is deleted in Vault, but can still.*" +
		"old: version 1 is left out.*there: version 1 is left out"
	run(4, "current: that is its current version.*old: to do without")
	run(4, report)
	for _, path := range paths {
		from.want(`PUT secret/data/` + path + ` {"data":{"v":3}} => 200`)
	}
	run(4, report)
	run(1, report, "current", "halfway", "old")
	run(0, report, "current", "halfway", "old", "there")
	for _, path := range paths {
		to.want(`GET db/data/` + path + ` => 200 "v":3.*"version":3`)
	}
}

package vault_test

import (
	"strings"
	"testing"

	"github.com/trentkms/trent/internal/client/vaultenrol"
)

func TestCopy(t *testing.T) {
	l := newLab(t)
	l.copyFrom(l.admin())
}

func TestCopyFromVault(t *testing.T) {
	from := realVault(t)
	newLab(t).copyFrom(from)
}

// copyFrom fills the mount secret of a server and copies it.
func (l *lab) copyFrom(from *client) {
	t := l.T
	for _, value := range []string{"A", "B", "C"} {
		from.want(`PUT secret/data/1 {"data":{"data":"` + value + `"}} => 200`)
		from.want(`PUT secret/data/d/%C3%B6%20%3F {"data":{"data":"` + value + `"}} => 200`)
	}
	from.want(`PUT secret/destroy/1 {"versions":[1]} => 204`)
	from.want(`PUT secret/metadata/1 {"custom_metadata":{"owner":"db"}} => 204`)
	from.want(`DELETE secret/data/d/%C3%B6%20%3F => 204`)
	to := l.enrol(vaultenrol.Client{User: "db", Mounts: []string{"db"}, Write: true})
	t.Setenv("VAULT_ADDR", from.address)
	t.Setenv("VAULT_TOKEN", from.token)
	run := func(mount, want string, fails bool, flags ...string) {
		t.Helper()
		out, err := l.Trent(l.ID, l.Secret, append([]string{"vault", "copy", mount, "db"}, flags...)...)
		if err != nil {
			out += err.Error()
		}
		if !strings.Contains(out, want) || (err != nil) != fails {
			t.Errorf("trent vault copy %s db prints %q and fails with %v, want %q", mount, out, err, want)
		}
	}
	run("secret", "4 versions copied, 0 there already", false)
	to.want(`GET db/data/1?version=1 => 404`)
	to.want(`GET db/data/1?version=2 => 200 "data":"B".*"owner":"db"`)
	to.want(`GET db/data/d/%C3%B6%20%3F => 404`)
	to.want(`GET db/data/d/%C3%B6%20%3F?version=2 => 200 "data":"B"`)
	from.want(`PUT secret/data/1 {"data":{"data":"D"}} => 200`)
	run("secret", "1 version copied, 4 there already", false)
	from.want(`PUT secret/undelete/d/%C3%B6%20%3F {"versions":[3]} => 204`)
	run("secret", "1 secret not copied in full", true)
	run("secret", "version 3 is left out", false, "--allow-gaps", "d/ö ?")
	run("transit", "--allow-gaps is for KV", true, "--allow-gaps", "1")
	from.want(`PUT secret/data/1 {"data":{"data":"E"}} => 200`)
	to.want(`PUT db/data/1 {"data":{"data":"other"}} => 200 "version":5`)
	run("secret", "version 5 differs", true)
	to.want(`GET db/data/1 => 200 other`)
	run("transit", "a mount of KV in Trent", true)
}

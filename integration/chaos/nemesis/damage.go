//go:build linux

package nemesis

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/trentkms/trent/integration/chaos/lab"
)

// Damage at rest: a node is killed, a part of its disk is damaged, and it is started again. It must refuse to start, or go on as if nothing had
// happened: without the damaged part, or with a copy rebuilt from intact data. It must never serve, vote or acknowledge with a state that
// differs from what it was; what clients see and the digests of the states would show that.
func damageFaults() []Fault {
	var all []Fault
	for _, p := range []lab.Part{lab.PartLog, lab.PartSnapshot, lab.PartAudit, lab.PartToken} {
		f := Fault{Name: "damaged-" + string(p), Group: "damage", Needs: []string{"failpoints", "others"}, Least: 100 * time.Millisecond, Most: time.Second, inject: damaged(p)}
		if p == lab.PartToken {
			f.Needs = append(f.Needs, "embedded")
		}
		all = append(all, f)
	}
	return all
}

// refusals are the texts by which a node that does not start must explain itself; the rest of the line says what is wrong.
var refusals = [][]byte{[]byte("is damaged"), []byte("damaged:"), []byte("lost its log"), []byte("snapshots"), []byte("token"), []byte("audit:")}

func damaged(part lab.Part) func(context.Context, *env) (*active, error) {
	return func(ctx context.Context, e *env) (*active, error) {
		n := e.target
		n.Kill()
		what, err := n.Damage(part, e.rng)
		if err != nil {
			return nil, errors.Join(err, n.Start())
		}
		before, err := size(n.LogFile())
		if err == nil {
			err = n.Start()
		}
		if err != nil {
			return nil, err
		}
		limit, cancel := context.WithTimeout(ctx, 30*time.Second)
		defer cancel()
		err = n.Await(limit)
		switch {
		case err == nil && part != lab.PartAudit:
			return shown("%s of %s, %s: it serves, which the checks judge", part, n.Name, what), nil
		case err == nil:
			// No answer depends on an audit log: the node goes on, reports what it found, and its log fails verification.
			said, verifies := auditSays(ctx, n)
			if verifies && what.AltersRecords() {
				e.broken("the audit log of %s verifies with an altered record (%s)", n.Name, what)
			}
			return shown("%s of %s, %s: %s", part, n.Name, what, said), replace(ctx, e)
		case n.Running():
			return nil, fmt.Errorf("%s neither serves nor ends (%s, %s): %w", n.Name, part, what, err)
		}
		said := refusal(n.LogFile(), before)
		if said == "" {
			e.broken("%s ended without saying why (%s, %s)", n.Name, part, what)
		}
		return shown("%s of %s, %s: it refused to start: %s", part, n.Name, what, said), replace(ctx, e)
	}
}

func shown(format string, args ...any) *active {
	text := fmt.Sprintf(format, args...)
	return &active{effect: func(context.Context) string { return text }}
}

// replace does what an operator does when a node's disk is bad.
func replace(ctx context.Context, e *env) error {
	voters := len(e.region.Members())
	if err := e.region.Replace(ctx, e.target); err != nil {
		return fmt.Errorf("replace %s: %w", e.target.Name, err)
	}
	return e.region.AwaitVoters(ctx, voters)
}

func size(path string) (int64, error) {
	st, err := os.Stat(path)
	if err != nil {
		return 0, err
	}
	return st.Size(), nil
}

// refusal returns the last line that a node wrote, if it says why the node does not start.
func refusal(path string, from int64) string {
	b, err := os.ReadFile(path)
	if err != nil || int64(len(b)) < from {
		return ""
	}
	lines := strings.Split(strings.TrimSpace(string(b[from:])), "\n")
	last := lines[len(lines)-1]
	for _, r := range refusals {
		if bytes.Contains([]byte(last), r) {
			return last[:min(len(last), 240)]
		}
	}
	return ""
}

// auditSays returns what the operator's verification says about a node's log.
func auditSays(ctx context.Context, n *lab.Node) (said string, verifies bool) {
	out, err := exec.CommandContext(ctx, n.Region.Binary(), "audit", "verify", n.AuditDir()).CombinedOutput()
	if err == nil {
		return "its log verifies", true
	}
	lines := strings.Split(strings.TrimSpace(string(out)), "\n")
	return "its log does not verify: " + lines[len(lines)-1], false
}

package vault_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/trentkms/trent/internal/server/node/nodetest"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// realVault starts Vault with the mounts secret and transit.
func realVault(t *testing.T) *client {
	t.Helper()
	program := filepath.Join(os.Getenv("TRENT_CLIENTS"), "vault")
	if _, err := os.Stat(program); err != nil {
		t.Skip("make clients runs it, if Vault can be installed")
	}
	free := testutil.Must(net.Listen("tcp", "127.0.0.1:0"))(t)
	address := free.Addr().String()
	_ = free.Close()
	//nolint:gosec // the program that make clients has installed
	cmd := exec.CommandContext(t.Context(), program, "server", "-dev", "-dev-no-store-token", "-dev-root-token-id=root", "-dev-listen-address="+address)
	cmd.Env = []string{"CHECKPOINT_DISABLE=1", "AWS_EC2_METADATA_DISABLED=true", "VAULT_DISABLE_USER_LOCKOUT=true", "HOME=" + t.TempDir()}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() })
	c := &client{t: t, address: "http://" + address, token: "root", crashes: true}
	nodetest.Wait(t, "Vault serves KV", func() bool {
		conn, err := net.Dial("tcp", address)
		if err != nil {
			return false
		}
		_ = conn.Close()
		status, _ := c.send("GET secret/config")
		return status == http.StatusOK
	})
	c.want(`POST sys/mounts/transit {"type":"transit"} => 204`)
	return c
}

// members lists the paths and types of all values that are not null.
func members(path string, v any) (all []string) {
	switch v := v.(type) {
	case nil:
	case map[string]any:
		for name, member := range v {
			all = append(all, members(path+"."+name, member)...)
		}
	case []any:
		for _, item := range v {
			all = append(all, members(path+"[]", item)...)
		}
	default:
		all = []string{fmt.Sprintf("%s(%T)", path, v)}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

func shapeOf(answer string) []string {
	var v any
	_ = json.Unmarshal([]byte(answer), &v) // no body has no members
	return members("", v)
}

// compareScript compares the statuses and the members of the answers to a line of a script.
func compareScript(t *testing.T, ours, theirs *client, line string) {
	t.Helper()
	line, differs := strings.CutPrefix(line, "! ")
	request, _, _ := strings.Cut(line, " => ")
	status, answer := ours.want(line)
	wanted, original := theirs.send(request)
	if differs == (status == wanted) {
		t.Errorf("%s: Trent answers %d, Vault %d %.200s; marked as different: %t", request, status, wanted, original, differs)
	}
	if status != wanted || strings.Contains(request, " sys/") || strings.Contains(request, " auth/") {
		return // of mounts and tokens, Trent shows only what clients read
	}
	got, want := shapeOf(answer), shapeOf(original)
	for _, m := range slices.Concat(got, want) {
		if slices.Contains(got, m) != slices.Contains(want, m) && !onlyOne(m) {
			t.Errorf("%s: of Trent and Vault, %s is in the answer of %t, %t", request, m, slices.Contains(got, m), slices.Contains(want, m))
		}
	}
}

// onlyOne reports whether a member is known to be in the answers of only one of the two.
func onlyOne(member string) bool {
	return slices.ContainsFunc([]string{".mount_type", ".warnings", "_by.", ".hybrid_public_key"}, func(s string) bool { return strings.Contains(member, s) })
}

// TestAgainstVault sends the same requests to Trent and to Vault. Each difference in their answers
// is a clear refusal, or a row of the manual.
func TestAgainstVault(t *testing.T) {
	t.Parallel()
	for _, file := range []string{"requests.txt", "vaultsharp.txt"} {
		t.Run(file, func(t *testing.T) {
			theirs, ours := realVault(t), newLab(t).admin()
			for _, line := range script(t, file) {
				compareScript(t, ours, theirs, line)
			}
		})
	}
	t.Run("generated", compareGenerated)
}

func compareGenerated(t *testing.T) {
	theirs, l := realVault(t), newLab(t)
	l.role(l.root)
	ours := l.admin()
	allowLogins(t, theirs, ours.token)
	var d description
	_, text := theirs.send("GET sys/internal/specs/openapi")
	if err := json.Unmarshal([]byte(text), &d); err != nil {
		t.Fatalf("Vault's description of its API: %v", err)
	}
	seed, _ := strconv.ParseUint(os.Getenv("TRENT_VAULT_SEED"), 10, 64) // 0 unless it is set
	trials, described := d.trials(seed)
	for name := range operations {
		if !described[name] {
			t.Errorf("Vault does not describe the operation %s", name)
		}
	}
	m := readManual(t)
	// The lists go first: Vault makes keys that Trent refuses.
	rank := func(tr trial) int { return strings.Count(tr.row, "list") }
	slices.SortStableFunc(trials, func(a, b trial) int { return rank(b) - rank(a) })
	pair := [2]*side{{client: theirs}, {client: ours}}
	credentials := map[string]string{"secret": ours.token, "jwt": jwt(t, "exp", time.Now().Add(time.Hour).Unix())}
	for i, tr := range trials {
		if !tr.changes && tr.state != "none" {
			i = 0
		}
		name := fmt.Sprint(tr.state, "-", i)
		for _, difference := range compare(tr, pair[0].run(tr, name, credentials), pair[1].run(tr, name, credentials), m) {
			if line := tr.state + ": " + tr.request() + " => " + difference; !m.explains(line) {
				t.Error(line)
			}
		}
	}
	for _, e := range m.explanations {
		if e.used == 0 && seed == 0 {
			t.Errorf("nothing differs as %q says: %s", e.row, e.pattern)
		}
	}
	t.Logf("%d requests were compared", len(trials))
}

// side is one of the two servers.
type side struct {
	*client
	// made has a client for each key, secret or login, with what was answered when it was made.
	made map[string]client
}

// reply is an answer, with its members by their paths.
type reply struct {
	request string
	status  int
	text    string
	members map[string]string
}

// run makes the state of a trial, and returns the answers to the trial and to what follows it.
func (s *side) run(tr trial, name string, credentials map[string]string) (all []reply) {
	c, made := s.made[name]
	send := func(request string) reply {
		values := strings.NewReplacer("$k", name, "$option", tr.option, "$secret", credentials["secret"], "$jwt", credentials["jwt"])
		var headers []string
		if strings.HasPrefix(request, "PATCH") {
			headers = []string{"Content-Type", "application/merge-patch+json"}
		}
		r := reply{request: request, members: map[string]string{}}
		r.status, r.text = c.send(values.Replace(request), headers...)
		var v any
		_ = json.Unmarshal([]byte(r.text), &v) // no body has no members
		flatten("", v, r.members)
		return r
	}
	if !made {
		c = *s.client
		c.last = nil
		for _, request := range states[tr.state] {
			r := send(request)
			if r.status >= http.StatusMultipleChoices {
				c.t.Fatalf("%s answers %d %s, want success", request, r.status, r.text)
			}
			if token := clientToken.FindStringSubmatch(r.text); token != nil {
				c.token = token[1]
			}
		}
		if s.made == nil {
			s.made = map[string]client{}
		}
		s.made[name] = c
	}
	all = append(all, send(tr.request()))
	for request := range strings.Lines(tr.then) {
		request = strings.TrimSpace(request)
		if same := strings.Contains(request, "$same"); same && (all[0].status != http.StatusOK || strings.Contains(all[0].text, "batch_results")) {
			continue
		}
		r := send(strings.Replace(request, "$same", tr.parameters("ciphertext"), 1))
		r.request, _, _ = strings.Cut(request, "/$k")
		all = append(all, r)
	}
	return all
}

var (
	// volatile matches the members that are random, times or free text.
	volatile = regexp.MustCompile(`(_time|_id|public_key|token|accessor|\.id|\.ttl|\.error|\.keys\.\d+)$`)
	versions = regexp.MustCompile(`^vault:v\d+:`)
)

// flatten notes the values that both servers should agree on.
func flatten(path string, v any, to map[string]string) {
	switch v := v.(type) {
	case nil:
	case map[string]any:
		for name, member := range v {
			if path != "" || name != "errors" && name != "warnings" {
				flatten(path+"."+name, member, to)
			}
		}
	case []any:
		for i, item := range v {
			flatten(fmt.Sprint(path, ".", i), item, to)
		}
	default:
		text, isText := v.(string)
		switch {
		case versions.MatchString(text):
			to[path] = versions.FindString(text)
		case volatile.MatchString(path) && v != "":
			to[path] = fmt.Sprintf("%T", v)
		case isText && (strings.HasSuffix(path, "random_bytes") || strings.HasSuffix(path, "plaintext") && len(text) > 8):
			to[path] = fmt.Sprint(len(text), "-characters")
		default:
			to[path] = fmt.Sprintf("%#v", v)
		}
	}
}

// phrases are the words of errors that clients act on.
var phrases = []string{
	"permission denied", "invalid token", "key not found", "check-and-set parameter did not match", "check-and-set parameter required",
	"message authentication failed", "missing 'context'", "deletion is not allowed",
}

// compare words the differences, each with Vault's side first.
func compare(tr trial, theirs, ours []reply, m *manual) (all []string) {
	for i := range min(len(theirs), len(ours)) {
		want, got := theirs[i], ours[i]
		after := ""
		if i > 0 {
			after = "then " + got.request + " "
		}
		refused := got.status >= http.StatusBadRequest
		switch {
		case tr.row == "" && (got.status == http.StatusMethodNotAllowed || strings.Contains(got.text, "never leaves")):
			return nil
		case tr.row == "":
			return []string{"Trent serves it, and operations lacks it"}
		case i == 0 && namesOddValue(tr, errorIn(got)):
			return nil
		case want.status != got.status || !slices.Equal(badItems(want), badItems(got)):
			all = append(all, fmt.Sprintf("%sstatus %d %d: %s / %s", after, want.status, got.status, errorIn(want), errorIn(got)))
			if errorIn(got) != "" || errorIn(want) != "" || refused || want.status >= http.StatusBadRequest {
				return all // the states differ from here on
			}
			continue
		}
		for _, phrase := range phrases {
			if strings.Contains(errorIn(want), phrase) && !strings.Contains(errorIn(got), phrase) {
				all = append(all, fmt.Sprintf("%swords %s / %s", after, phrase, errorIn(got)))
			}
		}
		for _, name := range ignoredIn(got.text) {
			if i == 0 && !slices.Contains(ignoredIn(want.text), name) && !m.ignores(name) {
				all = append(all, "ignores "+name)
			}
		}
		paths := slices.Concat(slices.Collect(maps.Keys(want.members)), slices.Collect(maps.Keys(got.members)))
		slices.Sort(paths)
		for _, path := range slices.Compact(paths) {
			if a, b := want.members[path], got.members[path]; a != b {
				all = append(all, fmt.Sprintf("%smember %s %s %s", after, path, cmp.Or(a, "-"), cmp.Or(b, "-")))
			}
		}
	}
	return all
}

// badItems returns the paths of the errors in a batch.
func badItems(r reply) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(r.members)), func(path string) bool { return !strings.HasSuffix(path, ".error") })
}

// namesOddValue reports whether a refusal is a clear one of a value that makes no sense.
func namesOddValue(tr trial, refusal string) bool {
	return slices.ContainsFunc(tr.members, func(m member) bool {
		return m.odd && (strings.Contains(refusal, m.name) || strings.Contains(refusal, strings.ReplaceAll(m.name, "_", " ")))
	})
}

var firstError = regexp.MustCompile(`"errors":\["(.*)"\]|"error":"((?:[^"\\]|\\.)*)`)

func errorIn(r reply) string {
	if m := firstError.FindStringSubmatch(r.text); m != nil {
		return m[1] + m[2]
	}
	return ""
}

// manual is the table "What differs from Vault", with the differences that each row explains.
type manual struct {
	rows         map[string]string // by their first cells
	explanations []*explanation
}

type explanation struct {
	row     string
	pattern *regexp.Regexp
	used    int
}

func readManual(t *testing.T) *manual {
	t.Helper()
	const page = "../../../docs/reference/vault.md"
	_, table, _ := strings.Cut(string(testutil.Must(os.ReadFile(page))(t)), "## What differs from Vault")
	m := &manual{rows: map[string]string{}}
	for line := range strings.Lines(table) {
		if rest, isRow := strings.CutPrefix(line, "| "); isRow {
			title, cells, _ := strings.Cut(rest, " | ")
			m.rows[title] = cells
		}
	}
	var row string
	for _, line := range script(t, "differences.txt") {
		if pattern, indented := strings.CutPrefix(line, "\t"); indented {
			m.explanations = append(m.explanations, &explanation{row: row, pattern: regexp.MustCompile(pattern)})
			continue
		}
		row = line
		if m.rows[row] == "" {
			t.Errorf("%s has no row %q, which testdata/differences.txt names", page, row)
		}
	}
	return m
}

// TestManualHasTheDifferences fails for a row that was removed also where Vault is not installed.
func TestManualHasTheDifferences(t *testing.T) {
	t.Parallel()
	readManual(t)
}

// ignores reports whether the manual says that a parameter of Vault's has no effect.
func (m *manual) ignores(name string) bool {
	return strings.Contains(m.rows["parameters without effect"], "`"+name+"`")
}

func (m *manual) explains(difference string) bool {
	for _, e := range m.explanations {
		if e.pattern.MatchString(difference) {
			e.used++
			return true
		}
	}
	return false
}

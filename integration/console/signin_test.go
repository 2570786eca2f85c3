package console_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/trentkms/trent/integration/ports"
	"github.com/trentkms/trent/integration/trenttest"
)

// configured is a node as an operator sets it up, with a console that accepts a provider's users.
type configured struct {
	t      *testing.T
	binary string
	dir    string
	url    string
	env    []string // credentials of the root user
}

const nodeConfig = `
region   = "eu-central-1"
account  = "111122223333"
data_dir = "data"
hsm "embedded" {
  pin_file = "pin"
}
listener "api" {
  address    = %q
  plain_http = true
  console    = true
  sign_in "Example Ltd." {
    issuer    = %q
    client_id = "trent"
    role      = "arn:aws:iam::111122223333:role/staff"
  }
}
`

func startConfigured(t *testing.T, issuer string) *configured {
	t.Helper()
	binary, err := trenttest.Binary()
	if err != nil {
		t.Fatal(err)
	}
	address, err := ports.Address()
	if err != nil {
		t.Fatal(err)
	}
	n := &configured{t: t, binary: binary, dir: t.TempDir(), url: "http://" + address, env: os.Environ()}
	n.write("node.hcl", fmt.Sprintf(nodeConfig, address, issuer))
	n.write("pin", "12345678\n")
	var made struct{ AccessKeyID, SecretAccessKey string }
	if err := json.Unmarshal([]byte(n.run("operator", "init", "--format", "json", "--config", n.path("node.hcl"))), &made); err != nil {
		t.Fatal(err)
	}
	n.env = append(n.env, "AWS_ACCESS_KEY_ID="+made.AccessKeyID, "AWS_SECRET_ACCESS_KEY="+made.SecretAccessKey, "AWS_REGION=eu-central-1", "AWS_ENDPOINT_URL_IAM="+n.url)
	log, err := os.Create(n.path("log"))
	if err != nil {
		t.Fatal(err)
	}
	server := exec.Command(binary, "server", "--config", n.path("node.hcl"))
	server.Stderr = log
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = server.Process.Signal(os.Interrupt)
		_ = server.Wait()
		if b, _ := os.ReadFile(log.Name()); t.Failed() {
			t.Logf("the node's log:\n%s", b)
		}
	})
	n.await()
	return n
}

// await waits until the node serves its console.
func (n *configured) await() {
	n.t.Helper()
	for deadline := time.Now().Add(stepTimeout); ; time.Sleep(20 * time.Millisecond) {
		answer, err := http.Get(n.url + "/console/node.json")
		if err == nil {
			_ = answer.Body.Close()
			return
		}
		if time.Now().After(deadline) {
			n.t.Fatalf("the node does not serve: %v", err)
		}
	}
}

func (n *configured) path(name string) string { return filepath.Join(n.dir, name) }

func (n *configured) write(name, text string) {
	n.t.Helper()
	if err := os.WriteFile(n.path(name), []byte(text), 0o600); err != nil {
		n.t.Fatal(err)
	}
}

// run runs a command of trent.
func (n *configured) run(args ...string) string {
	n.t.Helper()
	cmd := exec.Command(n.binary, args...)
	cmd.Env = n.env
	var trouble strings.Builder
	cmd.Stderr = &trouble
	out, err := cmd.Output()
	if err != nil {
		n.t.Fatalf("trent %s: %v: %s", strings.Join(args, " "), err, &trouble)
	}
	return string(out)
}

// identities has a provider, and a role for one of its users.
const identities = `{"account": "111122223333",
  "providers": [{"url": "https://%[1]s", "clientIds": ["trent"], "keySet": %[2]q}],
  "roles": [{"name": "staff", "path": "/", "trust": {"Version": "2012-10-17", "Statement": {"Effect": "Allow", "Action": "sts:AssumeRoleWithWebIdentity",
      "Principal": {"Federated": "arn:aws:iam::111122223333:oidc-provider/%[1]s"}, "Condition": {"StringEquals": {"%[1]s:sub": "ann"}}}},
    "inline": {"keys": {"Version": "2012-10-17", "Statement": {"Effect": "Allow", "Action": "kms:*", "Resource": "*"}}}}]}`

// TestSignInWithProvider: users of a provider that the account trusts sign in with the role that the listener names, if the role trusts them.
func TestSignInWithProvider(t *testing.T) {
	t.Parallel()
	who := newProvider(t)
	n := startConfigured(t, who.server.URL)
	n.write("identities.json", fmt.Sprintf(identities, strings.TrimPrefix(who.server.URL, "https://"), who.keySet()))
	n.run("iam", "import", n.path("identities.json"))
	p := newTab(t, browser(t))
	p.open(n.url + "/console/#/create")
	as := func(name string) {
		t.Helper()
		p.press("Sign in with Example Ltd.")
		p.see("Who are you?")
		p.press(name)
	}
	as("Nobody")
	p.see("Example Ltd. refuses: You said no <b>")
	as("thief")
	p.see("The token of Example Ltd. is not for this sign-in")
	as("bob")
	p.see("Example Ltd. knows you, but its role here does not let you in")
	as("ann")
	p.see("staff/ann@example.com")
	p.see("Create a key") // the page that she had asked for
	// The note "tenant" comes once the node has answered that she is no operator.
	const kept = `location.search + JSON.stringify({...sessionStorage}) + Object.keys(JSON.parse(localStorage['trent-console']))`
	if left := eval[string](p, kept); left != "{}active" && left != "{}active,tenant" {
		t.Errorf("the browser keeps %s, want nothing of the provider's answer", left)
	}
	p.reload()
	p.see("staff/ann@example.com")
	p.press("Keys")
	p.see("No keys yet")
	p.open(n.url + "/console/?state=stolen&code=stolen")
	p.see("This answer belongs to no sign-in that this tab has begun")
}

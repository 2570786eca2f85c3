package trent_test

import (
	"encoding/json"
	"errors"
	"io"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

const module = "github.com/trentkms/trent/"

// order is the architecture: what each tree of packages may import of this module besides itself. Imports run downwards, so that
// everything hard to get right can be tested without a server, and the state machine and the HSM know nothing of either.
var order = []struct {
	tree string
	may  []string
	why  string
}{
	{"internal/testutil", nil, "every test may use it, so it knows no package"},
	{"internal/errkind", nil, "an error that carries its status is a leaf"},
	{"internal/operator", []string{"internal/errkind", "api/audit", "region", "fsm"}, "clients use the table of the operator API, so it knows no server"},
	{"internal/cache", nil, "a cache knows nothing of what it keeps"},
	{"internal/fair", nil, "sharing among tenants is arithmetic"},
	{"internal/memory", nil, "the memory of the process is a leaf"},
	{"region/shape", nil, "values and constraints are a leaf: every layer uses them"},
	{"region/fault", nil, "the error table is a leaf"},
	{"region/iamfault", nil, "the error table is a leaf"},
	{"region/arn", []string{"region/fault"}, "identifiers are pure"},
	{"region/keyspec", []string{"region/shape", "region/fault", "hsm"}, "the table of key specs is data"},
	{"region/keystate", []string{"region/shape", "region/fault", "region/keyspec", "hsm"}, "the state table is data"},
	{"region/work", nil, "what every loop over a request's input is charged to is a leaf"},
	{"region/envelope", []string{"region/shape", "region/arn", "region/fault"}, "the ciphertext format must be testable without an HSM"},
	{"region/policy", []string{"region/work"}, "the policy engine is a pure function of what it is given, a budget among it"},
	{"region/oidc", []string{"internal/cache"}, "tokens are verified without state"},
	{"internal/clientcert", nil, "certificates and their proofs are checked without state"},
	{"region/attest", nil, "attestation documents are verified without state"},
	{"region/diskmark", []string{"hsm"}, "what the HSM remembers of a log needs no group"},
	{"region/link", nil, "how regions talk is an interface: what is said stands on it, and so do the connections"},
	{"region/multiregion", []string{"region/link", "fsm", "cluster/notify"}, "the protocol decides nothing about keys and knows no HSM"},
	{"region/mesh", []string{"region/link", "cluster/transport", "cluster/places", "cluster/notify"}, "connections between regions know no keys"},
	{"region/iam", []string{"internal/clientcert", "internal/errkind", "region", "fsm"}, "IAM and STS stand on the frame that all operations share: they know neither the group nor the HSM"},
	{"api/awsjson", []string{"region/shape"}, "the codec knows no operation"},
	{"api/query", []string{"api/awsjson", "region"}, "the codec and the form of operations know no server"},
	{"api/facts", []string{"internal/cache", "region", "fsm"}, "what the engine reads comes from the state"},
	{"api/acts", []string{"internal/operator", "fsm"}, "a table of operations knows no server"},
	{"api/iam", []string{"internal/operator", "api/query", "api/facts", "region", "fsm"}, "a table of operations knows no server"},
	{"api/jsonapi", []string{"api/awsjson", "region"}, "the form of operations knows no server"},
	{"api/cloudtrail", []string{"api/jsonapi", "api/audit", "region", "region/shape"}, "a table of operations knows no server"},
	{"internal/usage", []string{"api/audit"}, "counts know neither requests nor the group"},
	{"internal/auditsearch", []string{"api/audit", "api/jsonapi", "internal/usage", "internal/errkind", "region", "fsm"}, "a table of operations knows no server"},
	{"internal/servicequotas", []string{"api/jsonapi", "internal/operator", "region"}, "a table of operations knows no server"},
	{"internal/tagging", []string{"api/jsonapi", "region", "fsm"}, "a table of operations knows no server"},
	{"internal/cloudwatch", []string{"api/audit", "api/jsonapi", "internal/usage", "region", "fsm"}, "a table of operations knows no server"},
	{"internal/rpccbor", nil, "the codec knows no operation"},
	{"internal/stack", []string{"internal/iamclient", "cmd/trent/exit"}, "a stack is deployed by a client of the public API"},
	{"api/sts", []string{"api/query", "region"}, "a table of operations knows no server"},
	{"api/console", nil, "the console is a client: static files"},
	{"api/proxyproto", nil, "a parser of outside input stands alone"},
	{"api/throttle", nil, "counting is pure"},
	{"api/sigv4", nil, "signatures need no state"},
	{"api/audit", []string{"internal/fair"}, "the audit log must outlive every other part"},
	{"fsm", nil, "the state machine is deterministic: it knows commands and nothing else"},
	{"internal/alerttest", nil, "it sees nodes as Prometheus does"},
	{"internal/fieldtest", nil, "every test may use it, so it knows no package"},
	{"hsm", []string{"internal/fair"}, "a module knows keys, not their policies"},
	{"cluster/places", nil, "who gets a place is a rule of its own, for every listener"},
	{"cluster/durable", nil, "how a file is written is a leaf: every layer but the HSM's uses it"},
	{"cluster/notify", nil, "how news is told within a node is a leaf"},
	{"cluster", []string{"internal/errkind", "fsm"}, "a Raft group knows its state machine"},
	{"region", []string{"internal/fair", "internal/cache", "internal/errkind", "cluster", "fsm", "hsm"}, "operations stand on the group and the HSM, and not on HTTP"},
	{"internal/authn", []string{"internal/cache", "api/sigv4", "api/throttle", "region", "fsm"}, "credentials mean the same in every protocol"},
	{"internal/pipeline", []string{"internal/fair", "internal/usage", "api/audit", "api/facts", "api/throttle", "region", "cluster", "fsm"}, "the steps of a request know no protocol"},
	{"internal/secrets", []string{"internal/pipeline", "api/audit", "region", "fsm"}, "secrets are the same in every protocol"},
	{"internal/access", []string{"api/audit", "api/facts", "api/iam", "api/sts", "internal/operator", "region", "fsm"}, "an analysis reads the state, and knows no server"},
	{"internal/inventory", []string{"internal/access", "internal/iamclient", "internal/operator", "region"}, "writing a report needs no command line"},
	{"api", []string{"internal/rpccbor", "internal/fair", "internal/access", "internal/secrets", "internal/usage", "internal/authn", "internal/pipeline", "internal/operator", "region", "cluster", "fsm", "hsm"}, "the edge stands on the region"},
	{"internal/vault", []string{"internal/pipeline", "internal/secrets", "api", "region", "fsm"}, "a protocol knows no node"},
	{"internal/vault/enrol", []string{"internal/vault", "internal/iamclient", "cmd/trent/exit", "region/iam"}, "enrolment is a client of IAM and KMS"},
	{"internal/vault/kvcopy", []string{"internal/vault", "internal/secrets", "internal/iamclient", "internal/terminal"}, "copying is a client of Vault and KMS"},
	{"internal/shares", []string{"hsm/recovery", "region/membership", "cluster/durable", "internal/terminal"}, "a ceremony is held offline, and knows no node"},
	{"internal/kmip/ttlv", nil, "a parser of outside input stands alone"},
	{"internal/kmip/enrol", []string{"internal/kmip", "internal/iamclient", "internal/secrets", "internal/clientcert", "cluster/durable", "cmd/trent/textfile"}, "enrolment is a client of IAM and KMS"},
	{"internal/kmip", []string{"internal/clientcert", "internal/authn", "internal/pipeline", "internal/secrets", "api/audit", "api/throttle", "region", "cluster/places", "fsm"}, "a protocol stands on the pipeline"},
	{"internal/seal", []string{"hsm/soft"}, "a seal keeps a PIN, and knows no node"},
	{"internal/continuous", []string{"region", "cluster", "fsm"}, "shipping and replaying segments needs no server"},
	{"internal/nodeconfig", []string{"cmd/trent/config", "internal/clientenv"}, "writing a configuration needs no server"},
	{"internal/node", []string{"internal/terminal", "internal/nodeconfig", "internal/cloudwatch", "internal/servicequotas", "internal/tagging", "internal/consolesession", "internal/vault", "internal/kmip", "internal/cache", "internal/fair", "internal/memory", "internal/pipeline", "internal/auditsearch", "internal/usage", "internal/continuous", "internal/seal", "internal/operator", "internal/errkind", "cmd/trent/config", "cmd/trent/devtls", "cmd/trent/exit", "cmd/trent/textfile", "api", "region", "cluster", "fsm", "hsm"}, "the server puts all parts together, and knows no command"},
	{"internal/terminal", nil, "escaping text needs no command"},
	{"internal/clientenv", []string{"cluster/durable"}, "a client's settings are text"},
	{"internal/seed", []string{"cmd/trent/textfile", "region"}, "a parser of a file knows no server"},
	{"internal/iamclient", []string{"api/sigv4", "cmd/trent/exit", "cmd/trent/textfile", "internal/terminal"}, "a client knows no server"},
	{"internal/iamfile", []string{"internal/iamclient", "cmd/trent/exit", "cmd/trent/textfile"}, "export and import are clients of IAM"},
	{"internal/consolesession", []string{"api/jsonapi", "region", "fsm"}, "console sessions are operations of the API, and know no node"},
	{"internal/demo", []string{"internal/iamclient", "internal/clientcert", "internal/kmip/enrol", "api/sigv4"}, "the demo is a client of the public API"},
	{"internal/dev", []string{"internal/demo", "internal/vault", "internal/kmip/enrol", "internal/iamclient", "internal/node", "internal/clientenv", "internal/seed", "internal/terminal", "cmd/trent", "api", "region", "cluster", "fsm", "hsm"}, "running nodes needs no command line"},
	{"internal/cli/admin", []string{"internal/operator", "internal/cli", "internal/iamclient", "cmd/trent", "api/sigv4"}, "the client of the operator API knows no server"},
	{"internal/setup", []string{"internal/seal", "internal/operator", "hsm", "internal/node", "internal/terminal", "cmd/trent", "region", "cluster"}, "preparing a node needs no command line"},
	{"internal/restore", []string{"internal/continuous", "internal/node", "internal/terminal", "cmd/trent", "api/audit", "region", "cluster", "fsm", "hsm"}, "a restore needs no command line"},
	{"internal/pod", []string{"internal/setup", "internal/operator", "cmd/trent", "region", "cluster"}, "pods do what operators would, without a command line"},
	{"internal/cli", []string{"internal", "cmd/trent", "api", "region", "cluster", "fsm", "hsm"}, "commands parse and print: they may use everything, and only main uses them"},
	{"cmd", []string{"internal", "api", "region", "cluster", "fsm", "hsm"}, "the composition root may know everything"},
}

// TestImportOrder holds the order for the code itself; tests may reach further.
func TestImportOrder(t *testing.T) {
	for _, p := range packages(t) {
		name, ours := strings.CutPrefix(p.ImportPath, module)
		if !ours || strings.HasPrefix(name, "integration") {
			continue
		}
		tree, may, why := ruleFor(name)
		if tree == "" {
			t.Errorf("%s has no place in the order; give it one", name)
			continue
		}
		for _, imported := range p.Imports {
			path, ours := strings.CutPrefix(imported, module)
			if path == "internal/testutil" && strings.HasSuffix(name, "test") {
				continue // a package of fixtures
			}
			if ours && !within(path, tree) && !slices.ContainsFunc(may, func(m string) bool { return within(path, m) }) {
				t.Errorf("%s imports %s: %s", name, path, why)
			}
		}
	}
}

// TestPackageComments holds that every package says what it guarantees.
func TestPackageComments(t *testing.T) {
	for _, p := range packages(t) {
		if strings.HasPrefix(p.ImportPath, module) && p.Doc == "" && len(p.GoFiles) > 0 {
			t.Errorf("%s has no package comment", p.ImportPath)
		}
	}
}

func ruleFor(name string) (tree string, may []string, why string) {
	for _, o := range order {
		if within(name, o.tree) && len(o.tree) > len(tree) {
			tree, may, why = o.tree, o.may, o.why
		}
	}
	return tree, may, why
}

func within(path, tree string) bool { return path == tree || strings.HasPrefix(path, tree+"/") }

type goPackage struct {
	ImportPath, Doc  string
	Imports, GoFiles []string
}

func packages(t *testing.T) []goPackage {
	t.Helper()
	out, err := exec.Command("go", "list", "-json=ImportPath,Doc,Imports,GoFiles", "./...").Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	var all []goPackage
	for d := json.NewDecoder(strings.NewReader(string(out))); ; {
		var p goPackage
		if err := d.Decode(&p); errors.Is(err, io.EOF) {
			return all
		} else if err != nil {
			t.Fatal(err)
		}
		all = append(all, p)
	}
}

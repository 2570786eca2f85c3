package main

import (
	"slices"
	"strings"

	"github.com/trentkms/trent/internal/service/operator"
)

// remoteActs are the requests that can be sent to the operator API.
func remoteActs() (patterns []string) {
	for _, a := range operator.All() {
		if a.Level != operator.Socket {
			patterns = append(patterns, a.Pattern)
		}
	}
	return patterns
}

func remoteAction(pattern string) string {
	all := operator.All()
	return all[slices.IndexFunc(all, func(o *operator.Operation) bool { return o.Pattern == pattern })].Action
}

func sends(body string) heavy { return heavy{body: func(*heavyLab) string { return body }} }

func refusedFor(why, body string) heavy {
	return heavy{body: func(*heavyLab) string { return body }, refused: why}
}

// alone is what a node without a cluster block answers about other regions.
const alone = "no cluster block"

// heavyOperator are the requests to the operator API: a body, or the query of a GET. What needs other nodes or regions is refused on a node that
// has none.
var heavyOperator = map[string]heavy{
	"POST /v1/served-stores":                      sends(`{"name":"aws"}`),
	"DELETE /v1/served-stores/{name}":             refusedFor("no served store", ""),
	"POST /v1/served-stores/{name}/credentials":   refusedFor("no served store", ""),
	"DELETE /v1/served-stores/{name}/credentials": refusedFor("no served store", ""),
	"PUT /v1/served-stores/{name}/keys":           refusedFor("no served store", `{"key":"`+strings.Repeat("k", 100_000)+`"}`),
	"DELETE /v1/served-stores/{name}/keys":        refusedFor("no served store", ""),
	"PUT /v1/served-stores/{name}/policy":         refusedFor("no served store", servedPolicyBody()),
	"POST /v1/served-stores/{name}/block":         refusedFor("no served store", ""),
	"DELETE /v1/served-stores/{name}/block":       refusedFor("no served store", ""),

	"GET /v1/status":                  sends("?digest=1"),
	"DELETE /v1/members/{id}":         refusedFor("error", ""),
	"POST /v1/join-tokens":            refusedFor(alone, "{}"),
	"POST /v1/step-down":              refusedFor("error", ""),
	"POST /v1/switchover":             refusedFor("name 1 to", `{"sites":[`+strings.Repeat(`"s",`, 5_000)+`"s"]}`),
	"POST /v1/snapshot":               {body: func(*heavyLab) string { return "" }, whole: true},
	"POST /v1/backup/verify":          refusedFor("no backup target", ""),
	"POST /v1/accounts":               sends(`{"id":"444455556666"}` + strings.Repeat(" ", 1_000_000)),
	"GET /v1/guardrails/{account}":    refusedFor("does not have the account", ""),
	"PUT /v1/guardrails/{account}":    refusedFor("does not have the account", heaviestGuardrail()),
	"DELETE /v1/guardrails/{account}": refusedFor("does not have the account", ""),
	"POST /v1/key-policy/reset":       refusedFor("give the ARN", `{"key":"`+strings.Repeat("k", 100_000)+`"}`),
	"POST /v1/backup/bring-back":      refusedFor("give the ID or ARN", `{"key":"`+strings.Repeat("k", 100_000)+`"}`),
	"POST /v1/certificates/approve":   refusedFor("there is no user", `{"user":"`+strings.Repeat("u", 100_000)+`"}`),
	"GET /v1/kmip-certificate":        refusedFor("no KMIP certificate", ""),
	"POST /v1/kmip-certificate":       refusedFor("at most", `{"add":[`+strings.Repeat(`"a",`, 1000)+`"a"]}`),
	"POST /v1/services":               sends(`{"name":"ssm"}`),
	"DELETE /v1/services/{name}":      refusedFor("error", ""),
	"PUT /v1/quotas":                  sends(`{"name":"Aliases per KMS key","value":50}`),
	"GET /v1/audit":                   sends("?limit=1000&user=root&event=deletekey"),
	"GET /v1/audit/tail":              sends("?begin=oldest"),
	"GET /v1/regions":                 refusedFor(alone, ""),
	"POST /v1/regions/tokens":         refusedFor(alone, `{"region":"eu-west-1"}`),
	"GET /v1/region-tokens":           refusedFor(alone, ""),
	"DELETE /v1/region-tokens/{name}": refusedFor(alone, ""),
	"POST /v1/regions/accept":         refusedFor(alone, `{"token":"`+strings.Repeat("t", 100_000)+`"}`),
	"POST /v1/regions/{name}/confirm": refusedFor(alone, ""),
	"DELETE /v1/regions/{name}":       refusedFor(alone, ""),
	"POST /v1/regions/{name}/forget":  refusedFor(alone, "{}"),
	"POST /v1/region/incarnation":     refusedFor(alone, "{}"),
	"POST /v1/regions/{name}/trust":   refusedFor(alone, ""),
	"DELETE /v1/regions/{name}/trust": refusedFor(alone, ""),
	"POST /v1/regions/{name}/home":    refusedFor(alone, "{}"),
	"POST /v1/regions/{name}/share":   refusedFor(alone, ""),
	"DELETE /v1/regions/{name}/share": refusedFor(alone, ""),
	"POST /v1/domain-key/rotation":    sends("{}"),
	"GET /v1/audit/uses":              refusedFor("error", ""),
	"PUT /v1/confirmations":           refusedFor("error", `{"required":true}`),
	"POST /v1/confirmations/{id}":     refusedFor("error", ""),
	"DELETE /v1/confirmations/{id}":   refusedFor("error", ""),
	"GET /v1/backup/prune-basis":      refusedFor("no backup target", ""),
	"POST /v1/backup/prunes":          sends(`{"target":"` + strings.Repeat("t", 1024) + `"}`),
	"POST /v1/rehearsals":             refusedFor("no receipt", `{"receipt":"`+strings.Repeat(".", 100_000)+`"}`),
	"POST /v1/recovery-keys":          refusedFor("error", `"`+strings.Repeat("A", 100_000)+`"`),
	"DELETE /v1/recovery-keys/{name}": refusedFor("error", ""),
}

// servedPolicyBody is the longest policy of a served store.
func servedPolicyBody() string {
	pattern := strings.Repeat("*a", 25)
	patterns := strings.TrimSuffix(strings.Repeat(`"`+pattern+`",`, 500), ",")
	return jsonOf(operator.ServedPolicyRequest{Policy: `{"Statement":[{"Effect":"Allow","awsPrincipalArn":[` + patterns + `]}]}`})
}

// heaviestGuardrail is a guard rail of the largest size, full of wildcards.
func heaviestGuardrail() string {
	actions := strings.TrimSuffix(strings.Repeat(`"kms:*a*?",`, 900), ",")
	return jsonOf(operator.PutGuardrailRequest{Name: "large", Document: `{"Version":"2012-10-17","Statement":{"Effect":"Deny","Action":[` + actions + `],"Resource":"*"}}`})
}

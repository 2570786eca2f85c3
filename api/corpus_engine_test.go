package api_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/trentkms/trent/region/policy"
)

// byEngine asks the policy engine alone. Its context has what every direct call has, and what the decision says.
func (d *decision) byEngine(t *testing.T, c *cast) string {
	t.Helper()
	docs := d.policies(c)
	parse := func(kind string, as policy.Kind) *policy.Policy {
		if docs[kind] == "" {
			return nil
		}
		doc, err := policy.Parse(docs[kind], as)
		if err != nil {
			t.Errorf("%s\n\tthe %s policy: %v", d.where, kind, err)
		}
		return doc
	}
	_, kind, _ := strings.Cut("-"+d.caller, "-")
	if i := strings.LastIndexByte(kind, '-'); i >= 0 {
		kind = kind[i+1:]
	}
	p := &policy.Principal{ARN: c.session, Account: c.account, IdentityARN: c.caller, IdentityID: c.id}
	switch kind {
	case "root":
		p.Kind, p.IdentityARN = policy.Root, ""
	case "user":
		p.Kind = policy.User
	case "role":
		p.Kind = policy.RoleSession
	}
	req := &policy.Request{Principal: p, Action: d.action, Resource: d.resource(c), Boundary: parse("boundary", policy.Boundary)}
	for _, kind := range []string{"identity", "group"} {
		if doc := parse(kind, policy.IdentityPolicy); doc != nil {
			req.Identity = append(req.Identity, doc)
		}
	}
	if doc := parse("session", policy.SessionPolicy); doc != nil {
		req.Session = []*policy.Policy{doc}
	}
	if docs["guardrail"] != "" {
		full, err := policy.Parse(policy.FullAWSAccessDocument, policy.Guardrail)
		if err != nil {
			t.Error(err)
		}
		req.Guardrails = []*policy.Policy{full, parse("guardrail", policy.Guardrail)}
	}
	if doc := parse("onlyguardrail", policy.Guardrail); doc != nil {
		req.Guardrails = []*policy.Policy{doc}
	}
	switch req.Resource.Type {
	case policy.ResourceKey:
		req.ResourcePolicy = parse("key", policy.KeyPolicy)
	case policy.ResourceRole:
		req.ResourcePolicy = parse("trust", policy.TrustPolicy)
	}
	values := d.values(c, kind)
	req.Context, req.EncryptionContext = policy.NewMapContext(values), pairsOf(d.pairs(c, "kms:EncryptionContext:"))
	var grants []*policy.Grant
	for _, text := range d.all("grant") {
		grants = append(grants, readGrant(c, text).compile(t, c.key))
	}
	req.Grants = slices.Values(grants)
	decided := policy.Decide(req)
	x := new(policy.Analyzer).Analyze(req, func(*policy.Key) bool { return true })
	if d.action != "kms:RetireGrant" && x.Allows(req, nil) != decided.Allowed() {
		t.Errorf("%s\n\tthe analysis (%v) differs from the decision %v", d.where, x.Answer, decided.Outcome)
	}
	return decided.Outcome.String()
}

// resource is what the action is asked for.
func (d *decision) resource(c *cast) policy.Resource {
	service, _, _ := strings.Cut(d.action, ":")
	if _, ofKey := policy.PermissionFor(d.action, policy.ResourceKey); ofKey {
		return policy.Resource{Type: policy.ResourceKey, ARN: c.key, Account: owner}
	}
	switch service {
	case "kms":
		return policy.Resource{Type: policy.ResourceNone, ARN: "arn:aws:kms:us-east-1:" + c.account + ":*"}
	case "sts":
		return policy.Resource{Type: policy.ResourceRole, ARN: c.target, Account: owner}
	}
	return policy.Resource{Type: policy.ResourceOther, ARN: c.target, Account: c.account}
}

// values are the condition keys of the request.
func (d *decision) values(c *cast, kind string) map[string][]string {
	all := map[string][]string{
		"aws:PrincipalArn": {c.caller}, "aws:PrincipalAccount": {c.account}, "aws:RequestedRegion": {"us-east-1"}, "aws:SecureTransport": {"false"},
		"aws:CurrentTime": {time.Now().UTC().Format(time.RFC3339)}, "aws:ViaAWSService": {"false"}, "aws:PrincipalIsAWSService": {"false"},
		"aws:PrincipalType": {map[string]string{"root": "Account", "user": "User", "role": "AssumedRole"}[kind]}, "aws:SourceIp": {"192.0.2.1"},
	}
	if kind == "user" {
		all["aws:username"] = []string{c.name}
	}
	if strings.HasPrefix(d.action, "kms:") {
		all["kms:CallerAccount"] = []string{c.account}
	}
	if d.resource(c).Type == policy.ResourceKey {
		all["aws:ResourceAccount"], all["kms:KeySpec"], all["kms:KeyUsage"] = []string{owner}, []string{"SYMMETRIC_DEFAULT"}, []string{"ENCRYPT_DECRYPT"}
		all["kms:KeyOrigin"], all["kms:MultiRegion"] = []string{"AWS_KMS"}, []string{"false"}
	}
	for _, set := range []struct{ kind, family string }{{"tag", "aws:PrincipalTag/"}, {"sessiontag", "aws:PrincipalTag/"}, {"keytag", "aws:ResourceTag/"}} {
		for _, text := range d.all(set.kind) {
			key, value, _ := strings.Cut(text, "=")
			all[set.family+key] = []string{c.expand(value)}
		}
	}
	if aliases := d.all("alias"); len(aliases) > 0 {
		all["kms:ResourceAliases"] = c.expandAll(aliases)
	}
	for key, values := range d.context {
		all[key] = c.expandAll(values)
	}
	for family, list := range map[string]string{"kms:EncryptionContext:": "kms:EncryptionContextKeys", "aws:RequestTag/": "aws:TagKeys"} {
		if keys := names(d.pairs(c, family)); len(keys) > 0 {
			all[list] = keys
		}
	}
	return all
}

// pairsOf are pairs as the engine reads them.
type pairsOf map[string]string

// Len implements policy.Pairs.
func (p pairsOf) Len() int { return len(p) }

// Pair implements policy.Pairs.
func (p pairsOf) Pair(i int) (key, value string) {
	key = names(p)[i]
	return key, p[key]
}

// corpusGrant is a grant of the corpus: OPERATION|… to PRINCIPAL [if subset|equals KEY=VALUE]
type corpusGrant struct {
	operations []string
	grantee    string
	constraint string // subset or equals
	pairs      map[string]string
}

func readGrant(c *cast, text string) corpusGrant {
	w := strings.Fields(text)
	g := corpusGrant{operations: strings.Split(w[0], "|"), grantee: c.principal(w[2]), pairs: make(map[string]string)}
	if len(w) > 3 {
		g.constraint = w[4]
		for _, pair := range w[5:] {
			key, value, _ := strings.Cut(pair, "=")
			g.pairs[key] = value
		}
	}
	return g
}

func (g corpusGrant) compile(t *testing.T, key string) *policy.Grant {
	t.Helper()
	ops, err := policy.ParseGrantOperations(g.operations)
	if err != nil {
		t.Fatal(err)
	}
	to, err := policy.NewGrantPrincipal(g.grantee, "")
	if err != nil {
		t.Fatal(err)
	}
	compiled := &policy.Grant{ID: aGrant, KeyARN: key, IssuingAccount: owner, Operations: ops, Grantee: to}
	switch g.constraint {
	case "subset":
		compiled.Constraint = policy.Constraint{Type: policy.EncryptionContextSubset, Pairs: pairsOf(g.pairs)}
	case "equals":
		compiled.Constraint = policy.Constraint{Type: policy.EncryptionContextEquals, Pairs: pairsOf(g.pairs)}
	}
	return compiled
}

package policy

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/trentkms/trent/internal/testing/testutil"
	"github.com/trentkms/trent/region/work"
)

func allOpen(*Key) bool { return true }

// analysisCase is a generated request, the keys that are left open, and calls that differ in those.
type analysisCase struct {
	*naiveCase
	req     *Request
	open    func(*Key) bool
	grants  []*Grant
	calls   []*Request
	retired []*Grant
}

func newAnalysisCase(t *testing.T, r *rand.Rand) *analysisCase {
	data := make([]byte, 700)
	for i := range data {
		data[i] = byte(r.Uint32())
	}
	c := &chooser{data}
	n := c.scenario()
	if n.resourceType == ResourceKey && c.n(4) == 0 {
		n.action = pick(c, "kms:Decrypt", "kms:CreateGrant", "kms:RetireGrant", "secrets:GetSecretValue")
		n.key = strings.Replace(n.key, "kms:Create*", "secrets:*", 1)
	}
	// Conditions on the caller's account, which the analysis settles for foreigners.
	if c.n(4) == 0 {
		test := fmt.Sprintf(`"Condition":{%q:{%q:%q}},"Effect"`, pick(c, "StringEquals", "StringNotLike", "ArnLike", "ArnNotLikeIfExists"),
			pick(c, "kms:CallerAccount", "aws:PrincipalArn"), pick(c, accountK, accountX, "arn:aws:iam::"+accountK+":*", "arn:*:iam::"+accountK+":root"))
		if first, _, _ := strings.Cut(n.key, `"Effect"`); !strings.Contains(first, "Condition") {
			n.key = strings.Replace(n.key, `"Effect"`, test, 1)
		}
	}
	ofCaller := func(values map[string][]string) {
		if n.caller.Account != "" {
			values["kms:calleraccount"], values["aws:principalarn"] = []string{n.caller.Account}, []string{n.caller.ARN}
		}
	}
	ofCaller(n.context)
	a := &analysisCase{naiveCase: n, req: n.request(t)}
	a.grants = slices.Collect(a.req.Grants)
	for i, g := range a.grants {
		g.ID, g.IssuingAccount = strconv.Itoa(i), pick(c, accountK, accountX)
		g.Operations |= operations(t, pick(c, "Encrypt", "CreateGrant", "RetireGrant"))
		g.Retiring, g.SourceARN = grantee(t, pick(c, c.principals()...)), pick(c, "", "", "", "arn:aws:s3:::x")
	}
	known := r.Uint64() & r.Uint64()
	a.open = func(k *Key) bool {
		id := k.ID
		if id == KeyEncryptionContext {
			id = KeyEncryptionContextKeys // they are one member of a request
		}
		return known>>(id%64)&1 == 0
	}
	for range 4 {
		other := &naiveCase{context: map[string][]string{}}
		c.context(other)
		ofCaller(other.context)
		call, values := *a.req, voidAliases{NewMapContext(other.context), other.void}
		call.Context = answers(func(k *Key) Values {
			if a.open(k) {
				return values.Lookup(k)
			}
			return a.req.Context.Lookup(k)
		})
		if a.open(contextKeys) {
			call.EncryptionContext = MapPairs(other.pairs)
		}
		call.NewGrant = &Grant{KeyARN: keyARN, Operations: operations(t, pick(c, "Encrypt", "Decrypt"))}
		retired := &Grant{ID: "another", KeyARN: keyARN, IssuingAccount: accountK}
		if i := c.n(3); i < len(a.grants) && a.grants[i].KeyARN == keyARN {
			retired = a.grants[i]
		}
		a.calls, a.retired = append(a.calls, &call), append(a.retired, retired)
	}
	return a
}

// differs returns how an analysis differs from the engine's decisions, "" if it does not.
func (a *analysisCase) differs(x *Analysis) string {
	for i, call := range a.calls {
		d := Decide(call)
		if call.Action == "kms:RetireGrant" {
			d = DecideRetireGrant(call, a.retired[i])
		}
		want := d.Allowed()
		if got := x.Allows(call, a.retired[i]); got != want || x.Answer == Unknown || x.Answer == Yes && !want || x.Answer == No && want {
			return fmt.Sprintf("call %d: the analysis says %v and its conditions %v, the engine %v", i, x.Answer, got, d.Outcome)
		}
	}
	return ""
}

// TestAnalysisIsExact compares analyses with decisions on generated policies. TRENT_ANALYSIS_CASES
// sets their number.
func TestAnalysisIsExact(t *testing.T) {
	testutil.OnlyComputes(t)
	t.Parallel()
	cases := 5000
	if n, err := strconv.Atoi(os.Getenv("TRENT_ANALYSIS_CASES")); err == nil {
		cases = n
	}
	const perSeed = 100_000
	for seed := uint64(0); cases > 0; seed, cases = seed+1, cases-perSeed {
		n := min(cases, perSeed)
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			t.Parallel()
			compareAnalyses(t, rand.New(rand.NewPCG(5+seed, 6)), n)
		})
	}
}

func compareAnalyses(t *testing.T, r *rand.Rand, cases int) {
	answered := map[Answer]int{}
	for i := range cases {
		a := newAnalysisCase(t, r)
		var analyzer Analyzer
		x := analyzer.Analyze(a.req, a.open)
		if how := a.differs(&x); how != "" {
			t.Fatalf("case %d, %s\n%s", i, how, a)
		}
		answered[x.Answer]++
		if a.action == "kms:CreateGrant" || a.action == "kms:RetireGrant" {
			continue
		}
		want := No
		if Decide(a.req).Allowed() {
			want = Yes
		}
		if got := analyzer.Analyze(a.req, func(*Key) bool { return false }).Answer; got != want {
			t.Fatalf("case %d: with nothing open the analysis says %v, want %v\n%s", i, got, want, a)
		}
	}
	for _, answer := range []Answer{No, OnlyIf, Yes} {
		if answered[answer] < cases/50 {
			t.Errorf("only %d of %d cases were %v: they prove little", answered[answer], cases, answer)
		}
	}
	t.Log(answered)
}

// TestInexactAnalysesAreFound shows that the comparison fails if something is left out.
func TestInexactAnalysesAreFound(t *testing.T) {
	testutil.OnlyComputes(t)
	t.Parallel()
	without := func(drop func(*Residual) bool) func(*analysisCase) Analysis {
		return func(a *analysisCase) Analysis {
			x := new(Analyzer).Analyze(a.req, a.open)
			for i := range x.Ways {
				x.Ways[i].Conditions = slices.DeleteFunc(slices.Clone(x.Ways[i].Conditions), drop)
			}
			return x
		}
	}
	for name, analyze := range map[string]func(*analysisCase) Analysis{
		"the conditions of statements": without(func(r *Residual) bool { return r.condition != nil }),
		"the constraints of grants":    without(func(r *Residual) bool { return strings.HasPrefix(r.Operator, "EncryptionContext") }),
		"conditional Denies": func(a *analysisCase) Analysis {
			x := new(Analyzer).Analyze(a.req, a.open)
			x.Unless = nil
			return x
		},
		"grants": func(a *analysisCase) Analysis {
			req := *a.req
			req.Grants = nil
			return new(Analyzer).Analyze(&req, a.open)
		},
	} {
		r, found := rand.New(rand.NewPCG(5, 6)), false
		for i := 0; i < 5000 && !found; i++ {
			a := newAnalysisCase(t, r)
			x := analyze(a)
			found = a.differs(&x) != ""
		}
		if !found {
			t.Errorf("an analysis without %s passes", name)
		}
	}
}

func TestConditionsInWords(t *testing.T) {
	for condition, want := range map[string]string{
		`"StringEquals": {"kms:EncryptionContext:Tenant": "acme"}`:                   "encryption context Tenant = acme",
		`"StringNotLike": {"kms:EncryptionContext:a/b": ["x*", "y or z"]}`:           `encryption context a/b does not match any of (x*, "y or z")`,
		`"NotIpAddressIfExists": {"aws:SourceIp": "10.0.0.0/8"}`:                     "source address is not in 10.0.0.0/8 (if present)",
		`"DateLessThan": {"aws:CurrentTime": "2030-01-01T00:00:00Z"}`:                "time < 2030-01-01T00:00:00Z",
		`"Null": {"kms:ViaService": "false"}`:                                        "calling service is present",
		`"ForAnyValue:StringEqualsIgnoreCase": {"kms:EncryptionContextKeys": "app"}`: "one of encryption context keys = app (in any case)",
	} {
		req := onKey(user(accountK, "ann"), "kms:Decrypt").keyPolicy(defaultPolicy(t)).
			identity(identityOf(t, `{"Effect": "Allow", "Action": "kms:*", "Resource": "*", "Condition": {`+condition+`}}`))
		x := new(Analyzer).Analyze(req, allOpen)
		if x.Answer != OnlyIf || x.Ways[0].Conditions[0].Text != want || len(x.Ways[0].Sources) != 2 {
			t.Errorf("%s gives %v, %+v; want only if %s, by two statements", condition, x.Answer, x.Ways[0].Conditions[0], want)
		}
	}
}

func TestAnalysisOutOfBudgetIsUnknown(t *testing.T) {
	req := onKey(root(accountK), "kms:Decrypt").keyPolicy(defaultPolicy(t))
	for left := range 2000 {
		budget := work.New(context.Background())
		budget.Spend(work.Steps - left)
		req.Work = &budget
		want := map[bool]Answer{true: Yes, false: Unknown}
		if got := new(Analyzer).Analyze(req, allOpen).Answer; got != want[budget.Err() == nil] {
			t.Fatalf("with %d steps the answer is %v, and the budget says %v", left, got, budget.Err())
		}
	}
}

func TestTooManyGrantsAreUnknown(t *testing.T) {
	ann := user(accountK, "ann")
	var all []*Grant
	for i := range maxClauses + 1 {
		all = append(all, &Grant{
			KeyARN: keyARN, Grantee: grantee(t, ann.ARN), Operations: operations(t, "Decrypt"),
			Constraint: Constraint{EncryptionContextEquals, MapPairs(map[string]string{"volume": strconv.Itoa(i)})},
		})
	}
	for n, want := range map[int]Answer{maxClauses: OnlyIf, maxClauses + 1: Unknown} {
		req := onKey(ann, "kms:Decrypt")
		req.Grants = grants(all[:n]...)
		if got := new(Analyzer).Analyze(req, allOpen).Answer; got != want {
			t.Errorf("with %d grants the answer is %v, want %v", n, got, want)
		}
	}
}

func TestLint(t *testing.T) {
	actions := []string{"kms:Decrypt", "kms:ReEncryptFrom", "kms:CreateKey", "kms:DescribeKey"}
	for elements, want := range map[string][]string{
		`"Action": "kms:De*", "Resource": "*"`:       nil,
		`"Action": "kms:Decrpyt", "Resource": "*"`:   {`Statement 1 names "kms:Decrpyt", which is no action here. Did you mean kms:Decrypt?`},
		`"Action": "kms:ReEncrypt", "Resource": "*"`: {`Statement 1 names "kms:ReEncrypt", which is no action here. Did you mean kms:ReEncryptFrom?`},
		`"Action": "kms:Decrypt"`:                    {`Statement 1 has no Resource, so this Deny has no effect. Add "Resource": "*".`},
		`"Action": "kms:CreateKey", "Resource": "*"`: {"Statement 1 has no effect: a key policy decides none of its actions."},
		`"Action": "*", "Resource": "` + aliasARN + `"`: {
			`Statement 1 has no effect: its Resource is not this key. Write "*".`,
		},
		`"Action": "kms:DescribeKey", "Resource": "*", "Condition": {"StringEquals": {"kms:EncryptionContext:a": "b", "kms:Via": "c"}}`: {
			`Statement 1 has no effect: none of its actions has the condition key "kms:EncryptionContext:a".`,
			`Statement 1 tests "kms:Via", which no request has.`,
		},
	} {
		for _, key := range []string{keyARN, ""} {
			var got []string
			for _, f := range keyPolicyOf(t, `{"Effect": "Deny", "Principal": "*", `+elements+`}`).Lint(nil, actions, key) {
				got = append(got, f.Message)
			}
			if diff := cmp.Diff(want, got); diff != "" {
				t.Errorf("Lint(%s) on %q (-want +got):\n%s", elements, key, diff)
			}
		}
	}
}

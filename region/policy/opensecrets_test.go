package policy

import (
	"strings"
	"testing"
)

func TestOpenSecrets(t *testing.T) {
	const (
		all      = `Add "secrets:*" to its Action.`
		reading  = `Add "secrets:GetSecretValue" and "secrets:UseSecret" to its Action.`
		outside  = `, "Condition": {"NotIpAddress": {"aws:SourceIp": ["10.0.0.0/8", "192.168.0.0/16"]}}`
		stricter = `, "Condition": {"NotIpAddress": {"AWS:SourceIP": "10.0.0.0/8"}}`
		inside   = `, "Condition": {"IpAddress": {"aws:SourceIp": "10.0.0.0/8"}}`
		anybody  = `, "Principal": "*"`
		toAnn    = `, "Principal": {"AWS": "arn:aws:iam::111122223333:user/ann"}`
		toBob    = `, "Principal": {"AWS": "arn:aws:iam::111122223333:user/bob"}`
	)
	statement := func(effect, element string) func(actions, rest string) string {
		return func(actions, rest string) string {
			if !strings.Contains(rest, "Resource") {
				rest += `, "Resource": "*"`
			}
			return `{"Effect": "` + effect + `", "` + element + `": ["` + strings.ReplaceAll(actions, " ", `", "`) + `"]` + rest + `}`
		}
	}
	deny, allow := statement("Deny", "Action"), statement("Allow", "Action")
	denyOthers, allowOthers := statement("Deny", "NotAction"), statement("Allow", "NotAction")
	for _, c := range []struct {
		kind       Kind
		statements []string
		want       string
	}{
		{Guardrail, []string{deny("kms:*", outside)}, all},
		{Guardrail, []string{deny("KMS:De*", "")}, reading},
		{IdentityPolicy, []string{deny("kms:Decrypt", "")}, reading},
		{Guardrail, []string{deny("kms:Decrypt secrets:Get*", "")}, `Add "secrets:UseSecret" to its Action.`},
		{Guardrail, []string{deny("kms:* secrets:Get* secrets:Use*", "")}, all},
		{Guardrail, []string{deny("kms:* secrets:*", outside)}, ""},
		{Guardrail, []string{deny("*", outside)}, ""},
		{Guardrail, []string{deny("kms:ScheduleKeyDeletion", "")}, ""},
		{Guardrail, []string{denyOthers("kms:*", "")}, ""},
		{Guardrail, []string{deny("kms:*", `, "Resource": "`+aliasARN+`"`)}, ""},
		{Guardrail, []string{deny("kms:Decrypt", `, "Condition": {"StringLike": {"kms:EncryptionAlgorithm": "RSA*"}}`)}, ""},

		// Statements that cover secrets together, and some that only seem to.
		{Guardrail, []string{deny("kms:*", outside), deny("secrets:*", outside)}, ""},
		{Guardrail, []string{deny("kms:*", outside), deny("secrets:*", stricter)}, ""},
		{Guardrail, []string{deny("kms:*", outside), denyOthers("kms:* iam:*", "")}, ""},
		{Guardrail, []string{deny("kms:Decrypt", ""), deny("secrets:Get*", ""), deny("secrets:Use*", "")}, ""},
		{Guardrail, []string{deny("kms:*", stricter), deny("secrets:*", outside)}, all},
		{Guardrail, []string{deny("kms:*", ""), deny("secrets:*", outside)}, all},
		{Guardrail, []string{deny("kms:*", ""), deny("secrets:*", `, "Resource": "`+keyARN+`"`)}, all},
		{Guardrail, []string{deny("kms:*", `, "Resource": "`+keyARN+`"`), deny("secrets:*", "")}, ""},

		{Guardrail, []string{allowOthers("kms:*", ""), allow("kms:*", inside)}, `Add "secrets:*" to its NotAction.`},
		{Guardrail, []string{allowOthers("kms:* secrets:*", "")}, ""},
		{Guardrail, []string{allowOthers("kms:*", ""), deny("secrets:*", "")}, ""},
		{Guardrail, []string{allowOthers("iam:*", "")}, ""},

		// These documents stand alone, so what they do not allow is closed.
		{Boundary, []string{allow("kms:*", ""), deny("kms:*", outside)}, ""},
		{EndpointPolicy, []string{allow("*", anybody), deny("kms:*", anybody+outside)}, all},
		{EndpointPolicy, []string{allow("secrets:*", anybody+inside), deny("kms:*", anybody+outside)}, ""},
		{EndpointPolicy, []string{allow("*", anybody), deny("kms:*", anybody), deny("secrets:*", toBob)}, all},
		{KeyPolicy, []string{allow("*", anybody), deny("kms:*", anybody)}, ""},
		{KeyPolicy, []string{allowOthers("kms:*", toAnn)}, ""},
		{KeyPolicy, []string{allow("secrets:*", toAnn), deny("kms:*", anybody+outside)}, all},
		{KeyPolicy, []string{allow("secrets:*", toAnn), deny("kms:*", toBob)}, ""},
	} {
		text := statementsDoc(strings.Join(c.statements, ","))
		var got []string
		for _, f := range parse(t, c.kind, text).Lint(nil, nil, "") {
			if f.Code == "SecretsOpen" {
				_, advice, _ := strings.Cut(f.Message, ". ")
				got = append(got, advice)
			}
		}
		if strings.Join(got, "") != c.want {
			t.Errorf("Lint(%v %s) advises %q, want %q", c.kind, text, got, c.want)
		}
	}

	rail := func(statement string) *Policy { return parse(t, Guardrail, statementsDoc(statement)) }
	office := rail(deny("kms:*", outside))
	for name, c := range map[string]struct {
		others []*Policy
		want   int
	}{
		"one that allows everything": {[]*Policy{rail(allow("*", ""))}, 1},
		"one that allows KMS":        {[]*Policy{rail(allow("kms:*", ""))}, 0},
		"one that denies secrets":    {[]*Policy{rail(allow("*", "")), rail(deny("secrets:*", outside))}, 0},
	} {
		if got := OpenSecrets(nil, append([]*Policy{office}, c.others...)...)[0]; len(got) != c.want {
			t.Errorf("OpenSecrets(a Deny of kms:*, %s) = %v, want %d flaws", name, got, c.want)
		}
	}
}

package api_test

import (
	"slices"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/iam/types"
	"github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/trentkms/trent/api/facts"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/testing/testutil"
	"github.com/trentkms/trent/region"
)

// TestGuardrails: a guard rail limits every principal of its account, and nobody else.
func TestGuardrails(t *testing.T) {
	l := newGrantLab(t)
	ctx, service := t.Context(), l.newService("autoscaling")
	role := testutil.Must(l.root(owner).iam.CreateServiceLinkedRole(ctx, &iam.CreateServiceLinkedRoleInput{AWSServiceName: aws.String("autoscaling.amazonaws.com")}))(t).Role
	shared := keyPolicy(rootStatement, named(*role.Arn, "kms:*"), named(rootOf(partner), "kms:*"), `{"Effect":"Allow","Principal":{"Service":"autoscaling.amazonaws.com"},"Action":"kms:*","Resource":"*"}`)
	key := l.keyWith(shared)
	key2 := l.key()
	if err := l.service.PutGuardrail(ctx, owner, "no-use", statement("Deny", "kms:Encrypt", "*")); err != nil {
		t.Fatal(err)
	}
	encrypt := func(who *kms.Client) error {
		_, err := who.Encrypt(ctx, &kms.EncryptInput{KeyId: key, Plaintext: []byte("x")})
		return err
	}
	const refused = " with an explicit deny in a service control policy"
	wantFailure(t, "the root user", encrypt(l.as(owner)), "AccessDeniedException: User: "+rootOf(owner)+" is not authorized to perform: kms:Encrypt on resource: "+*key+refused)
	wantFailure(t, "a user", encrypt(l.newUser(owner, "u", statement("Allow", "*", "*")).kms), "AccessDeniedException: User: "+userARN("u")+" is not authorized to perform: kms:Encrypt on resource: "+*key+refused)
	wantFailure(t, "another account", encrypt(l.as(partner)), "")
	wantFailure(t, "a service", encrypt(service.kms), "")
	l.newRole(owner, "other", rootOf(owner), "")
	st := l.service.State()
	for name, limited := range map[string]bool{*role.RoleName: false, "other": true} {
		session := &region.Caller{Kind: region.PrincipalRoleSession, Account: owner, Standing: &region.Standing{Identity: st.IdentityNamed(owner, fsm.IdentityRole, name)}}
		if rails := testutil.Must(new(facts.Guardrails).Of(st, session))(t); (len(rails) > 0) != limited {
			t.Errorf("a session of the role %s has %d guard rails", name, len(rails))
		}
	}

	// Decided before it, and applied after it.
	l.mu.Lock()
	l.before = func() {
		if err := l.service.PutGuardrail(ctx, owner, "no-disabling", statement("Deny", "kms:DisableKey", "*")); err != nil {
			t.Error(err)
		}
	}
	l.mu.Unlock()
	_, err := l.as(owner).DisableKey(ctx, &kms.DisableKeyInput{KeyId: key2})
	wantFailure(t, "a change under way", err, "AccessDeniedException: User: "+rootOf(owner)+" is not authorized to perform: kms:DisableKey on resource: "+*key2+refused)

	out := testutil.Must(l.root(owner).iam.SimulatePrincipalPolicy(ctx, &iam.SimulatePrincipalPolicyInput{
		PolicySourceArn: aws.String(userARN("u")), ActionNames: []string{"kms:Encrypt", "kms:Decrypt"}, ResourceArns: []string{*key},
	}))(t).EvaluationResults
	for i, allowed := range []bool{false, true} {
		if d := out[i].OrganizationsDecisionDetail; d == nil || d.AllowedByOrganizations != allowed || (out[i].EvalDecision == "allowed") != allowed {
			t.Errorf("%s: %s, %+v", *out[i].EvalActionName, out[i].EvalDecision, d)
		}
	}
	if !slices.ContainsFunc(out[0].MatchedStatements, func(s types.Statement) bool { return *s.SourcePolicyId == "no-use" }) {
		t.Errorf("the simulation names %d statements, and not the one of the guard rail", len(out[0].MatchedStatements))
	}
}

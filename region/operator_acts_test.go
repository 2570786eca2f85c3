package region

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region/policy"
)

// TestOperatorActs: what operators can and cannot ask for accounts, people, services, guard rails and quotas, and what is there afterwards.
func TestOperatorActs(t *testing.T) {
	l := newClockLab(t)
	s, ctx := l.service, t.Context()
	account := func(id string) error { _, err := s.CreateAccount(ctx, id); return err }
	operator := func(name string) error { _, err := s.AddOperator(ctx, name); return err }
	service := func(name string) error { _, err := s.RegisterService(ctx, name); return err }
	rail := func(name, document string) error { return s.PutGuardrail(ctx, labAccount, name, document) }
	own := func(name string, value int) error { return s.SetAccountQuota(ctx, labAccount, name, &value) }
	const deny = `{"Version":"2012-10-17","Statement":[{"Effect":"Deny","Action":"kms:ScheduleKeyDeletion","Resource":"*"}]}`
	long := strings.Repeat("a", 64)
	type step struct {
		what string
		got  error
		want error
	}
	steps := []step{
		{"an account", account("444455556666"), nil},
		{"an account that exists", account("444455556666"), ErrAccountExists},
		{"an account of 11 digits", account("44445555666"), ErrAccountID},

		{"an operator with a name of 64 characters", operator(long), nil},
		{"one of 65 characters", operator(long + "a"), ErrOperatorName},
		{"an operator without a name", operator(""), ErrOperatorName},
		{"an operator", operator("ann"), nil},
		{"a second access key", operator("ann"), nil},
		{"a third access key", operator("ann"), ErrOperatorKeys},
		{"the end of another one's access key", s.RemoveOperator(ctx, long, "AKIANONE"), ErrNoOperator},
		{"the end of an operator", s.RemoveOperator(ctx, long, ""), nil},
		{"the end of nobody", s.RemoveOperator(ctx, long, ""), ErrNoOperator},

		{"a service", service("ssm"), nil},
		{"a second access key of a service", service("ssm"), nil},
		{"a third one", service("ssm"), ErrServiceKeys},
		{"a service with a name of 64 bytes", service(long), nil},
		{"one of 65 bytes", service(long + "a"), ErrServiceName},
		{"a service named like another one in this region", service("s3.us-east-1"), ErrServiceName},
		{"a service with parts", service("mrk.kms"), nil},
		{"the end of another service's access key", s.DeleteService(ctx, "mrk.kms", "AKIANONE"), ErrNoService},
		{"the end of a service", s.DeleteService(ctx, long, ""), nil},
		{"the end of no service", s.DeleteService(ctx, long, ""), ErrNoService},

		{"a guard rail", rail("no-deletion", deny), nil},
		{"a guard rail without a document", rail("empty", ""), ErrGuardrail},
		{"a guard rail without a name", rail("", deny), ErrGuardrail},
		{"a guard rail with another one's name", rail(policy.FullAWSAccess, deny), ErrGuardrail},
		{"a guard rail that is no policy", rail("x", "{}"), ErrGuardrail},
		{"a guard rail that is too long", rail("x", deny+strings.Repeat(" ", fsm.MaxGuardrailBytes)), ErrGuardrail},
		{"a guard rail of no account", s.PutGuardrail(ctx, "777788889999", "x", deny), ErrNoAccount},
		{"the end of no guard rail", s.DeleteGuardrail(ctx, labAccount, "x"), ErrNoGuardrail},
		{"the end of the one that limits nothing", s.DeleteGuardrail(ctx, labAccount, policy.FullAWSAccess), nil},
		{"the end of the last one", s.DeleteGuardrail(ctx, labAccount, "no-deletion"), ErrGuardrail},
		{"the one that limits nothing, again", rail(policy.FullAWSAccess, ""), nil},

		{"a quota", s.SetResourceQuota(ctx, "kms keys", 7), nil},
		{"a quota of none", s.SetResourceQuota(ctx, "KMS keys", 0), ErrQuota},
		{"the greatest quota", s.SetResourceQuota(ctx, "Grants per KMS key", maxResourceQuota), nil},
		{"a greater one", s.SetResourceQuota(ctx, "Grants per KMS key", maxResourceQuota+1), ErrQuota},
		{"a quota that is fixed", s.SetResourceQuota(ctx, "Tags per KMS key", 10), ErrQuota},
		{"an unknown quota", s.SetResourceQuota(ctx, "KMS locks", 10), ErrQuota},
		{"an account's quota", own("Aliases per KMS key", 3), nil},
		{"an account's quota that is fixed", own("Tags per KMS key", 3), ErrQuota},
		{"an account's other quota", own("KMS keys", 9), nil},
		{"its end", s.SetAccountQuota(ctx, labAccount, "KMS keys", nil), nil},
	}
	for i := 2; i <= fsm.MaxGuardrails; i++ {
		name := fmt.Sprint("rail-", i)
		want := error(nil)
		if i == fsm.MaxGuardrails {
			want = ErrGuardrail
		}
		steps = append(steps, step{name, rail(name, deny), want})
	}
	for _, step := range steps {
		if !errors.Is(step.got, step.want) {
			t.Errorf("%s: %v, want %v", step.what, step.got, step.want)
		}
	}

	accounts, err := s.Accounts(ctx)
	if err != nil || len(accounts) != 2 || !accounts[0].Operator || accounts[1].Operator || accounts[1].ID != "444455556666" {
		t.Errorf("accounts %+v, %v", accounts, err)
	}
	people, err := s.Operators(ctx)
	if err != nil || len(people) != 1 || people[0].Name != "ann" || len(people[0].AccessKeys) != 2 || people[0].ARN != "arn:aws:trent:us-east-1:"+labAccount+":operator/ann" {
		t.Errorf("operators %+v, %v", people, err)
	}
	services, err := s.Services(ctx)
	keys := map[string]int{}
	for _, v := range services {
		keys[v.Principal] = len(v.AccessKeys)
	}
	if err != nil || len(keys) != 2 || keys["ssm.amazonaws.com"] != 2 || keys["mrk.kms.amazonaws.com"] != 1 {
		t.Errorf("services %+v, %v", services, err)
	}
	rails, err := s.Guardrails(ctx, labAccount)
	if err != nil || len(rails) != fsm.MaxGuardrails || rails[0].Name != policy.FullAWSAccess || rails[1].Name != "no-deletion" || rails[1].Document != deny {
		t.Errorf("guard rails %+v, %v", rails, err)
	}
	for account, want := range map[string]string{"": "[7 50 10000000 50 32768 25 0 0]", labAccount: "[7 3 10000000 50 32768 25 0 0]"} {
		quotas, err := s.ResourceQuotas(ctx, account)
		var values []int
		for _, q := range quotas {
			values = append(values, q.Value)
		}
		if got := fmt.Sprint(values); err != nil || got != want {
			t.Errorf("quotas of account %q are %s, %v, want %s", account, got, err, want)
		}
	}
}

// TestEqualEventsOfOneMoment: while a node's clock is behind, region time stands still. What happens twice in that time is two events.
func TestEqualEventsOfOneMoment(t *testing.T) {
	l := newClockLab(t)
	var events []OperatorEvent
	l.service.cfg.RecordOperator = func(ev OperatorEvent) []byte {
		events = append(events, ev)
		return nil
	}
	for range 2 {
		if err := l.service.RecordEvent(t.Context(), OperatorEvent{Name: "SaveSnapshot"}); err != nil {
			t.Fatal(err)
		}
	}
	if len(events) != 2 || events[0].Command == events[1].Command || events[0].Command == (fsm.CommandID{}) {
		t.Errorf("two events: %+v", events)
	}
}

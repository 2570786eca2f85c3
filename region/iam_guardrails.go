package region

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/base/errkind"
	"github.com/trentkms/trent/region/policy"
)

// Guard rails: policies that an operator sets over an account, which AWS calls service control policies. They limit every principal of the
// account and allow nothing by themselves. They belong to the region, like quotas, whichever region decides the account's identities.

// Guardrail is a policy over an account.
type Guardrail struct {
	Name      string    `json:"name"`
	Document  string    `json:"document"`
	UpdatedAt time.Time `json:"updatedAt,omitzero"`
}

// ErrNoAccount reports an account that the region does not have, ErrGuardrail a guard rail that cannot be set or removed, ErrNoGuardrail one that the
// account does not have.
var (
	ErrNoAccount   = errkind.NotFound.New("the region does not have the account")
	ErrGuardrail   = errkind.Invalid.New("the guard rails were not changed")
	ErrNoGuardrail = errkind.NotFound.New("the account has no guard rail of this name")
)

var guardrailName = regexp.MustCompile(`^[\w+=,.@-]{1,128}$`)

// Guardrails lists the guard rails of an account, ordered by name. As in AWS it has FullAWSAccess, which limits nothing, until that is removed.
func (s *Service) Guardrails(ctx context.Context, account string) ([]Guardrail, error) {
	st, err := s.View(ctx)
	if err != nil {
		return nil, err
	}
	if st.Account(account) == nil {
		return nil, ErrNoAccount
	}
	all := []Guardrail{}
	for _, g := range guardrailsOf(st.AccountLimits(account)) {
		shown := Guardrail{Name: g.Name, Document: g.Document}
		if g.UpdatedAt > 0 {
			shown.UpdatedAt = Millis(g.UpdatedAt)
		}
		all = append(all, shown)
	}
	return all, nil
}

// PutGuardrail sets a guard rail over an account, or replaces the one of that name. Once it is acknowledged nothing that it forbids succeeds.
func (s *Service) PutGuardrail(ctx context.Context, account, name, document string) error {
	if !guardrailName.MatchString(name) {
		return fmt.Errorf("%w: its name must consist of 1 to 128 letters, digits and any of _+=,.@-", ErrGuardrail)
	}
	if name == policy.FullAWSAccess {
		if document != "" && document != policy.FullAWSAccessDocument {
			return fmt.Errorf("%w: %s is reserved for the guard rail that allows everything; give yours another name", ErrGuardrail, name)
		}
		document = policy.FullAWSAccessDocument
	}
	if document == "" {
		return fmt.Errorf("%w: %s needs a policy document; only %s does without", ErrGuardrail, name, policy.FullAWSAccess)
	}
	if len(document) > fsm.MaxGuardrailBytes {
		return fmt.Errorf("%w: it has %d bytes, and the limit is 32 KiB including white space", ErrGuardrail, len(document))
	}
	if _, err := policy.Parse(document, policy.Guardrail); err != nil {
		return fmt.Errorf("%w: %w", ErrGuardrail, err)
	}
	return s.changeGuardrails(ctx, account, "PutGuardrail", []Note{{"account", account}, {"guardrail", name}, {"document", document}},
		func(all []fsm.Guardrail) ([]fsm.Guardrail, error) {
			all = slices.DeleteFunc(all, func(g fsm.Guardrail) bool { return g.Name == name })
			if len(all) >= fsm.MaxGuardrails {
				return nil, fmt.Errorf("%w: the account has %d already", ErrGuardrail, fsm.MaxGuardrails)
			}
			all = append(all, fsm.Guardrail{Name: name, Document: document, UpdatedAt: s.Now().UnixMilli()})
			slices.SortFunc(all, func(a, b fsm.Guardrail) int { return strings.Compare(a.Name, b.Name) })
			return all, nil
		})
}

// DeleteGuardrail takes a guard rail off an account. The last one stays, as in AWS: without any it would not be clear whether everything is
// allowed or nothing.
func (s *Service) DeleteGuardrail(ctx context.Context, account, name string) error {
	return s.changeGuardrails(ctx, account, "DeleteGuardrail", []Note{{"account", account}, {"guardrail", name}},
		func(all []fsm.Guardrail) ([]fsm.Guardrail, error) {
			rest := slices.DeleteFunc(all, func(g fsm.Guardrail) bool { return g.Name == name })
			switch {
			case len(rest) == len(all):
				return nil, ErrNoGuardrail
			case len(rest) == 0:
				return nil, fmt.Errorf("%w: it is the account's last one; put %s, which limits nothing, first", ErrGuardrail, policy.FullAWSAccess)
			}
			return rest, nil
		})
}

// changeGuardrails replaces the guard rails of an account by what change makes of them.
func (s *Service) changeGuardrails(ctx context.Context, account, event string, details []Note, change func([]fsm.Guardrail) ([]fsm.Guardrail, error)) error {
	return s.changeLimits(ctx, account, event, details, func(l *fsm.AccountLimits) error {
		all, err := change(slices.Clone(guardrailsOf(l)))
		if err != nil {
			return err
		}
		if l.Guardrails = all; len(all) == 1 && all[0].Name == policy.FullAWSAccess {
			l.Guardrails = nil
		}
		return nil
	})
}

// guardrailsOf are an account's guard rails with the one that every account has if nothing else is set.
func guardrailsOf(l *fsm.AccountLimits) []fsm.Guardrail {
	if l == nil || len(l.Guardrails) == 0 {
		return []fsm.Guardrail{{Name: policy.FullAWSAccess, Document: policy.FullAWSAccessDocument}}
	}
	return l.Guardrails
}

package region

import (
	"context"
	"errors"
	"fmt"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/base/errkind"
)

// HomeChange is what adopting or leaving a home means.
type HomeChange struct {
	Home string `json:"home"` // the region that decides from now on
	// Rows is the number of identities that are taken over. Vanish are those that exist only here and are removed, kind by kind, at most
	// maxVanish of each; VanishCounts counts all of them, by kind.
	Rows         int            `json:"rows"`
	Vanish       []Vanishing    `json:"vanish,omitempty"`
	VanishCounts map[string]int `json:"vanishCounts,omitempty"`
	DryRun       bool           `json:"dryRun,omitempty"`
}

// OnlyTold reports whether it was a dry run.
func (h *HomeChange) OnlyTold() bool { return h != nil && h.DryRun }

// ErrVanish reports that adopting a home would remove identities.
var ErrVanish = errkind.Conflict.New("identities of this region that the home does not have would be removed; list them with --dry-run, and confirm with --replace")

// ShareIdentities allows a federated region to follow this one, or withdraws that.
func (s *Service) ShareIdentities(ctx context.Context, name string, allow bool) error {
	st, err := s.View(ctx)
	if err != nil {
		return err
	}
	o := st.OtherRegion(name)
	switch {
	case o == nil:
		return s.UnknownRegion(name)
	case o.Allowed == allow:
		return nil
	case st.Home() != nil:
		return errDecidedAtHome(st)
	}
	return s.ProposeOperator(ctx, st, &fsm.AllowFollower{Region: name, Allow: allow}, OperatorEvent{
		Name: "ShareIdentities", At: s.Now(), Details: []Note{{"region", name}, {"allow", fmt.Sprint(allow)}},
	})
}

// AdoptHome makes another region the home of this one's identities, or, given this region's name, this region itself. With dryRun it only
// reports what would happen; identities that the home lacks are removed only with replace.
func (s *Service) AdoptHome(ctx context.Context, name string, dryRun, replace bool) (*HomeChange, error) {
	st, err := s.View(ctx)
	if err != nil {
		return nil, err
	}
	if name == s.Region() {
		return s.releaseHome(ctx, st, dryRun)
	}
	if st.OtherRegion(name) == nil {
		return nil, s.UnknownRegion(name)
	}
	if h := st.Home(); h != nil && h.Name == name {
		return nil, fmt.Errorf("region %s is already this region's identity home", name)
	}
	if s.Others() == nil {
		return nil, errors.New("the node is not part of a federation")
	}
	commands, err := s.Others().Identities(ctx, name, dryRun)
	if err != nil {
		return nil, fmt.Errorf("ask region %s for its identities: %w", name, err)
	}
	out := &HomeChange{Home: name, DryRun: dryRun}
	var rows []*fsm.IdentityRows
	for _, c := range commands {
		rows = append(rows, &c.Rows)
		out.Rows += c.Rows.Len()
	}
	vanish := st.Lacking(rows)
	out.vanishing(s, st, vanish)
	switch {
	case dryRun:
		return out, nil
	case len(vanish) > 0 && !replace:
		return out, fmt.Errorf("%w: %s", ErrVanish, out.summary(len(vanish)))
	}
	for _, c := range commands[:len(commands)-1] {
		if err := s.ProposeSetup(ctx, c); err != nil {
			return out, err
		}
	}
	return out, s.ProposeOperator(ctx, st, &fsm.AdoptHome{Sync: *commands[len(commands)-1], Replace: replace}, OperatorEvent{
		Name: "AdoptHomeRegion", At: s.Now(),
		Details: []Note{{"region", name}, {"replace", fmt.Sprint(replace)}, {"removed", fmt.Sprint(len(vanish))}},
	})
}

func (s *Service) releaseHome(ctx context.Context, st *fsm.State, dryRun bool) (*HomeChange, error) {
	h := st.Home()
	if h == nil {
		return nil, errors.New("the region is already its own identity home")
	}
	out := &HomeChange{Home: s.Region(), DryRun: dryRun}
	if dryRun {
		return out, nil
	}
	return out, s.ProposeOperator(ctx, st, &fsm.ReleaseHome{Home: h.Name}, OperatorEvent{
		Name: "ReleaseHomeRegion", At: s.Now(), Details: []Note{{"region", h.Name}},
	})
}

package federation

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/trentkms/trent/cluster/transport"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region"
)

// Accepted lists the regions that accepting a token federates with, or would in a dry run.
type Accepted struct {
	Regions []AcceptedRegion `json:"regions"`
	DryRun  bool             `json:"dryRun,omitempty"`
}

// OnlyTold reports whether it was a dry run.
func (a *Accepted) OnlyTold() bool { return a != nil && a.DryRun }

// AcceptedRegion is one of these regions.
type AcceptedRegion struct {
	Region      string   `json:"region"`
	State       string   `json:"state"` // federated, or pending until its operator consents
	Authority   string   `json:"authority"`
	Addresses   []string `json:"addresses"`
	Incarnation uint64   `json:"incarnation"`
}

// Accept federates with the region that issued a token. With it this operator consents to that region and to those that it is federated
// with. With dryRun nothing changes on either side, and the token stays unused. Both sides check for refusals before anything changes, so
// that neither is left with half a federation.
func (r *Regions) Accept(ctx context.Context, text string, dryRun bool) (*Accepted, error) {
	t, err := parseFederationToken(text)
	if err != nil {
		return nil, err
	}
	defer clear(t.Secret)
	if t.For != r.service.Region() {
		return nil, fmt.Errorf("the token is for region %s, but this is %s", t.For, r.service.Region())
	}
	out, err := r.bring(ctx, t, true)
	if err != nil || dryRun {
		return out, err
	}
	return r.bring(ctx, t, false)
}

// bring presents a token to the region that issued it, and takes over the answer.
func (r *Regions) bring(ctx context.Context, t *federationToken, dryRun bool) (*Accepted, error) {
	self, d, err := r.describe(ctx)
	if err != nil {
		return nil, err
	}
	request, err := json.Marshal(exchangeRequest{Secret: t.Secret, Self: *self, DryRun: dryRun})
	if err != nil {
		return nil, err
	}
	defer clear(request)
	b, err := r.wire.Exchange(ctx, t.From, t.Addresses, [32]byte(t.Pin), request)
	if err != nil {
		return nil, err
	}
	var answer exchangeAnswer
	if err := json.Unmarshal(b, &answer); err != nil {
		return nil, fmt.Errorf("the answer of region %s: %w", t.From, err)
	}
	rows, err := r.acceptable(t, &answer)
	if err != nil {
		return nil, err
	}
	if d.Incarnation < answer.Least {
		return nil, heldError{fmt.Errorf("region %s has forgotten this region, or knows a later incarnation of it: start a new one first, with "+
			"'trent operator region renew --at-least %d'", t.From, answer.Least)}
	}
	return r.acceptAll(ctx, rows, dryRun)
}

// acceptable checks the answer to a token: the region that the token pins, and those that it is federated with.
func (r *Regions) acceptable(t *federationToken, a *exchangeAnswer) ([]fsm.OtherRegion, error) {
	d, err := a.Self.open()
	if err != nil {
		return nil, err
	}
	pin, err := transport.Pin(d.CA)
	if err != nil {
		return nil, err
	}
	if d.Name != t.From || !slices.Equal(pin[:], t.Pin) {
		return nil, fmt.Errorf("region %s answered the token of %s with a different CA", d.Name, t.From)
	}
	now := r.service.Now().UnixMilli()
	rows := []fsm.OtherRegion{d.row(fsm.RegionFederated, now)}
	for i := range a.Others {
		o := &a.Others[i]
		if err := o.check(); err != nil {
			return nil, fmt.Errorf("region %s, which %s is federated with: %w", o.Name, d.Name, err)
		}
		if o.Name != r.service.Region() && o.Name != d.Name {
			rows = append(rows, o.row(fsm.RegionPending, now))
		}
	}
	if d.Partition != r.service.Partition() {
		return nil, fmt.Errorf("region %s is in partition %s, this one in %s", d.Name, d.Partition, r.service.Partition())
	}
	return rows, nil
}

func (r *Regions) acceptAll(ctx context.Context, rows []fsm.OtherRegion, dryRun bool) (*Accepted, error) {
	out := &Accepted{DryRun: dryRun}
	for _, row := range rows {
		st, err := r.service.View(ctx)
		if err != nil {
			return nil, err
		}
		changes, err := consent(st, &row)
		if err != nil {
			return nil, err
		}
		old := st.OtherRegion(row.Name)
		if !changes && old == nil {
			continue // it was forgotten, and has not heard that yet
		}
		if !changes {
			row.State = old.State
		} else if !dryRun {
			var was uint64
			if old != nil {
				was = old.Version
			}
			if err := r.commit(ctx, &fsm.PutOtherRegion{Region: row, Was: was}, "FederateRegion", row.Name, region.Note{Name: "authority", Value: fingerprint(row.CA)}); err != nil {
				return nil, err
			}
		}
		out.Regions = append(out.Regions, AcceptedRegion{row.Name, stateName(row.State), fingerprint(row.CA), row.Addresses, row.Incarnation})
	}
	return out, nil
}

// consent reports whether accepting a region changes what this one knows about it, or returns why it cannot be accepted. Another region's
// word alone does not change what the operator consented to before.
func consent(st *fsm.State, row *fsm.OtherRegion) (changes bool, err error) {
	d := describeRow(row, "")
	if err := d.borrows(st); err != nil {
		return false, err
	}
	old := st.OtherRegion(row.Name)
	forgotten := row.Incarnation < st.LeastIncarnation(row.Name, row.ClusterID)
	switch {
	case old == nil && !forgotten:
		return true, nil
	case row.State == fsm.RegionPending:
		return (old == nil || old.State != fsm.RegionFederated && old.State != fsm.RegionPending) && !forgotten, nil
	case old == nil: // by a region that this one is federated with
	case old.State == fsm.RegionFederated && !bytes.Equal(old.Signing, row.Signing):
		return false, heldError{fmt.Errorf("region %s is federated here under another signing key: if it was created again, or restored from before it had one, "+
			"forget the other one first, with 'trent operator region forget %s'", row.Name, row.Name)}
	}
	if forgotten {
		return false, errForgotten(st, row)
	}
	return true, nil
}

// errForgotten is the refusal of a region that was forgotten, here or by others, and has not begun a new incarnation since.
func errForgotten(st *fsm.State, o *fsm.OtherRegion) error {
	return heldError{fmt.Errorf("region %s was forgotten, and can return only as a new incarnation: its operator starts one with "+
		"'trent operator region renew --at-least %d'", o.Name, st.LeastIncarnation(o.Name, o.ClusterID))}
}

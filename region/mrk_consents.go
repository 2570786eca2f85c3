package region

import (
	"context"
	"fmt"

	"github.com/trentkms/trent/fsm"
)

// Consent commits this region's agreement to another region's request before answering it. The audit record and the replica follow from what
// was decided here, whatever the other region reports later. proven says that the caller's signature was verified here. As long as a node of
// the region does not know consents, none are stored.
func (s *Service) Consent(ctx context.Context, c *Call, from string, proven bool, q *Question, v *Verdict) error {
	if c.State.FeatureLevel() < fsm.LevelConsents {
		return nil
	}
	consent := fsm.Consent{Account: q.Account, ID: q.KeyID, Region: from, Call: q.RequestID}
	if q.Operation == "CreateKey" {
		consent.Spec, consent.Usage, consent.Origin = q.Spec, q.Usage, q.Origin
		consent.New = &fsm.NewReplica{Policy: v.Policy, Principals: v.Principals, Description: q.Description, Tags: q.Tags, Record: v.Record}
	} else {
		consent.Record, consent.Term = v.Record, q.Term
		if k := c.State.Key(q.Account, q.KeyID); q.Term == 0 && k != nil && k.Set != nil { // from a region that does not send it
			consent.Term = k.Set.Version.Term + 1
		}
	}
	cmd := fsm.Command{Attempt: 1, Time: c.Millis(), Reads: c.reads(), Body: &fsm.PutConsent{Consent: consent, Proven: proven}}
	if err := s.cfg.HSM.Random(ctx, cmd.ID[:]); err != nil {
		return err
	}
	res, err := s.cfg.Cluster.Propose(ctx, cmd)
	if err == nil && res.Code == fsm.Full {
		return storageFault(c.State, q.Account, res)
	}
	if err == nil && res.Code != fsm.OK {
		err = StateRefused(res)
	}
	if err != nil {
		return fmt.Errorf("keep the consent to what region %s has asked: %w", from, err)
	}
	return nil
}

// requireConsents makes replicas need a consent as soon as every node of the region knows consents.
func (s *Service) requireConsents(ctx context.Context, st *fsm.State) error {
	if st.Region().Consents != nil || st.FeatureLevel() < fsm.LevelConsents {
		return nil
	}
	_, err := s.ProposeOwn(ctx, &fsm.RequireConsents{}) // a refusal means that another node was faster
	return err
}

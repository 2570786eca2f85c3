package restore

import (
	"bytes"
	"cmp"
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/base/effect"
	"github.com/trentkms/trent/internal/server/continuous"
	"github.com/trentkms/trent/internal/server/node"
)

// Change is a change that was made after a snapshot and that the snapshot therefore lacks.
type Change struct {
	Time      time.Time       `json:"time"`
	Index     uint64          `json:"index"`
	Event     string          `json:"event"`
	Resource  string          `json:"resource,omitempty"`
	Principal string          `json:"principal,omitempty"`
	Request   json.RawMessage `json:"request,omitempty"`
}

// history is what audit logs say about the time since a snapshot.
type history struct {
	// Keys and Materials were deleted; they are not brought back.
	Keys      []fsm.KeyRef
	Materials []fsm.MaterialRef
	// BroughtBack are keys that an operator has brought back, which undoes an earlier deletion.
	BroughtBack []fsm.KeyRef
	// Revoked are changes that took something away from somebody. The restore gives it back, so they must be repeated. Lost are the other
	// changes.
	Revoked, Lost []Change
	// LostMaterial are those of Lost that added key material or a secret's value.
	LostMaterial []Change
	// Federated are the regions that this one has federated with since the snapshot and is still federated with.
	Federated []string
	// Gaps say why the audit logs may be incomplete.
	Gaps []string
	// Newest is the highest index in any of the audit logs.
	Newest uint64
	// End is the time of their last record.
	End time.Time
}

// record is the part of an audit record that is read.
type record struct {
	EventID      string    `json:"eventID"`
	EventSource  string    `json:"eventSource"`
	EventName    string    `json:"eventName"`
	EventTime    time.Time `json:"eventTime"`
	EventType    string    `json:"eventType"`
	ErrorCode    string    `json:"errorCode"`
	UserAgent    string    `json:"userAgent"`
	UserIdentity struct {
		ARN string `json:"arn"`
	} `json:"userIdentity"`
	Resources []struct {
		ARN string `json:"ARN"`
	} `json:"resources"`
	Request  json.RawMessage `json:"requestParameters"`
	Response detailFields    `json:"responseElements"`
	Details  json.RawMessage `json:"serviceEventDetails"`
	Notes    json.RawMessage `json:"additionalEventData"`

	index uint64
}

type detailFields struct {
	KeyMaterialID string `json:"keyMaterialId"`
	Allow         string `json:"allow"`
	Trusted       string `json:"trusted"`
	Region        string `json:"region"`
}

// grants reports whether an operator's event that can give or take away has given.
func (d *detailFields) grants() bool { return d.Allow == "true" || d.Trusted == "true" }

// operatorAgent marks records of what operators did to the region as a whole. Clients can use the same name: see byOperator.
const operatorAgent = "trent operator"

// byOperator reports whether a record is about an operator's action on the region as a whole. The type of a record shows who made it: a
// client's call has another type, whatever the client calls itself.
func (r *record) byOperator() bool {
	return r.EventType == audit.TypeServiceEvent && r.UserAgent == operatorAgent
}

// readHistory reads the audit logs in dirs, each from one node, for the time since a snapshot. Logs of several nodes contain the same
// changes. Each is complete by itself if it reaches from the snapshot to the end. earlier are changes up to snapshotIndex
// that the restore leaves out too.
func readHistory(ctx context.Context, dirs []string, snapshotIndex uint64, earlier ...continuous.Record) (*history, error) {
	t := &history{}
	for _, e := range earlier {
		r := record{index: e.Index}
		if err := json.Unmarshal(e.JSON, &r); err != nil {
			return nil, fmt.Errorf("the record of entry %d: %w", e.Index, err)
		}
		if r.ErrorCode == "" {
			t.add(&r)
		}
	}
	if len(dirs) == 0 {
		t.Gaps = []string{"no audit log was given"}
		return t, nil
	}
	seen := map[string]bool{}
	var all []record
	reaches := false
	for _, dir := range dirs {
		report, err := audit.Verify(ctx, dir, audit.VerifyOptions{})
		if err != nil {
			return nil, err
		}
		if report.Segments == 0 {
			t.Gaps = append(t.Gaps, node.NoLogError(dir).Error())
		}
		if !report.OK() {
			t.Gaps = append(t.Gaps, fmt.Sprintf("the audit log in %s was modified, truncated or corrupted: see 'trent audit verify'", dir))
		}
		records, back, err := t.recordsSince(ctx, dir, snapshotIndex)
		if err != nil {
			return nil, err
		}
		reaches, t.Newest = reaches || back != 0, max(t.Newest, back)
		for _, r := range records {
			t.Newest = max(t.Newest, r.index)
			if !seen[r.EventID] {
				seen[r.EventID] = true
				all = append(all, r)
			}
		}
	}
	if !reaches {
		t.Gaps = append(t.Gaps, "none of the given audit logs reaches back to the snapshot: the changes in between are unknown")
	}
	slices.SortStableFunc(all, func(a, b record) int { return cmp.Compare(a.index, b.index) })
	for i := range all {
		t.add(&all[i])
	}
	return t, nil
}

// recordsSince reads the changes in one log since a snapshot. back is the index of its last change before those, 0 if it
// does not reach back to the snapshot.
func (t *history) recordsSince(ctx context.Context, dir string, snapshotIndex uint64) (all []record, back uint64, err error) {
	f := audit.Filter{Limit: 1000}
	for {
		page, err := audit.Search(ctx, dir, f)
		if err != nil {
			return nil, 0, err
		}
		for i := range page.Entries {
			e := &page.Entries[i]
			if e.EventTime.After(t.End) {
				t.End = e.EventTime
			}
			switch {
			case e.Index == 0:
				continue // not a change
			case e.Index <= snapshotIndex:
				return all, e.Index, nil
			}
			r := record{index: e.Index}
			if err := json.Unmarshal(e.Record(), &r); err != nil {
				return nil, 0, fmt.Errorf("record %d in %s: %w", e.Seq, dir, err)
			}
			if r.ErrorCode == "" {
				all = append(all, r)
			}
		}
		if page.Next == "" {
			return all, 0, nil
		}
		f.Cursor = page.Next
	}
}

func (t *history) add(r *record) {
	effects := effect.OfEvent(cmp.Or(r.EventSource, audit.EventSourceKMS), r.EventName)
	if effects.Has(effect.Transient) {
		return
	}
	arn := ""
	if len(r.Resources) > 0 {
		arn = r.Resources[0].ARN
	}
	if t.addSecret(r, arn) {
		return
	}
	var details detailFields
	_ = json.Unmarshal(r.Details, &details) // many records have none, or other ones
	ref, ofKey := keyOfARN(arn)
	material, err := hex.DecodeString(r.Response.KeyMaterialID + details.KeyMaterialID)
	ofMaterial := ofKey && err == nil && len(material) > 0
	switch {
	case ofKey && r.EventName == "DeleteKey": // a key is left out on no weaker evidence than this name
		t.Keys = append(t.Keys, ref)
		return
	case ofKey && r.EventName == keyBroughtBack && r.byOperator():
		t.Keys = slices.DeleteFunc(t.Keys, func(deleted fsm.KeyRef) bool { return deleted == ref })
		if !slices.Contains(t.BroughtBack, ref) {
			t.BroughtBack = append(t.BroughtBack, ref)
		}
	case ofMaterial && effects.Has(effect.Destroys):
		t.Materials = append(t.Materials, fsm.MaterialRef{Key: ref, ID: material})
		return
	case ofMaterial && effects.Has(effect.AddsMaterial):
		// If it was deleted, it came back. It is the same material, since its id is its fingerprint.
		t.Materials = slices.DeleteFunc(t.Materials, func(m fsm.MaterialRef) bool {
			return m.Key == ref && bytes.Equal(m.ID, material)
		})
	}
	if r.byOperator() {
		t.federation(r.EventName, details.Region)
		c := Change{Time: r.EventTime, Index: r.index, Event: r.EventName, Resource: arn, Principal: operatorAgent, Request: r.Details}
		t.list(c, effects, revokes(effects) && !details.grants())
		return
	}
	c := Change{Time: r.EventTime, Index: r.index, Event: r.EventName, Resource: arn, Principal: r.UserIdentity.ARN, Request: r.Request}
	t.list(c, effects, revokes(effects))
}

// keyBroughtBack names the record of a key that has returned from a backup.
const keyBroughtBack = "BringBackKey"

// forgetKept takes keys that were brought back off the lists of lost changes, if a state has them.
func (t *history) forgetKept(st *fsm.State) {
	kept := func(c Change) bool {
		ref, _ := keyOfARN(c.Resource)
		return c.Event == keyBroughtBack && st.Key(ref.Account, ref.ID) != nil
	}
	t.Lost, t.LostMaterial = slices.DeleteFunc(t.Lost, kept), slices.DeleteFunc(t.LostMaterial, kept)
}

// describeKept says how a restore leaves the keys that were brought back. A keyring keeps its
// secrets as the state has them: destroyed, they would be erased unless somebody noticed in time.
func (t *history) describeKept(st *fsm.State) (lines []string) {
	for _, ref := range t.BroughtBack {
		if st.Key(ref.Account, ref.ID) == nil || slices.Contains(t.Keys, ref) {
			continue
		}
		line := "key " + ref.ID + " of account " + ref.Account + ": disabled, without grants and aliases"
		if ring := st.Keyring(ref); ring != nil && ring.Secrets > 0 {
			line += fmt.Sprintf("; secrets that can be read once it is enabled: %d", ring.Secrets)
		}
		lines = append(lines, line)
	}
	return lines
}

// federation notes which region this one has federated with or unfederated from.
func (t *history) federation(event, region string) {
	switch event {
	case "FederateRegion", "ConfirmRegion":
		if !slices.Contains(t.Federated, region) {
			t.Federated = append(t.Federated, region)
		}
	case "UnfederateRegion", "ForgetRegion":
		t.Federated = slices.DeleteFunc(t.Federated, func(name string) bool { return name == region })
	}
}

// lostFederations returns the regions that this one has federated with since the snapshot, and that the snapshot does not know as
// federated.
func (t *history) lostFederations(st *fsm.State) (names []string) {
	for _, name := range t.Federated {
		if o := st.OtherRegion(name); o == nil || o.State != fsm.RegionFederated && o.State != fsm.RegionPending {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// revokes reports whether a change must be repeated after a restore: it may have taken something
// away, or have kept something from being destroyed. So it is with a change that this release does
// not know.
func revokes(effects effect.Set) bool {
	return effects.May(effect.RevokesRights | effect.Destroys | effect.Rescues)
}

// list adds a change to the report. One that both revokes and adds material, like KMIP's Re-key, is
// in both lists: repeating it makes other material.
func (t *history) list(c Change, effects effect.Set, revoked bool) {
	material := effects.Has(effect.AddsMaterial)
	if revoked {
		t.Revoked = append(t.Revoked, c)
	}
	if material || !revoked {
		t.Lost = append(t.Lost, c)
	}
	if material {
		t.LostMaterial = append(t.LostMaterial, c)
	}
}

// keyOfARN parses account and key id from a key ARN.
func keyOfARN(arn string) (ref fsm.KeyRef, ok bool) {
	parts := strings.SplitN(arn, ":", 6)
	if len(parts) != 6 || parts[2] != "kms" {
		return ref, false
	}
	id, ok := strings.CutPrefix(parts[5], "key/")
	return fsm.KeyRef{Account: parts[4], ID: id}, ok && id != ""
}

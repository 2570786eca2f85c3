// Package bringback takes a key, its rotations or its secrets from an earlier state of a region
// into the running region. Where that state comes from is the caller's business. It guarantees:
//   - only what the region lacks is added, so a call can be repeated after any failure;
//   - nothing changes for clients until the owner enables a key or undeletes a secret, except that
//     a rotation decrypts again;
//   - nothing returns that a destroyed domain key version has protected, and no imported material;
//   - every change has a record in the audit log of the key's account.
package bringback

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/base/errkind"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/arn"
	"github.com/trentkms/trent/region/fault"
)

// Secrets selects secrets of a keyring. The zero value selects none, and the key itself.
type Secrets struct {
	// ID selects the secrets with this ID, and not the key.
	ID string `json:"id,omitempty"`
	// Version selects one version of those.
	Version int64 `json:"version,omitempty"`
	// All selects the key with all its secrets.
	All bool `json:"all,omitempty"`
}

// Check refuses a selection that contradicts itself.
func (s Secrets) Check() error {
	switch {
	case s.All && s.ID != "":
		return errkind.Invalid.New("give one secret or all, not both")
	case s.Version < 0 || s.Version > 0 && s.ID == "":
		return errkind.Invalid.New("a version is a number from 1, and needs the ID of its secret")
	}
	return nil
}

// Report says what was brought back, or would be.
type Report struct {
	KeyARN string `json:"keyArn"`
	// Cluster and Time name the earlier state. Time is that of its last change.
	Cluster string    `json:"cluster,omitempty"`
	Time    time.Time `json:"time,omitzero"`
	// Key is nil if the region had the key.
	Key *Key `json:"key,omitempty"`
	// Rotations are the IDs of the materials that joined a key which the region had.
	Rotations []string `json:"rotations,omitempty"`
	Secrets   []Secret `json:"secrets,omitempty"`
	// Notes say what the search for the earlier state could not read.
	Notes  []string `json:"notes,omitempty"`
	DryRun bool     `json:"dryRun,omitempty"`
}

// Empty reports whether the region lacked nothing.
func (r *Report) Empty() bool { return r.Key == nil && len(r.Rotations)+len(r.Secrets) == 0 }

// OnlyTold reports whether it was a dry run.
func (r *Report) OnlyTold() bool { return r != nil && r.DryRun }

// Selection is what an operator wants back. It is not safe for concurrent use.
type Selection struct {
	service *region.Service
	live    *fsm.State // when it was selected
	ref     fsm.KeyRef // without an account until a state has the key
	secrets Secrets
}

// Select checks what can be checked without an earlier state. key is an ARN, or the ID of a key of
// any account. An alias is refused: it could point elsewhere by the time a second operator
// confirms.
func Select(ctx context.Context, s *region.Service, key string, secrets Secrets) (*Selection, error) {
	ref, err := arn.ParseKeyRef(key, false, arn.Scope{Partition: s.Partition(), Region: s.Region()}, "")
	if err != nil {
		return nil, errkind.Invalid.New("give the ID or ARN of a key of this region, not an alias: %s", fault.From(err).Message)
	}
	if err := secrets.Check(); err != nil {
		return nil, err
	}
	live, err := s.View(ctx)
	if err != nil {
		return nil, err
	}
	if live.FeatureLevel() < fsm.LevelBringBack {
		return nil, errkind.Conflict.New("not all nodes can bring back keys and secrets yet: upgrade them first")
	}
	x := &Selection{service: s, live: live, ref: fsm.KeyRef{Account: ref.Account, ID: strings.ToLower(ref.KeyID)}, secrets: secrets}
	k := x.keyIn(live)
	switch {
	case k != nil:
		err = refusal(live, k)
	case secrets.ID != "":
		err = errkind.Conflict.New("the region has no keyring %s: bring that key back first", x.ref.ID)
	}
	return x, err
}

// String names the selection in messages.
func (x *Selection) String() string {
	switch {
	case x.secrets.Version != 0:
		return fmt.Sprintf("version %d of secret %q of key %s", x.secrets.Version, x.secrets.ID, x.ref.ID)
	case x.secrets.ID != "":
		return fmt.Sprintf("secret %q of key %s", x.secrets.ID, x.ref.ID)
	}
	return "key " + x.ref.ID
}

func (x *Selection) keyIn(st *fsm.State) *fsm.Key {
	if x.ref.Account != "" {
		return st.Key(x.ref.Account, x.ref.ID)
	}
	for a := range st.Accounts("") {
		if k := st.Key(a.ID, x.ref.ID); k != nil {
			x.ref.Account = a.ID
			return k
		}
	}
	return nil
}

// In reports whether a state has what is selected.
func (x *Selection) In(st *fsm.State) bool {
	if x.secrets.ID == "" {
		return x.keyIn(st) != nil
	}
	return len(x.selected(st)) > 0
}

// BeforeLoss is In for the past of the running cluster. It passes over states that only have what
// the region still has, so the last one that it accepts is the one before the loss. What waits for
// its deletion counts too: that way a repeated search finds the same loss, and no earlier one.
func (x *Selection) BeforeLoss(st *fsm.State) bool {
	if x.secrets.ID == "" {
		k := x.keyIn(st)
		return k != nil && (k.Ending() || x.keyIn(x.live) == nil)
	}
	for _, s := range x.selected(st) {
		ending := s.EraseAt != 0
		if v := st.SecretVersion(s, x.secrets.Version); v != nil && v.EraseAt != 0 {
			ending = true
		}
		if ending || !x.kept(s) {
			return true
		}
	}
	return false
}

// Nothing is the report for a selection that the region has, and no earlier state adds to.
func (x *Selection) Nothing(dryRun bool) *Report {
	return &Report{KeyARN: x.service.KeyARN(&fsm.Key{Account: x.ref.Account, ID: x.ref.ID}), DryRun: dryRun}
}

// From brings back what the region lacks of the selection in an earlier state.
func (x *Selection) From(ctx context.Context, old *fsm.State, dryRun bool) (*Report, error) {
	if r := old.Region(); r.Name != x.service.Region() || r.Partition != x.service.Partition() {
		return nil, errkind.Invalid.New("this is a backup of region %s, not of %s", r.Name, x.service.Region())
	}
	if !x.In(old) {
		return nil, errkind.NotFound.New("the backup does not have %v", x)
	}
	k := x.keyIn(old)
	t := &transfer{Selection: x, old: old, key: k, report: &Report{
		KeyARN: x.service.KeyARN(k), Cluster: old.Region().ClusterID, Time: region.Millis(old.Now()).UTC(), DryRun: dryRun,
	}}
	if x.secrets.ID == "" {
		if err := t.attempt(ctx, t.takeKey); err != nil {
			return nil, err
		}
	}
	for _, s := range x.selected(old) {
		err := t.attempt(ctx, func(ctx context.Context, live *fsm.State) error { return t.takeSecret(ctx, live, s) })
		if err != nil && !dryRun && !t.report.Empty() {
			err = fmt.Errorf("%w. A part is back; repeating the request brings the rest", err)
		}
		if err != nil {
			return nil, fmt.Errorf("secret %q: %w", s.ID, err)
		}
	}
	return t.report, nil
}

// transfer is one call of From.
type transfer struct {
	*Selection
	old    *fsm.State
	key    *fsm.Key // as old has it
	report *Report
}

// attempts is how often a step is decided before a refusal of the state machine counts.
const attempts = 3

// attempt runs a step on the newest state, and again if that has changed under it.
func (t *transfer) attempt(ctx context.Context, step func(context.Context, *fsm.State) error) error {
	for left := attempts; ; left-- {
		live, err := t.service.View(ctx)
		if err != nil {
			return err
		}
		err = step(ctx, live)
		overtaken := region.Outdated(err) || err != nil && domainsChanged(live, t.service.State())
		switch {
		case !overtaken:
			return err
		case left == 1:
			return errkind.Conflict.New("%w", err)
		}
	}
}

func domainsChanged(before, after *fsm.State) bool {
	for d := range before.DomainKeys() {
		if now := after.DomainKey(d.Version); now == nil || now.Active != d.Active {
			return true
		}
	}
	return false
}

// CheckDomain refuses a domain key version of an earlier state unless the running region has it.
// That the HSM holds it is not enough: a node may be about to destroy it, and no destruction would
// ever reach a version that the region does not know.
func CheckDomain(live *fsm.State, version uint32, id string) error {
	if d := live.DomainKey(version); d == nil || d.ID != id {
		return errkind.Conflict.New("the region does not have domain key version %d of the backup: "+
			"it was destroyed (rotate-domain-key --destroy-old), or lost in a restore", version)
	}
	return nil
}

// under returns the oldest domain key version that protects the earlier state or some of its
// materials. The region has them all.
func (t *transfer) under(live *fsm.State, materials []fsm.Material) (oldest uint32, err error) {
	oldest = t.old.ActiveDomainKey().Version
	err = CheckDomain(live, oldest, t.old.DomainKey(oldest).ID)
	for i := 0; i < len(materials) && err == nil; i++ {
		version := materials[i].Domain
		oldest = min(oldest, version)
		err = CheckDomain(live, version, t.old.DomainKey(version).ID)
	}
	return oldest, err
}

// propose commits a change with its record, unless this is a dry run.
func (t *transfer) propose(ctx context.Context, live *fsm.State, body fsm.Body, event string, details ...region.Note) error {
	if t.report.DryRun {
		return nil
	}
	r := t.report
	details = append([]region.Note{
		{Name: "keyId", Value: r.KeyARN},
		{Name: "fromCluster", Value: r.Cluster},
		{Name: "asOf", Value: r.Time.Format(time.RFC3339)},
	}, details...)
	return t.service.ProposeOperator(ctx, live, body, region.OperatorEvent{
		Name: event, Account: t.key.Account, At: t.service.Now(), Details: details,
		Resources: []region.Resource{{Account: t.key.Account, ARN: r.KeyARN}},
	})
}

package bringback

import (
	"bytes"
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/base/errkind"
	"github.com/trentkms/trent/internal/service/secrets"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/envelope"
)

// batchBytes bounds the values in one command. It leaves room for metadata and the audit record.
const batchBytes = 256 << 10

// Secret is a secret that returns destroyed, or whose versions do.
type Secret struct {
	ID string `json:"id"`
	// Serial tells the secret from others with its ID. A dry run knows none for a whole secret.
	Serial int64 `json:"serial,omitempty"`
	// Versions have joined a secret that the region had. Without any, the whole secret has returned.
	Versions []int64 `json:"versions,omitempty"`
	// Taken says that a live secret has its ID, which has to be destroyed before it is undeleted.
	Taken bool `json:"taken,omitempty"`
	// EraseAt is when it is erased again, unless it is undeleted.
	EraseAt time.Time `json:"eraseAt"`
}

// withID returns the secrets that have an ID: the live one, then the destroyed ones, newest first.
func withID(st *fsm.State, ring fsm.KeyRef, id string) (all []*fsm.Secret) {
	if s := st.Secret(ring, id); s != nil {
		all = append(all, s)
	}
	return slices.AppendSeq(all, st.DestroyedSecrets(ring, id))
}

// same reports whether two rows are of one secret. Serials do not tell: they change on the way
// back.
func same(a, b *fsm.Secret) bool { return a.Type == b.Type && a.CreatedAt == b.CreatedAt }

// selected returns the selected secrets of a state that are whole, oldest first.
func (x *Selection) selected(st *fsm.State) (all []*fsm.Secret) {
	switch {
	case x.keyIn(st) == nil: // what a deleted keyring has left is being purged
	case x.secrets.All:
		all = slices.Collect(st.Secrets(x.ref, 0))
	case x.secrets.ID != "":
		all = withID(st, x.ref, x.secrets.ID)
	}
	slices.Reverse(all)
	return slices.DeleteFunc(all, func(s *fsm.Secret) bool {
		return s.Erasing || x.secrets.Version != 0 && st.SecretVersion(s, x.secrets.Version) == nil
	})
}

// kept reports whether the region had a secret of an earlier state when it was selected.
func (x *Selection) kept(old *fsm.Secret) bool {
	return slices.ContainsFunc(x.selected(x.live), func(s *fsm.Secret) bool { return same(s, old) })
}

// takeSecret adds the versions that the region's secret lacks. A version is bound to its number, so
// it cannot join if that number has another value now, or is above the current one, which clients
// read. Then the secret returns whole beside the region's, as it does if the region has none.
func (t *transfer) takeSecret(ctx context.Context, live *fsm.State, old *fsm.Secret) error {
	now := t.service.Now()
	eraseAt := now.Add(secrets.DefaultWindowDays * 24 * time.Hour)
	into, versions := t.place(live, old, now)
	if into != nil && len(versions) == 0 {
		return nil
	}
	if err := t.checkKeyring(live, versions); err != nil {
		return err
	}
	under, err := t.under(live, nil)
	if err != nil {
		return err
	}
	result := Secret{ID: old.ID, EraseAt: region.Millis(eraseAt.UnixMilli()).UTC()}
	joins := into != nil && !into.Erasing
	for i := range versions {
		v := &versions[i]
		if joins {
			result.Versions = append(result.Versions, v.Number)
		}
		if joins || v.EraseAt != 0 {
			v.EraseAt = eraseAt.UnixMilli()
		}
	}
	result.Taken = !joins && live.Secret(t.ref, old.ID) != nil
	if into == nil {
		body := &fsm.BringBackSecret{Secret: *old, Under: under}
		body.Versions, versions = nextBatch(versions)
		body.Secret.Serial = 0
		body.Secret.EraseAt, body.Secret.Erasing = eraseAt.UnixMilli(), len(versions) > 0
		result.Serial, err = t.addSecret(ctx, live, body)
	} else {
		result.Serial = into.Serial
		if into.EraseAt != 0 { // its versions go with it
			result.EraseAt = region.Millis(into.EraseAt).UTC()
		}
	}
	for err == nil && len(versions) > 0 {
		body := &fsm.BringBackVersions{Key: t.ref, Under: under, Serial: result.Serial}
		body.Versions, versions = nextBatch(versions)
		body.Completes = len(versions) == 0
		err = t.propose(ctx, live, body, "BringBackSecret", secretNotes(old, body.Versions)...)
	}
	if err == nil {
		t.report.Secrets = append(t.report.Secrets, result)
	}
	return err
}

// place returns the region's secret that can take the versions of an earlier one, and those that it
// lacks. If there is none, it returns nil and all versions.
func (t *transfer) place(live *fsm.State, old *fsm.Secret, now time.Time) (*fsm.Secret, []fsm.SecretVersion) {
	var all []fsm.SecretVersion
	for v := range t.old.SecretVersions(old) {
		all = append(all, *v)
	}
	for _, s := range withID(live, t.ref, old.ID) {
		if !same(s, old) || s.Erasing && s.EraseAt <= now.UnixMilli() {
			continue
		}
		var lacking []fsm.SecretVersion
		fits := true
		for _, v := range all {
			switch has := live.SecretVersion(s, v.Number); {
			case t.secrets.Version != 0 && v.Number != t.secrets.Version && !s.Erasing:
			case has == nil && v.Number <= s.Current:
				lacking = append(lacking, v)
			case has == nil || !bytes.Equal(has.Ciphertext, v.Ciphertext):
				fits = false
			}
		}
		// Versions would be erased with a secret that is due, and only they can complete another.
		due := s.EraseAt != 0 && s.EraseAt <= now.UnixMilli()
		if fits && (len(lacking) > 0 && !due || len(lacking) == 0 && !s.Erasing) {
			return s, lacking
		}
	}
	return nil, all
}

// checkKeyring refuses versions that the region's keyring could not decrypt.
func (t *transfer) checkKeyring(live *fsm.State, versions []fsm.SecretVersion) error {
	if t.secrets.All && t.report.DryRun { // the key and its rotations would be back by now
		return nil
	}
	k := live.Key(t.ref.Account, t.ref.ID)
	if err := t.checkSame(k); err != nil {
		return err
	}
	for i := range versions {
		if v := &versions[i]; !hasMaterial(k, envelope.ValueMaterial(v.Ciphertext)) {
			return errkind.Conflict.New("version %d is encrypted under a rotation that key %s has lost: bring that key back first", v.Number, k.ID)
		}
	}
	return nil
}

// addSecret proposes a whole secret, and returns its serial.
func (t *transfer) addSecret(ctx context.Context, live *fsm.State, body *fsm.BringBackSecret) (serial int64, err error) {
	if ring := live.Keyring(t.ref); ring != nil {
		body.After = ring.Serial
	}
	err = t.propose(ctx, live, body, "BringBackSecret", secretNotes(&body.Secret, body.Versions)...)
	if err != nil || t.report.DryRun {
		return 0, err
	}
	for s := range t.service.State().DestroyedSecrets(t.ref, body.Secret.ID) {
		if s.Serial > body.After && same(s, &body.Secret) {
			return s.Serial, nil
		}
	}
	return 0, errkind.Conflict.New("it has returned, and was changed at once")
}

// nextBatch splits off the versions for one command.
func nextBatch(versions []fsm.SecretVersion) (batch, rest []fsm.SecretVersion) {
	size := 0
	for i := range versions {
		size += len(versions[i].Ciphertext)
		if size > batchBytes || i == fsm.MaxVersionChanges {
			return versions[:i], versions[i:]
		}
	}
	return versions, nil
}

func secretNotes(s *fsm.Secret, versions []fsm.SecretVersion) []region.Note {
	var numbers []byte
	for i := range versions {
		numbers = append(strconv.AppendInt(numbers, versions[i].Number, 10), ',')
	}
	return []region.Note{
		{Name: "secretId", Value: s.ID},
		{Name: "secretVersions", Value: string(bytes.TrimSuffix(numbers, []byte(",")))},
	}
}

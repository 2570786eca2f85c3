package operator

import (
	"context"
	"crypto/subtle"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/hsm"
	"github.com/trentkms/trent/internal/base/effect"
	"github.com/trentkms/trent/internal/base/errkind"
	"github.com/trentkms/trent/region"
)

// RecordRehearsal takes the receipt that 'recovery-key rehearse' has printed on another machine.
var RecordRehearsal = row("POST /v1/rehearsals", "RecordRehearsal", Policy, effect.Changes|effect.Transient,
	"operator recovery-key record-rehearsal", recordRehearsal)

// Receipt is the request of RecordRehearsal.
type Receipt struct {
	Receipt string `json:"receipt"`
}

// Rehearsal says when a person opened a backup with a recovery key.
type Rehearsal struct {
	RecoveryKey string    `json:"recoveryKey"`
	At          time.Time `json:"at"`
}

const (
	// receiptLabel separates receipts from the domain key's other uses.
	receiptLabel = "trent/rehearsal/1"
	// receiptTag is the length of a receipt's MAC, in bytes: short enough to be typed.
	receiptTag = 10
)

// Receipt returns NAME.VERSION.TIME.MAC, where prf is that of the domain key version. Outside the
// HSMs, only a recovery key leads to it.
func (r Rehearsal) Receipt(version uint32, prf func(label string, input []byte) ([32]byte, error)) (string, error) {
	text := fmt.Sprintf("%s.%d.%d", r.RecoveryKey, version, r.At.Unix())
	tag, err := prf(receiptLabel, []byte(text))
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("%s.%x", text, tag[:receiptTag]), nil
}

func parseReceipt(text string) (r Rehearsal, version uint32, ok bool) {
	parts := strings.SplitN(text, ".", 5)
	if len(parts) != 4 {
		return r, 0, false
	}
	number, badVersion := strconv.ParseUint(parts[1], 10, 32)
	seconds, badTime := strconv.ParseUint(parts[2], 10, 36)
	r = Rehearsal{RecoveryKey: parts[0], At: time.Unix(int64(seconds), 0).UTC()} //nolint:gosec // 36 bits
	return r, uint32(number), badVersion == nil && badTime == nil
}

func recordRehearsal(ctx context.Context, b *Backend, in Receipt) (Rehearsal, error) {
	r, version, ok := parseReceipt(in.Receipt)
	if !ok {
		return r, errkind.Invalid.New("this is no receipt: 'trent operator recovery-key rehearse SNAPSHOT' prints one")
	}
	st, err := b.Service.View(ctx)
	if err != nil {
		return r, err
	}
	domain := st.DomainKey(version)
	now := b.Service.Now()
	switch {
	case st.FeatureLevel() < fsm.LevelRehearsals:
		return r, errkind.Conflict.New("rehearsals can be recorded once all nodes run 0.4.0 or later; keep the receipt")
	case st.RecoveryKey(r.RecoveryKey) == nil:
		return r, errkind.NotFound.New("the receipt names the recovery key %q, which is not registered", r.RecoveryKey)
	case domain == nil:
		return r, errkind.Conflict.New("the region has no domain key version %d: rehearse with a new snapshot", version)
	case r.At.After(now.Add(24 * time.Hour)): // else one receipt could pass for new again and again
		return r, errkind.Invalid.New("the receipt is dated %s: set that machine's clock, and rehearse again",
			r.At.Format(time.DateOnly))
	}
	want, err := r.Receipt(version, func(label string, input []byte) ([32]byte, error) {
		return b.Service.HSM().DomainPRF(ctx, hsm.DomainID(domain.ID), label, input)
	})
	if err != nil {
		return r, err
	}
	if subtle.ConstantTimeCompare([]byte(want), []byte(in.Receipt)) != 1 {
		return r, errkind.Invalid.New("the receipt is mistyped, or the snapshot was another region's")
	}
	event := region.OperatorEvent{Name: "RecordRehearsal", At: now, Details: []region.Note{
		{Name: "name", Value: r.RecoveryKey}, {Name: "rehearsedAt", Value: r.At.Format(time.RFC3339)},
	}}
	return r, b.Service.ProposeOperator(ctx, st, &fsm.RecordRehearsal{Name: r.RecoveryKey, At: r.At.UnixMilli()}, event)
}

// LastRehearsal returns the latest rehearsal with a key that is still registered, or nil.
func LastRehearsal(st *fsm.State) (last *Rehearsal) {
	for k := range st.RecoveryKeys() {
		at := region.Millis(k.RehearsedAt)
		if k.RehearsedAt != 0 && k.RehearsedAt <= st.Now() && (last == nil || at.After(last.At)) {
			last = &Rehearsal{RecoveryKey: k.Name, At: at}
		}
	}
	return last
}

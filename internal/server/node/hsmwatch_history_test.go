package node

import (
	"context"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trentkms/trent/hsm"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// The conditions of a fickleHSM.
const (
	hsmAnswers int64 = iota
	hsmFails
	hsmHangs
)

type fickleHSM struct {
	hsm.Module
	condition atomic.Int64
	answered  atomic.Int64 // when the watch last had a success, in nanoseconds
}

func (m *fickleHSM) Health(ctx context.Context) error {
	switch m.condition.Load() {
	case hsmAnswers:
		m.answered.Store(time.Now().UnixNano())
		return nil
	case hsmHangs:
		<-ctx.Done()
	}
	return hsm.ErrUnavailable
}

// TestHSMWatchHistories: a node gives up leadership for every long failure and for no short one,
// however many, and its health is never older than a second.
func TestHSMWatchHistories(t *testing.T) {
	t.Parallel()
	testutil.Histories(t, 50, func(t *testing.T, random *rand.Rand) {
		module, asked := new(fickleHSM), new(fickleHSM)
		w, probed := &hsmWatch{module: module}, &hsmWatch{module: asked}
		go w.run(t.Context())
		synctest.Wait()
		changed := time.Now()
		for range 200 {
			if next := max(hsmAnswers, random.Int64N(4)-1); random.IntN(4) == 0 && next != module.condition.Load() {
				t.Logf("%s: the HSM's condition is %d", time.Now().Format(time.StampMilli), next)
				module.condition.Store(next)
				asked.condition.Store(next)
				changed = time.Now()
			}
			time.Sleep(time.Duration(random.IntN(2000)) * time.Millisecond)
			answers := module.condition.Load() == hsmAnswers
			since := time.Since(changed)
			if err := probed.health(t.Context()); since >= hsmInterval && (err == nil) != answers {
				t.Fatalf("health = %v, want what has held for %v: the HSM answers: %t", err, since, answers)
			}
			synctest.Wait()
			silent, err := time.Since(time.Unix(0, module.answered.Load())), w.err()
			if silent < hsmGrace && err != nil || silent > hsmGrace+3*hsmInterval && err == nil {
				t.Fatalf("err = %v when the HSM has not answered for %v, want one from %v on", err, silent, hsmGrace)
			}
			if answers && time.Since(changed) > 2*hsmInterval && err != nil {
				t.Fatalf("err = %v when the HSM has been back for %v, want nil", err, time.Since(changed))
			}
		}
	})
}

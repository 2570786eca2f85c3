package region

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// slowRegions take a second for each answer.
type slowRegions struct {
	OtherRegions
	asked atomic.Int64
}

func (r *slowRegions) Ask(context.Context, string, []byte) ([]byte, error) {
	r.asked.Add(1)
	time.Sleep(time.Second)
	return []byte("{}"), nil
}

func TestQuestionsTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		others := new(slowRegions)
		s := &Service{others: others}
		var flood sync.WaitGroup
		defer flood.Wait()
		for range 200 {
			flood.Go(func() { _, _ = s.ask(t.Context(), "us-east-1", &Question{Account: "loud"}) })
		}
		if synctest.Wait(); others.asked.Load() != 10 {
			t.Errorf("an account has %d questions under way, want 10 of %d", others.asked.Load(), maxQuestions)
		}
		for _, c := range []struct {
			account, region string
			want            time.Duration
		}{{"quiet", "us-east-1", time.Second}, {"loud", "eu-west-1", time.Second}} {
			start := time.Now()
			if _, err := s.ask(t.Context(), c.region, &Question{Account: c.account}); err != nil || time.Since(start) > c.want {
				t.Errorf("ask(%s) of %s = %v after %v, want an answer within %v", c.region, c.account, err, time.Since(start), c.want)
			}
		}
	})
}

package multiregion

import (
	"bytes"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// TestFailingIsSaidWhenItLasts: a moment without an answer is no news, one that lasts is said once, and so is its end. That the operator has to
// decide something is said also where something else had failed before.
func TestFailingIsSaidWhenItLasts(t *testing.T) {
	now, away := time.Now(), errors.New("away")
	doubted := errors.Join(&incomplete{1, &doubt{"eu-west-1", "mrk-1"}})
	var f failing
	for i, step := range []struct {
		after       time.Duration
		err         error
		fails, over bool
	}{
		{0, away, false, false}, {lasts - 1, away, false, false}, {0, nil, false, false}, // a moment
		{0, away, false, false}, {lasts - 1, away, false, false}, {1, away, true, false}, {time.Hour, away, false, false}, {0, nil, false, true}, {0, nil, false, false},
		{0, away, false, false}, {lasts, away, true, false}, {time.Hour, doubted, false, false}, {1, away, false, false}, // a doubt of a moment
		{0, doubted, false, false}, {lasts, doubted, true, false}, {time.Hour, doubted, false, false}, {0, away, false, false}, {0, nil, false, true},
		{0, doubted, false, false}, {lasts, doubted, true, false}, {lasts, doubted, false, false}, {0, nil, false, true},
	} {
		now = now.Add(step.after)
		if fails, over := f.note(step.err, now); fails != step.fails || over != step.over {
			t.Errorf("step %d: says failing %t, over %t", i, fails, over)
		}
	}
}

// TestLastingFailureIsLoggedOnce: while an HSM is away for an hour, each second something fails that needs it. The log says so once for each region
// that asks.
func TestLastingFailureIsLoggedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var logged bytes.Buffer
		e := New(Config{Logger: slog.New(slog.NewTextHandler(&logged, nil))})
		for range 3600 {
			for _, region := range []string{"eu-west-1", "us-east-1"} {
				e.report(t.Context(), "cannot send key material", region, errors.New("the HSM is away"))
			}
			time.Sleep(time.Second)
		}
		if n := strings.Count(logged.String(), "level=WARN"); n != 2 || !strings.Contains(logged.String(), "region=eu-west-1 error=") {
			t.Errorf("%d warnings, such as %.300s", n, &logged)
		}
		e.report(t.Context(), "cannot send key material", "eu-west-1", nil)
		if n := strings.Count(logged.String(), "level=INFO"); n != 1 {
			t.Errorf("it is over, which is said %d times", n)
		}
	})
}

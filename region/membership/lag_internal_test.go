package membership

import (
	"testing"
	"time"
)

// However long a standby node is away, its lag costs bounded memory and is never understated.
func TestLagOfALongAbsence(t *testing.T) {
	const seconds = 10 * maxCommits
	var seen commits
	began := time.Unix(0, 0)
	for i := range seconds {
		seen.add(uint64(i+1), began.Add(time.Duration(i)*time.Second))
	}
	now := began.Add(seconds * time.Second)
	for stored := range seconds {
		if got, least := seen.ageAfter(uint64(stored), now), time.Duration(seconds-stored)*time.Second; got < least {
			t.Fatalf("ageAfter(%d) = %v, want at least %v", stored, got, least)
		}
	}
	if got := seen.ageAfter(seconds, now); got != 0 || len(seen) > maxCommits {
		t.Errorf("ageAfter(the last index) = %v with %d commits kept, want 0 and at most %d", got, len(seen), maxCommits)
	}
}

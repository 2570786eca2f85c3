package usage

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	bolt "go.etcd.io/bbolt"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// failingStore is a store whose file can refuse writes, and whose process can be killed.
type failingStore struct {
	*Store
	good *bolt.DB
}

func (s *failingStore) use(db *bolt.DB) {
	s.file.Lock()
	defer s.file.Unlock()
	s.db = db
}

func (s *failingStore) restart(t *testing.T, killed bool, pause time.Duration) {
	if killed {
		s.stop()
		s.done.Wait()
	} else {
		_ = s.Close() // fails if the file refuses writes
	}
	_ = s.good.Close()
	// The kernel does not know of virtual time.
	if written := time.Unix(s.meta.Written, 0); testutil.Must(os.Stat(s.cfg.Path))(t).ModTime().After(time.Now()) {
		if err := os.Chtimes(s.cfg.Path, written, written); err != nil {
			t.Fatal(err)
		}
	}
	time.Sleep(pause)
	s.Store = open(t, s.cfg)
	s.good = s.db
}

// TestHistories: each call is counted once, or its minute is named as a gap.
func TestHistories(t *testing.T) {
	t.Parallel()
	closed := testutil.Must(bolt.Open(filepath.Join(t.TempDir(), "closed"), 0o600, nil))(t)
	_ = closed.Close()
	testutil.Histories(t, 20, func(t *testing.T, random *rand.Rand) {
		s := &failingStore{Store: open(t, inTemp(t))}
		s.good = s.db
		calls, mayLose := map[time.Time]uint64{}, false
		for range 60 {
			at := time.Now().Format(time.TimeOnly)
			switch event := random.IntN(16); event {
			case 0:
				t.Log(at, "the file refuses writes")
				s.use(closed)
				mayLose = true
			case 1:
				t.Log(at, "the file takes writes")
				s.use(s.good)
			case 2, 3:
				t.Log(at, "a restart; killed:", event == 3)
				s.restart(t, event == 3, testutil.OneOf(random, 0, 20*time.Second, 10*time.Minute))
				mayLose = mayLose || event == 3
			default:
				t.Log(at, "a call")
				s.Count(call("a", Succeeded), "k")
				calls[time.Now().Truncate(time.Minute)]++
				time.Sleep(time.Duration(random.IntN(80)) * time.Second)
			}
			synctest.Wait()
			if s.db == s.good {
				checkMinutes(t, s.Store, calls, mayLose)
			}
		}
		_ = s.good.Close()
	})
}

func checkMinutes(t *testing.T, s *Store, calls map[time.Time]uint64, mayLose bool) {
	r := recent(t, s, "k", 6*time.Hour, time.Minute)
	if len(r.Gaps) > 0 && !mayLose {
		t.Fatalf("Report has the gaps %v, want none", r.Gaps)
	}
	for i, p := range r.Points {
		minute := time.Now().Truncate(time.Minute).Add(time.Duration(i+1-len(r.Points)) * time.Minute)
		stated := len(audit.GapsWithin(r.Gaps, minute, minute.Add(time.Minute))) > 0
		if got, want := p.Total(), calls[minute]; got > want || got < want && !stated {
			t.Fatalf("Report has %d calls at %s and the gaps %v, want %d or a gap", got, minute.Format(time.TimeOnly), r.Gaps, want)
		}
	}
}

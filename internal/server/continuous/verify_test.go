package continuous_test

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/server/continuous"
	"github.com/trentkms/trent/internal/service/operator"
	"github.com/trentkms/trent/internal/testing/testutil"
	"github.com/trentkms/trent/region"
)

func (k *keeper) fails(want string) {
	k.Helper()
	if err := k.verify(); err == nil || !strings.Contains(err.Error(), want) {
		k.Fatalf("Verify = %v, want an error with %q", err, want)
	}
}

// newGeneration makes changes, and waits for the next scheduled snapshot.
func (s *site) newGeneration() {
	s.changes(4)
	s.sleep(snapshotEvery)
}

func TestReadBackMovesTheTimeOn(t *testing.T) {
	runSite(t, true, func(s *site, k *keeper) {
		s.changes(3)
		got := k.wants(operator.BackupVerified)
		if time.Since(got.RestorableUpTo) > settle || len(k.verifications()) != 1 || k.saves.Load() != 1 {
			s.Fatalf("Status = %+v after %d verifications and %d snapshots, want the present after one of each", got, len(k.verifications()), k.saves.Load())
		}
		s.bucket.set(drops)
		s.changes(3)
		if now, failure := k.verifier.Status(), k.shipper.Status().Failure; !now.RestorableUpTo.Equal(got.RestorableUpTo) || failure == nil {
			s.Fatalf("Status = %+v and the failure %v while uploads are dropped, want the old time and a failure", now, failure)
		}
		s.bucket.set(works)
		s.sleep(2 * settle)
		s.ok(s.has(s.bucket, time.Now()))
		if k.saves.Load() != 1 {
			s.Errorf("%d snapshots, want the dropped segments shipped again instead", k.saves.Load())
		}
	})
}

func TestDamageHealsItself(t *testing.T) {
	last := func(s *site, suffix string, back int) string {
		names := s.filesOf(suffix)
		return names[len(names)-back]
	}
	for want, spoil := range map[string]func(*site){
		"is missing":           func(s *site) { s.bucket.store(last(s, ".segment", 2), nil) },
		"backup ends at index": func(s *site) { s.bucket.store(last(s, ".segment", 1), nil) },
		"no snapshot":          func(s *site) { s.bucket.store(last(s, ".snapshot", 1), nil) },
		"cut off": func(s *site) {
			name := last(s, ".snapshot", 1)
			s.bucket.store(name, s.bucket.file(name)[:len(s.bucket.file(name))-1])
		},
	} {
		t.Run(want, func(t *testing.T) {
			runSite(t, true, func(s *site, k *keeper) {
				s.changes(3)
				spoil(s)
				k.fails(want)
				k.wants(operator.BackupVerified)
				s.ok(s.has(s.bucket, time.Now()))
			})
		})
	}
}

// What the node remembers of its last snapshot says nothing about a new bucket.
func TestNewBucketGetsASnapshot(t *testing.T) {
	for _, c := range []condition{works, writeOnly} {
		for _, withSegments := range []bool{false, true} {
			t.Run(fmt.Sprint(c, withSegments), func(t *testing.T) {
				runSite(t, withSegments, func(s *site, k *keeper) {
					k.halt()
					s.bucket = newBucket()
					s.bucket.set(c)
					k.bucket = s.bucket
					k.boot()
					s.sleep(3 * verifyEvery)
					if got := s.filesOf(".snapshot"); len(got) != 1 {
						s.Errorf("the new bucket has the snapshots %q, want one", got)
					}
					if c == writeOnly && !k.wants(operator.BackupUnknown).RestorableUpTo.IsZero() {
						s.Errorf("Status = %+v, want no claim", k.verifier.Status())
					}
				})
			})
		}
	}
}

func TestRestartNeedsNoSnapshot(t *testing.T) {
	runSite(t, true, func(s *site, k *keeper) {
		s.changes(2)
		k.halt()
		k.boot()
		if got := k.wants(operator.BackupVerified); k.saves.Load() != 1 {
			s.Errorf("Status = %+v after %d snapshots, want one", got, k.saves.Load())
		}
	})
}

func TestMissingSnapshotWithoutSegments(t *testing.T) {
	runSite(t, false, func(s *site, k *keeper) {
		s.newGeneration()
		s.bucket.store(filepath.Base(k.last.Path), nil)
		k.fails("newest snapshot is missing")
		k.wants(operator.BackupVerified)
	})
}

func TestBrokenTargetCausesNoStorm(t *testing.T) {
	const hours = 3
	for c, most := range map[condition]int{forgets: hours*6 + 4, drops: hours + 2, full: hours + 2} {
		t.Run(string(c), func(t *testing.T) {
			runSite(t, false, func(s *site, k *keeper) {
				s.bucket.store(filepath.Base(k.last.Path), nil)
				s.bucket.set(c)
				s.sleep(hours * time.Hour)
				k.wants(operator.BackupFailing)
				if int(k.saves.Load()) > most || c != full && s.bucket.puts > hours*15 {
					s.Errorf("%d snapshots and %d uploads in %d hours, want at most %d and %d", k.saves.Load(), s.bucket.puts, hours, most, hours*15)
				}
			})
		})
	}
}

// A target that is out of reach may be whole: the last result stands beside the error.
func TestOutageKeepsTheLastResult(t *testing.T) {
	runSite(t, true, func(s *site, k *keeper) {
		before := k.verifier.Status()
		s.bucket.set(unreachable)
		s.changes(1)
		s.sleep(5 * verifyEvery)
		got := k.wants(operator.BackupFailing)
		if !got.RestorableUpTo.Equal(before.RestorableUpTo) || !got.VerifiedAt.Equal(before.VerifiedAt) || k.saves.Load() != 1 {
			s.Errorf("Status = %+v after %d snapshots, want the times of %+v after one", got, k.saves.Load(), before)
		}
		s.bucket.set(works)
		s.sleep(time.Minute + settle)
		k.wants(operator.BackupVerified)
	})
}

// Files that are authentic and complete can still be of another history.
func TestOtherHistoryFails(t *testing.T) {
	runSite(t, true, func(s *site, k *keeper) {
		k.halt()
		kept := len(s.log)
		k.boot()
		s.changes(1)
		k.halt()
		entry := s.log[kept]
		entry.Data = testutil.Must(fsm.Encode(fsm.Command{Attempt: 1, Time: time.Now().UnixMilli(), Body: &fsm.OperatorEvent{Name: "Other"}}))(s)
		k.forgetResults()
		k.boot()
		if err := k.verifications()[0].Err; err == nil || !strings.Contains(err.Error(), "do not lead to this node's state") {
			s.Errorf("Verify = %v, want a state that differs", err)
		}
	})
}

func TestSnapshotMustOpenWithEachRecoveryKey(t *testing.T) {
	runSite(t, false, func(s *site, k *keeper) {
		s.changeRecoveryKey()
		k.fails("for recovery key recovery-a")
		k.wants(operator.BackupVerified)
	})
}

// Segments go on while the snapshot that a new recovery key needs cannot be saved.
func TestNewRecoveryKeyEndsTheClaim(t *testing.T) {
	runSite(t, true, func(s *site, k *keeper) {
		s.ok(os.RemoveAll(k.snapshots))
		s.changeRecoveryKey()
		s.changes(2)
		if got := k.wants(operator.BackupFailing); !got.RestorableUpTo.IsZero() {
			s.Errorf("Status = %+v, want no claim", got)
		}
	})
}

func TestEmptiedTargetIsNoticedWithTheNextSegment(t *testing.T) {
	runSite(t, true, func(s *site, k *keeper) {
		s.ok(s.bucket.Delete(s.Context(), k.wants(operator.BackupVerified).Snapshot))
		s.changes(1)
		s.sleep(2 * time.Minute)
		s.ok(s.has(s.bucket, k.wants(operator.BackupVerified).RestorableUpTo))
	})
}

// The target returns such a segment just as it was uploaded.
func TestSegmentDamagedInTheSpool(t *testing.T) {
	runSite(t, true, func(s *site, k *keeper) {
		s.bucket.set(full)
		s.changes(1)
		before := k.verifier.Status().RestorableUpTo
		path := testutil.Must(filepath.Glob(filepath.Join(k.spool, "*.segment")))(s)[0]
		s.ok(os.Truncate(path, testutil.Must(os.Stat(path))(s).Size()-1))
		s.bucket.set(works)
		s.changes(2)
		if got := k.verifier.Status(); k.saves.Load() == 1 && got.RestorableUpTo.After(before) {
			s.Errorf("Status = %+v without a new snapshot, want no time after %v", got, before)
		}
		s.sleep(time.Minute)
		k.wants(operator.BackupVerified)
		s.ok(s.has(s.bucket, time.Now()))
	})
}

func TestDestroyedDomainKeyIsNoFailure(t *testing.T) {
	runSite(t, true, func(s *site, k *keeper) {
		s.changes(2)
		first := s.filesOf(".snapshot")
		for !s.destroyed {
			s.rotate()
		}
		s.ok(k.verify())
		got := k.wants(operator.BackupVerified).Destroyed
		if len(got) != 1 || got[0].DomainKeyVersion != 1 || !slices.Equal(got[0].Snapshots, first) || got[0].Segments < 2 {
			s.Errorf("Destroyed = %+v, want %q and its segments under version 1", got, first)
		}
	})
}

func TestOlderGenerationsAreCheckedInTurn(t *testing.T) {
	runSite(t, true, func(s *site, k *keeper) {
		s.newGeneration()
		s.newGeneration()
		oldest := s.filesOf(".snapshot")[0]
		s.bucket.store(s.filesOf(".segment")[2], nil)
		s.ok(k.verify())
		s.ok(k.verify())
		notes := strings.Join(k.wants(operator.BackupVerified).Notes, "\n")
		for _, want := range []string{"of 2 older generations", oldest + " does not restore", "lacks 1 of its segments"} {
			if !strings.Contains(notes, want) {
				s.Errorf("Notes = %s\nwant %q", notes, want)
			}
		}
	})
}

func TestSecondNodeLeavesNoHole(t *testing.T) {
	runSite(t, true, func(s *site, k *keeper) {
		s.changes(1)
		s.commit(&fsm.OperatorEvent{Name: "Join"})
		s.join("b", true)
		s.changes(1)
		s.ok(k.verify())
		if notes := k.wants(operator.BackupVerified).Notes; len(notes) > 0 {
			s.Errorf("Notes = %q, want none", notes)
		}
	})
}

// A rehearsal of an earlier release shipped into the target, and has the higher indexes.
func TestOtherClusterIsOnlyNoted(t *testing.T) {
	runSite(t, true, func(s *site, k *keeper) {
		for range 4 {
			s.changes(1)
			s.addForeign()
		}
		s.changes(1)
		s.ok(k.verify())
		want := "--cluster " + s.base.Region().ClusterID
		if notes := strings.Join(k.wants(operator.BackupVerified).Notes, "\n"); !strings.Contains(notes, want) {
			s.Errorf("Notes = %s\nwant %q", notes, want)
		}
	})
}

// Until the region ships again, such a rehearsal looks like its successor.
func TestNewerClusterIsHealed(t *testing.T) {
	runSite(t, false, func(s *site, k *keeper) {
		s.sleep(time.Second)
		h := region.BackupHeader(s.leader.State())
		h.ClusterID, h.CreatedAt = "other", s.Now().UnixMilli()
		h.Index += 1 << 32
		path := filepath.Join(s.TempDir(), "other.snapshot")
		writeHeader(s, path, h)
		s.bucket.store("other.snapshot", testutil.Must(os.ReadFile(path))(s))
		s.sleep(time.Second)
		k.fails("would take cluster other")
		s.ok(s.has(s.bucket, k.wants(operator.BackupVerified).RestorableUpTo))
	})
}

func TestSnapshotFromTheFutureDelaysNone(t *testing.T) {
	runSite(t, false, func(s *site, k *keeper) {
		k.halt()
		k.last.Taken = time.Now().AddDate(0, 0, 30)
		k.boot()
		s.sleep(snapshotEvery + time.Second)
		if k.saves.Load() != 3 {
			s.Errorf("%d snapshots, want one at each start and one after an hour", k.saves.Load())
		}
	})
}

func TestCursorFromTheFutureHidesNoBacklog(t *testing.T) {
	run(t, func(l *lab) {
		a := &member{lab: l, name: "a", spool: l.TempDir(), limit: 1 << 30}
		l.nodes = append(l.nodes, a)
		a.start() // its snapshot is never shipped
		a.kill()
		file := filepath.Join(a.spool, "cursor.json")
		var cursor map[string]any
		l.ok(json.Unmarshal(testutil.Must(os.ReadFile(file))(l), &cursor))
		cursor["since"] = time.Now().AddDate(0, 0, 30)
		l.ok(os.WriteFile(file, testutil.Must(json.Marshal(cursor))(l), 0o600))
		a.start()
		time.Sleep(5 * time.Minute)
		if got := a.shipper.Status(); got.Unshipped != 5*time.Minute {
			l.Errorf("Status = %+v, want five minutes unshipped", got)
		}
	})
}

// The times of segments from while region time was ahead cover nothing, and do not end --until.
func TestRegionTimeWasAhead(t *testing.T) {
	runSite(t, true, func(s *site, k *keeper) {
		s.jump()
		s.changes(2)
		s.jump()
		s.changes(2)
		want, until := s.leader.State(), time.Now()
		s.changes(2)
		got := testutil.Must(s.restore(s.bucket, until))(s)
		if got.State.Index() != want.Index() {
			s.Errorf("Replay(until) stops at index %d, want %d", got.State.Index(), want.Index())
		}
		for who, covered := range map[string]time.Time{"Replay": got.Covered, "the shipper": k.shipper.Status().Covered} {
			if age := time.Since(covered); age < 0 || age > settle {
				s.Errorf("%s covers %v at %v, want the last segment's time", who, covered, time.Now())
			}
		}
	})
}

// slowView is a region whose next read round can be held up just before it returns.
type slowView struct {
	*member
	hold chan chan struct{}
}

func (v slowView) View(ctx context.Context) (*fsm.State, error) {
	st, err := v.member.View(ctx)
	select {
	case release := <-v.hold:
		<-release
	default:
	}
	return st, err
}

func TestStopDuringAFlushLeavesNoGap(t *testing.T) {
	run(t, func(l *lab) {
		a := l.add("a")
		a.kill()
		a.shipper = continuous.Open(continuous.Config{Dir: a.spool, Limit: a.limit, Name: a.name, Ship: a.ship, Log: slog.New(slog.DiscardHandler)})
		options := fsm.Options{OnApply: a.shipper.Applied, Fatal: func(err error) { l.Error(err) }}
		a.machine = testutil.Must(fsm.Resume(l.first(), options))(l)
		view, release := slowView{a, make(chan chan struct{}, 1)}, make(chan struct{})
		ctx, stop := context.WithCancel(l.Context())
		a.shipper.Start(ctx, view, a.machine.State)
		synctest.Wait()

		view.hold <- release
		var both sync.WaitGroup
		both.Go(func() { _ = a.shipper.Flush(ctx) })
		synctest.Wait()
		l.change(1, 0)
		stop()
		both.Go(func() { _ = a.shipper.Close(l.Context()) })
		synctest.Wait()
		close(release)
		both.Wait()
		if got := a.shipper.Status(); got.Gaps > 0 || got.Unshipped > 0 {
			l.Errorf("Status = %+v, want all shipped without a gap", got)
		}
	})
}

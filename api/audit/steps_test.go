package audit

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

func equal[T any](t *testing.T, what string, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%s:\n got %+v\nwant %+v", what, got, want)
	}
}

// ends checks that err is want, which may be nil.
func ends(t *testing.T, what string, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Fatalf("%s: %v, want %v", what, err, want)
	}
}

// still is a log in fake time without background tasks, so that every call of the file system is the test's.
type still struct {
	*rig
	fs *faultFS
}

func withStill(t *testing.T, test func(t *testing.T, s still, l *Log)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		r, ffs := faultRig(t, func(c *Config) { c.Interval, c.fs.(*faultFS).room = time.Second, 1<<30 })
		l := r.log
		l.stop()
		l.cancel()
		l.tasks.Wait()
		l.signing.Wait()
		defer r.crash()
		if !l.Status().Reserves {
			t.Skip("the temporary directory's filesystem does not reserve")
		}
		ffs.reads = true
		test(t, still{r, ffs}, l)
	})
}

// refuse lets all calls of some kinds fail.
func (s still) refuse(err error, ops ...string) {
	s.fs.set(func(op, _ string, _ bool) error {
		if slices.Contains(ops, op) {
			return err
		}
		return nil
	})
}

// calls lists the calls of the file system that do causes. The nth fails, counted from 1.
func (s still) calls(n int, do func()) (list []string) {
	s.fs.set(func(op, _ string, after bool) error {
		if !after {
			if list = append(list, op); len(list) == n {
				return errDisk
			}
		}
		return nil
	})
	defer s.fs.set(nil)
	do()
	s.log.settling.Wait()
	return list
}

// next closes the open segment, and leaves its head waiting.
func (s still) next() {
	s.t.Helper()
	ends(s.t, "next segment", s.log.nextSegment(), nil)
	s.log.settling.Wait()
}

func (s still) sealed() {
	s.t.Helper()
	s.next()
	ends(s.t, "heads", s.log.handleHeads(s.t.Context()), nil)
}

func noPause() error { return nil }

// The order of calls is what makes a step survive a power cut. If one fails, that failure is told, and the step only cleans up.
func TestStepsEndAtTheirFirstFailure(t *testing.T) {
	first := segmentName(1, time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC))
	for _, c := range []struct {
		name   string
		before func(still)
		do     func(l *Log) error
		calls  string // a>b: b follows the failure of a; a!: it ends the log; a~: only Status tells; a?: there is another way
	}{
		{"small file", nil, func(l *Log) error { return writeFile(l.fs, "f", []byte("x")) }, "remove create write>remove sync>remove rename syncdir"},
		{"torn tail", nil, func(l *Log) error { return l.cutTail(first, l.seg.f, l.at.off, scanned{}) }, "remove create readat>syncdir write>syncdir sync>syncdir syncdir truncate"},
		{"no tail", nil, func(l *Log) error { return l.cutTail(first, l.seg.f, l.at.off, scanned{good: l.at}) }, ""},
		{"rotation", nil, (*Log).nextSegment, "sync! stat! rename! syncdir! truncate~"},
		{"end", nil, (*Log).closeSegment, "sync! truncate~"},
		{"end without records", still.next, (*Log).closeSegment, ""},
		{"sync", nil, func(l *Log) error { return errors.Join(l.Sync(context.Background()), l.Sync(context.Background())) }, "sync!"},
		{"nothing to write", nil, (*Log).flush, ""},
		{"spare", still.next, func(l *Log) error { l.provide(); return l.space.state().err }, "open? remove free create reserve>remove syncdir>remove"},
		{"spare is there", nil, func(l *Log) error { l.provide(); return nil }, ""},
		{"old spare", func(s still) { s.log.space.close() }, func(l *Log) error { l.fillSpare(time.Now()); return l.space.err }, "open? id? reserve?"},
		{"measuring", nil, func(l *Log) error { l.measure(); return nil }, "free~"},
		{"inspection", func(s still) { s.log.inspect() }, func(l *Log) error { l.inspect(); return nil }, "id? stat~ readat? readat?"},
		{"first inspection", nil, func(l *Log) error { l.inspect(); return nil }, "id? stat~ readat?"},
		{"inspection without records", still.next, func(l *Log) error { l.inspect(); return nil }, "id? stat~"},
		{"index", nil, func(l *Log) error { return l.makeIndex(first, noPause) }, "open id readat remove create write>remove sync>remove rename syncdir"},
		{"compression", still.next, func(l *Log) error { return l.compress(first, noPause) },
			"open id remove create readat>remove write>remove write>remove sync>remove id>remove " + strings.Repeat("readat>remove ", 6) + "rename syncdir remove>syncdir syncdir"},
		{"retention", still.sealed, func(l *Log) error {
			l.cfg.KeepFor, l.cfg.Now = 1, func() time.Time { return testTime.Add(time.Hour) }
			return l.keepUp(context.Background())
		},
			"names stat read write! sync! remove remove remove remove remove syncdir"},
		{"upkeep is done", func(s still) {
			s.sealed()
			s.log.cfg.Compress = true
			ends(s.t, "upkeep", s.log.keepUp(s.t.Context()), nil)
		},
			func(l *Log) error { return l.keepUp(context.Background()) }, "names"},
		{"recovery of the open segment", func(s still) { s.log.seg.f.close() }, recoverAgain, "names open id readat sync reserve~"},
		{"recovery by a head", func(s still) { s.sealed(); s.log.seg.f.close() }, recoverAgain, "names read open id sync reserve~"},
		{"recovery of a compressed segment", func(s still) { s.next(); s.log.seg.f.close(); packSegment(s.t, s.segments()[0]) }, recoverAgain,
			"names open open open id readat readat readat readat readat open id sync reserve~"},
	} {
		steps := strings.Fields(c.calls)
		var all []string
		for _, step := range steps {
			op, _, _ := strings.Cut(strings.TrimRight(step, "!~?-"), ">")
			all = append(all, op)
		}
		for n, step := range append([]string{""}, steps...) {
			withStill(t, func(t *testing.T, s still, l *Log) {
				if s.append(numbered(1)); c.before != nil {
					c.before(s)
				}
				var err error
				got := s.calls(n, func() { err = c.do(l) })
				what, want, wantErr := fmt.Sprint(c.name, ", call ", n), slices.Clone(all[:n]), errDisk
				switch _, cleanup, _ := strings.Cut(step, ">"); {
				case n == 0:
					want, wantErr = all, nil
				case cleanup != "":
					want = append(want, cleanup)
				case strings.HasSuffix(step, "?"):
					want, wantErr = got, nil
				case strings.HasSuffix(step, "~"):
					wantErr = nil
				}
				equal(t, what, got, want)
				ends(t, what, err, wantErr)
				st, fatal := l.Status(), strings.HasSuffix(step, "!")
				equal(t, what+": fatal", errors.Is(err, ErrFailed), fatal)
				if strings.ContainsAny(step, "!~") && (!strings.Contains(st.LastError, errDisk.Error()) || !st.LastErrorTime.Equal(l.cfg.Now())) ||
					st.Free != 1<<30 || c.name != "spare" && (st.Level == Red) != fatal {
					t.Errorf("%s: %+v", what, st)
				}
			})
		}
	}
}

func recoverAgain(l *Log) error {
	l.seg, l.number, l.at = nil, 0, place{}
	return l.recover()
}

func TestStatusFollowsTheLog(t *testing.T) {
	withStill(t, func(t *testing.T, s still, l *Log) {
		want := Status{Free: 1 << 30, Total: 1 << 30, Reserves: true, SpareReady: true, SegmentLeft: 64 << 10, CommittedLeft: 80 << 10, Segment: 1}
		equal(t, "new", l.Status(), want)
		s.append(numbered(1), numbered(2))
		time.Sleep(time.Second)
		s.commit(7, numbered(3))
		time.Sleep(time.Second)
		size := int64(len(s.readAll(s.segments()[0])))
		want.SegmentLeft, want.CommittedLeft, want.Bytes = 64<<10-size, 80<<10-size, uint64(size)
		want.Records, want.Writes, want.LastSeq, want.LastIndex, want.SyncLag = 3, 2, 3, 7, 2*time.Second
		equal(t, "written", l.Status(), want)
		ends(t, "sync", l.Sync(t.Context()), nil)
		time.Sleep(time.Second)
		want.Syncs, want.SyncLag = 1, 0
		equal(t, "synced", l.Status(), want)

		s.refuse(syscall.EDQUOT, "rename")
		_, err := l.Rotate(t.Context())
		ends(t, "no room for a name", err, ErrNoSpace)
		want.Syncs++
		equal(t, "the spare is kept", l.Status(), want)
		equal(t, "the spare is taken", l.space.taken, false)
		s.fs.set(nil)
		s.next()
		want.Syncs, want.Segment, want.SegmentLeft, want.CommittedLeft, want.SpareReady, want.PendingHeads = 3, 2, 64<<10, 80<<10, false, 1
		equal(t, "rotated", l.Status(), want)
		ends(t, "too large", l.AppendCommitted(8, needing(64<<10+1)), ErrTooLarge)
		want.Refused++
		equal(t, "refused", l.Status(), want)
	})
}

// needing is a record for which the log wants so many bytes.
func needing(n int64) []byte {
	return []byte(`{"a":"` + strings.Repeat("x", int(n)-trailerMax-8) + `"}`)
}

func TestRoomIsUsedToTheLastByte(t *testing.T) {
	withStill(t, func(t *testing.T, s still, l *Log) {
		s.append(numbered(1))
		s.append(needing(l.Status().SegmentLeft))
		equal(t, "segment", l.Status().Segment, 1)
		s.append(needing(l.cfg.SegmentSize))
		l.settling.Wait()
		l.cfg.KeepFree = 1<<30 - 80<<10 + 1
		l.provide()
		failed := l.Status()
		time.Sleep(time.Second)
		l.provide()
		equal(t, "a lasting failure keeps its time", l.Status(), func() Status { failed.SyncLag += time.Second; return failed }())
		equal(t, "last error", failed.LastError, l.space.err.Error())
		err := l.AppendCommitted(1, needing(failed.CommittedLeft+1))
		ends(t, "beyond the reserve", err, ErrReserveExhausted)
		equal(t, "last error", l.Status().LastError, err.Error())
		s.commit(1, needing(failed.CommittedLeft))
		equal(t, "refusing", l.Status().Refusing, true)

		l.cfg.KeepFree--
		time.Sleep(retryReserve - 1)
		ends(t, "before the next attempt", l.Append(t.Context(), numbered(2)), ErrNoSpace)
		time.Sleep(time.Nanosecond)
		s.append(numbered(2))
		equal(t, "with space", l.Status().Reasons, nil)
	})
}

func TestFullVolumeWithoutReservations(t *testing.T) {
	withStill(t, func(t *testing.T, s still, l *Log) {
		l.space.close()
		s.refuse(errNoReserve, "reserve")
		_, err := l.oldSpare(1)
		ends(t, "an old spare proves no space", err, errNoReserve)
		l.fillSpare(time.Now())
		equal(t, "reserves", l.Status().Reserves, false)
		s.next()
		equal(t, "heads of an empty segment", l.Status().PendingHeads, 0)
		s.refuse(syscall.ENOSPC, "write")
		ends(t, "committed", l.AppendCommitted(1, numbered(1)), ErrReserveExhausted)
		equal(t, "the reserve is named", errors.Is(l.Append(t.Context(), numbered(1)), ErrReserveExhausted), false)
		equal(t, "refusing", l.Status().Refusing, true)
		s.fs.set(nil)
		s.append(numbered(1))
		equal(t, "refusing", l.Status().Refusing, false)

		ends(t, "writing", os.WriteFile(filepath.Join(s.dir, spareName), []byte("x"), 0o600), nil)
		l.provide()
		equal(t, "a spare with contents is replaced", len(s.readAll(filepath.Join(s.dir, spareName))), 0)
		s.refuse(syscall.ENOSPC, "write", "truncate")
		ends(t, "a write that cannot be undone", l.Append(t.Context(), numbered(2)), ErrFailed)
	})
}

func TestEndedLogLeavesItsFilesAlone(t *testing.T) {
	for _, end := range []error{ErrFailed, ErrClosed} {
		withStill(t, func(t *testing.T, s still, l *Log) {
			s.commit(1, numbered(1))
			if l.closed = end == ErrClosed; !l.closed {
				ends(t, "failure", l.die(errDisk), errDisk)
			}
			time.Sleep(l.cfg.SegmentAge)
			equal(t, "calls", s.calls(0, func() {
				_, err := l.Rotate(t.Context())
				for i, err := range []error{err, l.Append(t.Context(), numbered(2)), l.AppendCommitted(1, numbered(1)), l.AppendCommitted(2, numbered(2))} {
					ends(t, fmt.Sprint("call ", i), err, end)
				}
				if l.rotateOld(); !l.closed {
					ends(t, "sync", l.Sync(t.Context()), end)
					equal(t, "checkpoint", l.checkpoint(0), 0)
				}
			}), nil)
			ends(t, "removing", os.Remove(s.segments()[0]), nil)
			l.inspect()
			equal(t, "lost", l.seg.lost, false)
			equal(t, "closing fails", l.closeSegment() != nil, !l.closed)
			l.begin()
			equal(t, "segments", s.segments(), nil)
		})
	}
}

func TestLostSegmentOnAFullVolume(t *testing.T) {
	withStill(t, func(t *testing.T, s still, l *Log) {
		s.append(numbered(1))
		ends(t, "removing", os.Remove(s.segments()[0]), nil)
		s.refuse(syscall.ENOSPC, "rename")
		l.inspect()
		equal(t, "told", strings.HasPrefix(l.Status().LastError, "leaving the lost audit segment"), true)
		equal(t, "it is found once", s.calls(0, l.inspect), nil)
	})
}

func TestKeeperBeginsAndEndsSegmentsOnTime(t *testing.T) {
	withStill(t, func(t *testing.T, s still, l *Log) {
		s.append(numbered(1))
		ends(t, "closing", l.closeSegment(), nil)
		l.settling.Wait()
		equal(t, "syncs", l.Status().Syncs, 1)
		equal(t, "calls without a segment", s.calls(0, func() {
			l.inspect()
			_, err := l.Rotate(t.Context())
			ends(t, "nothing to do", errors.Join(err, l.Sync(t.Context()), l.closeSegment()), nil)
			equal(t, "checkpoint", l.checkpoint(0), 0)
			equal(t, "room", l.fits(1, true), false)
		}), nil)
		s.fs.room, l.cfg.SegmentAge, l.cfg.CheckpointEvery = 1<<29, 5*time.Second, 3*time.Second
		go l.keeperTask(t.Context())
		var got []string
		for second := 1; second <= 9; second++ {
			time.Sleep(time.Second)
			synctest.Wait()
			got = append(got, fmt.Sprint(l.Status().Segment, l.heads.checkpoint() != nil))
			if second >= 2 && second < 7 {
				s.append(numbered(second))
			}
		}
		equal(t, "segment and checkpoint", strings.Join(got, ","), "2 false,2 false,2 true,2 false,2 false,2 true,3 false,3 false,3 false")
		equal(t, "free", l.Status().Free, 1<<29)
	})
}

func TestHeadsTakeEachStepOnce(t *testing.T) {
	withStill(t, func(t *testing.T, s still, l *Log) {
		var told []uint64
		var away error
		l.cfg.OnHead = func(_ context.Context, h Head) error { told = append(told, h.Segment); return away }
		round := func(what string, want error, signatures int, announced ...uint64) {
			t.Helper()
			told, s.signer.n = nil, 0
			ends(t, what, l.handleHeads(t.Context()), want)
			equal(t, what, fmt.Sprint(s.signer.n, told), fmt.Sprint(signatures, announced))
		}
		for i := range 2 {
			s.append(numbered(i))
			s.next()
		}
		s.append(numbered(2))
		l.checkpoint(0)
		away = errors.New("away")
		round("no head overtakes another", away, 1, 1)
		equal(t, "closed while its head waits", s.calls(0, func() { ends(t, "upkeep", l.keepUp(t.Context()), nil) }), []string{"names"})
		away = nil
		s.refuse(errDisk, "create")
		round("a full volume holds up nothing", errDisk, 2, 1, 2, 3)
		equal(t, "waiting", l.Status().PendingHeads, 1)
		equal(t, "upkeep is woken", len(l.upkeep.wake), 1)
		s.fs.set(nil)
		round("only the file is missing", nil, 0)
		l.checkpoint(0)
		s.signer.setFail(errDisk)
		round("an unsigned checkpoint", errDisk, 1)
		s.signer.setFail(nil)
		round("the checkpoint again", nil, 1, 3)
		round("nothing is left", nil, 0)
	})
}

func TestHeadsAreRetriedLessAndLessOften(t *testing.T) {
	withStill(t, func(t *testing.T, s still, l *Log) {
		began, attempts := time.Now(), make(chan int, 20)
		l.cfg.OnHead = func(context.Context, Head) error {
			if attempts <- int(time.Since(began).Seconds()); len(attempts) == 9 {
				return nil
			}
			return errDisk
		}
		go l.headTask(t.Context())
		for _, wait := range []time.Duration{200 * time.Second, 4 * time.Second} {
			synctest.Wait()
			l.heads.check(Head{})
			time.Sleep(wait)
		}
		var got []int
		for len(attempts) > 0 {
			got = append(got, <-attempts)
		}
		equal(t, "seconds", got, []int{0, 1, 3, 7, 15, 31, 63, 123, 183, 200, 201, 203})
		equal(t, "told", strings.HasPrefix(l.Status().LastError, "signing and announcing"), true)
	})
}

func TestRetentionAtItsBounds(t *testing.T) {
	withStill(t, func(t *testing.T, s still, l *Log) {
		for i := range 3 {
			s.append(numbered(i))
			s.sealed()
		}
		names, err := l.fs.names()
		ends(t, "listing", err, nil)
		size := int64(len(s.readAll(s.segments()[0])))
		l.cfg.Now = func() time.Time { return testTime.Add(10 * time.Second) }
		check := func(size int64, seconds time.Duration, hold uint64, want string) {
			t.Helper()
			l.cfg.KeepSize, l.cfg.KeepFor, l.cfg.Hold = size, seconds*time.Second, func() uint64 { return hold }
			n, reason, err := l.outlived(l.closedSlots(list(names).slots))
			ends(t, want, err, nil)
			equal(t, "removed", fmt.Sprint(n, reason), want)
		}
		check(3*size, 0, 9, "0")
		check(3*size-1, 0, 9, "1size")
		check(0, 10, 9, "0")
		check(0, 9, 9, "1age")
		check(2*size, 8, 9, "2size")
		check(0, 1, 3, "2age")
		ends(t, "writing", os.WriteFile(s.files(headSuffix)[1], nil, 0o600), nil)
		check(0, 1, 9, "1age")
	})
}

func TestIndexesAreCheckedDaily(t *testing.T) {
	withStill(t, func(t *testing.T, s still, l *Log) {
		s.append(numbered(1))
		s.sealed()
		ends(t, "upkeep", l.keepUp(t.Context()), nil)
		path := s.files(indexSuffix)[0]
		good := s.readAll(path)
		for _, size := range []int{0, len(good) - 1} {
			ends(t, "cutting", os.Truncate(path, int64(size)), nil)
			for _, want := range []int{size, len(good)} {
				time.Sleep(indexCheckEvery / 2)
				ends(t, "upkeep", l.keepUp(t.Context()), nil)
				equal(t, "size of the index", len(s.readAll(path)), want)
			}
		}
		s.refuse(errDisk, "names")
		go l.upkeepTask(t.Context())
		synctest.Wait()
		equal(t, "told", l.Status().LastError, "maintaining closed audit segments: "+errDisk.Error())
	})
}

func TestQueueOfAStalledDisk(t *testing.T) {
	withStill(t, func(t *testing.T, s still, l *Log) {
		l.draining = true
		rec := numbered(1)
		b, _ := l.enqueue([][]byte{rec})
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		ends(t, "a full queue", l.append(ctx, [][]byte{rec}, maxQueued-len(rec)+1), ErrBusy)
		ends(t, "the last room", l.append(ctx, [][]byte{rec}, maxQueued-len(rec)), context.DeadlineExceeded)
		l.enqueue([][]byte{needing(l.cfg.SegmentSize + 1)})
		l.enqueue([][]byte{rec})
		writes := 0
		s.fs.set(func(string, string, bool) error {
			if writes++; writes > 2 { // asked before and after the first write
				return errDisk
			}
			return nil
		})
		l.writeBatch(l.take())
		for i, want := range []error{nil, nil, ErrTooLarge, ErrFailed} {
			ends(t, fmt.Sprint("group ", i), b.failed[i], want)
		}
		equal(t, "records", len(s.lines()), 1)
	})
}

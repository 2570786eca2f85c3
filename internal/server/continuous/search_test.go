package continuous_test

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trentkms/trent/cluster/backup"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/server/continuous"
	"github.com/trentkms/trent/internal/testing/testutil"
	"github.com/trentkms/trent/region"
)

// TestSearch has four generations of ten changes, a second apart, and looks for spans of them.
func TestSearch(t *testing.T) {
	run(t, func(l *lab) {
		m := l.add("a")
		l.add("b")
		snapshots := filepath.Join(l.target, "search")
		if err := os.Mkdir(snapshots, 0o700); err != nil {
			l.Fatal(err)
		}
		var states []*fsm.State
		for i := range 40 {
			l.change(1, time.Second)
			st := m.machine.State()
			states = append(states, st)
			if i%10 == 0 {
				to := testutil.Must(os.Create(filepath.Join(snapshots, fmt.Sprint(i, ".snapshot"))))(l)
				write := func(w io.Writer) error { return fsm.WriteSnapshot(w, st) }
				if err := errors.Join(m.SealBackup(l.Context(), to, region.BackupHeader(st), nil, write), to.Close()); err != nil {
					l.Fatal(err)
				}
			}
		}
		time.Sleep(2 * continuous.Every)

		var segments int
		var failure error
		search := func(s continuous.Search, first, last int) string {
			segments = 0
			s.Catalog = catalogOf(l, l.target)
			s.Open = func(_ *backup.DomainKey, f *backup.File) ([]byte, error) {
				if f.Header.Segment != nil {
					segments++
				}
				if failure != nil {
					return nil, failure
				}
				return fileKey(f.SealedKey())
			}
			found, err := s.Last(l.Context(), s.Catalog.Clusters[0], func(st *fsm.State) bool {
				return st.Index() >= states[first].Index() && st.Index() <= states[last].Index()
			})
			s.End()
			if found == nil {
				return fmt.Sprintf("none, %d notes, %v", len(s.Notes), err)
			}
			return fmt.Sprintf("change %d, %d notes", (found.Index()-states[0].Index())/2, len(s.Notes))
		}
		check := func(what, got, want string) {
			l.Helper()
			if got != want {
				l.Errorf("Last(%s) = %s, want %s", what, got, want)
			}
		}
		long := continuous.Search{Lasts: time.Minute}
		for _, last := range []int{0, 3, 9, 10, 11, 29, 33, 39} {
			check("up to a change", search(long, 0, last), fmt.Sprintf("change %d, 0 notes", last))
		}
		check("a short span", search(long, 12, 13), "none, 0 notes, <nil>")
		few := segments
		check("a short span that may lie between snapshots", search(continuous.Search{}, 12, 13), "change 13, 0 notes")
		if few >= segments {
			l.Errorf("Last read %d segments with a long Lasts and %d without, want fewer with it", few, segments)
		}
		check("until", search(continuous.Search{Until: time.UnixMilli(states[17].Now())}, 0, 39), "change 16, 0 notes")

		// Whoever waits for the turn gets it after one generation, and never while a state is in use.
		turn, looks := continuous.NewTurn(), 0
		var looksBefore []int
		taking := continuous.Search{Catalog: catalogOf(l, l.target), Turn: turn, Lasts: time.Minute}
		taking.Open = func(_ *backup.DomainKey, f *backup.File) ([]byte, error) {
			if f.Header.Segment == nil {
				looks++
				go func() {
					defer testutil.Must(turn.Take(l.Context()))(l)()
					looksBefore = append(looksBefore, looks)
				}()
				synctest.Wait()
			}
			return fileKey(f.SealedKey())
		}
		early := func(st *fsm.State) bool { return st.Index() <= states[25].Index() }
		testutil.Must(taking.Last(l.Context(), taking.Catalog.Clusters[0], early))(l)
		synctest.Wait()
		check("the turns of others before End", fmt.Sprint(looksBefore), "[1]")
		taking.End()
		synctest.Wait()
		check("the turns of others after End", fmt.Sprint(looksBefore), "[1 2]")

		if err := os.Truncate(filepath.Join(snapshots, "10.snapshot"), 1000); err != nil {
			l.Fatal(err)
		}
		check("past a damaged snapshot", search(long, 0, 15), "change 15, 1 notes")
		for _, f := range catalogOf(l, l.target).Clusters[0].Segments {
			if f.Index > states[20].Index() && f.Index <= states[29].Index() {
				_ = os.Remove(f.Path)
			}
		}
		check("before a hole", search(long, 0, 25), "change 20, 1 notes")
		failure = continuous.ErrUnopened
		check("without the HSM", search(long, 0, 39), "none, 0 notes, "+failure.Error())
	})
}

package simulate

import (
	"context"
	"encoding/base64"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/hsm/hsmtest"
	"github.com/trentkms/trent/internal/testing/alerttest"
)

// scrape lets Prometheus scrape all machines while f runs.
func (w *world) scrape(s *alerttest.Scrapes, f func()) {
	var targets []alerttest.Target
	var machines []*machine
	for _, l := range w.lives {
		for _, m := range l.region.machines {
			machines, targets = append(machines, m), append(targets, alerttest.Target{Region: l.region.name, Instance: m.name})
		}
	}
	ended := make(chan struct{})
	var scraper sync.WaitGroup
	scraper.Go(func() {
		for {
			for i, m := range machines {
				targets[i].Metrics = nil
				if n := m.up(); n != nil {
					targets[i].Metrics = n.Metrics()
				}
			}
			s.Scrape(w.t, targets...)
			select {
			case <-time.After(alerttest.Every):
			case <-ended:
				return
			}
		}
	})
	f()
	close(ended)
	scraper.Wait()
}

// inWorld runs f in virtual time, and stops all nodes afterwards.
func inWorld(t *testing.T, f func(*world)) {
	dir := t.TempDir()
	var w *world
	bubble(t, func() bool { return slices.ContainsFunc(w.lives, func(l *life) bool { return l.region.stuck.Load() }) }, func(t *testing.T) {
		w = newWorld(t, 1, dir, nil)
		defer w.end()
		f(w)
		for _, a := range w.anomalies {
			t.Error(a)
		}
	})
}

// TestAlerts puts a region through what it must tolerate: nodes that are killed or cut off for seconds, slow disks, wrong clocks. None of the
// rules in deploy/prometheus may raise an alert, except those on keys that are about to be deleted and on material that expires: people do both here.
func TestAlerts(t *testing.T) {
	s := alerttest.New(t)
	inWorld(t, func(w *world) {
		w.mild = true
		l := w.newLife(rand.New(rand.NewPCG(1, 1)), 1, 3, "us-east-1")
		first := l.region.machines[0]
		first.stop()
		first.cfg.Backup.Interval = time.Hour
		first.boot()
		w.settle()
		w.scrape(s, func() {
			for i := range 10 {
				w.round(uint64(i), 10*time.Second)
				time.Sleep(150 * time.Second)
			}
		})
	})
	s.WantFired(t, "TrentKeyPendingDeletionUsed", "TrentMaterialExpires")
}

// repeat calls f once a second.
func repeat(long time.Duration, f func()) {
	for began := time.Now(); time.Since(began) < long; time.Sleep(time.Second) {
		f()
	}
}

// A single use of a key that is pending deletion fires, whenever it comes. A client's bad input is
// no fault of the HSM.
func TestAlertsOfAFreshNode(t *testing.T) {
	idle, before, after := alerttest.New(t), alerttest.New(t), alerttest.New(t)
	inWorld(t, func(w *world) {
		r := rand.New(rand.NewPCG(1, 1))
		l := w.newLife(r, 1, 1, "us-east-1")
		m, root := l.region.machines[0], l.region.root
		for _, k := range l.keys { // whose material may expire
			call(m.up(), root, "DeleteImportedKeyMaterial", object{"KeyId": k.id})
		}
		doomed, rsa := l.createKeyOf(r, kinds[0]), l.createKeyOf(r, kinds[8])
		call(m.up(), root, "ScheduleKeyDeletion", object{"KeyId": doomed.id})
		use := func() { call(m.up(), root, "Encrypt", object{"KeyId": doomed.id, "Plaintext": historyText}) }
		garbage := rsa.kind.request(rsa.id, "Decrypt", "", sealed{blob: base64.StdEncoding.EncodeToString(make([]byte, 256))}, nil)
		w.scrape(idle, func() { time.Sleep(time.Minute) })
		w.scrape(after, func() {
			repeat(5*time.Minute, func() { call(m.up(), root, "Decrypt", garbage) })
			use()
			time.Sleep(time.Minute)
		})
		w.scrape(before, func() { time.Sleep(time.Minute) })
	})
	idle.WantFired(t)
	// The counter is there at 0, or a use after a restart would look like the one before it.
	idle.WantRead(t, func(alert string) bool { return alert == "TrentKeyPendingDeletionUsed" })
	before.WantFired(t, "TrentKeyPendingDeletionUsed")
	after.WantFired(t, "TrentKeyPendingDeletionUsed")
}

// Much goes wrong in two regions, from their first scrape on.
func TestAlertsOfFaults(t *testing.T) {
	s := alerttest.New(t)
	inWorld(t, func(w *world) {
		r := rand.New(rand.NewPCG(1, 1))
		l, other := w.newLife(r, 1, 3, "us-east-1"), w.newLife(r, 2, 1, "eu-west-2")
		first, lagging, failing := l.region.machines[0], l.region.machines[1], l.region.machines[2]
		root := l.region.root
		failing.stop()
		failing.cfg.Limits.QuotaProfile = "aws"
		if err := failing.cfg.Complete(failing.cfg.DataDir); err != nil {
			t.Error(err)
		}
		failing.begin(context.Background())
		l.addStandbys(1)
		w.federate(l, other)
		shared := l.createKeyOf(r, kinds[0])
		for shared.shared == nil {
			shared = l.createKeyOf(r, kinds[0])
		}
		expiring := l.createKeyOf(r, kinds[1])
		for time.Until(expiring.until.now()) > 10*24*time.Hour {
			l.bring(r, expiring)
		}
		w.scrape(s, func() {
			l.linkSites(false)
			w.replicateTo(shared, l, other)
			call(first.up(), root, "RotateKeyOnDemand", object{"KeyId": shared.id})
			time.Sleep(time.Minute)

			w.part(false)
			l.cut(lagging, true, true, false)
			time.Sleep(5 * time.Second)
			call(first.up(), root, "RotateKeyOnDemand", object{"KeyId": shared.id})
			flood(t, first)
			failing.hsm.Inject(hsmtest.Fault{})
			time.Sleep(time.Minute)
			metas, _ := filepath.Glob(filepath.Join(first.cfg.DataDir, "raft", "snapshots", "*", "meta.json"))
			for _, path := range metas {
				if err := os.Truncate(path, 10); err != nil {
					t.Error(err)
				}
			}
			repeat(7*time.Minute, func() { call(failing.up(), root, "Encrypt", object{"KeyId": shared.id, "Plaintext": historyText}) })
			failing.hsm.Heal()

			if _, err := first.up().Regions().ForgetRegion(context.Background(), other.region.name, false, true); err != nil {
				t.Errorf("ForgetRegion: %v", err)
			}
			time.Sleep(30 * time.Second)
			failing.kill()
			time.Sleep(3 * time.Minute)
		})
	})
	s.WantFired(t, "TrentNodeDown", "TrentNoLeader", "TrentNodeLags", "TrentErrors", "TrentHSMFails", "TrentVoterUnreachable",
		"TrentRaftSnapshotDamaged", "TrentMaterialExpires", "TrentRegionUnreachable", "TrentRegionBehind", "TrentChangesUntaken",
		"TrentBackupSilent", "TrentStandbyLags")
	s.WantRead(t, func(alert string) bool { return !alerttest.NeedsMachine(alert) })
}

// flood writes more entries than a log keeps behind a snapshot.
func flood(t *testing.T, m *machine) {
	var writers sync.WaitGroup
	for range 104 {
		writers.Go(func() {
			for range 100 {
				if _, err := m.up().Cluster().Propose(context.Background(), fsm.Command{Attempt: 1, Body: &fsm.TermStart{Node: "filler"}}); err != nil {
					t.Errorf("Propose: %v", err)
					return
				}
			}
		})
	}
	writers.Wait()
}

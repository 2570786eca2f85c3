package region

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/hsm/xks"
	"github.com/trentkms/trent/region/arn"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/shape"
)

// checkExternalMetadata checks that an external key can be used for a KMS key.
func checkExternalMetadata(m *xks.KeyMetadata) error {
	refuse := func(format string, a ...any) error {
		return fault.New(fault.XksKeyInvalidConfigurationException, format, a...)
	}
	switch {
	case m.KeySpec != xks.AES256:
		return refuse("The external key has the key spec %q. It must be a 256-bit AES key (%s).", m.KeySpec, xks.AES256)
	case !slices.Contains(m.KeyUsage, xks.UsageEncrypt) || !slices.Contains(m.KeyUsage, xks.UsageDecrypt):
		return refuse("The external key has the key usage %q. It must allow %s and %s.", m.KeyUsage, xks.UsageEncrypt, xks.UsageDecrypt)
	case m.KeyStatus != xks.Enabled:
		return refuse("The external key has the status %s. It must be %s.", m.KeyStatus, xks.Enabled)
	}
	return nil
}

// Pace of the work on key stores.
const (
	storesEvery = 2 * time.Second        // while nothing is under way
	storesSoon  = 200 * time.Millisecond // while a store is being disconnected
	// storeHealthEvery is how often the proxy of a connected store is asked for its health.
	storeHealthEvery = 5 * time.Minute
	// storesAtOnce is how many proxies are asked at one time.
	storesAtOnce = 16
)

// TendKeyStores connects and disconnects the custom key stores that wait for it, looks after the health of those that are connected, and removes
// what deleted keys have left in HSM clusters, until ctx ends. Only the leader runs it: the next leader continues what one leaves
// unfinished.
func (s *Service) TendKeyStores(ctx context.Context) {
	w := storeWork{s: s, asked: make(map[string]time.Time), jobs: make(map[string]*storeJob)}
	defer w.end()
	for {
		wait := storesEvery
		if w.pass(ctx) {
			wait = storesSoon
		}
		select {
		case <-ctx.Done():
			return
		case <-s.storesChanged:
		case <-time.After(wait):
		}
	}
}

// storeWork is a leader's work on key stores.
type storeWork struct {
	s *Service
	// asked has when each proxy was last asked for its health.
	asked map[string]time.Time
	// jobs are what is under way in HSM clusters, which may take long, by store or deleted key.
	jobs map[string]*storeJob
}

// storeJob is work in an HSM cluster for which other work does not wait.
type storeJob struct {
	cancel context.CancelFunc
	done   chan struct{}
}

func (j *storeJob) ended() bool {
	select {
	case <-j.done:
		return true
	default:
		return false
	}
}

// begin starts a job, unless one of that name runs or too many do.
func (w *storeWork) begin(ctx context.Context, name string, work func(ctx context.Context)) {
	if w.jobs[name] != nil || len(w.jobs) >= storesAtOnce {
		return
	}
	ctx, cancel := context.WithCancel(ctx)
	j := &storeJob{cancel: cancel, done: make(chan struct{})}
	w.jobs[name] = j
	go func() {
		defer close(j.done)
		defer cancel()
		work(ctx)
	}()
}

// end stops all jobs and waits for them.
func (w *storeWork) end() {
	for _, j := range w.jobs {
		j.cancel()
		<-j.done
	}
}

// pass does what is due and reports whether more will be soon.
func (w *storeWork) pass(ctx context.Context) (soon bool) {
	s := w.s
	for name, j := range w.jobs {
		if j.ended() {
			delete(w.jobs, name)
		}
	}
	st, err := s.View(ctx)
	if err != nil || st.Region() == nil {
		return false
	}
	var busy sync.WaitGroup
	defer busy.Wait()
	places := make(chan struct{}, storesAtOnce)
	begin := func(work func()) {
		places <- struct{}{}
		busy.Go(func() { defer func() { <-places }(); work() })
	}
	now := s.Now()
	for row := range st.AllKeyStores() {
		job := w.jobs[row.ID]
		switch row.Connection {
		case fsm.StoreConnecting:
			if row.Cluster != nil {
				w.begin(ctx, row.ID, func(ctx context.Context) { s.connectStore(ctx, st, row) })
				continue
			}
			begin(func() { s.connectStore(ctx, st, row) })
		case fsm.StoreDisconnecting:
			if job != nil { // the attempt to connect it
				job.cancel()
			} else if now.Sub(Millis(row.Since)) >= storeSettles {
				begin(func() { s.settleStore(ctx, row, fsm.StoreDisconnected, "") })
			}
			soon = true
		case fsm.StoreConnected:
			if last := w.asked[row.ID]; row.External != nil && now.Sub(last) >= storeHealthEvery {
				w.asked[row.ID] = now
				begin(func() { _ = s.askStore(ctx, st, row, "KmsHealthCheck") })
			}
		}
	}
	for b := range st.BackingKeys() {
		w.begin(ctx, b.KeyID, func(ctx context.Context) {
			if err := s.removeBacking(ctx, st, b); err != nil && ctx.Err() == nil {
				s.log.Warn("the remains of a deleted key in an HSM cluster could not be removed yet", "key", b.KeyID, "error", err)
			}
		})
	}
	return soon
}

// askStore asks a store's proxy for its health.
func (s *Service) askStore(ctx context.Context, st *fsm.State, row *fsm.KeyStore, operation string) error {
	if err := s.checkRoute(row); err != nil {
		return err
	}
	p, err := s.proxy(ctx, st, row)
	if err != nil {
		return err
	}
	var id [16]byte
	if err := s.cfg.HSM.Random(ctx, id[:]); err != nil {
		return err
	}
	_, err = s.cfg.ExternalStores.Health(ctx, p, &xks.RequestMetadata{KMSOperation: operation, KMSRequestID: arn.NewKeyID(id, false)})
	return err
}

// connectStore makes one attempt to connect.
func (s *Service) connectStore(ctx context.Context, st *fsm.State, row *fsm.KeyStore) {
	var err error
	why := connectionError
	if row.Cluster != nil {
		if err = s.connectCluster(ctx, st, row); err == nil {
			return // the job has settled it
		}
		if f, ok := errors.AsType[connectFailure](err); ok {
			row = f.row
		}
		why = clusterConnectionError
	} else {
		err = s.askStore(ctx, st, row, "ConnectCustomKeyStore")
	}
	switch {
	case ctx.Err() != nil: // the next leader tries again
	case err == nil:
		s.settleStore(ctx, row, fsm.StoreConnected, "")
	default:
		s.log.Warn("a custom key store could not be connected", "account", row.Account, "store", row.ID, "error", err)
		s.settleStore(ctx, row, fsm.StoreFailed, why(err))
	}
}

// settleStore proposes how a connection or disconnection has ended. A refusal means that somebody has changed the store meanwhile.
func (s *Service) settleStore(ctx context.Context, row *fsm.KeyStore, to fsm.Connection, why shape.ConnectionErrorCodeType) {
	next, err := s.resealed(ctx, s.State(), moved(row, to, string(why), s.Now().UnixMilli()))
	if err == nil {
		err = s.ProposeSetup(ctx, putStoreCommand(next, row.Version))
	}
	if err != nil && ctx.Err() == nil {
		s.log.Info("the state of a custom key store did not change", "store", row.ID, "to", to.String(), "error", err)
	}
}

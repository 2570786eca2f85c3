package node

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/gorilla/mux"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/trentkms/trent/api/audit"
)

// healthTimeout bounds one check of the node's parts.
const healthTimeout = 2 * time.Second

// check is the condition of one part of the node.
type check struct {
	name string
	err  error
	// serves says that the node can serve despite the trouble, which then counts only if another node has none.
	serves bool
}

// checks checks the parts that a request needs: read rounds, the HSM, the audit log. A missing leader does not make a node unready, or a
// load balancer would drain every survivor at each election. For the same reason it does not wait for a read round of its own, which a
// write in flight delays until there is a leader: it is enough that the node completed one recently.
func (n *Node) checks(ctx context.Context) []check {
	ctx, cancel := context.WithTimeout(ctx, healthTimeout)
	defer cancel()
	return []check{
		{"membership", n.membership(), false}, {"read round", n.cluster.Healthy(), false}, {"hsm", n.hsm.health(ctx), false},
		{"audit", n.auditTrouble(), !n.audit.Status().Refusing}, {"inodes", n.volumes.err(), true},
	}
}

// auditTrouble returns why the audit log refuses records, or will if nobody acts.
func (n *Node) auditTrouble() error {
	if st := n.audit.Status(); st.Level == audit.Red {
		return errors.New(strings.Join(st.Reasons, "; "))
	}
	return nil
}

// unfit returns why another node would be a better leader, nil if there is no reason.
func (n *Node) unfit() error { return errors.Join(n.hsm.err(), n.auditTrouble(), n.volumes.err()) }

// others caches for a moment whether another node is fitter than this one, because anybody can ask for a node's health.
type others struct {
	mu     sync.Mutex
	fitter bool
	asked  time.Time
}

// fitterThan reports whether another node could take over from this one.
func (o *others) fitterThan(n *Node) bool {
	if n.wire == nil {
		return false
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.asked.IsZero() || time.Since(o.asked) >= time.Second {
		o.fitter, o.asked = n.cluster.Fitter(), time.Now()
	}
	return o.fitter
}

// OpsHandler serves health and metrics.
func (n *Node) OpsHandler() http.Handler {
	r := mux.NewRouter()
	n.routeOps(r)
	return r
}

func (n *Node) routeOps(r *mux.Router) {
	r.Path("/healthz").Methods(http.MethodGet, http.MethodHead).HandlerFunc(n.healthz)
	r.Path("/readyz").Methods(http.MethodGet, http.MethodHead).HandlerFunc(n.readyz)
	r.Path("/metrics").Methods(http.MethodGet).Handler(promhttp.HandlerFor(n.metrics, promhttp.HandlerOpts{}))
}

// healthz says that the process is alive. With ?verbose it reports the condition of each part.
func (n *Node) healthz(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	if !r.URL.Query().Has("verbose") {
		_, _ = fmt.Fprintln(w, "ok")
		return
	}
	for _, c := range n.checks(r.Context()) {
		_, _ = fmt.Fprintf(w, "%s: %s\n", c.name, word(c.err))
	}
	if n.seal.err() != nil { // anybody can ask, and the cause may quote a seal's program
		_, _ = fmt.Fprintln(w, "seal: a restart may fail; 'trent operator nodes' has the cause")
	}
	st := n.cluster.Status()
	_, _ = fmt.Fprintf(w, "leader: %s\napplied index: %d\nuptime: %s\n", leaderWord(st.LeaderID), st.AppliedIndex, time.Since(n.started).Round(time.Second))
}

// readyz is for load balancers. With ?draining=404 a node that is stopping, but otherwise well, answers 404 instead of 503: HAProxy then
// sends it no new connections but leaves it the existing ones (http-check disable-on-404).
func (n *Node) readyz(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	reasons, status := n.unready(r)
	if len(reasons) > 0 {
		w.WriteHeader(status)
		_, _ = fmt.Fprintln(w, strings.Join(reasons, "\n"))
		return
	}
	_, _ = fmt.Fprintln(w, "ok")
}

// unready returns why the node should get no requests, and the status that says so.
func (n *Node) unready(r *http.Request) ([]string, int) {
	var reasons []string
	status := http.StatusServiceUnavailable
	if n.draining.Load() {
		reasons = append(reasons, "stopping: the node is shutting down")
	} else if n.leaving.Load() > 0 {
		reasons = append(reasons, "leaving: the node is about to be removed")
	}
	if len(reasons) > 0 && r.URL.Query().Get("draining") == "404" {
		status = http.StatusNotFound
	}
	if troubles := n.troubles(r.Context()); len(troubles) > 0 {
		return append(reasons, troubles...), http.StatusServiceUnavailable
	}
	return reasons, status
}

// troubles returns why the node should get no requests even if it is not draining.
func (n *Node) troubles(ctx context.Context) (reasons []string) {
	if err := n.starting.Load(); err != nil {
		reasons = append(reasons, "starting: "+(*err).Error())
	}
	for _, c := range n.checks(ctx) {
		// The disks of all nodes fill up at about the same time, and a load balancer without any node helps nobody.
		if c.err != nil && !(c.serves && !n.others.fitterThan(n)) {
			reasons = append(reasons, c.name+": "+c.err.Error())
		}
	}
	return reasons
}

func word(err error) string {
	if err == nil {
		return "ok"
	}
	return err.Error()
}

func leaderWord(id string) string {
	if id == "" {
		return "none"
	}
	return id
}

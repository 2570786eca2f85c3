package federation

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/trentkms/trent/cluster"
	"github.com/trentkms/trent/cluster/notify"
	"github.com/trentkms/trent/cluster/transport"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/membership"
	"github.com/trentkms/trent/region/mesh"
)

// Config says how this node reaches nodes of other regions and is reached by them.
type Config struct {
	// Advertise is the address at which nodes of other regions reach this one, the cluster's address if empty. OwnAddress says that it was
	// configured.
	Advertise  string
	OwnAddress bool
	// Seeds are addresses of nodes of other regions, besides those in the state.
	Seeds []string
}

// Regions manages the regions that this one is federated with: tokens and consent, what regions say about themselves, and the node's place
// in the pool of all nodes. It is safe for concurrent use.
type Regions struct {
	cfg     Config
	service *region.Service
	members *membership.Members
	node    *cluster.Node
	wire    *mesh.Mesh
	log     *slog.Logger
	wake    notify.Signal  // tells Follow that the state may have changed
	talking sync.WaitGroup // exchanges that Speak has begun

	signed atomic.Pointer[signedDescription] // this region's, as it was signed last

	mu    sync.Mutex            // held for moments: messages of other regions wait for it
	known map[string]string     // node id -> address of this region's nodes
	talks map[string]*talk      // by region
	lag   func() map[string]Lag // what the synchronization says of itself; nil without one
	// announced are regions that others have forgotten, each with the region that says so.
	announced map[string]Forgotten
	// said are the fences with which regions have forgotten other ones.
	said map[saying]uint64
	// partnersOf are the regions that each other region says it is federated with.
	partnersOf map[string][]string
	// refused is why the last description from a node was refused.
	refused map[mesh.Identity]string
}

// talk is the state of the exchange of descriptions with one region.
type talk struct {
	under  bool
	last   time.Time // of the last attempt
	told   []byte    // what the other region was told last
	failed string
	// met are the addresses at which somebody has accepted or refused this region's description after a restore. tried is when all of them
	// were tried again; only the exchange uses it. hurried says that the exchange was repeated at once after a meeting.
	met     map[string]bool
	tried   time.Time
	hurried bool
}

// New joins the pool of all regions' nodes, on the node's own port.
func New(s *region.Service, node *cluster.Node, m *membership.Members, wire *transport.Server, cfg Config) *Regions {
	r := &Regions{
		cfg: cfg, service: s, node: node, members: m, log: s.Logger(), wake: notify.NewSignal(), known: map[string]string{}, talks: map[string]*talk{},
		announced: map[string]Forgotten{}, said: map[saying]uint64{}, partnersOf: map[string][]string{},
		refused: map[mesh.Identity]string{},
	}
	id := node.Identity()
	r.wire = mesh.New(mesh.Config{
		Region: s.Region(), ClusterID: id.ClusterID, Node: id.NodeID, Wire: wire, Advertise: cfg.Advertise, Seeds: cfg.Seeds, Logger: r.log,
		Leading: node.Leading,
		Leader: func() string {
			leader, _ := node.Leader()
			return string(leader.ID)
		},
		Neighbours: r.neighbours,
		Refused:    func(id string) error { return membership.Refused(node.State(), id) },
		Control:    r.control,
		Exchange:   r.exchange,
		Meet:       r.serveMeeting,
	})
	return r
}

// Link returns the connections to the other regions.
func (r *Regions) Link() *mesh.Mesh { return r.wire }

// Close leaves the pool and ends the connections to other regions.
func (r *Regions) Close() { r.wire.Close() }

func (r *Regions) neighbours() map[string]string {
	all := map[string]string{}
	for n := range r.node.State().Nodes() {
		if n.ID != r.node.Identity().NodeID {
			all[n.ID] = n.Address
		}
	}
	return all
}

// followEvery is how often a node checks whether the regions in its state have changed.
const followEvery = 200 * time.Millisecond

// Follow keeps the node's connections in step with the state until ctx ends: the regions and their addresses.
func (r *Regions) Follow(ctx context.Context) {
	tick := time.NewTicker(followEvery)
	defer tick.Stop()
	var last []byte
	for {
		if now := r.versions(); !bytes.Equal(now, last) {
			last = now
			r.wire.SetRegions(r.partners())
		}
		select {
		case <-tick.C:
		case <-r.wake:
		case <-ctx.Done():
			return
		}
	}
}

// versions changes whenever the rows of other regions change, except for what synchronization notes in them.
func (r *Regions) versions() []byte {
	b := []byte{1}
	for o := range r.node.State().OtherRegions() {
		b = fmt.Appendf(b, "%s %d %d\n", o.Name, o.Version, o.State)
	}
	return b
}

// partners returns the regions that this one has consented to.
func (r *Regions) partners() (all []mesh.Region) {
	for o := range r.node.State().OtherRegions() {
		if o.State == fsm.RegionPending || o.State == fsm.RegionFederated {
			all = append(all, mesh.Region{
				Name: o.Name, ClusterID: o.ClusterID, Authorities: [][]byte{o.CA}, Addresses: o.Addresses, Pending: o.State == fsm.RegionPending,
			})
		}
	}
	return all
}

// Times of the exchange of descriptions.
const (
	talkEvery   = 15 * time.Second
	talkRetry   = 3 * time.Second
	talkTick    = 250 * time.Millisecond
	talkTimeout = 10 * time.Second
)

// hello is the message of one region's leader to that of another, and also the answer.
type hello struct {
	Self signedDescription `json:"self"`
	// Others are the regions that the sender introduces: those that it is federated with, except the receiver.
	Others []description `json:"others,omitempty"`
	// Forgotten are the regions that the sender has forgotten.
	Forgotten []Forgotten `json:"forgotten,omitempty"`
}

// Speak describes this region to the others while this node leads: at once when something has changed, otherwise periodically.
func (r *Regions) Speak(ctx context.Context) {
	defer r.unhear()
	defer r.talking.Wait()
	tick := time.NewTicker(talkTick)
	defer tick.Stop()
	told := map[string]*reminder{}
	var silent silence
	for {
		r.remind(r.log, time.Now(), told)
		r.speakToAll(ctx, &silent)
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// unhearUnlessLeading is unhear on a node that does not lead, or no longer.
func (r *Regions) unhearUnlessLeading() {
	if _, leads := r.node.Leading(); !leads {
		r.unhear()
	}
}

// unhear drops what others have said: only a leader hears when it is over.
func (r *Regions) unhear() {
	r.mu.Lock()
	defer r.mu.Unlock()
	clear(r.talks)
	clear(r.announced)
	clear(r.said)
	clear(r.partnersOf)
	clear(r.refused)
}

// silence is a time in which this region cannot describe itself to others.
type silence struct {
	since time.Time // zero if it can
	said  bool
}

// note logs it once if it lasts, and once that it is over: changes of leaders and short losses of the quorum are no news.
func (s *silence) note(log *slog.Logger, err error, now time.Time) {
	switch {
	case err == nil:
		if s.said {
			log.Info("federation: this region is publishing its description again")
		}
		*s = silence{}
	case s.since.IsZero():
		s.since = now
	case !s.said && now.Sub(s.since) >= remindAfter:
		s.said = true
		log.Warn("federation: this region cannot publish its description to its peers", "error", err)
	}
}

// speakToAll begins every exchange that is due.
func (r *Regions) speakToAll(ctx context.Context, silent *silence) {
	partners := r.partners()
	if len(partners) == 0 || r.node.State().Region().Reborn { // a restored region has no incarnation of its own yet
		return
	}
	self, _, err := r.describe(ctx)
	if ctx.Err() != nil {
		return
	}
	if silent.note(r.log, err, time.Now()); err != nil {
		return
	}
	for _, p := range partners {
		if said, err := r.hello(self, p.Name); err == nil { // texts and numbers can always be encoded
			r.speakTo(ctx, p, said)
		}
	}
}

// ownPort matches this end of a connection in an error of package net. Its port changes with each attempt and says nothing.
var ownPort = regexp.MustCompile(`\b((?:read|write) tcp) \S+->`)

// speakTo begins an exchange with a region if it is due.
func (r *Regions) speakTo(ctx context.Context, p mesh.Region, said []byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	t := r.talks[p.Name]
	if t == nil {
		t = &talk{met: map[string]bool{}}
		r.talks[p.Name] = t
	}
	wait := talkEvery
	switch {
	case t.failed == "" && !bytes.Equal(t.told, said):
		wait = 0
	case t.failed != "" || p.Pending:
		wait = talkRetry
	}
	if t.under || time.Since(t.last) < wait {
		return
	}
	t.under, t.last = true, time.Now()
	r.talking.Go(func() {
		greeting, cancel := context.WithTimeout(ctx, talkTimeout)
		err := r.greet(greeting, p.Name, said)
		cancel()
		met, meeting := r.meetAll(ctx, p.Name, t, err != nil)
		r.mu.Lock()
		defer r.mu.Unlock()
		t.under = false
		if err != nil {
			text := ownPort.ReplaceAllString(errors.Join(err, meeting).Error(), "$1 ")
			if text != t.failed && ctx.Err() == nil {
				switch {
				case !p.Pending:
					r.log.Info("federation: a region is unreachable", "region", p.Name, "error", err)
				case t.failed == "": // only once: until it consents, its refusals vary
					r.log.Info("federation: a region is pending", "region", p.Name, "advice", strings.Join(PendingAdvice(r.service.Region()), "; "), "error", err)
				}
				t.failed = text
			}
			if met && !t.hurried { // it should answer now
				t.hurried, t.last = true, time.Time{}
			}
			return
		}
		if t.failed != "" {
			r.log.Info("federation: the region is reachable again", "region", p.Name)
		}
		t.failed, t.told, t.hurried = "", said, false
	})
}

// greet runs one exchange.
func (r *Regions) greet(ctx context.Context, region string, said []byte) error {
	answer, err := r.wire.Control(ctx, region, said)
	if err != nil {
		return err
	}
	var back hello
	if err := json.Unmarshal(answer, &back); err != nil {
		return fmt.Errorf("the answer of region %s: %w", region, err)
	}
	r.hearPartners(region, back.Others)
	return r.heard(ctx, region, &back)
}

// hello is this region's message to another one.
func (r *Regions) hello(self *signedDescription, to string) ([]byte, error) {
	st := r.node.State()
	return json.Marshal(hello{Self: *self, Others: r.introductions(st, to), Forgotten: forgottenHere(st)})
}

// introductions returns the regions that this one introduces to another.
func (r *Regions) introductions(st *fsm.State, to string) (all []description) {
	for o := range st.OtherRegions() {
		if o.State == fsm.RegionFederated && o.Name != to {
			all = append(all, describeRow(o, r.service.Partition()))
		}
	}
	return all
}

// control takes another region's description and answers with this region's own.
func (r *Regions) control(ctx context.Context, from mesh.Identity, request []byte) ([]byte, error) {
	var said hello
	if err := json.Unmarshal(request, &said); err != nil {
		return nil, errors.New("malformed request")
	}
	defer r.unhearUnlessLeading()
	err := r.heard(ctx, from.Region, &said)
	if r.refusing(from, err); err != nil {
		return nil, err
	}
	r.hearPartners(from.Region, said.Others)
	self, _, err := r.describe(ctx)
	if err != nil {
		return nil, err
	}
	return r.hello(self, from.Region)
}

// refusing logs why the description that a node gives of its region is refused, once for each reason: the node repeats it every few seconds.
func (r *Regions) refusing(from mesh.Identity, err error) {
	text := ""
	if err != nil {
		text = err.Error()
	}
	r.mu.Lock()
	last := r.refused[from]
	news := notify.Changed(&last, text)
	if r.refused[from] = last; err == nil {
		delete(r.refused, from)
	}
	r.mu.Unlock()
	if news && err != nil {
		r.log.Warn("federation: a region's description of itself was refused", "region", from.Region, "node", from.Node, "error", err)
	}
}

// heard takes over the description of a region that this one has consented to. That region has consented too, or it would not send one. The
// connection proves the region; the signature proves that its HSM made the description, so that a node's certificate alone cannot replace
// keys.
func (r *Regions) heard(ctx context.Context, from string, said *hello) error {
	d, err := said.Self.open()
	if err != nil {
		return err
	}
	st, err := r.service.View(ctx)
	if err != nil {
		return err
	}
	o := st.OtherRegion(from)
	switch {
	case o == nil || o.State != fsm.RegionPending && o.State != fsm.RegionFederated:
		return mesh.ErrRefused
	case d.Name != o.Name || d.Partition != r.service.Partition():
		return fmt.Errorf("region %s describes itself as %s of partition %s", o.Name, d.Name, d.Partition)
	case !bytes.Equal(d.Signing, o.Signing):
		return fmt.Errorf("region %s describes itself under another signing key than the one that was pinned: if it was restored or created again, forget the "+
			"other one with 'trent operator region forget %s', and federate again", o.Name, o.Name)
	case d.Incarnation < st.LeastIncarnation(o.Name, d.ClusterID):
		return errEarlierLife(st, d)
	}
	if err := d.borrows(st); err != nil {
		return err
	}
	if o.State == fsm.RegionPending || d.tells(o) {
		now := d.row(fsm.RegionFederated, o.CreatedAt)
		if err := r.put(ctx, now, o.Version); err != nil {
			return err
		}
		if o.State == fsm.RegionPending {
			r.log.Info("federation: federated", "region", o.Name)
		}
	}
	r.hearForgotten(st, o.Name, said.Forgotten)
	return r.introduced(ctx, st, o.Name, said.Others)
}

// errEarlierLife refuses a group that does not speak for the region any more, or is not in the incarnation that others know.
func errEarlierLife(st *fsm.State, d *description) error {
	return fmt.Errorf("this is an earlier incarnation of region %s: stop the cluster that speaks for it, or, to keep that cluster, start a new incarnation there with "+
		"'trent operator region renew --at-least %d'", d.Name, st.LeastIncarnation(d.Name, d.ClusterID))
}

// put changes a region's row. It is no error if somebody else has changed the row meanwhile: the next exchange compares again.
func (r *Regions) put(ctx context.Context, row fsm.OtherRegion, was uint64) error {
	res, err := r.service.ProposeOwn(ctx, &fsm.PutOtherRegion{Region: row, Was: was})
	if err == nil && res.Code != fsm.OK && res.Code != fsm.Stale {
		err = region.StateRefused(res)
	}
	r.wake.Wake()
	return err
}

// introduced notes the regions that a partner introduces and this one does not know. They wait for the operator's consent.
func (r *Regions) introduced(ctx context.Context, st *fsm.State, by string, others []description) error {
	waiting := 0
	for o := range st.OtherRegions() {
		if o.State == fsm.RegionIntroduced && o.By == by {
			waiting++
		}
	}
	for i := range others {
		d := &others[i]
		o := st.OtherRegion(d.Name)
		if d.check() != nil || d.Partition != r.service.Partition() || d.Name == r.service.Region() {
			continue
		}
		switch {
		case o == nil:
		case o.State == fsm.RegionFederated && !bytes.Equal(o.Signing, d.Signing):
			if d.Incarnation <= o.Incarnation { // it is the one that no longer exists, and its introducer does not know that yet
				continue
			}
			r.mu.Lock()
			r.announced[d.Name] = Forgotten{Region: by} // it knows another region of that name, so this one no longer exists
			r.mu.Unlock()
			continue
		case o.State == fsm.RegionIntroduced && o.By == by && d.tells(o):
		case o.State == fsm.RegionForgotten && d.Incarnation >= st.LeastIncarnation(d.Name, d.ClusterID):
		default:
			continue
		}
		row, was := d.row(fsm.RegionIntroduced, r.service.Now().UnixMilli()), uint64(0)
		row.By = by
		if o != nil {
			was = o.Version
		}
		if o == nil || o.State != fsm.RegionIntroduced {
			if waiting++; waiting > fsm.MaxIntroduced {
				return nil // the operator has enough to look at
			}
		}
		if err := r.put(ctx, row, was); err != nil {
			return err
		}
		r.log.Info("federation: a region was introduced and awaits confirmation", "region", d.Name, "by", by, "authority", fingerprint(d.CA))
	}
	return nil
}

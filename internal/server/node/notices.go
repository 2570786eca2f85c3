package node

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/trentkms/trent/cluster/durable"
	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/service/operator"
	"github.com/trentkms/trent/region"
)

// coming is something that a target is told about before it happens. It concerns a key, or the certificate that a detail names.
type coming struct {
	detailType string
	at         int64 // region time in milliseconds
	key        *fsm.Key
	user       *fsm.Identity // whose certificate it is
	material   []byte
	named      [2]string // member of detail and its value
}

// The types of notices.
var (
	comingRotation, comingExpiry, comingDeletion = config.NoticeTypes[0], config.NoticeTypes[1], config.NoticeTypes[2]
	unusedKey, comingCertificate                 = config.NoticeTypes[3], config.NoticeTypes[4]
)

const (
	dayMillis = int64(24 * time.Hour / time.Millisecond)
	// unusedDays is for how many days a key must be unused before a notice says so.
	unusedDays = 365
	// noticeEvery is how often a node looks for coming events.
	noticeEvery = time.Hour
	// noticeMargin is how far each look stays behind region time. A date is calculated from the time of its request, and the change that sets
	// it is applied a little later: its moment must not fall into a period that was already looked at.
	noticeMargin = time.Minute
)

// comingToKeys yields what happens to keys before a time, and the keys that will not have been used for a year by then. The console reads
// the same orders of the state and the same last uses.
func (n *Node) comingToKeys(st *fsm.State, until int64) iter.Seq[coming] {
	return func(yield func(coming) bool) {
		for k := range st.DueDeletions(until) {
			if !yield(coming{detailType: comingDeletion, at: k.DeletionAt, key: k}) {
				return
			}
		}
		for k, m := range st.DueExpiries(until) {
			if !yield(coming{detailType: comingExpiry, at: m.ExpiresAt, key: k, material: m.ID}) {
				return
			}
		}
		for k := range st.DueRotations(until) {
			if !yield(coming{detailType: comingRotation, at: k.Rotation.NextAt, key: k}) {
				return
			}
		}
		for a := range st.Accounts("") {
			for k := range st.Keys(a.ID, "") {
				if !yield(coming{detailType: unusedKey, at: n.service.UnusedSince(st, k) + unusedDays*dayMillis, key: k}) {
					return
				}
			}
		}
	}
}

// comingToUsers yields the expiry of the client certificates that are active.
func comingToUsers(st *fsm.State) iter.Seq[coming] {
	return func(yield func(coming) bool) {
		for user, c := range activeCertificates(st) {
			if !yield(coming{detailType: comingCertificate, at: c.ExpiresAt, user: user, named: [2]string{"certificate-id", c.ID}}) {
				return
			}
		}
	}
}

// comingToNode yields the expiry of the certificates that a node knows, except those that renew by themselves.
func comingToNode(f *operator.Facts) iter.Seq[coming] {
	return func(yield func(coming) bool) {
		files := f.CertificateFilesUntil
		if files == nil && !f.CertificateUntil.IsZero() && !f.CertificateRenews { // a node of 0.3.0
			files = []time.Time{f.CertificateUntil}
		}
		for _, until := range files {
			if !yield(coming{detailType: comingCertificate, at: until.UnixMilli(), named: [2]string{"node-id", f.ID}}) {
				return
			}
		}
		if until := f.KMIPCertificateUntil; !until.IsZero() &&
			!yield(coming{detailType: comingCertificate, at: until.UnixMilli(), named: [2]string{"protocol", "kmip"}}) {
			return
		}
		for id, store := range f.External {
			if !store.CertificateUntil.IsZero() &&
				!yield(coming{detailType: comingCertificate, at: store.CertificateUntil.UnixMilli(), named: [2]string{"custom-key-store-id", id}}) {
				return
			}
		}
	}
}

// moment returns when to send the notice of c: the last of its moments at or after from and before to.
func (c *coming) moment(daysBefore []int, from, to int64) (at int64, ok bool) {
	if c.detailType == unusedKey {
		return c.at, c.at >= from && c.at < to
	}
	for _, days := range daysBefore {
		if m := c.at - int64(days)*dayMillis; m >= from && m < to && (!ok || m > at) {
			at, ok = m, true
		}
	}
	return at, ok
}

// notice returns the event that announces c. It is the same on every node and at every attempt, including its id.
func (n *Node) notice(c *coming, moment int64) *keyEvent {
	e := &keyEvent{
		Version: "0", DetailType: c.detailType, Source: "trent", Time: stamp(moment), Region: n.cfg.Region, Resources: []string{}, Detail: map[string]string{"date": stamp(c.at)},
	}
	if k := c.key; k != nil {
		e.Account, e.Resources, e.Detail["key-id"] = k.Account, []string{n.service.KeyARN(k)}, k.ID
	} else {
		e.Detail[c.named[0]] = c.named[1]
	}
	if u := c.user; u != nil {
		e.Account, e.Resources = u.Account, []string{n.service.IdentityARN(u)}
	}
	if c.detailType == unusedKey {
		delete(e.Detail, "date")
		e.Detail["unused-since"] = stamp(c.at - unusedDays*dayMillis)
	}
	if c.material != nil {
		e.Detail["key-material-id"] = hex.EncodeToString(c.material)
	}
	b, _ := json.Marshal(e) // only strings
	id := sha256.Sum256(b)
	e.ID = fmt.Sprintf("%x-%x-%x-%x-%x", id[:4], id[4:6], id[6:8], id[8:10], id[10:16])
	if c.detailType == comingDeletion || c.detailType == unusedKey { // after the id: the number may change between attempts
		if count, ok := region.SecretCount(n.service.State(), c.key).Get(); ok {
			e.Detail["secret-count"] = fmt.Sprint(count)
		}
	}
	return e
}

func stamp(millis int64) string { return time.UnixMilli(millis).UTC().Format(time.RFC3339) }

// noticeSender sends notices to one target. Nothing records what was sent: each look covers the moments since the one before.
type noticeSender struct {
	*eventSender
	node *Node
	seen string // file with the time of the last look at keys and at each node's certificates
}

// seenKeys and seenUsers are the names for keys and users in the file; other names are the ids of nodes.
const seenKeys, seenUsers = "keys", "users"

func (n *Node) noticeSender(s *eventSender) *noticeSender {
	return &noticeSender{s, n, filepath.Join(n.cfg.DataDir, "notices-"+s.cfg.Name)}
}

// run looks until the context ends.
func (s *noticeSender) run(ctx context.Context) {
	for ctx.Err() == nil {
		wait := noticeEvery
		if err := s.lookNow(ctx); err != nil && ctx.Err() == nil {
			s.log.Warn("advance notices are late", "error", err)
			wait = eventRetryMax
		}
		pauseFor(ctx, wait)
	}
}

func (s *noticeSender) lookNow(ctx context.Context) error {
	if err := s.node.awaitState(ctx); err != nil {
		return err
	}
	st := s.node.cluster.State()
	return s.look(ctx, st, backend{s.node}.AllFacts(ctx), st.Now()-noticeMargin.Milliseconds())
}

// look sends the notices whose moment came after the previous look and before now. What a silent node knows waits until it answers.
func (s *noticeSender) look(ctx context.Context, st *fsm.State, facts *operator.AllFacts, now int64) error {
	seen := make(map[string]int64)
	if b, err := os.ReadFile(s.seen); err == nil {
		if err := json.Unmarshal(b, &seen); err != nil {
			return fmt.Errorf("%s: %w; without the file all notices are sent again", s.seen, err)
		}
	} else if !errors.Is(err, os.ErrNotExist) {
		return err
	}
	if back := st.Region().SetBack; back != nil {
		for source, at := range seen {
			if at > now { // in a future that was taken back: all notices until then would be skipped
				seen[source] = min(now, back.To)
			}
		}
	}
	next := make(map[string]int64)
	for id := range facts.Silent {
		next[id] = seen[id]
	}
	told := make(map[string]bool) // several nodes know the certificate of a key store
	tell := func(source string, all iter.Seq[coming]) error {
		for c := range all {
			if at, ok := c.moment(s.cfg.DaysBefore, seen[source], now); ok {
				e := s.node.notice(&c, at)
				if !s.wants(e) || told[e.ID] {
					continue
				}
				if err := s.deliver(ctx, e); err != nil {
					return err
				}
				if c.key == nil {
					told[e.ID] = true
				}
			}
		}
		next[source] = max(now, seen[source])
		return nil
	}
	if err := tell(seenKeys, s.node.comingToKeys(st, now+int64(slices.Max(s.cfg.DaysBefore))*dayMillis)); err != nil {
		return err
	}
	if err := tell(seenUsers, comingToUsers(st)); err != nil {
		return err
	}
	for _, f := range facts.Nodes {
		if err := tell(f.ID, comingToNode(f)); err != nil {
			return err
		}
	}
	b, err := json.Marshal(next)
	if err != nil {
		return err
	}
	return durable.WriteFile(s.seen, append(b, '\n'))
}

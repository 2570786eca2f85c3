package federation

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/mesh"
)

// A restored region has another authority than the one that the other regions know, and if they were restored too, it does not know theirs.
// What survives are the signing keys in the HSMs: each side recognizes the other by the public key that was pinned when they federated. So
// the restored region connects to each known address of the other one without checking certificates. Both then say who they are, and sign
// that together with a value that only the two ends of this connection know. The restored region speaks first, and no one gets a signature
// without having presented one. docs/internals/multi-region-protocol.md has the message.

const (
	purposeMeeting = "trent/region-meeting/1"
	// meetingAsks and meetingAnswers distinguish the two messages of a meeting, so that neither can pass for the other.
	meetingAsks    byte = 1
	meetingAnswers byte = 2
)

// errStranger is the only answer to a caller that is not recognized. Other regions compare its text, so it never changes.
var errStranger = errors.New("this region is federated with none that has signed that")

// meeting is a region's message to another one that does not know its authority.
type meeting struct {
	Self signedDescription `json:"self"`
	// Signature is that of the region's signing key over meetingStatement, with purposeMeeting.
	Signature []byte `json:"signature"`
}

// meetingStatement is what a region signs in a meeting: that it sends this description to that region over this connection. Each name
// follows its length in 4 bytes, big-endian; the description is represented by its SHA-256.
func meetingStatement(part byte, from, to string, description, binding []byte) []byte {
	b := []byte{part}
	for _, s := range []string{from, to, string(binding)} {
		b = append(binary.BigEndian.AppendUint32(b, uint32(len(s))), s...)
	}
	sum := sha256.Sum256(description)
	return append(b, sum[:]...)
}

// say returns this region's message in a meeting with another one.
func (r *Regions) say(ctx context.Context, part byte, to string, c mesh.Channel) ([]byte, error) {
	self, _, err := r.describe(ctx)
	if err != nil {
		return nil, err
	}
	st := r.node.State()
	signature, err := r.service.SignRegion(ctx, st, purposeMeeting, meetingStatement(part, r.service.Region(), to, self.Description, c.Binding))
	if err != nil {
		return nil, fmt.Errorf("sign the reconnection handshake: %w", err)
	}
	return json.Marshal(meeting{Self: *self, Signature: signature})
}

// recognize checks a message of a meeting against this node's own state: it must be signed by the key that was pinned for the region, for
// this region and this connection, and the other end must be a node that the described authority has certified. It refuses a description of
// an incarnation that is known under another authority.
func (r *Regions) recognize(part byte, message []byte, c mesh.Channel) (*meeting, *description, error) {
	var m meeting
	if err := json.Unmarshal(message, &m); err != nil {
		return nil, nil, errStranger
	}
	d, err := m.Self.open()
	if err != nil {
		return nil, nil, errStranger
	}
	st := r.node.State()
	o := st.OtherRegion(d.Name)
	if o == nil || o.State != fsm.RegionFederated && o.State != fsm.RegionPending {
		return nil, nil, errStranger
	}
	statement := meetingStatement(part, d.Name, r.service.Region(), m.Self.Description, c.Binding)
	if err := region.VerifyRegion(o.Signing, purposeMeeting, statement, m.Signature); err != nil {
		return nil, nil, errStranger
	}
	if err := d.holds(c.Chain); err != nil {
		return nil, nil, err
	}
	switch {
	case d.Incarnation < st.LeastIncarnation(d.Name, d.ClusterID):
		return nil, nil, errEarlierLife(st, d)
	case o.State == fsm.RegionFederated && d.Incarnation == o.Incarnation && !bytes.Equal(d.CA, o.CA):
		return nil, nil, fmt.Errorf("region %s has a different CA in the same incarnation", d.Name)
	}
	return &m, d, nil
}

// takeMeeting takes over the description from a meeting.
func (r *Regions) takeMeeting(ctx context.Context, m *meeting, d *description) error {
	before := r.node.State().OtherRegion(d.Name)
	if err := r.heard(ctx, d.Name, &hello{Self: m.Self}); err != nil {
		return err
	}
	if before != nil && !bytes.Equal(before.CA, d.CA) {
		r.log.Warn("federation: a region has started a new incarnation with a new CA, verified by its signing key",
			"region", d.Name, "incarnation", d.Incarnation, "authority", fingerprint(d.CA))
	}
	return nil
}

// serveMeeting serves a region that was restored (mesh.Config.Meet). A caller that is not recognized learns nothing, and costs no read
// round and no signature.
func (r *Regions) serveMeeting(ctx context.Context, c mesh.Channel, request []byte) ([]byte, error) {
	m, d, err := r.recognize(meetingAsks, request, c)
	if err != nil {
		return nil, err
	}
	if err := r.takeMeeting(ctx, m, d); err != nil {
		return nil, err
	}
	return r.say(ctx, meetingAnswers, d.Name, c)
}

// meet describes this restored region to whoever answers at an address of another one, and returns an error unless that is the other
// region.
func (r *Regions) meet(ctx context.Context, region, address string) error {
	return r.wire.Meet(ctx, region, address,
		func(c mesh.Channel) ([]byte, error) { return r.say(ctx, meetingAsks, region, c) },
		func(c mesh.Channel, answer []byte) error {
			m, d, err := r.recognize(meetingAnswers, answer, c)
			if err == nil && d.Name != region {
				err = fmt.Errorf("region %s answered for %s", d.Name, region)
			}
			if err != nil {
				return err
			}
			return r.takeMeeting(ctx, m, d)
		})
}

// meetAll makes this region, if it was restored, meet another one at the addresses where it has not done so yet: some may belong to a group
// that spoke for the region in an earlier incarnation. While the two do not reach each other, it periodically tries all addresses again. It
// reports whether a meeting took place, and returns the refusals.
func (r *Regions) meetAll(ctx context.Context, region string, t *talk, apart bool) (met bool, said error) {
	if st := r.node.State(); st.Region() == nil || st.Region().Restored == 0 || st.Region().Reborn {
		return false, nil
	}
	again := apart && time.Since(t.tried) >= talkEvery
	if again {
		t.tried = time.Now()
	}
	var work sync.WaitGroup
	for _, address := range r.wire.Addresses(region) {
		r.mu.Lock()
		before := t.met[address]
		r.mu.Unlock()
		if before && !again {
			continue
		}
		work.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, talkTimeout)
			defer cancel()
			err := r.meet(ctx, region, address)
			if err != nil {
				r.log.Debug("federation: could not reconnect with a restored region", "region", region, "address", address, "error", err)
			}
			var refused *mesh.RemoteError
			r.mu.Lock()
			defer r.mu.Unlock()
			switch {
			case err == nil:
				t.met[address], met = true, true
			case errors.As(err, &refused):
				if refused.Text == errStranger.Error() {
					err = fmt.Errorf("%w: if this region was restored to a time at which it had another signing key, forget the later one with "+
						"'trent operator region forget %s' in %s, and federate again", err, r.service.Region(), region)
				}
				t.met[address], said = true, errors.Join(said, err)
			}
		})
	}
	work.Wait()
	return met, said
}

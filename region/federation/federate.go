package federation

import (
	"bytes"
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/trentkms/trent/cluster/transport"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/base/errkind"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/arn"
	"github.com/trentkms/trent/region/membership"
	"github.com/trentkms/trent/region/mesh"
)

// NewToken makes a token by which the region of that name can federate with this one within life, and the time at which it
// expires. That is this operator's consent.
func (r *Regions) NewToken(ctx context.Context, name string, life time.Duration) (token string, expires time.Time, err error) {
	if life == 0 {
		life = membership.DefaultTokenLife
	}
	switch {
	case life < time.Second || life > membership.MaxTokenLife:
		return "", expires, fmt.Errorf("a token's TTL must be between one second and %v", membership.MaxTokenLife)
	case !arn.ValidRegion(name):
		return "", expires, fmt.Errorf("%q is not a valid region name", name)
	case name == r.service.Region():
		return "", expires, errors.New("a region cannot federate with itself")
	}
	_, self, err := r.describe(ctx)
	if err != nil {
		return "", expires, err
	}
	st, err := r.service.View(ctx)
	if err != nil {
		return "", expires, err
	}
	pin, err := transport.Pin(self.CA)
	if err != nil {
		return "", expires, err
	}
	t := federationToken{From: self.Name, For: name, Pin: pin[:], Addresses: self.Addresses, Secret: make([]byte, federationSecretSize)}
	defer clear(t.Secret)
	if err := r.service.HSM().Random(ctx, t.Secret); err != nil {
		return "", expires, err
	}
	now := r.service.Now()
	expires = now.Add(life).UTC()
	body := &fsm.PutJoinToken{Token: fsm.JoinToken{
		Digest: fsm.DigestRegionToken(name, t.Secret), CreatedAt: now.UnixMilli(), ExpiresAt: expires.UnixMilli(),
	}}
	if st.FeatureLevel() >= fsm.LevelConsents {
		body.Token.Region = name
	}
	if err := r.commit(ctx, body, "CreateFederationToken", name); err != nil {
		return "", expires, err
	}
	token, err = t.reveal()
	return token, expires, err
}

// commit proposes what an operator does about a region, with its audit record.
func (r *Regions) commit(ctx context.Context, body fsm.Body, event, name string, details ...region.Note) error {
	st, err := r.service.View(ctx)
	if err != nil {
		return err
	}
	err = r.service.ProposeOperator(ctx, st, body, region.OperatorEvent{
		Name: event, At: r.service.Now(), Details: append([]region.Note{{Name: "region", Value: name}}, details...),
	})
	if err == nil { // what was wrong before may be over
		r.mu.Lock()
		delete(r.talks, name)
		r.mu.Unlock()
	}
	r.wake.Wake()
	return err
}

// exchangeRequest is what a region brings with a token.
type exchangeRequest struct {
	Secret []byte            `json:"secret"`
	Self   signedDescription `json:"self"`
	// DryRun asks for the answer without the effect.
	DryRun bool `json:"dryRun,omitempty"`
}

// exchangeAnswer is what it gets.
type exchangeAnswer struct {
	Self   signedDescription `json:"self"`
	Others []description     `json:"others,omitempty"`
	// Least is the lowest incarnation in which the region that has brought the token is federated; 0 from a release that does not tell.
	Least uint64 `json:"least,omitempty"`
}

// exchange serves a region that brings a token (mesh.Config.Exchange). The region's row also changes when something is heard from or about it: then
// the exchange is repeated.
func (r *Regions) exchange(ctx context.Context, chain [][]byte, request []byte) (answer []byte, err error) {
	for range 4 {
		if answer, err = r.exchangeOnce(ctx, chain, request); !region.Outdated(err) {
			break
		}
	}
	return answer, err
}

// exchangeOnce is one attempt. Nobody without a token learns anything.
func (r *Regions) exchangeOnce(ctx context.Context, chain [][]byte, request []byte) ([]byte, error) {
	var in exchangeRequest
	if err := json.Unmarshal(request, &in); err != nil {
		return nil, errors.New("malformed request")
	}
	defer clear(in.Secret)
	d, err := in.Self.open()
	if err != nil {
		return nil, err
	}
	st, err := r.service.View(ctx)
	if err != nil {
		return nil, err
	}
	digest := fsm.DigestRegionToken(d.Name, in.Secret)
	if j := st.JoinToken(digest); j == nil || r.service.Now().UnixMilli() >= j.ExpiresAt {
		return nil, fmt.Errorf("the token is unknown, expired or used, or not for region %s; create another with 'trent operator region token create %s' in region %s",
			d.Name, d.Name, r.service.Region())
	}
	if err := d.holds(chain); err != nil {
		return nil, err
	}
	if d.Partition != r.service.Partition() {
		return nil, fmt.Errorf("this is partition %s, region %s is of %s", r.service.Partition(), d.Name, d.Partition)
	}
	if err := d.borrows(st); err != nil {
		return nil, err
	}
	if o := st.OtherRegion(d.Name); o != nil && o.State == fsm.RegionFederated && !bytes.Equal(o.Signing, d.Signing) {
		return nil, fmt.Errorf("region %s is federated with %s under another signing key: if it was created again, or restored from before it had one, the other one "+
			"has to be forgotten first, with 'trent operator region forget %s' in %s", d.Name, r.service.Region(), d.Name, r.service.Region())
	}
	if !in.DryRun {
		err := r.admitRegion(ctx, st, digest, d)
		if now := r.node.State(); err != nil && d.Incarnation < now.LeastIncarnation(d.Name, d.ClusterID) { // others have just said so
			row := d.row(fsm.RegionPending, 0)
			return nil, errForgotten(now, &row)
		}
		if err != nil {
			return nil, err
		}
	}
	self, _, err := r.describe(ctx)
	if err != nil {
		return nil, err
	}
	return json.Marshal(exchangeAnswer{Self: *self, Others: r.introductions(st, d.Name), Least: max(1, st.LeastIncarnation(d.Name, d.ClusterID))})
}

// holds checks that the other end of the connection is a node that the described authority has certified.
func (d *description) holds(chain [][]byte) error {
	if len(chain) == 0 {
		return errors.New("no certificate")
	}
	leaf, err := x509.ParseCertificate(chain[0])
	if err != nil {
		return err
	}
	ca, err := x509.ParseCertificate(d.CA)
	if err != nil {
		return err
	}
	if err := mesh.VerifyLeaf(leaf, ca); err != nil {
		return err
	}
	_, cluster, err := transport.Names(leaf)
	if err == nil && cluster != d.ClusterID {
		err = errors.New("the certificate is of another cluster")
	}
	return err
}

// admitRegion uses the token up. A region that missed the answer may bring it again.
func (r *Regions) admitRegion(ctx context.Context, st *fsm.State, digest []byte, d *description) error {
	var was uint64
	if old := st.OtherRegion(d.Name); old != nil {
		was = old.Version
	}
	body := &fsm.AdmitRegion{Digest: digest, Region: d.row(fsm.RegionFederated, r.service.Now().UnixMilli()), Was: was}
	if err := r.commit(ctx, body, "FederateRegion", d.Name, region.Note{Name: "authority", Value: fingerprint(d.CA)}); err != nil {
		return err
	}
	r.log.Info("federation: federated", "region", d.Name, "authority", fingerprint(d.CA))
	return nil
}

// Confirm consents to a region that another one has introduced.
func (r *Regions) Confirm(ctx context.Context, name string) error {
	o, err := r.find(ctx, name)
	if err != nil {
		return err
	}
	if o.State != fsm.RegionIntroduced {
		return fmt.Errorf("region %s is %s, there is nothing to confirm", name, stateName(o.State))
	}
	st, d := r.node.State(), describeRow(o, r.service.Partition())
	if err := d.borrows(st); err != nil {
		return err
	}
	if o.Incarnation < st.LeastIncarnation(name, o.ClusterID) { // others have forgotten it, and say so
		return errForgotten(st, o)
	}
	row := *o
	row.State, row.By = fsm.RegionPending, ""
	clearSynchronized(&row)
	return r.commit(ctx, &fsm.PutOtherRegion{Region: row, Was: o.Version}, "ConfirmRegion", name, region.Note{Name: "authority", Value: fingerprint(o.CA)})
}

// clearSynchronized takes out of a row what only synchronization writes.
func clearSynchronized(o *fsm.OtherRegion) {
	o.Fence, o.Position, o.HeardIn, o.HeardOf, o.Forgets, o.Version, o.Trusted = 0, 0, 0, 0, 0, 0, 0
	o.Lives, o.HeardAt, o.Forgotten, o.Returns, o.Unasked = nil, 0, nil, 0, false
}

func (r *Regions) find(ctx context.Context, name string) (*fsm.OtherRegion, error) {
	st, err := r.service.View(ctx)
	if err != nil {
		return nil, err
	}
	o := st.OtherRegion(name)
	if o == nil {
		return nil, r.service.UnknownRegion(name)
	}
	return o, nil
}

// ErrHeld marks a refusal that the operator can lift; its message says how.
var ErrHeld = errkind.Conflict.New("refused until the operator has done something")

type heldError struct{ error }

func (heldError) Unwrap() error { return ErrHeld }

// Unfederate ends the federation with a region that no multi-Region key is shared with. The other side notices that it is
// refused; its operator ends it there.
func (r *Regions) Unfederate(ctx context.Context, name string) error {
	o, err := r.find(ctx, name)
	if err != nil {
		return err
	}
	if o.State == fsm.RegionForgotten {
		return fmt.Errorf("region %s was forgotten already", name)
	}
	st, err := r.service.View(ctx)
	if err != nil {
		return err
	}
	if keys, _ := st.SharedWith(name); keys > 0 {
		return heldError{fmt.Errorf("%d multi-Region keys are shared with region %s: delete the replicas first, or, if the region is permanently lost, use 'trent operator region forget'", keys, name)}
	}
	if o := st.OtherRegion(name); o != nil && o.Follows {
		return heldError{fmt.Errorf("region %s syncs its identities from here: stop that first with 'trent operator region share %s --stop'", name, name)}
	}
	return r.commit(ctx, &fsm.DropRegion{Name: name}, "UnfederateRegion", name)
}

package kmip

import (
	"cmp"
	"context"
	"slices"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/protocol/kmip/ttlv"
	"github.com/trentkms/trent/internal/service/secrets"
	"github.com/trentkms/trent/region/envelope"
)

// kind is an Object Type.
type kind struct {
	code int64
	tag  ttlv.Tag
	name string // in the store
}

var (
	symmetricKey = kind{2, tagSymmetricKey, secrets.TypeSymmetricKey}
	publicKey    = kind{3, tagPublicKey, secrets.TypePublicKey}
	privateKey   = kind{4, tagPrivateKey, secrets.TypePrivateKey}
	secretData   = kind{7, tagSecretData, secrets.TypeSecretData}

	certificateObject = kind{1, tagCertificate, secrets.TypeCertificate}
	templateObject    = kind{6, tagTemplate, secrets.TypeTemplate}
	opaqueObject      = kind{8, tagOpaqueObject, secrets.TypeOpaqueObject}

	kinds = []kind{certificateObject, symmetricKey, publicKey, privateKey, templateObject, secretData, opaqueObject}
)

// cryptographic reports whether objects of the kind have a state and a lease.
func (k kind) cryptographic() bool { return k != templateObject && k != opaqueObject }

func (k kind) hasKeyBlock() bool { return k.cryptographic() && k != certificateObject }

// Cryptographic algorithms.
const (
	algorithmAES        = 3
	algorithmRSA        = 4
	algorithmHMACSHA1   = 7
	algorithmHMACSHA512 = 11
)

// object is a secret as KMIP sees it: a copy, in the state that its dates give it now.
type object struct {
	fsm.Secret
	found *fsm.Secret // as the state has it; nil for a new one
	kind  kind
	// own are the names and the stored attributes.
	own []attribute
}

func (c *call) objectOf(s *fsm.Secret) *object {
	o := &object{Secret: *s, found: s, kind: secretData, own: make([]attribute, 0, len(s.Names)+len(s.Attributes)+2)}
	if i := slices.IndexFunc(kinds, func(k kind) bool { return k.name == s.Type }); i >= 0 {
		o.kind = kinds[i]
	}
	for _, name := range s.Names {
		o.own = append(o.own, attribute{Name: attrName, Type: secrets.Text, Value: name})
	}
	o.own = append(o.own, s.Attributes...)
	if o.kind == symmetricKey { // one that an administrator has made need not say what it is
		if !o.get(attrAlgorithm).Present() {
			o.set(numeric(attrAlgorithm, ttlv.Enumeration, algorithmAES))
		}
		if !o.get(attrLength).Present() {
			if v, err := c.keyring.Version(s, 0); err == nil {
				o.set(numeric(attrLength, ttlv.Integer, 8*int64(len(v.Ciphertext)-envelope.Overhead)))
			}
		}
	}
	c.age(o)
	return o
}

// reached reports whether an object has a date, and that has come.
func (c *call) reached(o *object, name string) bool {
	date := o.get(name)
	return date.Present() && date.Int() <= c.request.Now.Unix()
}

// age moves an object to the state that its dates say.
func (c *call) age(o *object) {
	if o.State == fsm.SecretPreActive && c.reached(o, attrActivation) {
		o.State = fsm.SecretActive
	}
	if o.State == fsm.SecretActive && c.reached(o, attrDeactivation) {
		o.State = fsm.SecretDeactivated
	}
}

// places returns where own has the instances of an attribute.
func (o *object) places(name string) (places []int) {
	for i := range o.own {
		if o.own[i].Name == name {
			places = append(places, i)
		}
	}
	return places
}

// get returns the value of the first instance of a stored attribute.
func (o *object) get(name string) ttlv.Item {
	if i := slices.IndexFunc(o.own, func(a attribute) bool { return a.Name == name }); i >= 0 {
		return valueOf(o.own[i])
	}
	return ttlv.Item{}
}

func (o *object) drop(names ...string) {
	o.own = slices.DeleteFunc(o.own, func(a attribute) bool { return slices.Contains(names, a.Name) })
}

// set makes an attribute the only one of its name.
func (o *object) set(a attribute) {
	o.drop(a.Name)
	o.own = append(o.own, a)
}

// derived are the attributes that are never stored. What an import has brought of them is ignored.
var derived = []string{
	attrID, attrObjectType, attrState, attrInitialDate, attrLastChange,
	attrDigest, attrFresh, attrLease, attrValuePresent, attrAlwaysSensitive, attrNeverExtractable,
}

// all returns the attributes of the secret's row.
func (o *object) all() []attribute {
	all := append(make([]attribute, 0, 5+len(o.own)),
		attribute{Name: attrID, Type: secrets.Text, Value: o.ID}, numeric(attrObjectType, ttlv.Enumeration, o.kind.code),
		numeric(attrState, ttlv.Enumeration, int64(o.State)),
		numeric(attrInitialDate, ttlv.DateTime, o.CreatedAt/1000), numeric(attrLastChange, ttlv.DateTime, o.UpdatedAt/1000))
	if !o.kind.cryptographic() {
		all = slices.DeleteFunc(all, func(a attribute) bool { return a.Name == attrState })
	}
	for _, a := range o.own {
		if !slices.Contains(derived, a.Name) {
			all = append(all, a)
		}
	}
	return all
}

// row returns the secret that the object is.
func (o *object) row() fsm.Secret {
	s := o.Secret
	s.Names, s.Attributes = nil, nil
	for _, a := range o.own {
		if a.Name == attrName {
			s.Names = append(s.Names, a.Value)
		} else {
			s.Attributes = append(s.Attributes, a)
		}
	}
	return s
}

// update stores the object that the request names.
func (c *call) update(ctx context.Context) error {
	c.age(c.object)
	row, was := c.object.row(), c.object.found
	if row.State == was.State && slices.Equal(row.Names, was.Names) && slices.Equal(row.Attributes, was.Attributes) {
		return nil
	}
	return c.commit(ctx, secrets.Change{Secret: row})
}

func (c *call) now(name string) attribute { return numeric(name, ttlv.DateTime, c.request.Now.Unix()) }

// activate succeeds for an active object too, so that a client can repeat it.
func (c *call) activate(ctx context.Context) error {
	o := c.object
	if !o.kind.cryptographic() {
		return fail(illegalOperation, "Templates and opaque objects have no state.")
	}
	if o.State > fsm.SecretActive {
		return fail(permissionDenied, "The object has been revoked, and cannot be activated again.")
	}
	if o.State == fsm.SecretPreActive {
		o.set(c.now(attrActivation))
	}
	c.out.Add(ttlv.String(tagID, c.id))
	return c.update(ctx)
}

// Revocation Reason Codes that mean a compromise.
const (
	keyCompromise = 2
	caCompromise  = 3
)

// revoke takes an object in any state, since clients revoke what they have never activated.
func (c *call) revoke(ctx context.Context) error {
	o, why := c.object, c.in.Get(tagRevocationReason)
	switch code := why.Get(tagRevocationReasonCode).Int(); {
	case o.kind == templateObject:
		return fail(illegalOperation, "A template cannot be revoked.")
	case code == 0:
		return fail(missingData, "The request has no Revocation Reason.")
	case o.State == fsm.SecretCompromised:
	case code == keyCompromise || code == caCompromise:
		o.State = fsm.SecretCompromised
		o.set(c.now(attrCompromise))
		o.set(numeric(attrOccurrence, ttlv.DateTime, cmp.Or(c.in.Get(tagCompromiseOccurrenceDate).Int(), o.CreatedAt/1000)))
		o.set(stored(attrRevocation, why))
	case o.State != fsm.SecretDeactivated:
		o.State = fsm.SecretDeactivated
		o.set(c.now(attrDeactivation))
		o.set(stored(attrRevocation, why))
	}
	c.out.Add(ttlv.String(tagID, c.id))
	return c.update(ctx)
}

func (c *call) destroy(ctx context.Context) error {
	if c.object.State == fsm.SecretActive && c.object.kind.cryptographic() {
		return fail(permissionDenied, "An active object cannot be destroyed. Revoke it first.")
	}
	row := *c.object.found
	row.EraseAt = c.keyring.EraseAt(secrets.DefaultWindowDays)
	c.out.Add(ttlv.String(tagID, c.id))
	return c.commit(ctx, secrets.Change{Secret: row})
}

package kmip

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"slices"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/protocol/kmip/ttlv"
	"github.com/trentkms/trent/internal/service/secrets"
	"github.com/trentkms/trent/region/shape"
	"github.com/trentkms/trent/region/work"
)

// Link types.
const (
	linkPublicKey   = 0x102
	linkPrivateKey  = 0x103
	linkReplacement = 0x106
	linkReplaced    = 0x107
)

// link makes an object the only one to which o has a link of a type.
func (o *object) link(of int64, to string) {
	o.own = slices.DeleteFunc(o.own, func(a attribute) bool { return a.Name == attrLink && valueOf(a).Get(tagLinkType).Int() == of })
	o.own = append(o.own, stored(attrLink, ttlv.Struct(tagAttributeValue, number(tagLinkType, of), ttlv.String(tagLinkedID, to))))
}

// linked returns the ID that a link of a type leads to, "" if there is none.
func (o *object) linked(of int64) string {
	for _, a := range o.own {
		if a.Name == attrLink && valueOf(a).Get(tagLinkType).Int() == of {
			return string(valueOf(a).Get(tagLinkedID).Value)
		}
	}
	return ""
}

func newObject(id string, of kind) *object {
	return &object{Secret: fsm.Secret{ID: id, Type: of.name, State: fsm.SecretPreActive}, kind: of}
}

// take gives a new object the attributes in structures. Each replaces earlier ones of its name.
func (o *object) take(structures ...ttlv.Item) error {
	for _, given := range structures {
		seen := map[string]bool{}
		for it := range given.All(tagAttribute) {
			a, r, err := readAttribute(it)
			switch {
			case err != nil:
				return err
			case a == numeric(attrObjectType, ttlv.Enumeration, o.kind.code), a == boolean(attrFresh, false):
			case r.set == never && slices.Contains(o.own, a): // it repeats what the certificate says
			case r.set == never:
				return fail(invalidField, "The server sets the attribute %q.", a.Name)
			case len(o.own) > fsm.MaxSecretAttributes+fsm.MaxSecretNames:
				return fail(invalidField, "An object has at most %d attributes.", fsm.MaxSecretAttributes)
			case !seen[a.Name]:
				seen[a.Name] = true
				o.set(a)
			case slices.Contains(o.own, a):
			case !r.many:
				return fail(invalidField, "The attribute %q is given twice.", a.Name)
			default:
				o.own = append(o.own, a)
			}
		}
	}
	return nil
}

// creation is the change that stores a new object. Names need not be unique: PyKMIP gives the same
// one to all objects that have none.
func (c *call) creation(o *object, value []byte) secrets.Change {
	c.age(o)
	return secrets.Change{Secret: o.row(), Add: []secrets.NewVersion{{Value: shape.NewSecret(value)}}}
}

// rngUnspecified is the RNG Algorithm of an HSM, which does not say what it uses.
const rngUnspecified = 1

// ownGenerator is the Random Number Generator of the keys that the server makes.
var ownGenerator = structure(attrGenerator, number(tagRNGAlgorithm, rngUnspecified))

// markGenerated sets the attributes of a key that the server makes, if there is room for both.
func (c *call) markGenerated(o *object) {
	o.drop(attrGenerator)
	marks := []attribute{c.now(attrOriginalDate), ownGenerator}
	if o.get(attrOriginalDate).Present() {
		marks = marks[1:]
	}
	attributes, size := append(o.row().Attributes, marks...), 0
	for _, a := range attributes {
		size += len(a.Name) + len(a.Value)
	}
	if len(attributes) <= fsm.MaxSecretAttributes && size <= fsm.MaxSecretAttributeBytes {
		o.own = append(o.own, marks...)
	}
}

// generate stores a symmetric key with bytes from the HSM, together with other changes.
func (c *call) generate(ctx context.Context, o *object, others ...secrets.Change) error {
	algorithm, bits := o.get(attrAlgorithm).Int(), cmp.Or(o.get(attrLength).Int(), 256)
	switch {
	case algorithm == algorithmAES && slices.Contains([]int64{128, 192, 256, 512}, bits): // 512 are the two keys of XTS
	case algorithm >= algorithmHMACSHA1 && algorithm <= algorithmHMACSHA512 && bits%8 == 0 && bits >= 128 && bits <= 1024:
	default:
		return fail(invalidField, "The server makes keys for AES (128, 192, 256 or 512 bits) and HMAC (128 to 1024 bits).")
	}
	o.set(numeric(attrLength, ttlv.Integer, bits))
	c.markGenerated(o)
	value, err := c.keyring.Random(ctx, int(bits/8))
	defer value.Wipe()
	if err != nil {
		return err
	}
	return c.commit(ctx, append(others, c.creation(o, value.Bytes()))...)
}

func (c *call) create(ctx context.Context) error {
	if c.in.Get(tagObjectType).Int() != symmetricKey.code {
		return fail(invalidField, "Create makes symmetric keys only.")
	}
	o := newObject(c.made[0], symmetricKey)
	if err := c.take(ctx, o, c.in.Get(tagTemplateAttribute)); err != nil {
		return err
	}
	c.out.Add(number(tagObjectType, symmetricKey.code), ttlv.String(tagID, o.ID))
	return c.generate(ctx, o)
}

// rekey makes a key that takes over the names and attributes of another, which keeps its state.
func (c *call) rekey(ctx context.Context) error {
	old, o := c.object, newObject(c.made[0], symmetricKey)
	if old.kind != symmetricKey {
		return fail(permissionDenied, "Only a symmetric key can be re-keyed.")
	}
	// A signed request may be a repetition after a lost answer. KMIP lets its clients re-key again.
	if next := old.linked(linkReplacement); next != "" && c.named != "" {
		return fail(illegalOperation, "The key has been replaced already, by %s. To rotate again, re-key that one.", next)
	}
	o.own = slices.Clone(old.own)
	o.drop(attrActivation, attrDeactivation, attrProcessStart, attrProtectStop, attrCompromise, attrOccurrence, attrRevocation, attrLink)
	o.drop(attrOriginalDate)
	o.drop(derived...) // an import can have stored the old key's Digest
	if offset := c.in.Get(tagOffset); offset.Present() || old.State != fsm.SecretPreActive {
		o.set(numeric(attrActivation, ttlv.DateTime, c.request.Now.Unix()+offset.Int()))
	}
	if err := c.take(ctx, o, c.in.Get(tagTemplateAttribute)); err != nil {
		return err
	}
	o.link(linkReplaced, old.ID)
	old.link(linkReplacement, o.ID)
	old.drop(attrName)
	c.out.Add(ttlv.String(tagID, o.ID))
	return c.generate(ctx, o, secrets.Change{Secret: old.row()})
}

// createKeyPair makes the pair in this process, like GenerateDataKeyPair: the client can get it anyway.
func (c *call) createKeyPair(ctx context.Context) error {
	private, public, common := newObject(c.made[0], privateKey), newObject(c.made[1], publicKey), c.in.Get(tagCommonTemplateAttribute)
	if err := c.take(ctx, private, common, c.in.Get(tagPrivateKeyTemplateAttribute)); err != nil {
		return err
	}
	if err := c.take(ctx, public, common, c.in.Get(tagPublicKeyTemplateAttribute)); err != nil {
		return err
	}
	either := func(name string) int64 { return cmp.Or(private.get(name).Int(), public.get(name).Int()) }
	bits := either(attrLength)
	if either(attrAlgorithm) != algorithmRSA || !slices.Contains([]int64{2048, 3072, 4096}, bits) {
		return fail(invalidField, "The server makes key pairs for RSA of 2048, 3072 or 4096 bits.")
	}
	key, err := work.Long(ctx, c.request.Work, func(context.Context) (*rsa.PrivateKey, error) {
		return rsa.GenerateKey(rand.Reader, int(bits))
	}, func(*rsa.PrivateKey) {})
	if err != nil {
		return err
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	defer clear(der)
	if err != nil {
		return err
	}
	for o, format := range map[*object]int64{private: formatPKCS8, public: formatPKCS1} {
		o.set(numeric(attrAlgorithm, ttlv.Enumeration, algorithmRSA))
		o.set(numeric(attrLength, ttlv.Integer, bits))
		o.set(numeric(attrFormat, ttlv.Enumeration, format))
	}
	private.link(linkPublicKey, public.ID)
	public.link(linkPrivateKey, private.ID)
	c.markGenerated(private)
	c.markGenerated(public)
	c.out.Add(ttlv.String(tagPrivateKeyID, private.ID), ttlv.String(tagPublicKeyID, public.ID))
	return c.commit(ctx, c.creation(private, der), c.creation(public, x509.MarshalPKCS1PublicKey(&key.PublicKey)))
}

func (c *call) register(ctx context.Context) error {
	o, block, value, err := readObject(c.made[0], c.in)
	if err != nil {
		return err
	}
	if o.kind == templateObject {
		err = o.nameTemplate(value)
	} else {
		err = o.take(block.Get(tagKeyValue))
	}
	if err != nil {
		return err
	}
	if err := c.take(ctx, o, c.in.Get(tagTemplateAttribute)); err != nil {
		return err
	}
	c.out.Add(ttlv.String(tagID, o.ID))
	return c.commit(ctx, c.creation(o, value))
}

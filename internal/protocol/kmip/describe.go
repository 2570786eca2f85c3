package kmip

import (
	"context"
	"crypto/sha256"
	"slices"
	"strconv"

	"github.com/trentkms/trent/internal/protocol/kmip/ttlv"
	"github.com/trentkms/trent/internal/request/pipeline"
	"github.com/trentkms/trent/internal/service/secrets"
	"github.com/trentkms/trent/region/policy"
)

const hashingSHA256 = 6

// impliedNames are those of the attributes that implied can return.
var impliedNames = []string{
	attrDigest, attrFresh, attrLease, attrValuePresent, attrSensitive, attrAlwaysSensitive, attrExtractable,
	attrNeverExtractable,
}

// implied returns the attributes that an object has without storing them. The Digest is empty.
func (o *object) implied() []attribute {
	if o.kind == templateObject {
		return nil
	}
	all := []attribute{{Name: attrDigest, Type: secrets.Structure}}
	if o.kind.cryptographic() {
		// A read is never a write, so the server cannot promise that nobody has fetched an object.
		all = append(all, boolean(attrFresh, false), numeric(attrLease, ttlv.Interval, leaseSeconds))
	}
	if o.kind.hasKeyBlock() {
		all = append(all, boolean(attrValuePresent, true))
	}
	for _, usual := range []attribute{boolean(attrSensitive, false), boolean(attrExtractable, true)} {
		if len(o.places(usual.Name)) == 0 {
			all = append(all, usual)
		}
	}
	return append(all, // neither of the two ever changes
		boolean(attrAlwaysSensitive, slices.Contains(o.own, boolean(attrSensitive, true))),
		boolean(attrNeverExtractable, slices.Contains(o.own, boolean(attrExtractable, false))))
}

// shown returns the attributes that the message's version has.
func (c *call) shown() []attribute {
	return slices.DeleteFunc(append(c.object.all(), c.object.implied()...), func(a attribute) bool {
		r, known := ruleOf(a.Name)
		return !known || r.since > c.minor
	})
}

// visibility is that of the attribute's rule, unless its value makes a difference.
func (c *call) visibility(a attribute) visibility {
	r, _ := ruleOf(a.Name)
	switch {
	case r.of == 0 && a.Type != secrets.Text:
		return unusual
	case a.Name == attrDigest && c.minor == 0: // PyKMIP insists on the Key Format Type of 1.1
		return heldBack
	case a.Name == attrExtractable && !slices.Contains(c.object.own, a), a == ownGenerator:
		return heldBack // what the server says by itself
	case a.Name == attrOriginalDate && slices.Contains(c.object.own, ownGenerator) &&
		a.Value == strconv.FormatInt(c.object.CreatedAt/1000, 10):
		return heldBack // likewise
	}
	return r.shown
}

// unasked returns what an answer has if no attribute is named: the plain ones, or else all, if
// there is one of at least some visibility, on which PyKMIP will fail anyway.
func (c *call) unasked(least visibility) []attribute {
	shown := c.shown()
	if slices.ContainsFunc(shown, func(a attribute) bool { return c.visibility(a) >= least }) {
		return shown
	}
	return slices.DeleteFunc(shown, func(a attribute) bool { return c.visibility(a) != plain })
}

func (c *call) getAttributes(ctx context.Context) error {
	c.out.Add(ttlv.String(tagID, c.id))
	c.writeAttributes(ctx, &c.out, c.in)
	return nil
}

// writeAttributes writes the attributes that a structure names, or all if it names none.
func (c *call) writeAttributes(ctx context.Context, w *ttlv.Writer, names ttlv.Item) {
	asked, seen := map[string]bool{}, map[string]int64{}
	for name := range names.All(tagAttributeName) {
		asked[name.Text()] = true
	}
	var chosen []attribute
	if len(asked) == 0 {
		chosen = c.unasked(unusual)
	} else {
		chosen = slices.DeleteFunc(c.shown(), func(a attribute) bool { return !asked[a.Name] })
	}
	for _, a := range chosen {
		if a.Name == attrDigest {
			w.Add(c.digest(ctx))
			continue
		}
		var index ttlv.Item
		if seen[a.Name] > 0 {
			index = number(tagAttributeIndex, seen[a.Name])
		}
		seen[a.Name]++
		w.Add(attributeItem(a, index))
	}
}

func (c *call) getAttributeList(context.Context) error {
	c.out.Add(ttlv.String(tagID, c.id))
	seen := map[string]bool{}
	for _, a := range c.unasked(listed) {
		if !seen[a.Name] {
			seen[a.Name] = true
			c.out.Add(ttlv.String(tagAttributeName, a.Name))
		}
	}
	return nil
}

// authorizeDigest finds out whether a caller who asks for the Digest may get the value too.
func (c *call) authorizeDigest(r *pipeline.Request) error {
	asked := !c.in.Get(tagAttributeName).Present()
	for name := range c.in.All(tagAttributeName) {
		asked = asked || string(name.Value) == attrDigest
	}
	if !asked {
		return nil
	}
	// A refusal by Decide would be the request's own, and can keep it out of the audit log.
	target := r.Call.Targets[0]
	target.Permission = string(secrets.GetSecretValue)
	question, err := r.Question(&target)
	if err != nil {
		return err
	}
	if decision := policy.Decide(question); !decision.Allowed() {
		return r.Call.Work.Err() // a decision that was cut short has said no
	}
	c.mayGet = true
	return c.authorize(r, secrets.GetSecretValue, c.id)
}

// chargeDigest counts a Digest against the quota. A spent quota costs the caller only the Digest.
func (c *call) chargeDigest(ctx context.Context, r *pipeline.Request) {
	r.OutlivesQuota = true
	if err := c.cfg.Charge(ctx, r); err != nil {
		c.forgoDigest(err)
	}
}

// forgoDigest records why there is no Digest. The other attributes need no HSM and no quota.
func (c *call) forgoDigest(cause error) {
	_, outcome := translate(cause)
	c.mayGet = false
	c.request.Note("digestLeftOut", outcome.AuditCode)
}

// digest returns the attribute, absent unless the caller could get the value now: a password can be
// guessed from its hash. For the same reason it is computed each time, and stored nowhere.
func (c *call) digest(ctx context.Context) ttlv.Item {
	if !c.mayGet {
		return ttlv.Item{}
	}
	value, _, err := c.keyring.Value(ctx, c.object.found, 0)
	if err != nil {
		c.forgoDigest(err)
		return ttlv.Item{}
	}
	defer value.Wipe()
	format, hashed := c.object.usualFormat(), value.Bytes()
	if materialType(format) == ttlv.Structure { // a transparent key is hashed with its header
		hashed = ttlv.Struct(tagKeyValue, ttlv.Item{Tag: tagKeyMaterial, Type: ttlv.Structure, Value: hashed}).Value
		defer clear(hashed)
	}
	sum := sha256.Sum256(hashed)
	members := []ttlv.Item{number(tagHashingAlgorithm, hashingSHA256), bytesItem(tagDigestValue, sum[:])}
	if c.minor >= 1 {
		members = append(members, number(tagKeyFormatType, format))
	}
	c.request.Note("digest", "SHA-256")
	return attributeItem(structure(attrDigest, members...), ttlv.Item{})
}

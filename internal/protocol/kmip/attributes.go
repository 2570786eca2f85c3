package kmip

import (
	"context"
	"encoding/hex"
	"slices"
	"strconv"
	"strings"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/protocol/kmip/ttlv"
	"github.com/trentkms/trent/internal/service/secrets"
)

// The attributes that the server reads or sets.
const (
	attrID           = "Unique Identifier"
	attrName         = "Name"
	attrObjectType   = "Object Type"
	attrState        = "State"
	attrInitialDate  = "Initial Date"
	attrLastChange   = "Last Change Date"
	attrAlgorithm    = "Cryptographic Algorithm"
	attrLength       = "Cryptographic Length"
	attrUsage        = "Cryptographic Usage Mask"
	attrParameters   = "Cryptographic Parameters"
	attrActivation   = "Activation Date"
	attrDeactivation = "Deactivation Date"
	attrProcessStart = "Process Start Date"
	attrProtectStop  = "Protect Stop Date"
	attrCompromise   = "Compromise Date"
	attrOccurrence   = "Compromise Occurrence Date"
	attrRevocation   = "Revocation Reason"
	attrLink         = "Link"
	attrSensitive    = "Sensitive"
	attrExtractable  = "Extractable"
	attrOriginalDate = "Original Creation Date"
	attrGenerator    = "Random Number Generator"
	attrDigest       = "Digest"
	attrFresh        = "Fresh"
	attrLease        = "Lease Time"
	attrValuePresent = "Key Value Present"

	attrAlwaysSensitive  = "Always Sensitive"
	attrNeverExtractable = "Never Extractable"

	attrCertificateType   = "Certificate Type"
	attrCertificateLength = "Certificate Length"
	attrX509Identifier    = "X.509 Certificate Identifier"
	attrX509Subject       = "X.509 Certificate Subject"
	attrX509Issuer        = "X.509 Certificate Issuer"

	// These are part of the object, and shown only there.
	attrFormat         = "y-Key Format Type"
	attrOpaqueDataType = "y-Opaque Data Type"
	attrSecretDataType = "y-Secret Data Type" //nolint:gosec // the name of an attribute
)

// setter says when a client may set an attribute.
type setter uint8

const (
	never setter = iota
	atCreation
	always
)

// visibility says when Get Attributes without names, and Get Attribute List, have an attribute.
// PyKMIP's client fails on a whole answer for one attribute that it cannot read, so an answer that
// it could read must stay so, also one to a request for all that the list names.
type visibility uint8

// PyKMIP reads only the first.
const (
	plain    visibility = iota
	heldBack            // listed beside a later kind, and shown beside an unusual one
	listed              // always listed, and shown beside an unusual one
	unusual             // always listed and shown: PyKMIP's users do not set it
)

// rule is what the specification says of an attribute.
type rule struct {
	of    ttlv.Type // 0 for any
	set   setter
	many  bool
	since int64 // minor version
	shown visibility
}

var rules = map[string]rule{
	attrID:           {of: ttlv.Text},
	attrObjectType:   {of: ttlv.Enumeration},
	attrState:        {of: ttlv.Enumeration},
	attrInitialDate:  {of: ttlv.DateTime},
	attrLastChange:   {of: ttlv.DateTime},
	attrCompromise:   {of: ttlv.DateTime},
	attrOccurrence:   {of: ttlv.DateTime},
	attrRevocation:   {of: ttlv.Structure, shown: listed},
	attrAlgorithm:    {of: ttlv.Enumeration, set: atCreation},
	attrLength:       {of: ttlv.Integer, set: atCreation},
	attrUsage:        {of: ttlv.Integer, set: atCreation},
	attrSensitive:    {of: ttlv.Boolean, set: atCreation, since: 4},
	attrExtractable:  {of: ttlv.Boolean, set: atCreation, since: 4, shown: unusual},
	attrName:         {of: ttlv.Structure, set: always, many: true},
	attrParameters:   {of: ttlv.Structure, set: always, many: true},
	attrLink:         {of: ttlv.Structure, set: always, many: true, shown: listed},
	attrActivation:   {of: ttlv.DateTime, set: always},
	attrDeactivation: {of: ttlv.DateTime, set: always},
	attrProcessStart: {of: ttlv.DateTime, set: always},
	attrProtectStop:  {of: ttlv.DateTime, set: always},
	attrOriginalDate: {of: ttlv.DateTime, set: atCreation, since: 2, shown: unusual},
	attrGenerator:    {of: ttlv.Structure, set: atCreation, since: 3, shown: listed},

	attrDigest:           {of: ttlv.Structure},
	attrLease:            {of: ttlv.Interval},
	attrFresh:            {of: ttlv.Boolean, since: 1},
	attrValuePresent:     {of: ttlv.Boolean, since: 2, shown: heldBack},
	attrAlwaysSensitive:  {of: ttlv.Boolean, since: 4, shown: heldBack},
	attrNeverExtractable: {of: ttlv.Boolean, since: 4, shown: heldBack},

	attrCertificateType:   {of: ttlv.Enumeration},
	attrCertificateLength: {of: ttlv.Integer, since: 1},
	attrX509Identifier:    {of: ttlv.Structure, since: 1, shown: heldBack},
	attrX509Subject:       {of: ttlv.Structure, since: 1, shown: heldBack},
	attrX509Issuer:        {of: ttlv.Structure, since: 1, shown: heldBack},

	"Cryptographic Domain Parameters":  {of: ttlv.Structure, set: atCreation, shown: unusual},
	"Operation Policy Name":            {of: ttlv.Text, set: always},
	"Object Group":                     {of: ttlv.Text, set: always, many: true},
	"Application Specific Information": {of: ttlv.Structure, set: always, many: true},
	"Contact Information":              {of: ttlv.Text, set: always},
	"Alternative Name":                 {of: ttlv.Structure, set: always, many: true, since: 2, shown: unusual},
	"Key Value Location":               {of: ttlv.Structure, set: always, many: true, since: 2, shown: listed},
	"Description":                      {of: ttlv.Text, set: always, since: 4, shown: unusual},
	"Comment":                          {of: ttlv.Text, set: always, since: 4, shown: unusual},
}

func ruleOf(name string) (r rule, known bool) {
	if strings.HasPrefix(name, "x-") {
		return rule{set: always, many: true}, true
	}
	r, known = rules[name]
	return r, known
}

// typeNames are the store's names of the types.
var typeNames = []string{
	ttlv.Structure: secrets.Structure, ttlv.Integer: secrets.Integer, ttlv.LongInteger: secrets.LongInteger,
	ttlv.BigInteger: secrets.BigInteger, ttlv.Enumeration: secrets.Enumeration, ttlv.Boolean: secrets.Boolean,
	ttlv.Text: secrets.Text, ttlv.Bytes: secrets.Bytes, ttlv.DateTime: secrets.DateTime, ttlv.Interval: secrets.Interval,
}

// attribute is as the store has it. That of a Name is its text.
type attribute = fsm.SecretAttribute

func stored(name string, value ttlv.Item) attribute {
	a := attribute{Name: name, Type: typeNames[value.Type]}
	switch value.Type {
	case ttlv.Text:
		a.Value = value.Text()
	case ttlv.Boolean:
		a.Value = strconv.FormatBool(value.Int() != 0)
	case ttlv.Structure, ttlv.Bytes, ttlv.BigInteger:
		a.Value = hex.EncodeToString(value.Value)
	default:
		a.Value = strconv.FormatInt(value.Int(), 10)
	}
	if name == attrName {
		a.Type, a.Value = secrets.Text, value.Get(tagNameValue).Text()
	}
	return a
}

func numeric(name string, of ttlv.Type, n int64) attribute {
	return attribute{Name: name, Type: typeNames[of], Value: strconv.FormatInt(n, 10)}
}

func boolean(name string, value bool) attribute {
	return attribute{Name: name, Type: secrets.Boolean, Value: strconv.FormatBool(value)}
}

// structure makes an attribute of members.
func structure(name string, members ...ttlv.Item) attribute {
	return stored(name, ttlv.Struct(tagAttributeValue, members...))
}

// valueOf is the reverse of stored. It is absent for what an import has stored and KMIP cannot say.
func valueOf(a attribute) ttlv.Item {
	it := ttlv.Item{Tag: tagAttributeValue}
	for of := ttlv.Structure; of <= ttlv.Interval; of++ {
		if typeNames[of] == a.Type {
			it.Type = of
		}
	}
	switch it.Type {
	case ttlv.Text:
		if it.Value = []byte(a.Value); a.Name == attrName {
			return ttlv.Struct(it.Tag, ttlv.String(tagNameValue, a.Value), number(tagNameType, 1))
		}
	case ttlv.Boolean:
		if it = ttlv.Number(it.Tag, it.Type, 0); a.Value == "true" {
			it = ttlv.Number(it.Tag, it.Type, 1)
		}
	case ttlv.Structure, ttlv.Bytes, ttlv.BigInteger:
		it.Value, _ = hex.DecodeString(a.Value) // the store has checked it
	default:
		n, _ := strconv.ParseInt(a.Value, 10, 64) // likewise
		it = ttlv.Number(it.Tag, it.Type, n)
	}
	if r, _ := ruleOf(a.Name); r.of != 0 && r.of != it.Type || it.Check() != nil {
		return ttlv.Item{}
	}
	return it
}

// readAttribute reads an Attribute of a request.
func readAttribute(it ttlv.Item) (attribute, rule, error) {
	name, value := it.Get(tagAttributeName).Text(), it.Get(tagAttributeValue)
	r, known := ruleOf(name)
	if !known {
		return attribute{}, r, fail(invalidField, "The attribute %.128q is not supported. Names of your own begin with x-.", name)
	}
	if !value.Present() || r.of != 0 && value.Type != r.of || name == attrName && len(value.Get(tagNameValue).Value) == 0 {
		return attribute{}, r, fail(invalidField, "The attribute %.128q has no value, or one of the wrong type.", name)
	}
	return stored(name, value), r, nil
}

func attributeItem(a attribute, index ttlv.Item) ttlv.Item {
	value := valueOf(a)
	if !value.Present() {
		return value
	}
	return ttlv.Struct(tagAttribute, ttlv.String(tagAttributeName, a.Name), index, value)
}

// changeable refuses to change an attribute that is fixed, or a date that has taken effect.
func (c *call) changeable(name string) error {
	r, _ := ruleOf(name)
	if state := c.object.State; r.set != always || name == attrActivation && state != fsm.SecretPreActive ||
		name == attrDeactivation && state > fsm.SecretActive {
		return fail(permissionDenied, "The attribute %.128q cannot be changed.", name)
	}
	return nil
}

func (c *call) addAttribute(ctx context.Context) error {
	a, r, err := readAttribute(c.in.Get(tagAttribute))
	if err != nil {
		return err
	}
	places := c.object.places(a.Name)
	switch same := slices.IndexFunc(places, func(i int) bool { return c.object.own[i] == a }); {
	case same >= 0: // a repeat
		return c.putAttribute(ctx, a, same)
	case len(places) > 0 && !r.many:
		return fail(invalidField, "The object has the attribute %q already. Modify it instead.", a.Name)
	}
	return c.putAttribute(ctx, a, len(places))
}

func (c *call) modifyAttribute(ctx context.Context) error {
	a, r, err := readAttribute(c.in.Get(tagAttribute))
	if err != nil {
		return err
	}
	// Synology names an object by modifying a Name that it has not given.
	index, n := c.in.Get(tagAttribute).Get(tagAttributeIndex).Int(), int64(len(c.object.places(a.Name)))
	if index < 0 || index > n || index > 0 && !r.many {
		return fail(invalidField, "The attribute %.128q has no index %d.", a.Name, index)
	}
	return c.putAttribute(ctx, a, int(index))
}

// putAttribute replaces an instance of an attribute, or adds the next.
func (c *call) putAttribute(ctx context.Context, a attribute, index int) error {
	if err := c.changeable(a.Name); err != nil {
		return err
	}
	if places := c.object.places(a.Name); index < len(places) {
		c.object.own[places[index]] = a
	} else {
		c.object.own = append(c.object.own, a)
	}
	shown := c.in.Get(tagAttribute).Get(tagAttributeIndex)
	if index > 0 || shown.Present() {
		shown = number(tagAttributeIndex, int64(index))
	}
	c.out.Add(ttlv.String(tagID, c.id), attributeItem(a, shown))
	return c.update(ctx)
}

func (c *call) deleteAttribute(ctx context.Context) error {
	name, index := c.in.Get(tagAttributeName).Text(), c.in.Get(tagAttributeIndex)
	if err := c.changeable(name); err != nil {
		return err
	}
	places := c.object.places(name)
	if index.Int() < 0 || index.Int() >= int64(len(places)) {
		return fail(invalidField, "The object has no attribute %.128q with the index %d.", name, index.Int())
	}
	at := places[index.Int()]
	c.out.Add(ttlv.String(tagID, c.id), attributeItem(c.object.own[at], index))
	c.object.own = slices.Delete(c.object.own, at, at+1)
	return c.update(ctx)
}

package kmip

import (
	"cmp"
	"context"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/base/effect"
	"github.com/trentkms/trent/internal/protocol/kmip/ttlv"
	"github.com/trentkms/trent/internal/request/pipeline"
	"github.com/trentkms/trent/internal/service/secrets"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/fault"
)

// eventSource is that of the audit records.
const eventSource = "kmip.trent.amazonaws.com"

// The operations that Export calls.
const (
	opLocate           = 0x08
	opGet              = 0x0A
	opGetAttributes    = 0x0B
	opGetAttributeList = 0x0C
)

// operation is a row of the table.
type operation struct {
	code  int64
	name  string
	since int64 // the minor version from which on Query names it
	// needs is the action on the object that the request names, or for ListSecrets on the keyring.
	needs secrets.Action
	// makes is the number of objects that it creates.
	makes   int
	effects effect.Set
	perform func(*call, context.Context) error
}

// operations is a function, since Query reads the table that it is in.
func operations() [20]operation {
	return [...]operation{
		{0x01, "Create", 0, "", 1, effect.UsesKey | effect.AddsMaterial, (*call).create},
		{0x02, "CreateKeyPair", 0, "", 2, effect.UsesKey | effect.AddsMaterial, (*call).createKeyPair},
		{0x03, "Register", 0, "", 1, effect.UsesKey | effect.AddsMaterial, (*call).register},
		{0x04, "ReKey", 0, secrets.UpdateSecret, 1, effect.UsesKey | effect.AddsMaterial | effect.RevokesRights, (*call).rekey},
		{opLocate, "Locate", 0, secrets.ListSecrets, 0, effect.ReadsMetadata, (*call).locate},
		{0x09, "Check", 0, secrets.DescribeSecret, 0, effect.ReadsMetadata, (*call).check},
		{opGet, "Get", 0, secrets.GetSecretValue, 0, effect.UsesKey | effect.ReleasesPlaintext, (*call).get},
		{opGetAttributes, "GetAttributes", 0, secrets.DescribeSecret, 0, effect.ReadsMetadata, (*call).getAttributes},
		{opGetAttributeList, "GetAttributeList", 0, secrets.DescribeSecret, 0, effect.ReadsMetadata, (*call).getAttributeList},
		// An attribute can be the date from which, or until which, an object may be used.
		{0x0D, "AddAttribute", 0, secrets.UpdateSecret, 0, effect.ChangesRights, (*call).addAttribute},
		{0x0E, "ModifyAttribute", 0, secrets.UpdateSecret, 0, effect.ChangesRights, (*call).modifyAttribute},
		{0x0F, "DeleteAttribute", 0, secrets.UpdateSecret, 0, effect.ChangesRights, (*call).deleteAttribute},
		{0x10, "ObtainLease", 0, secrets.DescribeSecret, 0, effect.ReadsMetadata, (*call).obtainLease},
		{0x12, "Activate", 0, secrets.UpdateSecret, 0, effect.GrantsRights, (*call).activate},
		{0x13, "Revoke", 0, secrets.UpdateSecret, 0, effect.RevokesRights, (*call).revoke},
		{0x14, "Destroy", 0, secrets.DestroySecret, 0, effect.Destroys, (*call).destroy},
		{0x18, "Query", 0, "", 0, effect.ReadsMetadata, (*call).query},
		{0x1E, "DiscoverVersions", 1, "", 0, effect.ReadsMetadata, (*call).discoverVersions},
		{0x1F, "Encrypt", 2, secrets.UseSecret, 0, effect.UsesKey, (*call).encrypt},
		{0x20, "Decrypt", 2, secrets.UseSecret, 0, effect.UsesKey | effect.ReleasesPlaintext, (*call).decrypt},
	}
}

// Events returns the events that the operations record, with their effects.
func Events() map[effect.Event]effect.Set {
	all := map[effect.Event]effect.Set{}
	for _, op := range operations() {
		all[effect.Event{Source: eventSource, Name: op.name}] = op.effects
	}
	return all
}

func operationOf(code int64) operation {
	for _, op := range operations() {
		if op.code == code {
			return op
		}
	}
	return operation{code: code, name: "Unsupported"}
}

// call is an item with its operation. It is the pipeline.Operation, and its own output.
type call struct {
	*message
	op       operation
	item, in ttlv.Item
	out      ttlv.Writer // the members of the response's payload
	named    string      // the keyring that a signed request names, "" for that of a client's tag

	// These are of the current attempt.
	request *region.Call
	keyring *secrets.Keyring
	id      string   // of the object that the request names
	made    []string // the ids of new objects
	object  *object  // the one with id

	mayGet    bool                   // the caller may get that object's value
	wrapping  *wrapping              // nil unless a Get asks for it
	templates map[string]*fsm.Secret // by the names that the request gives
}

// Resolve implements pipeline.Operation.
func (c *call) Resolve(_ context.Context, r *pipeline.Request) (err error) {
	c.request, c.made = &r.Call, nil
	c.mayGet = c.op.needs == secrets.GetSecretValue
	if c.correlation != "" {
		r.Call.Note("clientCorrelationValue", c.correlation)
	}
	if c.op.perform == nil {
		return fail(operationNotSupported, "The operation 0x%02X is not supported.", c.op.code)
	}
	for extension := range c.item.All(tagMessageExtension) {
		if extension.Get(tagCriticalityIndicator).Int() != 0 {
			return fail(featureNotSupported, "No message extension is supported.")
		}
	}
	if c.op.needs == "" && c.op.makes == 0 {
		return nil
	}
	var tag fsm.Tag
	if c.named == "" {
		tag = KeyringIn(r.Call.Caller.Standing.Identity.Tags, c.cfg.Service.Region())
	}
	if tag.Value == "" && c.named == "" {
		return fail(permissionDenied, "The user %s has no tag %s, which names its keyring.", r.Call.Caller.ARN, tag.Key)
	}
	c.keyring, err = secrets.Resolve(c.cfg.Service, &r.Call, cmp.Or(c.named, tag.Value))
	if err != nil {
		return err
	}
	if c.op.needs != "" && c.op.needs != secrets.ListSecrets {
		if c.id = cmp.Or(c.in.Get(tagID).Text(), c.placeholder); c.id == "" {
			return fail(missingData, "The request has no Unique Identifier, and no earlier item has given one.")
		}
	}
	if c.op.needs != "" {
		c.keyring.Need(c.op.needs, c.id)
	}
	for range c.op.makes {
		c.made = append(c.made, secrets.NewID())
		c.keyring.Need(secrets.CreateSecret, c.made[len(c.made)-1])
	}
	if c.op.code == opGet {
		return c.resolveWrapping()
	}
	return nil
}

// Authorize implements pipeline.Guarded. It adds the permissions that depend on those of Resolve.
// Every client may ask what the server can do.
func (c *call) Authorize(r *pipeline.Request) error {
	switch {
	case c.op.code == opGetAttributes:
		return c.authorizeDigest(r)
	case c.op.makes > 0:
		return c.authorizeTemplates(r)
	}
	return nil
}

// authorize makes the call need one more action, and decides it.
func (c *call) authorize(r *pipeline.Request, action secrets.Action, id string) error {
	c.keyring.Need(action, id)
	decision, err := r.Decide(&r.Call.Targets[len(r.Call.Targets)-1])
	if err != nil {
		return err
	}
	r.Call.Decisions = append(r.Call.Decisions, decision)
	return nil
}

// Throttle implements pipeline.Metered: what reads or stores a value counts like Decrypt.
func (c *call) Throttle(ctx context.Context, r *pipeline.Request, stage pipeline.Stage) error {
	switch {
	case stage != pipeline.TargetQuotas:
	case c.op.effects.Has(effect.UsesKey):
		return c.cfg.Charge(ctx, r)
	case c.mayGet:
		c.chargeDigest(ctx, r)
	}
	return nil
}

// Perform implements pipeline.Operation.
func (c *call) Perform(ctx context.Context, r *pipeline.Request) (any, error) {
	c.out.Wipe()
	if c.id != "" {
		secret, err := c.keyring.Find(c.id)
		if err != nil {
			return nil, err
		}
		c.object = c.objectOf(secret)
	}
	if err := c.op.perform(c, ctx); err != nil {
		return nil, err
	}
	if len(c.made) > 0 {
		c.placeholder = c.made[0]
	}
	return c, c.fits()
}

// size is that of the item in the response.
func (c *call) size() int {
	return itemFrame + len(c.out.B) + len(c.item.Get(tagUniqueBatchItemID).Value)
}

// fits refuses an answer that is too large, or for which there was no memory.
func (c *call) fits() error {
	if c.out.Refused() {
		return fault.Unavailable(pipeline.ErrCrowded)
	}
	if c.size() > c.room {
		return fail(responseTooLarge, "The answer exceeds the Maximum Response Size or the server's limit. Ask for less.")
	}
	return nil
}

// commit stores objects. The answer must be complete, so that nothing changes unless it can be given.
func (c *call) commit(ctx context.Context, changes ...secrets.Change) error {
	if err := c.fits(); err != nil {
		return err
	}
	_, err := c.keyring.Commit(ctx, c, changes...)
	return err
}

// Describe implements pipeline.Operation.
func (c *call) Describe(r *pipeline.Request, record *audit.Record, _ any) {
	record.EventSource = eventSource
	record.ReadOnly = c.op.effects.ReadOnly()
	secrets.Record(&r.Call, record)
}

// Wipe implements pipeline.Operation. The input is wiped with its message.
func (c *call) Wipe(any) { c.out.Wipe() }

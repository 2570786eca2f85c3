package kmip

import (
	"context"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/protocol/kmip/ttlv"
)

// Bits of the Cryptographic Usage Mask.
const (
	usageEncrypt = 0x4
	usageDecrypt = 0x8
	usageWrap    = 0x10

	// usageProtects has those that sign, encrypt, wrap or make a MAC or a cryptogram.
	usageProtects = 0x1 | usageEncrypt | usageWrap | 0x80 | 0x1000 | 0x2000 | 0x4000 | 0x10000 | 0x40000
	// usageProcesses has those that verify, decrypt or unwrap.
	usageProcesses = 0x2 | usageDecrypt | 0x20 | 0x100 | 0x8000 | 0x20000 | 0x80000
)

// leaseSeconds is for how long a client may use its copy of an object before it should ask again.
const leaseSeconds = 3600

// permits fails unless a key's state, dates and mask allow some usages. No mask allows all.
func (c *call) permits(o *object, usage int64) error {
	started := o.State != fsm.SecretPreActive && (!o.get(attrProcessStart).Present() || c.reached(o, attrProcessStart))
	switch mask := o.get(attrUsage).Int(); {
	case usage&usageProtects != 0 && (o.State != fsm.SecretActive || c.reached(o, attrProtectStop)):
		return fail(permissionDenied, "The key %q is not active, or its Protect Stop Date has come.", o.ID)
	case usage&usageProcesses != 0 && !started:
		return fail(permissionDenied, "The key %q has not been activated, or its Process Start Date has not come.", o.ID)
	case mask != 0 && usage&^mask != 0:
		return fail(permissionDenied, "The Cryptographic Usage Mask of the key %q lacks 0x%X.", o.ID, usage&^mask)
	}
	return nil
}

// checkFailure is the refusal of a Check, with the fields of the request that have caused it.
type checkFailure struct {
	error
	fields ttlv.Item
}

func (f *checkFailure) Unwrap() error { return f.error }

// check says whether an object may be used in some way. None has Usage Limits, so any count passes.
func (c *call) check(context.Context) error {
	var causes []ttlv.Item
	mask, lease := c.in.Get(tagUsageMask), c.in.Get(tagLeaseTime)
	err := c.permits(c.object, mask.Int())
	if err != nil {
		causes = append(causes, mask)
	}
	if lease.Present() {
		if refused := c.leases(lease.Int()); refused != nil {
			causes, err = append(causes, lease), refused
		}
	}
	if err != nil {
		return &checkFailure{err, ttlv.Struct(tagResponsePayload, causes...)}
	}
	c.placeholder = c.id
	c.out.Add(ttlv.String(tagID, c.id))
	return nil
}

// leases fails unless the object can be leased for some seconds.
func (c *call) leases(seconds int64) error {
	switch {
	case !c.object.kind.cryptographic():
		return fail(illegalOperation, "Templates and opaque objects have no lease.")
	case c.object.State == fsm.SecretCompromised:
		return fail(permissionDenied, "The object is compromised.")
	case seconds > leaseSeconds:
		return fail(permissionDenied, "A lease lasts at most %d seconds.", leaseSeconds)
	}
	return nil
}

func (c *call) obtainLease(context.Context) error {
	c.out.Add(ttlv.String(tagID, c.id), number(tagLeaseTime, leaseSeconds), number(tagLastChangeDate, c.object.UpdatedAt/1000))
	return c.leases(leaseSeconds)
}

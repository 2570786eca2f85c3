package pipeline

import (
	"net/http"
	"slices"
	"strings"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/base/effect"
	"github.com/trentkms/trent/internal/request/usage"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/arn"
)

// KeyUser is an operation that uses a key without naming it as a target, for a caller who belongs to
// no account.
type KeyUser interface {
	// UsedKey returns the key, nil for none, and the caller as the key's owner knows it.
	UsedKey() (key *fsm.Key, caller string)
}

// count adds the request to the usage of the caller's account, and of the keys that it has used.
func (r *Request) count() {
	store, caller := r.p.cfg.Usage, r.Call.Caller
	if store == nil || caller == nil || r.Name == "" {
		return
	}
	call := usage.Call{
		At: r.Start, Account: caller.Account, Operation: r.Name, Caller: caller.ARN, Session: caller.ARN,
		Outcome: r.Outcome.kind(), Error: r.Outcome.AuditCode,
	}
	if caller.Standing != nil {
		call.Caller = caller.Standing.IdentityARN
	}
	if op, ok := r.op.(KeyUser); ok {
		if key, name := op.UsedKey(); key != nil {
			call.Account, call.Caller, call.Session = key.Account, name, name
			store.Count(&call, key.ID)
		}
		return
	}
	var room [2]string
	if caller.Account != "" {
		store.Count(&call, r.usedKeys(room[:0], caller.Account)...)
	}
	// As in the audit log, another account does not learn the caller's name. It sees only the calls that
	// it has allowed, so a stranger cannot fill its charts.
	allowed := r.Call.Targets[:min(len(r.Call.Decisions), len(r.Call.Targets))]
	for i := range allowed {
		key := allowed[i].Key
		if key == nil || key.Account == call.Account || key.Account == caller.Account {
			continue
		}
		if call.Account = key.Account; caller.Kind != region.PrincipalService {
			call.Caller = arn.Prefix + r.Call.State.Region().Partition + ":iam::" + caller.Account + ":root"
			call.Session = call.Caller
		}
		store.Count(&call, r.usedKeys(room[:0], key.Account)...)
	}
}

// usedKeys appends the IDs of an account's keys on which the request is a cryptographic operation.
func (r *Request) usedKeys(ids []string, account string) []string {
	for i := range r.Call.Targets {
		t := &r.Call.Targets[i]
		if t.Key != nil && t.Key.Account == account && cryptographic(t.Permission) && !slices.Contains(ids, t.Key.ID) {
			ids = append(ids, t.Key.ID)
		}
	}
	return ids
}

// cryptographic goes by the permission, which is the same in every protocol.
func cryptographic(permission string) bool { return effect.OfAction(permission).Has(effect.UsesKey) }

func (o *Outcome) kind() usage.Outcome {
	switch {
	case o.Err == nil:
		return usage.Succeeded
	case strings.HasPrefix(o.AuditCode, "AccessDenied") || o.Status == http.StatusForbidden:
		return usage.Denied
	case strings.HasPrefix(o.AuditCode, "Throttling") || o.Status == http.StatusTooManyRequests:
		return usage.Throttled
	case o.Status >= http.StatusInternalServerError:
		return usage.Failed
	}
	return usage.Rejected
}

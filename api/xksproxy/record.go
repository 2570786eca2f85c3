package xksproxy

import (
	"encoding/json"
	"time"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/hsm/xks"
	"github.com/trentkms/trent/internal/base/effect"
	"github.com/trentkms/trent/internal/request/pipeline"
)

// eventSource is the eventSource of the records: the service that callers sign for.
const eventSource = xks.Service + ".amazonaws.com"

// Events returns the events that the proxy records, with their effects.
func Events() map[effect.Event]effect.Set {
	all := map[effect.Event]effect.Set{{Source: eventSource, Name: healthCheck.name}: healthCheck.effects}
	for _, op := range operations {
		all[effect.Event{Source: eventSource, Name: op.name}] = op.effects
	}
	return all
}

// Describe implements pipeline.Operation. The record goes to the account that owns the key, or else to the
// operator's account.
func (x *exchange) Describe(r *pipeline.Request, record *audit.Record, _ any) {
	service := x.srv.cfg.Service
	record.EventSource, record.ReadOnly, record.RequestID = eventSource, true, ""
	record.RecipientAccountID, record.Resources = service.OperatorAccount(r.Call.State), []audit.Resource{}
	if x.kms != nil {
		record.RecipientAccountID = x.kms.Account
		record.Resources = append(record.Resources, audit.Resource{AccountID: x.kms.Account, ARN: service.KeyARN(x.kms)})
	}
	record.UserIdentity = audit.UserIdentity{
		Type: audit.TypeAWSService, AccountID: record.RecipientAccountID, AccessKeyID: r.Call.Caller.AccessKeyID,
		InvokedBy: "external key store " + x.store.Name,
	}
	asked := struct {
		Store    string               `json:"servedStore"`
		Key      string               `json:"xksKeyId,omitempty"`
		Metadata *xks.RequestMetadata `json:"requestMetadata,omitempty"`
	}{x.store.Name, x.key, x.metadata}
	if record.RequestParameters, _ = json.Marshal(asked); x.metadata != nil {
		record.RequestID = x.metadata.KMSRequestID // the id of AWS's own record of the call
	}
	about := map[string]any{"durationMicroseconds": time.Since(r.Start).Microseconds()}
	if x.decidedBy != "" {
		about["decidedBy"] = x.decidedBy
	}
	record.AdditionalEventData, _ = json.Marshal(about)
}

// UsedKey implements pipeline.KeyUser.
func (x *exchange) UsedKey() (*fsm.Key, string) {
	if x.kms == nil || !x.effects.Has(effect.UsesKey) {
		return nil, ""
	}
	return x.kms, "external key store " + x.store.Name
}

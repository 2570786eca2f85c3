package api

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/internal/request/pipeline"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/attest"
)

// AuditLog is where records are written; *audit.Log is it.
type AuditLog interface {
	// Append writes the records of one call before its answer leaves.
	Append(ctx context.Context, recs ...[]byte) error
}

// recorded is an input whose record shows more than the request said: effective defaults.
type recorded interface{ Recorded() region.Input }

// Describe implements pipeline.Operation.
func (k *kmsCall) Describe(r *pipeline.Request, record *audit.Record, out any) {
	c, op := &r.Call, k.op
	if !strings.Contains(r.Name, "CustomKeyStore") { // those have no resources at all
		record.Resources = k.resources[:0]
	}
	for _, res := range c.Resources {
		record.Resources = append(record.Resources, audit.Resource{AccountID: res.Account, ARN: res.ARN})
	}
	text := k.text[:0]
	if op != nil && op.request != nil && k.invalid == nil {
		in := k.in
		if full, ok := in.(recorded); ok {
			in = full.Recorded()
		}
		text = op.request.Append(text, in)
		record.RequestParameters = text
	}
	record.AdditionalEventData = attested(notesOf(text[len(text):], c, k.receivedIn), c)
	switch {
	case op == nil: // it has no row; the model's names tell reads from writes
		record.ReadOnly = strings.HasPrefix(r.Name, "List") || strings.HasPrefix(r.Name, "Describe")
	case op.readOnly():
		record.ReadOnly = true
	case r.Outcome.Err == nil:
		record.ResponseElements = op.responseElements(c, out)
	}
}

// notesOf appends additionalEventData to b: the call's notes, and the region that has forwarded it, if any.
func notesOf(b []byte, c *region.Call, receivedIn string) []byte {
	notes := c.Notes()
	if receivedIn != "" {
		notes = append(slices.Clip(notes), region.Note{Name: "receivedInRegion", Value: receivedIn})
	}
	return pipeline.AppendNotes(b, notes)
}

// recordedRegisters are those of an enclave that records show.
var recordedRegisters = []int{1, 2, 3, 4, 8}

// attested adds the enclave that gets the answer of an attested call to additionalEventData.
func attested(b []byte, c *region.Call) []byte {
	if len(c.Targets) == 0 || c.Targets[0].Conditions.Recipient == nil {
		return b
	}
	d := c.Targets[0].Conditions.Recipient
	shown := []region.Note{{Name: "attestationDocumentModuleId", Value: d.ModuleID}}
	add := func(name string, register int) {
		if value := d.Register(register); value != "" {
			shown = append(shown, region.Note{Name: name, Value: value})
		}
	}
	if d.TPM {
		for n := range attest.TPMRegisters {
			add("attestationDocumentNitroTPMPCR"+strconv.Itoa(n), n)
		}
	} else {
		add("attestationDocumentEnclaveImageDigest", 0)
		for _, n := range recordedRegisters {
			add("attestationDocumentEnclavePCR"+strconv.Itoa(n), n)
		}
	}
	if len(b) == 0 {
		b = append(b, '{')
	} else {
		b[len(b)-1] = ','
	}
	return append(pipeline.AppendNotes(append(b, `"recipient":`...), shown), '}')
}

// responseElements renders the responseElements of a success as the row says.
func (op *Operation) responseElements(c *region.Call, out any) []byte {
	switch op.Response {
	case RespondKeyARN:
		if arn := keyARN(c); arn != "" {
			return append(audit.AppendString([]byte(`{"keyId":`), arn), '}')
		}
	case RespondOutput:
		if out != nil {
			return op.response.Append(make([]byte, 0, 1<<10), out)
		}
	case RespondOutputAndKey:
		if out != nil {
			b := op.response.Append(nil, out)
			return append(audit.AppendString(append(b[:len(b)-1], `,"keyId":`...), keyARN(c)), '}')
		}
	}
	return nil
}

// keyARN is the ARN of the call's first key, "" if it has none.
func keyARN(c *region.Call) string {
	for i := range c.Targets {
		if t := &c.Targets[i]; t.Key != nil {
			return t.ARN
		}
	}
	return ""
}

// InternalRecord renders the record of a change that the region made by itself.
func InternalRecord(regionName string, ev region.InternalEvent) []byte {
	return pipeline.InternalRecord(regionName, ev)
}

// OperatorRecord renders the record of something that an operator did to the region.
func OperatorRecord(regionName string, ev region.OperatorEvent) []byte {
	seeds := []string{"trent/operator/1", ev.Name, ev.At.UTC().Format(time.RFC3339Nano), string(ev.Command[:])}
	for _, d := range ev.Details {
		seeds = append(seeds, d.Value)
	}
	var keys []audit.Resource
	for _, res := range ev.Resources {
		seeds = append(seeds, res.ARN)
		keys = append(keys, audit.Resource{AccountID: res.Account, ARN: res.ARN})
	}
	agent := "trent operator"
	if ev.Internal {
		agent = audit.InternalCaller
	}
	r := audit.Record{
		UserIdentity: audit.InternalIdentity(ev.Account), EventTime: ev.At, EventName: ev.Name, AWSRegion: regionName,
		SourceIPAddress: audit.InternalCaller, UserAgent: agent, EventType: audit.TypeServiceEvent,
		EventID: audit.EventID(seeds...), Resources: keys, RecipientAccountID: ev.Account, ServiceEventDetails: pipeline.AppendNotes(nil, ev.Details),
		RequestID: ev.RequestID,
	}
	return r.AppendJSON(nil)
}

func syncRecord(regionName, account, keyARN string, at time.Time) []byte {
	r := audit.Record{
		UserIdentity: audit.InternalIdentity(account), EventTime: at, EventName: "SynchronizeMultiRegionKey", AWSRegion: regionName,
		SourceIPAddress: audit.InternalCaller, UserAgent: audit.InternalCaller, RequestID: pipeline.NewID(), EventID: pipeline.NewID(),
		Resources:          []audit.Resource{{AccountID: account, ARN: keyARN}},
		RecipientAccountID: account,
		ResponseElements:   append(audit.AppendString([]byte(`{"keyId":`), keyARN), '}'),
	}
	return r.AppendJSON(nil)
}

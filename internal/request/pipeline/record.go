package pipeline

import (
	"context"
	"crypto/tls"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/internal/base/fair"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/fault"
)

// OmitRecord leaves a request out of the audit log: it names no operation, another region or a later change
// records it, or it is one of a flood of refusals.
func (r *Request) OmitRecord() { r.unrecorded = true }

// Audit writes the request's record, once. The pipeline calls it before the response; an operation that
// streams its response calls it before the first byte. There is none for a caller who is not known, and none
// for a change, which every node that applies it records.
func (r *Request) Audit() (err error) {
	if r.audited || r.unrecorded || r.Call.Caller == nil || r.Call.Proposed() {
		return nil
	}
	defer catch(&err)
	r.audited = true
	if r.local != nil {
		return r.local.Record(r.record(nil))
	}
	buf := recordBuffers.get()
	defer recordBuffers.put(buf)
	var lines [][]byte
	if r.Outcome.Err != nil && !r.allowed {
		lines = r.recordRefusal(*buf)
	} else {
		lines = r.recordAllowed(*buf)
	}
	if len(lines) == 0 {
		return nil
	}
	*buf = lines[0]
	r.ctx.unseat()
	ctx := context.Background() // a client that leaves does not undo what was done
	if r.p.limits.seats.Flooded() {
		ctx = fair.Hurry(ctx)
	}
	if err := r.p.cfg.Audit.Append(ctx, lines...); err != nil {
		return fault.Unavailable(fmt.Errorf("%w: %w", ErrNoRecord, err))
	}
	return nil
}

// recordAllowed renders the records of a call that was allowed, whether or not it has succeeded.
func (r *Request) recordAllowed(buf []byte) [][]byte {
	out, size := r.Output, 0
	if r.Outcome.Err != nil {
		out = nil
	}
	lines := r.records(buf, out)
	for _, line := range lines {
		size += len(line)
	}
	r.p.limits.audit.Wrote(r.account(), r.principal(), size)
	return lines
}

// records renders the record for the caller's account into buf. An allowed call on the keys or the role of other
// accounts has one more for each owner, tied together by sharedEventID.
func (r *Request) records(buf []byte, out any) [][]byte {
	record, owners := r.record(out), r.otherOwners()
	if len(owners) > 0 {
		record.SharedEventID = NewID()
	}
	lines := append(r.room.lines[:0], record.AppendJSON(buf))
	identity := record.UserIdentity
	for _, owner := range owners {
		record.UserIdentity, record.RecipientAccountID, record.EventID = identity.ForeignIdentity(), owner, NewID()
		lines = append(lines, record.AppendJSON(nil))
	}
	return lines
}

// otherOwners are the other accounts whose keys or role a call is about, each once. As at AWS, they
// also learn of calls that fail, but not of those that are denied: a stranger cannot write to their log.
func (r *Request) otherOwners() (owners []string) {
	if r.Outcome.Err != nil && (!r.allowed || strings.HasPrefix(r.Outcome.AuditCode, "AccessDenied")) {
		return nil
	}
	for i := range r.Call.Targets {
		t, owner := &r.Call.Targets[i], ""
		if t.Key != nil {
			owner = t.Key.Account
		} else if t.Assumed {
			owner = t.Account
		}
		if owner != "" && owner != r.Call.Caller.Account && !slices.Contains(owners, owner) {
			owners = append(owners, owner)
		}
	}
	return owners
}

// record fills in what all records have in common, and lets the operation add the rest.
func (r *Request) record(out any) *audit.Record {
	c, client, record := &r.Call, &r.Client, &r.room.record
	*record = audit.Record{
		UserIdentity: identityOf(c.Caller), EventTime: c.Now, EventName: r.Name, AWSRegion: r.p.cfg.Service.Region(),
		SourceIPAddress: client.IP(), UserAgent: client.UserAgent, VPCEndpointID: client.VpceID,
		RequestID: r.ID, EventID: r.event, RecipientAccountID: c.Caller.Account,
		ErrorCode: r.Outcome.AuditCode, ErrorMessage: r.Outcome.Message,
	}
	if t := client.TLS; t != nil {
		record.TLSDetails = &r.room.tls
		r.room.tls = audit.TLSDetails{
			TLSVersion: tlsVersion(t.Version), CipherSuite: cipherSuite(t.CipherSuite), KeyExchange: t.CurveID.String(),
			ClientProvidedHostHeader: client.Host,
		}
	}
	if s := c.Service; s != nil { // a registered service has signed the request
		name := r.p.cfg.Service.ServiceName(s.Name)
		record.SourceIPAddress, record.UserAgent, record.UserIdentity.InvokedBy = name, name, name
		if s.Via == "" {
			record.UserIdentity = audit.ServiceIdentity(name)
		}
	}
	r.op.Describe(r, record, out)
	return record
}

// identityOf is the caller as records show it.
func identityOf(c *region.Caller) audit.UserIdentity {
	u := audit.UserIdentity{
		PrincipalID: c.PrincipalID, ARN: c.ARN, AccountID: c.Account, AccessKeyID: c.AccessKeyID, UserName: c.UserName,
	}
	if c.Session != nil {
		u.Session = sessionOf(c)
	}
	switch c.Kind {
	case region.PrincipalRoot:
		u.Type = audit.TypeRoot
	case region.PrincipalUser:
		u.Type = audit.TypeIAMUser
	case region.PrincipalRoleSession:
		u.Type = audit.TypeAssumedRole
	case region.PrincipalFederatedUser:
		u.Type = audit.TypeFederatedUser
	case region.PrincipalService:
		u.Type = audit.TypeAWSService
	case region.PrincipalOperator:
		u.Type = audit.TypeOperator
	case region.PrincipalWebIdentity:
		u = audit.UserIdentity{Type: audit.TypeWebIdentityUser, PrincipalID: c.PrincipalID, UserName: c.UserName, IdentityProvider: c.ARN}
	}
	return u
}

// sessionOf describes temporary credentials, with the role behind a role session.
func sessionOf(c *region.Caller) *audit.SessionContext {
	s := &audit.SessionContext{CreationDate: c.Session.Issued}
	if f := c.Session.FederatedBy(); f != nil {
		s.FederatedProvider = f.URL
	}
	if c.Kind == region.PrincipalRoleSession {
		role := c.Standing.Identity
		s.Issuer = &audit.SessionIssuer{
			Type: "Role", PrincipalID: role.ID, ARN: c.Standing.IdentityARN, AccountID: role.Account, UserName: role.Name,
		}
	}
	return s
}

// AppendNotes appends notes to b as a JSON object, or returns nil if there are none.
func AppendNotes(b []byte, list []region.Note) []byte {
	if len(list) == 0 {
		return nil
	}
	b = append(b, '{')
	for i, n := range list {
		if i > 0 {
			b = append(b, ',')
		}
		b = append(audit.AppendString(b, n.Name), ':')
		b = audit.AppendString(b, n.Value)
	}
	return append(b, '}')
}

// InternalRecord renders the record of a change that the region made by itself. Its event id follows from the change, so that a change
// proposed twice has one id.
func InternalRecord(regionName string, ev region.InternalEvent) []byte {
	seeds := []string{"trent/internal/1", ev.Name, ev.KeyARN, ev.At.UTC().Format(time.RFC3339Nano)}
	for _, d := range ev.Details { // several events of one key fall into one millisecond
		seeds = append(seeds, d.Value)
	}
	r := audit.Record{
		UserIdentity: audit.InternalIdentity(ev.Key.Account), EventTime: ev.At, EventName: ev.Name, AWSRegion: regionName,
		SourceIPAddress: audit.InternalCaller, UserAgent: audit.InternalCaller, EventType: audit.TypeServiceEvent,
		EventID:            audit.EventID(seeds...),
		Resources:          []audit.Resource{{AccountID: ev.Key.Account, ARN: ev.KeyARN}},
		RecipientAccountID: ev.Key.Account, ServiceEventDetails: AppendNotes(nil, ev.Details), AdditionalEventData: AppendNotes(nil, ev.Also),
	}
	if ev.Name != "DeleteExpiredKeyMaterial" {
		r.ResponseElements = append(audit.AppendString([]byte(`{"keyId":`), ev.KeyARN), '}')
	}
	return r.AppendJSON(nil)
}

// tlsVersion is the name of a TLS version as audit records have it.
func tlsVersion(v uint16) string {
	switch v {
	case tls.VersionTLS12:
		return "TLSv1.2"
	case tls.VersionTLS13:
		return "TLSv1.3"
	}
	return tls.VersionName(v)
}

// cipherSuite is the name of a cipher suite as audit records have it. The library builds the list of all suites to find one, so those of
// TLS 1.3 are named here.
func cipherSuite(id uint16) string {
	switch id {
	case tls.TLS_AES_128_GCM_SHA256:
		return "TLS_AES_128_GCM_SHA256"
	case tls.TLS_AES_256_GCM_SHA384:
		return "TLS_AES_256_GCM_SHA384"
	case tls.TLS_CHACHA20_POLY1305_SHA256:
		return "TLS_CHACHA20_POLY1305_SHA256"
	}
	return tls.CipherSuiteName(id)
}

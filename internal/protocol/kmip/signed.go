package kmip

import (
	"context"
	"errors"
	"slices"

	"github.com/trentkms/trent/api/jsonapi"
	"github.com/trentkms/trent/internal/protocol/kmip/ttlv"
	"github.com/trentkms/trent/internal/request/pipeline"
	"github.com/trentkms/trent/internal/service/secrets"
	"github.com/trentkms/trent/region"
)

// Target stands before the name of an operation in X-Amz-Target. Requests are signed for Service.
const (
	Target  = "TrentKMIP."
	Service = "kmip"
)

// ReKeyInput names a key.
type ReKeyInput struct {
	secrets.Ref `wire:",inline"`
}

// RevokeInput names an object, and says why it is revoked.
type RevokeInput struct {
	secrets.Ref `wire:",inline"`
	Reason      RevocationReason `wire:"Reason" default:"unspecified"`
	Message     string           `wire:"Message" len:"0..1024" default:""`
}

// RevocationReason is the name of a Revocation Reason Code.
type RevocationReason string

// Enum implements shape.Enum. The names are in the order of their codes, from 1.
func (RevocationReason) Enum() []string {
	return []string{
		"unspecified", "key-compromise", "ca-compromise", "affiliation-changed", "superseded", "cessation-of-operation",
		"privilege-withdrawn",
	}
}

// ReKeyOutput names the new key.
type ReKeyOutput struct {
	SecretID string `wire:"SecretId"`
}

// RevokeOutput has the state that the object is in now.
type RevokeOutput struct {
	State string `wire:"State"`
}

const tagRevocationText ttlv.Tag = 0x420080

// API returns Re-key and Revoke for callers who sign their requests, and name the keyring. They run
// the rows of KMIP's table. charge is as in Config.
func API(service *region.Service, charge func(context.Context, *pipeline.Request) error) *jsonapi.API {
	server := &Server{cfg: Config{Service: service, Charge: charge}}
	rekey := signed(server, "ReKey",
		func(in *ReKeyInput) (secrets.Ref, ttlv.Item) { return in.Ref, ttlv.Item{} },
		func(c *call) *ReKeyOutput { return &ReKeyOutput{c.made[0]} })
	revoke := signed(server, "Revoke",
		func(in *RevokeInput) (secrets.Ref, ttlv.Item) {
			var message ttlv.Item
			if in.Message != "" {
				message = ttlv.String(tagRevocationText, in.Message)
			}
			code := slices.Index(in.Reason.Enum(), string(in.Reason)) + 1
			return in.Ref, ttlv.Struct(tagRevocationReason, number(tagRevocationReasonCode, int64(code)), message)
		},
		func(c *call) *RevokeOutput { return &RevokeOutput{stateNames[c.object.State]} })
	return &jsonapi.API{
		Target: Target, Service: Service, Source: eventSource, Rate: 50,
		Operations: map[string]*jsonapi.Operation{"ReKey": rekey, "Revoke": revoke},
	}
}

// signed offers a row. request returns the object and the rest of the payload.
func signed[In, Out any](s *Server, name string, request func(*In) (secrets.Ref, ttlv.Item), response func(*call) *Out) *jsonapi.Operation {
	all := operations()
	row := all[slices.IndexFunc(all[:], func(op operation) bool { return op.name == name })]
	op := jsonapi.Define[In, Out](nil).With(row.effects)
	op.Do, op.Unrestricted = nil, true // the row needs actions on the keyring, and none of its own name
	op.Own = func(in any) pipeline.Operation {
		ref, more := request(in.(*In))
		c := &call{
			message: &message{conn: &conn{Server: s}, minor: newestMinor, room: maxResponse},
			op:      row, named: ref.KeyID, in: ttlv.Struct(tagRequestPayload, ttlv.String(tagID, ref.SecretID), more),
		}
		return signedCall{c, func() any { return response(c) }}
	}
	return op
}

// signedCall is a call that answers in JSON.
type signedCall struct {
	*call
	response func() any
}

// Perform implements pipeline.Operation.
func (c signedCall) Perform(ctx context.Context, r *pipeline.Request) (any, error) {
	_, err := c.call.Perform(ctx, r)
	if f, ok := errors.AsType[*failure](err); ok {
		return nil, &jsonapi.Error{Name: reasonNames[f.reason], Message: f.message}
	}
	if err != nil {
		return nil, err
	}
	return c.response(), nil
}

// Package enrolment makes, lists and removes the clients of KMIP and of Vault's API. An enrolment
// is one operation, composed of those of IAM and KMS, so it needs the permissions of all that it
// does.
//
// The package guarantees:
//   - a user or role that enrolment has not made gets new permissions only if that is asked for;
//   - the credential comes last: an enrolment that is refused has issued none, and can be repeated;
//   - enrolments that run at the same time keep each other's changes, and so do those of other
//     regions;
//   - no keyring is ever deleted.
package enrolment

import (
	"context"
	"fmt"
	"net/http"
	"regexp"

	"github.com/trentkms/trent/api/jsonapi"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/base/effect"
	"github.com/trentkms/trent/internal/request/compose"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/arn"
	"github.com/trentkms/trent/region/iam"
	"github.com/trentkms/trent/region/iamfault"
	"github.com/trentkms/trent/region/shape"
)

// Target stands before the name of an operation in X-Amz-Target. Requests are signed for Service.
const (
	Target  = "TrentEnrolment."
	Service = "iam"
)

// The protocols of clients.
const (
	KMIP  = "kmip"
	Vault = "vault"
)

// Listeners describes the node's listener for a protocol. host is the one by which the caller has
// reached the node.
type Listeners func(protocol, host string) ListenerOutput

// API returns the table of operations.
func API(service *region.Service, listeners Listeners) *jsonapi.API {
	t := &table{service, listeners}
	kmip := define(t, (*request).enrolKMIP, "Name", "Keyring", "ExistingUser")
	kmip.Response = kmip.Output.MustSelect("Arn", "Keyring", "CertificateId")
	vault := define(t, (*request).enrolVault, "Name", "Mounts", "Keys", "Write", "Days", "ExistingUser", "Issuer", "Subjects", "LoginMount")
	vault.Response = vault.Output.MustSelect("Arn", "TokenId", "LoginMount")
	vault.Wipe = func(out any) { vault.Output.Wipe(out) }
	remove := define(t, (*request).remove, "Protocol", "Name", "Role")
	remove.Response = remove.Output.MustSelect("Arn", "Deleted")
	list := define(t, (*request).list, "Protocol", "Marker")
	list.Unrestricted = false
	// A restore lists the parts of an enrolment, and need not list the whole.
	const enrols = effect.ChangesRights | effect.Changes | effect.Transient
	return &jsonapi.API{
		Target: Target, Service: Service, Source: "trent.amazonaws.com", Rate: 50,
		Operations: map[string]*jsonapi.Operation{
			"EnrolKMIPClient":      kmip.With(enrols | effect.AcceptsCredential),
			"EnrolVaultClient":     vault.With(enrols | effect.ReturnsCredential),
			"RemoveEnrolledClient": remove.With(effect.RevokesRights | effect.Destroys | effect.Transient),
			"ListEnrolledClients":  list.With(effect.ReadsMetadata),
			"GetClientListener":    define(t, (*request).listener, "Protocol").With(effect.ReadsMetadata),
		},
	}
}

type table struct {
	service   *region.Service
	listeners Listeners
}

// request is one call of an operation.
type request struct {
	*table
	parts   compose.Parts
	call    *region.Call
	account string
}

func define[In, Out any](t *table, do func(*request, context.Context, *In) (*Out, error), recorded ...string) *jsonapi.Operation {
	op := jsonapi.Define[In, Out](nil, recorded...)
	op.Do, op.Unrestricted = nil, true
	op.Compose = func(ctx context.Context, parts compose.Parts, c *region.Call, in any) (any, error) {
		out, err := do(&request{t, parts, c, c.Caller.Account}, ctx, in.(*In))
		if err != nil {
			return nil, err
		}
		return out, nil
	}
	return op
}

// ListenerInput names a protocol.
type ListenerInput struct {
	Protocol string `wire:"Protocol,required" pattern:"kmip|vault"`
}

// ListenerOutput has host and port for KMIP and a URL for Vault's API, or "" if the node does not
// serve it.
type ListenerOutput struct {
	Address string `wire:"Address" default:""`
	// CA and ServerCertificate are a KMIP listener's, in PEM. CA is "" if the node does not have it.
	// ServerCertificate is followed by the issuers that the listener sends.
	CA                string `wire:"CA" default:""`
	ServerCertificate string `wire:"ServerCertificate" default:""`
}

func (r *request) listener(_ context.Context, in *ListenerInput) (*ListenerOutput, error) {
	out := r.listeners(in.Protocol, r.parts.Host())
	return &out, nil
}

func (r *request) address(protocol string) string {
	return r.listeners(protocol, r.parts.Host()).Address
}

// find returns a user or role as it is now, nil if there is none, to a caller who may read it.
func (r *request) find(ctx context.Context, of fsm.IdentityType, name string) (*fsm.Identity, error) {
	var in region.Input = &iam.GetUserInput{UserName: shape.Some(name)}
	if of == fsm.IdentityRole {
		in = &iam.RoleNameInput{RoleName: name}
	}
	if err := r.parts.ReadIAM(ctx, "Get"+region.IdentityKindOf(of).Title, in); err != nil && !compose.Is(err, "NoSuchEntity") {
		return nil, err
	}
	st, err := r.service.View(ctx)
	if err != nil {
		return nil, err
	}
	return st.IdentityNamed(r.account, of, name), nil
}

// made returns the user or role that an earlier step has made or found.
func (r *request) made(ctx context.Context, of fsm.IdentityType, name string) (*fsm.Identity, error) {
	st, err := r.service.View(ctx)
	if err != nil {
		return nil, err
	}
	i := st.IdentityNamed(r.account, of, name)
	if i == nil {
		return nil, iamfault.NoSuchEntity("The client %s was removed meanwhile.", name)
	}
	return i, nil
}

// change takes a step whose answer is not needed.
func (r *request) change(ctx context.Context, operation string, keyrings ...string) error {
	_, err := r.parts.ChangeIAM(ctx, compose.Step{Operation: operation, Keys: keyrings})
	return err
}

func refuse(code, format string, args ...any) error {
	return &iamfault.Error{Name: code, Status: http.StatusBadRequest, Message: fmt.Sprintf(format, args...)}
}

func invalid(format string, args ...any) error { return refuse("ValidationException", format, args...) }

func notMade(kind, name, advice string) error {
	return refuse("EntityAlreadyExists", "There is a %s %s already, and it is no %s", kind, name, advice)
}

func noStep(step compose.Step) error {
	return fmt.Errorf("the request has no step %s with %d keys", step.Operation, len(step.Keys))
}

var keyResource = regexp.MustCompile(`^key/[0-9a-f-]{36}$`)

// ownKeys reports whether a step names only keys that the caller's account can have in the region
// that asks for the step.
func ownKeys(s *region.Service, c *region.Call, received string, step compose.Step) bool {
	for _, key := range step.Keys {
		a, _ := arn.Parse(key)
		want := arn.ARN{Partition: s.Partition(), Service: "kms", Region: received, Account: c.Caller.Account, Resource: a.Resource}
		if a != want || !keyResource.MatchString(a.Resource) {
			return false
		}
	}
	return true
}

// credentials returns a user's credentials of one kind.
func credentials(u *fsm.Identity, kind fsm.CredentialKind) (found []fsm.Credential) {
	for _, c := range u.Credentials {
		if c.Kind == kind {
			found = append(found, c)
		}
	}
	return found
}

func hasAccessKeys(st *fsm.State, u *fsm.Identity) bool {
	for range st.AccessKeysOf(u.Account, u.ID) {
		return true
	}
	return false
}

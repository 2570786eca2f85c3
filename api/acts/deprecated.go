// Package acts describes the operations of the operator API, whose table has moved to an internal
// package.
//
// Deprecated: see docs/reference/operator-reference.md. This package keeps the names of release 0.2.0 and gets
// no new ones.
package acts

import (
	"net/url"
	"strings"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/service/operator"
)

// Prefix begins the actions of the operator API in policies.
const Prefix = "trent:"

// Reach is how far the result of an act reaches. The zero value is none, so that every act has to choose; whoever adds one asks what somebody
// could do with its result who means ill.
type Reach uint8

const (
	// Region is what looks after the region: policies of the operator's account allow it.
	Region Reach = iota + 1
	// Beyond is what leads to key material, or to accounts other than the caller's own: it takes the admin socket or a named operator.
	Beyond
	// Socket is what nobody may do over the operator API.
	Socket
)

// Act is something that operators do.
type Act struct {
	// Pattern is that of the request, as http.ServeMux takes it.
	Pattern string
	// Action is its name in policies and audit records, without Prefix.
	Action string
	Reach  Reach
	// further reports whether a request for an act of the reach Region goes beyond it.
	further func(*Request) bool
	// final reports whether what a request does, by its body, cannot be undone; nil for acts that always can be.
	final func(body []byte) bool
}

// Request is a request for an act, as far as its reach depends on it.
type Request struct {
	Path  string
	Body  []byte
	State *fsm.State
}

// For is the method and path of a request for an act on something that has a name, which the pattern has a wildcard for.
func (a *Act) For(name string) string {
	before, rest, named := strings.Cut(a.Pattern, "{")
	if !named {
		return a.Pattern
	}
	_, after, _ := strings.Cut(rest, "}")
	return before + url.PathEscape(name) + after
}

// ReadOnly reports whether the act changes nothing; nil is no act.
func (a *Act) ReadOnly() bool { return a != nil && strings.HasPrefix(a.Pattern, "GET ") }

// Beyond reports whether no policy can allow a request for the act.
func (a *Act) Beyond(r *Request) bool { return a.Reach != Region || a.further != nil && a.further(r) }

// table has every request of the admin API.
var table = func() (all []*Act) {
	for _, o := range operator.All() {
		all = append(all, &Act{
			Pattern: o.Pattern, Action: o.Action, Reach: Reach(o.Level), final: o.Irreversible,
			further: func(r *Request) bool { return o.NeedsNamed(r.Path, r.Body, r.State) },
		})
	}
	return all
}()

// CanBeFinal reports whether there are requests for the act that cannot be undone, Final whether one is such, by its body. A region can want
// the word of a second operator for those.
func (a *Act) CanBeFinal() bool { return a.final != nil }

// Final is described at CanBeFinal.
func (a *Act) Final(body []byte) bool { return a.final != nil && a.final(body) }

// The operations of release 0.2.0.
var (
	GetStatus               = Of(operator.GetStatus.Pattern)
	GetDebugBundle          = Of(operator.GetDebugBundle.Pattern)
	GetClientSettings       = Of(operator.GetClientSettings.Pattern)
	CreateClientCredentials = Of(operator.CreateClientCredentials.Pattern)
	ListMembers             = Of(operator.ListMembers.Pattern)
	RemoveMember            = Of(operator.RemoveMember.Pattern)
	ListNodes               = Of(operator.ListNodes.Pattern)
	StepDown                = Of(operator.StepDown.Pattern)
	SetBackTime             = Of(operator.SetBackTime.Pattern)
	CreateJoinToken         = Of(operator.CreateJoinToken.Pattern)
	SaveSnapshot            = Of(operator.SaveSnapshot.Pattern)
	OpenSnapshot            = Of(operator.OpenSnapshot.Pattern)
	ListRecoveryKeys        = Of(operator.ListRecoveryKeys.Pattern)
	RegisterRecoveryKey     = Of(operator.RegisterRecoveryKey.Pattern)
	RemoveRecoveryKey       = Of(operator.RemoveRecoveryKey.Pattern)
	GetDomainKeyRotation    = Of(operator.GetDomainKeyRotation.Pattern)
	RotateDomainKey         = Of(operator.RotateDomainKey.Pattern)
	ListAccounts            = Of(operator.ListAccounts.Pattern)
	CreateAccount           = Of(operator.CreateAccount.Pattern)
	RecoverRootCredentials  = Of(operator.RecoverRootCredentials.Pattern)
	ListGuardrails          = Of(operator.ListGuardrails.Pattern)
	PutGuardrail            = Of(operator.PutGuardrail.Pattern)
	DeleteGuardrail         = Of(operator.DeleteGuardrail.Pattern)
	ListServices            = Of(operator.ListServices.Pattern)
	CreateService           = Of(operator.CreateService.Pattern)
	DeleteService           = Of(operator.DeleteService.Pattern)
	ListOperators           = Of(operator.ListOperators.Pattern)
	AddOperator             = Of(operator.AddOperator.Pattern)
	RemoveOperator          = Of(operator.RemoveOperator.Pattern)
	ListConfirmations       = Of(operator.ListConfirmations.Pattern)
	RequireConfirmations    = Of(operator.RequireConfirmations.Pattern)
	ConfirmAct              = Of(operator.ConfirmAct.Pattern)
	WithdrawAct             = Of(operator.WithdrawAct.Pattern)
	ListServedStores        = Of(operator.ListServedStores.Pattern)
	CreateServedStore       = Of(operator.CreateServedStore.Pattern)
	DeleteServedStore       = Of(operator.DeleteServedStore.Pattern)
	CreateServedCredential  = Of(operator.CreateServedCredential.Pattern)
	DeleteServedCredential  = Of(operator.DeleteServedCredential.Pattern)
	PutServedKey            = Of(operator.PutServedKey.Pattern)
	DeleteServedKey         = Of(operator.DeleteServedKey.Pattern)
	PutServedPolicy         = Of(operator.PutServedPolicy.Pattern)
	BlockServedStore        = Of(operator.BlockServedStore.Pattern)
	UnblockServedStore      = Of(operator.UnblockServedStore.Pattern)
	ListQuotas              = Of(operator.ListQuotas.Pattern)
	SetQuota                = Of(operator.SetQuota.Pattern)
	LookupEvents            = Of(operator.LookupEvents.Pattern)
	ListKeyUses             = Of(operator.ListKeyUses.Pattern)
	TailEvents              = Of(operator.TailEvents.Pattern)
	ListRegions             = Of(operator.ListRegions.Pattern)
	CreateFederationToken   = Of(operator.CreateFederationToken.Pattern)
	ListFederationTokens    = Of(operator.ListFederationTokens.Pattern)
	WithdrawFederationToken = Of(operator.WithdrawFederationToken.Pattern)
	FederateRegion          = Of(operator.FederateRegion.Pattern)
	ConfirmRegion           = Of(operator.ConfirmRegion.Pattern)
	UnfederateRegion        = Of(operator.UnfederateRegion.Pattern)
	ForgetRegion            = Of(operator.ForgetRegion.Pattern)
	BeginIncarnation        = Of(operator.BeginIncarnation.Pattern)
	TrustRegion             = Of(operator.TrustRegion.Pattern)
	DistrustRegion          = Of(operator.DistrustRegion.Pattern)
	SetHomeRegion           = Of(operator.SetHomeRegion.Pattern)
	ShareIdentities         = Of(operator.ShareIdentities.Pattern)
	UnshareIdentities       = Of(operator.UnshareIdentities.Pattern)
)

// All returns the table.
func All() []*Act { return table }

// Of returns the act that a pattern is of, nil if there is none.
func Of(pattern string) *Act {
	for _, a := range table {
		if a.Pattern == pattern {
			return a
		}
	}
	return nil
}

// Denied reports whether no policy can allow an action, given with its prefix and in whatever case.
func Denied(action string) bool { return operator.NoPolicyAllows(action) }

package access

import "github.com/trentkms/trent/region/shape"

// Types of a Principal.
const (
	Anyone        = "Anyone"     // any principal of an account that no policy names
	AnyService    = "AnyService" // any service that no policy names
	Account       = "Account"    // the principals of another account that no policy names
	Service       = "Service"
	Provider      = "Provider" // the bearers of an identity provider's tokens
	Root          = "Root"
	User          = "User"
	Role          = "Role" // the sessions of a role that no policy names
	Session       = "Session"
	FederatedUser = "FederatedUser"
)

// Principal is whom an answer is about.
type Principal struct {
	Type    string `wire:"Type"`
	ARN     string `wire:"Arn"`
	Name    string `wire:"Name"`
	Account string `wire:"Account"`
	// External says that it does not belong to the caller's account.
	External bool `wire:"External"`
}

// Verdict says whether a principal may do something. A call is allowed if one of Ways holds and none
// of Unless does.
type Verdict struct {
	Answer string   `wire:"Answer"` // Yes, No, OnlyIf or Unknown
	Text   string   `wire:"Text"`
	Ways   []Clause `wire:"Ways"`
	Unless []Clause `wire:"Unless"`
	// Unmet are Allows and grants of which a condition is known to fail.
	Unmet []Clause `wire:"Unmet"`
}

// Clause holds if all its conditions do.
type Clause struct {
	Conditions []Condition `wire:"Conditions"`
	Sources    []Source    `wire:"Sources"`
}

// Condition is something that depends on the request.
type Condition struct {
	Text     string   `wire:"Text"`
	Operator string   `wire:"Operator"`
	Key      string   `wire:"Key"`
	Values   []string `wire:"Values"`
}

// Source is a statement or a grant.
type Source struct {
	Type      string `wire:"Type"`
	Policy    string `wire:"Policy"`
	Statement int32  `wire:"Statement"` // counted from 1; 0 for a grant
	Sid       string `wire:"Sid"`
	Text      string `wire:"Text"`
}

// Warning is something about a policy that its author should know.
type Warning struct {
	Code      string `wire:"Code"`
	Message   string `wire:"Message"`
	Statement int32  `wire:"Statement"` // counted from 1; 0 if it is about no single one
}

// Paging asks for a page.
type Paging struct {
	Limit  shape.Opt[int32]  `wire:"Limit" is:"LimitType"`
	Marker shape.Opt[string] `wire:"Marker" is:"MarkerType"`
}

// Page says whether an answer goes on. One that is truncated can be empty.
type Page struct {
	NextMarker shape.Opt[string] `wire:"NextMarker"`
	Truncated  bool              `wire:"Truncated"`
}

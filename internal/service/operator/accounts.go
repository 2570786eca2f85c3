package operator

import (
	"context"
	"time"

	"github.com/trentkms/trent/internal/base/effect"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/iam"
)

// Accounts and their guard rails, services and named operators.
var (
	ListAccounts = row("GET /v1/accounts", "ListAccounts", Policy, effect.ReadsMetadata, "operator account list",
		func(ctx context.Context, b *Backend, _ None) ([]region.AccountInfo, error) {
			return b.Service.Accounts(ctx)
		})
	// A new account can have keys already: in regions that follow this one, whose own it was.
	CreateAccount = row("POST /v1/accounts", "CreateAccount", Named,
		effect.ReturnsCredential|effect.Changes, "operator account create",
		func(ctx context.Context, b *Backend, in AccountRequest) (*region.NewAccount, error) {
			return b.Service.CreateAccount(ctx, in.ID)
		})
	RecoverRootCredentials = row("POST /v1/root-credentials", "RecoverRootCredentials", Socket,
		effect.ReturnsCredential|effect.Changes, "operator recover root-credentials",
		func(ctx context.Context, b *Backend, in RootRequest) (*RootResponse, error) {
			return b.Node.RecoverRoot(ctx, in)
		})
	// They are those of the account's root user, for an hour.
	CreateClientCredentials = row("POST /v1/client/credentials", "CreateClientCredentials", Socket,
		effect.ReturnsCredential, "operator env --credentials",
		func(ctx context.Context, b *Backend, in CredentialsRequest) (*ClientCredentials, error) {
			c, err := b.Service.OperatorSession(ctx, in.Account)
			if err != nil {
				return nil, err
			}
			return &ClientCredentials{c.AccessKeyID, string(c.SecretAccessKey.Bytes()), c.SessionToken, c.Expiration}, nil
		})
	// It gives the account's administrators a key that its policy kept from them.
	ResetKeyPolicy = row("POST /v1/key-policy/reset", "ResetKeyPolicy", Named,
		effect.ChangesRights, "operator reset-key-policy",
		func(ctx context.Context, b *Backend, in ResetKeyPolicyRequest) (*region.PolicyReset, error) {
			return b.Service.ResetKeyPolicy(ctx, in.Key, in.DryRun)
		}).irreversibleIf(func(in ResetKeyPolicyRequest) bool { return !in.DryRun })
	// An appliance whose certificate is approved for another's user keeps its keys in that account.
	ApproveCertificate = row("POST /v1/certificates/approve", "ApproveCertificate", Named,
		effect.AcceptsCredential, "operator approve-certificate",
		func(ctx context.Context, b *Backend, in ApproveCertificateRequest) (*iam.Approval, error) {
			return iam.Service{Service: b.Service}.ApproveCertificate(ctx, in.User, in.CertificateID, in.DryRun)
		})

	ListGuardrails = row("GET /v1/guardrails/{account}", "ListGuardrails", Policy,
		effect.ReadsMetadata, "operator guardrail list",
		func(ctx context.Context, b *Backend, in ByAccount) ([]region.Guardrail, error) {
			return b.Service.Guardrails(ctx, in.Account)
		})
	// Those whom a guard rail limits may not loosen it, whatever their policies say.
	PutGuardrail = row("PUT /v1/guardrails/{account}", "PutGuardrail", Named,
		effect.ChangesRights, "operator guardrail put",
		func(ctx context.Context, b *Backend, in PutGuardrailRequest) (None, error) {
			return None{}, b.Service.PutGuardrail(ctx, in.Account, in.Name, in.Document)
		})
	DeleteGuardrail = row("DELETE /v1/guardrails/{account}", "DeleteGuardrail", Named,
		effect.ChangesRights, "operator guardrail delete",
		func(ctx context.Context, b *Backend, in DeleteGuardrailRequest) (None, error) {
			return None{}, b.Service.DeleteGuardrail(ctx, in.Account, in.Name)
		})

	ListServices = row("GET /v1/services", "ListServices", Policy, effect.ReadsMetadata, "iam service list",
		func(ctx context.Context, b *Backend, _ None) ([]region.RegisteredService, error) {
			return b.Service.Services(ctx)
		})
	// A service calls for every access key id that it knows.
	CreateService = row("POST /v1/services", "CreateService", Named,
		effect.ReturnsCredential|effect.GrantsRights, "iam service create",
		func(ctx context.Context, b *Backend, in NameRequest) (*region.RegisteredService, error) {
			return b.Service.RegisterService(ctx, in.Name)
		})
	DeleteService = row("DELETE /v1/services/{name}", "DeleteService", Policy,
		effect.RevokesRights|effect.Destroys, "iam service delete",
		func(ctx context.Context, b *Backend, in ByAccessKey) (None, error) {
			return None{}, b.Service.DeleteService(ctx, in.Name, in.AccessKeyID)
		})

	ListOperators = row("GET /v1/operators", "ListOperators", Policy, effect.ReadsMetadata, "operator operators list",
		func(ctx context.Context, b *Backend, _ None) ([]region.NamedOperator, error) {
			return b.Service.Operators(ctx)
		})
	AddOperator = row("POST /v1/operators", "AddOperator", Socket,
		effect.ReturnsCredential|effect.GrantsRights, "operator operators add",
		func(ctx context.Context, b *Backend, in NameRequest) (*region.NamedOperator, error) {
			return b.Service.AddOperator(ctx, in.Name)
		})
	RemoveOperator = row("DELETE /v1/operators/{name}", "RemoveOperator", Socket,
		effect.RevokesRights|effect.Destroys, "operator operators remove",
		func(ctx context.Context, b *Backend, in ByAccessKey) (None, error) {
			return None{}, b.Service.RemoveOperator(ctx, in.Name, in.AccessKeyID)
		})
)

type accountsNode interface {
	RecoverRoot(ctx context.Context, in RootRequest) (*RootResponse, error)
}

// ApproveCertificateRequest is the request of ApproveCertificate.
type ApproveCertificateRequest struct {
	User          string `json:"user"` // its ARN
	CertificateID string `json:"certificateId"`
	DryRun        bool   `json:"dryRun,omitempty"`
}

// AccountRequest is the request of CreateAccount.
type AccountRequest struct {
	ID string `json:"id"`
}

// RootRequest is the request of RecoverRootCredentials.
type RootRequest struct {
	Account   string `json:"account,omitempty"`   // the configuration's if empty
	RevokeOld bool   `json:"revokeOld,omitempty"` // delete the root user's other access keys
}

// RootResponse is its response. The secret is shown once.
type RootResponse struct {
	Account         string   `json:"account"`
	AccessKeyID     string   `json:"accessKeyId"`
	SecretAccessKey string   `json:"secretAccessKey"`
	Deleted         []string `json:"deleted,omitempty"`
}

// CredentialsRequest is the request of CreateClientCredentials.
type CredentialsRequest struct {
	Account string `json:"account,omitempty"` // the operator's if empty
}

// ClientCredentials are its response.
type ClientCredentials struct {
	AccessKeyID     string    `json:"accessKeyId"`
	SecretAccessKey string    `json:"secretAccessKey"`
	SessionToken    string    `json:"sessionToken"`
	Expiration      time.Time `json:"expiration"`
}

// ResetKeyPolicyRequest is the request of ResetKeyPolicy.
type ResetKeyPolicyRequest struct {
	Key    string `json:"key"` // an ARN, or a key id of the operator's account
	DryRun bool   `json:"dryRun,omitempty"`
}

// ByAccount is a request about an account.
type ByAccount struct {
	Account string `json:"-" path:"account"`
}

// PutGuardrailRequest is the request of PutGuardrail.
type PutGuardrailRequest struct {
	Account  string `json:"-" path:"account"`
	Name     string `json:"name"`
	Document string `json:"document,omitempty"`
}

// DeleteGuardrailRequest is the request of DeleteGuardrail.
type DeleteGuardrailRequest struct {
	Account string `json:"-" path:"account"`
	Name    string `json:"-" query:"name"`
}

// NameRequest creates a service or a named operator.
type NameRequest struct {
	Name string `json:"name"`
}

// ByAccessKey is a request about a service, a named operator or a served store, or about one of
// its access keys.
type ByAccessKey struct {
	Name        string `json:"-" path:"name"`
	AccessKeyID string `json:"-" query:"access-key-id"`
}

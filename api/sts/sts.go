// Package sts is the table of the STS operations that Trent performs (API version 2011-06-15). What they do is in package region/iam,
// how they are served in package api.
package sts

import (
	"sync"

	"github.com/trentkms/trent/api/query"
	"github.com/trentkms/trent/internal/base/effect"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/iam"
)

// service abbreviates the receiver of the operations' functions.
type service = iam.Service

// API returns the table.
func API() *query.API { return table() }

// table is built when the first server starts.
var table = sync.OnceValue(func() *query.API {
	return query.NewAPI("sts", "2011-06-15", []*query.Operation{
		query.Recorded(query.Define(query.Row{
			Name: "AssumeRole", Effects: effect.ReturnsCredential, Lead: effect.ByRoleSession,
			Request: []string{"RoleArn", "RoleSessionName", "PolicyArns", "Policy", "DurationSeconds", "Tags", "TransitiveTagKeys",
				"ExternalId", "SourceIdentity"},
		}, service.AssumeRole), shownRole, "Credentials", "AssumedRoleUser"),
		query.Recorded(query.Define(query.Row{
			Name: "AssumeRoleWithWebIdentity", Effects: effect.ReturnsCredential, Lead: effect.ByRoleSession,
			Request: []string{"RoleArn", "RoleSessionName", "PolicyArns", "Policy", "DurationSeconds"},
		}, service.AssumeRoleWithWebIdentity), shownBearer, "Credentials", "SubjectFromWebIdentityToken", "AssumedRoleUser", "Provider", "Audience"),
		query.Define(query.Row{Name: "GetAccessKeyInfo", Effects: effect.ReadsMetadata, Request: []string{"AccessKeyId"}}, service.GetAccessKeyInfo),
		query.Define(query.Row{Name: "GetCallerIdentity", Effects: effect.ReadsMetadata}, service.GetCallerIdentity),
		query.Recorded(query.Define(query.Row{
			Name: "GetFederationToken", Effects: effect.ReturnsCredential, Lead: effect.ByFederatedUser,
			Request: []string{"Name", "PolicyArns", "Policy", "DurationSeconds", "Tags"},
		}, service.GetFederationToken), shownFederated, "Credentials", "FederatedUser"),
		query.Recorded(query.Define(query.Row{
			Name: "GetSessionToken", Effects: effect.ReturnsCredential, Lead: effect.Nowhere, Request: []string{"DurationSeconds"},
		}, service.GetSessionToken), shownSession, "Credentials"),
	})
})

// roleRecord, bearerRecord and sessionRecord are what audit records show of new credentials: neither secret nor token.
type (
	roleRecord struct {
		Credentials     *iam.CredentialsRecord `wire:"Credentials"`
		AssumedRoleUser *iam.AssumedRoleUser   `wire:"AssumedRoleUser"`
	}
	bearerRecord struct {
		Credentials     *iam.CredentialsRecord `wire:"Credentials"`
		Subject         string                 `wire:"SubjectFromWebIdentityToken"`
		AssumedRoleUser *iam.AssumedRoleUser   `wire:"AssumedRoleUser"`
		Provider        string                 `wire:"Provider"`
		Audience        string                 `wire:"Audience"`
	}
	federatedRecord struct {
		Credentials   *iam.CredentialsRecord `wire:"Credentials"`
		FederatedUser *iam.FederatedUser     `wire:"FederatedUser"`
	}
	sessionRecord struct {
		Credentials *iam.CredentialsRecord `wire:"Credentials"`
	}
)

func shownRole(out *iam.AssumeRoleOutput) *roleRecord {
	return &roleRecord{shown(out.Credentials), out.AssumedRoleUser}
}

func shownBearer(out *iam.AssumeRoleWithWebIdentityOutput) *bearerRecord {
	return &bearerRecord{shown(out.Credentials), out.Subject, out.AssumedRoleUser, out.Provider, out.Audience}
}

func shownFederated(out *iam.GetFederationTokenOutput) *federatedRecord {
	return &federatedRecord{shown(out.Credentials), out.FederatedUser}
}

func shownSession(out *iam.SessionTokenOutput) *sessionRecord {
	return &sessionRecord{shown(out.Credentials)}
}

func shown(c *region.SessionCredentials) *iam.CredentialsRecord {
	return &iam.CredentialsRecord{AccessKeyID: c.AccessKeyID, Expiration: c.Expiration}
}

package vault

import (
	"context"
	"crypto/sha256"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/iam"
)

var tokenRoutes = map[string]route{
	"read token/lookup-self":  {event: "LookupToken", prepare: lookupSelf},
	"write token/lookup-self": {event: "LookupToken", prepare: lookupSelf},
	"write token/renew-self":  {event: "RenewToken", prepare: renewSelf},
	"write token/revoke-self": {event: "DeleteServiceSpecificCredential", prepare: revokeSelf},
}

// credential returns the request's token as it is stored, and its seconds left: 0 if it never expires.
func (x *exchange) credential() (token *fsm.Credential, ttl int64) {
	c, digest := &x.r.Call, sha256.Sum256([]byte(x.token))
	if _, token = c.State.CredentialHolder(fsm.CredentialToken, digest[:]); token.ExpiresAt != 0 {
		ttl = max((token.ExpiresAt-c.Millis())/1000, 1)
	}
	return token, ttl
}

func lookupSelf(x *exchange) (plan, error) {
	return plan{open: true, do: func(context.Context, any) (any, error) {
		caller := x.r.Call.Caller
		token, ttl := x.credential()
		data := object{
			"id": x.token, "accessor": token.ID, "display_name": caller.UserName, "entity_id": caller.PrincipalID,
			"meta": object{"arn": caller.ARN}, "policies": []string{"default"}, "type": "service", "orphan": true,
			"path": "auth/token/create", "num_uses": 0, "creation_time": token.CreatedAt / 1000, "issue_time": timeOf(token.CreatedAt),
			"ttl": ttl, "renewable": ttl != 0, "expire_time": nil, "creation_ttl": 0, "explicit_max_ttl": 0,
		}
		if ttl != 0 {
			life := (token.ExpiresAt - token.CreatedAt) / 1000
			data["expire_time"], data["creation_ttl"], data["explicit_max_ttl"] = timeOf(token.ExpiresAt), life, life
		}
		return data, nil
	}}, nil
}

// renewSelf answers as Vault does for a token with explicit_max_ttl: whoever has stolen a token must not be
// able to keep it beyond its date.
func renewSelf(x *exchange) (plan, error) {
	x.params.raw("increment")
	return plan{open: true, do: func(context.Context, any) (any, error) {
		token, ttl := x.credential()
		if ttl == 0 {
			return nil, invalid("lease is not renewable")
		}
		x.beside = object{"auth": object{
			"client_token": x.token, "accessor": token.ID, "policies": []string{"default"}, "token_policies": []string{"default"},
			"lease_duration": ttl, "renewable": true, "token_type": "service", "orphan": true, "metadata": nil,
		}}
		return nil, nil
	}}, nil
}

func revokeSelf(x *exchange) (plan, error) {
	c := &x.r.Call
	do := func(ctx context.Context, _ any) (any, error) {
		if home := c.State.Home(); home != nil {
			return nil, invalid("identities are decided in the region %s: revoke the token there, or with trent vault revoke", home.Name)
		}
		c.Targets = append(c.Targets, region.Target{Account: c.Caller.Account, ARN: c.Caller.ARN, Identity: c.State.Identity(c.Caller.PrincipalID)})
		_, err := iam.Service{Service: x.srv.Service}.DeleteToken(ctx, c, &iam.DeleteTokenInput{ID: c.Caller.AccessKeyID})
		return nil, err
	}
	return plan{open: true, do: do, describe: func(record *audit.Record) {
		record.EventSource = "iam.amazonaws.com"
		record.RequestParameters = appendJSON(nil, object{"userName": c.Caller.UserName, "serviceSpecificCredentialId": c.Caller.AccessKeyID})
	}}, nil
}

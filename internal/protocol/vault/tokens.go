package vault

import (
	"context"
	"crypto/sha256"
	"strings"
	"time"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/base/effect"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/iam"
)

var tokenRoutes = map[string]route{
	"read token/lookup-self":  {event: "LookupToken", effects: effect.ReadsMetadata, prepare: lookupSelf},
	"write token/lookup-self": {event: "LookupToken", effects: effect.ReadsMetadata, prepare: lookupSelf},
	"write token/renew-self":  {event: "RenewToken", effects: effect.Changes | effect.Transient, prepare: renewSelf},
	"write token/revoke-self": {event: "RevokeToken", effects: effect.RevokesRights | effect.Transient, prepare: revokeSelf},
}

// A login is recorded as an event of STS, under a name that says how the client has logged in.
const (
	loginSource   = "sts.amazonaws.com"
	loginEvent    = "Login"
	jwtLoginEvent = "AssumeRoleWithWebIdentity"
	loginEffects  = effect.ReturnsCredential | effect.Changes | effect.Transient // a restore ends all logins
)

// authRoute reads a path below auth.
func authRoute(verb, path string) route {
	if mount, ok := strings.CutSuffix(strings.TrimSuffix(path, "/"), "/login"); ok && verb == "write" {
		return route{event: loginEvent, effects: loginEffects, prepare: login, login: true, mount: mount}
	}
	return tokenRoutes[verb+" "+path]
}

// lifetime returns when the request's token was made, when it expires and how far a renewal can move that.
// The latter two are 0 for never.
func (x *exchange) lifetime() (issued, expires, limit int64) {
	if l := x.login; l != nil {
		return l.Issued, l.Expires, l.Limit
	}
	digest := sha256.Sum256([]byte(x.token))
	_, token := x.r.Call.State.CredentialHolder(fsm.CredentialToken, digest[:])
	return token.CreatedAt, token.ExpiresAt, token.ExpiresAt
}

// period is the TTL of a token without a date, in seconds. Such a token looks like a periodic one
// that was just renewed. In Vault only a root token has no TTL: Agent takes any other for expired.
const period = 32 * 24 * 60 * 60

// ttl is in seconds, and never 0.
func (x *exchange) ttl(expires int64) int64 {
	if expires == 0 {
		return period
	}
	return max((expires-x.r.Call.Millis())/1000, 1)
}

func (x *exchange) answerAuth(token, id string, expires int64) {
	x.beside = object{"auth": object{
		"client_token": token, "accessor": id, "policies": []string{"default"}, "token_policies": []string{"default"},
		"lease_duration": x.ttl(expires), "renewable": true, "token_type": "service", "orphan": true, "metadata": object{},
		"entity_id": "", "num_uses": 0,
	}}
}

// targetSelf makes the caller's identity the subject of a change that needs no permission.
func (x *exchange) targetSelf() {
	c := &x.r.Call
	c.Targets = append(c.Targets, region.Target{Account: c.Caller.Account, ARN: c.Caller.ARN, Identity: c.Caller.Standing.Identity})
}

func lookupSelf(x *exchange) (plan, error) {
	return plan{open: true, do: func(context.Context, any) (any, error) {
		caller := x.r.Call.Caller
		issued, expires, limit := x.lifetime()
		data := object{
			"id": x.token, "accessor": caller.AccessKeyID, "display_name": caller.Standing.Identity.Name, "entity_id": caller.PrincipalID,
			"meta": object{"arn": caller.ARN}, "policies": []string{"default"}, "type": "service", "orphan": true,
			"path": "auth/token/create", "num_uses": 0, "creation_time": issued / 1000, "issue_time": timeOf(issued),
			"ttl": x.ttl(expires), "renewable": true, "expire_time": nil, "creation_ttl": period, "explicit_max_ttl": 0,
		}
		if expires == 0 {
			data["period"] = period
		} else {
			longest := (limit - issued) / 1000
			data["expire_time"] = timeOf(expires)
			data["creation_ttl"], data["explicit_max_ttl"] = longest, longest
			if x.login != nil {
				data["creation_ttl"] = min(longest, int64(loginTTL/time.Second))
			}
		}
		return data, nil
	}}, nil
}

// renewSelf lets a login last for the increment from now on, up to its limit. The date of a user's token is
// such a limit, like Vault's explicit_max_ttl: an administrator has chosen it, and the holder cannot.
func renewSelf(x *exchange) (plan, error) {
	increment := x.params.duration("increment")
	return plan{open: true, do: func(ctx context.Context, _ any) (any, error) {
		c := &x.r.Call
		_, expires, limit := x.lifetime()
		if expires == 0 {
			x.answerAuth(x.token, c.Caller.AccessKeyID, expires)
			return nil, nil
		}
		if increment == 0 {
			increment = loginTTL
		}
		wanted := c.Now.Add(increment).UnixMilli()
		if next := min(wanted, limit); x.login != nil && next != expires {
			x.targetSelf()
			if _, err := x.srv.Service.Propose(ctx, c, &fsm.RenewLogin{Hash: x.login.Hash, Expires: next}, nil); err != nil {
				return nil, err
			}
			expires = next
		}
		if x.answerAuth(x.token, c.Caller.AccessKeyID, expires); wanted > limit {
			x.beside["warnings"] = []string{"the TTL is capped: the token cannot last beyond " + timeOf(limit)}
		}
		return nil, nil
	}}, nil
}

func revokeSelf(x *exchange) (plan, error) {
	c := &x.r.Call
	if x.login != nil {
		return plan{open: true, do: func(ctx context.Context, _ any) (any, error) {
			x.targetSelf()
			_, err := x.srv.Service.Propose(ctx, c, &fsm.DeleteLogin{Hash: x.login.Hash}, nil)
			return nil, err
		}}, nil
	}
	x.call("DeleteServiceSpecificCredential")
	do := func(ctx context.Context, _ any) (any, error) {
		if home := c.State.Home(); home != nil {
			return nil, invalid("identities are decided in the region %s: revoke the token there, or with trent vault revoke", home.Name)
		}
		x.targetSelf()
		_, err := iam.Service{Service: x.srv.Service}.DeleteToken(ctx, c, &iam.DeleteTokenInput{ID: c.Caller.AccessKeyID})
		return nil, err
	}
	return plan{open: true, do: do, describe: func(record *audit.Record) {
		record.EventSource = "iam.amazonaws.com"
		record.RequestParameters = appendJSON(nil, object{"userName": c.Caller.UserName, "serviceSpecificCredentialId": c.Caller.AccessKeyID})
	}}, nil
}

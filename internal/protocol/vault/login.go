package vault

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/base32"
	"encoding/hex"
	"errors"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/base/values"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/iam"
	"github.com/trentkms/trent/region/shape"
)

const (
	loginPrefix = "trent.login."
	// loginTTL is how long a login lasts, and a renewal without an increment.
	loginTTL = time.Hour
	// maxAppRole is Vault's default for max_ttl. A role has its MaxSessionDuration instead.
	maxAppRole = 32 * 24 * time.Hour
	// maxLoginBody holds the longest token that STS takes. It is parsed for callers who are not known.
	maxLoginBody = 24 << 10
)

// MountTag is the tag of an OpenID Connect provider that names its login mount.
const MountTag = "vault:mount"

var (
	mountPattern = regexp.MustCompile(`^(?:(\d{12})-)?(\w[\w.-]{0,63})$`)
	notInSession = regexp.MustCompile(`[^\w+=,.@-]`)
)

// SplitLoginMount reads ACCOUNT-NAME or NAME. The latter is of the region's first account, so that no other
// can draw its clients' logins to itself. name is "" if no mount can be called so.
func SplitLoginMount(mount string) (account, name string) {
	if m := mountPattern.FindStringSubmatch(mount); m != nil {
		return m[1], m[2]
	}
	return "", ""
}

// credentials are what a login brings instead of a token.
type credentials struct {
	role string // role_id, or the role of a JWT
	// secret is the secret ID or the JWT.
	secret string
	jwt    bool
}

// decodeLogin finds the method by the parameters, so that a mount needs no type.
func (x *exchange) decodeLogin() error {
	if len(x.r.Body) > maxLoginBody {
		return invalid("a login has at most %d bytes", maxLoginBody)
	}
	if budget := values.For(len(x.r.Body)); !budget.Take(values.InJSON(x.r.Body), values.Bytes) {
		return invalid("%v", values.ErrTooMany)
	}
	if err := x.readParams(); err != nil {
		return err
	}
	role, secret := "role_id", "secret_id"
	x.given.jwt = empty(x.params.values[role]) && empty(x.params.values[secret])
	if x.given.jwt {
		role, secret = "role", "jwt"
		x.route.event = jwtLoginEvent
	}
	// Vault's command sends a file, as in jwt=@token, with its last line break.
	x.given.role, x.given.secret = strings.TrimSpace(x.params.text(role)), strings.TrimSpace(x.params.text(secret))
	if x.given.role == "" || x.given.secret == "" {
		x.params.fail(invalid("missing parameter: a login has role_id and secret_id, or role and jwt"))
	}
	return x.params.err()
}

func (x *exchange) authenticateLogin(ctx context.Context) (*region.Caller, error) {
	c, authn := &x.r.Call, x.srv.API.Authenticator()
	if !x.given.jwt {
		caller, err := authn.Holder(c, fsm.CredentialToken, sha256.Sum256([]byte(x.given.secret)))
		if errors.Is(err, fault.UnrecognizedClientException) || err == nil && !strings.EqualFold(caller.UserName, x.given.role) {
			err = invalid("invalid role or secret ID")
		}
		return caller, err
	}
	account, name := SplitLoginMount(x.route.mount)
	if name == "" {
		return nil, invalid("the name of a login mount has up to 64 letters, digits, underscores, dots and dashes")
	}
	if account == "" {
		account = x.srv.Service.OperatorAccount(c.State)
	}
	caller, err := authn.Bearer(ctx, c, account, shape.NewSecret(x.keep([]byte(x.given.secret))))
	if err != nil {
		return nil, err
	}
	for p := range c.State.OIDCProviders(account) {
		if slices.Contains(p.Tags, fsm.Tag{Key: MountTag, Value: name}) != (p.ID == caller.Web.Provider.ID) {
			return caller, invalid("the mount is not that of the token's issuer: its provider, and no other, needs the tag %s=%s", MountTag, name)
		}
	}
	return caller, nil
}

func login(x *exchange) (plan, error) {
	c := &x.r.Call
	if c.State.FeatureLevel() < fsm.LevelLogins {
		return plan{}, invalid("logins need all nodes to run 0.3.0 or later")
	}
	if x.given.jwt {
		return x.assumeRole()
	}
	digest := sha256.Sum256([]byte(x.given.secret))
	user, secret := c.State.CredentialHolder(fsm.CredentialToken, digest[:])
	l := &fsm.Login{Principal: user.ID, Origin: secret.ID, Limit: c.Now.Add(maxAppRole).UnixMilli()}
	l.Limit = min(l.Limit, cmp.Or(secret.ExpiresAt, l.Limit))
	return plan{open: true, describe: x.describeLogin(l), do: func(ctx context.Context, _ any) (any, error) {
		x.targetSelf()
		return nil, x.issue(ctx, l)
	}}, nil
}

// assumeRole is STS's AssumeRoleWithWebIdentity for a role of the mount's account. The session is named
// after the token's subject.
func (x *exchange) assumeRole() (plan, error) {
	c, s := &x.r.Call, iam.Service{Service: x.srv.Service}
	if len(x.given.role) > 64 || notInSession.MatchString(x.given.role) {
		return plan{}, invalid("invalid role name: it is that of an IAM role, without its path")
	}
	name := notInSession.ReplaceAllString(c.Caller.Web.Subject, ".")
	in := &iam.AssumeRoleWithWebIdentityInput{
		RoleARN: "arn:" + s.Partition() + ":iam::" + c.Caller.Account + ":role/" + x.given.role, RoleSessionName: name[max(0, len(name)-64):],
	}
	role := c.State.IdentityNamed(c.Caller.Account, fsm.IdentityRole, x.given.role)
	if role != nil {
		in.RoleARN = s.IdentityARN(role)
	}
	r, l := s.NewResolver(c, "sts:AssumeRoleWithWebIdentity", false, false), &fsm.Login{}
	describe := func(record *audit.Record) {
		x.describeLogin(l)(record)
		record.Resources = []audit.Resource{{AccountID: c.Caller.Account, Type: "AWS::IAM::Role", ARN: in.RoleARN}}
		record.RequestParameters = appendJSON(nil, object{"mount": x.route.mount, "roleArn": in.RoleARN, "roleSessionName": in.RoleSessionName})
	}
	return plan{describe: describe, do: func(ctx context.Context, _ any) (any, error) {
		session, err := iam.WebSession(c.Caller.Web, in.RoleSessionName)
		if err != nil {
			return nil, err
		}
		f := session.Federation
		*l = fsm.Login{ // the role exists, since its trust policy has allowed the call
			Principal: role.ID, Origin: f.ID, Limit: c.Millis() + int64(role.MaxSession)*1000, Provider: f.URL,
			Name: session.Name, Subject: f.Subject, Audience: f.Audience, SourceIdentity: session.SourceIdentity, Tags: session.Tags,
		}
		if l.ClaimsSize() > fsm.MaxLoginClaims {
			return nil, invalid("the token's subject, audience and session tags take more than %d bytes", fsm.MaxLoginClaims)
		}
		return nil, x.issue(ctx, l)
	}}, in.Resolve(&r)
}

// describeLogin shows the ID under which the records of the new token will stand.
func (x *exchange) describeLogin(l *fsm.Login) func(*audit.Record) {
	return func(record *audit.Record) {
		record.EventSource = loginSource
		if l.ID != "" && record.ErrorCode == "" {
			record.ResponseElements = appendJSON(nil, object{"credentials": object{"accessKeyId": l.ID, "expiration": timeOf(l.Expires)}})
		}
	}
}

// issue makes the token of a login, and stores its hash.
func (x *exchange) issue(ctx context.Context, l *fsm.Login) error {
	c, random := &x.r.Call, x.keep(make([]byte, 32+10))
	if err := x.srv.Service.Random(ctx, random); err != nil {
		return err
	}
	token := loginPrefix + hex.EncodeToString(random[:32])
	digest := sha256.Sum256([]byte(token))
	l.Hash, l.ID, l.Account = hex.EncodeToString(digest[:]), "ALOG"+base32.StdEncoding.EncodeToString(random[32:]), c.Caller.Account
	l.Issued, l.Expires = c.Millis(), min(c.Now.Add(loginTTL).UnixMilli(), l.Limit)
	if res, err := x.srv.Service.Propose(ctx, c, &fsm.PutLogin{Login: *l}, nil); res.Detail == fsm.LoginsFull {
		return fault.New(fault.ThrottlingException, "the account has %d logins: wait until some expire, and let clients "+
			"reuse or revoke their tokens", fsm.MaxLogins)
	} else if err != nil {
		return err
	}
	x.answerAuth(token, l.ID, l.Expires)
	return nil
}

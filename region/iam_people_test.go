package region

import (
	"encoding/base64"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/policy"
)

const (
	labIAM, labSTS, builtInARN = "arn:aws:iam::" + labAccount + ":", "arn:aws:sts::" + labAccount + ":", "arn:aws:iam::aws:policy/b"
	aUser, aGroup, aRole       = "AIDAAAAAAAAAAAAAAAAAA", "AGPAAAAAAAAAAAAAAAAAA", "AROAAAAAAAAAAAAAAAAAA"
)

// newPeopledLab has one identity of each kind. The document of a managed policy is its name.
func newPeopledLab(t *testing.T) (*stillLab, *Service, *fsm.State) {
	l, s, _ := newStillLab(t)
	s.builtIn[builtInARN] = &BuiltInPolicy{Document: "b"}
	for _, p := range []string{"attached", "boundary", "session"} {
		l.put(&fsm.PutManagedPolicy{Policy: fsm.ManagedPolicy{Account: labAccount, ID: p, Name: p, Path: "/", Versions: []fsm.PolicyVersion{{Number: 1, Document: p}}, Default: 1, Last: 1}})
	}
	for _, i := range []fsm.Identity{
		{Type: fsm.IdentityGroup, ID: aGroup, Name: "g", Attached: []string{builtInARN, "attached"}}, {Type: fsm.IdentityRole, ID: aRole, Name: "r", Trust: "{}", MaxSession: 1},
		{Type: fsm.IdentityUser, ID: aUser, Name: "u", Groups: []string{aGroup}, Boundary: "boundary", Inline: []fsm.InlinePolicy{{Name: "own", Document: "inline"}}},
	} {
		i.Account, i.Path = labAccount, "/p/"
		l.put(&fsm.PutIdentity{Identity: i})
	}
	key := altered(l.State().AccessKey(rootKey), func(k *fsm.AccessKey) { k.ID, k.Principal, k.Version = "AKIAUSER", aUser, 0 })
	l.put(&fsm.PutAccessKey{AccessKey: *key}, &fsm.PutOIDCProvider{Provider: fsm.OIDCProvider{Account: labAccount, URL: "idp.example", ID: "1"}})
	return l, s, l.State()
}

// TestStandingFollowsEachDocument: a change of any one document makes a standing out of date, and no other change does.
func TestStandingFollowsEachDocument(t *testing.T) {
	l, s, st := newPeopledLab(t)
	standing := func() *Standing {
		return s.Standing(l.State(), l.State().Identity(aUser), &Session{Policies: []string{"given"}, PolicyARNs: []string{labIAM + "policy/session", builtInARN, "gone"}})
	}
	row := func(p string) StandingPolicy { return StandingPolicy{labIAM + "policy/" + p, p, st.ManagedPolicy(p)} }
	d, builtIn := standing(), StandingPolicy{builtInARN, "b", nil}
	l.same(d.Policies, []StandingPolicy{{"user/u/own", "inline", nil}, builtIn, row("attached")}, *d.Boundary, row("boundary"),
		d.Session, []StandingPolicy{{"session policy", "given", nil}, row("session"), builtIn, {Name: "gone"}}, d.current.Load(), st.Index(), len(d.Reads()), 5)
	for _, r := range d.Reads() {
		d := standing()
		l.key()
		l.same(d.Current(l.State()), true, d.current.Load(), l.State().Index())
		if r.Doc == fsm.DocIdentity {
			l.put(&fsm.PutIdentity{Identity: *st.Identity(r.Name), Was: r.Version})
		} else {
			l.put(&fsm.PutManagedPolicy{Policy: *st.ManagedPolicy(r.Name), Was: r.Version})
		}
		l.same(d.Current(l.State()), false)
	}
	for _, gone := range []string{"gone", builtInARN + "x", labIAM + "policy/gone", labIAM + "policy/p/session"} {
		_, found := s.FindPolicy(st, labAccount, gone)
		l.same(s.standingPolicy(st, gone), StandingPolicy{Name: gone}, found, false)
	}
	l.same(ManagedPolicy{BuiltIn: s.builtIn[builtInARN]}.AsRow(st).Versions, []fsm.PolicyVersion{{Number: 1, Document: "b", CreatedAt: l.now.UnixMilli()}})
}

// TestWhoCanBeNamed: grants and policies name only who exists, to the letter, and are bound to unique ids.
func TestWhoCanBeNamed(t *testing.T) {
	l, s, st := newPeopledLab(t)
	const user, role, session = labIAM + "user/p/u", labIAM + "role/p/r", labSTS + "assumed-role/r/ss"
	for _, p := range []fsm.GrantPrincipal{
		{ARN: user, UniqueID: aUser}, {ARN: role, UniqueID: aRole}, {ARN: session, RoleID: aRole}, {ARN: labSTS + "federated-user/ff"}, {ARN: "logs.eu-west-1.amazonaws.com"},
	} {
		l.same(sure(s.grantPrincipal(st, p.ARN)), p, s.principalName(st, &p), p.ARN)
	}
	for _, name := range []string{
		labIAM + "user/u", labIAM + "user/p/U", labIAM + "role/p/u", aGroup, "AIDABBBBBBBBBBBBBBBBB", "arn:aws-cn" + user[7:], "arn:aws-cn" + labIAM[7:] + "root",
		"arn:aws:iam::444455556666:root", "arn:aws:sts::444455556666:federated-user/ff", "logs.nowhere.amazonaws.com", "logs.amazonaws.com.cn",
	} {
		l.is(only(s.grantPrincipal(st, name)), fault.GrantPrincipal(name).Error())
		l.same(s.FindIdentity(st, name) == nil, true, s.principalKey(l.call(), name), name)
	}
	k := &fsm.Key{Policy: `{"Statement":{"Effect":"Allow","Action":"kms:*","Resource":"*","Principal":{"AWS":` + asJSON([]string{session, user, aRole, labAccount, user}) + `}}}`}
	l.is(s.CheckKeyPolicy(l.call(), k, true), nil)
	l.same(k.PolicyPrincipals, []fsm.PolicyPrincipal{{ARN: user, ID: aUser}, {ARN: session, ID: aRole}})
	shown := s.ShowPolicy(newBlankLab(t, "us-east-1").State(), k.Policy, k.PolicyPrincipals)
	l.same(strings.Contains(shown, aUser), true, strings.Contains(shown, session), true, s.ShowPolicy(st, "{", k.PolicyPrincipals), "{")
	l.same(s.named(st, policy.PrincipalRef{Type: policy.UniqueIDPrincipal, Value: aGroup}) == nil, true, s.isService(st, "logs"), false)
	china := &Service{cfg: Config{Partition: chinaPartition}}
	l.same(china.isService(st, "logs.amazonaws.com.cn"), true, china.isService(st, "logs.amazonaws.com"), true)
}

// TestWhatEndsASession: each thing that a session stands on is needed.
func TestWhatEndsASession(t *testing.T) {
	l, s, _ := newPeopledLab(t)
	ctx, web := t.Context(), &Federation{labAccount, "idp.example", "1", "subject", "audience"}
	service := sure(s.RegisterService(ctx, "ssm")).AccessKeys[0].AccessKeyID
	root, st := l.rootSession(), l.State()
	user := altered(root, func(s *Session) { s.Kind, s.Principal, s.Parent = PrincipalUser, aUser, "AKIAUSER" })
	role := altered(user, func(s *Session) { s.Kind, s.Principal = PrincipalRoleSession, aRole })
	federated := altered(role, func(s *Session) { s.Parent, s.Federation = "", web })
	account, parent := func(s *Session) { s.Account = "444455556666" }, func(id string) func(*Session) { return func(s *Session) { s.Parent = id } }
	for session, changes := range map[*Session][]func(*Session){
		root:      {account, parent("AKIAUSER"), func(s *Session) { s.Kind = PrincipalUser }, func(s *Session) { s.sealedUnder = []byte{1} }},
		user:      {parent("gone"), parent(rootKey)},
		role:      {account, parent(rootKey), parent(service), func(s *Session) { s.Principal = aUser }, func(s *Session) { s.Principal = "gone" }},
		federated: {func(s *Session) { s.Federation = &Federation{Account: labAccount, URL: web.URL} }, func(s *Session) { s.Federation = &Federation{ID: "1"} }},
	} {
		for _, change := range changes {
			l.same(session.Ended(st), false, altered(session, change).Ended(st), true)
		}
	}
	l.same(federated.Origin(st).Version, st.OIDCProvider(labAccount, web.URL).Version, role.Origin(st).Version, st.AccessKey("AKIAUSER").Version,
		federated.FederatedBy(), web, (&Session{Federation: web.Chained()}).FederatedBy() == nil, true, role.FederatedBy().Chained() == nil, true)

	// Tokens of both versions are refused wherever they are cut off, and beyond the greatest length. Base64 ignores line breaks.
	for range 2 {
		c := sure(s.OperatorSession(ctx, ""))
		open := func(token string) error { return third(s.OpenSession(ctx, l.State(), c.AccessKeyID, token)) }
		longest := c.SessionToken + strings.Repeat("\n", maxSessionToken-len(c.SessionToken))
		l.same(open(longest), nil, open(longest+"\n"), ErrSessionToken, open(c.SessionToken+"!"), ErrSessionToken)
		for n := range 40 {
			l.is(open(base64.StdEncoding.EncodeToString(sure(base64.StdEncoding.DecodeString(c.SessionToken))[:n])), ErrSessionToken)
		}
		l.is(open(base64.StdEncoding.EncodeToString(sure(s.sealToken(ctx, l.State(), c.AccessKeyID, []byte{0xff})))), "claims of a session token")
		l.now = l.now.Add(-time.Hour)
		l.is(open(c.SessionToken), ErrSessionToken)
		l.now = l.now.Add(time.Hour)
		l.is(s.KeepSessionKeys(ctx, sure(s.EnsureRegionKeys(ctx))), nil)
	}
	l.put(&fsm.SetAccessKeyStatus{ID: rootKey})
	l.is(only(s.OperatorSession(ctx, "")), "no active access key")
	l.is(only(s.OperatorSession(ctx, "444455556666")), "has no account")
	l.same(root.Ended(l.State()), true, sure(s.RecoverRoot(ctx, labAccount, "AKIA2", aSecret(), true)), []string{rootKey})
}

// TestVanishingInWords: the operator reads first what matters most, and how much is left out.
func TestVanishingInWords(t *testing.T) {
	l, s, _ := newPeopledLab(t)
	service := sure(s.RegisterService(t.Context(), "ssm")).AccessKeys[0].AccessKeyID
	var refs []fsm.IdentityRef
	for table, names := range map[fsm.IdentityTable][]string{
		fsm.TableAccessKeys: {"AKIAUSER", service, rootKey}, fsm.TableIdentities: {aRole, aGroup, aUser}, fsm.TablePolicies: {"session", "attached"}, fsm.TableProviders: {"b", "a"},
		fsm.TableAccounts: {labAccount},
	} {
		for _, name := range names {
			refs = append(refs, fsm.IdentityRef{Table: table, Account: labAccount, Name: name})
		}
	}
	var h, many HomeChange
	h.vanishing(s, l.State(), nil)
	l.same(h, HomeChange{}, h.summary(0), "")
	h.vanishing(s, l.State(), refs)
	l.same(strings.ReplaceAll(h.summary(len(refs)), labIAM, ":"), fmt.Sprintf("root access key %s of the root user of account %s, account %[2]s, service access key %s of service ssm, "+
		"user :user/p/u, access key AKIAUSER of :user/p/u, group :group/p/g, role :role/p/r, managed policy :policy/attached, managed policy :policy/session, "+
		"identity provider :oidc-provider/a, and 1 more", rootKey, labAccount, service))
	many.vanishing(s, l.State(), slices.Repeat([]fsm.IdentityRef{{Table: fsm.TablePolicies, Name: "gone"}}, maxVanish+1))
	l.same(len(many.Vanish), maxVanish, many.VanishCounts, map[string]int{"identity": maxVanish + 1})
}

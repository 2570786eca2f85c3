package operatorcmd

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/sts"

	"github.com/trentkms/trent/api"
	"github.com/trentkms/trent/api/sigv4"
	"github.com/trentkms/trent/internal/cli/clitest"
	"github.com/trentkms/trent/internal/cli/iamcmd"
	"github.com/trentkms/trent/internal/service/operator"
	"github.com/trentkms/trent/region"
)

// newUser makes a user with a managed policy and an access key.
func newUser(s *clitest.Served, name, policy string) (id, secret string) {
	s.T.Helper()
	c := s.IAM(s.ID, s.Secret)
	if _, err := c.CreateUser(s.T.Context(), &iam.CreateUserInput{UserName: &name}); err != nil {
		s.T.Fatal(err)
	}
	if _, err := c.AttachUserPolicy(s.T.Context(), &iam.AttachUserPolicyInput{UserName: &name, PolicyArn: aws.String("arn:aws:iam::aws:policy/" + policy)}); err != nil {
		s.T.Fatal(err)
	}
	made, err := c.CreateAccessKey(s.T.Context(), &iam.CreateAccessKeyInput{UserName: &name})
	if err != nil {
		s.T.Fatal(err)
	}
	return *made.AccessKey.AccessKeyId, *made.AccessKey.SecretAccessKey
}

// TestAdministratorsReachNoKeys: an administrator, who may do everything that a policy can allow, cannot obtain what opens a snapshot.
func TestAdministratorsReachNoKeys(t *testing.T) {
	s := clitest.Serve(t, Command, iamcmd.Command)
	id, secret := newUser(s, "admin", "AdministratorAccess")
	made, err := makeRecoveryKey(filepath.Join(t.TempDir(), "key"), []byte("a long enough passphrase"))
	if err != nil {
		t.Fatal(err)
	}
	for name, args := range map[string][]string{
		"registers a recovery key": {"operator", "recovery-key", "register", made.Public},
		"rotates to one":           {"operator", "rotate-domain-key", "--recovery-key", made.Public},
		"makes a join token":       {"operator", "join-token", "create"},
		"registers a service":      {"iam", "service", "create", "ssm"},
		"makes an account":         {"operator", "account", "create", "444455556666"},
	} {
		if out, err := s.Trent(id, secret, args...); err == nil || !strings.Contains(err.Error(), "trent operator operators add") {
			t.Errorf("an administrator %s: %v, %s", name, err, out)
		}
	}
	for k := range s.Node.Cluster().State().RecoveryKeys() {
		t.Errorf("recovery key %s is registered", k.Name)
	}
	if out, err := s.Trent(id, secret, "operator", "members"); err != nil {
		t.Errorf("an administrator lists the nodes: %v, %s", err, out)
	}
}

// asker is a caller of the operator API, with what that caller may do there.
type asker struct {
	name         string
	cred         sigv4.Credentials
	presigns     bool
	region       bool // may administer the region
	beyond       bool // may do what leads to key material or to other accounts
	told         bool // the refusal says that a named operator is needed
	unknownToAll bool // the credentials are not valid anywhere
}

// askers returns callers of every kind.
func askers(s *clitest.Served) []asker {
	t, ctx := s.T, s.T.Context()
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	namedID, named := s.Operator("ann")
	removedID, removed := s.Operator("bob")
	check(s.Node.Service().RemoveOperator(ctx, "bob", ""))
	adminID, admin := newUser(s, "admin", "AdministratorAccess")
	weakID, weak := newUser(s, "weak", "AWSKeyManagementServicePowerUser")
	explicitID, explicit := newUser(s, "explicit", "AWSKeyManagementServicePowerUser")
	c := s.IAM(s.ID, s.Secret)
	var actions []string
	for _, a := range operator.All() {
		actions = append(actions, operator.ActionPrefix+a.Action)
	}
	text, err := json.Marshal(actions)
	check(err)
	_, err = c.PutUserPolicy(ctx, &iam.PutUserPolicyInput{UserName: aws.String("explicit"), PolicyName: aws.String("all"),
		PolicyDocument: aws.String(`{"Version":"2012-10-17","Statement":{"Effect":"Allow","Resource":"*","Action":` + string(text) + `}}`)})
	check(err)
	_, err = c.CreateRole(ctx, &iam.CreateRoleInput{RoleName: aws.String("ann"), AssumeRolePolicyDocument: aws.String(
		`{"Version":"2012-10-17","Statement":{"Effect":"Allow","Principal":{"AWS":"arn:aws:iam::111122223333:root"},"Action":"sts:AssumeRole"}}`)})
	check(err)
	_, err = c.AttachRolePolicy(ctx, &iam.AttachRolePolicyInput{RoleName: aws.String("ann"), PolicyArn: aws.String("arn:aws:iam::aws:policy/AdministratorAccess")})
	check(err)
	sessions := func(id, secret string) *sts.Client {
		return sts.New(sts.Options{Region: s.File.Region, BaseEndpoint: &s.URL, Credentials: aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) {
			return aws.Credentials{AccessKeyID: id, SecretAccessKey: secret}, nil
		})})
	}
	role, err := sessions(adminID, admin).AssumeRole(ctx, &sts.AssumeRoleInput{RoleArn: aws.String("arn:aws:iam::111122223333:role/ann"), RoleSessionName: aws.String("ann")})
	check(err)
	root, err := sessions(s.ID, s.Secret).GetSessionToken(ctx, &sts.GetSessionTokenInput{})
	check(err)
	service, err := s.Node.Service().RegisterService(ctx, "ssm")
	check(err)
	tenant, err := s.Node.Service().CreateAccount(ctx, "444455556666")
	check(err)
	return []asker{
		{name: "a named operator", cred: clitest.Credentials(namedID, named, ""), region: true, beyond: true},
		{name: "a named operator who presigns", cred: clitest.Credentials(namedID, named, ""), region: true, presigns: true},
		{name: "a named operator with somebody's session token", cred: clitest.Credentials(namedID, named, *role.Credentials.SessionToken), unknownToAll: true},
		{name: "somebody who is none any more", cred: clitest.Credentials(removedID, removed, ""), unknownToAll: true},
		{name: "the account's root user", cred: clitest.Credentials(s.ID, s.Secret, ""), region: true, told: true},
		{name: "a session of the root user", cred: clitest.Credentials(*root.Credentials.AccessKeyId, *root.Credentials.SecretAccessKey, *root.Credentials.SessionToken), region: true, told: true},
		{name: "an administrator", cred: clitest.Credentials(adminID, admin, ""), region: true, told: true},
		{name: "a user whose policy names all actions", cred: clitest.Credentials(explicitID, explicit, ""), region: true, told: true},
		{name: "a role with an operator's name", cred: clitest.Credentials(*role.Credentials.AccessKeyId, *role.Credentials.SecretAccessKey, *role.Credentials.SessionToken), region: true, told: true},
		{name: "a user without rights here", cred: clitest.Credentials(weakID, weak, "")},
		{name: "a service", cred: clitest.Credentials(service.AccessKeys[0].AccessKeyID, service.AccessKeys[0].SecretAccessKey, "")},
		{name: "another account's root user", cred: clitest.Credentials(tenant.AccessKeyID, tenant.SecretAccessKey, "")},
	}
}

// ask sends a request for an act and returns the status and the message.
func (a *asker) ask(t *testing.T, url, regionName string, act *operator.Operation, body string) (int, string) {
	t.Helper()
	method, path, _ := strings.Cut(act.Pattern, " ")
	path = strings.NewReplacer("{name}", "x", "{id}", "x").Replace(path)
	r, err := http.NewRequestWithContext(t.Context(), method, url+api.OperatorPrefix+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	signer, err := sigv4.NewSigner(a.cred, regionName, "trent")
	if err != nil {
		t.Fatal(err)
	}
	if a.presigns {
		err = signer.Presign(r, sha256.Sum256([]byte(body)), time.Now(), time.Hour)
	} else {
		err = signer.Sign(r, sha256.Sum256([]byte(body)), time.Now())
	}
	if err != nil {
		t.Fatal(err)
	}
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	said, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp.StatusCode, string(said)
}

// TestWhoMayDoWhat requests every act as every caller. Allowed acts are not carried out here.
func TestWhoMayDoWhat(t *testing.T) {
	s := clitest.Serve(t, Command, iamcmd.Command)
	serve := func(trustRoot bool) string {
		door := &api.OperatorAPI{Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}), TrustRoot: trustRoot}
		if trustRoot { // one of the two also covers the deprecated way to find the operation
			//lint:ignore SA1019 see above
			door.Act = s.Node.OperatorAPI().Act
		}
		server := httptest.NewServer(api.NewServer(api.Config{Service: s.Node.Service(), Audit: s.Node.Audit(), Operator: door}).Handler())
		t.Cleanup(server.Close)
		return server.URL
	}
	url, dev := serve(false), serve(true)
	const hint = "trent operator operators add"
	for _, a := range askers(s) {
		for _, act := range operator.All() {
			want, told := http.StatusForbidden, false
			switch {
			case a.unknownToAll:
			case act.Level == operator.Socket && a.name != "a service":
				want = http.StatusNotFound
			case act.Level == operator.Policy && a.region, act.Level == operator.Named && a.beyond:
				want = http.StatusOK
			case act.Level == operator.Named:
				told = a.told
			}
			status, said := a.ask(t, url, s.File.Region, act, "{}")
			if status != want || strings.Contains(said, hint) != told {
				t.Errorf("%s asks for %s: %d %s; want %d, told what it takes: %t", a.name, act.Action, status, said, want, told)
			}
			if a.name == "the account's root user" && act.Level == operator.Named {
				want = http.StatusOK
			}
			if status, said := a.ask(t, dev, s.File.Region, act, "{}"); status != want {
				t.Errorf("trent dev: %s asks for %s: %d %s", a.name, act.Action, status, said)
			}
		}
	}
}

// TestNamedOperator: only the admin socket adds and removes a named operator, who can use the operator API and nothing else, also after a
// rotation of the domain key.
func TestNamedOperator(t *testing.T) {
	s := clitest.Serve(t, Command, iamcmd.Command)
	s.Node.Work() // rotations go on in the background
	if err := s.Node.ServeAdmin(); err != nil {
		t.Fatal(err)
	}
	must := func(id, secret string, args ...string) string {
		t.Helper()
		out, err := s.Trent(id, secret, args...)
		if err != nil {
			t.Fatalf("%v: %v, %s", args, err, out)
		}
		return out
	}
	socket := []string{"--socket", s.File.AdminSocket, "--format", "json"}
	var o region.NamedOperator
	if err := json.NewDecoder(bytes.NewBufferString(must("", "", append([]string{"operator", "operators", "add", "ann"}, socket...)...))).Decode(&o); err != nil {
		t.Fatal(err)
	}
	id, secret := o.AccessKeys[0].AccessKeyID, o.AccessKeys[0].SecretAccessKey
	made, err := makeRecoveryKey(filepath.Join(t.TempDir(), "key"), []byte("a long enough passphrase"))
	if err != nil {
		t.Fatal(err)
	}
	must(id, secret, "operator", "rotate-domain-key", "--destroy-old", "--yes")
	must(id, secret, "operator", "recovery-key", "register", made.Public)
	if out := must(s.ID, s.Secret, "operator", "operators", "list"); !strings.Contains(out, id) || !strings.Contains(out, "admin socket of node") || strings.Contains(out, secret) {
		t.Errorf("the named operators: %s", out)
	}
	if out, err := s.Trent(id, secret, "iam", "users"); err == nil || !strings.Contains(err.Error(), "InvalidClientTokenId") {
		t.Errorf("a named operator calls IAM: %v, %s", err, out)
	}
	if out, err := s.Trent("", "", append([]string{"operator", "operators", "remove", "bob"}, socket...)...); err == nil || !strings.Contains(err.Error(), region.ErrNoOperator.Error()) {
		t.Errorf("nobody is removed: %v, %s", err, out)
	}
	must("", "", append([]string{"operator", "operators", "remove", "ann"}, socket...)...)
	if out, err := s.Trent(id, secret, "operator", "members"); err == nil || !strings.Contains(err.Error(), "UnrecognizedClient") {
		t.Errorf("a removed operator: %v, %s", err, out)
	}
}

// TestSimulationKnowsNamedOperators: a simulation does not claim that a policy allows what no policy can.
func TestSimulationKnowsNamedOperators(t *testing.T) {
	s := clitest.Serve(t, Command, iamcmd.Command)
	newUser(s, "admin", "AdministratorAccess")
	for action, want := range map[string]string{"trent:RegisterRecoveryKey": "implicitDeny", "trent:ListMembers": "allowed"} {
		out, _ := s.Trent(s.ID, s.Secret, "iam", "simulate", "--principal", "arn:aws:iam::111122223333:user/admin", "--action", action,
			"--resource", "arn:aws:trent:us-east-1:111122223333:region")
		if !strings.Contains(out, ": "+want+"\n") {
			t.Errorf("%s: want %s in\n%s", action, want, out)
		}
	}
}

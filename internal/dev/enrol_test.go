package dev

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/api/sigv4"
	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/client/awsclient"
	"github.com/trentkms/trent/internal/request/pipeline"
	"github.com/trentkms/trent/internal/testing/testutil"
)

const (
	denied = "AccessDeniedException"
	store  = `PUT %s/data/1 {"data":{}}`
	issuer = "https://issuer.example"
)

func TestEnrolment(t *testing.T) {
	s := newSite(t)
	t.Run("listeners off", func(t *testing.T) {
		s := s.in(t)
		s.trent("kmip enrol early"+s.appliance().flags(), "server +none: this node has no KMIP listener")
		s.trent("vault enrol early-too --transit a", "# This node has no listener")
	})
	s.listen()
	t.Run("access check", func(t *testing.T) {
		s := s.in(t)
		s.trent("vault enrol checked --kv checked --transit * --write", "VAULT_TOKEN")
		s.trent("access check", "No warnings")
	})
	for name, test := range map[string]func(*site){
		"addresses": printsAddresses, "other users": leavesOtherUsers, "0.3.0": knowsOldClients, "parallel": runsInParallel,
		"repeated": canBeRepeated, "permissions": needsAllPermissions, "transit": guardsKeyrings, "key policy": namesClients,
		"remove": listsAndRemoves, "old node": refusesOldNode, "own policy": leavesOwnPolicy,
		"sessions": limitsSessions, "endpoint": obeysEndpointPolicy, "guard rail": obeysGuardRail,
	} {
		t.Run(name, func(t *testing.T) { test(s.in(t)) })
	}
}

func printsAddresses(s *site) {
	s.trent("kmip enrol addressed"+s.appliance().flags(), "server +"+s.kmip+"\n")
	s.trent("kmip renew addressed"+s.appliance().flags(), "server +"+s.kmip+"\n")
	s.trent("kmip enrol balanced --server lb"+s.appliance().flags(), "server +lb:5696\n")
	s.trent("vault enrol addressee --transit a", "export VAULT_ADDR='"+s.vault+"'\n")
	s.Setenv("VAULT_ADDR", "https://lb")
	s.trent("vault enrol addressee", "left as it is.*"+s.vault+"\nexport VAULT_TOKEN")
}

func leavesOtherUsers(s *site) {
	s.user("backup", "*")
	s.iam("CreateUser", nil, "UserName", "unseal")
	s.iam("PutUserPolicy", nil, "UserName", "unseal", "PolicyName", "vault", "PolicyDocument", allowing("*", "kms:Decrypt"))
	dir := s.TempDir()
	for _, name := range []string{"backup", "BACKUP", "unseal"} {
		s.trent("vault enrol "+name+" --kv untouched", "^error: .*no Vault client")
		s.trent("vault remove "+name, "error: NoSuchEntity")
	}
	s.trent("kmip enrol backup --dir "+dir, "error: .*no KMIP client")
	if files := testutil.Must(os.ReadDir(dir))(s); len(files) > 0 {
		s.Errorf("a refused enrolment leaves the files %v, want none", files)
	}
	s.kms(s.root, "DescribeKey", object{"KeyId": "alias/kv/untouched"}, "NotFoundException")
	s.trent("vault tokens backup", "^ID[^\n]*\n$")

	token := s.trent("vault enrol backup --kv adopted --existing-user", "VAULT_TOKEN")
	s.request(token, "GET adopted/data/1", 404)
	s.trent("vault enrol backup --kv adopted", "error: .*no Vault client")
	s.trent("vault remove backup", "user/backup stays")
	s.request(token, "GET adopted/data/1", 403)
	s.iam("GetUserPolicy", nil, "UserName", "backup", "PolicyName", "own")
}

// knowsOldClients makes a client by the calls of 0.3.0.
func knowsOldClients(s *site) {
	policy := `{"Statement":[{"Action":["kms:*","secrets:*"],"Effect":"Allow","Principal":{"AWS":"111122223333"},"Resource":"*"}],"Version":"2012-10-17"}`
	keyring := s.kms(s.root, "CreateKey", object{"Policy": policy}, "")
	s.kms(s.root, "CreateAlias", object{"AliasName": "alias/kv/old", "TargetKeyId": keyring}, "")
	s.iam("CreateUser", nil, "UserName", "old")
	s.iam("PutUserPolicy", nil, "UserName", "old", "PolicyName", "vault", "PolicyDocument",
		allowing(keyring, "secrets:GetSecretValue", "secrets:DescribeSecret", "secrets:ListSecrets"))
	first := s.trent("vault enrol old", "VAULT_TOKEN")
	s.request(first, fmt.Sprintf(store, "old"), 403)
	s.trent("vault enrol old --kv old --write", "VAULT_TOKEN")
	s.request(first, fmt.Sprintf(store, "old"), 200)
	var got struct{ Policy string }
	if err := s.root.KMS(s.Context(), "GetKeyPolicy", object{"KeyId": keyring}, &got); err != nil || got.Policy != policy {
		s.Errorf("GetKeyPolicy = %s, %v; want the policy of 0.3.0 as it was", got.Policy, err)
	}
	s.trent("vault remove old", "user/old is deleted")
}

// leavesOwnPolicy: a keyring that leaves reading to the account takes no kms:PutKeyPolicy.
func leavesOwnPolicy(s *site) {
	policy := `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Principal":{"AWS":"111122223333"},"Resource":"*",
		"Action":["kms:*","secrets:Get*","secrets:DescribeSecret"]}}`
	keyring := s.kms(s.root, "CreateKey", object{"Policy": policy}, "")
	s.kms(s.root, "CreateAlias", object{"AliasName": "alias/kv/by-hand", "TargetKeyId": keyring}, "")
	s.as(s.user("iam-admin", "iam:*", "kms:DescribeKey"))
	token := s.trent("vault enrol by-hand --kv by-hand", "VAULT_TOKEN")
	s.request(token, "GET by-hand/data/1", 404)
}

// limitsSessions: temporary credentials can do no more by enrolment than by IAM.
func limitsSessions(s *site) {
	admin := s.user("signed-in", "*")
	answer := testutil.Must(admin.JSON(s.Context(), "sts", "TrentConsole.CreateConsoleSession", []byte("{}")))(s)
	var console struct{ AccessKeyID, SecretAccessKey, SessionToken string }
	if err := json.Unmarshal(answer, &console); err != nil {
		s.Fatal(err)
	}
	s.asSession(console.AccessKeyID, console.SecretAccessKey, console.SessionToken)
	s.trent("vault enrol by-console --transit a", "^error: .*console session cannot create credentials")
	s.trent("vault enrol signed-in", "^error: .*console session cannot create credentials")
	s.trent("kmip enrol by-console-too"+s.appliance().flags(), "^error: .*console session cannot create credentials")
	s.trent("vault list", `\nby-console +0`)
	s.trent("vault remove by-console", "is deleted")

	var plain struct {
		ID     string `xml:"Credentials>AccessKeyId"`
		Secret string `xml:"Credentials>SecretAccessKey"`
		Token  string `xml:"Credentials>SessionToken"`
	}
	if err := admin.STS(s.Context(), "GetSessionToken", map[string][]string{}, &plain); err != nil {
		s.Fatal(err)
	}
	s.asSession(plain.ID, plain.Secret, plain.Token)
	for _, command := range []string{"vault enrol signed-in", "vault list", "kmip remove by-console-too"} {
		s.trent(command, "^error: .*security token included in the request is invalid")
	}
}

// obeysEndpointPolicy: the policy is asked about the parts, and need not know the whole.
func obeysEndpointPolicy(s *site) {
	file := filepath.Join(s.TempDir(), "policy.json")
	policy := `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Principal":"*","Resource":"*",
		"Action":["iam:GetUser","iam:CreateUser","iam:PutUserPolicy","iam:CreateServiceSpecificCredential","kms:DescribeKey"]}}`
	if err := os.WriteFile(file, []byte(policy), 0o600); err != nil {
		s.Fatal(err)
	}
	opened := testutil.Must(s.node.OpenListener(&config.Listener{
		Name: "private", Serves: config.ServesAPI, Address: "127.0.0.1:0", PlainHTTP: true,
		EndpointID: "vpce-0123456789abcdef0", EndpointPolicyFile: file,
	}))(s)
	opened.Start()
	s.Cleanup(func() { _ = opened.Close() })
	s.Setenv("AWS_ENDPOINT_URL_IAM", "http://"+opened.Addr().String())
	s.trent("vault enrol private --transit a", "VAULT_TOKEN")
	s.trent("vault enrol private --kv private", "^error: .*kms:CreateKey.*endpoint policy")
	s.trent("vault list", "^error: .*iam:ListEnrolledClients.*endpoint policy")
	s.trent("vault remove private", "^error: .*iam:DeleteServiceSpecificCredential.*endpoint policy")
}

// obeysGuardRail binds one caller, since the other cases share the account.
func obeysGuardRail(s *site) {
	s.as(s.user("railed", "*"))
	const rail = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"*","Resource":"*"},
		{"Effect":"Deny","Action":["kms:CreateKey","iam:CreateServiceSpecificCredential"],"Resource":"*",
		"Condition":{"ArnLike":{"aws:PrincipalArn":"arn:aws:iam::*:user/railed"}}}]}`
	if err := s.node.Service().PutGuardrail(s.Context(), "111122223333", "rail", rail); err != nil {
		s.Fatal(err)
	}
	s.trent("vault enrol within --kv within", "^error: .*kms:CreateKey.*service control policy")
	s.trent("vault enrol within --transit a", "^error: .*iam:CreateServiceSpecificCredential.*service control policy")
}

func runsInParallel(s *site) {
	s.trent("kmip enrol shared"+s.appliance().flags(), "user/kmip/shared")
	for round := range 3 {
		appliances, tokens := make([]appliance, 5), make([]string, 5)
		var wg sync.WaitGroup
		for i := range appliances {
			appliances[i] = s.appliance()
		}
		for i, a := range appliances {
			wg.Go(func() {
				s.trent(fmt.Sprintf("kmip enrol host%d-%d --keyring alias/kmip/shared%s", round, i, a.flags()), "SHA-256")
			})
			wg.Go(func() {
				tokens[i] = s.trent(fmt.Sprintf("vault enrol app%d-%d --kv new%[1]d", round, i), "VAULT_TOKEN")
			})
		}
		wg.Wait()
		for i, a := range appliances {
			s.creates(a, true)
			s.request(tokens[i], fmt.Sprintf("GET new%d/data/1", round), 404)
		}
	}
}

func canBeRepeated(s *site) {
	a := s.appliance()
	var wg sync.WaitGroup
	for range 3 {
		wg.Go(func() { s.trent("kmip enrol again"+a.flags(), "user/kmip/again") })
	}
	wg.Wait()
	s.creates(a, true)
	s.trent("kmip enrol again"+s.appliance().flags(), "error: .*trent kmip renew again")
	other := s.kms(s.root, "CreateKey", object{}, "")
	s.trent("kmip enrol again --keyring "+other+a.flags(), "error: .*enrolled already")

	token := s.trent("vault enrol moved --kv first --kv second --write", "VAULT_TOKEN")
	s.trent("vault enrol moved --kv second", "VAULT_TOKEN")
	s.request(token, "GET first/data/1", 403)
	s.request(token, "GET second/data/1", 404)
	s.request(token, fmt.Sprintf(store, "second"), 403)
}

// needsAllPermissions takes each permission away in turn. The enrolment then issues no credential,
// and somebody who has all can finish it. 0.3.0 needed all of these too.
func needsAllPermissions(s *site) {
	common := []string{"iam:GetUser", "iam:CreateUser", "kms:DescribeKey", "kms:CreateKey", "kms:CreateAlias", "kms:PutKeyPolicy"}
	for protocol, needed := range map[string][]string{
		"kmip":  slices.Concat(common, []string{"iam:TagUser", "iam:UploadSigningCertificate"}),
		"vault": slices.Concat(common, []string{"iam:PutUserPolicy", "iam:CreateServiceSpecificCredential"}),
	} {
		complete := s.user(protocol+"-admin", needed...)
		for i, lacking := range needed {
			if protocol == "vault" && lacking == "kms:DescribeKey" {
				continue // KMS tells anybody that an alias is missing
			}
			name, a := fmt.Sprint(protocol, i), s.appliance()
			command := "vault enrol " + name + " --kv " + name
			if protocol == "kmip" {
				command = "kmip enrol " + name + a.flags()
			}
			s.as(s.user(name+"-admin", slices.Delete(slices.Clone(needed), i, i+1)...))
			s.trent(command, "^error: .*("+lacking+"|update the key policy)")
			if u := s.node.Service().State().IdentityNamed("111122223333", fsm.IdentityUser, name); u != nil && len(u.Credentials) > 0 {
				s.Errorf("trent %s without %s has issued a credential", command, lacking)
			}
			s.as(complete)
			if token := s.trent(command, "VAULT_TOKEN|SHA-256"); token != "" {
				s.request(token, "GET "+name+"/data/1", 404)
			} else {
				s.creates(a, true)
			}
		}
	}
	records := func(event string) (lines string) {
		for _, e := range testutil.Must(audit.Search(s.Context(), s.node.Config().Audit.Dir, audit.Filter{EventName: event}))(s).Entries {
			lines += string(e.Line) + "\n"
		}
		return lines
	}
	whole := records("EnrolVaultClient")
	id := regexp.MustCompile(`user/vault-admin.*"name":"vault0".*"tokenId":"ACCA.*"requestID":"([^"]+)"`).FindStringSubmatch(whole)
	if id == nil || tokenPattern.MatchString(whole) {
		s.Fatalf("the records of EnrolVaultClient lack that of vault0, or have a token")
	}
	for _, part := range []string{"CreateUser", "CreateKey", "PutUserPolicy"} {
		if !strings.Contains(records(part), `"partOfRequest":"`+id[1]) {
			s.Errorf("no record of %s names the enrolment %s", part, id[1])
		}
	}
}

// guardsKeyrings: a client for all transit keys calls KMS, as a role can through STS, to put a key
// of its own in a keyring's place.
func guardsKeyrings(s *site) {
	s.trent("vault enrol dba --kv db --write", "VAULT_TOKEN")
	s.trent("kmip enrol guarded"+s.appliance().flags(), "SHA-256")
	s.iam("CreateOpenIDConnectProvider", nil, "Url", issuer, "ClientIDList.member.1", "trent", "ThumbprintList.member.1", strings.Repeat("a", 40))
	s.trent("vault enrol api --transit * --write --subject api --issuer "+issuer, "VAULT_ROLE")
	s.iam("UpdateAssumeRolePolicy", nil, "RoleName", "api", "PolicyDocument",
		`{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"sts:AssumeRole","Principal":{"AWS":"111122223333"}}}`)
	var session struct {
		ID     string `xml:"Credentials>AccessKeyId"`
		Secret string `xml:"Credentials>SecretAccessKey"`
		Token  string `xml:"Credentials>SessionToken"`
	}
	role := s.user("pod", "sts:AssumeRole")
	in := map[string][]string{"RoleArn": {"arn:aws:iam::111122223333:role/vault/api"}, "RoleSessionName": {"pod"}}
	if err := role.STS(s.Context(), "AssumeRole", in, &session); err != nil {
		s.Fatal(err)
	}
	role.Credentials.AccessKeyID, role.Credentials.SecretAccessKey = session.ID, []byte(session.Secret)
	role.Credentials.SessionToken = session.Token

	own := s.kms(role, "CreateKey", object{"Policy": `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Resource":"*",
		"Principal":{"AWS":"arn:aws:iam::111122223333:role/vault/api"},"Action":["kms:*","secrets:*"]}}`}, "")
	s.kms(role, "CreateAlias", object{"AliasName": "alias/orders", "TargetKeyId": own}, "")
	for _, alias := range []string{"alias/kv/db", "alias/kmip/guarded"} {
		keyring := s.kms(s.root, "DescribeKey", object{"KeyId": alias}, "")
		s.kms(role, "TagResource", object{"KeyId": keyring, "Tags": []object{{"TagKey": "a", "TagValue": "b"}}}, denied)
		s.kms(role, "ScheduleKeyDeletion", object{"KeyId": keyring}, denied)
		s.kms(role, "UpdateAlias", object{"AliasName": alias, "TargetKeyId": own}, denied)
		s.kms(role, "DeleteAlias", object{"AliasName": alias}, denied)
		s.kms(role, "CreateAlias", object{"AliasName": alias, "TargetKeyId": own}, denied)
		s.kms(role, "CreateAlias", object{"AliasName": alias + "-next", "TargetKeyId": own}, denied)
	}
	// Nor can a client of 0.3.0 take the name of a new keyring, although that is still empty.
	s.kms(s.user("unguarded", "kms:*"), "DeleteAlias", object{"AliasName": "alias/kv/db"}, denied)
	token := s.trent("vault enrol rgw --transit * --write", "VAULT_TOKEN")
	s.request(token, `PUT transit/encrypt/bucket {"plaintext":""}`, 200)
	s.request(token, `PUT transit/encrypt/kmip.guarded {"plaintext":""}`, 403)
	s.request(token, `PUT transit/keys/kmip.next`, 403)
	s.trent("vault remove api", "error: .*--role")
	s.trent("vault remove api --role", "role/vault/api is deleted")
}

func namesClients(s *site) {
	creator, other := s.user("creator", "*"), s.user("other-admin", "*")
	for mount, by := range map[string]*awsclient.Client{"by-user": creator, "by-root": s.root} {
		s.as(by)
		token := s.trent("vault enrol "+mount+" --write --kv "+mount, "VAULT_TOKEN")
		s.request(token, fmt.Sprintf(store, mount), 200)
		secret := object{"KeyId": "alias/kv/" + mount, "SecretId": "1"}
		s.kms(by, "GetSecretValue", secret, "")
		s.kms(other, "GetSecretValue", secret, denied)
		s.kms(other, "DestroySecret", secret, "")
		s.kms(other, "ScheduleKeyDeletion", object{"KeyId": s.kms(other, "DescribeKey", object{"KeyId": secret["KeyId"]}, "")}, "")
	}
}

func listsAndRemoves(s *site) {
	a, next := s.appliance(), s.appliance()
	s.trent("kmip enrol gone"+a.flags(), "SHA-256")
	token := s.trent("vault enrol gone-too --kv gone --days 2", "VAULT_TOKEN")
	s.trent("kmip list", `\ngone +1 +not recorded +20\S+ +arn:`)
	s.trent("vault list", `\ngone-too +1 +not recorded +20\S+ +user`)
	s.creates(a, true)
	s.request(token, "GET gone/data/1", 404)
	s.trent("kmip list", `\ngone +1 +20\S+ +20\S+ +arn:`)
	s.trent("vault list --format json", `"name":"gone-too"[^}]*"expires":"20[^}]*"lastUsed":"20`)
	s.trent("vault enrol gone-too", "VAULT_TOKEN")
	s.trent("vault list", `\ngone-too +2 +20\S+ +never`)

	s.as(s.user("nobody", "kms:ListKeys"))
	s.trent("kmip list", "error: .*iam:ListEnrolledClients")
	s.as(s.user("auditor", "iam:Get*", "iam:List*"))
	s.trent("kmip list", "gone")
	s.trent("kmip remove gone", "error: .*iam:DeleteSigningCertificate")
	s.as(s.root)
	s.trent("kmip remove gone", "user/kmip/gone is deleted")
	s.trent("vault remove gone-too", "user/gone-too is deleted")
	s.creates(a, false)
	s.request(token, "GET gone/data/1", 403)
	s.trent("kmip remove gone", "error: NoSuchEntity")

	// A namesake gets the keys only when that is asked for, also after a client was deleted by hand.
	s.trent("kmip enrol gone"+next.flags(), "error: .*--keyring alias/kmip/gone")
	s.trent("kmip enrol gone --keyring alias/kmip/gone"+next.flags(), "SHA-256")
	u := s.node.Service().State().IdentityNamed("111122223333", fsm.IdentityUser, "gone")
	s.iam("DeleteSigningCertificate", nil, "UserName", "gone", "CertificateId", u.Credentials[0].ID)
	s.iam("DeleteUser", nil, "UserName", "gone")
	s.trent("kmip enrol heir --keyring alias/kmip/gone"+next.flags(), "SHA-256")
	s.creates(next, true)
}

func refusesOldNode(s *site) {
	old := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, `{"__type":"UnknownOperationException"}`, http.StatusBadRequest)
	}))
	defer old.Close()
	s.Setenv("AWS_ENDPOINT_URL_IAM", old.URL)
	s.trent("vault enrol app --kv db", "error: the node runs a release before 0.4.0")
}

// TestEnrolmentInTwoRegions enrols clients in the identity home and in a region that follows it.
func TestEnrolmentInTwoRegions(t *testing.T) {
	testutil.NotQuick(t)
	o := &Options{
		Account: "111122223333", Data: t.TempDir(), Listen: "127.0.0.1:0", Nodes: 1, HSM: "embedded", LogLevel: "error",
		AccessKey: "test", SecretKey: "test", Regions: "eu-west-1,us-east-1",
	}
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	f, err := o.startRegions(ctx, strings.Split(o.Regions, ","))
	if err == nil {
		err = f.federate(ctx)
	}
	if err == nil {
		err = f.settle(ctx)
	}
	if err != nil {
		f.close()
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- f.run(ctx) }()
	defer func() {
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	}()
	var sites []*site
	for i, g := range f.groups {
		sites = append(sites, siteOf(t, g.nodes[0], g.endpoints(f.listeners[i])[0].URL, o.AccessKey, o.SecretKey).listen())
	}
	home, follower := sites[0], sites[1]

	a := home.appliance()
	home.in(t).trent("kmip enrol nas"+a.flags(), "kms:eu-west-1")
	first := home.trent("vault enrol app --kv db --transit app-* --write", "VAULT_TOKEN")
	home.iam("CreateOpenIDConnectProvider", nil, "Url", issuer, "ClientIDList.member.1", "trent", "ThumbprintList.member.1", strings.Repeat("a", 40))
	home.trent("vault enrol api --kv db --subject west --issuer "+issuer, "VAULT_ROLE")
	follower.iam("CreateUser", nil, "UserName", "backup") // once it is acknowledged, the follower has all of the above

	follower.in(t).trent("vault enrol backup --kv db", "error: .*no Vault client")
	follower.trent("kmip enrol nas --dir "+t.TempDir(), "kms:us-east-1.*"+follower.kmip+".*its present one.*another region")
	follower.trent("vault enrol api --kv db --subject east --issuer "+issuer, "VAULT_ROLE")
	// One endpoint serves both regions.
	t.Setenv("AWS_ENDPOINT_URL_IAM", home.root.Endpoint())
	second := follower.trent("vault enrol app --kv db --transit app-* --write", "VAULT_ADDR='"+follower.vault)
	for _, s := range sites {
		s.creates(a, true)
		for _, token := range []string{first, second} {
			s.request(token, fmt.Sprintf(store, "db"), 200)
			s.request(token, `PUT transit/encrypt/app-1 {"plaintext":""}`, 200)
		}
	}
	var role struct {
		Trust string `xml:"Role>AssumeRolePolicyDocument"`
	}
	home.iam("GetRole", &role, "RoleName", "api")
	if !strings.Contains(role.Trust, "%22west") || !strings.Contains(role.Trust, "%22east") {
		t.Errorf("the role's trust policy is %s, want the subjects of both regions", role.Trust)
	}

	refusesForgedSteps(home, follower)

	limited := follower.user("limited", "iam:GetUser", "kms:*")
	follower.as(limited)
	follower.trent("vault enrol other --kv db", "error: AccessDenied.*iam:CreateUser")
	follower.in(t).trent("vault enrol app --transit app-*", "VAULT_TOKEN")
	follower.request(first, "GET db/data/1", 403)
	home.request(first, fmt.Sprintf(store, "db"), 200)
	follower.trent("kmip remove nas", "is deleted")
	home.creates(a, false)
}

// refusesForgedSteps: with a request that its client has signed, a follower gets from the home only
// what that request implies.
func refusesForgedSteps(home, follower *site) {
	const key = "arn:aws:kms:%s:111122223333:key/11111111-2222-3333-4444-555555555555"
	for _, c := range []struct {
		name, signed, operation, key string
		allowed                      bool
	}{
		{"app", "app", "CreateServiceSpecificCredential", "", true},
		{"backup", "backup", "CreateServiceSpecificCredential", "", false},
		{"app", "other", "CreateServiceSpecificCredential", "", false},
		{"app", "app", "CreateAccessKey", "", false},
		{"app", "app", "PutUserPolicy", fmt.Sprintf(key, home.root.Region), false},
		{"app", "app", "PutUserPolicy", "*", false},
	} {
		const body = `{"Name":%q,"Mounts":["db"]}`
		r := httptest.NewRequestWithContext(home.Context(), http.MethodPost, "/", nil)
		r.Header.Set("X-Amz-Target", "TrentEnrolment.EnrolVaultClient")
		signer := testutil.Must(sigv4.NewSigner(follower.root.Credentials, follower.root.Region, "iam"))(home)
		if err := signer.Sign(r, sha256.Sum256(fmt.Appendf(nil, body, c.signed)), time.Now()); err != nil {
			home.Fatal(err)
		}
		message := testutil.Must(json.Marshal(object{
			"requestId": pipeline.NewID(), "partOf": pipeline.NewID(), "method": r.Method, "uri": "/", "host": r.Host, "header": r.Header,
			"length": -1, "body": fmt.Appendf(nil, body, c.name), "remote": "127.0.0.1:1",
			"step": object{"operation": c.operation, "keys": strings.Fields(c.key)},
		}))(home)
		reply := testutil.Must(follower.node.Service().DecideAtHome(home.Context(), home.root.Region, message))(home)
		var answer struct {
			Code         string
			Body, Sealed []byte
		}
		if err := json.Unmarshal(reply, &answer); err != nil {
			home.Fatal(err)
		}
		if (answer.Code == "") != c.allowed || c.allowed && (answer.Sealed == nil || answer.Body != nil) {
			home.Errorf("the step %+v gets the code %q and %d sealed bytes, want a refusal or a sealed answer", c, answer.Code, len(answer.Sealed))
		}
	}
}

package api_test

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/kms/types"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/service/secrets"
	"github.com/trentkms/trent/internal/testing/testutil"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/work"
)

// ring is a keyring of a lab.
type ring struct {
	*grantLab
	id *string
}

// newRing makes a keyring whose policy allows kms:* and more actions to its account.
func (l *grantLab) newRing(actions string, more ...string) ring {
	return ring{l, l.keyWith(`{"Version":"2012-10-17","Statement":[` + strings.Join(append(more,
		`{"Effect":"Allow","Principal":{"AWS":"`+rootOf(owner)+`"},"Action":"kms:*","Resource":"*"}`,
		`{"Effect":"Allow","Principal":{"AWS":"`+rootOf(owner)+`"},`+actions+`,"Resource":"*"}`), ",") + `]}`)}
}

func (r ring) ref() fsm.KeyRef {
	return fsm.KeyRef{Account: owner, ID: (*r.id)[strings.LastIndexByte(*r.id, '/')+1:]}
}

// call sends an operation with some members, and compares the answer with a pattern.
func (r ring) call(who *login, operation, members, want string) string {
	r.t.Helper()
	body := strings.TrimSuffix(fmt.Sprintf(`{"KeyId":%q,%s`, r.service.KeyARN(&fsm.Key{Account: owner, ID: r.ref().ID}), members), ",") + "}"
	got := r.raw(who, "kms", r.Now(), "TrentService."+operation, body)
	if !regexp.MustCompile(want).MatchString(got) {
		r.t.Errorf("%s(%.200s) = %.600s, want %s", operation, members, got, want)
	}
	return got
}

const (
	secretA  = `"SecretId":"a"`
	succeeds = `^200`
)

func TestSecretsLife(t *testing.T) {
	t.Parallel()
	l, ctx := newGrantLab(t), t.Context()
	r, root := l.newRing(`"Action":"secrets:*"`), l.root(owner)
	r.call(root, "CreateSecret", secretA+`,"Value":"b25l","Names":["n"],"VersionNumber":3`, `"VersionNumber":3`)
	r.call(root, "CreateSecret", secretA+`,"Value":"dHdv"`, "AlreadyExistsException")
	testutil.Must(root.kms.RotateKeyOnDemand(ctx, &kms.RotateKeyOnDemandInput{KeyId: r.id}))(t)
	r.call(root, "PutSecretValue", secretA+`,"Value":"dHdv","CheckAndSet":2`, "ConflictException")
	r.call(root, "PutSecretValue", secretA+`,"Value":"dHdv","VersionNumber":3`, "AlreadyExistsException")
	r.call(root, "PutSecretValue", secretA+`,"Value":"dHdv","CheckAndSet":3`, `"VersionNumber":4`)
	r.call(root, "GetSecretValue", secretA, `"Value":"dHdv"`)
	r.call(root, "GetSecretValue", secretA+`,"VersionNumber":3`, `"Value":"b25l"`)
	r.call(root, "GetKeyLastUsage", "", `"Operation":"GetSecretValue".*"SecretCount":1`)
	records := l.recorded("GetSecretValue")
	if got := fmt.Sprint(records[len(records)-1]["additionalEventData"]); got != "map[secretId:a secretVersion:3]" {
		t.Errorf("additionalEventData of GetSecretValue = %s, want its id and version", got)
	}
	if all, _ := json.Marshal(slices.Concat(records, l.recorded("CreateSecret"), l.recorded("PutSecretValue"))); strings.Contains(string(all), "b25l") {
		t.Error("the audit log has a value")
	}

	// What is stored does not open by Decrypt, even when it is dressed as a ciphertext of KMS.
	stored := l.State().SecretVersion(l.State().Secret(r.ref(), "a"), 3).Ciphertext
	for _, blob := range [][]byte{stored, append([]byte("TRN"), stored[3:]...)} {
		_, err := root.kms.Decrypt(ctx, &kms.DecryptInput{CiphertextBlob: blob})
		wantFailure(t, "Decrypt of a stored secret", err, "InvalidCiphertextException")
	}

	testutil.Must(root.kms.DisableKey(ctx, &kms.DisableKeyInput{KeyId: r.id}))(t)
	r.call(root, "GetSecretValue", secretA, "DisabledException")
	r.call(root, "CreateSecret", `"NumberOfBytes":32`, "DisabledException")
	r.call(root, "DescribeSecret", secretA, `"CurrentVersion":4`)
	testutil.Must(root.kms.EnableKey(ctx, &kms.EnableKeyInput{KeyId: r.id}))(t)

	r.call(root, "DestroySecret", secretA+`,"VersionNumber":3,"PendingWindowInDays":7`, succeeds)
	r.call(root, "GetSecretValue", secretA+`,"VersionNumber":3`, "NotFoundException")
	r.call(root, "UndeleteSecret", secretA+`,"VersionNumber":3`, succeeds)
	r.call(root, "GetSecretValue", secretA+`,"VersionNumber":3`, `"Value":"b25l"`)
	r.call(root, "DestroySecret", secretA+`,"VersionNumber":3,"PendingWindowInDays":7`, succeeds)
	r.call(root, "CreateSecret", `"SecretId":"b","NumberOfBytes":16`, succeeds)
	r.call(root, "DestroySecret", `"SecretId":"b","PendingWindowInDays":7`, succeeds)
	r.call(root, "ListSecrets", "", `"Secrets":\[\{"SecretId":"a"[^{]*\}\]`)
	pass := func(days int) {
		for range 2 * days {
			l.ahead.Add(int64(12*time.Hour + time.Second))
			if err := l.service.RunDue(ctx); err != nil {
				t.Fatal(err)
			}
		}
	}
	pass(6)
	r.call(root, "DescribeSecret", `"SecretId":"b"`, `"EraseDate"`)
	pass(1)
	r.call(root, "UndeleteSecret", `"SecretId":"b"`, "NotFoundException")
	r.call(root, "DescribeSecret", secretA, `"Versions":\[\{"VersionNumber":4`)
	if n := len(l.recorded("EraseSecret")); n != 2 {
		t.Errorf("%d records of EraseSecret, want 2", n)
	}
	r.call(root, "ScheduleKeyDeletion", `"PendingWindowInDays":7`, `"SecretCount":1`)
	pass(8)
	if l.State().Keyring(r.ref()) != nil || l.State().Secret(r.ref(), "a") != nil {
		t.Error("a secret has outlived its keyring")
	}
}

func TestSecretsNeedTheirOwnActions(t *testing.T) {
	t.Parallel()
	l, ctx := newGrantLab(t), t.Context()
	root := l.root(owner)
	for _, actions := range []string{`"Action":"kms:*"`, `"Action":"*"`, `"NotAction":"kms:Sign"`} {
		r := l.newRing(actions)
		r.call(root, "CreateSecret", `"NumberOfBytes":32`, "AccessDeniedException.*secrets:CreateSecret")
		_, err := root.kms.CreateGrant(ctx, &kms.CreateGrantInput{
			KeyId: r.id, GranteePrincipal: new(rootOf(owner)), Operations: []types.GrantOperation{"secrets:GetSecretValue"},
		})
		wantFailure(t, "CreateGrant under "+actions, err, "AccessDeniedException: User: "+rootOf(owner)+" is not authorized to perform: secrets:GetSecretValue…")
	}

	r := l.newRing(`"Action":"secrets:*"`,
		`{"Effect":"Allow","Principal":{"AWS":"`+rootOf(partner)+`"},"Action":"secrets:Get*","Resource":"*",`+
			`"Condition":{"StringLike":{"kms:EncryptionContext:SecretId":"db/*"}}}`)
	r.call(root, "CreateSecret", secretA+`,"Value":"b25l"`, succeeds)
	r.call(root, "CreateSecret", `"SecretId":"db/1","Value":"dHdv"`, succeeds)
	r.call(l.root(partner), "GetSecretValue", `"SecretId":"db/1"`, `"Value":"dHdv"`)
	r.call(l.root(partner), "GetSecretValue", secretA, "AccessDeniedException")
	hiddenRing := r.call(l.root(stranger), "GetSecretValue", secretA, "AccessDeniedException")
	if none := (ring{l, new("1234abcd-12ab-34cd-56ef-1234567890ab")}).call(l.root(stranger), "GetSecretValue", secretA, ""); none != hiddenRing {
		t.Errorf("a foreign keyring answers %s, one that does not exist %s", hiddenRing, none)
	}

	ann := l.newUser(owner, "ann", statement("Allow", "kms:*", "*"))
	testutil.Must(root.iam.AttachUserPolicy(ctx, &iam.AttachUserPolicyInput{
		UserName: new("ann"), PolicyArn: new("arn:aws:iam::aws:policy/ReadOnlyAccess"),
	}))(t)
	r.call(ann, "GetSecretValue", secretA, "AccessDeniedException")
	r.call(ann, "GetSecretValue", `"SecretId":"none"`, "AccessDeniedException")
	grant := l.grant(r.id, func(in *kms.CreateGrantInput) {
		in.GranteePrincipal = new("arn:aws:iam::" + owner + ":user/ann")
		in.Constraints = &types.GrantConstraints{EncryptionContextEquals: map[string]string{"SecretId": "a"}}
	}, "secrets:GetSecretValue")
	r.call(ann, "GetSecretValue", secretA, `"Value":"b25l"`)
	r.call(ann, "GetSecretValue", `"SecretId":"db/1"`, "AccessDeniedException")
	r.call(ann, "DestroySecret", secretA, "AccessDeniedException")
	testutil.Must(root.kms.RevokeGrant(ctx, &kms.RevokeGrantInput{KeyId: r.id, GrantId: grant.GrantId}))(t)
	r.call(ann, "GetSecretValue", secretA, "AccessDeniedException")

	all := `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Principal":{"AWS":"` + owner + `"},"Action":["kms:*","secrets:*"],"Resource":"*"}}`
	for _, in := range []kms.CreateKeyInput{{MultiRegion: new(true)}, {Origin: "EXTERNAL"}, {KeySpec: "HMAC_256", KeyUsage: "GENERATE_VERIFY_MAC"}} {
		in.Policy = &all
		key := testutil.Must(root.kms.CreateKey(ctx, &in))(t).KeyMetadata.KeyId
		ring{l, key}.call(root, "CreateSecret", `"NumberOfBytes":32`, "InvalidKeyUsageException")
		ring{l, key}.call(root, "ListSecrets", "", "InvalidKeyUsageException")
	}
}

func TestSecretsInput(t *testing.T) {
	t.Parallel()
	l := newGrantLab(t)
	r, root := l.newRing(`"Action":"secrets:*"`), l.root(owner)
	for _, members := range []string{
		secretA, `"Value":"b25l","NumberOfBytes":1`, `"Value":""`, `"Value":"b25l","SecretId":"a\u0000"`, `"Value":"b25l","Type":"Key"`,
		`"Value":"b25l","Names":["n","n"]`, `"Value":"b25l","SecretId":"` + strings.Repeat("é", 300) + `"`,
		`"Value":"b25l","Attributes":[{"Name":"a","Type":"Integer","Value":"01"}]`, `"Value":"b25l","CreationDate":-5`,
		`"Value":"` + strings.Repeat("AAAA", secrets.MaxValue/3+1) + `"`,
	} {
		r.call(root, "CreateSecret", members, "ValidationException|SerializationException")
	}
	r.call(root, "CreateSecret", `"Value":"b25l","Attributes":[{"Name":"a","Value":"`+strings.Repeat("v", 64<<10)+`"}]`, "LimitExceededException")
	largest := strings.Repeat("AAAA", secrets.MaxValue/3) + "AA=="
	r.call(root, "CreateSecret", `"SecretId":"x","Value":"`+largest+`"`, succeeds)
	if got := r.call(root, "GetSecretValue", `"SecretId":"x"`, succeeds); !strings.Contains(got, largest) {
		t.Error("the largest value does not come back")
	}

	// A list continues where it was, whatever is created meanwhile.
	r.call(root, "CreateSecret", `"SecretId":"y","NumberOfBytes":1`, succeeds)
	marker := regexp.MustCompile(`"NextMarker":("[^"]+")`).FindStringSubmatch(r.call(root, "ListSecrets", `"Limit":1`, `"SecretId":"y".*"NextMarker"`))[1]
	r.call(root, "CreateSecret", `"SecretId":"z","NumberOfBytes":1`, succeeds)
	r.call(root, "ListSecrets", `"Limit":1,"Marker":`+marker, `"SecretId":"x".*"Truncated":false`)
	r.call(root, "ListSecrets", `"Destroyed":true,"Marker":`+marker, "InvalidMarkerException")
}

// TestKeyringForProtocols uses the store as other protocols do.
func TestKeyringForProtocols(t *testing.T) {
	t.Parallel()
	l := newGrantLab(t)
	r := l.newRing(`"Action":"secrets:*"`)
	for _, id := range []string{"db", "db/1", "db/2", "db/old/1", "db/old/2", "db/old0", "dc"} {
		r.call(l.root(owner), "CreateSecret", `"SecretId":"`+id+`","Value":"b25l"`, succeeds)
	}
	allowed := func(a secrets.Action, id string) *secrets.Keyring {
		c := &region.Call{State: l.State(), Now: l.Now(), Caller: &region.Caller{Account: owner}, Work: new(work.New(context.Background()))}
		testutil.Must(secrets.Resolve(l.service, c, *r.id))(t).Need(a, id)
		c.Decisions = make([]region.Decision, 1)
		return secrets.Of(l.service, c)
	}
	k := allowed(secrets.ListSecrets, "")
	for prefix, want := range map[string]string{"": "[db db/ dc]", "db/": "[1 2 old/ old0]", "none/": "[]"} {
		if got, err := k.Children(prefix); err != nil || fmt.Sprint(got) != want {
			t.Errorf("Children(%q) = %v, %v, want %s", prefix, got, err, want)
		}
	}
	if _, err := k.Find("none"); !errors.Is(err, secrets.ErrNotFound) {
		t.Errorf("Find(none) = %v, want ErrNotFound", err)
	}

	// A protocol that asks for the wrong action or secret gets nothing.
	secret := *testutil.Must(k.Find("db"))(t)
	destroyed := secret
	destroyed.EraseAt = k.EraseAt(secrets.DefaultWindowDays)
	for _, k := range []*secrets.Keyring{k, allowed(secrets.GetSecretValue, "dc"), allowed(secrets.UpdateSecret, "db")} {
		_, _, read := k.Value(t.Context(), &secret, 0)
		_, changed := k.Commit(t.Context(), nil, secrets.Change{Secret: destroyed})
		if read == nil || changed == nil || errors.Is(errors.Join(read, changed), secrets.ErrNotFound) {
			t.Errorf("without their actions Value = %v and Commit = %v, want internal errors", read, changed)
		}
	}
	destroyed.EraseAt = k.EraseAt(1)
	if _, err := allowed(secrets.DestroySecret, "db").Commit(t.Context(), nil, secrets.Change{Secret: destroyed}); !strings.Contains(failure(err), "7 days") {
		t.Errorf("Commit with a waiting period of a day = %v, want it refused", err)
	}
}

// TestCompareGuessesNoPassword: who may only create secrets can compare keys, and nothing else.
func TestCompareGuessesNoPassword(t *testing.T) {
	t.Parallel()
	l := newGrantLab(t)
	root, r := l.root(owner), l.newRing(`"Action":"secrets:CreateSecret"`)
	value := func(v string) string { return `,"Value":"` + base64.StdEncoding.EncodeToString([]byte(v)) + `"` }
	long := value("sixteen bytes \xff\x00")
	for secret, want := range map[string]string{
		`"SecretId":"key"` + long:                                            `"Equal":true`,
		`"SecretId":"hex"` + value("8f14e45fceea167a5a36dedd4bea2543"):       `"Equal":true`,
		`"SecretId":"password"` + value("Tr0ub4dor&3-höhe\n"):                "UnsupportedOperationException",
		`"SecretId":"padded"` + value("password"+strings.Repeat("\x00", 24)): "UnsupportedOperationException",
		`"SecretId":"short","Value":"b25l"`:                                  "UnsupportedOperationException",
		`"SecretId":"data","Type":"SecretData"` + long:                       "UnsupportedOperationException",
		`"SecretId":"document","Type":"KeyValue"` + long:                     "UnsupportedOperationException",
	} {
		r.call(root, "CreateSecret", secret, succeeds)
		r.call(root, "CompareSecretValue", secret, want)
	}
	r.call(root, "UpdateSecret", `"SecretId":"key","State":"Compromised"`, "AccessDeniedException")
	r.call(root, "DisableKey", "", succeeds)
	r.call(root, "CompareSecretValue", `"SecretId":"key"`+long, "DisabledException")
	l.newRing(`"Action":"secrets:DescribeSecret"`).call(root, "CompareSecretValue", `"SecretId":"key"`+long, "AccessDeniedException")
}

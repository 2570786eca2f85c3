package cluster_test

import (
	"bytes"
	"errors"
	"net/http"
	"path/filepath"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/kms/types"

	"github.com/trentkms/trent/api/sigv4"
	"github.com/trentkms/trent/integration/trenttest"
	"github.com/trentkms/trent/internal/client/awsclient"
	"github.com/trentkms/trent/internal/testing/testutil"
)

func TestUpgradeOfFirstRelease(t *testing.T) {
	t.Parallel()
	old := releasedProgram(t, trenttest.ReleasedCommit)
	page := testutil.Must(trenttest.ReleasedFile("docs/operations.md"))(t)
	testUpgrade(t, manual{binary: old, page: page}, false, func(b *balanced) error {
		_, err := b.as(b.key, b.secret).CreateKey(ctx(t), &kms.CreateKeyInput{KeySpec: "ML_KEM_768", KeyUsage: types.KeyUsageTypeEncapsulateDecapsulate})
		return err
	})
}

func TestUpgradeOfLastRelease(t *testing.T) {
	t.Parallel()
	m := today(t)
	m.binary = releasedProgram(t, trenttest.ThirdRelease)
	testUpgrade(t, m, true, func(b *balanced) error {
		credentials := sigv4.Credentials{AccessKeyID: b.key, SecretAccessKey: []byte(b.secret)}
		root := testutil.Must(awsclient.At(b.front, b.name, credentials, ""))(t)
		root.HTTP = &http.Client{Transport: b.transport()}
		key := testutil.Must(b.as(b.key, b.secret).CreateKey(ctx(t), &kms.CreateKeyInput{}))(t)
		return root.KMS(ctx(t), "GuardKeyring", map[string]any{"KeyId": *key.KeyMetadata.KeyId}, nil)
	})
}

func releasedProgram(t *testing.T, commit string) string {
	t.Helper()
	path, err := trenttest.Release(commit)
	if errors.Is(err, trenttest.ErrNoHistory) {
		t.Skip(err)
	}
	return testutil.Must(path, err)(t)
}

// testUpgrade upgrades a region behind its load balancer as docs/operations/upgrade.md describes:
// node after node, and one of them back again while another one is still old. Clients of root, of a
// user and of a grant keep calling, with the SDK's standard retries, and none of their calls fails.
// Afterwards everything is still there, and newFeature, which failed before, succeeds.
// With sites, the region then gets a standby node and switches over and back under the same load.
func testUpgrade(t *testing.T, from manual, sites bool, newFeature func(*balanced) error) {
	old := from.binary
	now := today(t).binary
	b := newBalanced(t, from)
	l := b.startLoad(t, 2)
	before := b.furnish(t, l)
	quiet := l.quiet(t)
	replace := func(p *process, binary string) {
		p.binary = binary
		b.restart(t, p)
	}

	var second *secondSite
	if sites {
		second = b.prepareStandby(t)
		second.wantRefused(t)
	}
	leader := b.leader()
	others := b.others(leader)
	replace(leader, now)
	replace(others[0], now)
	b.lead(leader) // this version writes what the last old node reads
	before.check(t)
	if newFeature(b) == nil {
		t.Error("a feature that the old node does not know was used")
	}
	replace(others[0], old)
	before.check(t)
	replace(others[0], now)
	replace(others[1], now)
	if sites {
		second.switchOverAndBack(t, l)
	}
	quiet()
	l.stop()
	t.Logf("%d calls, %d of them took more than one attempt", l.calls.Load(), l.retried.Load())

	l.reread(t)
	before.check(t)
	b.eventually("the new features of this version become usable", func() bool { return newFeature(b) == nil })
	b.binary = now
	for _, p := range b.nodes {
		b.must("audit", "verify", filepath.Join(p.dir, "data", "audit"))
	}
	if sites {
		second.takeOver(t, before)
	}
}

// furnished is what a region had before its upgrade.
type furnished struct {
	b                      *balanced
	people                 *iam.Client
	key, signs, macs       string
	sealed, signature, mac []byte
	user, grant            string
}

var furnitureDigest = bytes.Repeat([]byte{7}, 32)

// furnish creates one of everything, and adds a user and the holder of a grant to the load.
func (b *balanced) furnish(t *testing.T, l *load) *furnished {
	t.Helper()
	f := &furnished{b: b, user: "importer"}
	root := b.as(b.key, b.secret)
	f.people = iam.New(iam.Options{
		Region: b.name, BaseEndpoint: aws.String(b.front), HTTPClient: &http.Client{Transport: b.transport()}, Credentials: static(b.key, b.secret),
	})
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	person := func(name string) (arn string, client *kms.Client) {
		made, err := f.people.CreateUser(ctx(t), &iam.CreateUserInput{UserName: &name})
		must(err)
		k, err := f.people.CreateAccessKey(ctx(t), &iam.CreateAccessKeyInput{UserName: &name})
		must(err)
		return *made.User.Arn, b.as(*k.AccessKey.AccessKeyId, *k.AccessKey.SecretAccessKey)
	}
	create := func(in kms.CreateKeyInput) string {
		made, err := root.CreateKey(ctx(t), &in)
		must(err)
		return *made.KeyMetadata.KeyId
	}

	f.key = create(kms.CreateKeyInput{Tags: []types.Tag{{TagKey: aws.String("team"), TagValue: aws.String("payments")}}})
	_, err := root.CreateAlias(ctx(t), &kms.CreateAliasInput{AliasName: aws.String("alias/cards"), TargetKeyId: &f.key})
	must(err)
	sealed, err := root.Encrypt(ctx(t), &kms.EncryptInput{KeyId: aws.String("alias/cards"), Plaintext: []byte("4111"), EncryptionContext: map[string]string{"tenant": "acme"}})
	must(err)
	f.sealed = sealed.CiphertextBlob
	_, err = root.RotateKeyOnDemand(ctx(t), &kms.RotateKeyOnDemandInput{KeyId: &f.key})
	must(err)
	f.signs = create(kms.CreateKeyInput{KeySpec: types.KeySpecRsa2048, KeyUsage: types.KeyUsageTypeSignVerify})
	signed, err := root.Sign(ctx(t), &kms.SignInput{
		KeyId: &f.signs, Message: furnitureDigest, MessageType: types.MessageTypeDigest, SigningAlgorithm: types.SigningAlgorithmSpecRsassaPssSha256,
	})
	must(err)
	f.signature = signed.Signature
	f.macs = create(kms.CreateKeyInput{KeySpec: types.KeySpecHmac256, KeyUsage: types.KeyUsageTypeGenerateVerifyMac})
	mac, err := root.GenerateMac(ctx(t), &kms.GenerateMacInput{KeyId: &f.macs, Message: furnitureDigest, MacAlgorithm: types.MacAlgorithmSpecHmacSha256})
	must(err)
	f.mac = mac.Mac

	_, user := person(f.user)
	_, err = f.people.PutUserPolicy(ctx(t), &iam.PutUserPolicyInput{
		UserName: &f.user, PolicyName: aws.String("keys"),
		PolicyDocument: aws.String(`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"kms:*","Resource":"*"}]}`),
	})
	must(err)
	l.add(user, "")
	arn, holder := person("holder")
	granted, err := root.CreateGrant(ctx(t), &kms.CreateGrantInput{
		KeyId: &f.key, GranteePrincipal: &arn,
		Operations: []types.GrantOperation{types.GrantOperationEncrypt, types.GrantOperationDecrypt, types.GrantOperationDescribeKey},
	})
	must(err)
	f.grant = *granted.GrantId
	l.add(holder, f.key)
	return f
}

// check checks that all of it still exists and works.
func (f *furnished) check(t *testing.T) {
	t.Helper()
	root := f.b.as(f.b.key, f.b.secret)
	opened, err := root.Decrypt(ctx(t), &kms.DecryptInput{CiphertextBlob: f.sealed, EncryptionContext: map[string]string{"tenant": "acme"}})
	if err != nil || string(opened.Plaintext) != "4111" {
		t.Errorf("a ciphertext from before the upgrade: %v", err)
	}
	key, err := root.DescribeKey(ctx(t), &kms.DescribeKeyInput{KeyId: aws.String("alias/cards")})
	if err != nil || *key.KeyMetadata.KeyId != f.key {
		t.Errorf("the alias: %v", err)
	}
	tags, err := root.ListResourceTags(ctx(t), &kms.ListResourceTagsInput{KeyId: &f.key})
	if err != nil || len(tags.Tags) != 1 || *tags.Tags[0].TagValue != "payments" {
		t.Errorf("the tags: %v", err)
	}
	grants, err := root.ListGrants(ctx(t), &kms.ListGrantsInput{KeyId: &f.key})
	if err != nil || len(grants.Grants) != 1 || *grants.Grants[0].GrantId != f.grant {
		t.Errorf("the grant: %v", err)
	}
	rotations, err := root.ListKeyRotations(ctx(t), &kms.ListKeyRotationsInput{KeyId: &f.key})
	if err != nil || len(rotations.Rotations) != 1 {
		t.Errorf("the rotation: %v", err)
	}
	good, err := root.Verify(ctx(t), &kms.VerifyInput{
		KeyId: &f.signs, Message: furnitureDigest, MessageType: types.MessageTypeDigest, Signature: f.signature,
		SigningAlgorithm: types.SigningAlgorithmSpecRsassaPssSha256,
	})
	if err != nil || !good.SignatureValid {
		t.Errorf("a signature from before the upgrade: %v", err)
	}
	if _, err := root.VerifyMac(ctx(t), &kms.VerifyMacInput{KeyId: &f.macs, Message: furnitureDigest, Mac: f.mac, MacAlgorithm: types.MacAlgorithmSpecHmacSha256}); err != nil {
		t.Errorf("a MAC from before the upgrade: %v", err)
	}
	if _, err := f.people.GetUserPolicy(ctx(t), &iam.GetUserPolicyInput{UserName: &f.user, PolicyName: aws.String("keys")}); err != nil {
		t.Errorf("the user's policy: %v", err)
	}
}

package api_test

import (
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/trentkms/trent/internal/testing/testutil"
	"github.com/trentkms/trent/region"
)

// TestStorageQuota: a full account adds nothing, and still uses its keys and takes rights away.
func TestStorageQuota(t *testing.T) {
	t.Parallel()
	l, ctx := newGrantLab(t), t.Context()
	root, key := l.root(owner), l.key()
	ann := l.newUser(owner, "ann", statement("Allow", "kms:Encrypt", "*"))
	long := strings.Repeat("x", 8192)
	for l.State().StoredBytes(owner) < 1<<20 { // without a quota, as in an upgraded region
		l.key(func(in *kms.CreateKeyInput) { in.Description = &long })
	}
	if err := l.service.SetResourceQuota(ctx, region.QuotaStoredPerAccount, 1); err != nil {
		t.Fatal(err)
	}
	const full = "Storage quota for this account in this region is 1 MiB."
	_, err := root.kms.CreateKey(ctx, &kms.CreateKeyInput{})
	wantFailure(t, "CreateKey", err, "LimitExceededException: "+full)
	_, err = root.kms.UpdateKeyDescription(ctx, &kms.UpdateKeyDescriptionInput{KeyId: key, Description: &long})
	wantFailure(t, "UpdateKeyDescription", err, "LimitExceededException: "+full)
	_, err = root.iam.CreateUser(ctx, &iam.CreateUserInput{UserName: new("bob")})
	wantFailure(t, "CreateUser", err, "LimitExceeded: "+full)
	testutil.Must(l.as(partner).CreateKey(ctx, &kms.CreateKeyInput{}))(t)

	encrypt := &kms.EncryptInput{KeyId: key, Plaintext: []byte("x")}
	testutil.Must(ann.kms.Encrypt(ctx, encrypt))(t)
	testutil.Must(root.iam.PutUserPolicy(ctx, &iam.PutUserPolicyInput{
		UserName: new("ann"), PolicyName: new("deny"), PolicyDocument: new(statement("Deny", "*", "*")),
	}))(t)
	if _, err := ann.kms.Encrypt(ctx, encrypt); !strings.Contains(failure(err), "explicit deny") {
		t.Errorf("Encrypt after a Deny was added = %v, want an explicit deny", err)
	}

	if err := l.service.SetAccountQuota(ctx, owner, "stored mib per account", new(2)); err != nil {
		t.Fatal(err)
	}
	l.key()
	if err := l.service.SetResourceQuota(ctx, region.QuotaStoredPerRegion, 1); err != nil {
		t.Fatal(err)
	}
	if _, err := l.as(partner).CreateKey(ctx, &kms.CreateKeyInput{}); !strings.Contains(failure(err), "LimitExceededException: The storage of this region") {
		t.Errorf("CreateKey in a full region = %v, want LimitExceededException", err)
	}
}

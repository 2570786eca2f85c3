package api_test

import (
	"bytes"
	"crypto/mlkem"
	"crypto/x509/pkix"
	"encoding/asn1"
	"fmt"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/kms/types"

	"github.com/trentkms/trent/internal/testing/testutil"
)

func (l *grantLab) encapsulationKey(spec types.KeySpec) *string {
	l.t.Helper()
	return l.key(func(in *kms.CreateKeyInput) { in.KeySpec, in.KeyUsage = spec, types.KeyUsageTypeEncapsulateDecapsulate })
}

// TestEncapsulation agrees on secrets through the SDK, with each key spec, and outside with the published public key.
func TestEncapsulation(t *testing.T) {
	l := newGrantLab(t)
	c, ctx := l.as(owner), t.Context()
	for spec, size := range map[types.KeySpec]int{types.KeySpecMlKem512: 768, types.KeySpecMlKem768: 1088, types.KeySpecMlKem1024: 1568} {
		key := l.encapsulationKey(spec)
		md := testutil.Must(c.DescribeKey(ctx, &kms.DescribeKeyInput{KeyId: key}))(t).KeyMetadata
		if len(md.EncapsulationAlgorithms) != 1 || md.EncapsulationAlgorithms[0] != types.EncapsulationAlgorithmSpecMlKem || md.SigningAlgorithms != nil {
			t.Errorf("%s: metadata %+v", spec, md)
		}
		made := testutil.Must(c.Encapsulate(ctx, &kms.EncapsulateInput{KeyId: key, EncapsulationAlgorithm: types.EncapsulationAlgorithmSpecMlKem}))(t)
		if len(made.SharedSecret) != 32 || len(made.SharedSecretCiphertextBlob) != size || *made.KeyId != *md.Arn {
			t.Errorf("%s: a secret of %d bytes in %d, of %s", spec, len(made.SharedSecret), len(made.SharedSecretCiphertextBlob), *made.KeyId)
		}
		in := &kms.DecapsulateInput{
			KeyId: key, EncapsulationAlgorithm: types.EncapsulationAlgorithmSpecMlKem, SharedSecretCiphertextBlob: made.SharedSecretCiphertextBlob,
		}
		if got := testutil.Must(c.Decapsulate(ctx, in))(t); !bytes.Equal(got.SharedSecret, made.SharedSecret) {
			t.Errorf("%s: another secret came back", spec)
		}
		in.SharedSecretCiphertextBlob = bytes.Clone(made.SharedSecretCiphertextBlob)
		in.SharedSecretCiphertextBlob[0] ^= 1
		if got := testutil.Must(c.Decapsulate(ctx, in))(t); len(got.SharedSecret) != 32 || bytes.Equal(got.SharedSecret, made.SharedSecret) {
			t.Errorf("%s: a changed ciphertext is not rejected implicitly", spec)
		}
		in.SharedSecretCiphertextBlob = in.SharedSecretCiphertextBlob[1:]
		_, err := c.Decapsulate(ctx, in)
		wantFailure(t, "a short ciphertext", err, "InvalidCiphertextException…")
	}
	key := l.encapsulationKey(types.KeySpecMlKem768)
	public := testutil.Must(c.GetPublicKey(ctx, &kms.GetPublicKeyInput{KeyId: key}))(t)
	var spki struct {
		Algorithm pkix.AlgorithmIdentifier
		Key       asn1.BitString
	}
	if _, err := asn1.Unmarshal(public.PublicKey, &spki); err != nil || len(public.EncapsulationAlgorithms) != 1 {
		t.Fatalf("%v, %v", err, public.EncapsulationAlgorithms)
	}
	secret, ciphertext := testutil.Must(mlkem.NewEncapsulationKey768(spki.Key.RightAlign()))(t).Encapsulate()
	got := testutil.Must(c.Decapsulate(ctx, &kms.DecapsulateInput{
		KeyId: key, EncapsulationAlgorithm: types.EncapsulationAlgorithmSpecMlKem, SharedSecretCiphertextBlob: ciphertext,
	}))(t)
	if !bytes.Equal(got.SharedSecret, secret) {
		t.Error("what was encapsulated outside does not open")
	}
	for _, r := range append(l.recorded("Encapsulate"), l.recorded("Decapsulate")...) {
		if r["responseElements"] != nil || r["readOnly"] != true || strings.Contains(fmt.Sprint(r), "haredSecret") {
			t.Errorf("record %v", r)
		}
	}
}

// TestEncapsulationRefusals: states, usages, origins, dry runs and grants of the new operations.
func TestEncapsulationRefusals(t *testing.T) {
	l := newGrantLab(t)
	c, ctx := l.as(owner), t.Context()
	key := l.encapsulationKey(types.KeySpecMlKem768)
	encapsulate := func(c *kms.Client, key *string, dry bool) error {
		_, err := c.Encapsulate(ctx, &kms.EncapsulateInput{KeyId: key, EncapsulationAlgorithm: types.EncapsulationAlgorithmSpecMlKem, DryRun: &dry})
		return err
	}
	wantFailure(t, "a dry run", encapsulate(c, key, true), "DryRunOperationException…")
	wantFailure(t, "a symmetric key", encapsulate(c, l.key(), false), "InvalidKeyUsageException…")
	_, err := c.CreateKey(ctx, &kms.CreateKeyInput{KeySpec: types.KeySpecMlKem768})
	wantFailure(t, "no usage", err, "ValidationException…")
	_, err = c.CreateKey(ctx, &kms.CreateKeyInput{KeySpec: types.KeySpecMlKem768, KeyUsage: types.KeyUsageTypeEncapsulateDecapsulate, Origin: types.OriginTypeExternal})
	wantFailure(t, "imported", err, "ValidationException…")
	user := l.newUser(owner, "u", "")
	wantFailure(t, "nobody's permission", encapsulate(user.kms, key, false), "AccessDeniedException…")
	testutil.Must(c.CreateGrant(ctx, &kms.CreateGrantInput{
		KeyId: key, GranteePrincipal: aws.String(userARN("u")), Operations: []types.GrantOperation{types.GrantOperationEncapsulate},
	}))(t)
	if err := encapsulate(user.kms, key, false); err != nil {
		t.Errorf("by a grant: %v", err)
	}
	testutil.Must(c.DisableKey(ctx, &kms.DisableKeyInput{KeyId: key}))(t)
	wantFailure(t, "a disabled key", encapsulate(c, key, false), "DisabledException…")
}

// TestEncapsulationKeyPairs: data key pairs whose private key is the seed form, of one length for all specs.
func TestEncapsulationKeyPairs(t *testing.T) {
	l := newGrantLab(t)
	key := l.key()
	for _, spec := range []types.DataKeyPairSpec{types.DataKeyPairSpecMlKem512, types.DataKeyPairSpecMlKem768, types.DataKeyPairSpecMlKem1024} {
		pair := testutil.Must(l.as(owner).GenerateDataKeyPair(t.Context(), &kms.GenerateDataKeyPairInput{KeyId: key, KeyPairSpec: spec}))(t)
		if len(pair.PrivateKeyPlaintext) != 86 {
			t.Errorf("%s: a private key of %d bytes", spec, len(pair.PrivateKeyPlaintext))
		}
		if spec != types.DataKeyPairSpecMlKem768 {
			continue
		}
		priv := testutil.Must(mlkem.NewDecapsulationKey768(pair.PrivateKeyPlaintext[22:]))(t)
		if !bytes.HasSuffix(pair.PublicKey, priv.EncapsulationKey().Bytes()) {
			t.Error("the halves of the pair do not belong together")
		}
	}
}

package api_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/rsa"
	"encoding/hex"
	"encoding/json"
	"strings"
	"sync"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/kms/types"

	"github.com/trentkms/trent/internal/testing/testutil"
	"github.com/trentkms/trent/region/attest"
	"github.com/trentkms/trent/region/attest/attesttest"
)

// attestation is the authority whose documents the labs' regions believe, and the key of an enclave.
type attestation struct {
	*attesttest.Authority
	roots *attest.Roots
	key   *rsa.PrivateKey
}

var enclaves = sync.OnceValue(func() *attestation {
	a, err := attesttest.NewAuthority()
	if err != nil {
		panic(err)
	}
	roots, err := attest.ParseRoots(a.PEM)
	if err != nil {
		panic(err)
	}
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		panic(err)
	}
	return &attestation{a, roots, key}
})

// recipient is an enclave that runs an image.
func (a *attestation) recipient(t *testing.T, image byte) *types.RecipientInfo {
	t.Helper()
	b, err := a.Document(&a.key.PublicKey, map[int][]byte{0: bytes.Repeat([]byte{image}, 48), 3: bytes.Repeat([]byte{3}, 48)}, nil)
	if err != nil {
		t.Fatal(err)
	}
	return &types.RecipientInfo{AttestationDocument: b, KeyEncryptionAlgorithm: types.KeyEncryptionMechanismRsaesOaepSha256}
}

func (a *attestation) open(t *testing.T, sealed []byte) []byte {
	t.Helper()
	b, err := attesttest.Open(a.key, sealed)
	if err != nil {
		t.Errorf("the enclave cannot read the answer: %v", err)
	}
	return b
}

// TestAttestedCalls: each operation that can answer an enclave does so, and nobody else gets the plaintext.
func TestAttestedCalls(t *testing.T) {
	l, a := newGrantLab(t), enclaves()
	c, ctx, id := l.as(owner), t.Context(), l.key()
	to := a.recipient(t, 0xab)

	data := testutil.Must(c.GenerateDataKey(ctx, &kms.GenerateDataKeyInput{KeyId: id, KeySpec: types.DataKeySpecAes256, Recipient: to}))(t)
	secret := a.open(t, data.CiphertextForRecipient)
	if len(data.Plaintext) != 0 || len(secret) != 32 {
		t.Errorf("GenerateDataKey: %d bytes in the clear, %d for the enclave", len(data.Plaintext), len(secret))
	}
	plain := testutil.Must(c.Decrypt(ctx, &kms.DecryptInput{CiphertextBlob: data.CiphertextBlob, Recipient: to}))(t)
	if len(plain.Plaintext) != 0 || !bytes.Equal(a.open(t, plain.CiphertextForRecipient), secret) || plain.KeyId == nil {
		t.Error("Decrypt gives the enclave something else, or the caller anything")
	}
	if got := testutil.Must(c.Decrypt(ctx, &kms.DecryptInput{CiphertextBlob: data.CiphertextBlob}))(t); !bytes.Equal(got.Plaintext, secret) || got.CiphertextForRecipient != nil {
		t.Error("a call that is not attested has another answer")
	}
	pair := testutil.Must(c.GenerateDataKeyPair(ctx, &kms.GenerateDataKeyPairInput{KeyId: id, KeyPairSpec: types.DataKeyPairSpecEccNistP256, Recipient: to}))(t)
	private := testutil.Must(c.Decrypt(ctx, &kms.DecryptInput{CiphertextBlob: pair.PrivateKeyCiphertextBlob}))(t).Plaintext
	if len(pair.PrivateKeyPlaintext) != 0 || !bytes.Equal(a.open(t, pair.CiphertextForRecipient), private) || len(pair.PublicKey) == 0 {
		t.Error("GenerateDataKeyPair")
	}
	random := testutil.Must(c.GenerateRandom(ctx, &kms.GenerateRandomInput{NumberOfBytes: aws.Int32(24), Recipient: to}))(t)
	if len(random.Plaintext) != 0 || len(a.open(t, random.CiphertextForRecipient)) != 24 {
		t.Error("GenerateRandom")
	}
	agree := l.key(func(in *kms.CreateKeyInput) {
		in.KeySpec, in.KeyUsage = types.KeySpecEccNistP256, types.KeyUsageTypeKeyAgreement
	})
	derive := func(to *types.RecipientInfo) *kms.DeriveSharedSecretOutput {
		return testutil.Must(c.DeriveSharedSecret(ctx, &kms.DeriveSharedSecretInput{
			KeyId: agree, KeyAgreementAlgorithm: types.KeyAgreementAlgorithmSpecEcdh, PublicKey: pair.PublicKey, Recipient: to,
		}))(t)
	}
	if got := derive(to); len(got.SharedSecret) != 0 || !bytes.Equal(a.open(t, got.CiphertextForRecipient), derive(nil).SharedSecret) {
		t.Error("DeriveSharedSecret")
	}

	_, err := c.Decrypt(ctx, &kms.DecryptInput{CiphertextBlob: data.CiphertextBlob, Recipient: &types.RecipientInfo{AttestationDocument: to.AttestationDocument}})
	wantFailure(t, "without an algorithm", err, "ValidationException: Recipient needs both KeyEncryptionAlgorithm and AttestationDocument.")
	changed := *to
	changed.AttestationDocument = append(bytes.Clone(to.AttestationDocument[:len(to.AttestationDocument)-1]), 1)
	_, err = c.Decrypt(ctx, &kms.DecryptInput{CiphertextBlob: data.CiphertextBlob, Recipient: &changed})
	wantFailure(t, "a changed document", err, "ValidationException: The attestation document cannot be verified: its signature is not that of its certificate.")
	_, err = c.Decrypt(ctx, &kms.DecryptInput{CiphertextBlob: data.CiphertextBlob, Recipient: to, DryRun: aws.Bool(true)})
	if err == nil || !strings.Contains(err.Error(), "DryRunOperationException") {
		t.Errorf("dry run: %v", err)
	}
}

// TestAttestationConditions: a key that is reserved for one image cannot be used by another one, nor by a caller outside of an enclave.
func TestAttestationConditions(t *testing.T) {
	l, a := newGrantLab(t), enclaves()
	c, ctx, id := l.as(owner), t.Context(), l.key()
	blob := testutil.Must(c.Encrypt(ctx, &kms.EncryptInput{KeyId: id, Plaintext: []byte("x")}))(t).CiphertextBlob
	image := strings.ToUpper(hex.EncodeToString(bytes.Repeat([]byte{0xab}, 48)))
	policy := keyPolicy(`{"Effect":"Allow","Principal":{"AWS":"`+rootOf(owner)+`"},"NotAction":"kms:Decrypt","Resource":"*"}`,
		`{"Effect":"Allow","Principal":{"AWS":"`+rootOf(owner)+`"},"Action":"kms:Decrypt","Resource":"*","Condition":{"StringEqualsIgnoreCase":{
			"kms:RecipientAttestation:ImageSha384":"`+image+`","kms:RecipientAttestation:PCR3":"0x`+strings.Repeat("03", 48)+`"}}}`)
	testutil.Must(c.PutKeyPolicy(ctx, &kms.PutKeyPolicyInput{KeyId: id, Policy: &policy}))(t)
	decrypt := func(to *types.RecipientInfo) error {
		_, err := c.Decrypt(context.Background(), &kms.DecryptInput{CiphertextBlob: blob, KeyId: id, Recipient: to})
		return err
	}
	if err := decrypt(a.recipient(t, 0xab)); err != nil {
		t.Errorf("the enclave that the key is for: %v", err)
	}
	var record struct {
		Additional struct {
			Recipient map[string]string `json:"recipient"`
		} `json:"additionalEventData"`
		Request  map[string]any `json:"requestParameters"`
		Response any            `json:"responseElements"`
	}
	l.mu.Lock()
	last := l.records[len(l.records)-1]
	l.mu.Unlock()
	if err := json.Unmarshal(last, &record); err != nil {
		t.Fatal(err)
	}
	if r := record.Additional.Recipient; r["attestationDocumentModuleId"] != "i-0123-enc0123" || r["attestationDocumentEnclaveImageDigest"] != strings.ToLower(image) ||
		r["attestationDocumentEnclavePCR3"] == "" || len(r) != 3 || record.Request["recipient"] != nil || record.Response != nil {
		t.Errorf("the record is %s", last)
	}
	for name, to := range map[string]*types.RecipientInfo{"another image": a.recipient(t, 0xac), "no enclave": nil} {
		if err := decrypt(to); err == nil || !strings.Contains(err.Error(), "AccessDeniedException") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

package integration_test

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"flag"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/kms/types"
	"github.com/aws/aws-sdk-go-v2/service/sts"

	"github.com/trentkms/trent/integration/trenttest"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// TRENT_TEST_BINARY then names that release's program. TestBuild of package trenttest builds them
// in bin/test.
var writeRelease = flag.String("write-release", "", "write the stored data of this release, such as 0.3.0")

func releaseData(version string) string { return "testdata/releases/" + version + ".tar.gz" }

// relics are what a release returned to its clients, in addition to what it stored.
type relics struct {
	Keys              []relic
	User, Session     login
	Granted           string // a key on which the user has a grant
	GrantToken        string
	ImportKey         string // a key that waits for material
	ImportToken, Seal []byte
	Marker            string
}

// relic is something that was made with a key: a ciphertext, a signature, a MAC, or the digest of a shared secret.
type relic struct {
	ID    string
	Usage types.KeyUsageType
	Made  []byte
}

type login struct{ ID, Secret, Token string }

func (l login) client(s *trenttest.Server) *kms.Client {
	return s.Client(func(o *kms.Options) {
		o.Credentials = credentials.NewStaticCredentialsProvider(l.ID, l.Secret, l.Token)
	})
}

var relicText = []byte("written by the first release")

// TestDataOfReleases: this version opens what each release has wrapped, sealed and signed in a
// region: the material of each kind of key, secret access keys, and the tokens that it gave to
// clients. The releases are those of the changelog, whose first section is the next one.
func TestDataOfReleases(t *testing.T) {
	if *writeRelease != "" {
		writeRelics(t)
		return
	}
	changes := testutil.Must(os.ReadFile("../CHANGELOG.md"))(t)
	for _, section := range regexp.MustCompile(`(?m)^## (\d+\.\d+\.0)`).FindAllSubmatch(changes, -1)[1:] {
		version := string(section[1])
		t.Run(version, func(t *testing.T) { checkRelics(t, version) })
	}
}

func checkRelics(t *testing.T, version string) {
	dir := filepath.Join(t.TempDir(), "data")
	unpack(t, releaseData(version), dir)
	var have relics
	listed, err := os.ReadFile(filepath.Join(dir, "relics.json"))
	if err == nil {
		err = json.Unmarshal(listed, &have)
	}
	if err != nil {
		t.Fatal(err)
	}
	s := trenttest.Start(t, trenttest.Options{Dir: dir})
	c := s.Client()
	for _, r := range have.Keys {
		md := do(c.DescribeKey(t.Context(), &kms.DescribeKeyInput{KeyId: &r.ID})).ok(t).KeyMetadata
		if err := r.check(t, c, md); err != nil {
			t.Errorf("%s key of origin %s: %v", md.KeySpec, md.Origin, err)
		}
	}
	do(have.User.client(s).Encrypt(t.Context(), &kms.EncryptInput{KeyId: &have.Granted, Plaintext: relicText, GrantTokens: []string{have.GrantToken}})).ok(t)
	do(c.ListKeys(t.Context(), &kms.ListKeysInput{Marker: &have.Marker})).ok(t)
	// These tokens expired a day after the data was written. A version that cannot open them returns another error.
	_, err = have.Session.client(s).ListKeys(t.Context(), &kms.ListKeysInput{})
	if got := text(err); !strings.HasPrefix(got, "ExpiredTokenException") && !strings.HasPrefix(got, "AccessDeniedException") {
		t.Errorf("a session token: %s", got)
	}
	_, err = c.ImportKeyMaterial(t.Context(), &kms.ImportKeyMaterialInput{
		KeyId: &have.ImportKey, ImportToken: have.ImportToken, EncryptedKeyMaterial: have.Seal, ExpirationModel: types.ExpirationModelTypeKeyMaterialDoesNotExpire,
	})
	var expired *types.ExpiredImportTokenException
	if err != nil && !errors.As(err, &expired) {
		t.Errorf("an import token: %v", err)
	}
}

// make uses a key; check uses it again and compares the results.
func (r *relic) make(t *testing.T, c *kms.Client, md *types.KeyMetadata) {
	t.Helper()
	ctx := t.Context()
	switch r.Usage {
	case types.KeyUsageTypeEncryptDecrypt:
		r.Made = do(c.Encrypt(ctx, &kms.EncryptInput{KeyId: &r.ID, Plaintext: relicText, EncryptionAlgorithm: md.EncryptionAlgorithms[0]})).ok(t).CiphertextBlob
	case types.KeyUsageTypeSignVerify:
		r.Made = do(c.Sign(ctx, &kms.SignInput{KeyId: &r.ID, Message: relicText, SigningAlgorithm: md.SigningAlgorithms[0]})).ok(t).Signature
	case types.KeyUsageTypeGenerateVerifyMac:
		r.Made = do(c.GenerateMac(ctx, &kms.GenerateMacInput{KeyId: &r.ID, Message: relicText, MacAlgorithm: md.MacAlgorithms[0]})).ok(t).Mac
	case types.KeyUsageTypeKeyAgreement:
		peer := do(c.GetPublicKey(ctx, &kms.GetPublicKeyInput{KeyId: &r.ID})).ok(t).PublicKey
		secret := do(c.DeriveSharedSecret(ctx, &kms.DeriveSharedSecretInput{KeyId: &r.ID, PublicKey: peer, KeyAgreementAlgorithm: types.KeyAgreementAlgorithmSpecEcdh})).ok(t).SharedSecret
		sum := sha256.Sum256(secret)
		r.Made = sum[:]
	}
}

func (r *relic) check(t *testing.T, c *kms.Client, md *types.KeyMetadata) error {
	t.Helper()
	switch r.Usage {
	case types.KeyUsageTypeEncryptDecrypt:
		out, err := c.Decrypt(t.Context(), &kms.DecryptInput{KeyId: &r.ID, CiphertextBlob: r.Made, EncryptionAlgorithm: md.EncryptionAlgorithms[0]})
		if err == nil && !bytes.Equal(out.Plaintext, relicText) {
			err = errors.New("the ciphertext opens as another text")
		}
		return err
	case types.KeyUsageTypeSignVerify:
		again := relic{ID: r.ID, Usage: r.Usage} // first the private key, then the public one
		again.make(t, c, md)
		_, err := c.Verify(t.Context(), &kms.VerifyInput{KeyId: &r.ID, Message: relicText, Signature: again.Made, SigningAlgorithm: md.SigningAlgorithms[0]})
		_, was := c.Verify(t.Context(), &kms.VerifyInput{KeyId: &r.ID, Message: relicText, Signature: r.Made, SigningAlgorithm: md.SigningAlgorithms[0]})
		return errors.Join(err, was)
	}
	again := relic{ID: r.ID, Usage: r.Usage}
	if again.make(t, c, md); !bytes.Equal(again.Made, r.Made) {
		return errors.New("the key gives another result")
	}
	return nil
}

// writeRelics lets the binary under test create a region with one key of each kind, and keeps its data directory.
func writeRelics(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	s, err := trenttest.Open(trenttest.Options{Dir: dir})
	if err != nil {
		t.Fatal(err)
	}
	c, ctx, have := s.Client(), t.Context(), relics{}
	keep := func(md *types.KeyMetadata) {
		r := relic{ID: *md.KeyId, Usage: md.KeyUsage}
		r.make(t, c, md)
		have.Keys = append(have.Keys, r)
	}
	for _, kind := range []struct {
		spec  types.KeySpec
		usage types.KeyUsageType
	}{
		{types.KeySpecSymmetricDefault, types.KeyUsageTypeEncryptDecrypt}, {types.KeySpecRsa2048, types.KeyUsageTypeEncryptDecrypt},
		{types.KeySpecRsa2048, types.KeyUsageTypeSignVerify}, {types.KeySpecEccNistP256, types.KeyUsageTypeSignVerify},
		{types.KeySpecEccNistP521, types.KeyUsageTypeSignVerify}, {types.KeySpecEccSecgP256k1, types.KeyUsageTypeSignVerify},
		{types.KeySpecEccNistEdwards25519, types.KeyUsageTypeSignVerify}, {types.KeySpecMlDsa44, types.KeyUsageTypeSignVerify},
		{types.KeySpecEccNistP384, types.KeyUsageTypeKeyAgreement}, {types.KeySpecHmac256, types.KeyUsageTypeGenerateVerifyMac},
	} {
		keep(newKey(t, c, withSpec(kind.spec, kind.usage)))
	}
	imported := newKey(t, c, external)
	do(importMaterial(t, c, imported, bytes.Repeat([]byte{7}, 32))).ok(t)
	keep(do(c.DescribeKey(ctx, &kms.DescribeKeyInput{KeyId: imported.KeyId})).ok(t).KeyMetadata)

	waiting := newKey(t, c, external)
	p := getParameters(t, c, waiting, types.AlgorithmSpecRsaesOaepSha256, types.WrappingKeySpecRsa2048)
	have.ImportKey, have.ImportToken, have.Seal = *waiting.KeyId, p.token, p.seal(t, bytes.Repeat([]byte{8}, 32))

	root := credentials.NewStaticCredentialsProvider(s.AccessKeyID, s.Secret, "")
	people := iam.New(iam.Options{Region: s.Region, BaseEndpoint: &s.Endpoint, Credentials: root})
	user := do(people.CreateUser(ctx, &iam.CreateUserInput{UserName: aws.String("u")})).ok(t).User
	k := do(people.CreateAccessKey(ctx, &iam.CreateAccessKeyInput{UserName: user.UserName})).ok(t).AccessKey
	have.User = login{ID: *k.AccessKeyId, Secret: *k.SecretAccessKey}
	have.Granted = have.Keys[0].ID
	have.GrantToken = *do(c.CreateGrant(ctx, &kms.CreateGrantInput{KeyId: &have.Granted, GranteePrincipal: user.Arn, Operations: []types.GrantOperation{types.GrantOperationEncrypt}})).ok(t).GrantToken
	tokens := sts.New(sts.Options{Region: s.Region, BaseEndpoint: &s.Endpoint, Credentials: credentials.NewStaticCredentialsProvider(have.User.ID, have.User.Secret, "")})
	session := do(tokens.GetSessionToken(ctx, &sts.GetSessionTokenInput{DurationSeconds: aws.Int32(900)})).ok(t).Credentials
	have.Session = login{*session.AccessKeyId, *session.SecretAccessKey, *session.SessionToken}
	have.Marker = *do(c.ListKeys(ctx, &kms.ListKeysInput{Limit: aws.Int32(1)})).ok(t).NextMarker
	if err := s.Stop(); err != nil {
		t.Fatal(err)
	}
	list, err := json.Marshal(have)
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, "relics.json"), list, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	pack(t, dir)
}

// pack archives a data directory without the space that its files reserve.
func pack(t *testing.T, dir string) {
	t.Helper()
	f, err := os.Create(releaseData(*writeRelease))
	if err != nil {
		t.Fatal(err)
	}
	z, _ := gzip.NewWriterLevel(f, gzip.BestCompression)
	w := tar.NewWriter(z)
	err = errors.Join(os.RemoveAll(filepath.Join(dir, "raft", "ballast")), w.AddFS(os.DirFS(dir)), w.Close(), z.Close(), f.Close())
	if err != nil {
		t.Fatal(err)
	}
}

func unpack(t *testing.T, archive, dir string) {
	t.Helper()
	f, err := os.Open(archive)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = f.Close() }()
	z, err := gzip.NewReader(f)
	if err != nil {
		t.Fatal(err)
	}
	for r := tar.NewReader(z); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return
		}
		path := filepath.Join(dir, h.Name)
		if err == nil && h.FileInfo().IsDir() {
			err = os.MkdirAll(path, 0o700)
		} else if err == nil {
			var data []byte
			if data, err = io.ReadAll(r); err == nil {
				err = errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, data, h.FileInfo().Mode()))
			}
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

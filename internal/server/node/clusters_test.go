package node_test

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"math/big"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/kms/types"

	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/hsm/hsmtest/softhsm"
	"github.com/trentkms/trent/hsm/store"
	"github.com/trentkms/trent/internal/server/node"
	"github.com/trentkms/trent/internal/server/node/nodetest"
)

// TestMain lets the test binary act as the workers of its nodes.
func TestMain(m *testing.M) {
	if len(os.Args) == 2 && os.Args[1] == node.WorkerCommand {
		if err := store.Work(os.Stdin, store.Answers()); err != nil {
			os.Exit(1)
		}
		os.Exit(0)
	}
	os.Exit(m.Run())
}

// tenantHSM is a tenant's SoftHSM2 token with two paths to it, which stand for two HSMs in two zones.
type tenantHSM struct {
	t      *testing.T
	paths  []string
	anchor string
	conf   string
}

const clusterID = "cluster-2a23b4cdefg"

// newTenantHSM makes the token and registers it with a node.
func newTenantHSM(t *testing.T, f *config.File) *tenantHSM {
	t.Helper()
	module, err := softhsm.Module()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	h := &tenantHSM{t: t, anchor: selfSigned(t), conf: filepath.Join(dir, "a.conf")}
	c := config.HSMCluster{ID: clusterID, Account: f.Account, TrustAnchor: []byte(h.anchor)}
	if err := os.Mkdir(filepath.Join(dir, "tokens"), 0o700); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"a", "b"} {
		path, conf := filepath.Join(dir, "path-"+name), filepath.Join(dir, name+".conf")
		if err := errors.Join(os.Symlink(filepath.Join(dir, "tokens"), path),
			softhsm.Configure(conf, path)); err != nil {
			t.Fatal(err)
		}
		h.paths = append(h.paths, path)
		c.HSMs = append(c.HSMs, config.ClusterHSM{Name: name, Zone: "zone-" + name, Module: module, Token: "tenant", Env: map[string]string{"SOFTHSM2_CONF": conf}})
	}
	f.HSMClusters = append(f.HSMClusters, c)
	h.officer("--init-token", "--free", "--label", "tenant", "--pin", "kmsPswd1", "--so-pin", "officer1")
	return h
}

// officer changes the token with its own tool.
func (h *tenantHSM) officer(args ...string) {
	h.t.Helper()
	if err := softhsm.Officer(h.t.Context(), h.conf, args...); err != nil {
		h.t.Fatal(err)
	}
}

// cut removes a path, or restores it.
func (h *tenantHSM) cut(i int, off bool) {
	h.t.Helper()
	from, to := h.paths[i], h.paths[i]+"-cut"
	if !off {
		from, to = to, from
	}
	if err := os.Rename(from, to); err != nil {
		h.t.Fatal(err)
	}
}

// authority issues certificates for tests.
type authority struct {
	t    *testing.T
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
	last *ecdsa.PrivateKey // that of the newest certificate
	file string
}

func newAuthority(t *testing.T) *authority {
	t.Helper()
	a := &authority{t: t, file: filepath.Join(t.TempDir(), "ca.pem")}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour), IsCA: true, BasicConstraintsValid: true}
	der := a.sign(template, template, nil)
	var err error
	if a.cert, err = x509.ParseCertificate(der); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(a.file, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o600); err != nil {
		t.Fatal(err)
	}
	return a
}

// sign makes a key, which it stores in a, and a certificate for it. signer is nil for a self-signed one.
func (a *authority) sign(template, parent *x509.Certificate, signer *ecdsa.PrivateKey) []byte {
	a.t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		a.t.Fatal(err)
	}
	if signer == nil {
		signer, a.key = key, key
	}
	der, err := x509.CreateCertificate(rand.Reader, template, parent, key.Public(), signer)
	if err != nil {
		a.t.Fatal(err)
	}
	a.last = key
	return der
}

// issue issues a client certificate that expires after life, or expired that long ago if life is negative.
func (a *authority) issue(name string, life time.Duration) []tls.Certificate {
	a.t.Helper()
	der := a.sign(&x509.Certificate{
		SerialNumber: big.NewInt(2), Subject: pkix.Name{CommonName: name}, NotBefore: time.Now().Add(-2 * time.Hour), NotAfter: time.Now().Add(life),
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}, a.cert, a.key)
	return []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: a.last}}
}

func readFile(t *testing.T, path string) []byte {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func selfSigned(t *testing.T) string { return string(readFile(t, newAuthority(t).file)) }

// storeLab calls a region's API for one key store.
type storeLab struct {
	t *testing.T
	*kms.Client
	id *string
}

func (l *storeLab) state() (types.ConnectionStateType, types.ConnectionErrorCodeType) {
	l.t.Helper()
	out, err := l.DescribeCustomKeyStores(l.t.Context(), &kms.DescribeCustomKeyStoresInput{CustomKeyStoreId: l.id})
	if err != nil {
		l.t.Fatal(err)
	}
	return out.CustomKeyStores[0].ConnectionState, out.CustomKeyStores[0].ConnectionErrorCode
}

func (l *storeLab) until(want types.ConnectionStateType) {
	l.t.Helper()
	nodetest.Wait(l.t, "the store is "+string(want), func() bool {
		state, why := l.state()
		if state == types.ConnectionStateTypeFailed && want != state {
			l.t.Fatalf("the connection has failed: %s", why)
		}
		return state == want
	})
}

func (l *storeLab) connect() {
	l.t.Helper()
	if _, err := l.ConnectCustomKeyStore(l.t.Context(), &kms.ConnectCustomKeyStoreInput{CustomKeyStoreId: l.id}); err != nil {
		l.t.Fatal(err)
	}
}

func (l *storeLab) disconnect() {
	l.t.Helper()
	if _, err := l.DisconnectCustomKeyStore(l.t.Context(), &kms.DisconnectCustomKeyStoreInput{CustomKeyStoreId: l.id}); err != nil {
		l.t.Fatal(err)
	}
	l.until(types.ConnectionStateTypeDisconnected)
}

func (l *storeLab) update(in *kms.UpdateCustomKeyStoreInput) error {
	in.CustomKeyStoreId = l.id
	_, err := l.UpdateCustomKeyStore(l.t.Context(), in)
	return err
}

// TestClusterStore: a tenant's keys live in an HSM cluster of the tenant, which loses paths, the password of its user, and the user.
func TestClusterStore(t *testing.T) {
	t.Parallel()
	f := nodetest.Config(t)
	h := newTenantHSM(t, f)
	s := nodetest.Serve(t, f)
	s.Node.Work()
	l, ctx := &storeLab{t: t, Client: s.KMS()}, t.Context()
	in := &kms.CreateCustomKeyStoreInput{
		CustomKeyStoreName: aws.String("mine"), CloudHsmClusterId: aws.String("cluster-2222222222222"), KeyStorePassword: aws.String("kmsPswd1"), TrustAnchorCertificate: aws.String(selfSigned(t)),
	}
	_, err := l.CreateCustomKeyStore(ctx, in)
	wantFault(t, "an unknown cluster", err, "CloudHsmClusterNotFoundException", "")
	in.CloudHsmClusterId = aws.String(clusterID)
	_, err = l.CreateCustomKeyStore(ctx, in)
	wantFault(t, "another trust anchor", err, "IncorrectTrustAnchorException", "")
	in.TrustAnchorCertificate = &h.anchor
	h.cut(1, true)
	_, err = l.CreateCustomKeyStore(ctx, in)
	wantFault(t, "one HSM", err, "CloudHsmClusterInvalidConfigurationException", "two active HSMs")
	h.cut(1, false)
	made, err := l.CreateCustomKeyStore(ctx, in)
	if err != nil {
		t.Fatal(err)
	}
	l.id = made.CustomKeyStoreId
	if again, err := l.CreateCustomKeyStore(ctx, in); err != nil || *again.CustomKeyStoreId != *l.id {
		t.Errorf("the same once more: %+v, %v", again, err)
	}
	in.CustomKeyStoreName = aws.String("another")
	_, err = l.CreateCustomKeyStore(ctx, in)
	wantFault(t, "a second store in the cluster", err, "CloudHsmClusterInUseException", "")

	create := func() (*kms.CreateKeyOutput, error) {
		return l.CreateKey(ctx, &kms.CreateKeyInput{Origin: types.OriginTypeAwsCloudhsm, CustomKeyStoreId: l.id})
	}
	_, err = create()
	wantFault(t, "a key in a store that is not connected", err, "CustomKeyStoreInvalidStateException", "DISCONNECTED")

	// A wrong password shows when the store is connected.
	if err := l.update(&kms.UpdateCustomKeyStoreInput{KeyStorePassword: aws.String("wrong000")}); err != nil {
		t.Fatal(err)
	}
	l.connect()
	l.until(types.ConnectionStateTypeFailed)
	if _, why := l.state(); why != types.ConnectionErrorCodeTypeInvalidCredentials {
		t.Errorf("a wrong password: %s", why)
	}
	l.disconnect()
	if err := l.update(&kms.UpdateCustomKeyStoreInput{KeyStorePassword: aws.String("kmsPswd1")}); err != nil {
		t.Fatal(err)
	}
	l.connect()
	l.until(types.ConnectionStateTypeConnected)
	wantFault(t, "a password while connected", l.update(&kms.UpdateCustomKeyStoreInput{KeyStorePassword: aws.String("kmsPswd2")}), "CustomKeyStoreInvalidStateException", "")
	wantFault(t, "a proxy for an HSM cluster", l.update(&kms.UpdateCustomKeyStoreInput{XksProxyUriPath: aws.String("/a/kms/xks/v1")}), "ValidationException", "")

	key, err := create()
	if err != nil {
		t.Fatal(err)
	}
	md := key.KeyMetadata
	if *md.CloudHsmClusterId != clusterID || *md.CustomKeyStoreId != *l.id || md.XksKeyConfiguration != nil || md.CurrentKeyMaterialId != nil || md.KeyState != types.KeyStateEnabled {
		t.Errorf("%+v", md)
	}
	pairs := map[string]string{"tenant": "acme"}
	data, err := l.GenerateDataKey(ctx, &kms.GenerateDataKeyInput{KeyId: md.KeyId, KeySpec: types.DataKeySpecAes256, EncryptionContext: pairs})
	if err != nil || len(data.Plaintext) != 32 {
		t.Fatal(err)
	}
	decrypt := func() error {
		out, err := l.Decrypt(ctx, &kms.DecryptInput{CiphertextBlob: data.CiphertextBlob, EncryptionContext: pairs})
		if err == nil && !bytes.Equal(out.Plaintext, data.Plaintext) {
			return errors.New("another plaintext")
		}
		return err
	}
	if err := decrypt(); err != nil {
		t.Error(err)
	}
	_, err = l.Decrypt(ctx, &kms.DecryptInput{CiphertextBlob: data.CiphertextBlob})
	wantFault(t, "without its context", err, "InvalidCiphertextException", "")
	own, err := l.CreateKey(ctx, &kms.CreateKeyInput{})
	if err != nil {
		t.Fatal(err)
	}
	if moved, err := l.ReEncrypt(ctx, &kms.ReEncryptInput{CiphertextBlob: data.CiphertextBlob, SourceEncryptionContext: pairs, DestinationKeyId: own.KeyMetadata.KeyId}); err != nil {
		t.Error(err)
	} else if out, err := l.Decrypt(ctx, &kms.DecryptInput{CiphertextBlob: moved.CiphertextBlob}); err != nil || !bytes.Equal(out.Plaintext, data.Plaintext) {
		t.Errorf("moved to a key of the region's: %v", err)
	}
	if out, err := l.GenerateRandom(ctx, &kms.GenerateRandomInput{NumberOfBytes: aws.Int32(64), CustomKeyStoreId: l.id}); err != nil || len(out.Plaintext) != 64 {
		t.Error(err)
	}
	_, err = l.EnableKeyRotation(ctx, &kms.EnableKeyRotationInput{KeyId: md.KeyId})
	wantFault(t, "rotation", err, "UnsupportedOperationException", "")

	// The store and its keys keep their state when the HSMs are lost.
	h.cut(0, true)
	if err := decrypt(); err != nil {
		t.Errorf("one HSM is lost: %v", err)
	}
	_, err = create()
	wantFault(t, "a key with one HSM", err, "CloudHsmClusterInvalidConfigurationException", "two active HSMs")
	h.cut(1, true)
	nodetest.Wait(t, "both HSMs are lost", func() bool {
		_, err := l.GenerateRandom(ctx, &kms.GenerateRandomInput{NumberOfBytes: aws.Int32(1), CustomKeyStoreId: l.id})
		return err != nil && decrypt() != nil
	})
	wantFault(t, "no HSM", decrypt(), "KMSInvalidStateException", "cannot communicate with your AWS CloudHSM cluster")
	l.until(types.ConnectionStateTypeConnected)
	if out, err := l.DescribeKey(ctx, &kms.DescribeKeyInput{KeyId: md.KeyId}); err != nil || out.KeyMetadata.KeyState != types.KeyStateEnabled {
		t.Errorf("%+v, %v", out, err)
	}
	h.cut(0, false)
	h.cut(1, false)
	nodetest.Wait(t, "the HSMs are back", func() bool { return decrypt() == nil })

	// Disconnected, the keys are unavailable; connected again, the password is another one, which only the region knows.
	l.disconnect()
	wantFault(t, "disconnected", decrypt(), "KMSInvalidStateException", "is unavailable")
	l.connect()
	l.until(types.ConnectionStateTypeConnected)
	if err := decrypt(); err != nil {
		t.Errorf("connected again: %v", err)
	}
	row := s.Node.Service().State().KeyStore(f.Account, *l.id)
	if bytes.Contains(row.Cluster.Secret, []byte("kmsPswd")) {
		t.Error("the password is in the state in the clear")
	}

	// The user is created again, with a password that the region does not know.
	l.disconnect()
	h.officer("--init-token", "--token", "tenant", "--label", "tenant", "--pin", "another1", "--so-pin", "officer1")
	l.connect()
	l.until(types.ConnectionStateTypeFailed)
	if _, why := l.state(); why != types.ConnectionErrorCodeTypeInvalidCredentials {
		t.Errorf("a password that was changed elsewhere: %s", why)
	}
	l.disconnect()
	if err := l.update(&kms.UpdateCustomKeyStoreInput{KeyStorePassword: aws.String("another1")}); err != nil {
		t.Fatal(err)
	}
	l.connect()
	l.until(types.ConnectionStateTypeConnected)
	wantFault(t, "a key whose material is gone", decrypt(), "KMSInvalidStateException", "not in the AWS CloudHSM cluster")
	if out, err := l.ScheduleKeyDeletion(ctx, &kms.ScheduleKeyDeletionInput{KeyId: md.KeyId, PendingWindowInDays: aws.Int32(7)}); err != nil {
		t.Errorf("%+v, %v", out, err)
	}
	l.disconnect()
	_, err = l.DeleteCustomKeyStore(ctx, &kms.DeleteCustomKeyStoreInput{CustomKeyStoreId: l.id})
	wantFault(t, "a store with a key", err, "CustomKeyStoreHasCMKsException", "")

	records := auditLog(t, f)
	for _, want := range []string{`"backingKey":"{\"keyHandle\":\"`, `"clusterId":"` + clusterID, `"backingKeys":"[{\"keyHandle\":\"`} {
		if !strings.Contains(records, want) {
			t.Errorf("no record has %s", want)
		}
	}
	if strings.Contains(records, "kmsPswd") || strings.Contains(records, "another1") {
		t.Error("a password is in the audit log")
	}
}

// TestDeletedClusterKey: what a deleted key leaves in the cluster is removed, also if the leader stops before it could try.
func TestDeletedClusterKey(t *testing.T) {
	t.Parallel()
	f := nodetest.Config(t)
	h := newTenantHSM(t, f)
	s := nodetest.Serve(t, f)
	service, l, ctx := s.Node.Service(), &storeLab{t: t, Client: s.KMS()}, t.Context()
	// lead does a leader's work on key stores until done returns true.
	lead := func(done func() bool) {
		working, end := context.WithCancel(ctx)
		var work sync.WaitGroup
		work.Go(func() { service.TendKeyStores(working) })
		defer work.Wait()
		defer end()
		nodetest.Wait(t, "the leader's work is done", done)
	}
	made, err := l.CreateCustomKeyStore(ctx, &kms.CreateCustomKeyStoreInput{
		CustomKeyStoreName: aws.String("mine"), CloudHsmClusterId: aws.String(clusterID), KeyStorePassword: aws.String("kmsPswd1"), TrustAnchorCertificate: &h.anchor,
	})
	if err != nil {
		t.Fatal(err)
	}
	l.id = made.CustomKeyStoreId
	l.connect()
	wantFault(t, "a name while connecting", l.update(&kms.UpdateCustomKeyStoreInput{NewCustomKeyStoreName: aws.String("other")}), "CustomKeyStoreInvalidStateException", "CONNECTING")
	lead(func() bool { state, _ := l.state(); return state == types.ConnectionStateTypeConnected })
	remove := func() {
		t.Helper()
		key, err := l.CreateKey(ctx, &kms.CreateKeyInput{Origin: types.OriginTypeAwsCloudhsm, CustomKeyStoreId: l.id})
		if err != nil {
			t.Fatal(err)
		}
		ref := fsm.KeyRef{Account: f.Account, ID: *key.KeyMetadata.KeyId}
		if err := errors.Join(service.ProposeSetup(ctx, &fsm.ScheduleDeletion{Key: ref, DeletionAt: 1, WindowDays: 7}), service.RunDue(ctx)); err != nil {
			t.Fatal(err)
		}
	}
	left := func() (n int) {
		for range service.State().BackingKeys() {
			n++
		}
		return n
	}
	nodetest.Wait(t, "the metrics say that the node reaches both HSMs", func() bool {
		all := node.Values(t, s.Node.Metrics())
		return all["trent_key_store_hsm_reached "+*l.id+" a"] == 1 && all["trent_key_store_hsm_reached "+*l.id+" b"] == 1
	})
	remove()
	lead(func() bool { return left() == 0 })
	if records := auditLog(t, f); !strings.Contains(records, `deletionStatus\":\"SUCCESS`) {
		t.Error("no record says that the key was removed")
	}
	remove()
	service.Close() // as a node does that ends, shortly before it gives leadership away
	begun := time.Now()
	lead(func() bool { return time.Since(begun) > 200*time.Millisecond })
	if left() != 1 {
		t.Error("the key in the cluster was given up")
	}
	s.Stop()
	next := nodetest.Open(t, f, false)
	defer next.Close(context.Background())
	if err := next.Ready(ctx); err != nil {
		t.Fatal(err)
	}
	service = next.Service()
	lead(func() bool { return left() == 0 })
	if n := strings.Count(auditLog(t, f), `deletionStatus\":\"SUCCESS`); n != 2 {
		t.Errorf("%d records say that a key was removed", n)
	}
}

// auditLog returns everything that a node has recorded.
func auditLog(t *testing.T, f *config.File) string {
	t.Helper()
	all, err := filepath.Glob(filepath.Join(f.Audit.Dir, "*.jsonl"))
	if err != nil || len(all) == 0 {
		t.Fatalf("no audit log in %s: %v", f.Audit.Dir, err)
	}
	var text strings.Builder
	for _, path := range all {
		b, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		text.Write(b)
	}
	return text.String()
}

package region

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/x509"
	"encoding/base64"
	"slices"
	"strings"
	"testing"

	"github.com/trentkms/trent/cluster/backup"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/hsm"
	"github.com/trentkms/trent/hsm/hsmtest/publishedrsa"
	"github.com/trentkms/trent/hsm/recovery"
	"github.com/trentkms/trent/region/keyspec"
	"github.com/trentkms/trent/region/policy"
)

const seededID = "abcdabcd-2222-3333-4444-555555555555"

// TestGivenMaterial: what seeds and custom tags make of ids and material, and what they refuse.
func TestGivenMaterial(t *testing.T) {
	l, s, ctx := newStillLab(t)
	one, two := bytes.Repeat([]byte{1}, 32), bytes.Repeat([]byte{2}, 32)
	seed := SeedKey{ID: seededID, Spec: "SYMMETRIC_DEFAULT", Usage: "ENCRYPT_DECRYPT", Origin: "AWS_KMS", Materials: [][]byte{one, two}}
	for want, change := range map[string]func(*SeedKey){
		"does not look like": func(k *SeedKey) { k.ID = "mrk-" + strings.Repeat("a", 32) },
		"reserved":           func(k *SeedKey) { k.Tags = map[string]string{"aws:a": ""} },
		"policy: ":           func(k *SeedKey) { k.Policy = policy.DefaultKeyPolicy("aws", "444455556666") },
		"by themselves":      func(k *SeedKey) { k.Origin, k.NextRotation = "EXTERNAL", l.now },
		"more than one":      func(k *SeedKey) { k.Spec = "RSA_2048" },
		"2 is there twice":   func(k *SeedKey) { k.Materials = [][]byte{one, one} },
		keyspec.CheckOrigin("RSA_2048", "AWS_CLOUDHSM", false).Error(): func(k *SeedKey) { k.Spec, k.Origin = "RSA_2048", "AWS_CLOUDHSM" },
	} {
		l.is(only(s.PlantSeed(ctx, &Seed{labAccount, []SeedKey{*altered(&seed, change)}, nil})), want)
	}
	l.same(sure(s.PlantSeed(ctx, &Seed{labAccount, []SeedKey{seed, seed}, nil})), 1)
	m := l.row(seededID).Materials
	l.same(m[0].State, fsm.MaterialNonCurrent, m[0].AddedAt, l.now.UnixMilli(), m[0].RotationType, "", m[1].RotationType, "ON_DEMAND", m[1].RotatedAt, l.now.UnixMilli())

	s.cfg.CustomTags = true
	tagged := func(spec, tag, value string) (*fsm.Key, error) {
		k := &fsm.Key{Account: labAccount, ID: seededID, Spec: spec, Usage: "SIGN_VERIFY", Tags: []fsm.Tag{{Key: tag, Value: value}}}
		return k, only(s.applyCustomTags(ctx, l.State(), k))
	}
	l.is(only(tagged("", customIDTag, strings.ToUpper(seededID))), "a key that exists")
	l.is(only(tagged("", customIDTag, "mrk-"+strings.Repeat("a", 32))), "does not look like")
	l.is(only(tagged("", customMaterialTag, "!")), "not Base64")
	ec, rsa := sure(ecdsa.ParseRawPrivateKey(elliptic.P256(), one)), sure(publishedrsa.Generate(2048))
	sec1 := sure(x509.MarshalECPrivateKey(ec))
	k := sure(tagged("ECC_NIST_P256", customMaterialTag, base64.StdEncoding.EncodeToString(sec1)))
	l.same([]byte(current(k).Public), sure(x509.MarshalPKIXPublicKey(ec.Public())), len(k.Tags), 0, len(asPKCS8(append(sec1, 0))), len(sec1)+1,
		bytes.Equal(asPKCS8(x509.MarshalPKCS1PrivateKey(rsa)), sure(x509.MarshalPKCS8PrivateKey(rsa))), true)
	tags := []Tag{{customMaterialTag, "a"}, {"other", "b"}, {customMaterialTag, "c"}}
	l.same(hideMaterial(tags), []Tag{{customMaterialTag, hidden}, {"other", "b"}, {customMaterialTag, hidden}})
	l.same(tags[0].TagValue, "a")
}

// TestRecoveryKeyOpensSnapshots: without any HSM of the region, but only the versions that are wrapped for it.
func TestRecoveryKeyOpensSnapshots(t *testing.T) {
	l, s, ctx := newStillLab(t)
	key, spare, d := sure(recovery.Generate()), newBlankLab(t, "us-east-1"), l.State().ActiveDomainKey()
	to := hsm.TransportKey{SPKI: sure(key.Public()), Mechanism: hsm.WrapOAEPSHA256}
	snapshot := func() (*backup.Header, *backup.File) {
		var file bytes.Buffer
		return sure(s.Backup(ctx, &file, "1")), sure(backup.Open(&file))
	}
	h, f := snapshot()
	l.is(only(OpenBackupOffline(ctx, f, key)), "not wrapped for this recovery key")
	l.is(TakeDomains(ctx, spare.hsm, h, key), "not wrapped for this recovery key")
	l.put(&fsm.PutRecoveryKey{
		RecoveryKey: fsm.RecoveryKey{Name: "recovery-1", Public: to.SPKI, From: 1}, Wrapped: []fsm.WrappedVersion{{Version: 1, Blob: sure(l.hsm.ExportDomain(ctx, hsm.DomainID(d.ID), to))}},
	})
	h, f = snapshot()
	spare.everyStep(func() error { return TakeDomains(ctx, spare.hsm, h, key) })
	bound, sealed := f.SealedKey()
	l.same(slices.Equal(sure(OpenBackupOffline(ctx, f, key)), sure(OpenBackupKey(ctx, spare.hsm, d.ID, bound, sealed))), true)
	f.Header.SealedUnder++
	l.is(only(OpenBackupOffline(ctx, f, key)), backup.ErrFile)
}

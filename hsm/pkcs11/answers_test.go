package pkcs11

import (
	"bytes"
	"crypto/fips140"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"testing"

	"github.com/miekg/pkcs11"

	"github.com/trentkms/trent/hsm"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// TestTrialsOfPoorTokens: what a token refuses or computes wrongly is missing, with the reason. If it goes away meanwhile, the trial fails instead:
// its result would be kept for good.
func TestTrialsOfPoorTokens(t *testing.T) {
	if fips140.Enforced() {
		t.Skip("less is tried with fips140=only")
	}
	lacks := func(try func(*stage) error, answers script, reasons ...string) {
		t.Helper()
		var first *profile
		scenes(t, func(s *stage) error {
			if first == nil {
				first = s.p
			}
			return try(s)
		}, answers, nil, "Alive Open", errSwept)
		for _, reason := range reasons {
			expect(t, "missing", errors.New(strings.Join(first.caps.Missing, "\n")), reason)
		}
	}
	rsa, curves, ed, mldsa := (*stage).tryRSA, (*stage).tryCurves, (*stage).tryEd25519, (*stage).tryMLDSA
	lacks((*stage).trySecrets, script{"Sign#1": zeros(31)}, "symmetric-256 keys: HMAC of 31 bytes, want 32")
	lacks((*stage).tryAES, script{"Sign#2": modulus(32)}, "is not what was wrapped")
	lacks(rsa, script{"WrapOAEP": errWrapped, "Unwrap#4": errWrapped}, "makes wrong signatures", "allow_host_unwrap: the token computes wrongly", "made elsewhere", "and SHA-1: C_WrapKey")
	lacks(rsa, script{"Wrap#1": errWrapped, "Decrypt": zeros(1), "Unwrap#4": errWrapped}, "does not decrypt what it encrypted")
	lacks(rsa, script{"Wrap": errWrapped, "Sizes": errDevice}, "RSA keys: C_GetMechanismInfo", "for signing: C_WrapKey", "for encryption: C_WrapKey", "for unwrapping: C_WrapKey")
	lacks(rsa, script{"Pair": errDevice, "Sizes": pkcs11.MechanismInfo{MaxKeySize: 256}}, "RSA-3072 keys: the token makes RSA keys up to 2048 bits", "RSA keys: C_GenerateKeyPair")
	lacks(curves, nil, "P-256 keys for signing: the token makes wrong signatures", "P-521 keys for key agreement: the token agrees on secrets only through")
	lacks(ed, nil, "signatures of another kind")
	lacks(ed, script{"Wrap": errWrapped}, "Ed25519 keys: C_WrapKey")
	lacks(ed, script{"Create": errDevice}, "Ed25519 keys: C_CreateObject")
	lacks(ed, script{"Sign": errDevice}, ": C_Sign")
	lacks(ed, script{"POINT": zeros(31)}, errSPKI.Error())
	lacks(mldsa, nil, "ML-DSA-87 keys: the token makes wrong signatures")
	lacks(mldsa, script{"Wrap": errWrapped}, "ML-DSA-87 keys: C_WrapKey")
	lacks(mldsa, script{"VALUE": zeros(1)}, errSPKI.Error())
	lacks((*stage).run, script{"List": mech(ckmAESKeyWrapKWP, nil), "Create": errDevice}, "RSA keys: mechanism 0x0 is not", "for signing: mechanism 0x1040", "agreement: mechanism 0x1040",
		"Ed25519 keys: mechanism", "87 keys: mechanism", "HMAC-512: such keys are transferred", "HMAC-512: the token does not unwrap with SHA-1", "AES-256: the token does not unwrap with SHA-256")
	lacks(func(s *stage) error {
		s.listed = map[uint]bool{pkcs11.CKM_RSA_PKCS_KEY_PAIR_GEN: true}
		err := s.tryRSA()
		return must(len(s.p.caps.Keys) == 0 && s.p.oaep == [oaepHashes]oaepSupport{}, err)
	}, nil, "mechanism 0xd is", "allow_host_unwrap: mechanism 0x3", "encryption: mechanism 0x9", "and SHA-256: mechanism 0x9")

	scene(t, (*stage).run, script{"List": errDevice}, errDevice)
	scene(t, (*stage).run, script{"Generate": errDevice}, "AES-256 keys for wrapping: C_GenerateKey")
	wrap := (*stage).tryKeyWrap
	scene(t, wrap, nil, "0x210b is not AES key wrap")
	scene(t, wrap, script{"Wrap": zeros(48)}, "wraps 28 bytes into 48: not RFC 5649\nmechanism 0x210a is not in")
	scenes(t, wrap, script{"Wrap": errWrapped}, hsm.ErrUnsupported, "Open", errSwept)
	scene(t, func(s *stage) error { s.spoiled = true; return s.tryKeyWrap() }, script{"Generate": errDevice, "Open": errSwept}, errSwept)
	scenes(t, func(s *stage) error {
		s.owner = s.session
		err := s.tryTemplates()
		return must(s.p.dialect == dialect{}, err)
	}, script{"Generate": pkcs11.Error(pkcs11.CKR_TEMPLATE_INCONSISTENT)}, nil, "Open", errSwept)
	for _, try := range []func(*stage) error{(*stage).tryTemplates, (*stage).tryAES} {
		scene(t, try, nil, nil)
	}
	for most, want := range map[uint]int{0: 3, 384: 2, 1024: 0, 2048: 1, 4096: 3} {
		scene(t, func(s *stage) error { types, err := s.rsaSizes(); return must(len(types) == want, err) }, script{"Sizes": pkcs11.MechanismInfo{MaxKeySize: most}}, nil)
	}
	for i, answers := range []script{nil, {"TRUSTED": zeros(1)}, {"TRUSTED": errDevice}, {"Create": errDevice}} {
		scene(t, func(s *stage) error { err := s.tryTrusted(); return must(s.p.trusted == (i == 0), err) }, answers, nil)
	}
	for want, answers := range map[oaepSupport]script{
		{transport: true, unwrapsPrivate: true, hybrid: true}: {"CURVE": forms[hsm.P256].params},
		{transport: true, hybrid: true}:                       nil, {hybrid: true}: {"WrapOAEP": errWrapped},
	} {
		scene(t, func(s *stage) error {
			err := s.tryRSA()
			return must(s.p.oaep[oaepSHA256] == want && s.p.caps.Can(hsm.RSA4096, hsm.UseUnwrap) && len(s.p.caps.Keys) == 3 && strings.Contains(s.whyNoImport(hsm.WrapOAEPSHA256), "does not tell"), err)
		}, answers, nil)
	}
	verifies := func(s *stage) error { return s.verifies(hmacSHA256, 1, 2, zeros(1), nil) }
	scene(t, verifies, nil, "verifies wrongly")
	scene(t, verifies, script{"Verify": errForged}, "verifies wrongly")
	ecdh := func(s *stage) error {
		err := s.tryECDH(hsm.P256)
		return fmt.Errorf("%w; DER %v after %d", err, s.p.derPoints, s.token.counts["Derive"])
	}
	scene(t, ecdh, script{"VALUE": zeros(32)}, "wrong secret; DER false after 1")
	scene(t, ecdh, script{"VALUE": forms[hsm.P256].generator()[1:33], "Derive#1": errWrapped}, "wrong secret; DER true after 3")
	scenes(t, ecdh, script{"Derive": errDevice}, "CKR_DEVICE_ERROR; DER false after 3", "Open", errSwept)
}

// TestWhoIsToBlame: a refusal counts against the input only if the token then passes every step of a check of itself.
func TestWhoIsToBlame(t *testing.T) {
	verify := func(want bool) func(*stage) error {
		return func(s *stage) error {
			ok, err := s.verifyWith(hmacSHA256, 1, 2, nil, nil)
			return must(ok == want && !s.spoiled, err)
		}
	}
	scene(t, verify(true), script{"Verify#1": errDevice}, nil)
	scene(t, verify(false), script{"Verify#1": errWrapped}, errWrapped)
	scene(t, verify(false), script{"Verify#1": errDevice, "Verify#2": errForged}, errDevice)
	scene(t, verify(false), script{"Verify#1": errDevice, "Open": errSwept}, errDevice)
	scenes(t, verify(false), script{"Verify#1": errDevice, "Verify#3": errDevice}, nil, "Alive Token Sign Verify", errDevice)
	decrypt := func(s *stage) error {
		s.spoiled = true
		return s.key(hsm.RSA2048, hsm.UseDecrypt).blame(s.lease, oaepSHA256, 1, errDevice)
	}
	scenes(t, decrypt, nil, errDecrypt, "Alive Create Open Encrypt Decrypt", errDevice)
	scene(t, decrypt, script{"Decrypt": zeros(19)}, errDevice)
	foreign := func(s *stage) error { return s.foreign(errDevice, transportPair{}) }
	scenes(t, foreign, nil, errForeign, "Generate WrapOAEP Unwrap", errDevice)
	scene(t, foreign, script{"Alive": pkcs11.SessionInfo{}}, errGone)
	for way, size := range map[route]int{routeUnder: 40, routeDirect: 256, routeHybrid: 296, routeComposed: 296} {
		scenes(t, importBy(way, hsm.HMAC256, zeros(size)), script{"Unwrap#1": errDevice}, errUnwrap, "Open Generate Wrap Unwrap", errDevice)
		scenes(t, importBy(way, hsm.P256, zeros(size)), script{"Unwrap#1": errDevice}, "not a private key that the token can read", "Alive", errGone)
	}
}

func importBy(way route, kt hsm.KeyType, encrypted []byte) func(*stage) error {
	return func(s *stage) error {
		k := &key{mat: hsm.Material{Type: hsm.RSA2048}, pub: &publicKey{n: new(big.Int).SetBytes(modulus(256))}}
		if way == routeUnder {
			k.mat.Type = hsm.AES256
		}
		j := &importing{lease: s.lease, scratch: s.scratch, k: k, t: kt, u: usages(kt)[0], hash: oaepSHA256, hybrid: way != routeDirect, way: way}
		_, _, err := j.run(bytes.Clone(encrypted))
		return err
	}
}

// TestImportsIntoLenientToken: a token that unwraps anything does not get wrong material stored.
func TestImportsIntoLenientToken(t *testing.T) {
	for size, want := range map[int]error{8: errUnwrap, 16: nil, 17: errUnwrap, hsm.MaxKWP: nil, hsm.MaxKWP + 8: errUnwrap} {
		scene(t, importBy(routeHybrid, hsm.HMAC256, zeros(256+size)), nil, want)
	}
	scene(t, importBy(routeDirect, hsm.HMAC256, zeros(264)), nil, errUnwrap)
	scene(t, importBy(routeDirect, hsm.HMAC256, modulus(256)), nil, errUnwrap)
	scene(t, importBy(routeComposed, hsm.P256, zeros(296)), script{"Wrap#1": zeros(24)}, errUnwrap)
	scene(t, importBy(routeHost, hsm.HMAC256, zeros(296)), script{"Decrypt": zeros(257)}, "gave 257 bytes")
	under := func(kt hsm.KeyType) func(*stage) error { return importBy(routeUnder, kt, zeros(3*32+maxNamedCurve)) }
	scenes(t, under(hsm.HMAC256), nil, nil, "LEN Wrap Sign", errSwept)
	for n, want := range map[int]error{31: hsm.ErrWrongMaterial, 32: nil, 1 << 20: hsm.ErrWrongMaterial, 1<<20 + 1: errDevice} {
		scene(t, under(hsm.HMAC256), script{"LEN": number(n), "Sign": errDevice}, want)
	}
	scene(t, under(hsm.HMAC256), script{"LEN": append(number(31), 0)}, nil)
	scene(t, under(hsm.HMAC256), script{"LEN": pkcs11.Error(pkcs11.CKR_ATTRIBUTE_SENSITIVE)}, nil)
	e := []byte{1, 0, 1}
	for _, answers := range []script{{"N": modulus(255), "E": e}, {"N": append(modulus(255), 2), "E": e}, {"N": modulus(256), "E": []byte{3}}, {"N": modulus(256), "E": []byte{1, 0, 0, 0, 0, 0, 1, 0, 1}}} {
		scene(t, under(hsm.RSA2048), answers, "with public exponent 65537")
	}
	scenes(t, under(hsm.RSA2048), script{"N": modulus(256), "E": e}, "do not belong together", "Sign", "cannot compute")
	for _, kt := range []hsm.KeyType{hsm.P256, hsm.Secp256k1} {
		scene(t, under(kt), script{"CURVE": forms[hsm.P384].params}, "not the named curve")
		for _, sig := range [][]byte{zeros(1), zeros(64), modulus(64)} {
			scenes(t, under(kt), script{"CURVE": forms[kt].params, "Sign": sig}, "not a private key on", "Sign", "cannot compute")
			scene(t, under(kt), script{"CURVE": forms[kt].params, "Sign#1": forms[kt].generator()[1:], "Sign#2": sig}, "not a private key on")
		}
	}
	ed := (&publicKey{t: hsm.Ed25519, point: bytes.Repeat([]byte{9}, 32)}).spki()
	scenes(t, under(hsm.Ed25519), nil, "not an Ed25519 private key", "SPKI", errSwept)
	scene(t, under(hsm.Ed25519), script{"SPKI": ed}, "does not belong to the private key")
	scenes(t, under(hsm.Ed25519), script{"SPKI": ed, "Sign": errDevice}, "cannot compute", "Alive", errGone)
}

// TestResultsOfTheWrongLength: they are errors, except that a shared secret may lack its leading zeros.
func TestResultsOfTheWrongLength(t *testing.T) {
	agree := func(s *stage) error {
		got, err := s.agree(1, forms[hsm.P256], zeros(65))
		return must(bytes.Equal(got, append(zeros(2), modulus(30)...)), err)
	}
	for n, want := range map[int]any{0: "derived 0 bytes", 30: nil, 33: "derived 33 bytes"} {
		scene(t, agree, script{"VALUE": modulus(n)}, want)
	}
	scene(t, func(s *stage) error { return testutil.ErrOf(s.prf(1)(nil)) }, script{"Sign": zeros(31)}, "of 31 bytes")
	scene(t, func(s *stage) error { return s.m.Random(t.Context(), zeros(1)) }, script{"Random#1": zeros(0)}, "no random bytes")
}

// TestRefusedBeforeTheToken: what cannot be right costs the token no call, and the error says why.
func TestRefusedBeforeTheToken(t *testing.T) {
	s, ctx := newStage(t), t.Context()
	m, mac, aes, rsa := s.m, s.key(hsm.HMAC256, hsm.UseMAC), s.key(hsm.AES256, hsm.UseUnwrap), s.key(hsm.RSA2048, hsm.UseDecrypt, hsm.RSAOAEPSHA256)
	s.p.imports[hsm.WrapAESKWP] = map[hsm.KeyType]route{hsm.HMAC256: routeUnder}
	imports := func(k hsm.Key, by hsm.WrapMechanism, u hsm.Usage, binding int) error {
		return testutil.ErrOf(m.Import(ctx, k, by, zeros(40), testDomain, hsm.HMAC256, u, zeros(binding)))
	}
	refused := func(err error, want any) { t.Helper(); expect(t, "refusal", err, want); s.called("") }
	unknown := hsm.Material{Domain: testDomain, Type: hsm.P521, Usage: hsm.UseSign}
	for _, err := range []error{testutil.ErrOf(m.Load(ctx, unknown)), testutil.ErrOf(m.Rewrap(ctx, unknown, testDomain)), testutil.ErrOf(m.Export(ctx, unknown, hsm.TransportKey{})), testutil.ErrOf(m.ExportUnder(ctx, aes, unknown))} {
		refused(err, "has no P-521 keys")
	}
	for _, err := range []error{testutil.ErrOf(m.HasDomain(ctx, "")), m.DestroyDomain(ctx, ""), m.ImportDomain(ctx, "", nil), testutil.ErrOf(m.Marks(ctx, "")), m.SetMark(ctx, "", zeros(1))} {
		refused(err, hsm.DomainID("").Check().Error())
	}
	refused(m.ImportDomain(ctx, testDomain, nil), hsm.ErrIntegrity)
	refused(imports(aes, hsm.WrapAESKWP, hsm.UseSign, 0), "has no HMAC-256 keys")
	refused(imports(aes, hsm.WrapOAEPSHA256, hsm.UseMAC, 0), "cannot import")
	refused(imports(&key{}, hsm.WrapAESKWP, hsm.UseMAC, 0), "not a key of this module")
	refused(testutil.ErrOf(m.ExportUnder(ctx, nil, mac.mat)), "not a key of this module")
	refused(imports(rsa, hsm.WrapAESKWP, hsm.UseMAC, 0), "with a key of type RSA-2048")
	refused(imports(aes, hsm.WrapAESKWP, hsm.UseMAC, hsm.MaxBinding+1), hsm.ErrInvalidInput)
	refused(testutil.ErrOf(m.Generate(ctx, testDomain, hsm.HMAC256, hsm.UseMAC, zeros(hsm.MaxBinding+1))), hsm.ErrInvalidInput)
	refused(testutil.ErrOf(mac.Sign(ctx, 0, nil)), "not for signing")
	refused(testutil.ErrOf(mac.Verify(ctx, 0, nil, nil)), "not for verifying")
	refused(testutil.ErrOf(mac.Encrypt(ctx, 0, nil)), "not for encryption")
	refused(testutil.ErrOf(mac.Decrypt(ctx, 0, nil)), "not for decryption")
	refused(testutil.ErrOf(rsa.Decrypt(ctx, hsm.RSAOAEPSHA1, nil)), hsm.ErrUnsupported)
	refused(testutil.ErrOf(rsa.Decrypt(ctx, hsm.RSAOAEPSHA256, modulus(256))), errDecrypt)
	refused(testutil.ErrOf(s.unwrap(s.session, nil, 1, nil, nil)), "CKR_WRAPPED_KEY_LEN_RANGE")
	refused(testutil.ErrOf(s.newTransport()), "neither SHA-256 nor SHA-1")
	refused(testutil.ErrOf(m.Export(ctx, mac.mat, hsm.TransportKey{Mechanism: hsm.WrapOAEPSHA256})), "export with")
	refused(testutil.ErrOf(m.Export(ctx, mac.mat, hsm.TransportKey{Mechanism: hsm.WrapRSAAESKWSHA256})), "does not wrap with")
	s.p.oaep[oaepSHA256].transport = true
	refused(testutil.ErrOf(m.Export(ctx, mac.mat, hsm.TransportKey{Mechanism: hsm.WrapRSAAESKWSHA256})), hsm.ErrInvalidInput)
	order := append(ed25519Order.Bytes(), zeros(32)...)
	slices.Reverse(order)
	for _, c := range []struct {
		t   hsm.KeyType
		alg hsm.Algorithm
		sig []byte
	}{
		{hsm.RSA2048, hsm.RSAPSSSHA256, modulus(256)}, {hsm.RSA2048, hsm.RSAPSSSHA256, zeros(255)}, {hsm.Ed25519, hsm.Ed25519Pure, order}, {hsm.Ed25519, hsm.Ed25519Pure, zeros(65)},
	} {
		ok, err := s.key(c.t, hsm.UseSign, c.alg).Verify(ctx, c.alg, zeros(32), c.sig)
		refused(must(!ok, err), nil)
	}
	expect(t, "the longest binding", imports(aes, hsm.WrapAESKWP, hsm.UseMAC, hsm.MaxBinding), nil)
}

// TestDomainKeysOnOddTokens: searches that fail or find too little, and imports that differ from what is there in one half.
func TestDomainKeysOnOddTokens(t *testing.T) {
	find := func(s *stage) error { s.conn.forget(); return testutil.ErrOf(s.domain(testDomain)) }
	scenes(t, find, script{"ID#1": errHandle, "ID#2": errHandle}, nil, "Open SENSITIVE", errSwept)
	scene(t, find, script{"ID": errHandle, "ID#4": nil, "ID#5": nil}, errHandle)
	add := func(s *stage) error { return s.addDomain(otherDomain, s.generateHalf) }
	scene(t, add, script{"Find#4": []object{}}, nil)
	scene(t, add, script{"Find": []object{}}, "by another node")
	scene(t, add, script{"ID#1": modulus(16), "ID#2": modulus(16)}, "by another node")
	imports := func(s *stage) error {
		var export hsm.DomainExport
		s.p.oaep[oaepSHA256].transport = true
		s.prepare(func() error {
			to, err := s.newTransport()
			s.sure(err)
			b, err := s.m.ExportDomain(t.Context(), testDomain, to)
			s.sure(err)
			export, err = hsm.ParseDomainExport(b)
			return err
		})
		return s.importDomain(testDomain, export)
	}
	scenes(t, imports, nil, nil, "Find Generate Wrap Sign", errSwept)
	scenes(t, imports, script{"Wrap#1": zeros(24)}, "has the wrong length", "Unwrap", errForeign)
	scene(t, imports, script{"Wrap#3": modulus(40)}, hsm.ErrDomainExists)
	scene(t, imports, script{"Sign#3": modulus(32)}, hsm.ErrDomainExists)
	scene(t, func(s *stage) error { return s.importDomain(testDomain, hsm.DomainExport{}) }, nil, errForeign)
	scene(t, func(s *stage) error { return testutil.ErrOf(s.m.ReplaceTransport(t.Context())) }, script{"Find": errSwept}, errSwept)
}

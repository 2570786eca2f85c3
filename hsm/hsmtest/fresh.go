package hsmtest

import (
	"bytes"
	"encoding/asn1"
	"math/big"

	"github.com/trentkms/trent/hsm"
)

// testFresh calls everything randomized more than once. A module that repeats itself passes every
// other test: its results are all correct.
func testFresh(s *suite) {
	ctx, id := s.Context(), s.newDomain()
	d := s.domainKeys(id)
	for _, n := range []int{16, 32, 33, 1024} {
		s.fresh("Random", func() []byte {
			b := make([]byte, n)
			s.must(s.m.Random(ctx, b))
			return b
		})
	}
	other := s.domainKeys(s.newDomain())
	s.unrelated("the halves of two domain keys", d.wrap, d.auth, other.wrap, other.auth)
	to := s.receiver()
	s.fresh("ExportDomain", func() []byte {
		b, err := s.m.ExportDomain(ctx, id, to.key)
		s.must(err)
		return b[3:] // behind version and length
	})
	for _, u := range allUsages {
		for _, t := range s.types(u) {
			s.sub(t.String()+"/"+u.String(), func(s *suite) { testFreshKey(s, id, d, t, u) })
		}
	}
}

func testFreshKey(s *suite, id hsm.DomainID, d domainKeys, t hsm.KeyType, u hsm.Usage) {
	var mat hsm.Material
	if t.ModulusBits() > 2048 && u != hsm.UseSign { // long RSA keys take seconds each: they are generated for one usage
		pair := s.publishedRSA(t)
		public, err := pair.PublicDER()
		s.must(err)
		mat = s.forge(id, d, t, u, pair.DER(), public)
	} else {
		// Key wrap is deterministic, so equal keys have equal blobs.
		first := s.generate(id, t, u)
		mat = s.generate(id, t, u)
		s.unrelated("Generate", first.Blob[1:], mat.Blob[1:])
		if t.Asymmetric() && bytes.Equal(first.Public, mat.Public) {
			s.Error("Generate gave one public key twice, want two")
		}
	}
	// The second handle shows a generator that begins anew whenever a key is loaded.
	first := s.load(mat)
	keys := []hsm.Key{first, first, s.load(mat)}
	for _, alg := range s.caps.Keys[hsm.KeyUse{Type: t, Usage: u}] {
		var results [][]byte
		for i, k := range keys {
			results = append(results, s.randomized(k, u, alg, byte(i))...)
		}
		s.unrelated(alg.String(), results...)
	}
	if u == hsm.UseDerive {
		to := s.receiver().key
		to.Mechanism = hybridOf(to.Mechanism)
		s.fresh("Export", func() []byte { // the AES key inside must be new too, not only its padding
			b, err := s.m.Export(s.Context(), mat, to)
			s.must(err)
			return b
		})
	}
}

// randomized uses a key for the nth time and returns what has to be new each time.
func (s *suite) randomized(k hsm.Key, u hsm.Usage, alg hsm.Algorithm, n byte) [][]byte {
	s.Helper()
	ctx, in := s.Context(), make([]byte, max(alg.DigestSize(), 32))
	// Standards allow ECDSA and ML-DSA to be deterministic. The embedded module is not.
	hedged := s.m.Info().Kind == "embedded"
	switch {
	case u == hsm.UseEncapsulate:
		secret, ciphertext, err := hsm.Encapsulate(ctx, k)
		s.must(err)
		return [][]byte{secret, ciphertext}
	case u == hsm.UseDecrypt:
		ciphertext, err := k.Encrypt(ctx, alg, in)
		s.must(err)
		return [][]byte{ciphertext}
	case alg == hsm.RSAPSSSHA256, alg == hsm.RSAPSSSHA384, alg == hsm.RSAPSSSHA512, hedged && (alg == hsm.MLDSAPure || alg == hsm.MLDSAExternalMu):
		sig, err := k.Sign(ctx, alg, in)
		s.must(err)
		return [][]byte{sig[:256]} // an ML-DSA signature ends with hints, mostly zeros
	case alg == hsm.ECDSASHA256, alg == hsm.ECDSASHA384, alg == hsm.ECDSASHA512:
		// Two digests signed with one nonce have the same r, and give the key away.
		var all [][]byte
		for in[0] = n; len(all) == 0 || hedged && len(all) == 1; {
			der, err := k.Sign(ctx, alg, in)
			s.must(err)
			var sig struct{ R, S *big.Int }
			_, err = asn1.Unmarshal(der, &sig)
			s.must(err)
			all = append(all, sig.R.Bytes())
		}
		return all
	}
	return nil
}

// fresh calls f twice.
func (s *suite) fresh(what string, f func() []byte) {
	s.Helper()
	s.unrelated(what, f(), f())
}

func (s *suite) unrelated(what string, results ...[]byte) {
	s.Helper()
	if Repeats(results...) {
		s.Errorf("%s: bytes repeat among %d results, want each to be new", what, len(results))
	}
}

// Repeats reports whether any twelve bytes in a row occur twice in the results. So it also notices
// results of which only a part is new. For random bytes that does not happen by chance.
func Repeats(results ...[]byte) bool {
	const window = 12
	seen := map[[window]byte]bool{}
	for _, b := range results {
		for ; len(b) >= window; b = b[1:] {
			if seen[[window]byte(b)] {
				return true
			}
			seen[[window]byte(b)] = true
		}
	}
	return false
}

package clientcert

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"testing"
	"time"

	"github.com/trentkms/trent/internal/testing/testutil"
)

const ann = "arn:aws:iam::111122223333:user/ann"

func body(t testing.TB, key, prover crypto.Signer) []byte {
	der := testutil.Must(SelfSigned(key, "ann", time.Now().Add(time.Hour)))(t)
	return []byte(testutil.Must(Body(der, prover, ann))(t))
}

func TestProofs(t *testing.T) {
	_, edwards, _ := ed25519.GenerateKey(nil)
	stranger := testutil.Must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))(t)
	for _, key := range []crypto.Signer{
		edwards, testutil.Must(ecdsa.GenerateKey(elliptic.P384(), rand.Reader))(t), testutil.Must(rsa.GenerateKey(rand.Reader, 2048))(t),
	} {
		for _, c := range []struct {
			prover crypto.Signer
			user   string
			after  time.Duration
			ok     bool
		}{{key, ann, 0, true}, {nil, ann, 0, true}, {key, ann + "a", 0, false}, {stranger, ann, 0, false}, {key, ann, 2 * time.Hour, false}} {
			cert, proof, err := Parse(body(t, key, c.prover))
			if err != nil || (proof == nil) != (c.prover == nil) {
				t.Fatalf("Parse(%T proven by %T) = proof %x, %v", key, c.prover, proof, err)
			}
			if err := Check(cert, proof, c.user, time.Now().Add(c.after)); (err == nil) != c.ok {
				t.Errorf("Check(%T proven by %T, %s, in %v) = %v, want success: %t", key, c.prover, c.user, c.after, err, c.ok)
			}
		}
	}
	if _, _, err := Parse(append(body(t, edwards, nil), "-----BEGIN PRIVATE KEY-----"...)); err == nil {
		t.Error("Parse takes a text with a private key, want an error")
	}
}

func FuzzParse(f *testing.F) {
	_, key, _ := ed25519.GenerateKey(nil)
	f.Add(body(f, key, key))
	f.Fuzz(func(t *testing.T, text []byte) {
		if cert, proof, err := Parse(text); err == nil && proof != nil && Check(cert, proof, "somebody else", time.Time{}) == nil {
			t.Errorf("Check takes the proof of %q for another user", text)
		}
	})
}

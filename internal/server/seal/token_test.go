//go:build cgo

package seal

import (
	"errors"
	"path/filepath"
	"testing"
	"time"

	"github.com/trentkms/trent/hsm/hsmtest/softhsm"
	"github.com/trentkms/trent/hsm/pkcs11"
	"github.com/trentkms/trent/internal/server/seal/sealtest"
)

const tokenPIN = "user PIN"

func tokenSeal(cfg pkcs11.Config, pin, key string) Token {
	cfg.PIN = func() ([]byte, error) { return []byte(pin), nil }
	return Token{Key: key, Timeout: time.Minute, Login: func() (Session, error) { return pkcs11.Login(cfg) }}
}

// tokens make an empty token. key is the label of a key that the vendor's tool has made on it, if any.
var tokens = map[string]func(t *testing.T) (cfg pkcs11.Config, key string){
	"SoftHSM2": func(t *testing.T) (pkcs11.Config, string) {
		conf := filepath.Join(t.TempDir(), "softhsm2.conf")
		t.Setenv("SOFTHSM2_CONF", conf)
		module, err := softhsm.Module()
		if err := errors.Join(err, softhsm.Configure(conf, t.TempDir()), softhsm.Init(t.Context(), conf, "seal", tokenPIN, "officer")); err != nil {
			t.Fatal(err)
		}
		return pkcs11.Config{Module: module, TokenLabel: "seal"}, ""
	},
	"NSS": func(t *testing.T) (pkcs11.Config, string) {
		module, parameters := sealtest.NSSToken(t, tokenPIN)
		return pkcs11.Config{Module: module, Parameters: parameters, TokenLabel: sealtest.NSSLabel}, ""
	},
	"tpm2-pkcs11": func(t *testing.T) (pkcs11.Config, string) {
		return pkcs11.Config{Module: sealtest.TPMToken(t, tokenPIN), TokenLabel: "seal"}, "made"
	},
}

func TestTokens(t *testing.T) {
	for name, newToken := range tokens {
		t.Run(name, func(t *testing.T) {
			cfg, key := newToken(t)
			s := tokenSeal(cfg, tokenPIN, key)
			_, open := sealed(t, s)
			opens(t, "in a later session", open(s))
			wantErr(t, "open(another label)", open(tokenSeal(cfg, tokenPIN, "none")), ErrLost, `no key "none"`)
			_, _, err := newPIN(t.Context(), tokenSeal(cfg, tokenPIN, "none"))
			wantErr(t, "newPIN(a named key that is missing)", err, nil, `label "none"`)
			wantErr(t, "open(wrong PIN)", open(tokenSeal(cfg, "wrong PIN", key)), pkcs11.ErrPIN, "")
			cfg.TokenLabel = "absent"
			wantErr(t, "open(missing token)", open(tokenSeal(cfg, tokenPIN, key)), nil, "0 tokens match")
		})
	}
}

func TestAnotherToken(t *testing.T) {
	cfg, _ := tokens["SoftHSM2"](t)
	s := tokenSeal(cfg, tokenPIN, "")
	_, open := sealed(t, s)
	tokens["SoftHSM2"](t) // with the same label and PIN

	checking := s
	checking.ReadOnly = true
	opens(t, "a token that is still to be made", Check(t.Context(), checking, filepath.Join(t.TempDir(), "token")))
	wantErr(t, "open(after a check, which makes no key)", open(s), ErrLost, "no key")
	sealed(t, s)
	wantErr(t, "open(another key with the label)", open(s), ErrLost, "not the one")

	cfg.Cautious = true
	wantErr(t, "open(wrong PIN)", open(tokenSeal(cfg, "wrong PIN", "")), pkcs11.ErrPIN, "")
	wantErr(t, "open(wrong PIN again, cautious)", open(tokenSeal(cfg, "wrong PIN", "")), pkcs11.ErrNotTried, "counted")
}

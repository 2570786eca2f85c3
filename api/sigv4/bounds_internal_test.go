package sigv4

import (
	"errors"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"
)

// TestSignerBounds: nothing is signed with an unreadable query or without a secret, and lifetimes reach their bounds.
func TestSignerBounds(t *testing.T) {
	const secret = "long enough for any mode"
	for i, c := range []struct {
		query, secret string
		life          time.Duration
		good          bool
	}{{"", secret, time.Second, true}, {"", secret, MaxExpires, true}, {"a=%zz", secret, time.Hour, false}, {"", "", time.Hour, false}} {
		s := &Signer{Credentials: Credentials{SecretAccessKey: []byte(c.secret)}, keys: NewKeyCache[struct{}](1)}
		r := &http.Request{URL: &url.URL{RawQuery: c.query}, Header: http.Header{"Authorization": {"old"}}}
		for _, err := range []error{s.Sign(r, [32]byte{}, time.Now()), s.Presign(r, [32]byte{}, time.Now(), c.life)} {
			if (err == nil) != c.good || errors.Is(err, ErrShortSecret) != (c.secret == "") || (r.Header.Get("Authorization") != "") != c.good {
				t.Errorf("request %d: %v", i, err)
			}
		}
	}
}

// TestEchoEndsAtACharacter: a message repeats the request up to its bound, in whole characters.
func TestEchoEndsAtACharacter(t *testing.T) {
	most := strings.Repeat("x", maxEcho-1)
	for text, want := range map[string]string{most + "x": most + "x", most + "ü": most + "...", strings.Repeat("\x80", maxEcho+1): "..."} {
		if got := echo(text); got != want {
			t.Errorf("%d bytes, want %d", len(got), len(want))
		}
	}
}

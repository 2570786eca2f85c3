package kmip_test

import (
	"bytes"
	"crypto/sha256"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/trentkms/trent/api/sigv4"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// repeat sends one request again and again. Its answers have one length, unless one fails.
func (s *session) repeat(b *testing.B, line, begins string) {
	if got := s.ask(line); !strings.HasPrefix(got, begins) {
		b.Fatalf("%s = %s, want %s…", line, got, begins)
	}
	request := s.encode(line)
	response := s.exchange(request)
	s.must(s.conn.SetDeadline(time.Time{}))
	for size := len(response); b.Loop(); {
		if _, err := s.conn.Write(request); err != nil {
			b.Fatal(err)
		}
		if n, err := s.conn.Read(response); n != size {
			b.Fatalf("an answer has %d bytes, %v, want %d", n, err, size)
		}
	}
}

// BenchmarkGet compares Get with KMS's Decrypt: prepared requests over TLS, with the audit log.
func BenchmarkGet(b *testing.B) {
	l := newLab(b)
	c, _, dir := l.enrol("nas")
	s := l.connect(dir, 4)
	s.want(createAES, created)
	b.Run("Get", func(b *testing.B) { s.repeat(b, "Get UID=$1", "ok ObjectType") })

	var sealed struct{ CiphertextBlob []byte }
	l.kms("Encrypt", map[string]any{"KeyId": c.Keyring, "Plaintext": make([]byte, 32)}, &sealed)
	body := testutil.Must(json.Marshal(sealed))(b)
	r := testutil.Must(http.NewRequestWithContext(b.Context(), http.MethodPost, l.api.Endpoint()+"/", bytes.NewReader(body)))(b)
	r.Header.Set("Content-Type", "application/x-amz-json-1.1")
	r.Header.Set("X-Amz-Target", "TrentService.Decrypt")
	l.must(testutil.Must(sigv4.NewSigner(l.api.Credentials, l.api.Region, "kms"))(b).Sign(r, sha256.Sum256(body), time.Now()))
	var request bytes.Buffer
	l.must(r.Write(&request))
	conn := testutil.Must(tls.Dial("tcp", r.Host, l.tls(dir)))(b)
	defer func() { _ = conn.Close() }()
	b.Run("Decrypt", func(b *testing.B) {
		for response := make([]byte, 4096); b.Loop(); {
			if _, err := conn.Write(request.Bytes()); err != nil {
				b.Fatal(err)
			}
			if n, err := conn.Read(response); !bytes.HasPrefix(response, []byte("HTTP/1.1 200")) || !bytes.HasSuffix(response[:n], []byte("}")) {
				b.Fatalf("an answer is %.20q, %v, want a whole success", response[:n], err)
			}
		}
	})
}

// BenchmarkLocate finds the oldest secret of a keyring by its name.
func BenchmarkLocate(b *testing.B) {
	l := newLab(b)
	c, _, dir := l.enrol("nas")
	s, have := l.connect(dir, 4), 0
	s.want(createAES, created)
	for _, size := range []int{100, 100_000} {
		var g errgroup.Group
		for g.SetLimit(128); have < size; have += fsm.MaxSecretChanges {
			body := &fsm.PutSecrets{}
			for i := range fsm.MaxSecretChanges {
				name := fmt.Sprint("key-", have+i)
				body.Changes = append(body.Changes, fsm.SecretChange{Secret: fsm.Secret{
					Account: l.node.Config().Account, KeyID: c.Keyring[len(c.Keyring)-36:], ID: name, Names: []string{name},
					Type: "SymmetricKey", State: fsm.SecretActive, CreatedAt: 1,
				}})
			}
			g.Go(func() error {
				res, err := l.node.Cluster().Propose(b.Context(), fsm.Command{Attempt: 1, Body: body})
				if err == nil && res.Code != fsm.OK {
					err = fmt.Errorf("PutSecrets: %+v", res)
				}
				return err
			})
		}
		l.must(g.Wait())
		b.Run(fmt.Sprint(size), func(b *testing.B) { s.repeat(b, "Locate @Name='k", "ok UID=$1") })
	}
}

// Package kmsplugin encrypts the secrets of a Kubernetes cluster under a KMS key. It is the plugin that API servers call over a Unix
// socket, version 2 of the protocol. It guarantees that
//
//   - nothing is handed to the API server that could not be decrypted a moment before;
//   - the key id that the API server sees changes with the key's material, and with nothing else;
//   - the API server hears of a refusal at the next check, and of an outage of the key service only when it has lasted for [Plugin.Patience],
//     since an API server that is restarted for it could not read its secrets at all.
package kmsplugin

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	api "k8s.io/kms/apis/v2"
)

const (
	// checkEvery is how often the key is tested while all is well, recheckAfter how soon after a failure.
	checkEvery   = 30 * time.Second
	recheckAfter = 3 * time.Second
	// checkLimit bounds one test. API servers wait for three seconds unless configured otherwise.
	checkLimit = 3 * time.Second
	// contextAnnotation names what is stored with each ciphertext: its encryption context, so that a plugin with another context can read it
	// too.
	contextAnnotation = "encryption-context.trent.kms"
	// materialMark separates the key's ARN from the id of its material in a key id.
	materialMark = "#"
)

// Service is what the plugin needs from a KMS. *kms.Client implements it.
type Service interface {
	Encrypt(context.Context, *kms.EncryptInput, ...func(*kms.Options)) (*kms.EncryptOutput, error)
	Decrypt(context.Context, *kms.DecryptInput, ...func(*kms.Options)) (*kms.DecryptOutput, error)
}

// Plugin answers API servers. Its fields must be set before the first use.
type Plugin struct {
	api.UnimplementedKeyManagementServiceServer
	Service Service
	Key     string            // id, ARN or alias of the key to encrypt with
	Context map[string]string // encryption context for new ciphertexts
	// Patience is how long the plugin reports to the API server that all is well while the key service does not answer.
	Patience time.Duration
	Log      *slog.Logger

	mu      sync.Mutex
	keyID   string    // of the last success, "" before the first
	good    time.Time // when that was
	problem error     // of the last test, nil after a success
	refused error     // the latest refusal since the last success, which an outage does not undo
	news    int       // counts refusals and new key ids
}

// Follow tests the key repeatedly until the context ends. This is how the plugin learns of rotations and failures.
func (p *Plugin) Follow(ctx context.Context) {
	for {
		wait := checkEvery
		if p.Check(ctx) != nil {
			wait = recheckAfter
		}
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return
		}
	}
}

// Check tests the key once.
func (p *Plugin) Check(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, checkLimit)
	defer cancel()
	probe := make([]byte, 32)
	_, _ = rand.Read(probe) // never fails
	_, _, err := p.seal(ctx, probe)
	return err
}

// seal encrypts, and decrypts the result again. Only that shows which material was used, and an API server stores nothing but the
// ciphertext.
func (p *Plugin) seal(ctx context.Context, plaintext []byte) (ciphertext []byte, keyID string, err error) {
	p.mu.Lock()
	known := p.news
	p.mu.Unlock()
	defer func() { p.note(ctx, known, keyID, err) }()
	sealed, err := p.Service.Encrypt(ctx, &kms.EncryptInput{KeyId: &p.Key, Plaintext: plaintext, EncryptionContext: p.Context})
	if err != nil {
		return nil, "", err
	}
	opened, err := p.Service.Decrypt(ctx, &kms.DecryptInput{KeyId: sealed.KeyId, CiphertextBlob: sealed.CiphertextBlob, EncryptionContext: p.Context})
	if err != nil {
		return nil, "", err
	}
	defer clear(opened.Plaintext)
	if !bytes.Equal(opened.Plaintext, plaintext) {
		return nil, "", errors.New("the key service decrypted to something other than what it had encrypted")
	}
	keyID = aws.ToString(opened.KeyId)
	if material := aws.ToString(opened.KeyMaterialId); material != "" {
		keyID += materialMark + material
	}
	return sealed.CiphertextBlob, keyID, nil
}

// note records the result of a test and logs changes. It ignores a test that its caller gave up,
// and one that news have overtaken since it began: its result may be the older one.
func (p *Plugin) note(ctx context.Context, known int, keyID string, err error) {
	if err != nil && errors.Is(context.Cause(ctx), context.Canceled) {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.news != known {
		return
	}
	before := p.problem
	p.problem = err
	if err != nil {
		if !away(err) {
			p.refused = err
			p.news++
		}
		if before == nil || explain(before) != explain(err) {
			p.Log.Error("the key cannot be used", "key", p.Key, "error", explain(err))
		}
		return
	}
	if p.keyID != keyID || before != nil {
		p.Log.Info("the key is in use", "key", p.Key, "key id", keyID)
	}
	if p.keyID != keyID {
		p.news++
	}
	p.keyID, p.good = keyID, time.Now()
	p.refused = nil
}

// Status answers from memory, since API servers ask often.
func (p *Plugin) Status(context.Context, *api.StatusRequest) (*api.StatusResponse, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.keyID == "" {
		if p.problem == nil {
			return nil, status.Error(codes.Unavailable, "the key has not been tested yet")
		}
		return nil, refusal(p.problem)
	}
	answer := &api.StatusResponse{Version: "v2", Healthz: "ok", KeyId: p.keyID}
	switch {
	case p.refused != nil:
		answer.Healthz = explain(p.refused)
	case p.problem != nil && time.Since(p.good) > p.Patience:
		answer.Healthz = explain(p.problem)
	}
	return answer, nil
}

// Encrypt seals the seed of the keys with which an API server encrypts.
func (p *Plugin) Encrypt(ctx context.Context, r *api.EncryptRequest) (*api.EncryptResponse, error) {
	ctx, cancel := inTime(ctx)
	defer cancel()
	ciphertext, keyID, err := p.seal(ctx, r.Plaintext)
	if err != nil {
		return nil, refusal(err)
	}
	answer := &api.EncryptResponse{Ciphertext: ciphertext, KeyId: keyID}
	if len(p.Context) > 0 {
		text, err := json.Marshal(p.Context)
		if err != nil {
			return nil, refusal(err)
		}
		answer.Annotations = map[string][]byte{contextAnnotation: text}
	}
	return answer, nil
}

// Decrypt opens what Encrypt has sealed, also under a key that was used earlier.
func (p *Plugin) Decrypt(ctx context.Context, r *api.DecryptRequest) (*api.DecryptResponse, error) {
	ctx, cancel := inTime(ctx)
	defer cancel()
	in := &kms.DecryptInput{CiphertextBlob: r.Ciphertext}
	if key, _, _ := strings.Cut(r.KeyId, materialMark); key != "" {
		in.KeyId = aws.String(p.here(key))
	}
	if text := r.Annotations[contextAnnotation]; text != nil {
		if err := json.Unmarshal(text, &in.EncryptionContext); err != nil {
			return nil, status.Error(codes.InvalidArgument, fmt.Sprintf("the annotation %s is damaged: %v", contextAnnotation, err))
		}
	}
	opened, err := p.Service.Decrypt(ctx, in)
	if err != nil {
		p.Log.Warn("could not decrypt", "key", aws.ToString(in.KeyId), "uid", r.Uid, "error", explain(err))
		return nil, refusal(err)
	}
	return &api.DecryptResponse{Plaintext: opened.Plaintext}, nil
}

// here returns the ARN that a multi-Region key has in the service's region. An API server has stored the ARN of
// the region that encrypted.
func (p *Plugin) here(key string) string {
	parts := strings.SplitN(key, ":", 6)
	client, ok := p.Service.(interface{ Options() kms.Options })
	if !ok || len(parts) != 6 || !strings.HasPrefix(parts[5], "key/mrk-") {
		return key
	}
	parts[3] = client.Options().Region
	return strings.Join(parts, ":")
}

// inTime ends a little before the caller stops waiting, so that the caller receives the cause and not just a timeout.
func inTime(ctx context.Context) (context.Context, context.CancelFunc) {
	until, bounded := ctx.Deadline()
	if !bounded {
		return context.WithTimeout(ctx, checkLimit)
	}
	return context.WithDeadline(ctx, until.Add(-time.Until(until)/10))
}

package kmsplugin

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/kms"
	api "k8s.io/kms/apis/v2"

	"github.com/trentkms/trent/internal/testing/testutil"
)

// world is a key service whose key is rotated and disabled, and that is away at times.
type world struct {
	mu       sync.Mutex
	material int
	disabled bool
	// hasRefused says that a call was refused since the key was last disabled.
	hasRefused bool
	outage     error // context.DeadlineExceeded: calls hang
	// lastAnswer is when a call last succeeded. Each of the others is since when something has held.
	lastAnswer, materialSince, disabledSince, outageSince time.Time
}

// slowKey is where a context says for how long the answer to Decrypt is under way.
type slowKey struct{}

func (w *world) answer(ctx context.Context) (material string, err error) {
	w.mu.Lock()
	material, err = fmt.Sprintf("%04d", w.material), w.outage
	if err == nil && w.disabled {
		err = answered(http.StatusBadRequest, "DisabledException", "")
		w.hasRefused = true
	}
	w.mu.Unlock()
	if err == context.DeadlineExceeded { //nolint:errorlint // this very value
		<-ctx.Done()
		return "", ctx.Err()
	}
	return material, err
}

func (w *world) Encrypt(ctx context.Context, in *kms.EncryptInput, _ ...func(*kms.Options)) (*kms.EncryptOutput, error) {
	material, err := w.answer(ctx)
	return &kms.EncryptOutput{KeyId: new("arn:k"), CiphertextBlob: append([]byte(material), in.Plaintext...)}, err
}

func (w *world) Decrypt(ctx context.Context, in *kms.DecryptInput, _ ...func(*kms.Options)) (*kms.DecryptOutput, error) {
	if _, err := w.answer(ctx); err != nil {
		return nil, err
	}
	delay, _ := ctx.Value(slowKey{}).(time.Duration)
	select {
	case <-time.After(delay):
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.lastAnswer = time.Now()
	blob := string(in.CiphertextBlob)
	return &kms.DecryptOutput{KeyId: in.KeyId, KeyMaterialId: new(blob[:4]), Plaintext: []byte(blob[4:])}, nil
}

// change lets something happen to the key or the service.
func (w *world) change(t *testing.T, random *rand.Rand) {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch random.IntN(3) {
	case 0:
		w.material++
		w.materialSince = time.Now()
	case 1:
		w.disabled, w.disabledSince = !w.disabled && random.IntN(2) == 0, time.Now()
		w.hasRefused = false
	case 2:
		w.outageSince = time.Now()
		w.outage = testutil.OneOf(random, nil, nil, nil, nil, silent(), context.DeadlineExceeded,
			answered(http.StatusServiceUnavailable, "ServiceUnavailable", ""),
			answered(http.StatusBadRequest, "ThrottlingException", ""))
	}
	t.Logf("%s: material %d, disabled: %t, outage: %v", time.Now().Format(time.TimeOnly), w.material, w.disabled, w.outage)
}

// TestHistories holds the package's guarantees while API servers encrypt, slowly or giving up.
func TestHistories(t *testing.T) {
	t.Parallel()
	testutil.Histories(t, 200, func(t *testing.T, random *rand.Rand) {
		w := &world{outageSince: time.Now()}
		p := newPlugin(w)
		p.Patience = 2 * time.Minute
		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		defer running.Wait()
		defer stop()
		running.Go(func() { p.Follow(ctx) })
		synctest.Wait()
		seen := testutil.Must(p.Status(ctx, nil))(t)
		for range 150 {
			switch random.IntN(4) {
			case 0:
				w.change(t, random)
			case 1:
				delay := testutil.OneOf(random, 0, 700*time.Millisecond, 2*time.Second, time.Minute)
				call, giveUp := context.WithCancel(context.WithValue(ctx, slowKey{}, delay))
				time.AfterFunc(testutil.OneOf(random, time.Second, checkLimit+time.Second), giveUp)
				t.Logf("%s: Encrypt takes %v", time.Now().Format(time.TimeOnly), delay)
				running.Go(func() { _, _ = p.Encrypt(call, &api.EncryptRequest{Plaintext: []byte("seed")}) })
			default:
				time.Sleep(testutil.OneOf(random, 300*time.Millisecond, time.Second, 4*time.Second, 45*time.Second))
			}
			synctest.Wait()
			now := testutil.Must(p.Status(ctx, nil))(t)
			if wrong := w.judge(seen, now, p.Patience); wrong != "" {
				t.Fatalf("%s: Status = %v after %v, want %s", time.Now().Format(time.TimeOnly), now, seen, wrong)
			}
			seen = now
		}
	})
}

// judge returns what a status should have been, or "".
func (w *world) judge(before, now *api.StatusResponse, patience time.Duration) (want string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	const learnt = checkEvery + 2*checkLimit
	known := func(since time.Time) bool {
		return w.outage == nil && time.Since(w.outageSince) > learnt && time.Since(since) > learnt
	}
	refused := func(s *api.StatusResponse) bool { return strings.HasPrefix(s.Healthz, "DisabledException") }
	healthy, current := now.Healthz == "ok", fmt.Sprintf("arn:k#%04d", w.material)
	stillRefused := refused(before) && w.disabled && w.hasRefused
	switch {
	case now.KeyId < before.KeyId || now.KeyId > current:
		return "a key ID that only follows the material"
	case !w.disabled && known(w.disabledSince) && known(w.materialSince) && (!healthy || now.KeyId != current):
		return "ok and " + current
	case w.disabled && known(w.disabledSince) && !refused(now):
		return "the refusal"
	case stillRefused && healthy:
		return "no health until the key works again"
	case healthy && time.Since(w.lastAnswer) > patience:
		return "the outage, which has lasted too long"
	case !healthy && !refused(now) && time.Since(w.lastAnswer) < patience-learnt:
		return "patience with the outage"
	}
	return ""
}

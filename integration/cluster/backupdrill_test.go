package cluster_test

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/trentkms/trent/internal/server/target"
	"github.com/trentkms/trent/internal/server/target/targettest"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// drillKey is a key that the load made, with the times at which its changes were acknowledged.
type drillKey struct {
	id            string
	sealed        []byte
	made, revoked time.Time
	disabling     bool
}

// TestBackupDrill runs the drill with a bucket in this process. TestBackupServers has real ones.
func TestBackupDrill(t *testing.T) {
	t.Parallel()
	backupDrill(t, targettest.Location, targettest.Serve(t).Options)
}

// backupDrill destroys all nodes, disks and HSMs of a region under load, at a random moment, and
// restores it from the bucket and the recovery key. TRENT_DRILL_LOAD is the least duration of the
// load. TRENT_DRILL_KEYS adds keys before it.
func backupDrill(t *testing.T, bucket string, s3 target.S3Options) {
	r := emptyRegion(t)
	load := testutil.Must(time.ParseDuration(cmp.Or(os.Getenv("TRENT_DRILL_LOAD"), "12s")))(t)
	recovery, passphrase := filepath.Join(r.dir, "recovery.key"), filepath.Join(r.dir, "passphrase")
	if err := os.WriteFile(passphrase, []byte("correct horse battery\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	r.shape = func(p *process) string {
		if p.name != "n2" && p.name != "n3" { // not the first leader, since followers ship too
			return plain(p)
		}
		return plain(p) + fmt.Sprintf(`backup {
  every      = "6h"
  directory  = "backup"
  continuous = true
  target     = %q
  s3 {
    endpoint         = %q
    ca_file          = %q
    credentials_file = %q
  }
}
`, bucket, s3.Endpoint, s3.CAFile, s3.CredentialsFile)
	}
	r.must("operator", "recovery-key", "generate", recovery, "--passphrase-file", passphrase)
	first := r.configure()
	r.initialize(t, first)
	first.start()
	first.await()
	r.operate("recovery-key", "register", recovery+".pub")
	r.join(r.join(first))
	r.awaitVoters(3)
	more := testutil.Must(strconv.Atoi(cmp.Or(os.Getenv("TRENT_DRILL_KEYS"), "0")))(t)
	r.fill(t, more)

	keys, stop := r.changeKeys(t)
	time.Sleep(load + rand.N(10*time.Second)) //nolint:gosec // any moment
	lost := time.Now()
	for _, p := range r.nodes {
		_ = p.cmd.Process.Kill()
	}
	stop()
	for _, p := range r.nodes {
		p.kill()
		if err := os.RemoveAll(p.dir); err != nil {
			t.Fatal(err)
		}
	}

	began, p := time.Now(), r.configure()
	out := r.must("operator", "snapshot", "restore", bucket, "--recovery-key", recovery, "--passphrase-file", passphrase,
		"--backup-s3-endpoint", s3.Endpoint, "--backup-s3-ca-file", s3.CAFile, "--backup-s3-credentials-file", s3.CredentialsFile,
		"--accept-restoring-deleted-keys", "--format", "json", "--config", p.config)
	p.start()
	p.await()
	serves := time.Now()
	var report struct {
		Replay struct {
			Segments, Entries, Keys int
			Covered                 time.Time
		}
		Gaps []string
	}
	if err := json.Unmarshal(out, &report); err != nil {
		t.Fatal(err)
	}
	covered := report.Replay.Covered
	if lost.Sub(covered) > time.Minute || !strings.Contains(fmt.Sprint(report.Gaps), "unknown after") || report.Replay.Keys < more {
		t.Errorf("restore of a region lost at %v says %+v, want all but the last minute", lost, report)
	}
	// The report's time is the stricter promise.
	client, used, refused := r.client(p, 5), 0, 0
	for _, k := range *keys {
		if !k.made.Before(covered) || k.disabling && (k.revoked.IsZero() || !k.revoked.Before(covered)) {
			continue
		}
		got, err := client.Decrypt(ctx(t), &kms.DecryptInput{CiphertextBlob: k.sealed})
		switch {
		case k.disabling && err != nil && strings.Contains(err.Error(), "DisabledException"):
			refused++
		case !k.disabling && err == nil && string(got.Plaintext) == k.id:
			used++
		default:
			t.Errorf("Decrypt(key %s, disabled: %t) = %v", k.id, k.disabling, err)
		}
	}
	if used == 0 || refused == 0 {
		t.Errorf("%d keys decrypt and %d are disabled, want some of each", used, refused)
	}
	t.Logf("recovery point %.1f s before the loss; %d keys from %d segments with %d entries; restore until the node serves %.1f s; "+
		"%d keys of the load decrypt, %d stay disabled", lost.Sub(covered).Seconds(), report.Replay.Keys, report.Replay.Segments,
		report.Replay.Entries, serves.Sub(began).Seconds(), used, refused)
}

// fill creates keys.
func (r *regionOf) fill(t *testing.T, keys int) {
	if keys == 0 {
		return
	}
	r.operate("quotas", "set", "KMS keys", fmt.Sprint(keys+100_000))
	var (
		work sync.WaitGroup
		made atomic.Int64
	)
	client := r.client(r.nodes[0], 10)
	for range 64 {
		work.Go(func() {
			for made.Add(1) <= int64(keys) {
				if _, err := client.CreateKey(t.Context(), &kms.CreateKeyInput{}); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	work.Wait()
}

// changeKeys creates keys at every node, encrypts with them and disables every third. The list is complete after stop.
func (r *regionOf) changeKeys(t *testing.T) (keys *[]drillKey, stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var (
		work sync.WaitGroup
		mu   sync.Mutex
	)
	keys = new([]drillKey)
	for _, p := range r.nodes {
		client := r.client(p, 1)
		work.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				time.Sleep(100 * time.Millisecond)
				made, err := client.CreateKey(ctx, &kms.CreateKeyInput{})
				if err != nil {
					continue
				}
				k := drillKey{id: *made.KeyMetadata.KeyId, made: time.Now(), disabling: i%3 == 1}
				sealed, err := client.Encrypt(ctx, &kms.EncryptInput{KeyId: &k.id, Plaintext: []byte(k.id)})
				if err != nil {
					continue
				}
				k.sealed = sealed.CiphertextBlob
				if k.disabling && testutil.ErrOf(client.DisableKey(ctx, &kms.DisableKeyInput{KeyId: &k.id})) == nil {
					k.revoked = time.Now()
				}
				mu.Lock()
				*keys = append(*keys, k)
				mu.Unlock()
			}
		})
	}
	return keys, func() { cancel(); work.Wait() }
}

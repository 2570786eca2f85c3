package cluster_test

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"

	"github.com/trentkms/trent/internal/testing/testutil"
)

// drillKey is a key that the load made, with the times at which its changes were acknowledged.
type drillKey struct {
	id            string
	sealed        []byte
	made, revoked time.Time
	disabling     bool
}

// TestBackupDrill destroys all nodes, disks and HSMs of a region under load, at a random moment, and restores it from
// the backup target and the recovery key. With TRENT_DRILL_LOAD, a duration, the load runs at least that long and the
// target is the manual's S3 recipe. TRENT_DRILL_KEYS adds keys before the load.
func TestBackupDrill(t *testing.T) {
	t.Parallel()
	r := emptyRegion(t)
	load, command, fetch := 12*time.Second, filepath.Join(r.dir, "ship"), func() string { return filepath.Join(r.dir, "target") }
	script := fmt.Sprintf("#!/bin/sh\nmkdir -p %[1]s && cp \"$1\" %[1]s/.$$ && test ! -e %[1]s/../lost && mv %[1]s/.$$ %[1]s/\"${1##*/}\"\n", fetch())
	if text := os.Getenv("TRENT_DRILL_LOAD"); text != "" {
		load = testutil.Must(time.ParseDuration(text))(t)
		script, fetch = s3Recipe(t, r.dir)
	}
	recovery, passphrase := filepath.Join(r.dir, "recovery.key"), filepath.Join(r.dir, "passphrase")
	for path, text := range map[string]string{command: script, passphrase: "correct horse battery\n"} {
		if err := os.WriteFile(path, []byte(text), 0o700); err != nil { //nolint:gosec // one is a script
			t.Fatal(err)
		}
	}
	r.shape = func(p *process) string {
		if p.name == "n1" { // the first leader; followers ship too
			return plain(p)
		}
		return plain(p) + fmt.Sprintf("backup {\n every = \"6h\"\n directory = \"backup\"\n continuous = true\n command = [%q]\n}\n", command)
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
	// A script that is under way may go on. A machine that is lost would not finish it.
	if err := os.WriteFile(filepath.Join(r.dir, "lost"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	stop()
	for _, p := range r.nodes {
		p.kill()
		if err := os.RemoveAll(p.dir); err != nil {
			t.Fatal(err)
		}
	}

	began, target, p := time.Now(), fetch(), r.configure()
	fetched := time.Now()
	out := r.must("operator", "snapshot", "restore", target, "--recovery-key", recovery, "--passphrase-file", passphrase,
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
	t.Logf("recovery point %.1f s before the loss; %d keys from %d segments with %d entries; download %.1f s, restore until the node serves %.1f s; "+
		"%d keys of the load decrypt, %d stay disabled", lost.Sub(covered).Seconds(), report.Replay.Keys, report.Replay.Segments,
		report.Replay.Entries, fetched.Sub(began).Seconds(), serves.Sub(fetched).Seconds(), used, refused)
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

// s3Recipe returns the manual's script, pointed at an S3 server of the test's own, and a function that runs the
// manual's download. The server takes nothing more once dir has the file "lost".
func s3Recipe(t *testing.T, dir string) (script string, fetch func() string) {
	manual := string(testutil.Must(os.ReadFile("../../docs/operations/backup.md"))(t))
	upload := regexp.MustCompile("(?s)```bash\n#!/bin/sh\n(.*?)```").FindStringSubmatch(manual)
	download := regexp.MustCompile(`(?m)^\$ (aws s3 sync .*) /backup/target$`).FindStringSubmatch(manual)
	if upload == nil || download == nil {
		t.Fatal("docs/operations/backup.md has no recipe for S3")
	}
	bucket := s3mem.New()
	if err := bucket.CreateBucket("example-backup"); err != nil {
		t.Fatal(err)
	}
	s3 := gofakes3.New(bucket).Server()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, err := os.Stat(filepath.Join(dir, "lost")); err == nil && r.Method != http.MethodGet && r.Method != http.MethodHead {
			http.Error(w, "the machine is lost", http.StatusForbidden)
			return
		}
		s3.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	env := "#!/bin/sh\nexport AWS_ACCESS_KEY_ID=drill AWS_SECRET_ACCESS_KEY=drill AWS_DEFAULT_REGION=us-east-1 " +
		"AWS_EC2_METADATA_DISABLED=true\n"
	here := strings.NewReplacer("aws s3 ", "aws --endpoint-url "+server.URL+" s3 ")
	return env + here.Replace(upload[1]), func() string {
		target := filepath.Join(dir, "target")
		if out, err := exec.Command("sh", "-c", env+here.Replace(download[1])+" "+target).CombinedOutput(); err != nil { //nolint:gosec // the manual's
			t.Fatalf("%s = %v: %s", download[1], err, out)
		}
		return target
	}
}

package cluster_test

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/trentkms/trent/integration/trenttest"
	"github.com/trentkms/trent/internal/server/target"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// s3Server is a real S3 server on the loopback address. It knows the access key "s3", whose secret
// is "s3" too.
type s3Server struct {
	endpoint, caFile string
	roots            *x509.CertPool
}

// TestBackupServers backs up to real S3 servers, into a bucket with Object Lock.
func TestBackupServers(t *testing.T) {
	if os.Getenv("TRENT_CLIENTS") == "" {
		t.Skip("make backup-drill and make clients run it")
	}
	for _, c := range []struct {
		name  string
		start func(*testing.T) s3Server
	}{{"Ceph", startRGW}, {"SeaweedFS", startSeaweedFS}} {
		t.Run(c.name, func(t *testing.T) {
			s := c.start(t)
			s.createBucket(t)
			t.Run("target", s.checkTarget)
			t.Run("drill", func(t *testing.T) { backupDrill(t, "s3://backup/eu-central-1/", s.options(t, "s3")) })
		})
	}
}

// startRGW starts Ceph, with HTTPS under a private CA.
func startRGW(t *testing.T) s3Server {
	dir, address := t.TempDir(), free(t)
	certificate, roots := selfSigned(t)
	if err := os.WriteFile(filepath.Join(dir, "rgw.conf"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	script := filepath.Join(testutil.Must(trenttest.Root())(t), "integration/clients/programs/ceph.sh")
	// The shell stops Ceph when its input ends.
	cmd := exec.Command("sh", "-ec", `. "$0" >&2; echo started; cat; tail -20 "$ceph/client.rgw.log" >&2`, script) //nolint:gosec // ours
	log := &trenttest.Buffer{}
	cmd.Dir, cmd.Stderr = dir, log
	cmd.Env = append(offline(t), "rgw_https=ssl_endpoint="+address+" ssl_certificate="+certificate)
	in, out := testutil.Must(cmd.StdinPipe())(t), testutil.Must(cmd.StdoutPipe())(t)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = in.Close()
		_ = cmd.Wait()
		if t.Failed() {
			t.Logf("Ceph:\n%s", log)
		}
	})
	testutil.Must(bufio.NewReader(out).ReadString('\n'))(t)
	return s3Server{endpoint: "https://" + address, caFile: certificate, roots: roots}
}

// offline is the environment of a server that must not leave the machine.
func offline(t *testing.T) []string {
	return append(trenttest.Offline(os.Environ(), trenttest.StartTrap(t).URL),
		"no_proxy=localhost,127.0.0.1", "HOME="+t.TempDir(), "PATH="+os.Getenv("PATH")+":/usr/sbin")
}

func startSeaweedFS(t *testing.T) s3Server {
	weed, err := exec.LookPath("weed")
	if err != nil {
		weed, err = exec.LookPath(filepath.Join(os.Getenv("TRENT_CLIENTS"), "weed"))
	}
	if err != nil {
		t.Skip("NOT RUN: weed is not installed") // .ci/tools cannot install it everywhere
	}
	dir, address := t.TempDir(), free(t)
	const identities = `{"identities": [{"name": "s3", "credentials": [{"accessKey": "s3", "secretKey": "s3"}],
		"actions": ["Admin", "Read", "Write", "List"]}]}`
	if err := os.WriteFile(filepath.Join(dir, "s3.json"), []byte(identities), 0o600); err != nil {
		t.Fatal(err)
	}
	port := func(address string) string {
		_, port, _ := net.SplitHostPort(address)
		return port
	}
	args := []string{
		"server", "-dir=.", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false", "-master.volumeSizeLimitMB=256",
		"-volume.max=32", "-volume.minFreeSpace=10MiB", "-s3", "-s3.config=s3.json", "-s3.ip.bind=127.0.0.1",
		"-s3.port=" + port(address), "-s3.port.grpc=" + port(free(t)), "-s3.port.iceberg=0",
	}
	for _, part := range []string{"master", "volume", "filer"} {
		args = append(args, "-"+part+".port="+port(free(t)), "-"+part+".port.grpc="+port(free(t)))
	}
	cmd, log := exec.Command(weed, args...), &trenttest.Buffer{} //nolint:gosec // installed for the tests
	cmd.Dir, cmd.Env = dir, offline(t)
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		if text := log.String(); t.Failed() {
			t.Logf("SeaweedFS:\n%s", text[max(0, len(text)-4000):])
		}
	})
	return s3Server{endpoint: "http://" + address}
}

// admin is a client of the bucket's owner.
func (s s3Server) admin() *s3.Client {
	return s3.New(s3.Options{
		BaseEndpoint: &s.endpoint, UsePathStyle: true, Region: "us-east-1",
		Credentials: credentials.NewStaticCredentialsProvider("s3", "s3", ""),
		HTTPClient: &http.Client{Transport: &http.Transport{
			TLSClientConfig: &tls.Config{RootCAs: s.roots, MinVersion: tls.VersionTLS12},
		}},
	})
}

// createBucket waits for the server, and makes a bucket that keeps each version for a day.
func (s s3Server) createBucket(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	admin, bucket := s.admin(), aws.String("backup")
	for {
		_, err := admin.ListBuckets(ctx, &s3.ListBucketsInput{})
		if err == nil {
			break
		}
		if ctx.Err() != nil {
			t.Fatalf("ListBuckets = %v", err)
		}
		time.Sleep(200 * time.Millisecond)
	}
	testutil.Must(admin.CreateBucket(ctx, &s3.CreateBucketInput{Bucket: bucket, ObjectLockEnabledForBucket: aws.Bool(true)}))(t)
	testutil.Must(admin.PutObjectLockConfiguration(ctx, &s3.PutObjectLockConfigurationInput{
		Bucket: bucket,
		ObjectLockConfiguration: &types.ObjectLockConfiguration{
			ObjectLockEnabled: types.ObjectLockEnabledEnabled,
			Rule: &types.ObjectLockRule{
				DefaultRetention: &types.DefaultRetention{Mode: types.ObjectLockRetentionModeCompliance, Days: aws.Int32(1)},
			},
		},
	}))(t)
}

func (s s3Server) options(t *testing.T, secret string) target.S3Options {
	file := filepath.Join(t.TempDir(), "s3-credentials")
	if err := os.WriteFile(file, []byte("[default]\naws_access_key_id = s3\naws_secret_access_key = "+secret+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return target.S3Options{Endpoint: s.endpoint, CAFile: s.caFile, CredentialsFile: file}
}

// checkTarget has what the in-process server of the package target cannot show: signatures, Object
// Lock, the server's own pages and error codes.
func (s s3Server) checkTarget(t *testing.T) {
	ctx := t.Context()
	to := testutil.Must(target.Open("s3://backup/a b+c/", s.options(t, "s3")))(t)
	if notes, err := target.Probe(ctx, to); err != nil || len(notes) != 1 || !strings.Contains(notes[0], "has Object Lock") {
		t.Fatalf("Probe = %q, %v; want only the note on Object Lock", notes, err)
	}
	const files = 1002 // more than a page, also without the one that is deleted
	large := strings.Repeat("0123456789", 2<<20)
	for i := range files {
		content := "small"
		if i == 1 {
			content = large
		}
		if err := to.Put(ctx, fmt.Sprintf("%04d", i), strings.NewReader(content)); err != nil {
			t.Fatal(err)
		}
	}
	file := testutil.Must(to.Get(ctx, "0001"))(t)
	if got, err := io.ReadAll(file); string(got) != large || errors.Join(err, file.Close()) != nil {
		t.Errorf("Get gives %d bytes, %v; want the %d that were put", len(got), err, len(large))
	}
	if err := errors.Join(to.Delete(ctx, "0000"), to.Delete(ctx, "never")); err != nil {
		t.Errorf("Delete = %v", err)
	}
	if _, err := to.Get(ctx, "0000"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("Get of a deleted file = %v, want fs.ErrNotExist", err)
	}
	if all, err := to.List(ctx); err != nil || len(all) != files-1 || all[0] != (target.Object{Name: "0001", Size: int64(len(large))}) {
		t.Errorf("List gives %d files, %v; want %d from 0001 on", len(all), err, files-1)
	}
	in := &s3.ListObjectVersionsInput{Bucket: aws.String("backup"), Prefix: aws.String("a b+c/0000")}
	if kept := testutil.Must(s.admin().ListObjectVersions(ctx, in))(t).Versions; len(kept) != 1 {
		t.Errorf("the deleted file has %d versions, want 1", len(kept))
	}
	_, err := testutil.Must(target.Open("s3://backup/", s.options(t, "mistyped")))(t).List(ctx)
	if !strings.Contains(fmt.Sprint(err), "check the secret access key") || errors.Is(err, fs.ErrPermission) {
		t.Errorf("List with a mistyped secret = %v, want advice and no fs.ErrPermission", err)
	}
}

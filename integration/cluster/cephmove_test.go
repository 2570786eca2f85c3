package cluster_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// TestCephFromVault: RGW writes objects under real Vault, whose keys rotate and are copied. With
// Vault stopped, it reads them all through Trent.
func TestCephFromVault(t *testing.T) {
	vault := filepath.Join(os.Getenv("TRENT_CLIENTS"), "vault")
	if _, err := os.Stat(vault); err != nil {
		t.Skip("make clients runs it, if Vault can be installed")
	}
	s, address := newCephSite(t), free(t)
	//nolint:gosec // the program that make clients has installed
	server := exec.CommandContext(t.Context(), vault, "server", "-dev", "-dev-no-store-token", "-dev-root-token-id=root", "-dev-listen-address="+address)
	server.Env = append(s.env[:len(s.env):len(s.env)], "CHECKPOINT_DISABLE=1")
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = server.Wait() })
	s.setup["vault"] = fmt.Sprintf("%s\nexport VAULT_ADDR=http://%s VAULT_TOKEN=root; vault() { %q \"$@\"; }", s.setup["admin"], address, vault)
	s.shell("vault", `curl -fsS --retry 100 --retry-delay 1 --retry-all-errors -H 'X-Vault-Token: root' "$VAULT_ADDR/v1/secret/config"
		vault secrets enable transit; vault write -f transit/keys/orders; vault write transit/keys/photos derived=true
		umask 077; printf root > token`)

	settings := s.blocks(s.page, "By transit")[1]
	var forVault strings.Builder
	for line := range strings.Lines(settings) {
		if strings.Contains(line, "vault addr") {
			line = "rgw crypt vault addr = http://" + address + "\n"
		}
		if !strings.Contains(line, "cacert") {
			forVault.WriteString(line)
		}
	}
	s.startCeph(forVault.String())
	s.shell("s3", `aws s3api create-bucket --endpoint-url "$S3" --bucket shop`)
	const curl = `curl -fsS --aws-sigv4 aws:amz:us-east-1:s3 --user s3:s3 -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' `
	var objects []string
	write := func() {
		for _, key := range []string{"orders", "photos"} {
			name := fmt.Sprint(key, len(objects))
			s.shell("s3", fmt.Sprintf(`echo %[1]s > object; aws s3api put-object --endpoint-url "$S3" --bucket shop --key %[1]s --body object `+
				`--server-side-encryption aws:kms --ssekms-key-id %[2]s`, name, key))
			objects = append(objects, name)
		}
	}
	const rotate = "vault write -f transit/keys/orders/rotate; vault write -f transit/keys/photos/rotate"
	write()
	s.shell("vault", rotate)
	write()
	s.shell("vault", "trent vault copy transit transit --make-exportable")
	s.shell("vault", rotate)
	write()
	if out := s.shell("vault", "trent vault copy transit transit"); !strings.Contains(out, "2 versions copied, 4 there already") {
		t.Errorf("the second copy prints %q, want 2 versions copied", out)
	}

	if err := server.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	_ = server.Wait() // it was killed
	if out, err := s.output("s3", curl+`"$S3/shop/`+objects[0]+`"`); err == nil {
		t.Fatalf("RGW reads %q without Vault, want a failure", out)
	}
	s.shell("admin", `umask 077; trent vault enrol ceph --transit orders --transit photos > ceph.env
		. ./ceph.env; echo "$VAULT_TOKEN" > token; cp "$VAULT_CACERT" ca.pem`)
	s.restartRGW(settings)
	write()
	for _, name := range objects {
		if out := s.shell("s3", curl+`"$S3/shop/`+name+`"`); out != name+"\n" {
			t.Errorf("RGW reads %q through Trent, want %q", out, name)
		}
	}
}

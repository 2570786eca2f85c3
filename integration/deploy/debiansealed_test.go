package deploy_test

import (
	"os"
	"strings"
	"testing"

	"github.com/trentkms/trent/internal/server/seal/sealtest"
)

// TestDebianSealed installs the package with a seal block in place of pin_file. The node restarts
// without anybody's help, and its whole disk does not start with another TPM.
func TestDebianSealed(t *testing.T) {
	deb := packageFile(t)
	d := newDebian(t)
	copyFile(t, deb, d.at("trent.deb"))
	const device = "/run/tpm"
	plug := func(tpm *sealtest.TPM) {
		t.Helper()
		d.run("rm -f " + device)
		if err := os.Link(tpm.Socket, d.at(device)); err != nil {
			t.Fatal(err)
		}
		d.run("chown trent " + device)
	}

	d.run(install)
	d.settle()
	d.run(`sed -i 's#^ *pin_file *=.*#  seal "tpm" { device = "` + device + `" }#' /etc/trent/node.hcl`)
	tpm := sealtest.StartTPM(t)
	plug(tpm)
	d.run("runuser -u trent -- trent operator init")
	stop := d.start()
	env := d.run("trent operator env --credentials")
	sealed := d.client(env, "KEY=$(aws kms create-key --query KeyMetadata.KeyId)\nprintf hello | "+encrypt)
	stop()

	// The PIN file that the package has made is still there, and opens nothing.
	plug(sealtest.StartTPM(t))
	said := d.run("timeout 60 runuser -u trent -- trent server --config /etc/trent/node.hcl 2>&1 || echo exit $?")
	if !strings.Contains(said, "another TPM") || !strings.Contains(said, "exit 3") {
		t.Errorf("trent server with another TPM said %q, want the cause and exit status 3", said)
	}

	tpm.Stop()
	tpm.Start()
	plug(tpm)
	stop = d.start()
	if got := d.decrypt(env, sealed); got != "hello" {
		t.Errorf("Decrypt after a reboot = %q, want hello", got)
	}
	stop()
}

package integration_test

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/trentkms/trent/integration/trenttest"
)

// envClients names the directory with the programs of docs/guides/clients.md. Without it TestClients is skipped, since building them takes minutes.
const envClients = "TRENT_CLIENTS"

var (
	// clientSection matches a program's section of the page, clientBlock a block in it: commands are marked as the client's, and every other block has
	// the name of the file that it shows.
	clientSection = regexp.MustCompile(`(?m)^## (.+)$`)
	clientBlock   = regexp.MustCompile("(?ms)^```(\\w+) (\\S+)\n(.*?)^```$")
)

// TestClients runs the recipes of docs/guides/clients.md, each against a node of its own.
func TestClients(t *testing.T) {
	built := os.Getenv(envClients)
	if built == "" {
		t.Skip("make clients runs it")
	}
	root, err := trenttest.Root()
	if err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(filepath.Join(root, "docs/guides/clients.md"))
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("GOFIPS140", "off") // these are not Trent's programs
	t.Setenv("PATH", built+string(os.PathListSeparator)+os.Getenv("PATH")+":/usr/sbin:"+filepath.Join(built, "ansible", "bin"))
	providers := map[string]string{"PLUGINS": "provider", "VAULT_PLUGINS": "vaultprovider"}
	for name, dir := range providers {
		t.Setenv(name, filepath.Join(built, dir, "plugins"))
	}
	t.Setenv("CHECKPOINT_DISABLE", "1") // no update checks
	begins := clientSection.FindAllStringSubmatchIndex(string(text), -1)
	common := string(text[:begins[0][0]])
	for i, at := range begins {
		end := len(text)
		if i+1 < len(begins) {
			end = begins[i+1][0]
		}
		t.Run(string(text[at[2]:at[3]]), func(t *testing.T) {
			for _, program := range []string{"cosign", "tofu", "weed", "vault", "ansible-playbook"} { // .ci/tools cannot install them everywhere
				_, err := exec.LookPath(program)
				if err != nil && regexp.MustCompile(`(?m)^`+program+` `).Match(text[at[0]:end]) {
					t.Skipf("NOT RUN: %s is not installed", program)
				}
			}
			for name := range providers {
				if _, err := os.Stat(os.Getenv(name)); err != nil && bytes.Contains(text[at[0]:end], []byte("$"+name)) {
					t.Skip("NOT RUN: this provider of Terraform is not installed")
				}
			}
			dir := t.TempDir()
			programs := filepath.Join(root, "integration/clients/programs")
			for _, name := range []string{"go.mod", "go.sum", "node_modules", "ceph.sh", "mongocrypt.py"} {
				if err := os.Symlink(filepath.Join(programs, name), filepath.Join(dir, name)); err != nil {
					t.Fatal(err)
				}
			}
			var commands [][]string
			for _, b := range clientBlock.FindAllStringSubmatch(common+string(text[at[0]:end]), -1) {
				if b[2] == "client" {
					commands = append(commands, []string{b[0], b[3]})
				} else if err := os.WriteFile(filepath.Join(dir, b[2]), []byte(b[3]), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			if len(commands) < 2 {
				t.Fatal("there is nothing to run")
			}
			runBlocks(t, dir, commands)
		})
	}
}

// devFlags are the flags of trent dev that a page's commands need.
func devFlags(blocks [][]string) []string {
	for _, b := range blocks {
		if strings.Contains(b[1], "start the node with --vault") {
			return []string{"--vault"}
		}
		if strings.Contains(b[1], "trent-data/kmip") {
			return []string{"--kmip", "--kmip-listen", "127.0.0.1:0"}
		}
	}
	return nil
}

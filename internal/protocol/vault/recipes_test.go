package vault_test

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/trentkms/trent/internal/client/vaultenrol"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// recipe runs the block of the manual that writes key.new from a file, in a folder with files. It
// returns key.new, or nil if the block fails.
func recipe(t *testing.T, input string, files map[string]string, env ...string) []byte {
	t.Helper()
	page := testutil.Must(os.ReadFile("../../../docs/getting-started/moving.md"))(t)
	var script string
	for _, block := range regexp.MustCompile("(?s)```console\n(.*?)```").FindAllStringSubmatch(string(page), -1) {
		if strings.Contains(block[1], input) {
			script = cmp.Or(script, regexp.MustCompile(`(?m)^\$ `).ReplaceAllString(block[1], ""))
		}
	}
	dir := t.TempDir()
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o700); err != nil { //nolint:gosec // one is a program
			t.Fatal(err)
		}
	}
	cmd := exec.CommandContext(t.Context(), "sh", "-c", script) //nolint:gosec // the manual's commands
	cmd.Dir = dir
	cmd.Env = append(env, "HOME="+dir, "CHECKPOINT_DISABLE=1", "AWS_EC2_METADATA_DISABLED=true",
		"PATH="+strings.Join([]string{dir, os.Getenv("TRENT_CLIENTS"), os.Getenv("PATH")}, ":"))
	out, err := cmd.CombinedOutput()
	written := testutil.Must(filepath.Glob(filepath.Join(dir, "key.new*")))(t)
	if (err == nil) != (len(written) == 1) {
		t.Fatalf("the recipe for %s ends with %v and has written %v, want one file after a success and none after a failure:\n%s", input, err, written, out)
	}
	if err != nil {
		t.Logf("%s", out)
		return nil
	}
	return testutil.Must(os.ReadFile(written[0]))(t)
}

func TestRecipeFromVault(t *testing.T) {
	from := realVault(t)
	l := newLab(t)
	to := l.enrol(vaultenrol.Client{User: "app", Keys: []string{"orders-aes"}, Write: true})
	from.call("POST", "transit/keys/orders", object{"type": "rsa-2048"})
	l.copies(l.copier(from, "transit"), "")
	good := from.call("POST", "transit/encrypt/orders", object{"plaintext": encoded("secret")})["ciphertext"].(string)
	run := func(ciphertext, token string) []byte {
		files := map[string]string{"key.vault": ciphertext, "trent.env": fmt.Sprintf("export VAULT_ADDR=%s VAULT_TOKEN=%s\n", to.address, token)}
		return recipe(t, "key.vault", files, "VAULT_ADDR="+from.address, "VAULT_TOKEN="+from.token)
	}
	if made := run("vault:v1:"+strings.Repeat("A", 48), to.token); made != nil {
		t.Errorf("the recipe writes %s although Vault refuses, want a failure", made)
	}
	if made := run(good, "wrong"); made != nil {
		t.Errorf("the recipe writes %s although Trent refuses, want a failure", made)
	}
	to.want(`PUT transit/decrypt/orders-aes {"ciphertext":"` + string(run(good, to.token)) + `"} => 200 ` + encoded("secret"))
}

// TestRecipeFromAWS has a second node stand in for AWS.
func TestRecipeFromAWS(t *testing.T) {
	program, err := exec.LookPath("aws")
	if err != nil || os.Getenv("TRENT_CLIENTS") == "" {
		t.Skip("make clients runs it")
	}
	from, to := newLab(t), newLab(t)
	files, context := map[string]string{"aws": "#!/bin/sh\ncase \"$*\" in\n"}, object{"tenant": "acme"}
	for profile, l := range map[string]*lab{"aws": from, "trent": to} {
		l.callKMS("CreateAlias", object{"AliasName": "alias/orders", "TargetKeyId": l.callKMS("CreateKey", object{})["KeyMetadata"].(object)["KeyId"]})
		files["config"] += fmt.Sprintf("[profile %s]\nregion=us-east-1\naws_access_key_id=%s\naws_secret_access_key=%s\n", profile, l.ID, l.Secret)
		// An older CLI does not read endpoint_url from the profile.
		files["aws"] += fmt.Sprintf("*'--profile %s'*) exec %q --endpoint-url %s \"$@\" ;;\n", profile, program, l.URL)
	}
	files["aws"] += "esac\nexit 1\n"
	blob := from.callKMS("Encrypt", object{"KeyId": "alias/orders", "Plaintext": encoded("secret"), "EncryptionContext": context})["CiphertextBlob"]
	good := string(testutil.Must(base64.StdEncoding.DecodeString(blob.(string)))(t))
	files["key.enc"] = good[:len(good)-1]
	if made := recipe(t, "key.enc", files, "AWS_CONFIG_FILE=config"); made != nil {
		t.Errorf("the recipe writes %d bytes although the source refuses, want a failure", len(made))
	}
	files["key.enc"] = good
	made := recipe(t, "key.enc", files, "AWS_CONFIG_FILE=config")
	if got := to.callKMS("Decrypt", object{"CiphertextBlob": made, "EncryptionContext": context})["Plaintext"]; got != encoded("secret") {
		t.Errorf("the recipe's ciphertext opens to %v, want the source's plaintext", got)
	}
}

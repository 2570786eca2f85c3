package console_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/chromedp/chromedp"

	"github.com/trentkms/trent/integration/trenttest"
)

// TestKeyStores: a user connects keys to a key manager, here another region, and an operator sees both sides.
func TestKeyStores(t *testing.T) {
	t.Parallel()
	manager := trenttest.Start(t, trenttest.Options{Args: []string{"--tls", "--xks", "--region", "eu-north-1"}})
	s := trenttest.Start(t, trenttest.Options{Args: []string{"--xks", "--route", "localhost=" + manager.Address() + "," + filepath.Join(manager.Dir, "ca.pem")}})
	file := filepath.Join(manager.Dir, "xks.json")
	p := newTab(t, browser(t))
	p.open(s.Console())
	p.press("Keys")
	p.press("Key stores")
	p.press("Add the first key store")
	p.write("Name", "ours")
	p.write("Proxy", "https://localhost")
	p.write("Path", "/other/kms/xks/v1")
	p.write("Access key ID of the proxy", "AKIAIOSFODNN7EXAMPLEX")
	p.write("Secret access key of the proxy", "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEYabc")
	p.press("Create the key store")
	p.do("wait for the refusal", chromedp.WaitVisible("dialog [role=alert]"))
	p.do("choose the proxy configuration file", chromedp.SetUploadFiles("dialog input[type=file]", []string{file}))
	p.do("wait until it is read", chromedp.Poll[chromedp.Void](`document.querySelector('dialog [name=path]').value === '/kms/xks/v1'`))
	p.press("Create the key store")
	p.press("Connect")
	p.press("Create a key in it")
	p.write("Alias", "billing")
	p.write("External key ID", "foo")
	p.press("Create key")
	p.see("The key billing is ready")
	p.see("External key foo")
	alias := "alias/billing"
	if _, err := s.Client().Encrypt(t.Context(), &kms.EncryptInput{KeyId: &alias, Plaintext: []byte("x")}); err != nil {
		t.Error(err)
	}
	p.press("Keys")
	p.press("Key stores")
	p.see("ms on average")
	p.see("Key stores that this region serves to others")
	p.picture("stores")
	p.press("Its keys")
	p.see("1 of 2 keys match")

	p.press("Key stores")
	p.press("Disconnect")
	p.press("Disconnect")
	p.see("ours Disconnected")
	p.press("Edit")
	p.write("Name", "theirs")
	p.press("Save")
	p.see("theirs Disconnected")
	p.press("Delete")
	p.press("Delete")
	p.see("has KMS keys")
	secret := struct {
		Credential struct{ RawSecretAccessKey string } `json:"XksProxyAuthenticationCredential"`
	}{}
	if b, err := os.ReadFile(file); err != nil || json.Unmarshal(b, &secret) != nil {
		t.Fatal(err)
	}
	if shown := eval[bool](p, "document.documentElement.outerHTML.includes("+literal(secret.Credential.RawSecretAccessKey)+")"); shown {
		t.Error("the page still has the secret of the proxy")
	}
}

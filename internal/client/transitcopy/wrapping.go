package transitcopy

import (
	"context"
	"crypto/rand"
	"encoding/pem"
	"fmt"
	"net/http"
	"regexp"
	"strings"
)

// wrapping is an RSA pair of Trent's HSM. Its public half is a key in Vault while the copy runs.
type wrapping struct {
	ImportToken, PublicKey []byte
	WrappingAlgorithm      string

	name    string
	inVault bool
}

const wrappingPrefix = "trent-copy-"

var wrappingName = regexp.MustCompile(`^` + wrappingPrefix + `[a-z2-7]{26}$`)

// hash is that of RSA-OAEP, as Vault names it.
func (w *wrapping) hash() string {
	return "SHA" + strings.TrimPrefix(w.WrappingAlgorithm, "RSA_AES_KEY_WRAP_SHA_")
}

// exportPath is where Vault wraps the version of a check.
func (c *Copy) exportPath(k *key, check members) string {
	return fmt.Sprintf("%s/byok-export/%s/%s/%d", c.Mount, c.wrapping.name, k.Name, check["VersionNumber"])
}

// getWrapping changes nothing in Trent: the private half is in the import token.
func (c *Copy) getWrapping(ctx context.Context) error {
	if c.wrapping != nil {
		return nil
	}
	w := &wrapping{name: wrappingPrefix + strings.ToLower(rand.Text())}
	if err := c.kms(ctx, "GetParametersForTransitImport", members{}, w); err != nil {
		return err
	}
	c.wrapping = w
	return nil
}

func (c *Copy) importWrapping(ctx context.Context) error {
	w := c.wrapping
	if w.inVault {
		return nil
	}
	w.inVault = true // Vault may make the key even if its answer is lost
	public := string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: w.PublicKey}))
	return c.From.call(ctx, http.MethodPost, c.keyPath(w.name)+"/import", members{"type": "rsa-3072", "public_key": public}, nil)
}

// removeWrapping also runs after an interruption. A key that stays does no harm.
func (c *Copy) removeWrapping(ctx context.Context) {
	if c.wrapping == nil || !c.wrapping.inVault {
		return
	}
	ctx, path := context.WithoutCancel(ctx), c.keyPath(c.wrapping.name)
	err := c.From.call(ctx, http.MethodPost, path+"/config", members{"deletion_allowed": true}, nil)
	if err == nil {
		err = c.From.call(ctx, http.MethodDelete, path, nil, nil)
	}
	if err != nil {
		c.say(c.wrapping.name, "this public wrapping key may still be in Vault: %v. %s", err, c.removal(c.wrapping.name))
	}
	c.wrapping = nil
}

// removal says how to get rid of a wrapping key. No copy does that for another, which may still
// run.
func (c *Copy) removal(name string) string {
	return fmt.Sprintf("When no copy runs, delete it: vault write %s/config deletion_allowed=true && vault delete %[1]s", c.keyPath(name))
}

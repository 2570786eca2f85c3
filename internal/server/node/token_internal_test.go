//go:build cgo

package node

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/hsm/pkcs11"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// A token is offered one PIN, and its refusal names the bytes that a person does not see.
func TestRefusalOfInvisibleBytes(t *testing.T) {
	t.Parallel()
	for file, invisible := range map[string]bool{"wxyz \r\n": false, "\ufeffwxyz\n": true, "\xff\xfew\x00x\x00": true} {
		dir := t.TempDir()
		h := config.HSM{PINFile: filepath.Join(dir, "pin")}
		if err := os.WriteFile(h.PINFile, []byte(file), 0o600); err != nil {
			t.Fatal(err)
		}
		var offered []string
		_, err := presentPIN(dir, h, slog.New(slog.DiscardHandler), func(c pkcs11.Config) (any, error) {
			offered = append(offered, string(testutil.Must(c.PIN())(t)))
			return nil, pkcs11.ErrPIN
		})
		if len(offered) != 1 || offered[0] != strings.TrimSpace(file) {
			t.Errorf("presentPIN(%q) offers %q, want the trimmed bytes once", file, offered)
		}
		if !errors.Is(err, pkcs11.ErrPIN) || strings.Contains(err.Error(), "invisible bytes") != invisible {
			t.Errorf("presentPIN(%q) = %v, want ErrPIN; with a word on invisible bytes: %v", file, err, invisible)
		}
	}
}

package seal

import (
	"bytes"
	"path/filepath"
	"testing"

	"github.com/trentkms/trent/hsm/soft"
	"github.com/trentkms/trent/internal/testing/testutil"
)

func TestPINIsTheVisibleText(t *testing.T) {
	t.Parallel()
	const typed = "12345678"
	for name, file := range map[string]string{
		"byte-order mark": "\ufeff" + typed + "\r\n",
		"UTF-16":          "\xff\xfe1\x002\x003\x004\x005\x006\x007\x008\x00\r\x00\n\x00",
	} {
		fresh := soft.Options{Path: filepath.Join(t.TempDir(), "token"), Create: true}
		opens(t, "a new token", testutil.Must(Open(t.Context(), fixed(file), fresh))(t).Close())
		opens(t, "with the typed text alone, after "+name, testutil.Must(soft.Read(fresh.Path))(t).Try([]byte(typed)))

		// As 0.3.0 made it.
		old := soft.Options{Path: filepath.Join(t.TempDir(), "token"), Create: true, PIN: bytes.TrimSpace([]byte(file))}
		opens(t, "an old token", testutil.Must(soft.Open(old))(t).Close())
		for _, given := range []string{file, typed + "\n"} {
			opens(t, "an old token of "+name, Check(t.Context(), fixed(given), old.Path))
			opens(t, "an old token of "+name, testutil.Must(Open(t.Context(), fixed(given), soft.Options{Path: old.Path}))(t).Close())
		}
		wantErr(t, "Check(another PIN)", Check(t.Context(), fixed(typed+"9"), old.Path), soft.ErrPIN, "wrong PIN")
	}
}

func TestPINOfRandomBytes(t *testing.T) {
	t.Parallel()
	const random = "\x01\xfe\x00random\x80"
	opts := soft.Options{Path: filepath.Join(t.TempDir(), "token"), Create: true}
	_, err := Open(t.Context(), fixed(random), opts)
	wantErr(t, "Open(new token)", err, nil, "write random bytes in base64")
	opts.PIN = []byte(random)
	opens(t, "an old token", testutil.Must(soft.Open(opts))(t).Close())
	opens(t, "an old token by its file", Check(t.Context(), fixed(random+"\n"), opts.Path))
}

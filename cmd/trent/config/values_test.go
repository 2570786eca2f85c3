package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestSizesAndDays(t *testing.T) {
	for text, want := range map[string]int64{
		`"10GB"`: 10e9, `"1.5 GiB"`: 3 << 29, `"2gi"`: 2 << 30, `"100000000"`: 1e8, `100000000`: 1e8,
		`"ten"`: 0, `"-1GB"`: 0, `"99999999999TB"`: 0,
	} {
		f, err := Parse("node.hcl", []byte(minimal+"audit {\n segment_age = \"1d12h\"\n keep_size = "+text+"\n}"))
		if (err != nil) != (want == 0) {
			t.Errorf("keep_size = %s: %v, want %d", text, err, want)
		} else if err == nil && (f.Audit.KeepSize != want || f.Audit.MaxAge != 36*time.Hour) {
			t.Errorf("keep_size = %s: %d and an age of %v, want %d and 36h", text, f.Audit.KeepSize, f.Audit.MaxAge, want)
		}
	}
}

func TestHomeInPaths(t *testing.T) {
	home, base := t.TempDir(), t.TempDir()
	t.Setenv("HOME", home)
	for _, c := range []struct{ made, want string }{
		{".", home + "/trent"}, {"~/trent", home + "/trent"}, {"~/trent/raft", base + "/~/trent"},
	} {
		if err := os.MkdirAll(filepath.Join(base, c.made), 0o700); err != nil {
			t.Fatal(err)
		}
		f, err := Parse(base+"/node.hcl", []byte(strings.Replace(minimal, `"data"`, `"~/trent"`, 1)))
		if err != nil {
			t.Fatal(err)
		}
		if f.DataDir != c.want {
			t.Errorf("with a folder %s, data_dir is %s, want %s", c.made, f.DataDir, c.want)
		}
	}
}

func TestOnePortTwice(t *testing.T) {
	for address, refused := range map[string]bool{
		"127.0.0.1:7600": true, ":7600": true, "[::]:7600": true, "localhost:7600": true, "127.0.0.2:7600": false, ":7601": false,
	} {
		_, err := Parse("node.hcl", []byte(minimal+`listener "ops" { address = "`+address+`" }`))
		if (err != nil) != refused || refused && !strings.Contains(err.Error(), "the same port") {
			t.Errorf("%s beside 127.0.0.1:7600: %v, want a refusal: %t", address, err, refused)
		}
	}
}

//go:build linux

package lab

import (
	"bytes"
	"math/rand"
	"os"
	"path/filepath"
	"testing"

	"github.com/trentkms/trent/integration/chaos/check"
)

// Whatever is done to an audit segment, the copy has what the node wrote, and the damage knows
// whether a record was changed.
func TestDamagedAudit(t *testing.T) {
	record := append(bytes.Repeat([]byte("r"), 999), '\n')
	segment := append(bytes.Repeat(record, 8), make([]byte, 2000)...) // and reserved space
	seen := map[bool]int{}
	for seed := range int64(40) {
		n := &Node{disk: &disk{path: t.TempDir()}}
		path := filepath.Join(n.AuditDir(), "1.jsonl")
		if err := os.Mkdir(n.AuditDir(), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, segment, 0o600); err != nil {
			t.Fatal(err)
		}
		d, err := n.Damage(PartAudit, rand.New(rand.NewSource(seed)))
		if err != nil {
			t.Fatal(err)
		}
		if kept, err := os.ReadFile(path + check.IntactSuffix); err != nil || !bytes.Equal(kept, segment) {
			t.Errorf("%s: the copy is not the segment from before: %v", d, err)
		}
		now, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		lines := now[:bytes.LastIndexByte(now, '\n')+1]
		want := len(bytes.ReplaceAll(lines, record, nil)) > 0
		if got := d.AltersRecords(); got != want {
			t.Errorf("%s: AltersRecords() = %t, want %t", d, got, want)
		}
		seen[want]++
		if err := os.Truncate(path, 0); err != nil || d.AltersRecords() {
			t.Errorf("%s: AltersRecords() is true after the damage was cut off (%v)", d, err)
		}
	}
	if len(seen) != 2 {
		t.Errorf("records were altered or not: %v, want both", seen)
	}
}

package workload

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/trentkms/trent/integration/chaos/history"
)

// A segment that the harness damaged is judged by what the node wrote. Any other difference
// between copies is an anomaly.
func TestAuditAfterDamage(t *testing.T) {
	const (
		other  = `{"eventID":"0","eventName":"Decrypt"}` + "\n"
		record = `{"eventID":"1","eventName":"CreateKey","userAgent":"chaos/c1 "}` + "\n"
	)
	flipped := strings.Replace(record, "Create", "Crdate", 1)
	for _, tt := range []struct {
		name  string
		files map[string]string
		want  string // in the first anomaly, "" if there must be none
	}{
		{"a flipped bit", map[string]string{
			"n1/audit/1.jsonl": record, "n2/audit.1/1.jsonl": flipped, "n2/audit.1/1.jsonl.intact": record,
		}, ""},
		{"the node was not replaced", map[string]string{
			"n1/audit/1.jsonl": record, "n2/audit/2.jsonl": "\x01" + record, "n2/audit/2.jsonl.intact": record,
		}, ""},
		{"the last copy was cut off", map[string]string{"n2/audit.1/1.jsonl": record[:9], "n2/audit.1/1.jsonl.intact": record}, ""},
		{"the node recorded it again", map[string]string{
			"n2/audit.1/1.jsonl": "", "n2/audit.1/1.jsonl.intact": record, "n2/audit.1/2.jsonl": record,
		}, ""},
		{"not the harness's doing", map[string]string{"n1/audit/1.jsonl": record, "n2/audit.1/1.jsonl": flipped}, "differs between nodes"},
		{"wrong before the damage", map[string]string{
			"n1/audit/1.jsonl": record, "n2/audit.1/1.jsonl": "", "n2/audit.1/1.jsonl.intact": flipped,
		}, "differs between nodes"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			dir := t.TempDir()
			tt.files["n1/audit/0.jsonl"], tt.files["n2/audit/0.jsonl"] = other, other
			for name, text := range tt.files {
				path := filepath.Join(dir, name)
				if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
					t.Fatal(err)
				}
				if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			target := &Target{Regions: []Region{{Nodes: []Node{
				{Name: "n1", AuditDir: filepath.Join(dir, "n1/audit")},
				{Name: "n2", AuditDir: filepath.Join(dir, "n2/audit"), LostDisk: true},
			}}}}
			ops := []history.Op{{Kind: "CreateKey", Node: "n2", Outcome: history.OK, In: map[string]string{"call": "c1"}}}
			got := Audit().Check(t.Context(), target, ops)
			if (len(got) == 0) != (tt.want == "") || len(got) > 0 && !strings.Contains(got[0].Text, tt.want) {
				t.Errorf("Check found %v, want %q", got, tt.want)
			}
		})
	}
}

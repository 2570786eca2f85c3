package operatorcmd

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/trentkms/trent/hsm"
	"github.com/trentkms/trent/internal/cli/clitest"
	"github.com/trentkms/trent/internal/service/operator"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// TestRehearsalIsRecorded: only a true receipt sets the date, which goes with its key.
func TestRehearsalIsRecorded(t *testing.T) {
	testutil.OnlyComputes(t)
	s, dir := clitest.Serve(t, Command), t.TempDir()
	id, secret := s.Operator("ann")
	run := func(args ...string) (string, error) {
		return s.Trent(id, secret, append([]string{"operator"}, args...)...)
	}
	key, words := filepath.Join(dir, "key"), filepath.Join(dir, "words")
	snapshot := filepath.Join(dir, "snapshot")
	if err := os.WriteFile(words, []byte("correct horse battery staple"), 0o600); err != nil {
		t.Fatal(err)
	}
	name := strings.Fields(testutil.Must(run("recovery-key", "generate", key, "--passphrase-file", words))(t))[0]
	testutil.Must(run("recovery-key", "register", key+".pub"))(t)
	testutil.Must(run("snapshot", "save", snapshot))(t)
	out := testutil.Must(run("recovery-key", "rehearse", snapshot, "--recovery-key", key, "--passphrase-file", words))(t)
	receipt := strings.TrimPrefix(regexp.MustCompile(`record-rehearsal \S+`).FindString(out), "record-rehearsal ")
	recorded := func() *operator.Rehearsal {
		var status operator.Status
		if err := json.Unmarshal([]byte(testutil.Must(run("status", "--format", "json"))(t)), &status); err != nil {
			t.Fatal(err)
		}
		return status.Backup.RecoveryKeyRehearsal
	}

	ahead := operator.Rehearsal{RecoveryKey: name, At: time.Now().AddDate(0, 0, 2)}
	domain := hsm.DomainID(s.Node.Cluster().State().ActiveDomainKey().ID)
	early := testutil.Must(ahead.Receipt(1, func(label string, input []byte) ([32]byte, error) {
		return s.Node.Service().HSM().DomainPRF(t.Context(), domain, label, input)
	}))(t)
	for wrong, want := range map[string]string{
		name:          "no receipt",
		receipt + "0": "mistyped",
		"x" + receipt: "not registered",
		early:         "clock",
		strings.Replace(receipt, ".1.", ".2.", 1):  "no domain key version 2",
		strings.Replace(receipt, ".1.1", ".1.", 1): "mistyped",
	} {
		if _, err := run("recovery-key", "record-rehearsal", wrong); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("record-rehearsal %s = %v, want an error with %q", wrong, err, want)
		}
	}
	if r := recorded(); r != nil {
		t.Errorf("the status has the rehearsal %+v before one is recorded", r)
	}
	testutil.Must(run("recovery-key", "record-rehearsal", receipt))(t)
	r, text := recorded(), testutil.Must(run("status"))(t)
	if r == nil || !strings.Contains(text, name+" last opened a backup on "+r.At.Format(time.DateOnly)) {
		t.Errorf("the status has the rehearsal %+v and the text\n%swant the date", r, text)
	}
	testutil.Must(run("recovery-key", "remove", name))(t)
	if r := recorded(); r != nil {
		t.Errorf("the status has the rehearsal %+v of a key that was removed", r)
	}
}

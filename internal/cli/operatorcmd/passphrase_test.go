package operatorcmd

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/hsm/recovery"
	"github.com/trentkms/trent/internal/testing/testutil"
)

func TestPassphraseIsTheVisibleText(t *testing.T) {
	testutil.OnlyComputes(t)
	t.Parallel()
	const typed, saved = "correct horse battery", "correct horse battery \r\n"
	var said bytes.Buffer
	with := func(input string) *cobra.Command {
		cmd := &cobra.Command{}
		cmd.SetIn(strings.NewReader(input))
		cmd.SetErr(&said)
		return cmd
	}
	if got, err := newPassphrase(with("\ufeff"+saved), "-"); string(got) != typed {
		t.Errorf("newPassphrase(a file of Notepad) is not the typed text: %v", err)
	}
	if _, err := newPassphrase(with(typed+"\na note\n"), "-"); err == nil || !strings.Contains(err.Error(), "more than one line") {
		t.Errorf("newPassphrase(two lines) = %v, want a refusal with the cause", err)
	}

	// As 0.3.0 made it. The key's own file has been through Notepad too.
	old := testutil.Must(testutil.Must(recovery.Generate())(t).Seal([]byte(typed + " ")))(t)
	path := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(path, append([]byte("\ufeff"), old...), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, given := range []string{saved, typed + "\n"} {
		said.Reset()
		if _, err := readRecoveryKey(with(given), path, "-"); err != nil || !strings.Contains(said.String(), "invisible bytes") {
			t.Errorf("readRecoveryKey(%d bytes) = %v and says %q, want the key and a note", len(given), err, &said)
		}
	}
}

// A key that opens by its file must not make a person trust the paper, unless that opens it too.
func TestNoteOnTyping(t *testing.T) {
	t.Parallel()
	for file, want := range map[string]string{
		"correct horse\n":       "",
		"correct horse \r\n":    "Note",
		"correct horse  \n":     "Warning",
		"correct\u00a0horse\n":  "Warning",
		"correct horse\nnote\n": "Warning",
	} {
		got, _, _ := strings.Cut(noteOnTyping([]byte(file), trimLine([]byte(file))), ":")
		if got != want {
			t.Errorf("noteOnTyping(a key that 0.3.0 made with %q) begins with %q, want %q", file, got, want)
		}
	}
}

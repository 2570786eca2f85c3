package operatorcmd

import (
	"bytes"
	"crypto/subtle"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/cmd/trent/textfile"
	"github.com/trentkms/trent/hsm/recovery"
	"github.com/trentkms/trent/internal/base/passphrase"
	"github.com/trentkms/trent/internal/base/terminal"
	"github.com/trentkms/trent/internal/server/shares"
)

func passphraseFlag(cmd *cobra.Command, path *string) {
	cmd.Flags().StringVar(path, "passphrase-file", "",
		"file with the recovery key's passphrase, or - for standard input (default: ask at the terminal)")
}

// promptFor returns the console at which a person types the passphrase, if no file has it.
func promptFor(cmd *cobra.Command, path string) (_ shares.Console, typed bool) {
	console := shares.Console{Context: cmd.Context(), In: cmd.InOrStdin(), Out: cmd.ErrOrStderr()}
	return console, (path == "" || path == "-") && console.IsTerminal()
}

// readPassphraseFile returns the bytes of a file, or of standard input.
func readPassphraseFile(cmd *cobra.Command, path string) (file []byte, err error) {
	switch path {
	case "":
		return nil, errors.New("--passphrase-file is required without a terminal (- reads standard input)")
	case "-":
		file, err = io.ReadAll(io.LimitReader(cmd.InOrStdin(), 4096))
	default:
		file, err = os.ReadFile(path) //nolint:gosec // the operator's own
	}
	if err != nil {
		return nil, fmt.Errorf("read the passphrase: %w", err)
	}
	return file, nil
}

// newPassphrase returns the passphrase for a new recovery key. The caller wipes it.
func newPassphrase(cmd *cobra.Command, path string) ([]byte, error) {
	if console, typed := promptFor(cmd, path); typed {
		return shares.AskNew(console, "Choose a passphrase: ", "Type it again: ")
	}
	file, err := readPassphraseFile(cmd, path)
	if err != nil {
		return nil, err
	}
	defer clear(file)
	text, err := passphrase.Text(file)
	if err != nil {
		return nil, fmt.Errorf("the passphrase is not accepted: %w", err)
	}
	return text, nil
}

// readRecoveryKey opens the file of a recovery key. It returns nil without a path.
func readRecoveryKey(cmd *cobra.Command, path, passphraseFile string) (*recovery.Key, error) {
	if path == "" {
		return nil, nil
	}
	file, unread := os.ReadFile(path) //nolint:gosec // the operator's own
	if text, err := textfile.Decode(file); err == nil {
		file = text
	}
	if bytes.Contains(file, []byte("BEGIN AGE ENCRYPTED FILE")) {
		return nil, exit.Usage(fmt.Errorf("%s is encrypted with age: if it is a custodian's share, give it with --share", path))
	}
	var given []byte
	var err error
	console, typed := promptFor(cmd, passphraseFile)
	if !typed {
		given, err = readPassphraseFile(cmd, passphraseFile)
	} else if unread == nil {
		given, err = console.Ask("Passphrase of " + path + ": ")
	}
	defer clear(given)
	if err != nil {
		return nil, exit.Usage(err)
	}
	if unread != nil {
		return nil, unread
	}
	return openRecoveryKey(cmd, file, given)
}

// trimLine is what releases up to 0.3.0 did to a file with a passphrase.
func trimLine(file []byte) []byte { return bytes.TrimRight(file, "\r\n") }

func openRecoveryKey(cmd *cobra.Command, file, given []byte) (key *recovery.Key, err error) {
	err = passphrase.Try(given, trimLine, recovery.ErrPassphrase, func(secret []byte) (err error) {
		key, err = recovery.Parse(file, secret)
		if err != nil {
			return err
		}
		if note := noteOnTyping(given, secret); note != "" {
			_ = terminal.Say(cmd.ErrOrStderr(), "%s\n", note)
		}
		return nil
	})
	return key, err
}

// noteOnTyping says what a person must know who has only the text of a key's secret, on paper.
func noteOnTyping(given, secret []byte) string {
	text, _ := passphrase.Text(given) // nothing, if it is no text
	defer clear(text)
	matches := func(tried []byte) error {
		if subtle.ConstantTimeCompare(tried, secret) != 1 {
			return recovery.ErrPassphrase
		}
		return nil
	}
	const invisible = "this key's passphrase includes invisible bytes of the file that it was made with. "
	switch {
	case matches(text) == nil:
		return ""
	case passphrase.Try(text, trimLine, recovery.ErrPassphrase, matches) == nil:
		return "Note: " + invisible + "Trent opens it with the typed text too; OpenSSL and releases before 0.4.0 do not."
	}
	return "Warning: " + invisible + "Typed from paper, it may not open the key. Keep that file, and register a new recovery key."
}

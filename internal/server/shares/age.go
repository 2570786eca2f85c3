package shares

import (
	"bytes"
	"crypto/hmac"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"filippo.io/age"
	"filippo.io/age/agessh"
	"filippo.io/age/armor"
	"golang.org/x/crypto/ssh"

	"github.com/trentkms/trent/internal/base/passphrase"
)

const (
	// maxFile bounds shares, identity files and recipient files.
	maxFile = 256 << 10
	// maxWorkFactor bounds scrypt's memory at 1 GiB; age writes 18.
	maxWorkFactor = 20
	ageMagic      = "age-encryption.org/"
)

// Prompter asks a person for a passphrase.
type Prompter interface {
	// Ask returns the answer, which the caller wipes.
	Ask(prompt string) ([]byte, error)
	// Again tells of a mistake, and reports whether the person can answer once more.
	Again(mistake string) bool
}

func readFile(path string) ([]byte, error) {
	f, err := os.Open(path) //nolint:gosec // the operator names it
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	return readAll(f)
}

// readAll uses one buffer, since growing would leave copies of a secret behind.
func readAll(r io.Reader) ([]byte, error) {
	b := make([]byte, maxFile)
	for n := 0; n < len(b); {
		got, err := r.Read(b[n:])
		if n += got; err == io.EOF {
			return b[:n], nil
		} else if err != nil {
			clear(b)
			return nil, err
		}
	}
	clear(b)
	return nil, fmt.Errorf("it is longer than %d KiB, so it is not a share or key", maxFile>>10)
}

func encrypt(s *Share, to []age.Recipient) ([]byte, error) {
	text, err := json.MarshalIndent(s, "", "  ")
	if err != nil {
		return nil, err
	}
	defer clear(text)
	var file bytes.Buffer
	armored := armor.NewWriter(&file)
	w, err := age.Encrypt(armored, to...)
	if err != nil {
		return nil, err
	}
	_, err = w.Write(text)
	err = errors.Join(err, w.Close(), armored.Close())
	return file.Bytes(), err
}

// Opener decrypts shares.
type Opener struct {
	prompt     Prompter
	identities []age.Identity
}

// NewOpener reads identity files: those of age-keygen and SSH keys, with or without a passphrase.
func NewOpener(identityFiles []string, prompt Prompter) (*Opener, error) {
	if err := allowed(); err != nil {
		return nil, err
	}
	o := &Opener{prompt: prompt}
	for _, path := range identityFiles {
		ids, err := o.readIdentities(path)
		if err != nil {
			return nil, fmt.Errorf("identity %s: %w", path, err)
		}
		o.identities = append(o.identities, ids...)
	}
	return o, nil
}

func (o *Opener) readIdentities(path string) ([]age.Identity, error) {
	text, err := o.read(path)
	if err != nil {
		return nil, err
	}
	defer clear(text)
	if bytes.Contains(text, []byte("AGE-PLUGIN-")) {
		return nil, errors.New("it needs a plugin of age: give the share as --share <(age -d -i IDENTITY SHARE)")
	}
	if !bytes.HasPrefix(bytes.TrimSpace(text), []byte("-----BEGIN")) {
		ids, err := age.ParseIdentities(bytes.NewReader(text))
		if err != nil { // it may quote a part of the key
			return nil, errors.New("it is neither a file of age-keygen nor a private SSH key")
		}
		return ids, nil
	}
	id, err := agessh.ParseIdentity(text)
	var locked *ssh.PassphraseMissingError
	if errors.As(err, &locked) && locked.PublicKey != nil {
		id, err = agessh.NewEncryptedSSHIdentity(locked.PublicKey, bytes.Clone(text), func() ([]byte, error) {
			return o.prompt.Ask("Passphrase of " + path + ": ")
		})
	}
	return []age.Identity{id}, err
}

// Open reads a share, encrypted or not, and verifies it.
func (o *Opener) Open(path string) (s *Share, err error) {
	text, err := o.read(path)
	if err == nil {
		s, err = parse(text)
		clear(text)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return s, nil
}

// read returns a file's content, decrypted if it is an age file.
func (o *Opener) read(path string) ([]byte, error) {
	file, err := readFile(path)
	if err != nil {
		return nil, err
	}
	var from io.Reader
	switch text := bytes.TrimLeft(file, "\ufeff \t\r\n"); { // mail and editors add these
	case bytes.HasPrefix(text, []byte(armor.Header)):
		from = armor.NewReader(bytes.NewReader(text))
	case bytes.HasPrefix(text, []byte(ageMagic)):
		from = bytes.NewReader(text)
	default:
		return text, nil
	}
	keys := &keyring{Opener: o, path: path}
	plain, err := age.Decrypt(from, keys)
	if keys.err != nil {
		return nil, keys.err
	}
	if err == nil {
		file, err = readAll(plain)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: the file is damaged: %w", ErrWrong, err)
	}
	return file, nil
}

// keyring opens one file with a passphrase or an identity, as the file demands.
type keyring struct {
	*Opener
	path string
	err  error // of Unwrap, which age would reword
}

func (k *keyring) Unwrap(stanzas []*age.Stanza) (key []byte, _ error) {
	if len(stanzas) == 1 && stanzas[0].Type == "scrypt" {
		key, k.err = k.byPassphrase(stanzas)
		return key, k.err
	}
	for _, id := range k.identities {
		if key, k.err = id.Unwrap(stanzas); !errors.Is(k.err, age.ErrIncorrectIdentity) {
			return key, k.err
		}
	}
	k.err = errors.New("no identity opens it: give its custodian's with --identity")
	return nil, k.err
}

// unwrapTyped tries the text of a passphrase, and the bytes as typed, which age and releases up to
// 0.3.0 take.
func unwrapTyped(stanzas []*age.Stanza, typed []byte) ([]byte, error) {
	text, _ := passphrase.Text(typed) // nothing, if it is no text
	defer clear(text)
	for _, secret := range slices.CompactFunc([][]byte{text, typed}, hmac.Equal) {
		id, err := age.NewScryptIdentity(string(secret))
		if err != nil { // it is empty
			continue
		}
		id.SetMaxWorkFactor(maxWorkFactor)
		if key, err := id.Unwrap(stanzas); !errors.Is(err, age.ErrIncorrectIdentity) {
			return key, err
		}
	}
	return nil, age.ErrIncorrectIdentity
}

func (k *keyring) byPassphrase(stanzas []*age.Stanza) ([]byte, error) {
	for {
		typed, err := k.prompt.Ask("Passphrase of " + k.path + ": ")
		if err != nil {
			return nil, err
		}
		key, err := unwrapTyped(stanzas, typed)
		clear(typed)
		if !errors.Is(err, age.ErrIncorrectIdentity) {
			return key, err
		}
		if !k.prompt.Again("The passphrase is wrong.") {
			return nil, errors.New("the passphrase is wrong")
		}
	}
}

// parseRecipients takes a recipient, or the path of a file with one on each line. It also returns
// them as text, without comments. Its errors quote no key, which may be a private one.
func parseRecipients(value string) (all []age.Recipient, texts []string, err error) {
	text := value
	if !isRecipient(value) && !isPrivate(value) {
		b, err := readFile(value)
		if err != nil {
			return nil, nil, fmt.Errorf("want an age recipient, a public SSH key, a file with these, or the word %s: %w", byPassphrase, err)
		}
		text = strings.TrimPrefix(string(b), "\ufeff")
	}
	if isPrivate(text) {
		return nil, nil, errors.New("this is a private key, which only its custodian may see: give the public one (age-keygen -y)")
	}
	for line := range strings.Lines(text) {
		var r age.Recipient
		switch fields := strings.Fields(line); {
		case len(fields) == 0 || strings.HasPrefix(fields[0], "#"):
			continue
		case strings.HasPrefix(fields[0], "ssh-") && len(fields) > 1:
			line = fields[0] + " " + fields[1]
			r, err = agessh.ParseRecipient(line)
		case strings.HasPrefix(fields[0], "age1pq1"):
			line = strings.TrimSpace(line)
			r, err = age.ParseHybridRecipient(line)
		default:
			line = strings.TrimSpace(line)
			r, err = age.ParseX25519Recipient(line)
		}
		if err != nil {
			return nil, nil, fmt.Errorf("recipient %d is mistyped, or not of age-keygen, ssh-ed25519 or ssh-rsa; plugins are not supported", len(all)+1)
		}
		all, texts = append(all, r), append(texts, line)
	}
	if len(all) == 0 {
		return nil, nil, errors.New("the file names no recipient")
	}
	return all, texts, nil
}

func isRecipient(s string) bool {
	return strings.HasPrefix(s, "age1") && !strings.ContainsAny(s, "./") || strings.HasPrefix(s, "ssh-") && strings.Contains(s, " ")
}

func isPrivate(s string) bool {
	return strings.Contains(s, "AGE-SECRET-KEY-") || strings.Contains(s, "AGE-PLUGIN-") || strings.Contains(s, "PRIVATE KEY-----")
}

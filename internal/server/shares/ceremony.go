package shares

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"filippo.io/age"

	"github.com/trentkms/trent/cluster/durable"
	"github.com/trentkms/trent/hsm/recovery"
)

// The files of a ceremony beside its shares.
const (
	PublicFile = "recovery.pub"
	RecordFile = "record.txt"
)

const byPassphrase = "passphrase"

// Ceremony is the making of a recovery key in shares.
type Ceremony struct {
	threshold  int
	custodians []custodian
}

type custodian struct {
	name string
	// recipients is empty until a custodian without a key has typed a passphrase.
	recipients []age.Recipient
	texts      []string
}

// NewCeremony checks a plan. Each custodian is NAME=RECIPIENT, NAME=FILE or NAME=passphrase.
func NewCeremony(threshold int, custodians []string) (*Ceremony, error) {
	if err := allowed(); err != nil {
		return nil, err
	}
	c := &Ceremony{threshold: threshold}
	holder := map[string]string{}
	for i, spec := range custodians {
		name, value, _ := strings.Cut(spec, "=")
		if value == "" || !validName.MatchString(name) {
			return nil, fmt.Errorf("custodian %d is not NAME=RECIPIENT, with a name of up to 48 letters, digits, spaces and . _ @ ' -", i+1)
		}
		one := custodian{name: name}
		if value != byPassphrase {
			var err error
			if one.recipients, one.texts, err = parseRecipients(value); err != nil {
				return nil, fmt.Errorf("custodian %s: %w", name, err)
			}
		}
		for _, text := range one.texts {
			if other, taken := holder[text]; taken && other != name {
				return nil, fmt.Errorf("%s and %s have the same recipient, so one person would hold two shares", other, name)
			}
			holder[text] = name
		}
		c.custodians = append(c.custodians, one)
	}
	return c, checkCustodians(threshold, c.names())
}

func (c *Ceremony) names() (names []string) {
	for _, one := range c.custodians {
		names = append(names, one.name)
	}
	return names
}

var validName = regexp.MustCompile(`^[\pL\pN][\pL\pM\pN ._@'-]{0,47}$`)

func checkCustodians(threshold int, names []string) error {
	if len(names) < 2 || len(names) > MaxCustodians {
		return fmt.Errorf("a ceremony has 2 to %d custodians, not %d", MaxCustodians, len(names))
	}
	if threshold < 2 || threshold > len(names) {
		return fmt.Errorf("the threshold is %d; with %d custodians it is from 2 to %[2]d", threshold, len(names))
	}
	for i, name := range names {
		if !validName.MatchString(name) {
			return fmt.Errorf("custodian %d has no valid name", i+1)
		}
		if slices.ContainsFunc(names[:i], func(other string) bool { return strings.EqualFold(name, other) }) {
			return fmt.Errorf("custodian %s is named twice", name)
		}
	}
	return nil
}

// Record says what a ceremony has made. It holds no secret.
type Record struct {
	Name      string        `json:"name"`
	Time      time.Time     `json:"time"`
	Threshold int           `json:"threshold"`
	Shares    []RecordShare `json:"shares"`
	PublicKey string        `json:"publicKey"`
}

// RecordShare is a share in the record.
type RecordShare struct {
	Custodian string `json:"custodian"`
	// Recipients is empty if the custodian has typed a passphrase.
	Recipients []string `json:"recipients,omitempty"`
	Check      string   `json:"check"`
	File       string   `json:"file"`
	SHA256     string   `json:"sha256"`
}

// Hold asks for the passphrases, makes a key and writes its shares, its public half and the record
// into a new directory: all of them or nothing. No file holds the key or a share in the clear.
func (c *Ceremony) Hold(dir string, prompt Prompter) (*Record, error) {
	dir = filepath.Clean(dir)
	if err := durable.Absent(dir); err != nil {
		return nil, err
	}
	staged, err := os.MkdirTemp(filepath.Dir(dir), durable.Unfinished(filepath.Base(dir)))
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(staged) }()
	for i := range c.custodians {
		if one := &c.custodians[i]; len(one.texts) == 0 {
			r, err := askNew(one.name, prompt)
			if err != nil {
				return nil, fmt.Errorf("custodian %s: %w", one.name, err)
			}
			one.recipients = []age.Recipient{r}
		}
	}
	record, files, err := c.deal()
	if err != nil {
		return nil, err
	}
	for name, content := range files {
		if err := durable.Create(filepath.Join(staged, name), durable.Bytes(content)); err != nil {
			return nil, err
		}
	}
	return record, durable.Rename(staged, dir)
}

func askNew(name string, prompt Prompter) (age.Recipient, error) {
	text, err := AskNew(prompt, name+", choose a passphrase: ", name+", type it again: ")
	if err != nil {
		return nil, err
	}
	defer clear(text)
	return age.NewScryptRecipient(string(text))
}

// deal makes the key, and returns the files by name.
func (c *Ceremony) deal() (*Record, map[string][]byte, error) {
	key, err := recovery.Generate()
	if err != nil {
		return nil, nil, err
	}
	public, err := key.PublicPEM()
	if err != nil {
		return nil, nil, err
	}
	all, err := split(key, c.threshold, c.names())
	if err != nil {
		return nil, nil, err
	}
	r := &Record{Name: all[0].Set.KeyName(), Time: time.Now().UTC().Truncate(time.Second), Threshold: c.threshold, PublicKey: string(public)}
	files := map[string][]byte{PublicFile: public}
	for i, s := range all {
		defer s.Wipe()
		one := c.custodians[i]
		file, err := encrypt(s, one.recipients)
		if err = errors.Join(err, s.verify()); err != nil {
			return nil, nil, fmt.Errorf("the share of %s: %w", one.name, err)
		}
		name := fmt.Sprintf("share-%d-%s.age", s.Number, strings.NewReplacer(" ", "-", "'", "").Replace(one.name))
		files[name] = file
		r.Shares = append(r.Shares, RecordShare{one.name, one.texts, s.Check, name, fmt.Sprintf("%x", sha256.Sum256(file))})
	}
	files[RecordFile] = []byte(r.Text())
	// A key that does not come back must not be registered.
	if _, err := Combine(all[len(all)-c.threshold:]); err != nil {
		return nil, nil, err
	}
	return r, files, nil
}

// Text returns the record as a page to print and sign.
func (r *Record) Text() string {
	const signature = "________________________________________  date ______________"
	var b strings.Builder
	fmt.Fprintf(&b, "RECORD OF A KEY CEREMONY\n\nRecovery key  %s\nMade          %s\nShares        any %d of %d open it\n",
		r.Name, r.Time.Format(time.RFC3339), r.Threshold, len(r.Shares))
	for i, s := range r.Shares {
		to := []string{"a passphrase"}
		if len(s.Recipients) > 0 {
			to = s.Recipients
		}
		fmt.Fprintf(&b, "\nShare %d: %s\n  check value   %s\n  encrypted to  %s\n  file          %s\n  SHA-256       %s\n\n  received by   %s\n",
			i+1, s.Custodian, s.Check, strings.Join(to, "\n                "), s.File, s.SHA256, signature)
	}
	fmt.Fprintf(&b, "\nLed by          %s\n\nWitnessed by    %[1]s\n\n%s", signature, r.PublicKey)
	b.WriteString("\nThis record holds no secret. 'trent operator recovery-key verify-share' shows a\nshare's check value.\n")
	return b.String()
}

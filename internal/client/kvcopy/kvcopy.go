// Package kvcopy copies a KV mount of a running Vault into a keyring. Versions keep their numbers, nothing
// is overwritten, and a copy that has stopped can be repeated.
package kvcopy

import (
	"bytes"
	"context"
	"crypto/subtle"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/trentkms/trent/internal/base/terminal"
	"github.com/trentkms/trent/internal/client/awsclient"
	"github.com/trentkms/trent/internal/protocol/vault"
	"github.com/trentkms/trent/internal/service/secrets"
)

// Copy says from where to where. It counts what Run has done.
type Copy struct {
	HTTP                             *http.Client
	Address, Token, Namespace, Mount string

	To      *awsclient.Client
	Keyring string
	// AllowGaps are the paths of secrets that count as copied although the keyring has passed a
	// version's number without it.
	AllowGaps []string
	// Report gets a line for all that is not copied.
	Report io.Writer

	// Copied and There count versions, Refused counts secrets.
	Copied, There, Refused int
}

const (
	maxAnswer = 64 << 20
	maxPath   = 512
	// placeholder takes the number of a current version that is deleted, so that an older one does not become current.
	placeholder = `{"deleted_before_copy":true}`
)

var (
	errAbsent  = errors.New("no such path in Vault")
	errDiffers = errors.New("the keyring has the secret with other versions")
	errSkipped = errors.New("the keyring has passed the version's number without it")
)

type members = map[string]any

// get reads the data of an answer of Vault.
func (c *Copy) get(ctx context.Context, path, query string, data any) error {
	at := strings.TrimSuffix(c.Address, "/") + (&url.URL{Path: vault.Prefix + path, RawQuery: query}).String()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, at, nil)
	if err != nil {
		return err
	}
	r.Header.Set("X-Vault-Token", c.Token)
	if c.Namespace != "" {
		r.Header.Set("X-Vault-Namespace", c.Namespace)
	}
	resp, err := c.HTTP.Do(r)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }()
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer))
	defer clear(body)
	if err != nil {
		return err
	}
	answer := struct {
		Data   any
		Errors []string
	}{Data: data}
	switch unreadable := json.Unmarshal(body, &answer) != nil; {
	case resp.StatusCode == http.StatusNotFound && !unreadable && len(answer.Errors) == 0:
		return errAbsent
	case resp.StatusCode != http.StatusOK:
		return fmt.Errorf("reading %q from Vault: %s %.200q", path, resp.Status, answer.Errors)
	case unreadable:
		return fmt.Errorf("reading %q: the answer is not that of Vault's KV version 2", path)
	}
	return nil
}

// Run copies the mount. It goes on after a secret that is refused for what it is.
func (c *Copy) Run(ctx context.Context) error {
	var mount struct{ Options struct{ Version string } }
	if err := c.get(ctx, "sys/internal/ui/mounts/"+c.Mount, "", &mount); err != nil {
		return err
	}
	if mount.Options.Version != "2" {
		return fmt.Errorf("%q is no mount of KV version 2", c.Mount)
	}
	if err := c.To.KMS(ctx, "ListSecrets", members{"KeyId": c.Keyring, "Limit": 1}, nil); err != nil {
		return fmt.Errorf("%w; 'trent vault enrol USER --kv MOUNT' makes a mount", err)
	}
	return c.folder(ctx, "")
}

func (c *Copy) folder(ctx context.Context, prefix string) error {
	var list struct{ Keys []string }
	if err := c.get(ctx, c.Mount+"/metadata/"+prefix, "list=true", &list); err != nil && !errors.Is(err, errAbsent) {
		return err
	}
	for _, name := range list.Keys {
		path, next := prefix+name, c.secret
		if strings.HasSuffix(name, "/") {
			next = c.folder
		}
		if len(path) > maxPath {
			c.refuse(path, fmt.Errorf("a path has at most %d bytes", maxPath))
			continue
		}
		switch err := next(ctx, path); {
		case errors.Is(err, errDiffers), errors.Is(err, errAbsent), awsclient.IsCode(err, "ValidationException"):
			c.refuse(path, err)
		case err != nil:
			return err
		}
	}
	return nil
}

func (c *Copy) refuse(path string, err error) {
	c.Refused++
	c.say(path, err.Error())
}

func (c *Copy) say(path, text string) {
	_ = terminal.Say(c.Report, "%s: %s\n", path, text) // the caller's summary finds a failing output
}

// metadata is a secret's in Vault.
type metadata struct {
	Current     int64             `json:"current_version"`
	CASRequired bool              `json:"cas_required"`
	Custom      map[string]string `json:"custom_metadata"`
	Versions    map[int64]struct {
		Created time.Time `json:"created_time"`
	}
}

func (m *metadata) attributes() (all []members) {
	if m.CASRequired {
		all = append(all, members{"Name": vault.CASAttribute, "Type": secrets.Boolean, "Value": "true"})
	}
	for _, name := range slices.Sorted(maps.Keys(m.Custom)) {
		all = append(all, members{"Name": vault.CustomPrefix + name, "Value": m.Custom[name]})
	}
	return all
}

func (c *Copy) secret(ctx context.Context, path string) error {
	var m metadata
	if err := c.get(ctx, c.Mount+"/metadata/"+path, "", &m); err != nil {
		return err
	}
	if len(m.Versions) == 0 {
		c.say(path, "it has no version, and is left out")
	}
	var have struct {
		Secret struct{ CurrentVersion, EraseDate json.Number }
	}
	if err := c.To.KMS(ctx, "DescribeSecret", members{"KeyId": c.Keyring, "SecretId": path}, &have); err != nil && !awsclient.IsCode(err, "NotFoundException") {
		return err
	}
	var current int64
	if have.Secret.EraseDate == "" {
		current, _ = have.Secret.CurrentVersion.Int64() // 0 if there is no secret
	}
	complete := true
	for _, number := range slices.Sorted(maps.Keys(m.Versions)) {
		switch err := c.version(ctx, path, &m, number, &current); {
		case errors.Is(err, errSkipped):
			c.say(path, fmt.Sprintf("version %d is left out: it was deleted when it was copied, or is deleted in the keyring, "+
				"and a number is never used again. A copy into a new mount has it", number))
			if number == m.Current && number == current {
				c.say(path, "that is its current version, so it cannot be read here: write it again in Vault, and repeat the copy")
			}
			complete = false
		case err != nil:
			return err
		}
	}
	if !complete && !slices.Contains(c.AllowGaps, path) {
		c.refuse(path, errors.New("to do without what is left out, give this path to --allow-gaps"))
	}
	return nil
}

// version copies one version. current is the highest that the keyring has.
func (c *Copy) version(ctx context.Context, path string, m *metadata, number int64, current *int64) error {
	var read struct{ Data json.RawMessage }
	err := c.get(ctx, c.Mount+"/data/"+path, "version="+strconv.FormatInt(number, 10), &read)
	defer func() { clear(read.Data) }()
	deleted := errors.Is(err, errAbsent)
	if err != nil && !deleted {
		return err
	}
	var value []byte
	if !deleted {
		compact := bytes.NewBuffer(make([]byte, 0, len(read.Data)))
		_ = json.Compact(compact, read.Data) // it was parsed; Trent refuses an empty one
		value = compact.Bytes()
		defer clear(value)
	}
	ref := members{"KeyId": c.Keyring, "SecretId": path, "VersionNumber": number}
	if number <= *current {
		return c.compare(ctx, path, number, ref, value, deleted)
	}
	if deleted {
		c.sayDeleted(path, number)
		if number != m.Current {
			return nil
		}
		value = []byte(placeholder)
	}
	in, operation := maps.Clone(ref), "PutSecretValue"
	in["Value"], in["CreationDate"] = value, m.Versions[number].Created.Unix()
	if *current == 0 {
		operation = "CreateSecret"
		in["Type"], in["Attributes"] = secrets.TypeKeyValue, m.attributes()
	}
	if err := c.To.KMS(ctx, operation, in, nil); err != nil {
		return err
	}
	*current = number
	if deleted {
		return c.To.KMS(ctx, "DestroySecret", ref, nil)
	}
	c.Copied++
	return nil
}

// compare checks a version whose number the keyring has passed. Either side may have deleted or
// undeleted it since; only another value shows that the two secrets have parted.
func (c *Copy) compare(ctx context.Context, path string, number int64, ref members, value []byte, deleted bool) error {
	var got struct{ Value []byte }
	err := c.To.KMS(ctx, "GetSecretValue", ref, &got)
	defer clear(got.Value)
	gone := awsclient.IsCode(err, "NotFoundException")
	if subtle.ConstantTimeCompare(got.Value, []byte(placeholder)) == 1 { // a copy has stopped halfway
		gone, err = true, c.To.KMS(ctx, "DestroySecret", ref, nil)
	} else if gone {
		err = nil
	}
	switch {
	case err != nil:
		return err
	case gone && deleted:
		c.sayDeleted(path, number)
	case gone:
		return errSkipped
	case deleted:
		c.say(path, fmt.Sprintf("version %d is deleted in Vault, but can still be read in the keyring", number))
	case subtle.ConstantTimeCompare(got.Value, value) != 1:
		return fmt.Errorf("%w: version %d differs", errDiffers, number)
	default:
		c.There++
	}
	return nil
}

func (c *Copy) sayDeleted(path string, number int64) {
	c.say(path, fmt.Sprintf("version %d is deleted in Vault, and its value is left out", number))
}

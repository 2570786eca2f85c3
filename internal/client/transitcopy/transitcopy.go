// Package transitcopy moves the keys of a running Vault's transit mount into a region. Versions
// keep their numbers, nothing is overwritten, and a copy that has stopped can be repeated. Vault
// wraps each version for the region's HSM, so the package never has key material in the clear.
package transitcopy

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/trentkms/trent/internal/base/terminal"
	"github.com/trentkms/trent/internal/client/awsclient"
	"github.com/trentkms/trent/internal/protocol/enrolment"
	"github.com/trentkms/trent/internal/protocol/vault"
)

// Copy says from where to where. It counts what Run has done, or would do in a dry run.
type Copy struct {
	From  Vault
	Mount string
	// Keys are the names of the keys to copy, empty for all.
	Keys []string

	To      *awsclient.Client
	ToMount string
	// MakeExportable allows setting exportable in Vault, which cannot be undone.
	MakeExportable bool
	DryRun         bool
	// Report gets a line for each key, and for all that is not copied.
	Report io.Writer

	// Copied, There and Unchecked count versions, Refused counts keys.
	Copied, There, Unchecked, Refused int
	// Partial are the keys that were copied without their old versions or their ciphertexts.
	Partial []string
	// Unmovable are the refused keys of a kind that the region cannot take.
	Unmovable []string

	wrapping *wrapping
	// inKV says that ToMount is a mount of KV, or inside one.
	inKV bool
	// stoppedBy is the key after whose refusal nothing more is changed.
	stoppedBy string
	// done are the keys that were copied, as Vault showed them before.
	done []*key
}

type members = map[string]any

// refusal is a reason that concerns one key only.
type refusal string

func (r refusal) Error() string { return string(r) }

// unmovable is a refusal that no permission, setting or repetition ends.
type unmovable struct{ error }

func (u unmovable) Unwrap() error { return u.error }

// refusals are Trent's errors that concern one key.
var refusals = []string{
	"AccessDeniedException", "AlreadyExistsException", "DisabledException", "IncorrectKeyMaterialException", "InvalidCiphertextException",
	"KMSInvalidStateException", "LimitExceededException", "UnsupportedOperationException", "ValidationException",
}

func concernsOneKey(err error) bool {
	_, refused := errors.AsType[refusal](err)
	answer, answered := errors.AsType[*vaultError](err)
	return refused || answered && !answer.passing() || slices.ContainsFunc(refusals, func(code string) bool { return awsclient.IsCode(err, code) })
}

// Run copies the keys. It checks all of them before it changes the first, since Vault cannot undo
// making a key exportable. It goes on after a key that is refused for what it is, but changes
// nothing more once a permission is missing or a transfer has failed.
func (c *Copy) Run(ctx context.Context) error {
	c.inKV = c.targetIsInKV(ctx)
	if c.inKV && !strings.Contains(c.ToMount, "/") { // a mount inside may be older than that of KV
		return fmt.Errorf("%q is a mount of KV in Trent: choose another name", c.ToMount)
	}
	names, err := c.names(ctx)
	if err != nil {
		return err
	}
	defer c.removeWrapping(ctx)
	var plans []*plan
	for _, name := range names {
		if wrappingName.MatchString(name) {
			c.say(name, "skipped: it is the public wrapping key of a copy that runs or was killed. %s", c.removal(name))
			continue
		}
		p, err := c.check(ctx, name)
		if err == nil {
			plans = append(plans, p)
		} else if denied(err) {
			c.stoppedBy = cmp.Or(c.stoppedBy, name)
		}
		if err := c.settle(name, err); err != nil {
			return err
		}
	}
	for _, p := range plans {
		if err := c.settle(p.key.Name, c.carryOut(ctx, p)); err != nil {
			return err
		}
	}
	return c.findChanges(ctx, names)
}

// targetIsInKV looks for the mount's keyring. Only an alias that exists can be denied.
func (c *Copy) targetIsInKV(ctx context.Context) bool {
	first, _, _ := strings.Cut(c.ToMount, "/")
	keyring := vault.KeyringAlias(first)
	if keyring == "" {
		return false
	}
	err := c.kms(ctx, "DescribeKey", members{"KeyId": keyring}, nil)
	return err == nil || denied(err)
}

// settle reports an error that concerns only one key, and returns any other.
func (c *Copy) settle(name string, err error) error {
	switch {
	case concernsOneKey(err):
		c.Refused++
		c.say(name, "NOT COPIED: %v", err)
		if _, is := errors.AsType[unmovable](err); is {
			c.Unmovable = append(c.Unmovable, name)
		}
	case err != nil:
		return fmt.Errorf("key %q: %w", name, err)
	}
	return nil
}

// findChanges reports the keys and versions that Vault has got while the copy ran.
func (c *Copy) findChanges(ctx context.Context, before []string) error {
	for _, k := range c.done {
		now, err := c.read(ctx, k.Name)
		if err == nil && (now.Latest != k.Latest || now.oldest() < k.oldest()) {
			err = refusal(fmt.Sprintf("Vault has versions %d to %d by now: repeat the copy", now.oldest(), now.Latest))
		}
		if err := c.settle(k.Name, err); err != nil {
			return err
		}
	}
	names, err := c.names(ctx)
	for _, name := range names {
		if !slices.Contains(before, name) && !wrappingName.MatchString(name) {
			c.Refused++
			c.say(name, "NOT COPIED: it is new in Vault: repeat the copy")
		}
	}
	return err
}

func (c *Copy) names(ctx context.Context) ([]string, error) {
	if len(c.Keys) > 0 {
		return slices.Compact(slices.Sorted(slices.Values(c.Keys))), nil
	}
	var list struct{ Keys []string }
	err := c.From.call(ctx, http.MethodGet, c.Mount+"/keys?list=true", nil, &list)
	if answer, ok := errors.AsType[*vaultError](err); ok && answer.status == http.StatusNotFound && len(answer.errors) == 0 {
		return nil, fmt.Errorf("the mount %q has no keys", c.Mount)
	}
	return list.Keys, err
}

func (c *Copy) say(name, format string, args ...any) {
	_ = terminal.Say(c.Report, "%s: %s\n", name, fmt.Sprintf(format, args...)) // the caller's summary finds a failing output
}

func (c *Copy) kms(ctx context.Context, operation string, in members, out any) error {
	body, err := json.Marshal(in)
	if err != nil {
		return err
	}
	answer, err := c.To.JSON(ctx, "kms", "TrentService."+operation, body)
	if awsclient.IsCode(err, "UnknownOperationException") {
		return fmt.Errorf("%w: the node is older than 0.4.0", err)
	}
	if err != nil || out == nil {
		return err
	}
	return json.Unmarshal(answer, out)
}

func (c *Copy) keyPath(name string) string { return c.Mount + "/keys/" + name }

func (c *Copy) read(ctx context.Context, name string) (*key, error) {
	k := &key{}
	err := c.From.call(ctx, http.MethodGet, c.keyPath(name), nil, k)
	k.Name, k.alias = name, enrolment.TransitAlias(c.ToMount, name)
	return k, err
}

// plan is what has to be done for a key that has passed all checks.
type plan struct {
	key       *key
	there     map[int32]version
	missing   []members
	unchecked int
}

// check finds whatever can refuse a key, and changes nothing on either side.
func (c *Copy) check(ctx context.Context, name string) (*plan, error) {
	k, err := c.read(ctx, name)
	if err != nil {
		return nil, err
	}
	if k.alias == "" {
		return nil, refusal("Trent allows no key of this name in this mount: choose another mount")
	}
	if reason := k.obstacle(); reason != "" {
		return nil, unmovable{refusal(reason)}
	}
	p := &plan{key: k}
	p.there, err = c.versionsThere(ctx, k)
	if awsclient.IsCode(err, "UnsupportedOperationException") && strings.Contains(err.Error(), "HSM") { // or a node is too old
		return nil, unmovable{err}
	}
	if err != nil {
		return nil, err
	}
	if c.inKV && len(p.there) == 0 {
		return nil, refusal(fmt.Sprintf("%q is inside a mount of KV in Trent: choose another mount", c.ToMount))
	}
	p.missing, p.unchecked, err = c.compare(ctx, k, p.there)
	switch {
	case err != nil || len(p.missing) == 0:
		return p, err
	case !k.Exportable && !c.MakeExportable:
		return nil, refusal("it is not exportable. --make-exportable sets that in Vault, where it cannot be undone")
	}
	if err := c.getWrapping(ctx); err != nil {
		return nil, errors.New("making the wrapping key: " + err.Error()) // without its cause it stops the copy
	}
	return p, c.checkToken(ctx, p)
}

// carryOut copies the missing versions of a key, and reports the result.
func (c *Copy) carryOut(ctx context.Context, p *plan) error {
	k, name := p.key, p.key.Name
	if len(p.missing) > 0 {
		if c.stoppedBy != "" {
			return refusal(fmt.Sprintf("it is left unchanged because of %s: solve that first, or select other keys with --key", c.stoppedBy))
		}
		if _, err := c.versionsThere(ctx, k); err != nil { // earlier keys may have used up the quota
			return err
		}
		if err := c.move(ctx, k, p.missing); err != nil {
			c.stoppedBy = name
			return err
		}
	}
	if err := c.confirm(ctx, k); err != nil {
		return err
	}
	c.There += int(k.Latest-k.oldest()) + 1 - len(p.missing)
	c.Unchecked += p.unchecked
	c.say(name, "%s, versions %d to %d, %d of them new", k.Type, k.oldest(), k.Latest, len(p.missing))
	if p.unchecked > 0 {
		c.say(name, "versions below %d are not checked: min_encryption_version keeps Vault from using them", k.MinEncryption)
	}
	if len(p.there) > 0 && slices.Min(slices.Collect(maps.Keys(p.there))) < k.oldest() {
		c.say(name, "Trent still has versions below %d from an earlier copy, which Vault no longer allows", k.oldest())
	}
	for _, remark := range k.remarks() {
		c.say(name, "%s", remark)
	}
	if k.leavesVersions() || k.isRSA() {
		c.Partial = append(c.Partial, name)
	}
	c.done = append(c.done, k)
	return nil
}

// confirm wants Trent to have every version, with the same public key as Vault.
func (c *Copy) confirm(ctx context.Context, k *key) error {
	if c.DryRun {
		return nil
	}
	there, err := c.versionsThere(ctx, k)
	if err != nil {
		return err
	}
	for number := k.oldest(); number <= k.Latest; number++ {
		ours, has := there[number]
		if !has {
			return refusal(fmt.Sprintf("Trent has lost version %d meanwhile: repeat the copy", number))
		}
		if !bytes.Equal(ours.public, k.Keys[number].public) {
			return refusal(fmt.Sprintf("version %d has another public key than in Vault", number))
		}
	}
	return nil
}

// versionsThere asks whether Trent takes the key, and which versions it has.
func (c *Copy) versionsThere(ctx context.Context, k *key) (map[int32]version, error) {
	var out struct {
		Versions []struct {
			VersionNumber int32
			CreationDate  float64
			PublicKey     []byte
		}
	}
	if err := c.kms(ctx, "CheckTransitKey", k.request(nil), &out); err != nil {
		return nil, err
	}
	there := map[int32]version{}
	for _, v := range out.Versions {
		if v.VersionNumber > k.Latest {
			return nil, refusal(fmt.Sprintf("Trent has a version %d and Vault has none, so these are two different keys", v.VersionNumber))
		}
		there[v.VersionNumber] = version{int64(v.CreationDate), v.PublicKey}
	}
	return there, nil
}

// compare checks the versions that Trent has, so that none is added to another key of that name. It
// returns the checks of the missing ones, newest first: a signing key then never signs with an old
// version.
func (c *Copy) compare(ctx context.Context, k *key, there map[int32]version) (missing []members, unchecked int, err error) {
	for number := k.Latest; number >= k.oldest(); number-- {
		check, err := c.sample(ctx, k, number)
		if err != nil {
			return nil, 0, err
		}
		theirs := k.Keys[number]
		if check["Sample"] == nil && theirs.public == nil {
			unchecked++
		}
		switch ours, has := there[number]; {
		case !has:
			missing = append(missing, check)
		case check["Sample"] != nil:
			err = c.kms(ctx, "CheckTransitKey", k.request(check), nil)
		case !bytes.Equal(ours.public, theirs.public) || theirs.created > 0 && ours.created != theirs.created:
			err = refusal(fmt.Sprintf("version %d differs from Vault's in its date or public key", number))
		}
		if err != nil {
			return nil, 0, err
		}
	}
	return missing, unchecked, nil
}

// move has Vault wrap versions for Trent's HSM, which stores each only if it passes its check.
func (c *Copy) move(ctx context.Context, k *key, checks []members) error {
	if c.DryRun {
		if !k.Exportable {
			c.say(k.Name, "would be made exportable in Vault, for good")
		}
		c.Copied += len(checks)
		return nil
	}
	if err := c.importWrapping(ctx); err != nil {
		return errors.New("importing the wrapping key: " + err.Error()) // without its cause it stops the copy
	}
	if !k.Exportable {
		if err := c.From.call(ctx, http.MethodPost, c.keyPath(k.Name)+"/config", members{"exportable": true}, nil); err != nil {
			return err
		}
		c.say(k.Name, "made exportable in Vault, for good")
	}
	for _, in := range checks {
		number := in["VersionNumber"].(int32)
		var wrapped struct{ Keys map[int32][]byte }
		path := c.exportPath(k, in) + "?hash=" + c.wrapping.hash()
		if err := c.From.call(ctx, http.MethodGet, path, nil, &wrapped); err != nil {
			return err
		}
		in["ImportToken"], in["EncryptedKeyMaterial"] = c.wrapping.ImportToken, wrapped.Keys[number]
		if created := k.Keys[number].created; created > 0 {
			in["CreationDate"] = created
		}
		if err := c.kms(ctx, "ImportTransitVersion", k.request(in), nil); err != nil {
			return fmt.Errorf("version %d: %w", number, err)
		}
		c.Copied++
	}
	return nil
}

package vault

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/shape"
)

// A setting is a parameter of a transit key. A request is accepted only if the key then reads with
// every value that the request gives: see checkSettings.
type setting struct {
	name string
	// zero has the setting's type. Except in config, that value asks for nothing.
	zero any
	// of has the requests that take the setting.
	of occasion
	// read returns the value of a key, nil if the key has no such setting.
	read func(k *fsm.Key) any
	// fixed says why the setting cannot be chosen. Without it, the value is kept in a tag.
	fixed string
	// enforce refuses a use that the value forbids. Every tag has it, but that of the type.
	enforce func(k *fsm.Key, u use) error
}

// occasion is a set of requests that take settings.
type occasion uint8

const (
	creating occasion = 1 << iota
	upserting
	configuring
)

// use is what a request does with a key.
type use struct {
	deletes bool
	// version is the one that encrypts or signs, 0 for none.
	version int64
	// lacksContext says that a ciphertext is made without a context.
	lacksContext bool
}

const (
	tagPrefix = "vault:"

	typeSetting       = "type"
	derivedSetting    = "derived"
	deletionSetting   = "deletion_allowed"
	encryptionSetting = "min_encryption_version"
	decryptionSetting = "min_decryption_version"
)

var settings = []setting{
	{name: typeSetting, zero: "", of: creating | upserting, read: func(k *fsm.Key) any { return typeOf(k) }},
	{name: derivedSetting, zero: false, of: creating, read: func(k *fsm.Key) any { return tagged(k, derivedSetting) }, enforce: needContext},
	{name: deletionSetting, zero: false, of: configuring, read: func(k *fsm.Key) any { return tagged(k, deletionSetting) }, enforce: needConsent},
	{name: encryptionSetting, zero: int64(0), of: configuring, read: func(k *fsm.Key) any { return oldestToEncrypt(k) }, enforce: needVersion},
	{name: decryptionSetting, zero: int64(0), of: configuring, read: oldest, fixed: "KMS's Decrypt would still open older versions"},
	{name: "key_size", zero: int64(0), of: creating, read: keySize, fixed: "it is 32, and only for the type hmac"},
	{name: "convergent_encryption", zero: false, of: creating | upserting, read: convergent, fixed: "every ciphertext has a random nonce"},
	{name: "exportable", zero: false, of: creating | configuring, read: always(false), fixed: neverLeaves},
	{name: "allow_plaintext_backup", zero: false, of: creating | configuring, read: always(false), fixed: neverLeaves},
	{
		name: "auto_rotate_period", zero: time.Duration(0), of: creating | configuring, read: rotationPeriod,
		fixed: "use KMS's EnableKeyRotation and DisableKeyRotation",
	},
}

func always(value any) func(*fsm.Key) any { return func(*fsm.Key) any { return value } }

// tagOf returns the tag of a setting, "" if the key has none.
func tagOf(k *fsm.Key, name string) string {
	for _, t := range k.Tags {
		if t.Key == tagPrefix+name {
			return t.Value
		}
	}
	return ""
}

func tagged(k *fsm.Key, name string) bool { return tagOf(k, name) == "true" }

func oldestToEncrypt(k *fsm.Key) int64 {
	n, _ := strconv.ParseInt(tagOf(k, encryptionSetting), 10, 64) // 0 without the tag
	return n
}

func keySize(k *fsm.Key) any {
	if k.Spec != string(shape.KeySpecHMAC256) {
		return nil
	}
	return int64(32)
}

func convergent(k *fsm.Key) any {
	if !tagged(k, derivedSetting) {
		return nil
	}
	return false
}

// rotationPeriod is in seconds, 0 without automatic rotation.
func rotationPeriod(k *fsm.Key) any {
	if r := k.Rotation; r != nil && r.Enabled {
		return int64(r.PeriodDays) * 24 * 60 * 60
	}
	return int64(0)
}

var errNoContext = invalid("missing 'context' for key derivation; the key was created as derived")

func needContext(k *fsm.Key, u use) error {
	if u.lacksContext && tagged(k, derivedSetting) {
		return errNoContext
	}
	return nil
}

func needConsent(k *fsm.Key, u use) error {
	switch {
	case !u.deletes || tagged(k, deletionSetting):
		return nil
	case k.Ending():
		return invalid("deletion is not allowed for this key; KMS has scheduled it, and KMS's DeleteAlias frees the name")
	}
	return invalid("deletion is not allowed for this key")
}

func needVersion(k *fsm.Key, u use) error {
	if oldest := oldestToEncrypt(k); u.version != 0 && u.version < oldest {
		return invalid("requested version is less than the minimum encryption key version, %d", oldest)
	}
	return nil
}

// checkUse enforces all settings.
func checkUse(k *fsm.Key, u use) (err error) {
	for _, s := range settings {
		if s.enforce != nil {
			err = cmp.Or(err, s.enforce(k, u))
		}
	}
	return err
}

// choices are the values that a request gives to settings, by name.
type choices map[string]any

func (x *exchange) choices(o occasion) choices {
	all := choices{}
	for _, s := range settings {
		if s.of&o == 0 {
			continue
		}
		if given := x.params.raw(s.name); given != nil && (o == configuring || !empty(given)) {
			all[s.name] = x.params.like(s.name, s.zero)
		}
	}
	if all[decryptionSetting] == int64(0) { // libraries send it unasked, and versions begin at 1
		delete(all, decryptionSetting)
	}
	return all
}

// tags returns the tags that keep the choices.
func (c choices) tags() (tags []region.Tag) {
	for _, s := range settings {
		if value, given := c[s.name]; given && s.fixed == "" {
			tags = append(tags, region.Tag{TagKey: tagPrefix + s.name, TagValue: fmt.Sprint(value)})
		}
	}
	return tags
}

// appliedTo returns a key as it is once it has the tags of the choices.
func (c choices) appliedTo(k fsm.Key) *fsm.Key {
	k.Tags = slices.Clone(k.Tags)
	for _, t := range c.tags() {
		k.Tags = slices.DeleteFunc(k.Tags, func(old fsm.Tag) bool { return old.Key == t.TagKey })
		k.Tags = append(k.Tags, fsm.Tag{Key: t.TagKey, Value: t.TagValue})
	}
	return &k
}

// checkSettings refuses the choices unless the key reads with every one of them.
func checkSettings(k *fsm.Key, c choices) error {
	for _, s := range settings {
		switch value, given := c[s.name]; {
		case !given || value == s.read(k):
		case s.fixed != "":
			return invalid("%s=%v is not supported: %s", s.name, value, s.fixed)
		case s.name == typeSetting:
			return exists("the key exists with the type %s", typeOf(k))
		default:
			return exists("the key exists and is not %s: the tag %s=%v makes it so", s.name, tagPrefix+s.name, value)
		}
	}
	return nil
}

package secrets

import (
	"encoding/hex"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region/envelope"
	"github.com/trentkms/trent/region/fault"
)

// MaxValue is the longest value, in bytes.
const MaxValue = envelope.MaxValue

const (
	maxRandom = 1024
	// maxCommit leaves room in a command for its read set and audit record.
	maxCommit = 320 << 10
)

// Types of secrets. All but the last are KMIP's object types.
const (
	TypeSymmetricKey = "SymmetricKey"
	TypeSecretData   = "SecretData"
	TypePublicKey    = "PublicKey"
	TypePrivateKey   = "PrivateKey"
	TypeCertificate  = "Certificate"
	TypeOpaqueObject = "OpaqueObject"
	TypeTemplate     = "Template" // attributes in KMIP's TTLV
	TypeKeyValue     = "KeyValue" // a JSON object
)

var (
	// laterTypes came with the release of fsm.LevelGuards. A node of an earlier one would serve them
	// as secret data, and could neither change nor destroy them.
	laterTypes = []string{TypeCertificate, TypeOpaqueObject, TypeTemplate}
	types      = append([]string{TypeSymmetricKey, TypeSecretData, TypePublicKey, TypePrivateKey, TypeKeyValue}, laterTypes...)
)

// AwaitsUpgrade reports whether some node of the region does not know a type yet.
func AwaitsUpgrade(st *fsm.State, secretType string) bool {
	return slices.Contains(laterTypes, secretType) && st.FeatureLevel() < fsm.LevelGuards
}

// Types returns all types of secrets.
func Types() []string { return slices.Clone(types) }

// Types of attributes. Each value has one text, so equal values are equal attributes.
const (
	Text        = "Text"
	Boolean     = "Boolean"     // true or false
	Integer     = "Integer"     // decimal, 32 bits
	LongInteger = "LongInteger" // decimal, 64 bits
	Enumeration = "Enumeration" // decimal, 32 bits without sign
	Interval    = "Interval"    // seconds, as Enumeration
	DateTime    = "DateTime"    // seconds since 1970, as LongInteger
	Bytes       = "Bytes"       // lower-case hexadecimal
	BigInteger  = "BigInteger"  // two's complement, as Bytes
	Structure   = "Structure"   // its members in KMIP's TTLV, as Bytes
)

func canonical(a *fsm.SecretAttribute) bool {
	between := func(least, most int64) bool {
		n, err := strconv.ParseInt(a.Value, 10, 64)
		return err == nil && n >= least && n <= most && strconv.FormatInt(n, 10) == a.Value
	}
	switch a.Type {
	case Text:
		return utf8.ValidString(a.Value)
	case Boolean:
		return a.Value == "true" || a.Value == "false"
	case Integer:
		return between(-1<<31, 1<<31-1)
	case LongInteger, DateTime:
		return between(-1<<63, 1<<63-1)
	case Enumeration, Interval:
		return between(0, 1<<32-1)
	case Bytes, BigInteger, Structure:
		b, err := hex.DecodeString(a.Value)
		return err == nil && hex.EncodeToString(b) == a.Value
	}
	return false
}

func invalid(format string, args ...any) error {
	return fault.New(fault.ValidationException, format, args...)
}

func checkText(what, s string) error {
	if s == "" || len(s) > fsm.MaxSecretID || !utf8.ValidString(s) || strings.ContainsFunc(s, unicode.IsControl) {
		return invalid("%s has 1 to %d bytes of UTF-8, without control characters.", what, fsm.MaxSecretID)
	}
	return nil
}

func checkSecret(s *fsm.Secret) error {
	switch {
	case !slices.Contains(types, s.Type):
		return invalid("The type of a secret is one of %s.", strings.Join(types, ", "))
	case s.CreatedAt < 0 || s.Current > fsm.MaxVersionNumber:
		return invalid("A date is before 1970, or a version number above %d.", fsm.MaxVersionNumber)
	case len(s.Names) > fsm.MaxSecretNames || len(s.Attributes) > fsm.MaxSecretAttributes || attributeBytes(s) > fsm.MaxSecretAttributeBytes:
		return fault.New(fault.LimitExceededException, "A secret has at most %d names, and %d attributes of %d KiB together.",
			fsm.MaxSecretNames, fsm.MaxSecretAttributes, fsm.MaxSecretAttributeBytes>>10)
	}
	for i, name := range s.Names {
		if err := checkText("A name", name); err != nil {
			return err
		}
		if slices.Contains(s.Names[:i], name) {
			return invalid("The name %q is given twice.", name)
		}
	}
	for i := range s.Attributes {
		a := &s.Attributes[i]
		if err := checkText("The name of an attribute", a.Name); err != nil {
			return err
		}
		if !canonical(a) {
			return invalid("The attribute %q is no value of the type %.64q, or there is no such type.", a.Name, a.Type)
		}
	}
	return checkText("The ID of a secret", s.ID)
}

func checkVersions(old *fsm.Secret, c *Change) error {
	if len(c.Add) > fsm.MaxVersionChanges || len(c.Marks) > fsm.MaxVersionChanges {
		return fault.New(fault.LimitExceededException, "One request changes at most %d versions.", fsm.MaxVersionChanges)
	}
	if old.Stored+int64(len(c.Add)) > fsm.MaxSecretVersions {
		return fault.New(fault.LimitExceededException,
			"A secret has at most %d versions. Destroyed ones count until they are erased.", fsm.MaxSecretVersions)
	}
	for _, v := range c.Add {
		if v.Value.Len() == 0 || v.Value.Len() > MaxValue {
			return invalid("The value of a secret has 1 to %d bytes.", MaxValue)
		}
		if min(v.Number, v.CreatedAt, v.DeletedAt) < 0 {
			return invalid("A date is before 1970, or a version number negative.")
		}
	}
	return nil
}

func attributeBytes(s *fsm.Secret) (n int) {
	for _, a := range s.Attributes {
		n += len(a.Name) + len(a.Value)
	}
	return n
}

// changeSize is at least what a change takes of a command.
func changeSize(c *fsm.SecretChange) int {
	n := (2+len(c.Secret.Names))*fsm.MaxSecretID + attributeBytes(&c.Secret) + 32*(len(c.Secret.Attributes)+len(c.Marks))
	for i := range c.Add {
		n += 48 + len(c.Add[i].Ciphertext)
	}
	return n
}

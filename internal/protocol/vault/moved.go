package vault

import (
	"cmp"
	"iter"
	"strconv"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/envelope"
	"github.com/trentkms/trent/region/shape"
)

// The numbers of versions, and the ciphertexts that Vault has made with a key before it was moved.

// KeySpec returns the spec of a type of transit key, "" if Trent has no such keys.
func KeySpec(keyType string) shape.KeySpec { return keyTypes[keyType].spec }

// MovedTags returns the tags that give a moved key the settings it has in Vault.
func MovedTags(keyType string, derived, deletionAllowed bool, minEncryption int64) []region.Tag {
	chosen := choices{}
	if keyTypes[keyType] == symmetric {
		chosen[typeSetting] = keyType
	}
	if derived {
		chosen[derivedSetting] = true
	}
	if deletionAllowed {
		chosen[deletionSetting] = true
	}
	if minEncryption > 0 {
		chosen[encryptionSetting] = minEncryption
	}
	return chosen.tags()
}

// numberTag says which of Vault's versions a key pair or HMAC key is that was imported by KMS's
// API.
const numberTag = "version"

// givenNumber is the value of numberTag, 0 for a key that has none or needs none.
func givenNumber(k *fsm.Key) int64 {
	if k.Origin != string(shape.OriginExternal) || k.Spec == string(shape.KeySpecSymmetricDefault) {
		return 0
	}
	n, _ := strconv.ParseUint(tagOf(k, numberTag), 10, 30)
	return int64(n) //nolint:gosec // it has 30 bits
}

// unnumbered reports whether a key was imported by KMS's API, and may be any version of Vault's.
func unnumbered(k *fsm.Key) bool {
	return k.Origin == string(shape.OriginExternal) && !wasMoved(k) && givenNumber(k) == 0
}

// numbered yields a key's materials with their versions. Moved ones have Vault's numbers, and the
// others follow them. So these shift if later versions are moved, which does no harm: Trent's
// ciphertexts name their material themselves.
func numbered(k *fsm.Key) iter.Seq2[int64, *fsm.Material] {
	return func(yield func(int64, *fsm.Material) bool) {
		last, _ := k.LastMoved()
		own := max(int64(last), givenNumber(k)-1)
		for i := range k.Materials {
			moved, _ := k.Materials[i].Moved()
			if moved == 0 {
				own++
			}
			if !yield(cmp.Or(int64(moved), own), &k.Materials[i]) {
				return
			}
		}
	}
}

// latest is the version that encrypts or signs.
func latest(k *fsm.Key) int64 {
	for number, m := range numbered(k) {
		if m.State == fsm.MaterialCurrent {
			return number
		}
	}
	return 1
}

// oldest is the lowest version of a key, which Vault calls min_decryption_version.
func oldest(k *fsm.Key) any {
	lowest := int64(0)
	for i := range k.Materials {
		if n, _ := k.Materials[i].Moved(); n > 0 && (lowest == 0 || int64(n) < lowest) {
			lowest = int64(n)
		}
	}
	return max(lowest, 1)
}

func wasMoved(k *fsm.Key) bool {
	last, _ := k.LastMoved()
	return last > 0
}

// checkMoved refuses a version that a moved key lacks. The texts begin like Vault's.
func checkMoved(what string, k *fsm.Key, version int32) error {
	switch last, _ := k.LastMoved(); {
	case k.MovedVersion(version) != nil:
		return nil
	case version > last:
		return invalid("invalid %s: version is too new: it is damaged, or Vault has rotated the key since 'trent vault copy' ran", what)
	}
	return invalid("ciphertext or signature version is disallowed by policy (too old): version %d was not moved from Vault", version)
}

// bind gives a ciphertext of Vault what it opens only with, and returns that for policies. Vault
// has ignored the context unless the key is derived, so no policy may rely on it then.
func (x *exchange) bind(k *fsm.Key, c *region.MovedCiphertext) shape.EncryptionContext {
	b := x.binding()
	if !region.MovedDerived(k) {
		b.context = nil
	}
	c.Context, c.AssociatedData = b.context, b.associatedData
	return b.encryptionContext(false)
}

func checkOpening(k *fsm.Key, c *region.MovedCiphertext) error {
	if region.MovedDerived(k) && len(c.Context) == 0 {
		return errNoContext
	}
	return checkMoved("ciphertext", k, c.Version)
}

func (x *exchange) decryptMoved(alias string, k *fsm.Key, c *region.MovedCiphertext) plan {
	in := &region.DecryptInput{KeyID: shape.Some(alias), EncryptionContext: x.bind(k, c), EncryptionAlgorithm: shape.EncryptionAlgorithmSymmetricDefault}
	p := x.kms("Decrypt", in.WithMoved(c), func(out any) (any, error) {
		return object{"plaintext": out.(*region.DecryptOutput).Plaintext.Bytes()}, nil
	})
	p.check = checkOpening(k, c)
	return p
}

// rewrapMoved turns a ciphertext of Vault into one of Trent.
func (x *exchange) rewrapMoved(alias string, k *fsm.Key, c *region.MovedCiphertext) plan {
	var made ciphertext
	const nonceAndTag = 12 + 16
	size := len(c.Sealed) - nonceAndTag
	long := size <= 0 || size > envelope.MaxPlaintext
	if long {
		c.Convert = func(plaintext []byte) (key []byte, err error) {
			key = x.keep(newDataKey())
			made.body, err = sealBody(key, plaintext)
			return key, err
		}
	}
	in := &region.ReEncryptInput{
		SourceKeyID: shape.Some(alias), SourceEncryptionContext: x.bind(k, c), SourceEncryptionAlgorithm: shape.EncryptionAlgorithmSymmetricDefault,
		DestinationKeyID: alias, DestinationEncryptionContext: x.binding().encryptionContext(long),
		DestinationEncryptionAlgorithm: shape.EncryptionAlgorithmSymmetricDefault,
	}
	p := x.kms("ReEncrypt", in.WithMoved(c), func(out any) (any, error) {
		made.blob = out.(*region.ReEncryptOutput).CiphertextBlob
		return object{"ciphertext": made.text(latest(k)), "key_version": latest(k)}, nil
	})
	p.check = cmp.Or(x.checkVersion(k), checkOpening(k, c))
	return p
}

package vault

import (
	"cmp"
	"context"
	"encoding/hex"
	"strings"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/base/effect"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/shape"
)

// transitRoutes are those below the transit mount, by verb and kind, but for keyRoutes.
var transitRoutes = map[string]route{
	"list keys":     {event: "ListAliases", effects: effect.ReadsMetadata, prepare: listKeys},
	"write random":  {event: "GenerateRandom", effects: effect.UsesKey, prepare: random},
	"write datakey": {event: "GenerateDataKey", effects: effect.UsesKey | effect.ReleasesPlaintext, prepare: dataKey},
	"write sign":    {event: "Sign", effects: effect.UsesKey, prepare: batched(sign), missing: "signing key not found"},
	"write verify":  {event: "Verify", effects: effect.UsesKey, prepare: batched(verify), verifies: true, missing: "signature verification key not found"},
	"write hmac":    {event: "GenerateMac", effects: effect.UsesKey, prepare: batched(generateMAC)},
	"write encrypt": {event: "Encrypt", effects: effect.UsesKey, prepare: upsert, strict: true},
	"write decrypt": {event: "Decrypt", effects: effect.UsesKey | effect.ReleasesPlaintext, prepare: batched(decrypt), strict: true},
	"write rewrap":  {event: "ReEncrypt", effects: effect.UsesKey, prepare: batched(rewrap)},
}

// transitRoute reads a path below the transit mount: KIND/NAME/OPTION, with a few exceptions.
func transitRoute(verb, path string) route {
	kind, rest, _ := strings.Cut(path, "/")
	name, option, _ := strings.Cut(rest, "/")
	found := transitRoutes[verb+" "+kind]
	switch {
	case kind == "random":
		name, option = "", rest
	case kind == "datakey" && (name == "plaintext" || name == "wrapped"):
		name, option = option, name
	case kind == "export", kind == "backup", kind == "byok-export":
		found = route{event: "Unsupported", prepare: func(*exchange) (plan, error) { return plan{}, invalid(neverLeaves) }}
	case kind == "keys" && (verb != "list" || rest != ""):
		found = keyRoutes[verb+" "+option]
	case kind == "sign", kind == "verify", kind == "hmac": // the option is the hash
	case kind == "datakey", option != "":
		found = route{}
	}
	found.name, found.option = name, option
	return found
}

const neverLeaves = "a key never leaves the HSM"

// find returns the alias of the path's key, and the key if there is one.
func (x *exchange) find() (alias string, k *fsm.Key, err error) {
	alias, err = x.keyAlias()
	if err != nil {
		return "", nil, err
	}
	c := &x.r.Call
	if a := c.State.Alias(c.Caller.Account, alias); a != nil {
		k = c.State.Key(a.Account, a.KeyID)
	}
	return alias, k, nil
}

// key is find for a key that has to exist.
func (x *exchange) key() (alias string, k *fsm.Key, err error) {
	if alias, k, err = x.find(); err == nil && k == nil {
		err = fault.New(fault.NotFoundException, "%s", cmp.Or(x.route.missing, "encryption key not found"))
	}
	return alias, k, err
}

// checkVersion refuses to use another version than the latest.
func (x *exchange) checkVersion(k *fsm.Key) error {
	if n, _ := x.params.number("key_version"); n != 0 && n != latest(k) {
		return invalid("key_version is %d, but only the latest version, %d, can be chosen", n, latest(k))
	}
	return checkUse(k, use{version: latest(k)})
}

// checkSealing refuses to make a ciphertext with an old version, or without the context of a derived key.
func (x *exchange) checkSealing(k *fsm.Key, b binding) error {
	x.refuseNonce()
	return cmp.Or(x.checkVersion(k), checkUse(k, use{lacksContext: len(b.context) == 0}))
}

func (x *exchange) refuseNonce() {
	x.params.refuse("nonce", "a provided nonce is not allowed, since every ciphertext has a random one")
}

func (x *exchange) binding() binding {
	return binding{x.params.bytes("context"), x.params.bytes("associated_data")}
}

func (x *exchange) plaintext() []byte {
	b := x.params.bytes("plaintext")
	if b == nil {
		x.params.fail(invalid("missing plaintext to encrypt"))
	}
	return b
}

// upsert encrypts, and first makes the key if its name is free.
func upsert(x *exchange) (plan, error) {
	_, k, err := x.find()
	if err != nil {
		return plan{}, err
	}
	if k != nil {
		return batched(encrypt)(x)
	}
	chosen := x.choices(upserting)
	if kind, err := chosen.keyType(); err != nil || kind != symmetric {
		return plan{}, invalid("encrypting creates only symmetric keys")
	}
	item := x.route
	item.prepare = encrypt
	var p plan
	var derived bool // as in Vault, if the first use has a context
	if x.params.raw("batch_input") != nil {
		var b *batch
		b, err = x.readBatch(item)
		if err != nil {
			return plan{}, err
		}
		p.do = b.run
		derived = b.allHaveContext()
	} else {
		values := x.params.values
		_ = x.plaintext() // no key is made for a request that is malformed
		x.refuseNonce()
		x.params.fail(x.checkVersion(&fsm.Key{})) // a new key has version 1
		p.do = func(ctx context.Context, _ any) (any, error) { return x.part(ctx, item, values) }
		derived = len(x.binding().context) > 0
	}
	if derived {
		chosen[derivedSetting] = true
	}
	create := route{event: "CreateKey", effects: effect.AddsMaterial, name: item.name, prepare: ensureKey(chosen)}
	return plan{parts: true, do: func(ctx context.Context, _ any) (any, error) {
		if _, err := x.part(ctx, create, nil); err != nil {
			return nil, err
		}
		return p.do(ctx, nil)
	}}, nil
}

func encrypt(x *exchange) (plan, error) {
	alias, k, err := x.key()
	if err != nil {
		return plan{}, err
	}
	x.params.raw("type") // only for a key that does not exist
	plaintext, b := x.plaintext(), x.binding()
	direct := plaintext
	if !fitsKMS(plaintext) {
		direct = x.keep(newDataKey())
	}
	p := x.kms("Encrypt", &region.EncryptInput{
		KeyID: alias, Plaintext: shape.NewSecret(direct), EncryptionContext: b.encryptionContext(!fitsKMS(plaintext)),
		EncryptionAlgorithm: shape.EncryptionAlgorithmSymmetricDefault,
	}, func(out any) (_ any, err error) {
		c := ciphertext{blob: out.(*region.EncryptOutput).CiphertextBlob}
		if !fitsKMS(plaintext) {
			c.body, err = sealBody(direct, plaintext)
		}
		return object{"ciphertext": c.text(latest(k)), "key_version": latest(k)}, err
	})
	p.check = x.checkSealing(k, b)
	return p, nil
}

func decrypt(x *exchange) (plan, error) {
	alias, k, err := x.key()
	if err != nil {
		return plan{}, err
	}
	c, moved, err := parseCiphertext(k, x.params.text("ciphertext"))
	if err != nil {
		return plan{}, err
	}
	if moved != nil {
		return x.decryptMoved(alias, k, moved), nil
	}
	b := x.binding()
	p := x.kms("Decrypt", &region.DecryptInput{
		KeyID: shape.Some(alias), CiphertextBlob: c.blob, EncryptionContext: b.encryptionContext(c.body != nil),
		EncryptionAlgorithm: shape.EncryptionAlgorithmSymmetricDefault,
	}, func(out any) (_ any, err error) {
		plaintext := out.(*region.DecryptOutput).Plaintext.Bytes()
		if c.body != nil {
			plaintext, err = openBody(plaintext, c.body)
		}
		return object{"plaintext": x.keep(plaintext)}, err
	})
	return opening(p, k, b), nil
}

// opening blames a missing context if a ciphertext of a derived key does not open. The ciphertext
// is tried first, since it may be older than the key's tag.
func opening(p plan, k *fsm.Key, b binding) plan {
	if err := needContext(k, use{lacksContext: len(b.context) == 0}); err != nil {
		p.kms = inconclusive{p.kms, err}
	}
	return p
}

// rewrap moves only the blob to the latest version, so the node never has a long plaintext.
func rewrap(x *exchange) (plan, error) {
	alias, k, err := x.key()
	if err != nil {
		return plan{}, err
	}
	c, moved, err := parseCiphertext(k, x.params.text("ciphertext"))
	if err != nil {
		return plan{}, err
	}
	x.refuseNonce()
	if moved != nil {
		return x.rewrapMoved(alias, k, moved), nil
	}
	b := x.binding()
	ec := b.encryptionContext(c.body != nil)
	p := x.kms("ReEncrypt", &region.ReEncryptInput{
		CiphertextBlob: c.blob, SourceKeyID: shape.Some(alias), DestinationKeyID: alias,
		SourceEncryptionContext: ec, SourceEncryptionAlgorithm: shape.EncryptionAlgorithmSymmetricDefault,
		DestinationEncryptionContext: ec, DestinationEncryptionAlgorithm: shape.EncryptionAlgorithmSymmetricDefault,
	}, func(out any) (any, error) {
		c.blob = out.(*region.ReEncryptOutput).CiphertextBlob
		return object{"ciphertext": c.text(latest(k)), "key_version": latest(k)}, nil
	})
	p.check = x.checkVersion(k)
	return opening(p, k, b), nil
}

func dataKey(x *exchange) (p plan, err error) {
	alias, k, err := x.key()
	if err != nil {
		return p, err
	}
	bits, _ := x.params.number("bits")
	size, known := map[int64]int32{0: 32, 128: 16, 256: 32, 512: 64}[bits]
	if !known {
		return p, invalid("invalid bit length: it is 128, 256 or 512")
	}
	b := x.binding()
	answer := func(blob []byte) object {
		return object{"ciphertext": ciphertext{blob: blob}.text(latest(k)), "key_version": latest(k)}
	}
	if x.route.option == "wrapped" {
		p = x.kms("GenerateDataKeyWithoutPlaintext", &region.GenerateDataKeyWithoutPlaintextInput{
			KeyID: alias, NumberOfBytes: shape.Some(size), EncryptionContext: b.encryptionContext(false),
		}, func(out any) (any, error) {
			return answer(out.(*region.GenerateDataKeyWithoutPlaintextOutput).CiphertextBlob), nil
		})
	} else {
		p = x.kms("GenerateDataKey", &region.GenerateDataKeyInput{
			KeyID: alias, NumberOfBytes: shape.Some(size), EncryptionContext: b.encryptionContext(false),
		}, func(out any) (any, error) {
			made := out.(*region.GenerateDataKeyOutput)
			data := answer(made.CiphertextBlob)
			data["plaintext"] = made.Plaintext.Bytes()
			return data, nil
		})
	}
	p.check = x.checkSealing(k, b)
	return p, nil
}

// maxRandom is the bound of KMS's GenerateRandom.
const maxRandom = 1024

// random serves random, random/BYTES, random/SOURCE and random/SOURCE/BYTES. Every source is the HSM.
func random(x *exchange) (plan, error) {
	size, given := x.params.number("bytes")
	if !given {
		size = 32
	}
	for word := range strings.SplitSeq(x.route.option, "/") {
		if word != "" && word != "platform" && word != "seal" && word != "all" {
			size = x.params.natural("the number of bytes", word)
		}
	}
	if size < 1 || size > maxRandom {
		x.params.fail(invalid("the number of bytes is 1 to %d", maxRandom))
	}
	format := cmp.Or(x.params.text("format"), "base64")
	if format != "base64" && format != "hex" {
		return plan{}, invalid("format is base64 or hex")
	}
	in := &region.GenerateRandomInput{NumberOfBytes: shape.Some(int32(size))} //nolint:gosec // parsed as 32 bits
	return x.kms("GenerateRandom", in, func(out any) (any, error) {
		b := x.keep(out.(*region.GenerateRandomOutput).Plaintext.Bytes())
		if format == "hex" {
			return object{"random_bytes": hex.EncodeToString(b)}, nil
		}
		return object{"random_bytes": b}, nil
	}), nil
}

package vault

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"encoding/pem"
	"strconv"
	"strings"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/base/effect"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/shape"
)

// keyRoutes are those below keys/NAME.
var keyRoutes = map[string]route{
	"read ":        {event: "DescribeKey", effects: effect.ReadsMetadata, prepare: readKey},
	"write ":       {event: "CreateKey", effects: effect.AddsMaterial, prepare: createKey},
	"delete ":      {event: "ScheduleKeyDeletion", effects: effect.Destroys, prepare: deleteKey, missing: "could not delete key; not found"},
	"write rotate": {event: "RotateKeyOnDemand", effects: effect.AddsMaterial, prepare: rotateKey, missing: "key not found"},
	"write config": {event: "TagResource", effects: effect.ChangesRights, prepare: configureKey, missing: "no existing key named so could be found"},
}

// keyType is a type of transit key in the terms of KMS. name is what a version's public key is called.
type keyType struct {
	spec  shape.KeySpec
	usage shape.KeyUsageType
	name  string
}

var symmetric = keyType{spec: shape.KeySpecSymmetricDefault, usage: shape.KeyUsageEncryptDecrypt}

const defaultType = "aes256-gcm96"

// keyTypes has every symmetric type as AES-256-GCM. A tag keeps the name that the key was given.
var keyTypes = map[string]keyType{
	defaultType: symmetric, "aes128-gcm96": symmetric, "chacha20-poly1305": symmetric,
	"hmac":       {shape.KeySpecHMAC256, shape.KeyUsageGenerateVerifyMac, ""},
	"ecdsa-p256": {shape.KeySpecP256, shape.KeyUsageSignVerify, "P-256"},
	"ecdsa-p384": {shape.KeySpecP384, shape.KeyUsageSignVerify, "P-384"},
	"ecdsa-p521": {shape.KeySpecP521, shape.KeyUsageSignVerify, "P-521"},
	"ed25519":    {shape.KeySpecEd25519, shape.KeyUsageSignVerify, "ed25519"},
	"rsa-2048":   {shape.KeySpecRSA2048, shape.KeyUsageSignVerify, "rsa-2048"},
	"rsa-3072":   {shape.KeySpecRSA3072, shape.KeyUsageSignVerify, "rsa-3072"},
	"rsa-4096":   {shape.KeySpecRSA4096, shape.KeyUsageSignVerify, "rsa-4096"},
}

// typeOf names the type of a key. One that transit lacks keeps its spec.
func typeOf(k *fsm.Key) string {
	if k.Spec == string(shape.KeySpecSymmetricDefault) {
		if given := tagOf(k, typeSetting); keyTypes[given] == symmetric {
			return given
		}
		return defaultType
	}
	for name, t := range keyTypes {
		if string(t.spec) == k.Spec {
			return name
		}
	}
	return strings.ToLower(k.Spec)
}

func readKey(x *exchange) (plan, error) {
	alias, k, err := x.find()
	if err != nil || k == nil {
		return plan{}, cmp.Or(err, absent("There is no such key."))
	}
	answer := func(any) (any, error) { return showKey(x.route.name, k), nil }
	if len(k.Materials) > 0 && k.Materials[0].Public != "" {
		return x.kms("GetPublicKey", &region.GetPublicKeyInput{KeyID: alias}, answer), nil
	}
	return x.kms("DescribeKey", &region.DescribeKeyInput{KeyID: alias}, answer), nil
}

func showKey(name string, k *fsm.Key) object {
	kind, versions := typeOf(k), object{}
	if len(k.Materials) == 0 {
		versions["1"] = k.CreatedAt / 1000
	}
	for number, m := range numbered(k) {
		var version any = cmp.Or(m.RotatedAt, m.AddedAt) / 1000
		if der := []byte(m.Public); len(der) > 0 {
			var public any = string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}))
			if kind == "ed25519" {
				public = der[len(der)-ed25519.PublicKeySize:]
			}
			version = object{"name": keyTypes[kind].name, "public_key": public, "creation_time": timeOf(m.AddedAt), "certificate_chain": ""}
		}
		versions[strconv.FormatInt(number, 10)] = version
	}
	encrypts := keyTypes[kind] == symmetric
	shown := object{
		"name": name, "keys": versions, "latest_version": latest(k), "min_available_version": 0,
		"imported_key": k.Origin == string(shape.OriginExternal), "supports_signing": k.Usage == string(shape.KeyUsageSignVerify),
		"supports_encryption": encrypts, "supports_decryption": encrypts, "supports_derivation": encrypts,
	}
	for _, s := range settings {
		if value := s.read(k); value != nil {
			shown[s.name] = value
		}
	}
	return shown
}

// noContent is the answer to a change of a key. It is 204, since Ceph's RGW takes a body for a
// failure, unless there is a warning: a misspelt setting must not go unnoticed.
func (x *exchange) noContent(any) (any, error) {
	if len(x.ignored) > 0 {
		x.beside = object{}
	}
	return nil, nil
}

func createKey(x *exchange) (plan, error) {
	alias, k, err := x.find()
	if err != nil {
		return plan{}, err
	}
	chosen := x.choices(creating)
	kind, err := chosen.keyType()
	if err != nil {
		return plan{}, err
	}
	if k == nil {
		return x.makeKey(alias, kind, chosen), nil
	}
	if kind == symmetric && k.Spec == string(kind.spec) && tagOf(k, typeSetting) == "" {
		delete(chosen, typeSetting) // 0.3.0 did not keep which of the symmetric types it was given
	}
	p := x.kms("DescribeKey", &region.DescribeKeyInput{KeyID: alias}, x.noContent)
	p.check = checkSettings(k, chosen)
	return p, nil
}

// keyType returns the type of the key that the choices make.
func (c choices) keyType() (keyType, error) {
	name, _ := c[typeSetting].(string)
	kind, known := keyTypes[cmp.Or(name, defaultType)]
	switch {
	case !known:
		return kind, invalid("unknown key type %.64q", name)
	case c[derivedSetting] == true && kind != symmetric:
		return kind, invalid("derived is not supported for this type: only encryption keys can be derived")
	}
	return kind, nil
}

// makeKey plans a key and its alias as one change. If another request is faster, the pipeline decides again.
func (x *exchange) makeKey(alias string, kind keyType, chosen choices) plan {
	in := &region.CreateKeyInput{
		Description: "Transit key " + x.route.name, Origin: shape.OriginAWSKMS, KeySpec: shape.Some(kind.spec), KeyUsage: shape.Some(kind.usage),
	}
	if kind == symmetric {
		chosen[typeSetting] = cmp.Or(chosen[typeSetting], any(defaultType))
	} else {
		delete(chosen, typeSetting) // the spec tells it
	}
	p := x.kms("CreateKey", in.WithAlias(alias, chosen.tags()...), x.noContent)
	p.check = checkSettings(chosen.appliedTo(fsm.Key{Spec: string(kind.spec)}), chosen)
	return p
}

// ensureKey is the part of an encryption that makes its key.
func ensureKey(chosen choices) func(*exchange) (plan, error) {
	return func(x *exchange) (plan, error) {
		alias, k, err := x.find()
		if err != nil || k != nil {
			return plan{parts: true}, err
		}
		return x.makeKey(alias, symmetric, chosen), nil
	}
}

func rotateKey(x *exchange) (plan, error) {
	_, k, err := x.key()
	if err != nil {
		return plan{}, err
	}
	in := &region.KeyInput{KeyID: k.ID}
	p := x.kms("RotateKeyOnDemand", in.OfTransit(), x.noContent)
	if st := x.r.Call.State; st.FeatureLevel() < fsm.LevelTransit && int(k.OnDemandRotations) >= st.Quotas().OnDemandRotations {
		p.check = fault.New(fault.LimitExceededException,
			"the key has had its %d rotations: more need all nodes to run 0.4.0 or later", k.OnDemandRotations)
	}
	if k.Spec != string(shape.KeySpecSymmetricDefault) {
		p.check = invalid("only encryption keys rotate: a key pair or HMAC key has one version, so create another key")
	}
	return p, nil
}

// configureKey changes all settings in one operation. A default only replaces a tag.
func configureKey(x *exchange) (plan, error) {
	alias, k, err := x.key()
	if err != nil {
		return plan{}, err
	}
	chosen := x.choices(configuring)
	var tags []region.Tag
	var defaults []string
	for _, t := range chosen.tags() {
		isDefault := empty([]byte(t.TagValue))
		if isDefault {
			defaults = append(defaults, t.TagKey)
		}
		if !isDefault || tagOf(k, strings.TrimPrefix(t.TagKey, tagPrefix)) != "" {
			tags = append(tags, t)
		}
	}
	var p plan
	switch {
	case len(defaults) < len(chosen.tags()):
		p = x.kms("TagResource", &region.TagResourceInput{KeyID: k.ID, Tags: tags}, x.noContent)
	case len(defaults) > 0:
		p = x.kms("UntagResource", &region.UntagResourceInput{KeyID: k.ID, TagKeys: defaults}, x.noContent)
	default:
		p = x.kms("DescribeKey", &region.DescribeKeyInput{KeyID: alias}, x.noContent)
	}
	p.check = checkSettings(chosen.appliedTo(*k), chosen)
	if oldest, _ := chosen[encryptionSetting].(int64); oldest > latest(k) {
		p.check = invalid("cannot set min encryption version of %d: it is above the latest version, %d", oldest, latest(k))
	}
	return p, nil
}

// deleteKey schedules the deletion and then frees the name. A repetition finishes what was left half done.
func deleteKey(x *exchange) (plan, error) {
	alias, k, err := x.key()
	if err != nil {
		return plan{}, err
	}
	schedule := route{event: "ScheduleKeyDeletion", effects: effect.Destroys, prepare: func(part *exchange) (plan, error) {
		p := part.kms("ScheduleKeyDeletion", &region.ScheduleKeyDeletionInput{KeyID: k.ID, PendingWindowInDays: 30}, nil)
		if st := part.r.Call.State; st.Key(k.Account, k.ID) != nil {
			p.check = checkDeletion(st, st.Key(k.Account, k.ID))
		}
		return p, nil
	}}
	free := route{event: "DeleteAlias", effects: effect.ChangesRights, name: x.route.name, prepare: func(part *exchange) (plan, error) {
		p := part.kms("DeleteAlias", &region.DeleteAliasInput{AliasName: alias}, nil)
		switch _, now, _ := part.find(); {
		case now == nil:
		case now.ID != k.ID || !now.Ending():
			p.check = fault.New(fault.ConflictException, "the name belongs to another key by now, or its deletion was cancelled")
		default:
			p.check = checkDeletion(part.r.Call.State, now)
		}
		return p, nil
	}}
	return plan{parts: true, do: func(ctx context.Context, _ any) (_ any, err error) {
		if !k.Ending() {
			_, err = x.part(ctx, schedule, nil)
		}
		if err == nil {
			_, err = x.part(ctx, free, nil)
		}
		return nil, err
	}}, nil
}

func checkDeletion(st *fsm.State, k *fsm.Key) error {
	// A keyring can have any alias, and Vault's answer has no place for the number of its secrets.
	if n, has := region.SecretCount(st, k).Get(); has {
		return invalid("the key is a keyring, and deleting it would erase its secrets (%d): use KMS's ScheduleKeyDeletion", n)
	}
	return checkUse(k, use{deletes: true})
}

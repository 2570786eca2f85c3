package vault

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"encoding/pem"
	"slices"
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
	"delete ":      {event: "ScheduleKeyDeletion", effects: effect.Destroys, prepare: deleteKey},
	"write rotate": {event: "RotateKeyOnDemand", effects: effect.AddsMaterial, prepare: rotateKey},
	"write config": {event: "TagResource", effects: effect.ChangesRights, prepare: configureKey},
}

// keyType is a type of transit key in the terms of KMS. name is what a version's public key is called.
type keyType struct {
	spec  shape.KeySpec
	usage shape.KeyUsageType
	name  string
}

var symmetric = keyType{spec: shape.KeySpecSymmetricDefault, usage: shape.KeyUsageEncryptDecrypt}

// keyTypes has every symmetric type as AES-256-GCM: no client can tell, since keys never leave.
var keyTypes = map[string]keyType{
	"": symmetric, "aes256-gcm96": symmetric, "aes128-gcm96": symmetric, "chacha20-poly1305": symmetric,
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
		return "aes256-gcm96"
	}
	for name, t := range keyTypes {
		if string(t.spec) == k.Spec {
			return name
		}
	}
	return strings.ToLower(k.Spec)
}

// The tags that hold a key's settings.
const (
	deletionTag = "vault:deletion_allowed"
	derivedTag  = "vault:derived"
)

func tagged(k *fsm.Key, tag string) bool {
	return slices.Contains(k.Tags, fsm.Tag{Key: tag, Value: "true"})
}

func tag(keyID, name string) *region.TagResourceInput {
	return &region.TagResourceInput{KeyID: keyID, Tags: []region.Tag{{TagKey: name, TagValue: "true"}}}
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
	kind, versions := typeOf(k), object{"1": k.CreatedAt / 1000}
	for i := range k.Materials {
		m := &k.Materials[i]
		var version any = cmp.Or(m.RotatedAt, m.AddedAt) / 1000
		if der := []byte(m.Public); len(der) > 0 {
			var public any = string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}))
			if kind == "ed25519" {
				public = der[len(der)-ed25519.PublicKeySize:]
			}
			version = object{"name": keyTypes[kind].name, "public_key": public, "creation_time": timeOf(m.AddedAt), "certificate_chain": ""}
		}
		versions[strconv.Itoa(i+1)] = version
	}
	encrypts := kind == "aes256-gcm96"
	return object{
		"name": name, "type": kind, "keys": versions, "latest_version": latest(k),
		"min_available_version": 0, "min_decryption_version": 1, "min_encryption_version": 0, "auto_rotate_period": rotationPeriod(k),
		"derived": tagged(k, derivedTag), "deletion_allowed": tagged(k, deletionTag), "exportable": false, "allow_plaintext_backup": false,
		"imported_key": k.Origin == string(shape.OriginExternal), "supports_signing": k.Usage == string(shape.KeyUsageSignVerify),
		"supports_encryption": encrypts, "supports_decryption": encrypts, "supports_derivation": encrypts,
	}
}

// rotationPeriod is in seconds, 0 without automatic rotation.
func rotationPeriod(k *fsm.Key) int {
	if r := k.Rotation; r != nil && r.Enabled {
		return r.PeriodDays * 24 * 60 * 60
	}
	return 0
}

// refuseSettings gives the reasons for what no key can be set to.
func (x *exchange) refuseSettings() {
	x.params.refuse("exportable", neverLeaves)
	x.params.refuse("allow_plaintext_backup", neverLeaves)
	x.params.refuse("auto_rotate_period", "use KMS's EnableKeyRotation")
}

// createKey and configureKey answer 204, since Ceph's RGW takes a body for a failure.
func createKey(x *exchange) (plan, error) {
	alias, k, err := x.find()
	if err != nil {
		return plan{}, err
	}
	x.refuseSettings()
	name, derived := x.params.text("type"), x.params.flag("derived")
	kind, known := keyTypes[name]
	switch size, _ := x.params.number("key_size"); {
	case !known:
		return plan{}, invalid("unknown key type %.64q", name)
	case size != 0 && (size != 32 || name != "hmac"):
		return plan{}, invalid("key_size is 32, and only for the type hmac")
	case derived && kind != symmetric:
		return plan{}, invalid("only encryption keys can be derived")
	case k != nil:
		p := x.kms("DescribeKey", &region.DescribeKeyInput{KeyID: alias}, nil)
		if derived && !tagged(k, derivedTag) { // or else it would encrypt without a context
			p.check = fault.New(fault.AlreadyExistsException, "the key exists and is not derived: the tag %s=true makes it so", derivedTag)
		}
		if name != "" && k.Spec != string(kind.spec) {
			p.check = fault.New(fault.AlreadyExistsException, "the key exists with the type %s", typeOf(k))
		}
		return p, nil
	}
	return x.makeKey(alias, kind, derived), nil
}

// makeKey plans a key and its alias as one change. If another request is faster, the pipeline decides again.
func (x *exchange) makeKey(alias string, kind keyType, derived bool) plan {
	in := &region.CreateKeyInput{
		Description: "Transit key " + x.route.name, Origin: shape.OriginAWSKMS, KeySpec: shape.Some(kind.spec), KeyUsage: shape.Some(kind.usage),
	}
	var settings []region.Tag
	if derived {
		settings = tag("", derivedTag).Tags
	}
	return x.kms("CreateKey", in.WithAlias(alias, settings...), nil)
}

// ensureKey is the part of an encryption that makes its key.
func ensureKey(x *exchange) (plan, error) {
	alias, k, err := x.find()
	if err != nil || k != nil {
		return plan{parts: true}, err
	}
	return x.makeKey(alias, symmetric, false), nil
}

func rotateKey(x *exchange) (plan, error) {
	_, k, err := x.key()
	if err != nil {
		return plan{}, err
	}
	p := x.kms("RotateKeyOnDemand", &region.KeyInput{KeyID: k.ID}, nil)
	if quota := x.r.Call.State.Quotas().OnDemandRotations; int(k.OnDemandRotations) >= quota {
		p.check = fault.New(fault.LimitExceededException, "the key has had its %d rotations; an operator raises that with: "+
			"trent operator quotas set 'On-demand rotations per KMS key' NUMBER", quota)
	}
	if k.Spec != string(shape.KeySpecSymmetricDefault) {
		p.check = invalid("only encryption keys rotate: a key pair or HMAC key has one version, so create another key")
	}
	return p, nil
}

func configureKey(x *exchange) (plan, error) {
	alias, k, err := x.key()
	if err != nil {
		return plan{}, err
	}
	x.refuseSettings()
	oldest, _ := x.params.number("min_encryption_version") // only the latest version encrypts anyway
	if n, _ := x.params.number("min_decryption_version"); n > 1 {
		return plan{}, invalid("min_decryption_version is not supported: KMS's Decrypt would still open older versions")
	}
	switch allow := x.params.flag("deletion_allowed"); {
	case oldest > latest(k):
		p := x.kms("DescribeKey", &region.DescribeKeyInput{KeyID: alias}, nil)
		p.check = invalid("min_encryption_version is above the latest version, %d", latest(k))
		return p, nil
	case x.params.raw("deletion_allowed") == nil:
		return x.kms("DescribeKey", &region.DescribeKeyInput{KeyID: alias}, nil), nil
	case allow:
		return x.kms("TagResource", tag(k.ID, deletionTag), nil), nil
	}
	return x.kms("UntagResource", &region.UntagResourceInput{KeyID: k.ID, TagKeys: []string{deletionTag}}, nil), nil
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
	switch {
	case tagged(k, deletionTag):
		return nil
	case k.Ending():
		return invalid("deletion is not allowed for this key; KMS has scheduled it, and KMS's DeleteAlias frees the name")
	}
	return invalid("deletion is not allowed for this key")
}

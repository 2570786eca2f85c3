package region

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/hsm"
	"github.com/trentkms/trent/hsm/xks"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/multiregion"
	"github.com/trentkms/trent/region/shape"
)

// modestHSM can do only what the test says.
type modestHSM struct {
	hsm.Module
	can       hsm.Capabilities
	transport hsm.WrapMechanism
}

func (m modestHSM) Capabilities() hsm.Capabilities { return m.can }
func (m modestHSM) Transport(context.Context) (hsm.TransportKey, error) {
	return hsm.TransportKey{Mechanism: m.transport}, nil
}

// busyHSM does not get to its transport key in time.
type busyHSM struct{ modestHSM }

func (busyHSM) Transport(context.Context) (hsm.TransportKey, error) {
	return hsm.TransportKey{}, hsm.ErrUnavailable
}

// TestRefusalsOfKeyOperations: each reason alone is enough, and has its own error.
func TestRefusalsOfKeyOperations(t *testing.T) {
	l, s, ctx := newStillLab(t)
	k, some, ec := l.key(), shape.Some[string], shape.EncryptionContext{}
	const symmetric, oaep, gone = shape.EncryptionAlgorithmSymmetricDefault, shape.WrappingAlgorithmOAEPSHA256, "11111111-2222-3333-4444-555555555555"
	rsa, unknown, damaged := altered(k, func(k *fsm.Key) { k.Spec = "RSA_2048" }), altered(k, func(k *fsm.Key) { k.Spec = "NEW" }), altered(k, func(k *fsm.Key) { k.Account = "?" })
	c, st, blob, recipient := l.call(k), l.State(), sure(l.encrypt(k.ID, "a")), &RecipientInfo{}
	repeat := altered(c, func(c *Call) { c.Objects, c.Targets = []string{gone}, nil })
	resolve := func(in Input) error { return in.Resolve(new(s.NewResolver(l.call(), "", true, true))) }
	decrypt := func(m ...fsm.Material) error {
		return third(s.decrypt(ctx, c, altered(k, func(k *fsm.Key) { k.Materials = m }), symmetric, ec, blob, nil))
	}
	rotations := func(after string) error {
		marker := pageScope{"ListKeyRotations", labAccount, k.ID + string(shape.IncludeRotationsOnly)}.seal(after)
		return only(s.ListKeyRotations(ctx, c, &ListKeyRotationsInput{Marker: some(marker)}))
	}
	imports := func(in ImportKeyMaterialInput) error {
		in.ValidTo = shape.Some(l.now.Add(maxValidity))
		return in.checkFor(rsa, l.now)
	}
	token := func(account, id, region string, life int64) error {
		return only(s.openToken(k, (&importToken{Account: account, KeyID: id, Region: region, ValidTo: c.Millis() + life, Blob: blob}).encode(), l.now))
	}
	tag := func(key string) error {
		full := altered(k, func(k *fsm.Key) { k.Tags = slices.Repeat([]fsm.Tag{{Key: "old"}}, maxTags) })
		return only(s.TagResource(ctx, l.call(full), &TagResourceInput{Tags: []Tag{{key, ""}}}))
	}
	padded := func(n int) error {
		return s.CheckKeyPolicy(c, &fsm.Key{Policy: fmt.Sprintf("%-*s", n, k.Policy)}, false)
	}
	primary := func(set fsm.KeySet) error {
		return only(s.UpdatePrimaryRegion(ctx, l.call(altered(k, func(k *fsm.Key) { k.Set = &set })), &UpdatePrimaryRegionInput{PrimaryRegion: abroad}))
	}
	metadata := func(spec string, use ...string) error {
		return checkExternalMetadata(&xks.KeyMetadata{KeySpec: spec, KeyUsage: use})
	}
	waiting := &fsm.Key{Materials: []fsm.Material{{ID: blob, State: fsm.MaterialPendingRotation}}}
	for want, errs := range map[any][]error{
		nil: {
			rotations("0"), imports(ImportKeyMaterialInput{}), token(labAccount, k.ID, s.Region(), 1), tag("old"), padded(st.Quotas().PolicyBytes), primary(fsm.KeySet{Updating: abroad}),
			only(s.DeleteImportedKeyMaterial(ctx, l.call(l.key(external)), &DeleteImportedKeyMaterialInput{})), s.rotateDue(ctx, st, rsa, l.now),
			s.rotateDue(ctx, st, altered(k, func(k *fsm.Key) { k.Enabled = false }), l.now),
		},
		fault.NotFoundException: {
			resolve(&CreateAliasInput{TargetKeyID: gone}), resolve(&UntagResourceInput{KeyID: gone}), resolve(&DecryptInput{CiphertextBlob: blob, EncryptionAlgorithm: symmetric, KeyID: some(gone)}),
			resolve(&ReEncryptInput{SourceKeyID: some(k.ID), DestinationKeyID: gone}), only(s.ListAliases(ctx, c, &ListAliasesInput{KeyID: some(s.names.Key("444455556666", gone))})),
			only(s.CreateKeyAgain(ctx, repeat, nil)), only(s.CreateGrantAgain(ctx, repeat, &CreateGrantInput{KeyID: gone})), only(s.KeyOutputAgain(ctx, c, &KeyInput{KeyID: gone})),
			only(s.ImportKeyMaterialAgain(ctx, c, &ImportKeyMaterialInput{KeyID: gone})), only(s.DeleteImportedKeyMaterialAgain(ctx, c, &DeleteImportedKeyMaterialInput{KeyID: gone})),
			only(s.ScheduleKeyDeletionAgain(ctx, c, &ScheduleKeyDeletionInput{KeyID: gone})), only(s.ReplicateKeyAgain(ctx, c, &ReplicateKeyInput{KeyID: gone})),
		},
		"names 0 objects":     {only(s.CreateKeyAgain(ctx, c, nil)), only(s.CreateGrantAgain(ctx, c, nil))},
		"no attestation root": {resolve(&GenerateDataKeyInput{Recipient: recipient}), resolve(&GenerateDataKeyPairInput{Recipient: recipient}), resolve(&DeriveSharedSecretInput{Recipient: recipient})},
		fault.UnsupportedKeySpec("NEW").Error(): {
			only(s.NewMaterial(ctx, st, unknown)), only(s.LoadMaterial(ctx, st, unknown, current(k))), s.checkImport(unknown, oaep), only(s.newPair(ctx, "NEW")),
			third(s.PlanReplica(c, &Question{Account: labAccount, Spec: "NEW"})), s.takeIn(ctx, nil, nil, nil, &multiregion.Item{Spec: "NEW"}).Err,
		},
		"key " + k.ID + ":": {
			third(s.encrypt(ctx, c, damaged, symmetric, ec, blob)), third(s.decrypt(ctx, c, damaged, symmetric, ec, blob, nil)), only(s.ServedEncrypt(ctx, st, damaged, nil, blob, false)),
			only(s.sealOuter(ctx, c, damaged, current(k), ec, blob)),
		},
		fault.InvalidKeyUsageException: {
			third(s.decrypt(ctx, c, k, shape.EncryptionAlgorithmOAEPSHA256, ec, blob, nil)), only(s.Encapsulate(ctx, c, &EncapsulateInput{})), only(s.Decapsulate(ctx, c, &DecapsulateInput{})),
			only(s.DeriveSharedSecret(ctx, c, &DeriveSharedSecretInput{})),
		},
		fault.ValidationException: {
			third(s.encrypt(ctx, c, rsa, shape.EncryptionAlgorithmOAEPSHA256, ec, make([]byte, 191))), imports(ImportKeyMaterialInput{ImportType: shape.Some(shape.ImportNewKeyMaterial)}),
			imports(ImportKeyMaterialInput{KeyMaterialID: some("")}), imports(ImportKeyMaterialInput{KeyMaterialDescription: some("")}),
		},
		fault.InvalidImportTokenException: {
			token("", k.ID, s.Region(), 1), token(labAccount, gone, s.Region(), 1), token(labAccount, k.ID, abroad, 1),
			only(s.unwrapImport(ctx, c, k, altered(sure(parseImportToken(l.parameters(l.key(external).ID).ImportToken)), func(t *importToken) { t.ValidTo++ }), nil)),
		},
		fault.ExpiredImportTokenException:   {token(labAccount, k.ID, s.Region(), 0)},
		fault.IncorrectKeyMaterialException: {only((&ImportKeyMaterialInput{KeyMaterialID: some("00")}).place(k, current(k), ""))},
		fault.InvalidCiphertextException:    {decrypt(), decrypt(fsm.Material{ID: current(k).ID})},
		fault.InvalidMarkerException:        {rotations("x"), rotations("-1"), rotations("1")},
		fault.KMSInvalidStateException: {
			primary(fsm.KeySet{Updating: "eu-west-2"}), primary(fsm.KeySet{Members: []fsm.Member{{Region: abroad, New: &fsm.NewReplica{}}}}),
			only((&ImportKeyMaterialInput{ImportType: shape.Some(shape.ImportNewKeyMaterial)}).place(waiting, &fsm.Material{}, "")),
		},
		fault.LimitExceededException: {
			padded(st.Quotas().PolicyBytes + 1), only(s.RotateKeyOnDemand(ctx, l.call(altered(k, func(k *fsm.Key) { k.OnDemandRotations = 25 })), nil)),
		},
		fault.AliasKind("a").Error():      {only(s.UpdateAlias(ctx, l.call(k, rsa), &UpdateAliasInput{AliasName: "a"}))},
		fault.DataKeyAsymmetric().Error(): {third(s.dataKey(ctx, l.call(rsa), 1, ec))},
		fault.TooManyTags().Error():       {tag("new")},
		"Packed size":                     {third(s.SealSession(ctx, st, &Session{Name: strings.Repeat("a", maxClaims)}))},
		"has the key spec":                {metadata("AES_128")},
		"has the key usage":               {metadata(xks.AES256, xks.UsageEncrypt), metadata(xks.AES256, xks.UsageDecrypt)},
		"has the status":                  {metadata(xks.AES256, xks.UsageEncrypt, xks.UsageDecrypt)},
		context.Canceled:                  {only(s.QuotaUses(ended()))},
	} {
		for _, err := range errs {
			l.is(err, want)
		}
	}
	l.same(sure(s.ScheduleKeyDeletionAgain(ctx, c, &ScheduleKeyDeletionInput{k.ID, 7})).DeletionDate.Value, l.now.Add(7*day).UTC(), l.gate.Keys == nil, true)
	l.same(tag("old"), nil, l.gate.Keys, []string{s.KeyARN(k)})
	l.same(len(sure(s.ListKeys(ctx, c, &ListKeysInput{ResourceOwners: []shape.ResourceOwnerType{shape.ResourceOwnerViaRAM}})).Keys), 0)

	// SHA-1 protects transfers only where the operator has allowed it.
	for _, m := range []hsm.WrapMechanism{hsm.WrapRSAAESKWSHA1, hsm.WrapOAEPSHA1} {
		can := hsm.Capabilities{Import: map[hsm.WrapMechanism][]hsm.KeyType{m: {hsm.Symmetric}}}
		s.cfg.HSM = modestHSM{l.hsm, can, hsm.WrapOAEPSHA1}
		l.same(sure(s.regionMechanism(ctx)), m)
		s.cfg.HSM = modestHSM{l.hsm, can, hsm.WrapOAEPSHA256}
		l.is(only(s.EnsureRegionKeys(ctx)), hsm.ErrUnsupported)
		s.cfg.HSM = busyHSM{modestHSM{l.hsm, can, hsm.WrapOAEPSHA1}}
		l.is(only(s.EnsureRegionKeys(ctx)), hsm.ErrUnavailable)
	}
	replica := &Question{Account: labAccount, Spec: k.Spec, Usage: k.Usage}
	for _, err := range []error{only(s.NewMaterial(ctx, st, k)), third(s.PlanReplica(c, replica))} {
		l.is(err, fault.UnsupportedKeySpec(k.Spec).Error())
	}
	l.is(only(s.newPair(ctx, "ECC_NIST_P256")), fault.UnsupportedKeySpec("ECC_NIST_P256").Error())
	l.is(only(s.GetParametersForImport(ctx, c, &GetParametersForImportInput{k.ID, oaep, shape.WrappingKeySpecRSA2048})), "is not supported in this Region")
	s.cfg.HSM = l.hsm
	l.nodes(2)
	l.is(only(s.CreateKey(ctx, l.call(), &CreateKeyInput{KeySpec: shape.Some[shape.KeySpec]("ML_KEM_768"), Origin: shape.OriginExternal})), fault.UnsupportedKeySpec("ML_KEM_768").Error())
	l.is(only(s.CheckTransitKey(ctx, l.call(), &CheckTransitKeyInput{})), "once all nodes")
	l.is(only(s.ImportTransitVersion(ctx, l.call(), &ImportTransitVersionInput{})), "once all nodes")
	l.is(s.SetResourceQuota(ctx, "KMS keys", accountKeys(l.State(), labAccount)), nil)
	l.is(third(s.PlanReplica(l.call(), replica)), fault.LimitExceededException)
}

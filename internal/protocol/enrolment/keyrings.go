package enrolment

import (
	"context"
	"encoding/json"
	"path"
	"slices"
	"strings"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/request/compose"
	"github.com/trentkms/trent/internal/service/secrets"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/arn"
	"github.com/trentkms/trent/region/shape"
)

// audience is a statement of a keyring's policy that names clients.
type audience struct {
	protocol, sid string
	actions       []secrets.Action
}

var (
	kmipClients = &audience{KMIP, "KMIP clients", []secrets.Action{
		secrets.CreateSecret, secrets.DescribeSecret, secrets.DestroySecret, secrets.GetSecretValue, secrets.ListSecrets,
		secrets.UpdateSecret, secrets.UseSecret,
	}}
	vaultReaders = &audience{Vault, "Vault readers", []secrets.Action{secrets.GetSecretValue, secrets.DescribeSecret, secrets.ListSecrets}}
	vaultWriters = &audience{Vault, "Vault writers", []secrets.Action{"secrets:*"}}
)

// protocolOf returns the protocol whose clients a statement names, "" if enrolment has not written
// it.
func protocolOf(s members) string {
	sid, _ := s["Sid"].(string)
	switch {
	case principals(s) == nil:
	case sid == kmipClients.sid, strings.HasPrefix(sid, "KMIP client "): // 0.3.0 wrote one for each
		return KMIP
	case sid == vaultReaders.sid, sid == vaultWriters.sid:
		return Vault
	}
	return ""
}

func statement(sid string, actions any, principal ...string) members {
	return members{"Sid": sid, "Effect": "Allow", "Principal": members{"AWS": principal}, "Action": actions, "Resource": "*"}
}

// withClient returns a key policy in which a client of a protocol is in one audience, or in none
// for nil. It returns "" if the policy says that already. Clients that were deleted drop out, since
// a policy cannot be put with them.
func withClient(policy, client, protocol string, in *audience) string {
	doc, statements := parse(policy)
	var kept []members
	changed, placed := false, in == nil
	for _, s := range statements {
		of := protocolOf(s)
		if of == "" {
			kept = append(kept, s)
			continue
		}
		names := slices.DeleteFunc(principals(s), func(p string) bool { return strings.HasPrefix(p, "AIDA") || strings.HasPrefix(p, "AROA") })
		switch named := slices.Contains(names, client); {
		case !placed && s["Sid"] == in.sid:
			placed = true
			if !named {
				names, changed = append(names, client), true
			}
		case named && of == protocol:
			names, changed = slices.DeleteFunc(names, func(p string) bool { return p == client }), true
		}
		if len(names) > 0 {
			s["Principal"].(members)["AWS"] = names
			kept = append(kept, s)
		}
	}
	if !placed {
		kept, changed = append(kept, statement(in.sid, in.actions, client)), true
	}
	if !changed {
		return ""
	}
	doc["Statement"] = kept
	return indented(doc)
}

func indented(doc members) string {
	text, _ := json.MarshalIndent(doc, "", "  ") // only what JSON can hold
	return string(text)
}

// leavesToAccount reports whether a key policy leaves reading secrets to the account's identity
// policies, as those of the KV mounts of 0.3.0 do.
func leavesToAccount(policy, account, root string) bool {
	_, statements := parse(policy)
	return slices.ContainsFunc(statements, func(s members) bool {
		names := principals(s)
		return s["Condition"] == nil && slices.ContainsFunc(texts(s["Action"]), allowsReading) &&
			(slices.Contains(names, account) || slices.Contains(names, root))
	})
}

// allowsReading reports whether an action in a key policy, where "*" does not cover secrets, allows
// reading values.
func allowsReading(action string) bool {
	action = strings.ToLower(action)
	matches, _ := path.Match(action, strings.ToLower(string(secrets.GetSecretValue))) // false for a bad pattern
	return matches && strings.HasPrefix(action, "secrets:")
}

// newPolicy is that of a new keyring. The account's identity policies can allow managing its
// secrets, but not reading or using them.
func (r *request) newPolicy(client string, in *audience) string {
	root := r.service.IAMARN(r.account, "root")
	manage := []secrets.Action{"kms:*"}
	for _, a := range secrets.Actions() {
		replacesKey := a == secrets.PutSecretValue && in.protocol == KMIP
		if a != secrets.GetSecretValue && a != secrets.UseSecret && !replacesKey {
			manage = append(manage, a)
		}
	}
	statements := []members{statement("Administrators", manage, root)}
	if in.protocol == Vault {
		// trent vault copy compares the versions that are there already. A condition names the
		// caller, since the root user as a principal would be the whole account.
		creator := root
		if standing := r.call.Caller.Standing; standing != nil {
			creator = r.service.IdentityARN(standing.Identity)
		}
		reads := statement("Creator", []secrets.Action{secrets.GetSecretValue}, root)
		reads["Condition"] = members{"StringEquals": members{"aws:PrincipalArn": creator}}
		statements = append(statements, reads)
	}
	return indented(members{"Version": "2012-10-17", "Statement": append(statements, statement(in.sid, in.actions, client))})
}

// keyring returns the ARN of a key that can be a client's keyring. For a missing key the error is
// NotFoundException.
func (r *request) keyring(ctx context.Context, keyID string) (string, error) {
	out, err := r.parts.KMS(ctx, "DescribeKey", compose.Always(&region.DescribeKeyInput{KeyID: keyID}))
	if err != nil {
		return "", err
	}
	name := out.(*region.DescribeKeyOutput).KeyMetadata.Arn
	k := r.keyAt(r.service.State(), name)
	if k == nil || k.Spec != string(shape.KeySpecSymmetricDefault) || k.Manager != string(shape.KeyManagerCustomer) ||
		k.Origin != string(shape.OriginAWSKMS) || k.MultiRegion {
		return "", invalid("%s cannot be a keyring: that is a single-Region, symmetric customer managed key of the account "+
			"with the origin AWS_KMS.", keyID)
	}
	return name, nil
}

// keyAt returns the account's key with an ARN, nil if there is none.
func (r *request) keyAt(st *fsm.State, name string) *fsm.Key {
	a, _ := arn.Parse(name)
	if a.Account != r.account {
		return nil
	}
	return st.Key(a.Account, strings.TrimPrefix(a.Resource, "key/"))
}

// names reports whether a key's policy names a user or role.
func names(k *fsm.Key, i *fsm.Identity) bool {
	return k != nil && i != nil && slices.ContainsFunc(k.PolicyPrincipals, func(p fsm.PolicyPrincipal) bool { return p.ID == i.ID })
}

// createKeyring makes a key and its alias in one change, unless somebody else is faster. It returns
// the ARN of the key that has the alias.
func (r *request) createKeyring(ctx context.Context, alias, description string, client *fsm.Identity, in *audience) (string, error) {
	out, err := r.parts.KMS(ctx, "CreateKey", func(c *region.Call) (region.Input, error) {
		if c.State.Alias(r.account, alias) != nil {
			return nil, nil
		}
		policy := r.newPolicy(r.service.IdentityARN(client), in)
		key := &region.CreateKeyInput{Description: description, Origin: shape.OriginAWSKMS, Policy: shape.Some(policy)}
		return key.WithAlias(alias), nil
	})
	if err != nil {
		return "", err
	}
	made, ok := out.(*region.CreateKeyOutput)
	if !ok {
		return r.keyring(ctx, alias)
	}
	// The guard protects the alias before the first secret does. A region that is still being
	// upgraded has no guards.
	_, err = r.parts.KMS(ctx, "GuardKeyring", func(c *region.Call) (region.Input, error) {
		if c.State.FeatureLevel() < fsm.LevelGuards {
			return nil, nil
		}
		return &secrets.GuardInput{KeyID: made.KeyMetadata.Arn}, nil
	})
	return made.KeyMetadata.Arn, err
}

// seat puts a client into one audience of a keyring, or into none for nil.
func (r *request) seat(ctx context.Context, keyring string, client *fsm.Identity, protocol string, in *audience) error {
	_, err := r.parts.KMS(ctx, "PutKeyPolicy", func(c *region.Call) (region.Input, error) {
		put := &region.PutKeyPolicyInput{KeyID: keyring, PolicyName: "default", Policy: "{}"}
		k := r.keyAt(c.State, keyring)
		if k == nil {
			return put, nil // which reports that the key is gone
		}
		policy, to := r.service.ShowPolicy(c.State, k.Policy, k.PolicyPrincipals), in
		if protocol == Vault && leavesToAccount(policy, r.account, r.service.IAMARN(r.account, "root")) {
			to = nil
		}
		put.Policy = withClient(policy, r.service.IdentityARN(client), protocol, to)
		if put.Policy == "" {
			return nil, nil
		}
		return put, nil
	})
	return err
}

// setKeyrings makes some keyrings of this region name a client, and all others not.
func (r *request) setKeyrings(ctx context.Context, client *fsm.Identity, in *audience, keyrings ...string) error {
	for _, keyring := range keyrings {
		if err := r.seat(ctx, keyring, client, in.protocol, in); err != nil {
			return err
		}
	}
	st, err := r.service.View(ctx)
	if err != nil {
		return err
	}
	for k := range st.Keys(r.account, "") {
		if !r.call.Work.Spend(1 + len(k.PolicyPrincipals)/8) {
			return r.call.Work.Err()
		}
		if !names(k, client) || slices.Contains(keyrings, r.service.KeyARN(k)) {
			continue
		}
		if err := r.seat(ctx, r.service.KeyARN(k), client, in.protocol, nil); err != nil {
			return err
		}
	}
	return nil
}

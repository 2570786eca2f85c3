package enrolment

import (
	"maps"
	"slices"
	"strings"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/protocol/vault"
	"github.com/trentkms/trent/region/arn"
)

// PolicyName names the inline policy of a Vault client. One policy serves all regions, since all
// inline policies of a user together have only 2,048 characters.
const PolicyName = vault.ClientPolicy

// The actions of that policy's statements. They are those of 0.3.0, whose clients are recognized by
// them.
const (
	useKeys = "kms:Encrypt kms:Decrypt kms:ReEncrypt* kms:GenerateDataKey kms:GenerateDataKeyWithoutPlaintext " +
		"kms:Sign kms:Verify kms:GenerateMac kms:VerifyMac kms:DescribeKey kms:GetPublicKey"
	manageKeys   = useKeys + " kms:RotateKeyOnDemand kms:TagResource kms:UntagResource kms:ScheduleKeyDeletion kms:DeleteAlias"
	nameKeys     = "kms:CreateAlias kms:DeleteAlias"
	random       = "kms:GenerateRandom"
	createKeys   = random + " kms:CreateKey kms:ListAliases"
	mountReading = "secrets:GetSecretValue secrets:DescribeSecret secrets:ListSecrets"
	writeSecrets = "secrets:*"
)

// keyringAliases match the aliases by which clients find keyrings. Whoever could point one at a key
// of their own would read what is stored next.
var keyringAliases = []string{"alias/kv/*", KMIPAliases + "*"}

// place is an account in a region.
type place struct{ partition, region, account string }

func (p place) arn(resource string) string {
	return "arn:" + p.partition + ":kms:" + p.region + ":" + p.account + ":" + resource
}

func (p place) arns(resources []string) (all []string) {
	for _, resource := range resources {
		all = append(all, p.arn(resource))
	}
	return all
}

// vaultPolicyOf returns the statements of a client's inline policy.
func vaultPolicyOf(i *fsm.Identity) (statements []members) {
	if i == nil {
		return nil
	}
	for _, p := range i.Inline {
		if p.Name == PolicyName {
			_, statements = parse(p.Document)
		}
	}
	return statements
}

func has(statements []members, actions ...string) bool {
	return slices.ContainsFunc(statements, func(s members) bool {
		return s["Effect"] == "Allow" && slices.Contains(actions, strings.Join(texts(s["Action"]), " "))
	})
}

// hasVaultPolicy tells a policy that enrolment has written from others with its name, such as one
// for Vault's auto-unseal.
func hasVaultPolicy(i *fsm.Identity) bool {
	return slices.ContainsFunc(vaultPolicyOf(i), func(s members) bool {
		return has([]members{s}, useKeys, manageKeys, mountReading, writeSecrets) && len(regionsOf(s)) > 0
	})
}

// regionOf returns the one region that a resource is in, "" if there is none.
func regionOf(resource string) string {
	if a, ok := arn.Parse(resource); ok && arn.ValidRegion(a.Region) {
		return a.Region
	}
	return ""
}

func regionsOf(statements ...members) (regions []string) {
	for _, s := range statements {
		for _, resource := range texts(s["Resource"]) {
			if name := regionOf(resource); name != "" && !slices.Contains(regions, name) {
				regions = append(regions, name)
			}
		}
	}
	return regions
}

// policy replaces what a client's policy says about one region, and keeps what it says about
// others.
func (in *VaultInput) policy(old []members, here place, keyrings []string) string {
	var statements []members
	for _, s := range old {
		elsewhere := slices.DeleteFunc(texts(s["Resource"]), func(r string) bool { return regionOf(r) == "" || regionOf(r) == here.region })
		if len(elsewhere) > 0 {
			s["Resource"] = elsewhere
			statements = append(statements, s)
		}
	}
	for _, s := range in.statements(here, keyrings) {
		statements = merged(statements, s)
	}
	switch everywhere := (place{here.partition, "*", here.account}); {
	case has(statements, manageKeys):
		guard := allow(nameKeys+" kms:UpdateAlias", everywhere.arns(keyringAliases)...)
		guard["Effect"] = "Deny"
		statements = append(statements, allow(createKeys, "*"), guard)
	case has(statements, useKeys):
		statements = append(statements, allow(random, "*"))
	}
	return document(statements...)
}

// statements allow keyrings by their ARNs, and transit keys by their aliases unless they are
// keyrings too.
func (in *VaultInput) statements(here place, keyrings []string) (all []members) {
	keyActions, secretActions := useKeys, mountReading
	if in.Write {
		keyActions, secretActions = manageKeys, writeSecrets
	}
	var aliases []string
	for _, name := range in.Keys {
		aliases = append(aliases, aliasPattern(name))
	}
	excluded := keyringAliases
	if in.needsMountGuard() {
		excluded = append(slices.Clone(excluded), otherMounts)
	}
	if aliases != nil {
		keys := allow(keyActions, here.arn("key/*"))
		keys["Condition"] = members{
			"ForAnyValue:StringLike":     members{"kms:ResourceAliases": aliases},
			"ForAllValues:StringNotLike": members{"kms:ResourceAliases": excluded},
		}
		all = append(all, keys)
	}
	if aliases != nil && in.Write {
		all = append(all, allow(nameKeys, here.arns(aliases)...))
	}
	if in.Write && in.needsMountGuard() {
		guard := allow(nameKeys, here.arn(otherMounts))
		guard["Effect"] = "Deny"
		all = append(all, guard)
	}
	if len(keyrings) > 0 {
		all = append(all, allow(secretActions, keyrings...))
	}
	return all
}

// merged adds a statement, or only its resources if another differs in nothing else.
func merged(statements []members, add members) []members {
	rest := func(s members) string {
		s = maps.Clone(s)
		delete(s, "Resource")
		return encode(s)
	}
	for _, s := range statements {
		if rest(s) == rest(add) {
			s["Resource"] = slices.Concat(texts(s["Resource"]), texts(add["Resource"]))
			return statements
		}
	}
	return append(statements, add)
}

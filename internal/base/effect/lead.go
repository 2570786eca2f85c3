package effect

import (
	"slices"
	"strings"
)

// Lead says how an operation can lead its caller to a key that the caller may not use yet. Every
// row that issues a credential or grants rights declares one, except those of operators, and the
// access analysis has a rule for each.
type Lead string

// The leads. "" is that of a row that declares none.
const (
	// Nowhere gives nobody the use of a key or the rights of somebody else.
	Nowhere Lead = "Nowhere"
	// NotAnalyzed can lead to a key in a way that the analysis does not follow. Its report names the
	// action.
	NotAnalyzed Lead = "NotAnalyzed"

	// These change what is decided about the key.
	ByKeyPolicy Lead = "ByKeyPolicy"
	ByGrant     Lead = "ByGrant"
	ByKeyTags   Lead = "ByKeyTags"
	ByAliases   Lead = "ByAliases"
	// ByReEncryption moves a ciphertext to a key of the caller's choice.
	ByReEncryption Lead = "ByReEncryption"

	// These add policies to an identity, or change them.
	ByUserPolicy    Lead = "ByUserPolicy"
	ByGroupPolicy   Lead = "ByGroupPolicy"
	ByRolePolicy    Lead = "ByRolePolicy"
	ByManagedPolicy Lead = "ByManagedPolicy"
	ByMembership    Lead = "ByMembership"
	// These can only lift a Deny or a boundary.
	ByUserLimit  Lead = "ByUserLimit"
	ByGroupLimit Lead = "ByGroupLimit"
	ByRoleLimit  Lead = "ByRoleLimit"
	// These change what conditions see of a user.
	ByUserTags Lead = "ByUserTags"
	ByUserName Lead = "ByUserName"

	// These issue a credential of a user, or activate one again.
	ByAccessKey         Lead = "ByAccessKey"
	ByAccessKeyStatus   Lead = "ByAccessKeyStatus"
	ByToken             Lead = "ByToken"
	ByCertificate       Lead = "ByCertificate"
	ByCertificateStatus Lead = "ByCertificateStatus"

	ByRoleSession   Lead = "ByRoleSession"
	ByFederatedUser Lead = "ByFederatedUser"
	ByTrustPolicy   Lead = "ByTrustPolicy"
	// ByProvider changes which tokens count as an identity provider's.
	ByProvider Lead = "ByProvider"
	// ByNewProvider registers a provider that a trust policy may name already.
	ByNewProvider Lead = "ByNewProvider"
)

// actionLead is a line of the generated table, which is sorted by action.
type actionLead struct {
	action string
	lead   Lead
}

// LeadOf returns the lead of an action as policies write it, "" if its row declares none.
func LeadOf(action string) Lead {
	i, found := slices.BinarySearchFunc(leads, action, func(l actionLead, a string) int { return strings.Compare(l.action, a) })
	if !found {
		return ""
	}
	return leads[i].lead
}

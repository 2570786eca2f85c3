package node

import (
	"github.com/trentkms/trent/api/facts"
	"github.com/trentkms/trent/region/policy"
)

func (n *Node) guardrailsOpenToSecrets() string {
	var found []string
	for limits := range n.cluster.State().AllAccountLimits() {
		var docs []*policy.Policy
		var names []string
		for _, g := range limits.Guardrails {
			// A document that does not compile refuses every request of the account.
			if doc, err := facts.Compile(nil, limits.Account, policy.Guardrail, g.Document, nil); err == nil {
				docs, names = append(docs, doc), append(names, g.Name)
			}
		}
		for i, flaws := range policy.OpenSecrets(nil, docs...) {
			if len(flaws) > 0 {
				found = append(found, limits.Account+"/"+names[i])
			}
		}
	}
	return listOfFirst("Guard rails that restrict kms:Decrypt but not secrets", found)
}

func (n *Node) endpointsOpenToSecrets() string {
	var names []string
	for name, f := range n.policyFiles.Range {
		if f.(*policyFile).opensSecrets.Load() {
			names = append(names, name.(string))
		}
	}
	return listOf("Listeners whose endpoint policy restricts kms:Decrypt but not secrets", names)
}

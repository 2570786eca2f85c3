package api

import (
	"github.com/trentkms/trent/internal/base/effect"
	"github.com/trentkms/trent/internal/service/access"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/keystate"
)

// analysisOperations tell who may use keys.
func analysisOperations() []*Operation {
	return []*Operation{
		define(analysisRow("GetKeyAccess", "KeyId", "Actions", "Principal", "IncludeNoAccess", "Limit"), access.GetKeyAccess),
		define(analysisRow("CompareKeyPolicies", "KeyId", "Actions", "Limit"), access.CompareKeyPolicies),
		define(analysisRow("CheckPolicy", "PolicyType"), access.CheckPolicy),
		define(analysisRow("CheckKeyrings", "Limit"), access.CheckKeyrings),
		define(analysisRow("ListKeyInventory", "Limit"), access.ListKeyInventory),
	}
}

func explainRefusal(find access.Find) *Operation {
	return define(analysisRow("ExplainRefusal", "EventId"), find.ExplainRefusal)
}

func analysisRow(name string, request ...string) Row {
	return Row{
		Name: name, Class: Read, Effects: effect.ReadsMetadata, Aliases: true, States: keystate.Always, Request: request,
		Errors: also(ofKey, fault.InvalidMarkerException, fault.MalformedPolicyDocumentException, fault.LimitExceededException),
	}
}

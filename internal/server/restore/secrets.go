package restore

import (
	"encoding/json"
	"strings"
)

// addSecret lists a change of secrets, and reports whether the record is one. Each protocol has its
// own names for these events, but all note the secret and the actions in additionalEventData.
func (t *history) addSecret(r *record, keyring string) bool {
	if r.EventName == "EraseSecret" {
		return true // the restored region erases it again, or its destruction is listed
	}
	var notes map[string]any
	if json.Unmarshal(r.Notes, &notes) != nil || notes["secretChange"] == nil {
		return false
	}
	list := &t.Lost
	for name, value := range notes {
		actions, _ := value.(string)
		for action := range strings.SplitSeq(actions, ",") {
			// A secret that was undeleted would be erased if that is not repeated.
			if strings.HasPrefix(name, "secretChange") && action != "CreateSecret" && action != "PutSecretValue" {
				list = &t.Revoked
			}
		}
	}
	*list = append(*list, Change{
		Time: r.EventTime, Index: r.index, Event: r.EventName, Resource: keyring, Principal: r.UserIdentity.ARN, Request: r.Notes,
	})
	return true
}

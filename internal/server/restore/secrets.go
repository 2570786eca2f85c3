package restore

import (
	"encoding/json"
	"strings"

	"github.com/trentkms/trent/internal/base/effect"
	"github.com/trentkms/trent/region/policy"
)

// addSecret lists a change of secrets, and reports whether the record is one. Each protocol has its
// own names for these events, but all note the secret and the actions in additionalEventData.
func (t *history) addSecret(r *record, keyring string) bool {
	var notes map[string]any
	if json.Unmarshal(r.Notes, &notes) != nil || notes["secretChange"] == nil {
		return false
	}
	var effects effect.Set
	revoked := false
	for name, value := range notes {
		actions, _ := value.(string)
		for action := range strings.SplitSeq(actions, ",") {
			if strings.HasPrefix(name, "secretChange") {
				ofAction := effect.OfAction(policy.SecretsPrefix + action)
				effects |= ofAction
				revoked = revoked || revokes(ofAction)
			}
		}
	}
	t.list(Change{
		Time: r.EventTime, Index: r.index, Event: r.EventName, Resource: keyring, Principal: r.UserIdentity.ARN, Request: r.Notes,
	}, effects, revoked)
	return true
}

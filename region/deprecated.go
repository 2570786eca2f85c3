package region

import "github.com/trentkms/trent/region/policy"

// DefaultKeyPolicy returns the policy of a key that was created without one.
//
// Deprecated: use [policy.DefaultKeyPolicy].
func DefaultKeyPolicy(partition, account string) string {
	return policy.DefaultKeyPolicy(partition, account)
}

package region

import "strings"

// A rehearsal is a cluster that was restored to test a backup, while production runs on. Its
// cluster ID says so: the ID is in the replicated state, in every node's log and certificate and in
// every snapshot, whatever the feature level, and a joining node learns it before it first starts.

const rehearsalPrefix = "rehearsal-"

// RehearsalID turns a new cluster ID into that of a rehearsal.
func RehearsalID(clusterID string) string {
	_, rest, _ := strings.Cut(clusterID, "-")
	return rehearsalPrefix + rest
}

// IsRehearsal reports whether a cluster is a rehearsal.
func IsRehearsal(clusterID string) bool { return strings.HasPrefix(clusterID, rehearsalPrefix) }

// Rehearsal reports whether this cluster is a rehearsal.
func (s *Service) Rehearsal() bool {
	r := s.State().Region()
	return r != nil && IsRehearsal(r.ClusterID)
}

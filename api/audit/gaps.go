package audit

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// Gap is something that an answer about the past leaves out.
type Gap struct {
	Reason GapReason `json:"reason"`
	Node   string    `json:"node,omitempty"`
	// From and To bound what is missing. A zero time sets no bound.
	From time.Time `json:"from,omitzero"`
	To   time.Time `json:"to,omitzero"`
}

// GapReason says why something is missing.
type GapReason string

// The reasons. Only GapUnreachable can pass.
const (
	GapUnreachable GapReason = "Unreachable" // a member did not answer
	GapNodeRemoved GapReason = "NodeRemoved" // a node has left the region with what it recorded
	GapExpired     GapReason = "Expired"     // removed by retention, or archived
	GapNotCounted  GapReason = "NotCounted"  // usage: before an upgrade, lost in a crash, or too many series
	GapQuietKey    GapReason = "QuietKey"    // usage: only the busiest keys are counted by the minute
)

// String describes the gap in a sentence.
func (g Gap) String() string {
	from, to, when := g.From.UTC().Format(time.RFC3339), g.To.UTC().Format(time.RFC3339), ""
	switch {
	case !g.From.IsZero() && !g.To.IsZero():
		when = " between " + from + " and " + to
	case !g.To.IsZero():
		when = " before " + to
	}
	switch g.Reason {
	case GapUnreachable:
		return fmt.Sprintf("Node %s did not answer. Calls that it served are missing.", g.Node)
	case GapNodeRemoved:
		return fmt.Sprintf("Node %s was removed. Calls that it served%s are missing.", g.Node, when)
	case GapExpired:
		if g.Node == "" {
			return fmt.Sprintf("The calls%s are no longer in this log.", when)
		}
		return fmt.Sprintf("Node %s no longer keeps the calls%s.", g.Node, when)
	case GapNotCounted:
		return fmt.Sprintf("Node %s has no counts%s.", g.Node, when)
	case GapQuietKey:
		return fmt.Sprintf("On node %s the key was not among the busiest%s. Only its daily counts are complete.", g.Node, when)
	}
	return fmt.Sprintf("Calls of node %s%s are missing: %s.", g.Node, when, g.Reason)
}

// GapsWithin returns the gaps that touch [from, to), in a fixed order. A zero time sets no bound.
func GapsWithin(gaps []Gap, from, to time.Time) []Gap {
	gaps = slices.DeleteFunc(slices.Clone(gaps), func(g Gap) bool {
		return !g.To.IsZero() && !g.To.After(from) || !to.IsZero() && !g.From.Before(to)
	})
	slices.SortStableFunc(gaps, func(a, b Gap) int { return strings.Compare(a.Node, b.Node) })
	return gaps
}

// Gaps returns the periods whose segments are no longer in dir, oldest first, without the node's name.
func Gaps(dir string) ([]Gap, error) {
	names, err := dirFS{dir}.names()
	if err != nil {
		return nil, fmt.Errorf("audit: listing the log: %w", err)
	}
	var gaps []Gap
	var before slot
	for _, s := range list(names).slots {
		if s.segment() == "" {
			continue
		}
		if s.number != before.number+1 {
			// Names have whole seconds, so the segment before can have records of the same one.
			gaps = append(gaps, Gap{Reason: GapExpired, From: before.began(), To: s.began().Add(time.Second)})
		}
		before = s
	}
	return gaps, nil
}

// began is the time in the name of the slot's segment, zero if it has none.
func (s *slot) began() time.Time {
	name := strings.TrimSuffix(s.segment(), segmentSuffix)
	t, _ := time.Parse(nameTimeLayout, name[strings.LastIndexByte(name, '-')+1:])
	return t
}

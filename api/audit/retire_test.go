package audit

import "testing"

// A segment whose head is late must not be overtaken: the gap behind it would look like tampering.
func TestRetentionWaitsForLateHeads(t *testing.T) {
	withStill(t, func(t *testing.T, s still, l *Log) {
		s.append(numbered(1))
		s.next()
		late := l.heads.all()[0]
		l.heads.pending = nil // as while its segment is still being closed
		s.append(numbered(2))
		s.sealed()
		l.cfg.KeepSize = 1
		ends(t, "upkeep", l.keepUp(t.Context()), nil)
		equal(t, "segments while the first has no head", len(s.segments()), 3)
		l.heads.push(late)
		ends(t, "heads", l.handleHeads(t.Context()), nil)
		ends(t, "upkeep", l.keepUp(t.Context()), nil)
		equal(t, "segments afterwards", len(s.segments()), 1)
		equal(t, "findings", s.verifyWith(VerifyOptions{}).Findings, nil)
	})
}

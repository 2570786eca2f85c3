package cluster

import (
	"time"

	"github.com/hashicorp/raft"
)

// repeatsPerTimeout is how often within HeartbeatTimeout an idle leader repeats itself. Heartbeats
// alone would keep it in office, but followers stand for election in turn (silence.go) only if they
// last heard their leader at nearly the same time.
const repeatsPerTimeout = 4 * silenceStep

// quietPipeline drops most requests that tell a follower nothing new. The library sends one after
// each CommitTimeout, which is short so that news of a commit goes out soon.
type quietPipeline struct {
	raft.AppendPipeline
	every time.Duration

	// The latest request that was sent. The library sends from one goroutine.
	told   logPosition
	at     time.Time
	called time.Time // for any request
}

// logPosition is what a follower knows once it has taken a request.
type logPosition struct{ term, last, commit uint64 }

// AppendEntries implements raft.AppendPipeline. A dropped request has no future: the library takes
// futures from Consumer only.
func (p *quietPipeline) AppendEntries(r *raft.AppendEntriesRequest, out *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	tells := logPosition{r.Term, r.PrevLogEntry + uint64(len(r.Entries)), r.LeaderCommitIndex}
	now := time.Now()
	// Requests that follow each other faster than any CommitTimeout come from a transfer of
	// leadership. That loop has to wait for room in the pipeline, or it would spin.
	timed := now.Sub(p.called) >= time.Millisecond
	p.called = now
	if timed && len(r.Entries) == 0 && tells == p.told && now.Sub(p.at) < p.every {
		return nil, nil
	}
	p.told, p.at = tells, now
	return p.AppendPipeline.AppendEntries(r, out)
}

package pipeline

import "maps"

// Reserved returns how many bytes all requests so far have reserved for bodies and responses. Tests
// compare that with what the requests have allocated.
func (p *Pipeline) Reserved() int64 {
	return p.limits.bodies.Given() + p.limits.responses.Given() + p.limits.anonymous.Given()
}

// WithoutResponses runs f while there is no memory for large responses. Tests so see that an answer
// is not built before its memory is reserved.
func (p *Pipeline) WithoutResponses(f func()) {
	if p.limits.responses.Take("", maxResponses, maxResponses) {
		defer p.limits.responses.Return("", maxResponses)
	}
	f()
}

// Held returns how much of each resource requests hold now, also of the limits that other pipelines
// share. It is empty when no request is under way, which the fixtures of all tests check.
func (p *Pipeline) Held() map[string]int64 {
	l := p.limits
	seats, queued := l.load()
	held := map[string]int64{
		"slots": p.slots.total.Load(), "waiting": p.waiting.total.Load(),
		"bodies": l.bodies.Taken(), "responses": l.responses.Taken(), "anonymous": l.anonymous.Taken(),
		"questions": l.questions.Taken(), "turns": seats, "queue": queued,
	}
	for account, own := range *p.slots.accounts.Load() {
		held["slots of "+account] = own.Load()
	}
	for i := range p.waiting.networks {
		if n := p.waiting.networks[i].Load(); n != 0 {
			held["waiting of networks"] += n
		}
	}
	maps.DeleteFunc(held, func(_ string, n int64) bool { return n == 0 })
	return held
}

package pipeline

import "maps"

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

package multiregion

import (
	"time"

	"github.com/trentkms/trent/fsm"
)

// postponed is something that another region has handed out and that this one could not take in, such as material that its HSM refuses. Each
// hand-out is work for both HSMs, and most are recorded in the other region's audit log.
type postponed struct {
	cause error
	wait  time.Duration
	until time.Time
}

// maxPostponed bounds how much is remembered for each region.
const maxPostponed = 4096

// What can be postponed besides single materials (materialName).
const (
	allMaterial = "material"
	sessionKeys = "session keys"
	accessKeys  = "access keys"
)

func materialName(account, id string, material []byte) string {
	return account + "\x00" + id + "\x00" + string(material)
}

// postponed returns why the region is not asked for something now, nil if it is.
func (p *peer) postponed(what string) error {
	p.Lock()
	defer p.Unlock()
	if s, ok := p.intake[what]; ok && time.Now().Before(s.until) {
		return s.cause
	}
	return nil
}

// postponedFor returns why one of the materials that a document lacks is not asked for now: without it, the others are of no use.
func (p *peer) postponedFor(d *fsm.KeyDoc, materials [][]byte) error {
	for _, id := range materials {
		if err := p.postponed(materialName(d.Account, d.ID, id)); err != nil {
			return err
		}
	}
	return nil
}

// tookIn notes how it went. After each failure the region is asked later, up to rarely rounds.
func (p *peer) tookIn(what string, err error, every time.Duration) {
	p.Lock()
	defer p.Unlock()
	if err == nil {
		delete(p.intake, what)
		return
	}
	s := p.intake[what]
	s.cause, s.wait = err, min(max(2*s.wait, every), rarely*every)
	s.until = time.Now().Add(s.wait)
	if len(p.intake) >= maxPostponed {
		for other := range p.intake { // any one
			delete(p.intake, other)
			break
		}
	}
	p.intake[what] = s
}

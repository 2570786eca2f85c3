package fair

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestBytes(t *testing.T) {
	b := NewBytes(1000)
	fill := func(tenant string, most int64) (n int64) {
		for b.Take(tenant, 1, most) {
			n++
		}
		return n
	}
	if got, want := []int64{fill("a", 1000), fill("b", 1000), fill("c", 5)}, []int64{800, 160, 5}; !slices.Equal(got, want) {
		t.Errorf("tenants in turn get %v bytes, want %v", got, want)
	}
	b.Return("a", 800)
	if b.Taken() != 165 || len(b.held) != 2 {
		t.Errorf("after Return, %d tenants hold %d bytes, want 2 and 165", len(b.held), b.Taken())
	}
}

const capacity = 32 << 20

// write has a principal call as fast as it is admitted for some seconds, and returns the bytes.
func write(a *Audit, account, principal string, seconds int) (bytes int) {
	for range seconds {
		for i := 0; i < 100 && a.Admits(account, principal); i++ {
			a.Wrote(account, principal, 16<<10)
			bytes += 16 << 10
		}
		time.Sleep(time.Second)
	}
	return bytes
}

func TestAuditSlowsTheHeaviest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := NewAudit(time.Hour)
		a.SetCapacity(capacity)
		a.Wrote("quiet", "app", 1000)
		if got := write(a, "loud", "app", 3599); got > capacity*3/4 || got < capacity/2 {
			t.Errorf("in an hour an account writes %d bytes, want about two thirds of %d", got, capacity)
		}
		a.Wrote("loud", "app", 64<<10)
		if app, admin, other := a.Admits("loud", "app"), a.Admits("loud", "admin"), a.Admits("quiet", "app"); app || !admin || !other {
			t.Errorf("Admits = %v for the flood, %v for its administrator and %v for another account, want only the last two", app, admin, other)
		}
		evaded := 0
		for i := range 1000 {
			evaded += write(a, "loud", fmt.Sprint("session", i), 1)
		}
		if evaded > capacity/8 {
			t.Errorf("a thousand principals write %d bytes in as many seconds, want little more than one", evaded)
		}
		time.Sleep(time.Hour)
		if got, want := write(a, "loud", "app", 100), 100*100*16<<10; got != want {
			t.Errorf("an account that is alone writes %d bytes, want all %d", got, want)
		}
	})
}

func TestAuditWithoutLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		off := NewAudit(0)
		off.SetCapacity(capacity)
		for _, a := range []*Audit{NewAudit(time.Hour), off} {
			a.Wrote("quiet", "app", 1000)
			if got, want := write(a, "loud", "app", 100), 100*100*16<<10; got != want {
				t.Errorf("window %v: an account writes %d bytes, want all %d", a.window, got, want)
			}
			a.Refused("loud", "app", refusalBurst+refusalRate/2)
			_, floods := a.Refusal("loud", "app")
			time.Sleep(time.Second)
			if recorded, _ := a.Refusal("loud", "app"); !floods || !recorded {
				t.Errorf("window %v: a flood is noticed: %v, and forgiven after a second: %v, want both", a.window, floods, recorded)
			}
		}
	})
}

func TestAuditOfRefusals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := NewAudit(time.Hour)
		a.SetCapacity(capacity)
		a.Wrote("quiet", "app", 1000)
		flood := func(principal string) (bytes int) {
			for recorded, _ := a.Refusal("loud", principal); recorded; recorded, _ = a.Refusal("loud", principal) {
				a.Refused("loud", principal, 4096)
				bytes += 4096
			}
			return bytes
		}
		total := flood("first")
		if recorded, floods := a.Refusal("loud", "colleague"); total != capacity/32 || !recorded || floods || !a.Admits("loud", "first") {
			t.Errorf("after %d bytes of refusals (want %d) a colleague is recorded: %v, floods: %v", total, capacity/32, recorded, floods)
		}
		for i := range 10 * maxPrincipals {
			total += flood(fmt.Sprint(i))
		}
		if known := len(a.accounts["loud"].refusals.principals); total != capacity/8 || known > maxPrincipals+1 {
			t.Errorf("many principals write %d bytes and %d are remembered, want %d and at most %d", total, known, capacity/8, maxPrincipals+1)
		}
	})
}

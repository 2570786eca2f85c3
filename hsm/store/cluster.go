package store

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"
)

// HSM is one HSM of a cluster, as this node reaches it.
type HSM struct {
	Name string
	// Zone is the failure domain of the HSM.
	Zone  string
	Token Token
	// Env is added to the environment of the worker: vendors' libraries find their configuration through it.
	Env map[string]string
}

// Cluster is an HSM cluster, as this node reaches it. It must not be changed.
type Cluster struct {
	ID   string
	HSMs []HSM
	// PINPrefix comes before the password in the PIN: some tokens expect the user's name there.
	PINPrefix string
	// Command starts a worker, which calls [Work] with its standard input and [Answers].
	Command []string
	Logger  *slog.Logger

	probes singleflight.Group
}

// open starts a worker and makes it find its token.
func (c *Cluster) open(ctx context.Context, h *HSM) (*process, int, error) {
	p, err := start(c.Command, h, c.Logger)
	if err != nil {
		return nil, 0, err
	}
	a, err := p.ask(ctx, openWithin, &request{Operation: opOpen, Token: &h.Token})
	if err != nil {
		p.close()
		return nil, 0, err
	}
	return p, a.MaxPIN, nil
}

// pin returns the PIN for a password, in the token's form. The caller wipes it.
func (c *Cluster) pin(password []byte) []byte {
	return append(append(make([]byte, 0, len(c.PINPrefix)+len(password)), c.PINPrefix...), password...)
}

func (c *Cluster) login(ctx context.Context, p *process, password []byte) error {
	pin := c.pin(password)
	defer clear(pin)
	_, err := p.ask(ctx, openWithin, &request{Operation: opLogin, PIN: pin})
	return err
}

// Active is the result of Probe.
type Active struct {
	HSMs, Zones int
	// LongestPassword is the longest password that all present tokens accept, in bytes.
	LongestPassword int
}

// Probe counts the HSMs that answer now, without logging in. Callers who come while it counts share the result, so that a tenant who asks often does
// not fill the node with workers.
func (c *Cluster) Probe(ctx context.Context) (Active, error) {
	result := c.probes.DoChan("", func() (any, error) { return c.count(context.Background()) })
	select {
	case r := <-result:
		return r.Val.(Active), r.Err
	case <-ctx.Done():
		return Active{}, ctx.Err()
	}
}

func (c *Cluster) count(ctx context.Context) (a Active, err error) {
	var mu sync.Mutex
	var zones []string
	var all sync.WaitGroup
	for i := range c.HSMs {
		h := &c.HSMs[i]
		all.Go(func() {
			p, longest, failed := c.open(ctx, h)
			if failed == nil {
				defer p.close()
			}
			mu.Lock()
			defer mu.Unlock()
			if failed != nil {
				err = failed
				return
			}
			if longest -= len(c.PINPrefix); a.HSMs == 0 || longest < a.LongestPassword {
				a.LongestPassword = longest
			}
			a.HSMs++
			if !slices.Contains(zones, h.Zone) {
				zones = append(zones, h.Zone)
			}
		})
	}
	all.Wait()
	a.Zones = len(zones)
	if a.HSMs > 0 {
		err = nil
	}
	return a, err
}

// ChangePassword gives the cluster's user the next password, through every HSM that answers, and succeeds if one of them has it. doubt says
// that an earlier attempt may have done so already, or may still be doing it. After a failure, doubtful says the same about this attempt.
//
// Unless one HSM accepts a password, it presents at most four in all, since HSMs may count wrong ones together: after about five, the user is
// locked out.
func (c *Cluster) ChangePassword(ctx context.Context, password, next []byte, doubt bool) (doubtful bool, err error) {
	changed, sent, refusals := false, false, 0
	var refused, lost error
	for i := range c.HSMs {
		if ctx.Err() != nil || refusals == 2 && !changed {
			break
		}
		h := &c.HSMs[i]
		order := [][]byte{password}
		switch {
		case changed: // most clusters pass it on to all their HSMs
			order = [][]byte{next, password}
		case doubt: // in this order, because it may change while the old one is being tried
			order = [][]byte{password, next}
		}
		unknown, err := c.change(ctx, h, order, next)
		sent = sent || unknown
		switch {
		case err == nil:
			changed = true
			continue
		case CauseOf(err).login():
			refused = err
			refusals++
		default:
			lost = err
		}
		c.Logger.Warn("an HSM has not received the new password", "cluster", c.ID, "hsm", h.Name, "error", err)
	}
	switch {
	case changed:
		return false, nil
	case refused != nil:
		return sent || doubt && refusals < len(c.HSMs), refused
	}
	return doubt || sent, cmp.Or(lost, ctx.Err())
}

// change logs in with the first password that is right, and sets next. unknown says that it may have set next, whatever the error.
func (c *Cluster) change(ctx context.Context, h *HSM, order [][]byte, next []byte) (unknown bool, err error) {
	p, _, err := c.open(ctx, h)
	if err != nil {
		return false, err
	}
	defer p.close()
	for _, password := range order {
		if err = c.login(ctx, p, password); err == nil {
			if bytes.Equal(password, next) {
				return false, nil
			}
			old, pin := c.pin(password), c.pin(next)
			defer clear(old)
			defer clear(pin)
			_, err = p.ask(ctx, openWithin, &request{Operation: opSetPassword, PIN: old, NewPIN: pin})
			// After a login with it, the old one is only wrong if an earlier attempt has changed it meanwhile.
			return err != nil && (ctx.Err() != nil || CauseOf(err) == Unreachable || CauseOf(err) == WrongPassword), err
		}
		if !errors.Is(err, &Error{Cause: WrongPassword}) {
			break
		}
	}
	return false, err
}

// Pace of new attempts to reach an HSM.
const (
	firstPause   = 250 * time.Millisecond
	longestPause = 30 * time.Second
	wantedPause  = time.Second // the longest while calls need the HSM
)

package api

import (
	"errors"
	"net/netip"
	"slices"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/trentkms/trent/internal/base/fair"
	"github.com/trentkms/trent/region/fault"
)

const (
	// maxForwarded bounds the requests that wait for other regions: anyone who can reach the node can
	// send them, and they must not use up the slots of local requests.
	maxForwarded = 128
	// maxForwardedTo bounds those for one region. A connection between regions serves 64 requests at a
	// time, and replication needs some of them.
	maxForwardedTo = 48
)

var errForwardSlots = errors.New("too many requests wait for other regions")

// sender is who a forwarded request counts against: its account if this region can verify the
// signature, else the client's network. An access key id alone proves nothing.
type sender struct {
	account string
	network netip.Prefix
}

// unverified is the sender at a client's address. An IPv6 client usually has a whole /64.
func unverified(ip string) sender {
	addr, _ := netip.ParseAddr(ip) // clients without an address share the zero prefix
	network, _ := addr.Prefix(min(addr.BitLen(), 64))
	return sender{network: network}
}

// forwardSlots shares the slots of forwarded requests between senders and regions. It is safe for
// concurrent use.
type forwardSlots struct {
	max     int
	refused *prometheus.CounterVec

	mu      sync.Mutex
	holders []slotHolder // at most max, so that counting them is cheap
}

type slotHolder struct {
	region string
	sender
}

// take takes a slot for a request to a region, and returns the function that gives it back.
func (s *forwardSlots) take(region string, by sender) (release func(), err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	// The rule holds for the node's slots and for the region's.
	if !s.hasRoom("", s.max, by) || !s.hasRoom(region, maxForwardedTo, by) {
		s.refused.WithLabelValues(region, by.account).Inc()
		return nil, fault.Unavailable(errForwardSlots)
	}
	h := slotHolder{region, by}
	s.holders = append(s.holders, h)
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		i := slices.Index(s.holders, h)
		s.holders = slices.Delete(s.holders, i, i+1)
	}, nil
}

// hasRoom applies the share to the slots of a region, or for "" to all. Unverified senders together
// get two shares, so that many addresses leave room for accounts.
func (s *forwardSlots) hasRoom(region string, free int, by sender) bool {
	own, sameAccount := 0, 0
	for _, h := range s.holders {
		if region != "" && h.region != region {
			continue
		}
		free--
		if h.account == by.account {
			sameAccount++
		}
		if h.sender == by {
			own++
		}
	}
	return own < fair.Factor*free && sameAccount < 2*fair.Factor*free
}

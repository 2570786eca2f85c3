package api

import (
	"fmt"
	"sync/atomic"

	"github.com/trentkms/trent/api/console"
	"github.com/trentkms/trent/region/policy"
)

// Endpoint describes a listener to the requests that come over it. Its fields must not change once requests come; the zero Endpoint is a
// public listener. It is safe for concurrent use.
type Endpoint struct {
	// VpceID makes the listener a private endpoint: vpce- and 17 hex digits. VpcID is the network that it stands for, "" for none.
	VpceID, VpcID string
	// Secure says that TLS ended before the listener, at a load balancer that is trusted.
	Secure bool
	// Console serves the web console on the listener; nil for none.
	Console *console.Console

	policy atomic.Pointer[policy.Policy]
	// from is the region that has passed a request on, "" for requests that came from a client.
	from string
}

// SetPolicy sets the endpoint policy: a request succeeds only if it allows it too. It applies from the next decision on. Without one, only
// the other policies decide.
func (e *Endpoint) SetPolicy(document string) error {
	p, err := policy.Parse(document, policy.EndpointPolicy)
	if err != nil {
		return fmt.Errorf("endpoint policy: %w", err)
	}
	e.policy.Store(p)
	return nil
}

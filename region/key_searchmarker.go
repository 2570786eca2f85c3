package region

import (
	"context"
	"encoding/binary"

	"github.com/trentkms/trent/region/envelope"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/shape"
)

// A marker is readable, which is harmless where it names an item that its page has shown. A place in
// an order by date names the date, account and id of whatever key the search has passed last, so it
// is encrypted: the domain key's version (4 bytes), then the place, sealed like a grant token.

// hiddenScope is added to the filter of such markers, so that nodes of 0.2.0 refuse them.
const hiddenScope = "\x00hidden"

func hiddenBinding(c *Call) []byte { return []byte("marker\x00" + c.Caller.Account) }

// sealHiddenMarker is [Call.SealMarker] for a place that the caller must not read.
func (s *Service) sealHiddenMarker(ctx context.Context, c *Call, filter, place string) (string, error) {
	d := c.State.ActiveDomainKey()
	if d == nil {
		return "", fault.Unavailable(errNoDomain)
	}
	prf, err := s.grantTokenPRF(ctx, d)
	if err != nil {
		return "", err
	}
	sealed, err := envelope.SealSecret(ctx, prf, hiddenBinding(c), []byte(place))
	if err != nil {
		return "", fault.Internal(err)
	}
	return c.SealMarker(filter+hiddenScope, string(append(binary.BigEndian.AppendUint32(nil, d.Version), sealed...))), nil
}

// openHiddenMarker is the reverse. It also opens readable markers, which nodes of 0.2.0 hand out.
func (s *Service) openHiddenMarker(ctx context.Context, c *Call, filter string, marker shape.Opt[string]) (string, error) {
	text, err := c.OpenMarker(filter+hiddenScope, marker)
	if err != nil || len(text) < 4 {
		return c.OpenMarker(filter, marker)
	}
	d := c.State.DomainKey(binary.BigEndian.Uint32([]byte(text)))
	if d == nil {
		return "", fault.InvalidMarker()
	}
	prf, err := s.grantTokenPRF(ctx, d)
	if err != nil {
		return "", err
	}
	place, err := envelope.OpenSecret(ctx, prf, hiddenBinding(c), []byte(text[4:]))
	if err != nil {
		return "", fault.InvalidMarker()
	}
	return string(place), nil
}

package kmip

import (
	"testing"

	"github.com/trentkms/trent/internal/protocol/kmip/ttlv"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/work"
)

// TestEmptyFilterIsCharged: a filter that asks for no member still pays for the structure that it reads.
func TestEmptyFilterIsCharged(t *testing.T) {
	budget := work.New(t.Context())
	c := &call{request: &region.Call{Work: &budget}}
	large := stored("x-large", ttlv.Struct(tagAttributeValue, bytesItem(tagData, make([]byte, 16<<10))))
	empty := ttlv.Struct(tagAttributeValue)
	matches := c.matches(&filter{attribute: stored("x-large", empty), value: empty}, large)
	if steps, _ := budget.Spent(); !matches || steps < len(large.Value)/16 {
		t.Errorf("matches = %t after %d steps, want true after at least %d", matches, steps, len(large.Value)/16)
	}
}

package api

import (
	"slices"
	"testing"
	"time"
)

// TestDates: SDKs correct their clocks by this header, so it follows the clock in both directions.
func TestDates(t *testing.T) {
	var d dates
	noon := time.Date(2026, 3, 1, 13, 0, 0, 0, time.FixedZone("CET", 3600))
	for _, c := range []struct {
		after time.Duration
		want  string
	}{{0, "12:00:00"}, {999 * time.Millisecond, "12:00:00"}, {time.Second, "12:00:01"}, {-time.Hour, "11:00:00"}} {
		if got := d.at(noon.Add(c.after)); !slices.Equal(got, []string{"Sun, 01 Mar 2026 " + c.want + " GMT"}) {
			t.Errorf("%v after noon: %q", c.after, got)
		}
	}
	if n := testing.AllocsPerRun(10, func() { d.at(noon) }); n != 0 {
		t.Errorf("%v allocations within one second", n)
	}
}

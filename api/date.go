package api

import (
	"net/http"
	"sync/atomic"
	"time"
)

// dates makes the Date header of answers. net/http would format the time anew for each.
type dates struct{ latest atomic.Pointer[date] }

type date struct {
	second int64
	header []string
}

// at returns the header's values at a time. They are shared, and must not be changed.
func (d *dates) at(now time.Time) []string {
	latest := d.latest.Load()
	if latest == nil || latest.second != now.Unix() {
		latest = &date{now.Unix(), []string{now.UTC().Format(http.TimeFormat)}}
		d.latest.Store(latest)
	}
	return latest.header
}

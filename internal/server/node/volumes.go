package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sys/unix"

	"github.com/trentkms/trent/cluster/notify"
	"github.com/trentkms/trent/cmd/trent/config"
)

const (
	// fewInodes is enough for days of snapshots and audit segments, if nothing else takes them.
	fewInodes   = 256
	volumeEvery = 5 * time.Second
)

// volumes watches the file systems that a node writes to. One can have plenty of bytes and no room
// for another file.
type volumes struct {
	dirs   map[string]string // by the label of the metrics
	statfs func(string, *unix.Statfs_t) error
	short  atomic.Pointer[error]
}

func newVolumes(cfg *config.File) *volumes {
	v := &volumes{dirs: map[string]string{"data": cfg.DataDir, "audit": cfg.Audit.Dir}, statfs: unix.Statfs}
	if cfg.Backup != nil {
		v.dirs["backup"] = cfg.Backup.Directory
	}
	return v
}

// err says which volume that requests need is running out of inodes. It does not block.
func (v *volumes) err() error {
	if err := v.short.Load(); err != nil {
		return *err
	}
	return nil
}

func (v *volumes) look() {
	var short error
	for _, name := range []string{"data", "audit"} {
		var st unix.Statfs_t
		if v.statfs(v.dirs[name], &st) == nil && st.Files > 0 && st.Ffree < fewInodes { // Btrfs has no fixed number
			short = errors.Join(short, fmt.Errorf("the volume of %s has fewer than %d inodes left, so new files will soon fail; "+
				"'du --inodes' shows what uses them", v.dirs[name], fewInodes))
		}
	}
	v.short.Store(&short)
}

// watch looks until ctx ends, and logs each problem once.
func (v *volumes) watch(ctx context.Context, log *slog.Logger) {
	for said := ""; ; {
		v.look()
		if err := v.err(); notify.Changed(&said, word(err)) && err != nil {
			log.Error("a volume is running out of inodes", "error", err)
		}
		select {
		case <-time.After(volumeEvery):
		case <-ctx.Done():
			return
		}
	}
}

var (
	volumeLabel      = []string{"volume"}
	volumeFreeBytes  = prometheus.NewDesc("trent_volume_free_bytes", "Free space on the volume of the data, audit or backup directory.", volumeLabel, nil)
	volumeFreeInodes = prometheus.NewDesc("trent_volume_free_inodes", "Free inodes of the volume, if it has a fixed number.", volumeLabel, nil)
	volumeInodes     = prometheus.NewDesc("trent_volume_inodes", "All inodes of the volume, if it has a fixed number.", volumeLabel, nil)
)

// Describe implements prometheus.Collector.
func (v *volumes) Describe(to chan<- *prometheus.Desc) {
	to <- volumeFreeBytes
	to <- volumeFreeInodes
	to <- volumeInodes
}

// Collect implements prometheus.Collector.
func (v *volumes) Collect(to chan<- prometheus.Metric) {
	for name, dir := range v.dirs {
		var st unix.Statfs_t
		if v.statfs(dir, &st) != nil {
			continue
		}
		to <- prometheus.MustNewConstMetric(volumeFreeBytes, prometheus.GaugeValue, float64(st.Bavail)*float64(st.Bsize), name)
		if st.Files > 0 {
			to <- prometheus.MustNewConstMetric(volumeFreeInodes, prometheus.GaugeValue, float64(st.Ffree), name)
			to <- prometheus.MustNewConstMetric(volumeInodes, prometheus.GaugeValue, float64(st.Files), name)
		}
	}
}

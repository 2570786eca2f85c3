package node

import (
	"cmp"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/cluster/places"
	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/base/cache"
	"github.com/trentkms/trent/internal/base/fair"
	"github.com/trentkms/trent/internal/base/memory"
	"github.com/trentkms/trent/internal/request/pipeline"
)

const (
	// connectionMemory is the memory that a node wants for each connection of a listener, in bytes.
	connectionMemory = 192 << 10
	// defaultSessions is pkcs11.DefaultPoolSize, which a build without cgo lacks.
	defaultSessions = 16
	// maxCacheMemory bounds the caches of a node with much memory.
	maxCacheMemory = 1 << 30
	// lowAuditSpace is the free space below which the audit log's volume is shared out, and minAuditSpace
	// the least that is, in bytes.
	lowAuditSpace, minAuditSpace = 4 << 30, 16 << 20
)

// limits fits what tenants share to the node's memory and audit log.
type limits struct {
	*pipeline.Limits
	memory *memory.Watch
	audit  *fair.Audit
}

func newLimits(cfg *config.File, r prometheus.Registerer) *limits {
	l := &limits{memory: memory.Process(), audit: fair.NewAudit(cfg.Audit.Window)}
	shared := pipeline.LimitsConfig{Memory: l.memory.Limit, MemoryShort: l.memory.Short, Audit: l.audit}
	if cfg.HSM.Kind == "pkcs11" {
		shared.Sessions = cmp.Or(cfg.HSM.Sessions, defaultSessions)
	}
	l.Limits = pipeline.NewLimits(shared)
	l.Register(r)
	r.MustRegister(l)
	return l
}

// connections is how many a listener accepts.
func (l *limits) connections() int {
	if l.memory.Limit == 0 {
		return maxConnections
	}
	return int(min(maxConnections, max(maxAdminConnections, l.memory.Limit/connectionMemory)))
}

// watchLimits follows the memory and the audit log's volume until the node ends.
func (n *Node) watchLimits() {
	l := n.limits
	accounts := 0
	for range n.cluster.State().Accounts("") {
		if accounts++; accounts > 1 && n.audit.Status().LastSeq > 0 {
			l.audit.Wrote("before the start", "", 0) // any of them may have records that are not old yet
			break
		}
	}
	every := time.Second
	if l.memory.Limit > 0 {
		every = memory.Every
	}
	tick := time.NewTicker(every)
	defer tick.Stop()
	for short := false; ; {
		status := n.audit.Status()
		l.audit.SetCapacity(auditCapacity(n.cfg.Audit, &status))
		if l.memory.Short() != short {
			if short = !short; short {
				n.log.Warn("memory is low: the node is shedding load from its heaviest clients. If this persists, give it more memory", "limit", l.memory.Limit)
			} else {
				n.log.Info("memory is no longer low")
			}
		}
		l.fitMemory(short, n.cluster.State().StoredBytes(fsm.StorageOfRegion), &n.listening)
		select {
		case <-tick.C:
		case <-n.life.Done():
			return
		}
	}
}

// fitMemory sizes the caches, and closes connections while memory is short.
func (l *limits) fitMemory(short bool, stored int64, listeners *sync.Map) {
	switch {
	case short:
		cache.Shared.SetLimit(cacheMemory(l.memory.Limit, 0) / 4)
		for _, ln := range listeners.Range {
			ln.(*places.Listener).Shed()
		}
	case l.memory.Limit > 0:
		cache.Shared.SetLimit(cacheMemory(l.memory.Limit, stored))
	}
}

// cacheMemory is what the caches may take of the memory limit. They yield to the stored bytes: one
// account can fill both, and the less room is left for garbage, the more often all wait for the
// collector.
func cacheMemory(limit, stored int64) int64 {
	return min(maxCacheMemory, max(limit/4-stored, limit/8))
}

// auditCapacity is how many bytes can be written before a record is removed or refused; 0 if very many.
func auditCapacity(cfg *config.Audit, status *audit.Status) (bytes int64) {
	if cfg.KeepSize > 0 { // whole segments are removed
		bytes = max(cfg.KeepSize-cfg.SegmentSize, cfg.KeepSize/2)
	}
	if free := max(status.Free, minAuditSpace); status.Total > 0 && free < lowAuditSpace && (bytes == 0 || free < bytes) {
		bytes = free
	}
	return bytes
}

var (
	memoryLimitDesc = prometheus.NewDesc("trent_memory_limit_bytes", "Go's memory limit; 0 if there is none.", nil, nil)
	memoryShortDesc = prometheus.NewDesc("trent_memory_short", "1 while the node sheds load for lack of memory.", nil, nil)
	cacheLimitDesc  = prometheus.NewDesc("trent_cache_limit_bytes", "Memory that all caches may take together.", nil, nil)
	cacheBytesDesc  = prometheus.NewDesc("trent_cache_bytes", "Memory of a cache.", []string{"cache"}, nil)
	evictionsDesc   = prometheus.NewDesc("trent_cache_evictions_total", "Entries evicted to make room.", []string{"cache"}, nil)
)

// Describe implements prometheus.Collector.
func (l *limits) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{memoryLimitDesc, memoryShortDesc, cacheLimitDesc, cacheBytesDesc, evictionsDesc} {
		ch <- d
	}
}

// Collect implements prometheus.Collector.
func (l *limits) Collect(ch chan<- prometheus.Metric) {
	limit, caches := cache.Shared.Stats()
	ch <- prometheus.MustNewConstMetric(memoryLimitDesc, prometheus.GaugeValue, float64(l.memory.Limit))
	ch <- prometheus.MustNewConstMetric(memoryShortDesc, prometheus.GaugeValue, bit(l.memory.Short()))
	ch <- prometheus.MustNewConstMetric(cacheLimitDesc, prometheus.GaugeValue, float64(limit))
	for name, s := range caches {
		ch <- prometheus.MustNewConstMetric(cacheBytesDesc, prometheus.GaugeValue, float64(s.Bytes), name)
		ch <- prometheus.MustNewConstMetric(evictionsDesc, prometheus.CounterValue, float64(s.Evictions), name)
	}
}

package pipeline

import (
	"sync"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
)

// heaviest shows the most work that one request of each operation has taken since the node started, next to the limit.
type heaviest struct {
	steps, bytes *prometheus.GaugeVec
	operations   sync.Map // name -> *peaks
}

type peaks struct{ steps, bytes peak }

func newHeaviest() *heaviest {
	return &heaviest{
		steps: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "trent_request_steps_max", Help: "Most steps that one request has taken, by operation. At 16777216 a request is cut short.",
		}, []string{"operation"}),
		bytes: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "trent_answer_bytes_max", Help: "Size of the largest answer, by operation.",
		}, []string{"operation"}),
	}
}

// saw records the work that one request has taken.
func (h *heaviest) saw(operation string, steps, bytes int) {
	v, ok := h.operations.Load(operation)
	if !ok {
		v, _ = h.operations.LoadOrStore(operation, new(peaks))
	}
	p := v.(*peaks)
	p.steps.rise(h.steps, operation, steps)
	p.bytes.rise(h.bytes, operation, bytes)
}

// peak is the highest number so far.
type peak struct {
	most atomic.Int64
	mu   sync.Mutex
}

func (p *peak) rise(shown *prometheus.GaugeVec, operation string, n int) {
	if int64(n) <= p.most.Load() {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if int64(n) > p.most.Load() {
		p.most.Store(int64(n))
		shown.WithLabelValues(operation).Set(float64(n))
	}
}

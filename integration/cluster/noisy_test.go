package cluster_test

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/api/sigv4"
	"github.com/trentkms/trent/internal/testutil"
)

var (
	noisyFor   = flag.Duration("noisy.duration", 0, "how long TestNoisyNeighbour floods, at full size; 0 for the short form")
	noisyNodes = flag.Int("noisy.nodes", 1, "the nodes of TestNoisyNeighbour")
)

// protocols are the ways into the nodes. Each adds its listener and its clients.
var protocols = []func(*neighbours) protocol{awsProtocol}

type protocol struct {
	// listener returns blocks for a node's configuration; it may be nil.
	listener func(*process) string
	// prepare is called once the region and its accounts exist.
	prepare func() ([]call, []noise)
}

// call is something that the quiet account does. It returns the requestID of its audit record.
type call struct {
	name string
	do   func(context.Context, *process) (requestID string, err error)
}

// noise is something that clients of the loud account, or without one, do again and again. It
// returns the outcome in a word. No two rounds have the same number.
type noise struct {
	name    string
	clients int // at full size, over all nodes
	do      func(ctx context.Context, p *process, round int) string
}

// The nodes tell clients apart by their addresses until they know the caller.
const quietAddress, loudAddress, anonymousAddress = "127.0.0.1", "127.0.0.2", "127.0.0.3"

const (
	quietAccount, loudAccount = account, "444455556666"
	nodeMemory                = 1 << 30
	// roundsPerSecond bounds the rounds of one client, whatever the clock does.
	roundsPerSecond = 1000
)

// neighbours is a region with two accounts.
type neighbours struct {
	*regionOf
	quiet, loud sigv4.Credentials // of the root users
	lasts       time.Duration
	shrink      int // divides the clients

	mu       sync.Mutex
	failed   []string
	answered map[*process][]string // the quiet account's request ids
	outcomes map[string]map[string]int
}

// TestNoisyNeighbour has one account and a client without credentials take all they can from nodes
// with 1 GiB. No node may end, and a second account may neither see a call fail nor lose a record.
// Times and memory are printed, not judged. It is not parallel, since it leaves no processor idle.
func TestNoisyNeighbour(t *testing.T) {
	testutil.NotQuick(t)
	if _, err := exec.LookPath("prlimit"); err != nil {
		t.Skip("prlimit of util-linux is not installed")
	}
	n := &neighbours{
		regionOf: emptyRegion(t), lasts: *noisyFor, shrink: 1,
		answered: map[*process][]string{}, outcomes: map[string]map[string]int{},
	}
	log := "keep_size = 2147483648\ncompress = \"zstd\""
	if n.lasts == 0 {
		n.lasts, n.shrink, log = 10*time.Second, 8, "keep_size = 67108864\nsegment_size = 1048576"
	}
	calls, noises := n.open(log)
	without := n.work(calls, min(n.lasts/5, time.Minute))

	flood, stop := context.WithTimeout(t.Context(), n.lasts)
	defer stop()
	var all sync.WaitGroup
	for _, x := range noises {
		n.outcomes[x.name] = map[string]int{}
	}
	for _, x := range noises {
		for i := range (x.clients + n.shrink - 1) / n.shrink {
			all.Go(func() { n.repeat(flood, x, i) })
		}
	}
	all.Go(func() { n.watchMemory(flood, stop) })
	with := n.work(calls, n.lasts)
	all.Wait()

	for _, x := range noises {
		t.Logf("%-32s %v", x.name, n.outcomes[x.name])
	}
	for _, c := range calls {
		a, b := without[c.name], with[c.name]
		t.Logf("%-20s without the neighbour p50 %v, p99 %v (%d calls); with it p50 %v, p99 %v (%d calls)",
			c.name, percentile(a, 50), percentile(a, 99), len(a), percentile(b, 50), percentile(b, 99), len(b))
	}
	lost, records := 0, 0
	for _, p := range n.nodes {
		if !p.running() {
			t.Errorf("%s has ended: %s", p.name, regexp.MustCompile(`(?m)^(fatal error|runtime|panic).*`).FindString(p.log.String()))
		}
		t.Logf("%s: %s", p.name, strings.Join(regexp.MustCompile(`(?m)^trent_(limit_refused|delayed|stored_bytes|connections_displaced).*`).FindAllString(p.metrics(), -1), "\n"))
		lost, records = lost+n.lostRecords(p), records+len(n.answered[p])
	}
	t.Logf("the quiet account: %d failed calls, %d of %d audit records lost", len(n.failed), lost, records)
	if len(n.failed) > 0 || lost > 0 || records == 0 {
		t.Errorf("want records, none lost and no failed call; the first failures:\n%s", strings.Join(n.failed[:min(len(n.failed), 10)], "\n"))
	}
}

// open starts the nodes, with log as their audit block, and prepares the protocols.
func (n *neighbours) open(log string) (calls []call, noises []noise) {
	var all []protocol
	for _, join := range protocols {
		all = append(all, join(n))
	}
	n.under = []string{"prlimit", fmt.Sprint("--data=", nodeMemory)}
	n.shape = func(p *process) string {
		p.ops = free(n.t)
		text := strings.Replace(plain(p), "segment_size = 1048576", log, 1) + fmt.Sprintf("listener \"ops\" {\n  address = %q\n}\n", p.ops)
		for _, proto := range all {
			if proto.listener != nil {
				text += proto.listener(p)
			}
		}
		return text
	}
	first := n.configure()
	n.initialize(n.t, first)
	first.start()
	first.await()
	for len(n.nodes) < *noisyNodes {
		n.join(first)
	}
	n.awaitVoters(*noisyNodes)
	var made struct{ AccessKeyID, SecretAccessKey string }
	if err := json.Unmarshal(n.must("operator", "account", "create", loudAccount, "--format", "json", "--config", first.config), &made); err != nil {
		n.t.Fatal(err)
	}
	n.quiet = sigv4.Credentials{AccessKeyID: n.key, SecretAccessKey: []byte(n.secret)}
	n.loud = sigv4.Credentials{AccessKeyID: made.AccessKeyID, SecretAccessKey: []byte(made.SecretAccessKey)}
	for _, proto := range all {
		c, x := proto.prepare()
		calls, noises = append(calls, c...), append(noises, x...)
	}
	return calls, noises
}

// work makes each call of the quiet account on each node, up to 20 times a second and without retries.
func (n *neighbours) work(calls []call, lasts time.Duration) map[string][]time.Duration {
	const pause = 50 * time.Millisecond
	times, end := map[string][]time.Duration{}, time.Now().Add(lasts)
	var all sync.WaitGroup
	for _, p := range n.nodes {
		for _, c := range calls {
			all.Go(func() {
				for left := lasts / pause; left > 0 && time.Now().Before(end) && p.running(); left-- {
					start := time.Now()
					id, err := c.do(n.t.Context(), p)
					took := time.Since(start)
					n.mu.Lock()
					if times[c.name] = append(times[c.name], took); err != nil {
						n.failed = append(n.failed, fmt.Sprintf("%s %s on %s after %v: %v", start.Format(time.TimeOnly), c.name, p.name, took, err))
					} else {
						n.answered[p] = append(n.answered[p], id)
					}
					n.mu.Unlock()
					time.Sleep(pause)
				}
			})
		}
	}
	all.Wait()
	return times
}

// repeat is one client of a noise.
func (n *neighbours) repeat(ctx context.Context, x noise, client int) {
	for i := range int(n.lasts.Seconds() * roundsPerSecond) {
		outcome := x.do(ctx, n.nodes[client%len(n.nodes)], i*x.clients+client)
		n.mu.Lock()
		if ctx.Err() == nil || i == 0 {
			n.outcomes[x.name][outcome]++
		}
		n.mu.Unlock()
		if ctx.Err() != nil {
			return
		}
	}
}

// watchMemory prints the nodes' memory until ctx ends. It stops the flood when a node has ended.
func (n *neighbours) watchMemory(ctx context.Context, stop func()) {
	tick, start := time.NewTicker(min(n.lasts/10, time.Minute)), time.Now()
	defer tick.Stop()
	for {
		line := fmt.Sprintf("%5.0f s", time.Since(start).Seconds())
		for _, p := range n.nodes {
			if !p.running() {
				stop()
			}
			text := p.metrics()
			line += fmt.Sprintf(" | %s: %4.0f MiB resident, %4.0f mapped by Go, %3.0f stored, short %.0f, %.0f s of processor", p.name,
				sum(text, "process_resident_memory_bytes")/(1<<20), sum(text, "go_memstats_sys_bytes")/(1<<20),
				sum(text, "trent_stored_bytes")/(1<<20), sum(text, "trent_memory_short"), sum(text, "process_cpu_seconds_total"))
		}
		n.t.Log(line)
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// lostRecords counts the calls that a node has answered to the quiet account, and that its log lacks.
func (n *neighbours) lostRecords(p *process) int {
	missing := map[string]bool{}
	for _, id := range n.answered[p] {
		missing[id] = true
	}
	for at, more := (audit.Position{}), true; more; {
		var found []audit.Entry
		var err error
		found, at, more, err = audit.After(n.t.Context(), filepath.Join(p.dir, "data", "audit"), at, audit.Filter{AccountID: quietAccount}, 16<<20)
		if err != nil {
			n.t.Fatalf("reading the audit log of %s: %v", p.name, err)
		}
		for _, e := range found {
			var record struct{ RequestID string }
			if json.Unmarshal(e.Record(), &record) == nil {
				delete(missing, record.RequestID)
			}
		}
	}
	return len(missing)
}

// metrics returns what the node exports, "" if it does not answer.
func (p *process) metrics() string {
	resp, err := (&http.Client{Timeout: 20 * time.Second}).Get("http://" + p.ops + "/metrics") //nolint:noctx // the client has a limit
	if err != nil {
		return ""
	}
	defer func() { _ = resp.Body.Close() }()
	text, _ := io.ReadAll(resp.Body)
	return string(text)
}

// sum adds the series of a metric.
func sum(metrics, name string) (total float64) {
	for _, m := range regexp.MustCompile(`(?m)^`+name+`(?:{.*})? (\S+)$`).FindAllStringSubmatch(metrics, -1) {
		value, _ := strconv.ParseFloat(m[1], 64)
		total += value
	}
	return total
}

func percentile(times []time.Duration, p int) time.Duration {
	if len(times) == 0 {
		return 0
	}
	return slices.Sorted(slices.Values(times))[len(times)*p/100].Round(10 * time.Microsecond)
}

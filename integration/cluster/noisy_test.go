package cluster_test

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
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
	"github.com/trentkms/trent/internal/client/awsclient"
	"github.com/trentkms/trent/internal/testing/testutil"
)

var (
	noisyFor   = flag.Duration("noisy.duration", 0, "how long TestNoisyNeighbour floods, at full size; 0 for the short form")
	noisyOnly  = flag.String("noisy.only", "", "a regular expression for the kinds of flood that TestNoisyNeighbour uses")
	noisyNodes = flag.Int("noisy.nodes", 1, "the nodes of TestNoisyNeighbour")
)

// protocols are the ways into the nodes.
var protocols = []protocol{awsProtocol, vaultProtocol, kmipProtocol}

type protocol struct {
	// serves names a listener of its own, and settings are those beside the address; "" for none.
	serves, settings string
	// calls prepares the quiet account. noises prepares the flood, in the process of the flood.
	calls  func(*neighbours) []call
	noises func(*neighbours) []noise
}

// call is something that the quiet account does. It returns the requestID of its audit record, or the
// eventSource if the protocol does not tell that.
type call struct {
	name string
	do   func(context.Context, *process) (record string, err error)
}

// The nodes tell clients apart by their addresses until they know the caller.
const quietAddress, loudAddress, anonymousAddress = "127.0.0.1", "127.0.0.2", "127.0.0.3"

const (
	quietAccount, loudAccount = account, "444455556666"
	nodeMemory                = 1 << 30
	// regionMiB is what the manual's sizing rule allows to store. The loud account may take most of it.
	regionMiB, accountMiB = (nodeMemory>>20 - 512) / 3, 150
)

// scene is what the process of the flood knows of the region.
type scene struct {
	Region, Dir string
	Nodes       []map[string]string // addresses, by what they serve
	Quiet, Loud sigv4.Credentials   // of the root users
	Lasts       time.Duration
	Only        string // selects noises
	Shrink      int    // divides the clients and the state
}

// neighbours is a region with two accounts.
type neighbours struct {
	*regionOf
	scene
	// fill adds to the loud account's state.
	fill func(ctx context.Context, p *process, round int) string

	mu       sync.Mutex
	failed   []string
	answered map[*process]map[string]int // the records that the quiet account expects
}

func (n *neighbours) address(p *process, serves string) string {
	return n.Nodes[slices.Index(n.nodes, p)][serves]
}

// admin is a client of an account's root user.
func (n *neighbours) admin(root sigv4.Credentials) *awsclient.Client {
	return testutil.Must(awsclient.At("http://"+n.nodes[0].api, n.name, root, ""))(n.t)
}

// TestNoisyNeighbour has one account and a client without credentials take all they can from nodes
// with 1 GiB. No node may end, and a second account may neither see a call fail nor lose a record.
// Times and memory are printed, not judged. It is not parallel, since it leaves no processor idle.
func TestNoisyNeighbour(t *testing.T) {
	if os.Getenv(floodVariable) != "" {
		beFlood(t)
		return
	}
	testutil.NotQuick(t)
	for _, program := range []string{"prlimit", "chrt"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skip(program, "of util-linux is not installed")
		}
	}
	n := &neighbours{regionOf: emptyRegion(t), scene: scene{Lasts: *noisyFor, Only: *noisyOnly, Shrink: 1}, answered: map[*process]map[string]int{}}
	log := "keep_size = 2147483648\ncompress = \"zstd\""
	if n.Lasts == 0 {
		n.Lasts, n.Shrink, log = 5*time.Second, 16, "keep_size = 268435456\nsegment_size = 1048576"
	}
	calls := n.open(log)
	without := n.work(calls, min(n.Lasts/4, 2*time.Minute))

	flood := n.startFlood()
	watching, stop := context.WithCancel(t.Context())
	var watch sync.WaitGroup
	watch.Go(func() { n.watchMemory(watching) })
	with := n.work(calls, n.Lasts)
	stop()
	watch.Wait()
	flood.stop()

	for _, c := range calls {
		a, b := without[c.name], with[c.name]
		t.Logf("%-20s alone p50 %v, p99 %v (%d calls); beside the flood p50 %v, p99 %v (%.1f times), longest %v (%d calls)",
			c.name, percentile(a, 50), percentile(a, 99), len(a), percentile(b, 50), percentile(b, 99),
			float64(percentile(b, 99))/float64(percentile(a, 99)), percentile(b, 100), len(b))
	}
	lost, records := 0, 0
	for _, p := range n.nodes {
		if !p.running() {
			t.Errorf("%s has ended: %s", p.name, regexp.MustCompile(`(?m)^(fatal error|runtime|panic).*`).FindString(p.log.String()))
		}
		t.Logf("%s: %s", p.name, strings.Join(regexp.MustCompile(`(?m)^trent_(limit_refused|delayed|expensive_sec|connections_displaced).*`).FindAllString(p.metrics(), -1), "\n"))
		records += total(n.answered[p])
		lost += n.lostRecords(p)
	}
	t.Logf("the quiet account: %d failed calls, %d of %d audit records lost", len(n.failed), lost, records)
	if len(n.failed) > 0 || lost > 0 || records == 0 {
		t.Errorf("want records, none lost and no failed call; the first failures:\n%s", strings.Join(n.failed[:min(len(n.failed), 10)], "\n"))
	}
}

// listeners configures those of the protocols for a new node.
func (n *neighbours) listeners(p *process) (text string) {
	addresses := map[string]string{"api": p.api}
	for _, proto := range protocols {
		if s := proto.serves; s != "" {
			addresses[s] = free(n.t)
			text += fmt.Sprintf("listener %q {\n  serves = %[1]q\n  address = %q\n  %s\n}\n", s, addresses[s], proto.settings)
		}
	}
	n.Nodes = append(n.Nodes, addresses)
	return text
}

// open starts the nodes, with log as their audit block, and prepares the quiet account.
func (n *neighbours) open(log string) (calls []call) {
	// The threads' stacks count as data, used or not. With small ones the limit is more like a cgroup's.
	n.under = []string{"prlimit", fmt.Sprint("--data=", nodeMemory), fmt.Sprint("--stack=", 1<<20)}
	n.shape = func(p *process) string {
		p.ops, n.answered[p] = free(n.t), map[string]int{}
		text := strings.Replace(plain(p), "segment_size = 1048576", log, 1) + fmt.Sprintf("listener \"ops\" {\n  address = %q\n}\n", p.ops)
		return text + n.listeners(p)
	}
	first := n.configure()
	n.initialize(n.t, first)
	first.start()
	first.await()
	for len(n.nodes) < *noisyNodes {
		n.join(first)
	}
	n.awaitVoters(*noisyNodes)
	n.must("operator", "quotas", "set", "Stored MiB per account", fmt.Sprint(accountMiB/n.Shrink), "--config", first.config)
	n.must("operator", "quotas", "set", "Stored MiB per Region", fmt.Sprint(regionMiB), "--config", first.config)
	var made struct{ AccessKeyID, SecretAccessKey string }
	if err := json.Unmarshal(n.must("operator", "account", "create", loudAccount, "--format", "json", "--config", first.config), &made); err != nil {
		n.t.Fatal(err)
	}
	n.Region, n.Dir = n.name, n.dir
	n.Quiet = sigv4.Credentials{AccessKeyID: n.key, SecretAccessKey: []byte(n.secret)}
	n.Loud = sigv4.Credentials{AccessKeyID: made.AccessKeyID, SecretAccessKey: []byte(made.SecretAccessKey)}
	for _, proto := range protocols {
		calls = append(calls, proto.calls(n)...)
	}
	return calls
}

// work makes each call of the quiet account on each node, without retries. Calls begin at random times,
// ten a second, whether or not the last one has ended: a stall counts for all calls that it meets.
func (n *neighbours) work(calls []call, lasts time.Duration) map[string][]time.Duration {
	const pause = 100 * time.Millisecond
	times, begin := map[string][]time.Duration{}, time.Now()
	once := func(c call, p *process) {
		start := time.Now()
		record, err := c.do(n.t.Context(), p)
		took := time.Since(start)
		n.mu.Lock()
		defer n.mu.Unlock()
		if times[c.name] = append(times[c.name], took); err != nil {
			n.failed = append(n.failed, fmt.Sprintf("%s %s on %s after %v: %v", start.Format(time.TimeOnly), c.name, p.name, took, err))
		} else {
			n.answered[p][record]++
		}
	}
	var all sync.WaitGroup
	for _, p := range n.nodes {
		for _, c := range calls {
			all.Go(func() {
				for i := range lasts / pause {
					time.Sleep(time.Until(begin.Add(i*pause + rand.N(pause)))) //nolint:gosec // no secret
					if !p.running() {
						return
					}
					all.Go(func() { once(c, p) })
				}
			})
		}
	}
	all.Wait()
	return times
}

// watchMemory prints the nodes' memory until ctx ends.
func (n *neighbours) watchMemory(ctx context.Context) {
	tick, start := time.NewTicker(min(n.Lasts/10, time.Minute)), time.Now()
	defer tick.Stop()
	n.t.Log("each node: MiB resident, of heap, stored and on disk; whether memory is short; seconds of processor time")
	for {
		line := fmt.Sprintf("%5.0f s", time.Since(start).Seconds())
		for _, p := range n.nodes {
			text := p.metrics()
			mib := func(name string) float64 { return sum(text, name) / (1 << 20) }
			line += fmt.Sprintf(" | %4.0f %4.0f %3.0f %4d; %.0f; %4.0f", mib("process_resident_memory_bytes"),
				mib("go_memstats_heap_alloc_bytes"), mib("trent_stored_bytes"), bytesBelow(p.dir)>>20,
				sum(text, "trent_memory_short"), sum(text, "process_cpu_seconds_total"))
		}
		n.t.Log(line)
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// bytesBelow adds up the files of a directory that changes meanwhile.
func bytesBelow(dir string) (size int64) {
	_ = filepath.Walk(dir, func(_ string, info os.FileInfo, err error) error {
		if err == nil {
			size += info.Size()
		}
		return nil
	})
	return size
}

// lostRecords counts the calls that a node has answered to the quiet account, and that its log lacks.
func (n *neighbours) lostRecords(p *process) int {
	missing := maps.Clone(n.answered[p])
	for at, more := (audit.Position{}), true; more; {
		var found []audit.Entry
		var err error
		found, at, more, err = audit.After(n.t.Context(), filepath.Join(p.dir, "data", "audit"), at, audit.Filter{AccountID: quietAccount}, 16<<20)
		if err != nil {
			n.t.Fatalf("reading the audit log of %s: %v", p.name, err)
		}
		for _, e := range found {
			var record struct{ RequestID, EventSource string }
			if json.Unmarshal(e.Record(), &record) == nil {
				if delete(missing, record.RequestID); missing[record.EventSource] > 0 {
					missing[record.EventSource]--
				}
			}
		}
	}
	return total(missing)
}

func total(counts map[string]int) (n int) {
	for _, count := range counts {
		n += count
	}
	return n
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
	return slices.Sorted(slices.Values(times))[min(len(times)*p/100, len(times)-1)].Round(10 * time.Microsecond)
}

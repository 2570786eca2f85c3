// Package alerttest evaluates the rules in deploy/prometheus with promtool, on what real nodes
// have answered to scrapes.
package alerttest

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Every is the time between two scrapes as the rules see it. A test need not wait for it to pass.
const Every = 15 * time.Second

// rulesFile is relative to the root of the repository.
const rulesFile = "deploy/prometheus/alerts.yml"

// readRules looks for the rules from the test's directory upwards.
func readRules() ([]byte, error) {
	dir, err := os.Getwd()
	if err != nil {
		return nil, err
	}
	for {
		text, err := fs.ReadFile(os.DirFS(dir), rulesFile)
		if !errors.Is(err, fs.ErrNotExist) || dir == filepath.Dir(dir) {
			return text, err
		}
		dir = filepath.Dir(dir)
	}
}

// Scrapes are the series that Prometheus would have. They are not safe for concurrent use.
type Scrapes struct {
	promtool, rules string
	count           int
	series          map[string][]string
}

var selector = regexp.MustCompile(`\b(trent_\w+|up)\b(\{[^}]*\})?`)

// New skips the test unless TRENT_PROMTOOL names the program.
func New(t testing.TB) *Scrapes {
	t.Helper()
	s := &Scrapes{promtool: os.Getenv("TRENT_PROMTOOL"), series: map[string][]string{}}
	text, err := readRules() // also in a test that is skipped, so that every run finds a wrong path
	if err != nil {
		t.Fatal(err)
	}
	if s.promtool == "" {
		t.Skip("make alerts runs it")
	}
	s.rules = string(text)
	return s
}

// Target is a node, with its labels. Metrics is nil while it is down.
type Target struct {
	Region, Instance string
	Metrics          prometheus.Gatherer
}

// Scrape takes the metrics that the rules use.
func (s *Scrapes) Scrape(t testing.TB, targets ...Target) {
	t.Helper()
	for _, target := range targets {
		own := fmt.Sprintf(`job="trent",region=%q,instance=%q`, target.Region, target.Instance)
		if target.Metrics == nil {
			s.put("up", own, 0)
			continue
		}
		s.put("up", own, 1)
		families, err := target.Metrics.Gather()
		if err != nil {
			t.Errorf("the metrics of %s: %v", target.Instance, err)
		}
		for _, f := range families {
			name := f.GetName()
			if !strings.Contains(s.rules, name) {
				continue
			}
			for _, row := range f.GetMetric() {
				labels := own
				for _, l := range row.GetLabel() {
					label := l.GetName()
					if label == "region" {
						label = "exported_region" // as Prometheus does when the target has the label too
					}
					labels += fmt.Sprintf(",%s=%q", label, l.GetValue())
				}
				h := row.GetHistogram()
				if h == nil {
					s.put(name, labels, row.GetGauge().GetValue()+row.GetCounter().GetValue()) // it is one of them
					continue
				}
				for _, b := range h.GetBucket() {
					s.put(name+"_bucket", fmt.Sprintf(`%s,le="%g"`, labels, b.GetUpperBound()), float64(b.GetCumulativeCount()))
				}
				s.put(name+"_bucket", labels+`,le="+Inf"`, float64(h.GetSampleCount()))
				s.put(name+"_count", labels, float64(h.GetSampleCount()))
				s.put(name+"_sum", labels, h.GetSampleSum())
			}
		}
	}
	s.count++
	for series, values := range s.series {
		if len(values) < s.count {
			s.series[series] = append(values, "stale")
		}
	}
}

func (s *Scrapes) put(name, labels string, v float64) {
	if strings.HasSuffix(name, "_timestamp_seconds") { // promtool's time begins at 0
		v += float64(s.count)*Every.Seconds() - float64(time.Now().Unix())
	}
	series := name + "{" + labels + "}"
	if s.series[series] == nil {
		s.series[series] = slices.Repeat([]string{"_"}, s.count)
	}
	s.series[series] = append(s.series[series], strconv.FormatFloat(v, 'f', -1, 64))
}

type sample struct {
	Value  float64 `json:"value"`
	Labels string  `json:"labels,omitempty"`
}

type expectation struct {
	Expr    string   `json:"expr"`
	Time    string   `json:"eval_time"`
	Samples []sample `json:"exp_samples"`
}

func (s *Scrapes) span() string { return fmt.Sprintf("%ds", s.count*int(Every.Seconds())) }

// machineAlerts depend on the disk of the machine that runs the tests, to which others write too.
const machineAlerts = "TrentAuditVolumeFills|TrentDataVolumeFull|TrentInodesLow"

// WantFired requires that exactly these alerts have fired at some time.
func (s *Scrapes) WantFired(t testing.TB, alerts ...string) {
	t.Helper()
	e := expectation{Time: s.span(), Expr: fmt.Sprintf(
		`group by (alertname) (max_over_time(ALERTS{alertstate="firing",alertname!~%q}[%s]))`, machineAlerts, s.span())}
	for _, name := range alerts {
		e.Samples = append(e.Samples, sample{1, fmt.Sprintf(`{alertname=%q}`, name)})
	}
	s.check(t, e)
}

// WantRead requires that each selector of the chosen alerts has matched a series: one that names a
// metric or a label wrongly never fires.
func (s *Scrapes) WantRead(t testing.TB, chosen func(alert string) bool) {
	t.Helper()
	var all []expectation
	for _, rule := range strings.Split(s.rules, "- alert: ")[1:] {
		if name, _, _ := strings.Cut(rule, "\n"); chosen(name) {
			expr, _, _ := strings.Cut(rule, "labels:")
			for _, sel := range selector.FindAllString(expr, -1) {
				all = append(all, expectation{fmt.Sprintf("group(count_over_time(%s[%s]))", sel, s.span()), s.span(), []sample{{Value: 1}}})
			}
		}
	}
	s.check(t, all...)
}

func (s *Scrapes) check(t testing.TB, all ...expectation) {
	t.Helper()
	var input []map[string]string
	for _, series := range slices.Sorted(maps.Keys(s.series)) {
		input = append(input, map[string]string{"series": series, "values": strings.Join(s.series[series], " ")})
	}
	dir := t.TempDir()
	rules, file := filepath.Join(dir, "alerts.yml"), filepath.Join(dir, "alerts_test.yml")
	test, err := json.Marshal(map[string]any{"rule_files": []string{rules}, "evaluation_interval": Every.String(), "tests": []any{
		map[string]any{"interval": Every.String(), "input_series": input, "promql_expr_test": all},
	}})
	if err != nil {
		t.Fatal(err)
	}
	for path, text := range map[string][]byte{rules: []byte(s.rules), file: test} {
		if err := os.WriteFile(path, text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if out, err := exec.CommandContext(t.Context(), s.promtool, "test", "rules", file).CombinedOutput(); err != nil { //nolint:gosec // the developer's own
		t.Errorf("over %d series in %s: %v\n%s", len(input), s.span(), err, out)
	}
}

// NeedsMachine reports whether an alert needs what the simulator lacks: listeners, proxies or a
// token file.
func NeedsMachine(alert string) bool {
	return strings.HasPrefix(alert, "TrentXks") ||
		slices.Contains([]string{
			"TrentServedSlow", "TrentCertificateExpires", "TrentKMIPCertificateExpires", "TrentClientCertificateExpires", "TrentSealFails",
		}, alert)
}

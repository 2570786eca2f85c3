package simulate

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// envPromtool names the program that evaluates the alert rules. Without it TestAlerts is skipped.
const envPromtool = "TRENT_PROMTOOL"

// scrapeEvery is how often Prometheus scrapes, in virtual time.
const scrapeEvery = 15 * time.Second

// scraper collects what Prometheus would have scraped from a region.
type scraper struct {
	region  *simRegion
	names   map[string]bool // of the metrics that the rules use
	began   time.Time
	scrapes int
	series  map[string][]string
}

// scrape takes the metrics of all machines. Of a machine without a node it records only that it is down.
func (s *scraper) scrape(t *testing.T) {
	for i, m := range s.region.machines {
		instance := fmt.Sprintf(`job="trent",instance="n%d"`, i+1)
		n := m.up()
		if n == nil {
			s.put("up{"+instance+"}", 0)
			continue
		}
		s.put("up{"+instance+"}", 1)
		families, err := n.Metrics().Gather()
		if err != nil {
			t.Errorf("the metrics of %s: %v", m.name, err)
		}
		for _, f := range families {
			if !s.names[f.GetName()] {
				continue
			}
			for _, row := range f.GetMetric() {
				labels := instance
				for _, l := range row.GetLabel() {
					labels += fmt.Sprintf(",%s=%q", l.GetName(), l.GetValue())
				}
				v := row.GetGauge().GetValue() + row.GetCounter().GetValue() // it is one of them
				if strings.HasSuffix(f.GetName(), "_timestamp_seconds") {
					v -= float64(s.began.Unix()) // promtool's time begins at 0
				}
				s.put(f.GetName()+"{"+labels+"}", v)
			}
		}
	}
	s.scrapes++
}

func (s *scraper) put(series string, v float64) {
	s.fill(series)
	s.series[series] = append(s.series[series], strconv.FormatFloat(v, 'f', -1, 64))
}

// fill ends a series where its node was away.
func (s *scraper) fill(series string) {
	for len(s.series[series]) < s.scrapes {
		s.series[series] = append(s.series[series], "stale")
	}
}

// TestAlerts puts a region through what it must tolerate: nodes that are killed or cut off for seconds, slow disks, wrong clocks. None of the
// rules in deploy/prometheus may raise an alert, except those on keys that are about to be deleted and on material that expires: people do both here.
func TestAlerts(t *testing.T) {
	promtool := os.Getenv(envPromtool)
	if promtool == "" {
		t.Skip("make alerts runs it")
	}
	rules, err := filepath.Abs("../../deploy/prometheus/alerts.yml")
	if err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(rules)
	if err != nil {
		t.Fatal(err)
	}
	s := &scraper{names: map[string]bool{}, series: map[string][]string{}}
	for _, name := range regexp.MustCompile(`\btrent_\w+`).FindAllString(string(text), -1) {
		s.names[name] = true
	}
	delete(s.names, "trent_audit_free_bytes") // others write to this machine's disk too, and virtual time makes hours of their minutes

	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1, dir, nil)
		w.mild = true
		l := w.newLife(rand.New(rand.NewPCG(1, 1)), 1, 3, "us-east-1")
		first := l.region.machines[0]
		first.stop()
		first.cfg.Backup.Interval = time.Hour
		first.boot()
		w.settle()
		s.region, s.began = l.region, time.Now()
		ended, scraped := make(chan struct{}), make(chan struct{})
		go func() {
			defer close(scraped)
			for every := time.NewTicker(scrapeEvery); ; {
				select {
				case <-every.C:
					s.scrape(t)
				case <-ended:
					every.Stop()
					return
				}
			}
		}()
		for i := range 10 {
			w.round(uint64(i), 10*time.Second)
			time.Sleep(150 * time.Second)
		}
		close(ended)
		<-scraped
		for _, a := range w.anomalies {
			t.Error(a)
		}
		w.end()
	})

	type sample struct {
		Value  float64 `json:"value"`
		Labels string  `json:"labels,omitempty"`
	}
	type expectation struct {
		Expr    string   `json:"expr"`
		Time    string   `json:"eval_time"`
		Samples []sample `json:"exp_samples"`
	}
	over := fmt.Sprintf("%ds", s.scrapes*int(scrapeEvery/time.Second))
	fired := `group by (alertname) (max_over_time(ALERTS{alertstate="firing",alertname%s"TrentKeyPendingDeletionUsed|TrentMaterialExpires"}[` + over + `]))`
	var input []map[string]string
	for series := range s.series {
		s.fill(series)
		input = append(input, map[string]string{"series": series, "values": strings.Join(s.series[series], " ")})
	}
	slices.SortFunc(input, func(a, b map[string]string) int { return strings.Compare(a["series"], b["series"]) })
	test, err := json.Marshal(map[string]any{"rule_files": []string{rules}, "evaluation_interval": "1m", "tests": []any{map[string]any{
		"interval": scrapeEvery.String(), "input_series": input, "promql_expr_test": []expectation{
			{fmt.Sprintf(fired, "!~"), over, nil},
			{fmt.Sprintf(fired, "=~"), over, []sample{{1, `{alertname="TrentKeyPendingDeletionUsed"}`}, {1, `{alertname="TrentMaterialExpires"}`}}},
		},
	}}})
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(dir, "alerts_test.yml")
	if err := os.WriteFile(file, test, 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command(promtool, "test", "rules", file).CombinedOutput(); err != nil {
		t.Errorf("over %d series in %s: %v\n%s", len(input), over, err, out)
	}
	t.Logf("%d series, %d scrapes, %s of virtual time", len(input), s.scrapes, over)
}

package cloudwatch

import (
	"context"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/internal/request/usage"
	"github.com/trentkms/trent/region"
)

// storeMetrics are the metrics of external key stores that nodes take samples of. The dimensions are
// in the order of a series' values. CloudWatch has no unit for days.
var storeMetrics = map[string]struct {
	unit       string
	dimensions []string
}{
	usage.StoreThrottle:    {"Count", []string{"CustomKeyStoreId", "KmsOperation", "KeySpec"}},
	usage.ProxyErrors:      {"Count", []string{"CustomKeyStoreId", "KmsOperation", "XksOperation", "KeySpec", "ErrorType", "ExceptionName"}},
	usage.ProxyLatency:     {"Milliseconds", []string{"CustomKeyStoreId", "KmsOperation", "XksOperation", "KeySpec"}},
	usage.ProxyCertificate: {"None", []string{"CustomKeyStoreId", "CertificateName"}},
	usage.ManagerStates:    {"Count", []string{"CustomKeyStoreId", "XksExternalKeyManagerState"}},
}

// storeMetric returns a metric of storeMetrics. Dimensions beyond the values have none.
func storeMetric(name string, values []string) metric {
	m := metric{Namespace: "AWS/KMS", Name: name}
	for i, d := range storeMetrics[name].dimensions {
		if m.Dimensions = append(m.Dimensions, dimension{Name: d}); i < len(values) {
			m.Dimensions[i].Value = values[i]
		}
	}
	return m
}

// storeSeries returns the series of a metric, "" if it is none of storeMetrics.
func (m *metric) storeSeries() usage.Series {
	var values []string
	for _, d := range storeMetrics[m.Name].dimensions {
		values = append(values, m.value(d))
	}
	name := usage.SeriesOf(m.Name, values...)
	if values == nil || !m.is(storeMetric(name.Split())) {
		return ""
	}
	return name
}

// listSampled finds the metrics of which the account's stores have samples, deleted stores too.
func (g *Region) listSampled(ctx context.Context, c *region.Call, in *listMetricsInput, add func(metric)) error {
	wanted := false
	for name := range storeMetrics {
		wanted = wanted || in.admits(storeMetric(name, nil))
	}
	if !wanted {
		return nil
	}
	q, err := in.query(c)
	if err != nil {
		return err
	}
	q.ListSeries = true
	report := g.Usage(ctx, q)
	if has(report.Gaps, audit.GapUnreachable) {
		return errSilentNode
	}
	for _, name := range report.Series {
		add(storeMetric(name.Split()))
	}
	return nil
}

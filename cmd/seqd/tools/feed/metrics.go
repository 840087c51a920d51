package feed

import (
	"cmp"
	"net/http"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	dto "github.com/prometheus/client_model/go"

	"seqd/cmd/seqd/tools/pgclient"
)

// metrics holds the Prometheus metrics of a Feeder.
type metrics struct {
	// mu keeps a scrape from seeing the gauges while a poll replaces them.
	mu                                sync.Mutex
	seconds, values, failing, skipped *prometheus.GaugeVec
	databaseUp                        *prometheus.GaugeVec
	sourceUp, healthy, polled         prometheus.Gauge
	overlapped                        prometheus.Gauge
	duplicates                        prometheus.Counter
	registry                          *prometheus.Registry
}

func newMetrics() *metrics {
	registry := prometheus.NewRegistry()
	gauges := func(name, help string, labels ...string) *prometheus.GaugeVec {
		g := prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "seqd_feed_" + name, Help: help}, labels)
		registry.MustRegister(g)
		return g
	}

	m := &metrics{
		seconds: gauges("block_lasts_seconds",
			"Estimated time until the range of values (block) assigned to the sequence is used up at the current rate, in seconds.",
			"database", "sequence"),
		values: gauges("block_left_values",
			"Number of values left in the range (block) that seqd feed has assigned to the sequence.",
			"database", "sequence"),
		failing: gauges("sequence_failing",
			"1 if the sequence needs a new range of values (block), but seqd feed could not assign one at its last check.",
			"database", "sequence"),
		skipped: gauges("sequence_left_alone", "1 for each sequence that seqd feed deliberately does not manage.",
			"database", "sequence"),

		databaseUp: gauges("database_up", "1 if the last poll could read the database.", "database"),
		sourceUp:   gauges("source_up", "1 if the seqd server was available during the last poll.").WithLabelValues(),
		healthy: gauges("healthy",
			"1 if nothing failed in the last poll, and the remaining values of every managed sequence last for at least a tenth of --ahead.").
			WithLabelValues(),
		polled: gauges("last_poll_timestamp_seconds", "Time at which the last poll finished.").WithLabelValues(),
		overlapped: gauges("last_overlap_timestamp_seconds",
			"Time at which seqd feed last found that two databases could return the same values; 0 if it never did.").
			WithLabelValues(),
		duplicates: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "seqd_feed_possible_duplicates_total",
			Help: "Number of times that seqd feed found that two databases may have generated the same values.",
		}),
		registry: registry,
	}

	registry.MustRegister(m.duplicates)
	return m
}

// Collector returns the metrics of a Feeder without values. The reference is generated from their descriptions.
func Collector() prometheus.Collector { return newMetrics().registry }

// Metrics returns the handler that serves the Prometheus metrics. It must be called before the first poll.
func (f *Feeder) Metrics() http.Handler {
	for _, t := range f.targets {
		t.label = pgclient.Label(t.dsn) // This reads the service file, which can be a pipe in a single poll.
	}

	m := f.metrics
	return promhttp.HandlerFor(prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) {
		m.mu.Lock()
		defer m.mu.Unlock()
		return m.registry.Gather()
	}), promhttp.HandlerOpts{})
}

// metricLabel returns the value of the label "database".
func (t *target) metricLabel() string { return cmp.Or(t.label, t.name) }

// set publishes the result of a poll, with one line for each member. The argument "short" is true if a block of values
// ends too soon.
func (m *metrics) set(p *poll, lines []Line, short bool) {
	m.mu.Lock()
	defer m.mu.Unlock()

	for _, g := range []*prometheus.GaugeVec{m.seconds, m.values, m.failing, m.skipped, m.databaseUp} {
		g.Reset()
	}

	for i, l := range lines {
		database := p.members[i].db.target.metricLabel()
		m.seconds.WithLabelValues(database, l.Sequence).Set(l.Lasts.Seconds())
		m.values.WithLabelValues(database, l.Sequence).Set(float64(l.Left))
		m.failing.WithLabelValues(database, l.Sequence).Set(oneIf(l.Problem != ""))
		if l.LeftAlone != "" {
			m.skipped.WithLabelValues(database, l.Sequence).Set(1)
		}
	}

	for _, t := range p.targets {
		m.databaseUp.WithLabelValues(t.metricLabel()).Set(oneIf(t.latest != nil))
	}

	m.sourceUp.Set(oneIf(p.sourceErr == nil))
	m.healthy.Set(oneIf(p.failure() == nil && !short))
	m.polled.SetToCurrentTime()
}

func oneIf(condition bool) float64 {
	if condition {
		return 1
	}
	return 0
}

package feed

import (
	"fmt"
	"net/http"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
)

// Table formats up to rows lines as a table. Options.Show receives the lines sorted by time left, so the table
// shows the most urgent sequences.
func Table(lines []Line, rows int) string {
	b := strings.Builder{}
	w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "database\tsequence\tblock\tvalues left\ttime left\t")
	for _, l := range lines[:min(rows, len(lines))] {
		fmt.Fprintf(w, "%s\t%s\t%d to %d\t%d\t%s\t%s\n", l.Database, l.Sequence, l.Block.First, l.Block.Last, l.Left, formatTimeLeft(l.Lasts), l.Problem)
	}
	_ = w.Flush() // writing to a strings.Builder cannot fail
	if more := len(lines) - rows; more > 0 {
		fmt.Fprintf(&b, "and %d more sequences whose blocks last longer\n", more)
	}
	return b.String()
}

func formatTimeLeft(d time.Duration) string {
	switch {
	case d > 365*24*time.Hour:
		return "over a year"
	case d > 48*time.Hour:
		return fmt.Sprintf("%d days", d/(24*time.Hour))
	}
	return d.Round(time.Second).String()
}

// gauges holds the Prometheus metrics.
type gauges struct{ seconds, values *prometheus.GaugeVec }

// Metrics enables the Prometheus metrics and returns the handler that serves them.
func (f *Feeder) Metrics() http.Handler {
	labels := []string{"database", "sequence"}
	f.gauges = &gauges{
		seconds: prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "seqd_feed_block_lasts_seconds",
			Help: "Estimated time until the sequence's block is exhausted at the current rate, in seconds."}, labels),
		values: prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "seqd_feed_block_left_values",
			Help: "Number of values left in the sequence's block."}, labels),
	}
	registry := prometheus.NewRegistry()
	registry.MustRegister(f.gauges.seconds, f.gauges.values)
	return promhttp.HandlerFor(registry, promhttp.HandlerOpts{})
}

func (g *gauges) set(lines []Line) {
	g.seconds.Reset()
	g.values.Reset()
	for _, l := range lines {
		g.seconds.WithLabelValues(l.Database, l.Sequence).Set(l.Lasts.Seconds())
		g.values.WithLabelValues(l.Database, l.Sequence).Set(float64(l.Left))
	}
}

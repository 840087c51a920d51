package admin

import "github.com/prometheus/client_golang/prometheus"

// Suspended is the number of sequences that are suspended for one cause.
type Suspended struct {
	Missing, Cause string // As in seqd.suspended_sequences.
	Count          int
}

var suspendedDesc = prometheus.NewDesc("seqd_suspensions",
	"Number of suspended sequences. The labels give the missing part (keys or secret) and the cause, as in seqd.suspended_sequences.",
	[]string{"missing", "cause"}, nil)

// collectSuspended reports the suspensions, and returns the number of sequences whose keys are suspended.
func collectSuspended(to chan<- prometheus.Metric, list []Suspended) (keys int) {
	for _, x := range list {
		to <- prometheus.MustNewConstMetric(suspendedDesc, prometheus.GaugeValue, float64(x.Count), x.Missing, x.Cause)
		if x.Missing == "keys" {
			keys += x.Count
		}
	}
	return keys
}

// Package result defines the results of a seqd bench run and their versioned JSON file format. Package bench fills
// in a Run, and package report presents it.
package result

import (
	"fmt"
	"time"
)

// Format is the current version of the file format. Increment it whenever an older seqd would misread or reject a
// file written by the new one.
const Format = 1

// Run holds the results of one benchmark run, in which every target is measured at the same points over several
// rounds.
type Run struct {
	Format      int       `json:"format"`
	Seqd        string    `json:"seqd"` // version of seqd that ran the benchmark
	Started     time.Time `json:"started"`
	Finished    time.Time `json:"finished"`
	Command     []string  `json:"command"` // arguments after "seqd bench", without passwords
	Settings    Settings  `json:"settings"`
	Machine     Machine   `json:"machine"`
	Interrupted bool      `json:"interrupted,omitempty"` // the user stopped the run, so rounds or points are missing
	Targets     []Target  `json:"targets"`               // the first target is the baseline for ratios
	Points      []Point   `json:"points"`                // in display order
	Samples     []Sample  `json:"samples"`               // in chronological order
}

// Settings records the measurement parameters.
type Settings struct {
	Preset         string  `json:"preset,omitempty"`
	Rounds         int     `json:"rounds"`
	SecondsPerCell float64 `json:"seconds_per_cell"` // duration of one sample, excluding the warm-up
	WarmupSeconds  float64 `json:"warmup_seconds"`   // duration of the warm-up before each sample
	Kill           bool    `json:"kill,omitempty"`   // whether spawned servers were killed after each sample
}

// Machine describes the machine that ran the load generator and all Local targets.
type Machine struct {
	CPUs        int    `json:"cpus"`
	Model       string `json:"model,omitempty"` // CPU model
	MemoryBytes int64  `json:"memory_bytes,omitempty"`
	Kernel      string `json:"kernel,omitempty"`
	OS          string `json:"os"` // GOOS/GOARCH, and the distribution if known
	Go          string `json:"go"` // Go version that the load generator was built with
}

// Target describes a server under test. Spawned servers with different pre-log limits or node counts are separate
// targets.
type Target struct {
	Name    string `json:"name"` // unique name, given by the user or derived from the DSN
	DSN     string `json:"dsn"`  // connection string without the password
	Kind    string `json:"kind"` // product, such as seqd, PostgreSQL or CockroachDB; "" if the server was unreachable
	Version string `json:"version,omitempty"`
	Local   bool   `json:"local"`           // whether it runs on the same machine as the load generator
	Own     bool   `json:"own,omitempty"`   // whether it was spawned for the run, with a temporary data directory
	Nodes   int    `json:"nodes,omitempty"` // node count of a spawned server; 0 if unknown
	// PrelogMax is the --prelog-max of a spawned server: the maximum number of values that it reserves in advance.
	// It is nil for the default and for other targets.
	PrelogMax *uint64 `json:"prelog_max,omitempty"`
	// CPUUnknown is the reason why the samples lack ServerCPUSeconds, or "" if they have it.
	CPUUnknown string `json:"cpu_unknown,omitempty"`
	// LogUnknown is the reason why the samples lack LogRecords and LogSyncs, or "" if they have them.
	LogUnknown string `json:"log_unknown,omitempty"`
	// Problem is the first error that prevented a measurement of this target, or "" if there was none. Samples that
	// completed are kept.
	Problem string `json:"problem,omitempty"`
}

// These are the values of Point.Protocol.
const (
	Simple    = "simple"    // one Query message per statement
	Extended  = "extended"  // Parse, Bind, Execute and Sync for every statement
	Prepared  = "prepared"  // Parse once, then Bind, Execute and Sync for every statement
	Pipelined = "pipelined" // like Prepared, but Depth statements are sent before the first response is read
)

// These are the values of Point.Session.
const (
	Long      = "long"      // each client keeps one session for the whole sample
	Reconnect = "reconnect" // clients reconnect after Point.Every statements on average
	Discard   = "discard"   // clients run DISCARD ALL after Point.Every statements on average, as poolers do
)

// Point is one combination of benchmark parameters.
type Point struct {
	Cache    int64  `json:"cache"` // CACHE setting of the sequence
	Clients  int    `json:"clients"`
	Protocol string `json:"protocol"`
	Depth    int    `json:"depth"` // statements in flight per client; 1 unless pipelined
	Batch    int    `json:"batch"` // values per statement
	Session  string `json:"session"`
	Every    int    `json:"every,omitempty"` // mean statements between reconnects or discards; 0 for long sessions
}

// Sample is the measurement of one target at one point in one round. A nil field was not measured.
type Sample struct {
	Target int `json:"target"` // index in Run.Targets
	Point  int `json:"point"`  // index in Run.Points
	Round  int `json:"round"`  // round number, starting at 1

	Values int64 `json:"values"` // values received during Seconds
	// Drawn is the number of values received including the warm-up. SessionEnds, Discards, Lost, LogRecords and
	// LogSyncs cover the same period.
	Drawn      int64   `json:"drawn"`
	Statements int64   `json:"statements"` // statements that completed without an error
	Seconds    float64 `json:"seconds"`    // wall-clock time under load
	// Latency is the distribution of the time from sending a statement to receiving its complete response. The
	// statements of a pipeline are sent at the same time.
	Latency *Latency `json:"latency"`

	ServerCPUSeconds *float64 `json:"server_cpu_seconds,omitempty"` // user and system CPU time of all server processes
	DriverCPUSeconds float64  `json:"driver_cpu_seconds"`           // CPU time of the load generator
	// LogRecords is the number of records that the server wrote to its log (Raft entries in seqd, WAL records in
	// PostgreSQL). LogSyncs is the number of log flushes (fsync). For a cluster, both are read from the first node.
	LogRecords *int64 `json:"log_records,omitempty"`
	LogSyncs   *int64 `json:"log_syncs,omitempty"`

	SessionEnds int64 `json:"session_ends"` // disconnects of sessions that had received values, including the final ones
	Discards    int64 `json:"discards"`     // DISCARD ALL statements in sessions that had received values
	Lost        Lost  `json:"lost"`
	// OutOfOrder counts the values that were smaller than a value that any client had already received when their
	// statement was sent.
	OutOfOrder int64   `json:"out_of_order"`
	Errors     []Error `json:"errors,omitempty"` // most frequent first
}

// Lost counts the values that the sequence skipped and that no client will ever receive, by cause.
type Lost struct {
	SessionEnd *int64 `json:"session_end,omitempty"`
	Discard    *int64 `json:"discard,omitempty"`
	Kill       *int64 `json:"kill,omitempty"` // lost when the server was killed (kill -9) under the same load after the sample
}

// Error counts the occurrences of one distinct error.
type Error struct {
	SQLState string `json:"sqlstate,omitempty"` // "" for a connection failure
	Message  string `json:"message"`
	Count    int64  `json:"count"`
}

// ValuesPerSecond returns the sample's throughput.
func (s *Sample) ValuesPerSecond() float64 {
	if s.Seconds <= 0 {
		return 0
	}
	return float64(s.Values) / s.Seconds
}

// Total returns the sum of the measured losses, and reports whether any loss was measured.
func (l Lost) Total() (sum int64, measured bool) {
	for _, n := range []*int64{l.SessionEnd, l.Discard, l.Kill} {
		if n != nil {
			sum, measured = sum+*n, true
		}
	}
	return sum, measured
}

// String returns a short human-readable description of the point.
func (p Point) String() string {
	text := fmt.Sprintf("cache %d, %d clients, %s", p.Cache, p.Clients, p.Protocol)
	if p.Clients == 1 {
		text = fmt.Sprintf("cache %d, 1 client, %s", p.Cache, p.Protocol)
	}
	if p.Depth > 1 {
		text += fmt.Sprintf(" (depth %d)", p.Depth)
	}
	if p.Batch > 1 {
		text += fmt.Sprintf(", %d values per statement", p.Batch)
	}
	if p.Every > 0 {
		text += fmt.Sprintf(", %s every %d", p.Session, p.Every)
	}
	return text
}

// At returns the samples of a target at a point, in round order.
func (r *Run) At(target, point int) []*Sample {
	var list []*Sample
	for i := range r.Samples {
		if s := &r.Samples[i]; s.Target == target && s.Point == point {
			list = append(list, s)
		}
	}
	return list
}

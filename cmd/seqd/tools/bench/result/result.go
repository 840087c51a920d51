// Package result defines the results of a seqd bench run and their versioned JSON file format. Package bench fills
// in a Run, and package report presents it.
package result

import (
	"fmt"
	"math"
	"time"
)

// Format is the version of the file format that Write uses. Increment it whenever an older seqd would misread or
// reject a file written by the new one. Version 2 adds Target.Role, and version 3 adds Point.Insert.
const Format = 3

// Run holds the results of one benchmark run, in which every server is measured with the same workloads over
// several rounds.
type Run struct {
	Format      int       `json:"format"`
	Seqd        string    `json:"seqd"` // version of seqd that ran the benchmark
	Started     time.Time `json:"started"`
	Finished    time.Time `json:"finished"`
	Command     []string  `json:"command"` // arguments after "seqd bench", without passwords
	Settings    Settings  `json:"settings"`
	Machine     Machine   `json:"machine"`
	Interrupted bool      `json:"interrupted,omitempty"` // the user stopped the run, so some measurements are missing
	Targets     []Target  `json:"targets"`               // servers under test; the first is the baseline for ratios
	Points      []Point   `json:"points"`                // workloads, in display order
	Samples     []Sample  `json:"samples"`               // measurements, in chronological order
}

// Settings records the measurement parameters.
type Settings struct {
	Preset string `json:"preset,omitempty"`
	// Number of rounds; some workloads may have been measured less often.
	Rounds         int     `json:"rounds"`
	SecondsPerCell float64 `json:"seconds_per_cell"` // duration of one measurement, excluding the warm-up
	WarmupSeconds  float64 `json:"warmup_seconds"`   // duration of the warm-up before each measurement
	// whether each measurement ended by killing the server; applies only to servers that the benchmark started
	Kill bool `json:"kill,omitempty"`
}

// Machine describes the machine that ran the load generator. Servers whose Target.Local is true ran on the same
// machine.
type Machine struct {
	CPUs        int    `json:"cpus"`
	Model       string `json:"model,omitempty"` // CPU model
	MemoryBytes int64  `json:"memory_bytes,omitempty"`
	Kernel      string `json:"kernel,omitempty"`
	OS          string `json:"os"` // GOOS/GOARCH, and the distribution if known
	Go          string `json:"go"` // Go version that the load generator was built with
}

// Target describes a server under test. If the benchmark starts servers with several --prelog-max values or cluster
// sizes, each combination is a separate Target.
type Target struct {
	Name    string `json:"name"` // unique name, given by the user or derived from the DSN
	DSN     string `json:"dsn"`  // connection string without the password
	Kind    string `json:"kind"` // product, such as seqd, PostgreSQL or CockroachDB; "" if the server was unreachable
	Version string `json:"version,omitempty"`
	Local   bool   `json:"local"`           // whether the server runs on the same machine as the load generator
	Own     bool   `json:"own,omitempty"`   // whether the benchmark started the server, with a temporary data directory
	Nodes   int    `json:"nodes,omitempty"` // number of nodes, if the benchmark started the server; otherwise 0
	// Role is "leader" or "follower" for a node of a seqd cluster, "standby" for a replica of another product, and
	// otherwise "". If it changed during the run, it reads "leader, then follower". It needs format 2.
	Role string `json:"role,omitempty"`
	// PrelogMax is the server's --prelog-max, the maximum number of values that it reserves in advance. It is set
	// only if the benchmark started the server with that flag.
	PrelogMax *uint64 `json:"prelog_max,omitempty"`
	// CPUUnknown is the reason why the server's CPU time could not be measured, or "" if it was measured.
	CPUUnknown string `json:"cpu_unknown,omitempty"`
	// LogUnknown is the reason why the server's log records and log flushes could not be counted, or "" if they
	// were counted.
	LogUnknown string `json:"log_unknown,omitempty"`
	// Problem is the first error that prevented a measurement of this server, or "" if there was none. The
	// measurements that did complete are kept.
	Problem string `json:"problem,omitempty"`
}

// These are the values of Point.Protocol.
const (
	Simple    = "simple"    // one Query message per statement
	Extended  = "extended"  // Parse, Bind, Execute and Sync for every statement
	Prepared  = "prepared"  // Parse once, then Bind, Execute and Sync for every statement
	Pipelined = "pipelined" // like Prepared, but Point.Depth statements are sent before the first response is read
)

// These are the values of Point.Session.
const (
	Long      = "long"      // each client keeps one session for the whole measurement
	Reconnect = "reconnect" // clients reconnect after Point.Every statements on average
	Discard   = "discard"   // clients run DISCARD ALL after Point.Every statements on average, as poolers do
)

// Point is a workload: one value for each benchmark parameter.
type Point struct {
	Cache    int64  `json:"cache"` // CACHE setting of the sequence
	Clients  int    `json:"clients"`
	Protocol string `json:"protocol"`
	Depth    int    `json:"depth"` // statements in flight per client; 1 unless pipelined
	Batch    int    `json:"batch"` // values per statement
	Session  string `json:"session"`
	// mean number of statements between reconnects or DISCARD ALLs; 0 if sessions stay open
	Every int `json:"every,omitempty"`
	// Insert reports whether each value becomes the primary key of a new row, instead of only being selected. It needs
	// format 3.
	Insert bool `json:"insert,omitempty"`
}

// ValuesPerSession returns the mean number of values that a session receives before it reconnects or runs DISCARD ALL.
// It is infinite for long sessions. A session has from 1 to 2·Every-1 statements, rounded up to whole pipelines.
func (p Point) ValuesPerSession() float64 {
	if p.Every == 0 {
		return math.Inf(1)
	}

	longest, depth := float64(2*p.Every-1), float64(max(p.Depth, 1))
	full := math.Floor(longest / depth)
	pipelines := (full + 1) * (longest - full*depth/2) / longest
	return pipelines * depth * float64(p.Batch)
}

// Sample is one measurement: one server, one workload, one round. A nil field was not measured.
type Sample struct {
	Target int `json:"target"` // index in Run.Targets
	Point  int `json:"point"`  // index in Run.Points
	Round  int `json:"round"`  // round number, starting at 1

	Values int64 `json:"values"` // number of values received, excluding the warm-up
	// The field Drawn is the number of sequence values that the clients received. It includes the warm-up period,
	// as do the fields SessionEnds, Discards, Lost, LogRecords and LogSyncs. It also includes the values that sessions
	// have used up before they were cut short.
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

	// SessionEnds counts disconnects, including those at the end of the measurement. It ignores sessions that never
	// received a value. Because the last sessions are cut short, compute losses per session, not per value received.
	SessionEnds int64 `json:"session_ends"`
	Discards    int64 `json:"discards"` // DISCARD ALL statements in sessions that had received values
	Lost        Lost  `json:"lost"`
	// OutOfOrder counts the values that were returned out of order. A value is out of order if any client had
	// received a larger one before this value was requested.
	OutOfOrder int64   `json:"out_of_order"`
	Errors     []Error `json:"errors,omitempty"` // most frequent first
}

// Lost counts the values that the sequence skipped, which no client will ever receive. It has one field per cause.
type Lost struct {
	SessionEnd *int64 `json:"session_end,omitempty"`
	Discard    *int64 `json:"discard,omitempty"`
	// Kill counts the values lost in a crash. After the measurement, the benchmark applies the same load again and
	// kills the server with SIGKILL.
	Kill *int64 `json:"kill,omitempty"`
}

// Error counts the occurrences of one distinct error.
type Error struct {
	SQLState string `json:"sqlstate,omitempty"` // "" for a connection failure
	Message  string `json:"message"`
	Count    int64  `json:"count"`
}

// ValuesPerSecond returns the measured throughput, or 0 if no time was measured.
func (s *Sample) ValuesPerSecond() float64 {
	if s.Seconds <= 0 {
		return 0
	}
	return float64(s.Values) / s.Seconds
}

// Total returns the sum of the measured losses, and reports whether any loss was measured.
func (l Lost) Total() (sum float64, measured bool) {
	for _, n := range []*int64{l.SessionEnd, l.Discard, l.Kill} {
		if n != nil {
			sum += float64(*n)
			measured = true
		}
	}
	return sum, measured
}

// String returns a short description of the workload, such as "cache 10, 8 clients, prepared".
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
	if p.Insert {
		text += ", inserts"
	}

	return text
}

// At returns the measurements of one server for one workload, in round order. The arguments are indexes in
// r.Targets and r.Points.
func (r *Run) At(target, point int) []*Sample {
	var list []*Sample
	for i := range r.Samples {
		if s := &r.Samples[i]; s.Target == target && s.Point == point {
			list = append(list, s)
		}
	}

	return list
}

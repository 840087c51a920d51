package admin

import (
	"math"
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"seqd/raftfsm/peer"
)

// metric is a metric without labels that is computed from a State.
type metric struct {
	desc    *prometheus.Desc
	counter bool
	of      func(*State) float64
}

func gauge(name, help string, of func(*State) float64) metric {
	return metric{prometheus.NewDesc("seqd_"+name, help, nil, nil), false, of}
}

func counter(name, help string, of func(*State) float64) metric {
	return metric{prometheus.NewDesc("seqd_"+name+"_total", help, nil, nil), true, of}
}

func boolValue(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

var metrics = []metric{
	gauge("sessions", "Number of client sessions.", func(s *State) float64 { return float64(s.Sessions) }),
	gauge("connections_pending", "Number of connections that have not completed authentication.",
		func(s *State) float64 { return float64(s.Pending) }),
	counter("connections", "Total number of client connections accepted.",
		func(s *State) float64 { return float64(s.Accepted) }),
	counter("statements", "Total number of statements started.",
		func(s *State) float64 { return float64(s.Statements) }),
	counter("values", "Total number of sequence values allocated to sessions on this node.",
		func(s *State) float64 { return float64(s.Values) }),
	gauge("raft_term", "Current Raft term of this node.", func(s *State) float64 { return float64(s.Term) }),
	gauge("raft_leader", "1 if this node is the leader and can allocate values, otherwise 0.",
		func(s *State) float64 { return boolValue(s.Leads) }),
	gauge("raft_leader_silence_seconds", "Seconds since this node last heard from a leader; 0 on the leader.",
		func(s *State) float64 {
			if s.Silence == math.MaxInt64 {
				return math.Inf(1)
			}
			return s.Silence.Seconds()
		}),
	gauge("raft_last_index", "Index of the last entry in this node's Raft log.",
		func(s *State) float64 { return float64(s.LastIndex) }),
	gauge("raft_commit_index", "Index of the last Raft log entry that this node knows to be committed.",
		func(s *State) float64 { return float64(s.Commit) }),
	gauge("raft_applied_index", "Index of the last Raft log entry that this node has applied.",
		func(s *State) float64 { return float64(s.Applied) }),
	gauge("raft_apply_lag", "Number of Raft log entries that are committed but not yet applied on this node.",
		func(s *State) float64 {
			return float64(s.Commit - min(s.Commit, s.Applied))
		}),
	gauge("raft_snapshot_index", "Index of the last Raft log entry in the latest snapshot.",
		func(s *State) float64 { return float64(s.Snapshot) }),
	gauge("data_at_risk", "1 if a file that this node needs for a restart has been deleted or replaced, or its snapshots keep failing, otherwise 0.",
		func(s *State) float64 { return boolValue(s.DataAtRisk) }),
	gauge("replicas_differ", "1 if this node's data has differed from another node's, otherwise 0.",
		func(s *State) float64 { return boolValue(s.ReplicasDiffer) }),
	gauge("replicas_compared_timestamp_seconds",
		"Time of this process's last comparison with another node, in Unix seconds, or 0.", func(s *State) float64 {
			return float64(max(0, s.ReplicasCompared.Unix()))
		}),
	gauge("last_backup_timestamp_seconds", "Time of this node's last completed backup, in Unix seconds, or 0.",
		func(s *State) float64 { return float64(s.LastBackup) }),
	gauge("lease_held", "1 if this node holds the leader lease, which lets it allocate values from memory. An idle leader lets the lease expire.",
		func(s *State) float64 { return boolValue(s.Lease) }),
	gauge("log_stalled", "1 if writes to the Raft log are blocked because the disk is full, otherwise 0.",
		func(s *State) float64 { return boolValue(s.Stalled) }),
	counter("log_entries", "Total number of entries written to this node's Raft log.",
		func(s *State) float64 { return float64(s.LogEntries) }),
	counter("log_bytes", "Total bytes of entries written to this node's Raft log.",
		func(s *State) float64 { return float64(s.LogBytes) }),
	counter("log_syncs", "Total number of fsync calls on the Raft log.",
		func(s *State) float64 { return float64(s.LogSyncs) }),
	counter("server_log_dropped_lines",
		"Total number of lines that are missing from the server log, because standard error was blocked, too slow or failing.",
		func(s *State) float64 { return float64(s.DroppedLines) }),
	counter("refills",
		"Total number of times that this node, as leader, reserved a range of sequence values in the Raft log.",
		func(s *State) float64 { return float64(s.Refills) }),
	gauge("catalog_memory_bytes",
		"Memory used by the definitions of all objects, or set aside for the state of all sequences if that is more, in bytes.",
		func(s *State) float64 { return float64(s.CatalogBytes) }),
	gauge("catalog_memory_limit_bytes",
		"Memory limit for the definitions of all objects, and for the state of all sequences (--catalog-memory), in bytes.",
		func(s *State) float64 { return float64(s.CatalogLimit) }),
	gauge("audit_memory_bytes", "Memory used by the records of the allocation audit, in bytes.",
		func(s *State) float64 { return float64(s.AuditBytes) }),
	gauge("audit_memory_limit_bytes",
		"Memory limit for the records of the allocation audit, in bytes. It is half of --catalog-memory, or less if definitions need the memory.",
		func(s *State) float64 { return float64(s.AuditLimit) }),
	gauge("keys", "Number of per-key counters in all sequences.", func(s *State) float64 { return float64(s.Keys) }),
	gauge("key_requests", "Number of request IDs stored in all sequences.",
		func(s *State) float64 { return float64(s.Requests) }),
	gauge("sequences_suspended",
		"Number of sequences whose per-key counters are suspended, so that nextval calls that pass a key fail.",
		func(s *State) float64 { return float64(s.suspended) }),
	gauge("key_memory_bytes", "Memory used by per-key counters and stored request IDs, in bytes.",
		func(s *State) float64 { return float64(s.KeyBytes) }),
	gauge("key_memory_limit_bytes",
		"Memory limit for per-key counters and stored request IDs (--key-memory), in bytes.",
		func(s *State) float64 { return float64(s.KeyLimit) }),
	gauge("table_memory_bytes", "Memory used by the rows of all tables, in bytes.",
		func(s *State) float64 { return float64(s.TableBytes) }),
	gauge("table_memory_limit_bytes",
		"Memory limit for the rows of all tables (--table-memory), in bytes; +Inf if there is no limit.",
		func(s *State) float64 {
			if s.TableLimit == 0 {
				return math.Inf(1)
			}
			return float64(s.TableLimit)
		}),
	gauge("session_memory_bytes", "Memory charged to all sessions, in bytes.",
		func(s *State) float64 { return float64(s.SessionBytes) }),
	gauge("session_memory_limit_bytes",
		"Memory limit for all sessions, in bytes. seqd lowers the limit below --query-memory while the server's memory is nearly full.",
		func(s *State) float64 { return float64(s.SessionLimit) }),
	counter("memory_rejections",
		"Total number of requests that were rejected because the sessions had reached their memory limit.",
		func(s *State) float64 { return float64(s.MemoryRejections) }),
	counter("memory_victims", "Total number of statements canceled and sessions terminated to free memory.",
		func(s *State) float64 { return float64(s.MemoryVictims) }),
	gauge("memory_limit_bytes", "Memory of the machine, or the cgroup limit if that is lower, in bytes.",
		func(s *State) float64 { return float64(s.MemoryLimit) }),
	gauge("sequences_ending",
		"Number of sequences that have reached --warn-used or --warn-ending. Always 0 on followers.",
		func(s *State) float64 { return float64(s.ending) }),
	counter("reserved_values", "Total number of sequence values that this node, as leader, reserved in the Raft log.",
		func(s *State) float64 { return float64(s.Reserved) }),
}

var (
	reasonDesc = prometheus.NewDesc("seqd_unavailable",
		"1 if this node cannot allocate values for the given reason, otherwise 0. At most one reason is 1.",
		[]string{"reason"}, nil)
	errorsDesc = prometheus.NewDesc("seqd_errors_total",
		"Total number of errors returned to clients, by SQLSTATE class.", []string{"class"}, nil)
	answersDesc = prometheus.NewDesc("seqd_follower_answers",
		"1 if the follower responds to the leader, otherwise 0.", []string{"node"}, nil)
	behindDesc = prometheus.NewDesc("seqd_follower_behind_entries",
		"Replication lag of the follower, in Raft log entries.", []string{"node"}, nil)
	freeDesc = prometheus.NewDesc("seqd_disk_free_bytes",
		"Free space on the file system of the data directory, in bytes.", nil, nil)
	sizeDesc = prometheus.NewDesc("seqd_disk_size_bytes",
		"Size of the file system of the data directory, in bytes.", nil, nil)
	expiryDesc = prometheus.NewDesc("seqd_certificate_expiry_timestamp_seconds",
		"Earliest expiry time in a TLS certificate chain of this node, including its CA (for client connections or for the cluster port), in Unix seconds.",
		[]string{"for"}, nil)
	usedDesc = sequenceDesc("used_ratio", "Fraction of the sequence's values that has been used.")
	leftDesc = sequenceDesc("values_left", "Number of values left in the sequence.")
	rateDesc = sequenceDesc("values_per_second",
		"Values allocated from the sequence per second, averaged over about one minute.")
	lastsDesc = sequenceDesc("lasts_seconds",
		"Estimated seconds until the sequence is exhausted, at its average rate over about one day.")
	endingDesc = sequenceDesc("ending", "1 if the sequence has reached --warn-used or --warn-ending, otherwise 0.")
	aheadDesc  = sequenceDesc("ahead_of_clock_seconds",
		"Seconds by which the last value of a time-ordered sequence is ahead of the leader's clock; 0 if it is not ahead.")
	keyUsedDesc = sequenceDesc("key_used_ratio",
		"Fraction of the sequence's range that its most advanced per-key counter has used.")
	keyLeftDesc = sequenceDesc("key_values_left",
		"Number of values left for the sequence's most advanced per-key counter.")
	keyNearDesc = sequenceDesc("key_nearly_exhausted",
		"1 if the usage of one of the sequence's per-key counters has reached the --warn-used percentage, otherwise 0.")
	latencyDesc = prometheus.NewDesc("seqd_nextval_seconds",
		"Time that nextval, nextvals and seqd.nextval_range took on this node, with or without a key, including waits for the leader, the Raft log, the archive and locks. Under load, the histogram's counts are estimated from a sample.", nil, nil)
	keyedLatencyDesc = prometheus.NewDesc("seqd_keyed_nextval_seconds",
		"The part of seqd_nextval_seconds for the calls that pass a key, with or without a request ID.", nil, nil)
	addressDesc = prometheus.NewDesc("seqd_follower_info",
		"Always 1. The labels give the ID and the cluster address of a follower.", []string{"node", "address"}, nil)
	infoDesc = prometheus.NewDesc("seqd_info",
		"Always 1. The labels give the seqd version and the leader known to this node.",
		[]string{"version", "leader"}, nil)
)

func sequenceDesc(name, help string) *prometheus.Desc {
	return prometheus.NewDesc("seqd_sequence_"+name, help, []string{"database", "schema", "sequence"}, nil)
}

// collector is a Prometheus collector that fetches a State for each scrape.
type collector struct{ Config }

// Describe implements prometheus.Collector.
func (collector) Describe(to chan<- *prometheus.Desc) {
	for _, m := range metrics {
		to <- m.desc
	}

	for _, d := range []*prometheus.Desc{reasonDesc, errorsDesc, answersDesc, behindDesc, freeDesc,
		sizeDesc, expiryDesc, usedDesc, leftDesc, rateDesc, lastsDesc, endingDesc, aheadDesc, keyUsedDesc,
		keyLeftDesc, keyNearDesc, suspendedDesc, latencyDesc, keyedLatencyDesc, addressDesc, infoDesc} {
		to <- d
	}

	for _, d := range slices.Concat(offlineDescs, archiveDescs) {
		to <- d
	}
}

// Collect implements prometheus.Collector.
func (c collector) Collect(to chan<- prometheus.Metric) {
	s := c.State()
	var sequences, keys []Sequence
	if s.KeyStates != nil {
		var suspended []Suspended
		keys, suspended = s.KeyStates()
		s.suspended = collectSuspended(to, suspended)
	}

	if s.Sequences != nil {
		sequences, s.ending = s.Sequences()
	}

	for _, m := range metrics {
		kind := prometheus.GaugeValue
		if m.counter {
			kind = prometheus.CounterValue
		}
		to <- prometheus.MustNewConstMetric(m.desc, kind, m.of(&s))
	}

	for class, n := range s.Errors {
		to <- prometheus.MustNewConstMetric(errorsDesc, prometheus.CounterValue, float64(n), class)
	}

	if c.NextvalLatency != nil {
		count, seconds, buckets := c.NextvalLatency()
		to <- prometheus.MustNewConstHistogram(latencyDesc, count, seconds, buckets)
		count, seconds, buckets = c.KeyedLatency()
		to <- prometheus.MustNewConstHistogram(keyedLatencyDesc, count, seconds, buckets)
	}

	emit := func(d *prometheus.Desc, value float64, labels ...string) {
		to <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, labels...)
	}
	for _, reason := range peer.Reasons {
		emit(reasonDesc, boolValue(reason == s.Health.Reason), string(reason))
	}

	for _, f := range s.Followers {
		emit(answersDesc, boolValue(f.Answers), f.Node)
		emit(behindDesc, float64(f.Behind), f.Node)
		emit(addressDesc, 1, f.Node, f.Address)
	}

	if s.DiskSize > 0 {
		emit(freeDesc, float64(s.DiskFree))
		emit(sizeDesc, float64(s.DiskSize))
	}

	for _, x := range s.Certificates {
		emit(expiryDesc, float64(x.Ends.Unix()), x.For)
	}

	for _, x := range sequences {
		emit(rateDesc, x.PerSecond, x.Database, x.Schema, x.Name)
		if x.KeysOnly {
			continue
		}

		emit(usedDesc, x.Used, x.Database, x.Schema, x.Name)
		emit(leftDesc, float64(x.Left), x.Database, x.Schema, x.Name)
		emit(endingDesc, boolValue(x.Ending), x.Database, x.Schema, x.Name)

		if x.TimeOrdered {
			emit(aheadDesc, x.Ahead, x.Database, x.Schema, x.Name)
		}
		if x.Lasts > 0 || x.Ended {
			emit(lastsDesc, x.Lasts.Seconds(), x.Database, x.Schema, x.Name)
		}
	}

	for _, x := range keys {
		emit(keyUsedDesc, x.Used, x.Database, x.Schema, x.Name)
		emit(keyLeftDesc, float64(x.Left), x.Database, x.Schema, x.Name)
		emit(keyNearDesc, boolValue(x.Ending), x.Database, x.Schema, x.Name)
	}

	if s.Offline != nil {
		offline := s.Offline()
		offline.collect(emit)
	}
	if s.Archive != nil {
		s.Archive().collect(emit)
	}

	emit(infoDesc, 1, c.Version, s.Leader)
}

// Suspended is the number of sequences that are suspended for one cause.
type Suspended struct {
	Missing, Cause string // As in seqd.suspended_sequences.
	Count          int
}

var suspendedDesc = prometheus.NewDesc("seqd_suspensions",
	"Number of suspended sequences. The labels give the missing part (keys, secret or position) and the cause, as in seqd.suspended_sequences.",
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

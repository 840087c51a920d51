package console

import "time"

// Data is the server state that the page shows.
type Data struct {
	Node, Version string
	Now           time.Time
	// Starting is true while the node is starting up. UnavailableReason then says what the node is waiting for, if
	// that is known.
	Starting          bool
	Leader            string        // The leader's node ID; "" if there is none.
	Silence           time.Duration // Time since this node last heard from a leader.
	UnavailableReason string        // The node's own answer to why it cannot allocate values; "" if it can.

	Nodes []Node
	// Values, Statements and Errors are totals since startup.
	Values, Statements, Errors uint64
	Sessions                   int
	TableBytes, TableLimit     int64  // In bytes; a TableLimit of 0 means no limit.
	CatalogBytes, CatalogLimit int64  // Use and size of --catalog-memory, in bytes.
	KeyBytes, KeyLimit         int64  // Memory for keys and requests, in bytes; a KeyLimit of 0 means no limit.
	DiskFree, DiskSize         uint64 // In bytes; DiskSize is 0 without a data directory.
	Certificates               []Certificate
	Archive                    Archive
	Hold                       bool // The operator has not ended the hold of a restore or a recovery.

	// Sequences has the notable sequences, in any order: all that have the option offline, and the most urgent, the
	// busiest and the largest ones. It has only some of the suspended ones; see Sequence.SuspendedAlike.
	Sequences []*Sequence
	Omitted   Omitted
	Defined   int     // Total number of sequences.
	Listing   Listing // The result of the Query. For the overview, it is set only if all sequences fit on one page.
	Blocks    []Block // The largest comes first.
	// The field Unanswered holds the message to show if the query for lock waits failed. It is "" if the query
	// succeeded.
	Unanswered string
	// Psql is a psql command that connects to this server.
	Psql   string
	Events []Event
}

// Omitted counts the sequences that have a warning, and that Data.Sequences does not contain.
type Omitted struct {
	Low                    int // The sequence or one of its keys is exhausted or running low.
	ExhaustedKeys, LowKeys int
	Ahead                  int
}

// name returns the ID of a node, followed by its cluster address if that is known.
func (d *Data) name(id string) string {
	for _, n := range d.Nodes {
		if n.ID == id && n.Address != "" && n.Address != id {
			return id + " (" + n.Address + ")"
		}
	}
	return id
}

// Certificate describes one of the node's TLS certificates.
type Certificate struct {
	For  string // "clients" or "cluster".
	Ends time.Time
}

// Node is a member of the cluster.
type Node struct {
	ID, Address string
	Voter       bool
	// Problem is what "seqd health" reports about the node, as the rest of a sentence that starts with its name. It is
	// empty if nothing is wrong. Serves is true if the node can serve clients despite the problem.
	Problem string
	Serves  bool
	// The field Away is true if the node is unreachable. In that case, the field Heard is the time of its last
	// response, if known.
	Away    bool
	Heard   time.Time
	Release string
	Started time.Time
	Differs bool // The node has found that its data differs from another node's.
	// Backup is the time of the node's last backup, or zero. It is valid only if BackupKnown is true.
	Backup      time.Time
	BackupKnown bool
}

// Sequence describes a sequence. It must never hold the label, which can contain a secret.
type Sequence struct {
	Database, Name string
	Kind           Kind
	Last           string  // The sequence's own position; "" if it is unused.
	Reserved       bool    // Last can include reserved or cached values that no client has received.
	Left           float64 // Number of values left.
	Used           float64 // Fraction of the values that is used, from 0 to 1.
	PerSecond      float64 // See engine.SequenceUse.RecentRate.
	LastMinute     float64 // The rate of about the last minute.
	LimitedBy      string  // MAXVALUE, MINVALUE or a column.
	// Predicted time of exhaustion, using the average rate of the last day; zero if there is no prediction.
	Ends    time.Time
	Ending  bool // The sequence has passed a warning threshold.
	Cycle   bool // The sequence has CYCLE, and wraps around before it overflows any column.
	ByClock bool // The clock exhausts the sequence at the time Ends, regardless of the rate.
	// Seconds by which the sequence is ahead of this node's clock; 0 if that is too little for a warning.
	Ahead float64
	// Remedy says how to give the sequence more values, and returns the statements for that, if any. It may be nil.
	Remedy func() (advice, sql string)

	Keys, Requests, KeyBytes int64
	KeyLow                   bool   // A key is exhausted or has passed the warning threshold.
	KeyLeft                  uint64 // Number of values left for that key.

	Suspended     string // Why the sequence is suspended, as a sentence; "" if it is not.
	StopsAllCalls bool   // All calls of nextval fail. Otherwise a suspension affects only calls with a key.
	KeysInUse     bool   // The sequence is known to have had keys, even if it has none now.
	// SuspendedAlike counts the sequences that are suspended in the same way, and that Data.Sequences omits.
	SuspendedAlike int64

	Offline Offline
}

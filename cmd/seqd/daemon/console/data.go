package console

import "time"

// Data is what the page shows, as the server knows it.
type Data struct {
	Node, Version string
	Now           time.Time
	// Starting says that the server has no data yet. Trouble is then what it waits for, if that is known.
	Starting bool
	Leader   string        // "" if there is none
	Silence  time.Duration // since this node has heard from a leader
	Stalled  bool          // the log waits for disk space
	Trouble  string        // why the cluster gets nothing done, "" if it does

	Nodes []Node
	// Values, Statements and Errors are counted since the start.
	Values, Statements, Errors uint64
	Sessions                   int
	TableBytes, TableLimit     int64  // TableLimit 0: there is none
	DiskFree, DiskSize         uint64 // DiskSize 0: there is none
	Certificates               []Certificate

	Sequences []Sequence // that somebody has used
	Defined   int        // how many sequences there are
	Waits     []Wait
	// Unanswered is why SQL has told nothing of Waits, "" if it has.
	Unanswered string
	// Psql connects to this server.
	Psql   string
	Events []Event
}

// Certificate is one that this node shows.
type Certificate struct {
	For  string // clients, or the cluster
	Ends time.Time
}

// Node is a member of the cluster.
type Node struct {
	ID, Address string
	Voter       bool
	// Lag is how many entries of the log the node is behind the leader. Away: it does not answer; Heard is
	// when it did so last, if that is known.
	Lag      int64
	Away     bool
	Heard    time.Time
	DiskFull bool
	Release  string
	Started  time.Time
}

// Sequence is one that has been used.
type Sequence struct {
	Database, Name string
	Last           string
	Left           float64 // how many values are left
	Used           float64 // 0 to 1: how much of the way to the limit is gone
	PerSecond      float64
	LimitedBy      string    // MAXVALUE, MINVALUE, or a column
	Ends           time.Time // when no value is left at the rate of about a day; zero: not in sight
	Ending         bool      // the log warns of it
	Cycle          bool      // it begins again at its limit, if that is its own
}

// Wait is a session that waits for another one.
type Wait struct {
	PID         int32
	Application string // "" if it has none
	Elsewhere   bool   // it is a session of another node, of which no more is known
	Query       string
	For         string // what is locked
	Since       time.Duration

	HolderPID         int32 // 0 if it is not known
	HolderElsewhere   bool
	HolderApplication string
	HolderState       string
	HolderQuery       string
	HolderSince       time.Duration // of its transaction
}

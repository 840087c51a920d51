package function

import (
	"seqd/engine"
	"seqd/server/sql/pgtypes"
)

// Host gives queries access to the state of the server and its other sessions. All times are in microseconds since
// the Unix epoch; 0 means that there is no value.
type Host interface {
	// Activity returns the sessions of this node, sorted by process ID.
	Activity() []Activity
	// ClusterActivity is like Activity, for all nodes. It warns the client about each node that does not answer.
	ClusterActivity() ([]Activity, error)
	// Locks returns the locks that sessions hold or are waiting for.
	Locks() []Lock
	// Find returns the session with the given process ID on any node, or nil if there is none. It fails if it
	// cannot tell.
	Find(pid int32) (*Target, error)
	StartTime() int64
	// SystemIdentifier returns the cluster's identifier, which is the same on all nodes.
	SystemIdentifier() int64
	// TransactionStatus implements pg_xact_status. It returns "" if the status is no longer known, and fails with
	// 22023 (invalid_parameter_value) if the ID is in the future.
	TransactionStatus(id uint64) (string, error)
	// Finished returns the transactions that have finished on this node. The result is shared, and its Max is
	// above floor.
	Finished(floor uint64) *pgtypes.Snapshot
	// NotificationQueueUsage returns the fraction of the notification queue that is in use, from 0 to 1.
	NotificationQueueUsage() float64
	// Log returns statistics about this node's Raft log.
	Log() LogStatistics
	// DatabaseStatistics returns a database's counters on this node since the node started.
	DatabaseStatistics(db engine.OID) DatabaseStatistics
	// Replicas returns the nodes to which this node replicates its Raft log. If applied is set, it also asks them
	// for their applied index, which costs a round trip.
	Replicas(applied bool) []Replica
	// Upstream returns the leader from which this node receives the Raft log. It returns false if this node is the
	// leader or knows no leader.
	Upstream() (Upstream, bool)
}

// LogStatistics holds a row of pg_stat_wal and the current positions of the Raft log.
type LogStatistics struct {
	Records, Bytes int64 // Totals since the node started, as are Writes and Syncs.
	Writes, Syncs  int64
	// Last, Applied and Snapshot are Raft log indexes: the last entry in the log, the last entry that this node has
	// applied, and the last entry in its newest snapshot.
	Last, Applied, Snapshot uint64
	SnapshotTime            int64
	Term                    uint64
	// File is the file that stores the Raft log. Its Name is "" if there is none.
	File File
}

// File is a row of pg_ls_waldir.
type File struct {
	Name     string
	Size     int64
	Modified int64
}

// DatabaseStatistics is part of a row of pg_stat_database.
type DatabaseStatistics struct{ Sessions, Commits, Rollbacks, Deadlocks int64 }

// Replica is a row of pg_stat_replication.
type Replica struct {
	Node         string
	Address      string
	Port         int32
	Voter        bool
	Since, Heard int64
	// Stored is the index of the last entry known to be in the replica's Raft log. Applied is the index of the last
	// entry that it has applied, or 0 if that is unknown.
	Stored, Applied uint64
}

// Upstream is a row of pg_stat_wal_receiver.
type Upstream struct {
	Address string
	Port    int32
	Heard   int64
}

// Target is a session that can be canceled or terminated.
type Target struct {
	Start int64 // Start time, which distinguishes the sessions that have had the same process ID.
	Role  engine.OID
	// Superuser reports whether the role is a superuser on the session's node, whose catalog may be newer than
	// this node's.
	Superuser bool
	// Signal cancels the session's statement, or terminates the session. It returns false if the session has closed.
	Signal func(terminate bool) (bool, error)
}

// Activity is a row of pg_stat_activity. Nodes exchange it as JSON, so its fields and those of TLS cannot be renamed.
type Activity struct {
	PID         int32
	Database    engine.OID
	Role        engine.OID
	Application string
	// Address is the client's address, or "" for a Unix socket.
	Address string
	Port    int32
	// Start is the start time of the session. Transaction and Query are the start times of its transaction and its
	// latest statement. Change is the time of its last state change.
	Start, Transaction, Query, Change int64
	// State is active, idle, idle in transaction, or idle in transaction (aborted).
	State string
	// WaitType and Wait are the wait event type and name, or "" if the session is not waiting.
	WaitType, Wait string
	// VirtualID is the session-local number of the transaction. TransactionID is 0 until the transaction first
	// writes.
	VirtualID     uint32
	TransactionID uint64
	Text          string // Text of the latest statement.
	TLS           *TLS   // nil if the connection does not use TLS.
	// Guest is the result of ServerSession.IsGuest.
	Guest bool `json:",omitempty"`
}

// TLS is a row of pg_stat_ssl.
type TLS struct {
	Version, Cipher string
	Bits            int32
	ClientDN        string
	Serial          string
	Issuer          string
}

// Lock is a row of pg_locks.
type Lock struct {
	Type     string // Lock type: relation, advisory, virtualxid or transactionid.
	Database engine.OID
	Relation engine.OID
	// Class, Object and Sub form the key of an advisory lock.
	Class, Object uint32
	Sub           int16
	VirtualID     string // Target of a virtualxid lock.
	TransactionID uint64 // Target of a transactionid lock.
	Owner         string // The virtualtransaction column.
	PID           int32
	Mode          string
	Granted       bool
	WaitStart     int64
	// Blockers lists the process IDs that a transactionid lock is waiting for.
	Blockers []int32
}

// PreparedStatement is a row of pg_prepared_statements.
type PreparedStatement struct {
	Name, Text string
	Time       int64
	Params     []pgtypes.OID
	FromSQL    bool // Whether the statement was created with PREPARE.
}

// Cursor is a row of pg_cursors.
type Cursor struct {
	Name, Text               string
	Hold, Binary, Scrollable bool
	Time                     int64
}

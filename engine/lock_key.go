package engine

// LockClass is the kind of a LockKey.
type LockClass byte

// Lock classes.
const (
	LockAdvisory     LockClass = 1 // pg_advisory_lock(bigint), the argument in Number
	LockAdvisoryPair LockClass = 2 // pg_advisory_lock(int, int), the first argument in the upper half of Number
	LockName         LockClass = 3 // the name of a relation that a transaction creates, in Schema and Name
	LockTable        LockClass = 4 // a table or a type, whose OID is in Number
	LockRow          LockClass = 5 // a row in all its versions: its table in Schema, its Row.ID in Number
	LockUnique       LockClass = 6 // a key that a transaction adds to a unique index: the table in Schema, a hash in Number
	LockSerializable LockClass = 7 // the turn to commit a serializable transaction
)

// LockKey names something that sessions can lock although it is no object of the catalog.
type LockKey struct {
	Class    LockClass
	Database OID
	Number   uint64
	Schema   OID
	Name     string
}

// Kept tells whether a session keeps a lock of this kind for as long as it needs it. Then its node
// asks the leader for the lock again and again.
func (k LockKey) Kept() bool { return k.Class != LockName }

// OfTransaction reports whether a lock of this kind protects only the transaction's own changes. If it
// is lost, the commit fails, but the session is not terminated.
func (k LockKey) OfTransaction() bool { return k.Class == LockName || k.Class == LockTable }

// TableKey returns the key of a table.
func TableKey(database, table OID) LockKey {
	return LockKey{Class: LockTable, Database: database, Number: uint64(table)}
}

// WithinTables tells whether the key is of a kind that transactions have by the thousand. As in PostgreSQL
// pg_locks does not list these, and who waits for one is shown to wait for a transaction.
func (k LockKey) WithinTables() bool { return k.Class >= LockRow }

// LockState is a lock that somebody holds or waits for, on a sequence or on a key.
type LockState struct {
	Owner    uint64
	Sequence SequenceID // zero if the lock is on Key
	Key      LockKey
	Mode     string // PostgreSQL's name of the mode
	Granted  bool
	Waited   int64    // microseconds since the wait began
	Blockers []uint64 // of a wait for a key WithinTables: the owners that are in the way
}

package engine

// LockClass is the kind of resource that a LockTag identifies, such as an advisory lock, a table or a row.
type LockClass byte

// Lock classes.
const (
	LockAdvisory     LockClass = 1 // pg_advisory_lock(bigint); Number is the argument
	LockAdvisoryPair LockClass = 2 // pg_advisory_lock(int, int); the first argument is the upper half of Number
	LockName         LockClass = 3 // the name of a relation being created; uses Schema and Name
	LockTable        LockClass = 4 // a table, a type, or the keys or use of a sequence; Number is its OID
	LockRow          LockClass = 5 // all versions of a row; Schema is the table's OID and Number is the Row.ID
	// A key being added to a unique index; Schema is the table's OID and Number is a hash.
	LockUnique       LockClass = 6
	LockSerializable LockClass = 7 // makes SERIALIZABLE transactions commit one at a time
)

// LockTag identifies a lockable resource other than the position of a sequence, like PostgreSQL's LOCKTAG. Class
// determines the meaning of the other fields.
type LockTag struct {
	Class    LockClass
	Database OID
	Number   uint64
	Schema   OID
	Name     string
}

// Renewed reports whether a lock with this tag needs periodic renewal with the leader. The node of the session that
// holds the lock renews it. All classes except LockName need renewal.
func (t LockTag) Renewed() bool { return t.Class != LockName }

// OfTransaction reports whether the lock protects only the uncommitted changes of the transaction that holds it. If
// such a lock is lost, the commit fails, but the session is not terminated.
func (t LockTag) OfTransaction() bool { return t.Class == LockName || t.Class == LockTable }

// TableTag returns the lock tag of a table.
func TableTag(database, table OID) LockTag {
	return LockTag{Class: LockTable, Database: database, Number: uint64(table)}
}

// SequenceTag returns the tag of the lock that makes DDL on a sequence wait for the transactions that use it. It has
// the modes of PostgreSQL's lock on the sequence. The TableTag of the same OID stands for the sequence's keys.
func SequenceTag(database, seq OID) LockTag {
	return LockTag{Class: LockTable, Database: database, Number: uint64(seq), Schema: seq}
}

// IsSequence reports whether the tag comes from SequenceTag.
func (t LockTag) IsSequence() bool { return t.Class == LockTable && t.Schema != InvalidOID }

// Lock is a tag with the modes in which a transaction requests it.
type Lock struct {
	Tag   LockTag
	Modes LockModes
}

// RowLevel reports whether the tag's class is LockRow, LockUnique or LockSerializable. pg_locks does not list such
// locks, because a transaction can hold thousands of them. As in PostgreSQL, a session that waits for one is shown
// as waiting for a transaction.
func (t LockTag) RowLevel() bool { return t.Class >= LockRow }

// LockState describes one lock that a session holds or is waiting for. The locked resource is either a sequence or
// a LockTag.
type LockState struct {
	Owner    uint64
	Sequence SequenceID // zero if the lock is on Tag
	Tag      LockTag
	Mode     string // PostgreSQL's name for the lock mode
	Granted  bool
	Waited   int64    // time spent waiting so far, in microseconds
	Blockers []uint64 // owners of the conflicting locks; set only for a request that waits for a row-level lock
}

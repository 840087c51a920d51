// Package fairshare decides which role is affected when a shared store is full. The largest user is affected first.
//
// The limits on stored data, --table-memory, --catalog-memory and --key-memory, reject new data. Each has a reserve,
// which is in addition to the limit, so a single role can still store as much as the limit says. Histories and
// statistics drop old entries instead (see Shed).
//
// # Shared stores
//
// Every store that sessions share has a limit, and frees the entries of dropped objects. When one of these is full, the
// role that uses the most bears the cost:
//
//   - Keys and request IDs (--key-memory), rows (--table-memory) and definitions and the state of sequences
//     (--catalog-memory for each) reject its new data.
//   - Audit records (half of --catalog-memory), a node's audit buffer and outbox (100,000 records each) and sequence
//     statistics (50,000 sequences) drop some of its entries.
//   - Locks, prepared statements, cursors, session settings, LISTEN channels and exported snapshots (--query-memory)
//     cost it its largest session.
//   - Worker ID leases are limited to 10,000 for each role and database. They count toward --catalog-memory, which
//     rejects only a new database that would copy them.
//
// The other stores do not distinguish roles:
//
//   - The notification queue (64 MiB) disconnects the slowest listeners.
//   - The outcomes of aborted transactions (10,000), the results of forwarded requests (4,096 per node) and the
//     console's events (50) forget the oldest.
//   - The caches of statements, plans, names and patterns (at most 16 MiB each, and 256 plans) evict any entry.
//   - The metrics of single sequences (top lists, and 1,000 near exhaustion) omit the least urgent.
//   - A log throttle (100 kinds) omits further kinds for a while.
//   - Node caches, rate limiters and database statistics have one entry for each object.
package fairshare

// Limit is a limit on stored data, in bytes. Any other unit works too, if all sizes use it.
type Limit int64

// WarnPercent is the use of a Limit from which seqd warns. The Prometheus alerts use the same value.
const WarnPercent = 80

// Size returns the size of the reserve in bytes. The stored data never exceeds the limit by more.
func (l Limit) Size() int64 { return int64(l) / 8 }

// Share returns the size in bytes up to which a role or an object is small.
func (l Limit) Share() int64 { return int64(l) / 64 }

// ForLargeOwner returns the part of the reserve that a small object may use whatever the size of its owner. Such
// objects must work, because applications often write to objects that one role owns. But that role must not be able to
// use up the reserve with many small objects.
func (l Limit) ForLargeOwner() int64 { return l.Size() / 2 }

// ForSmallObject is like ForRole for a small object of any owner. Its owner can take a Share even if roles of medium
// size have used up ForLargeOwner.
func (l Limit) ForSmallObject(u Use, growth int64) int64 {
	if u.Taken+growth <= l.Share() {
		return l.Size() - l.Share()
	}
	return l.ForLargeOwner()
}

// ForRole returns the number of bytes by which the total may exceed the limit after a role has added growth bytes.
//
// A small role may use the whole reserve, and a role with more than half of the limit none of it. Any other role may
// take less than it leaves, and the larger it is, the less. Several roles that grow without bound therefore all stop
// before the reserve is used up, and the last Share is left to small roles.
func (l Limit) ForRole(u Use, growth int64) int64 {
	owned := u.Owned + growth
	switch {
	case owned <= l.Share():
		return l.Size()
	case owned > int64(l)/2:
		return 0
	}

	weight := float64(l) / float64(int64(l)-owned)
	return max(0, l.Size()-l.Share()-int64(weight*float64(u.Taken+growth)))
}

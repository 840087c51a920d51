// Package reserve decides which role is affected when a shared store is full. The largest user is affected first.
//
// The limits on stored data, --table-memory, --catalog-memory and --key-memory, reject new data. Each has a reserve,
// which is in addition to the limit, so a single role can still store as much as the limit says. Histories and
// statistics drop old entries instead (see Shed).
//
// # Shared stores
//
// Each item names a store that sessions share, its limit, and what happens when it is full.
//
//   - Keys and request IDs (--key-memory). The largest role is rejected. Entries of dropped objects are removed at
//     once.
//   - Rows (--table-memory). The largest role is rejected. Entries of dropped objects are removed at once.
//   - Definitions, comments, labels, role and database settings (--catalog-memory). The largest role is rejected.
//     Entries of dropped objects are removed at once.
//   - Worker ID leases (10,000 per role and database). That role is rejected. Entries of dropped objects are removed on
//     expiry.
//   - Audit records (half of --catalog-memory). The largest role loses its oldest. Entries of dropped objects are
//     removed at once.
//   - A node's audit buffer and outbox (100,000 records each). The largest role loses some. Entries of dropped objects
//     are removed when sent.
//   - Sequence statistics and their file (50,000 sequences). The largest role loses its oldest. Entries of dropped
//     objects are removed when full, or with a new leader.
//   - Locks, prepared statements, cursors, session settings, LISTEN channels, exported snapshots (--query-memory). The
//     largest role loses its largest session. Entries of dropped objects are removed with the session.
//   - Notification queue (64 MiB). The slowest listeners are disconnected. Entries of dropped objects are removed when
//     read.
//   - Outcomes of aborted transactions (10,000). pg_xact_status returns NULL for any role's oldest.
//   - Results of forwarded requests (4,096 per node). The oldest cannot be retried.
//   - Shared caches of statements, plans, names and patterns (at most 16 MiB each, and 256 plans). Any role's entry is
//     computed again. Entries of dropped objects are removed on eviction.
//   - Allocator state and node caches (one entry per sequence). Entries of dropped objects are removed at once, or in a
//     periodic sweep.
//   - Rate limiters and database statistics (one entry per role or database). Entries of dropped objects are removed in
//     a periodic sweep.
//   - Metrics of single sequences (top lists, and 1,000 near exhaustion). The least urgent are omitted. Entries of
//     dropped objects are removed at the next check.
//   - Log throttles, console events (100 kinds each, 50 events). Further kinds are not logged for a while; the oldest
//     event is dropped. Entries of dropped objects are removed with time.
package reserve

// Limit is a limit on stored data, in bytes.
type Limit int64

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

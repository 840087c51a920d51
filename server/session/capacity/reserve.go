package capacity

import (
	"maps"
	"slices"

	"seqd/engine"
	"seqd/engine/fairshare"
)

// reserve returns the size of the limit's reserve, in bytes. Package fairshare has the rules.
func (l *limit[State]) reserve() int64 { return fairshare.Limit(l.max).Size() }

// Table identifies the table to which a row is written.
type Table struct {
	Database, OID, Owner engine.OID
	Temporary            bool
}

// rowReserve returns the part of the reserve that a transaction may use if it adds growth bytes and writes to t.
func (c *Claim) rowReserve(contents *engine.Contents, t Table, growth int64) int64 {
	l := &c.limits.rows
	limit := fairshare.Limit(l.max)
	growth = max(0, growth)

	// Temporary rows do not count for their owner, so they must not take more than a small table could.
	if t.OID == 0 || (t.Temporary && growth > limit.Share()) {
		return 0
	}
	if l.ledger.Outdated(limit, c.committed) {
		c.measureRowOwners(contents)
	}

	use := l.ledger.Use(t.Owner, c.committed)
	room := limit.ForRole(use, growth)
	rows := contents.Rows(t.Database, t.OID)
	if growth <= limit.Share() && (rows == nil || rows.Bytes+growth <= limit.Share()) {
		room = max(room, limit.ForSmallObject(use, growth))
	}

	return room
}

// measureRowOwners updates the ledger of the rows. It visits every table.
func (c *Claim) measureRowOwners(contents *engine.Contents) {
	l := &c.limits.rows
	l.ledger.Record(fairshare.Limit(l.max), c.committed, contents.RowBytesByOwner())
}

// describe returns text about a role's use of the limit at the given total.
func (l *limit[State]) describe(c *engine.Catalog, role engine.OID, total, growth int64) string {
	return fairshare.Limit(l.max).Describe(c, role, l.ledger.Use(role, total), growth)
}

// objectReserve returns the part of the reserve that a change of the catalog may use, and describes the role that
// determines it. The role creator also adds the given number of bytes. It visits the whole catalog.
//
// This limit does not reject seqd.lease, so worker ID leases must not block definitions. The result leases is their
// size, by which a change that adds no lease may also exceed the limit.
func (c *Claim) objectReserve(
	old, next *engine.Catalog, creator engine.OID, added int64,
) (room, leases int64, why string) {
	l := &c.limits.catalog
	before, after := engine.BytesByOwner(old, next)
	after[creator] += added
	leases = before[engine.LeasePayer]
	delete(before, engine.LeasePayer)
	delete(after, engine.LeasePayer)

	var total int64
	for _, bytes := range before {
		total += bytes
	}

	growth := map[engine.OID]int64{}
	for owner, bytes := range after {
		growth[owner] = bytes - before[owner]
	}

	l.ledger.Record(fairshare.Limit(l.max), total, before)
	room, why = l.leastReserve(next, total, growth)
	return room, leases, why
}

// leastReserve returns the smallest part of the reserve that any of the growing roles may use, and describes that
// role. It relies on the ledger.
func (l *limit[State]) leastReserve(
	c *engine.Catalog, total int64, growth map[engine.OID]int64,
) (room int64, why string) {
	room = l.reserve()
	for _, owner := range slices.Sorted(maps.Keys(growth)) {
		if added := growth[owner]; added > 0 {
			if own := fairshare.Limit(l.max).ForRole(l.ledger.Use(owner, total), added); own <= room {
				room = own
				why = l.describe(c, owner, total, added)
			}
		}
	}

	return room, why
}

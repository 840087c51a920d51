package capacity

import "seqd/engine"

// Each limit has a reserve for small consumers, so that a role that fills the limit does not block other roles. The
// reserve is in addition to the limit, so a single role can still store as much as the limit says.
//
// Whether a consumer is small depends only on the stored data, so it is the same on all nodes and after a restart.

// reserve returns the number of bytes by which small consumers may exceed the limit.
func (l *limit[State]) reserve() int64 { return l.max / 8 }

// share returns the size in bytes up to which a role or a table is a small consumer.
func (l *limit[State]) share() int64 { return l.max / 64 }

// Table identifies the table to which a row is written.
type Table struct{ Database, OID, Owner engine.OID }

// rowReserve returns the part of the reserve that a transaction may use if it adds growth bytes and writes to t.
//
// A small table of a large owner may use only the first half. Such tables must work, because applications often
// write to tables that one role owns. But that role must not be able to use up the reserve with many small tables.
func (c *Claim) rowReserve(contents *engine.Contents, t Table, growth int64) int64 {
	l := &c.limits.rows
	room := l.share() - max(0, growth)
	if rows := contents.Rows(t.Database, t.OID); t.OID == 0 || room < 0 || rows != nil && rows.Bytes > room {
		return 0
	}
	if c.owner != t.Owner {
		c.owner, c.owned = t.Owner, contents.RowBytesOwnedBy(t.Owner, l.share())
	}
	if c.owned > room {
		return l.reserve() / 2
	}
	return l.reserve()
}

// onlySmallOwnersGrow reports whether all roles that own more in next than in old are still small consumers.
func (c *Claim) onlySmallOwnersGrow(old, next *engine.Catalog) bool {
	before, after := engine.BytesByOwner(old, next)
	for owner, bytes := range after {
		if bytes > before[owner] && bytes > c.limits.catalog.share() {
			return false
		}
	}
	return true
}

// staysSmall reports whether a role is still a small consumer after it has added growth bytes to the catalog.
func (c *Claim) staysSmall(catalog *engine.Catalog, role engine.OID, growth int64) bool {
	_, owned := engine.BytesByOwner(catalog, catalog)
	return owned[role]+growth <= c.limits.catalog.share()
}

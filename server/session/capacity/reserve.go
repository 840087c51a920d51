package capacity

import (
	"seqd/engine"
	"seqd/engine/reserve"
)

// reserve returns the size of the limit's reserve, in bytes. Package reserve has the rules.
func (l *limit[State]) reserve() int64 { return reserve.Limit(l.max).Size() }

// share returns the size in bytes up to which a role or a table is a small consumer.
func (l *limit[State]) share() int64 { return reserve.Limit(l.max).Share() }

// Table identifies the table to which a row is written.
type Table struct{ Database, OID, Owner engine.OID }

// rowReserve returns the part of the reserve that a transaction may use if it adds growth bytes and writes to t.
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
		return reserve.Limit(l.max).ForLargeOwner()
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

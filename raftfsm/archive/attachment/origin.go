package attachment

// Origin identifies one writable copy of the archive's table. A failover, a point-in-time recovery, pg_upgrade and the
// restore of a dump each change a field. A new address does not. A field is 0 if the server does not reveal it.
type Origin struct {
	System   uint64 // PostgreSQL's system identifier.
	Timeline uint64
	Database uint64 // The database's OID.
	Table    uint64 // The table's OID.
}

// Differs reports whether two origins are known to be different.
func (o Origin) Differs(other Origin) bool {
	differ := func(a, b uint64) bool { return a != 0 && b != 0 && a != b }
	return differ(o.System, other.System) ||
		differ(o.Timeline, other.Timeline) ||
		differ(o.Database, other.Database) ||
		differ(o.Table, other.Table)
}

// After reports whether o is a later timeline of the same system. The timelines of different systems have no order.
func (o Origin) After(other Origin) bool {
	return o.System == other.System && other.Timeline != 0 && o.Timeline > other.Timeline
}

// SameSystem reports whether one server could be a standby of the other.
func (o Origin) SameSystem(other Origin) bool {
	unknown := o.System == 0 || other.System == 0
	return unknown || o.System == other.System
}

package engine

import (
	"strconv"

	"seqd/protocol/sqlstate"
)

// RowSecurity records what a load has asked for on a table, and seqd could not provide. seqd has no policies, so it
// closes the table to every role that PostgreSQL would subject to them.
type RowSecurity byte

// The flags of RowSecurity. Their values are stored.
const (
	RowSecurityEnabled RowSecurity = 1 << iota // The table is closed.
	RowSecurityForced                          // If it is closed, it is closed to its owner too.
)

// RowSecurityOption is the storage parameter with which a dump carries the flags of a closed table, as a number.
// PostgreSQL rejects it, so the table is not open in a copy there either.
const RowSecurityOption = "seqd_closed"

// RowSecurity returns the flags of a table.
func (d *Database) RowSecurity(table OID) RowSecurity {
	text, marked := d.notes.comment(ClassRelation, table, columnRowSecurity)
	if !marked {
		return 0
	}
	flags, _ := strconv.Atoi(text) // SetRowSecurity wrote the text.
	return RowSecurity(flags)
}

// IsClosed reports whether a table has the flag RowSecurityEnabled.
func (d *Database) IsClosed(table OID) bool { return d.RowSecurity(table)&RowSecurityEnabled != 0 }

// SetRowSecurity sets the flags of a table.
func (t *Tx) SetRowSecurity(table OID, flags RowSecurity) error {
	marker := &Comment{Class: ClassRelation, OID: table, Column: columnRowSecurity, Text: strconv.Itoa(int(flags))}
	switch flags {
	case t.Database().RowSecurity(table):
		return nil
	case 0:
		return t.DropMarker(marker)
	}

	return t.SetMarker(marker)
}

// CheckOpen returns an error if a relation is a table whose rows are closed to a role, whatever privileges it has.
func (a Access) CheckOpen(role, relation OID) error {
	flags := a.Database.RowSecurity(relation)
	if flags&RowSecurityEnabled == 0 {
		return nil
	}

	t, isTable := a.Database.TableByOID(relation)
	r, isRole := a.Catalog.RoleByOID(role)
	if !isTable || (isRole && (r.Superuser || r.BypassRLS)) || (flags&RowSecurityForced == 0 && a.Owns(role, t.Owner)) {
		return nil
	}

	return sqlstate.Errorf(sqlstate.InsufficientPrivilege, "permission denied for table %s", t.Name).
		WithDetail("The table is closed, because it was loaded with row-level security, which seqd does not support.").
		WithHint("To let every role with a privilege on the table use all of its rows, " +
			"its owner can run ALTER TABLE ... DISABLE ROW LEVEL SECURITY.")
}

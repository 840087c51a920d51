package engine

import "slices"

// ClassTrigger is the class of user-defined triggers (pg_trigger). Like a constraint, a trigger is stored inside its
// Table.
const ClassTrigger Class = 2620

// TriggerType is pg_trigger.tgtype, the set of conditions under which a trigger fires.
type TriggerType byte

// Bits of TriggerType, with PostgreSQL's values.
const (
	TriggerRow TriggerType = 1 << iota // otherwise FOR EACH STATEMENT
	TriggerBefore
	TriggerInsert
	TriggerDelete
	TriggerUpdate
	TriggerTruncate
)

// Trigger is a user-defined trigger on a table.
type Trigger struct {
	OID         OID
	Name        string
	Function    OID
	Type        TriggerType
	Enabled     byte    // tgenabled: 'O' (origin), 'D' (disabled), 'R' (replica) or 'A' (always)
	Columns     []int16 // columns of UPDATE OF
	When        string  // stored expression over old and new, in the form of Constraint.Check; "" if there is none
	WhenColumns []int16 // columns that When reads
	Args        []string
}

// TriggerRef returns the Ref of a trigger.
func TriggerRef(table, trigger OID) Ref { return Ref{Class: ClassTrigger, OID: trigger, Table: table} }

// Trigger returns the table's trigger with the given name, or nil if there is none.
func (t *Table) Trigger(name string) *Trigger {
	if i := slices.IndexFunc(t.Triggers, func(x Trigger) bool { return x.Name == name }); i >= 0 {
		return &t.Triggers[i]
	}
	return nil
}

// TriggerByOID returns the table's trigger with the given OID, or nil if there is none.
func (t *Table) TriggerByOID(oid OID) *Trigger {
	if i := slices.IndexFunc(t.Triggers, func(x Trigger) bool { return x.OID == oid }); i >= 0 {
		return &t.Triggers[i]
	}
	return nil
}

// UsesColumn reports whether UPDATE OF or the WHEN condition names a column.
func (x *Trigger) UsesColumn(number int16) bool {
	return slices.Contains(x.Columns, number) || slices.Contains(x.WhenColumns, number)
}

func (x *Trigger) size() int {
	n := 64 + len(x.Name) + len(x.When) + 4*(len(x.Columns)+len(x.WhenColumns))
	for _, arg := range x.Args {
		n += 16 + len(arg)
	}
	return n
}

// triggerRefsExist reports whether the functions and columns that the triggers of a table name exist.
func (d *Database) triggerRefsExist(t *Table) bool {
	missing := func(number int16) bool { return t.ColumnAt(number) == nil }
	return !slices.ContainsFunc(t.Triggers, func(x Trigger) bool {
		_, found := denseGet(d.functions, x.Function)
		return (!found && x.Function >= FirstNormalObjectID) ||
			slices.ContainsFunc(x.Columns, missing) || slices.ContainsFunc(x.WhenColumns, missing)
	})
}

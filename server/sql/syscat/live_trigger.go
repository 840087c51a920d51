package syscat

import (
	"cmp"
	"slices"
	"strconv"

	"seqd/engine"
	"seqd/server/sql/pgtypes"
)

// Trigger is an internal trigger, a row of pg_trigger. PostgreSQL enforces each foreign key with four such triggers,
// and each deferrable primary key or unique constraint with one. seqd derives them from the constraints.
type Trigger struct {
	OID        engine.OID
	Constraint *engine.Constraint
	Table      *engine.Table // table whose rows fire the trigger
	Other      engine.OID    // other table of a foreign key, or 0
	Events     int64         // bit mask of OnInsert, OnDelete and OnUpdate
	Function   engine.OID
	Deferrable bool
	prefix     string // name without the OID
}

// Events that fire a trigger, as in pg_trigger.tgtype.
const (
	OnInsert = 4
	OnDelete = 8
	OnUpdate = 16
)

// TriggersPerConstraint is the factor between the OID of a constraint and the OID of its first trigger.
const TriggersPerConstraint = 4

// OIDs of trigger functions. The function for updates has the OID after the one for inserts or deletes.
const (
	recheckFunction = 1250 // unique_key_recheck
	checkFunction   = 1644 // RI_FKey_check_ins
)

// actionFunctions maps each ON DELETE action to its trigger function.
var actionFunctions = map[byte]engine.OID{'c': 1646, 'r': 1648, 'n': 1650, 'd': 1652, 'a': 1654}

// Name returns the name of the trigger.
func (t *Trigger) Name() string {
	var buf [maxNameBytes]byte
	return string(strconv.AppendUint(append(buf[:0], t.prefix...), uint64(t.OID), 10))
}

// Triggers returns the triggers on a table in the order of their creation.
func Triggers(db *engine.Database, t *engine.Table) []Trigger { return triggersInto(nil, db, t) }

// triggersInto is Triggers with a buffer for the result.
func triggersInto(buf []Trigger, db *engine.Database, t *engine.Table) []Trigger {
	list := buf[:0]
	add := func(c *engine.Constraint, position engine.OID, x Trigger) {
		x.OID = c.OID*TriggersPerConstraint + position
		x.Constraint = c
		x.Table = t
		x.Deferrable = x.Deferrable && c.Deferrable
		list = append(list, x)
	}

	const action, check = "RI_ConstraintTrigger_a_", "RI_ConstraintTrigger_c_"
	db.Referencing(t.OID, func(child *engine.Table) bool {
		for i := range child.Constraints {
			if c := &child.Constraints[i]; c.References == t.OID && !c.NotEnforced {
				add(c, 0, Trigger{
					prefix:     action,
					Other:      child.OID,
					Events:     OnDelete,
					Function:   actionFunctions[c.OnDelete],
					Deferrable: c.OnDelete == 'a',
				})
				add(c, 1, Trigger{
					prefix:     action,
					Other:      child.OID,
					Events:     OnUpdate,
					Function:   actionFunctions[c.OnUpdate] + 1,
					Deferrable: c.OnUpdate == 'a',
				})
			}
		}
		return true
	})

	for i := range t.Constraints {
		switch c := &t.Constraints[i]; {
		case c.Kind == engine.ConstraintForeign && !c.NotEnforced:
			add(c, 2, Trigger{
				prefix:     check,
				Other:      c.References,
				Events:     OnInsert,
				Function:   checkFunction,
				Deferrable: true,
			})
			add(c, 3, Trigger{
				prefix:     check,
				Other:      c.References,
				Events:     OnUpdate,
				Function:   checkFunction + 1,
				Deferrable: true,
			})
		case c.Kind == engine.ConstraintPrimary && c.Deferrable:
			add(c, 0, Trigger{
				prefix:     "PK_ConstraintTrigger_",
				Events:     OnInsert | OnUpdate,
				Function:   recheckFunction,
				Deferrable: true,
			})
		case c.Kind == engine.ConstraintUnique && c.Deferrable:
			add(c, 0, Trigger{
				prefix:     "Unique_ConstraintTrigger_",
				Events:     OnInsert | OnUpdate,
				Function:   recheckFunction,
				Deferrable: true,
			})
		}
	}

	slices.SortFunc(list, func(a, b Trigger) int { return cmp.Compare(a.OID, b.OID) })
	return list
}

// hasTriggers reports whether a table has a user-defined or an internal trigger.
func hasTriggers(db *engine.Database, t *engine.Table) bool {
	has := len(t.Triggers) > 0 || slices.ContainsFunc(t.Constraints, func(c engine.Constraint) bool {
		return (c.Kind == engine.ConstraintForeign && !c.NotEnforced) ||
			(c.Deferrable && (c.Kind == engine.ConstraintPrimary || c.Kind == engine.ConstraintUnique))
	})
	if !has {
		db.Referencing(t.OID, func(child *engine.Table) bool {
			has = slices.ContainsFunc(child.Constraints, func(c engine.Constraint) bool {
				return c.References == t.OID && !c.NotEnforced
			})
			return !has
		})
	}

	return has
}

// triggerByOID finds a user-defined trigger. Otherwise it finds an internal trigger on the table of its constraint, or
// on the table that the constraint references.
func triggerByOID(env Env, key value) Rows {
	db := env.Database()
	constraint := keyOID(key) / TriggersPerConstraint
	if constraint == 0 { // pg_dump looks up the parent of every trigger, which is always 0.
		return noRows
	}

	for t := range db.TablesNaming(keyOID(key)) {
		if t.TriggerByOID(keyOID(key)) != nil {
			return withOID(triggerRows(env, []*engine.Table{t}), 0, keyOID(key))
		}
	}

	var tables []*engine.Table
	for t := range db.TablesNaming(constraint) {
		tables = append(tables, t)
		if c := t.ConstraintByOID(constraint); c != nil && c.References != t.OID {
			tables = append(tables, found(db.TableByOID(c.References))...)
		}
	}

	return withOID(triggerRows(env, tables), 0, keyOID(key))
}

// triggerRows returns the rows of pg_trigger for the given tables.
func triggerRows(env Env, tables []*engine.Table) Rows {
	var list []Trigger
	var table *engine.Table
	var defined []engine.Trigger
	at := 0

	return func(row []value) bool {
		for at == len(list) && len(defined) == 0 {
			if len(tables) == 0 {
				return false
			}
			table = tables[0]
			tables = tables[1:]
			list = triggersInto(list, env.Database(), table)
			defined = table.Triggers
			at = 0
		}

		if at == len(list) {
			fillUserTrigger(env, row, table, &defined[0])
			defined = defined[1:]
			return true
		}

		list[at].fill(row)
		at++
		return true
	}
}

var noColumns = vector(pgtypes.Int2, nil)

func fillUserTrigger(env Env, row []value, t *engine.Table, x *engine.Trigger) {
	var columns []value
	for _, n := range x.Columns {
		columns = append(columns, num(int64(n)))
	}

	var args []byte
	for _, arg := range x.Args {
		args = append(append(args, arg...), 0)
	}

	condition := null
	if x.When != "" {
		condition = text(withNames(env, x.When))
	}

	copy(row, []value{
		oid(x.OID), oid(t.OID), num(0), text(x.Name), oid(x.Function), num(int64(x.Type)), char(x.Enabled), flag(false),
		num(0), num(0), num(0), flag(false), flag(false), num(int64(len(x.Args))),
		vector(pgtypes.Int2, columns), pgtypes.NewBytes(args), condition, null, null,
	})
}

func (t *Trigger) fill(row []value) {
	const forEachRow = 1
	c := t.Constraint
	enabled := byte('O')
	if slices.Contains(t.Table.DisabledTriggers, c.OID) {
		enabled = 'D'
	}

	copy(row, []value{
		oid(t.OID), oid(t.Table.OID), num(0), text(t.Name()), oid(t.Function),
		num(t.Events | forEachRow), char(enabled), flag(true),
		oid(t.Other), oid(c.Index), oid(c.OID), flag(t.Deferrable), flag(t.Deferrable && c.Deferred), num(0),
		noColumns, pgtypes.NewBytes(nil), null, null, null,
	})
}

package query

import (
	"cmp"
	"slices"
	"strings"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/builtin"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/spi"
)

// foreignKey is a foreign key from child to parent.
type foreignKey struct {
	*engine.Constraint
	child, parent *engine.Table
	// childKey and parentKey cache the results of the method side for one version of the database.
	database            *engine.Database
	childKey, parentKey *indexKey
}

// foreignKeys returns the foreign keys of a table, and those that refer to it.
func foreignKeys(d *engine.Database, t *engine.Table) (out, in []*foreignKey) {
	each := func(child *engine.Table, to func(c *engine.Constraint, parent *engine.Table)) {
		for i := range child.Constraints {
			if c := &child.Constraints[i]; c.Kind == engine.ConstraintForeign && !c.NotEnforced {
				if parent, ok := d.TableByOID(c.References); ok {
					to(c, parent)
				}
			}
		}
	}

	each(t, func(c *engine.Constraint, parent *engine.Table) {
		out = append(out, &foreignKey{Constraint: c, child: t, parent: parent})
	})

	d.Referencing(t.OID, func(child *engine.Table) bool {
		each(child, func(c *engine.Constraint, parent *engine.Table) {
			if parent.OID == t.OID {
				in = append(in, &foreignKey{Constraint: c, child: child, parent: parent})
			}
		})
		return true
	})

	byOID := func(a, b *foreignKey) int { return cmp.Compare(a.OID, b.OID) }
	slices.SortFunc(out, byOID)
	slices.SortFunc(in, byOID)
	return out, in
}

// CanRefer reports whether a foreign key column of type foreign can reference a column of type key
// (ATAddForeignKeyConstraint).
func CanRefer(foreign, key pgtypes.OID) bool {
	k := builtin.FindKeyOperators(key, foreign)
	return k.Mixed != 0 || canCoerce([]pgtypes.OID{foreign, foreign}, []pgtypes.OID{key, k.Takes}, coerceImplicit)
}

// event is work that waits until the statement has written its rows. It is either the call of an AFTER trigger, or a
// row that a foreign key must check: a new row of the child, or an old row of the parent.
type event struct {
	key    *foreignKey
	t      *changedTable
	number uint32       // Number of the new row; 0 if the row was deleted.
	old    []value      // The parent's old row.
	next   *[]value     // The parent's new key, for ON UPDATE CASCADE.
	call   *triggerCall // Set instead of key for a trigger.
}

// refer queues the foreign key checks for a new row of a referencing table. before is the replaced row, or nil. made is
// true if this transaction also created the replaced row. The new row must then be checked even if its key is
// unchanged, because a pending check of the replaced row will be skipped.
func (c *changes) refer(t *changedTable, number uint32, before []value, made bool) {
	for _, k := range t.out {
		if before != nil {
			if _, null := k.values(t.rel, k.Columns, t.f.row); null && k.Match != 'f' {
				continue // A key with a NULL references no row.
			}
		}
		if c.fires(t, k.Constraint) && (made || !sameColumns(t.rel, k.Columns, before, t.f.row)) {
			c.events = append(c.events, event{key: k, t: t, number: number})
		}
	}
}

// unrefer queues the foreign key events for a row of a referenced table. The row is either deleted (number is 0) or
// replaced by the row in the table's frame.
func (c *changes) unrefer(t *changedTable, old []value, number uint32) {
	for _, k := range t.in {
		if c.fires(t, k.Constraint) && (number == 0 || !sameColumns(t.rel, k.ReferencedColumns, old, t.f.row)) {
			e := event{key: k, t: t, number: number, old: old}
			if number != 0 && k.OnUpdate == 'c' {
				next, _ := k.values(t.rel, k.ReferencedColumns, t.f.row)
				e.next = &next
			}
			c.events = append(c.events, e)
		}
	}
}

func sameColumns(rel *heapRelation, numbers []int16, a, b []value) bool {
	for _, n := range numbers {
		at := rel.place(n)
		if a[at].IsNull() != b[at].IsNull() ||
			(!a[at].IsNull() && pgtypes.Compare(rel.columns[at].Type, a[at], b[at]) != 0) {
			return false
		}
		if pgtypes.IsCitext(rel.columns[at].Type) && !a[at].Same(b[at]) { // A change of case cascades too.
			return false
		}
	}

	return true
}

// followOrDefer runs the check or the action of a foreign key, or defers the check.
func (c *changes) followOrDefer(e event) error {
	if acts := e.old != nil && e.action() != 'a'; !acts && c.live.Deferred(e.key.Constraint) {
		c.live.DeferredChecks().add(checkTarget{constraint: e.key.Constraint, table: e.t, foreign: e.key},
			e.number, e.old)
		return nil
	}
	return c.follow(e)
}

func (e *event) action() byte {
	if e.number == 0 {
		return e.key.OnDelete
	}
	return e.key.OnUpdate
}

// assigned returns the referencing columns that the event's action sets.
func (e *event) assigned() []int16 {
	if e.number == 0 && e.key.DeleteColumns != nil {
		return e.key.DeleteColumns
	}
	return e.key.Columns
}

func (c *changes) follow(e event) error {
	if d := c.Database(); d != e.key.database {
		if child, ok := d.TableByOID(e.key.child.OID); !ok || child.ConstraintByOID(e.key.OID) == nil {
			return nil // A later or nested statement has dropped the constraint.
		}
	}

	if e.old == nil {
		return c.present(e)
	}

	values, null := e.key.values(e.t.rel, e.key.ReferencedColumns, e.old)
	if null {
		return nil // No row can reference a key with a NULL.
	}

	switch e.action() {
	case 'c', 'n', 'd':
		return c.act(e, values)
	case 'a':
		// Another row may have the key now.
		if found, err := c.referred(e.key, values); err != nil || found {
			return err
		}
	}

	return c.unreferred(e.key, values)
}

// unreferred returns an error if a child row still references a key that is removed from the parent.
func (c *changes) unreferred(k *foreignKey, values []value) error {
	// No new reference can appear, but another transaction may be about to remove an existing one.
	if children, err := c.referring(k, values, engine.RowShare, engine.ForKeyShare); err != nil || len(children) == 0 {
		return err
	}
	return c.stillReferred(k, values)
}

// values returns some columns of a row.
func (k *foreignKey) values(rel *heapRelation, numbers []int16, row []value) (values []value, null bool) {
	for _, n := range numbers {
		v := row[rel.place(n)]
		values = append(values, v)
		null = null || v.IsNull()
	}
	return values, null
}

// side returns an index key on the referenced or the referencing columns. Values from the other side are converted to
// the types of this key.
func (k *foreignKey) side(s Session, referenced bool) *indexKey {
	if d := s.Database(); k.database != d {
		k.database, k.childKey, k.parentKey = d, k.newSide(s, false), k.newSide(s, true)
	}
	if referenced {
		return k.parentKey
	}

	return k.childKey
}

func (k *foreignKey) newSide(s Session, referenced bool) *indexKey {
	t := k.child
	numbers := k.Columns
	if referenced {
		t = k.parent
		numbers = k.ReferencedColumns
	}
	if now, ok := s.Database().TableByOID(t.OID); ok {
		t = now
	}

	i := &engine.Index{OID: k.OID, Table: t.OID}
	for _, n := range numbers {
		i.Columns = append(i.Columns, engine.IndexColumn{Number: n})
	}

	key := relationOf(s, t).plainKey(i)
	key.referenced = referenced

	for i, typ := range key.types {
		// The referenced column determines the comparison, so citext is case-sensitive if it references text.
		if pgtypes.IsCitext(typ) && !referenced && k.parent.ColumnAt(k.ReferencedColumns[i]).Type != engine.OID(typ) {
			key.types[i] = pgtypes.Text
		}
	}

	if at := slices.IndexFunc(key.rel.indexes, key.same); at >= 0 {
		return key.rel.indexes[at] // The table has an index on these columns, so a second one is not needed.
	}

	return key
}

// keyIn returns the index of one side, and encodes values from the other side as a key of that index. The encoded key
// is nil if no row can have these values.
func (c *changes) keyIn(k *foreignKey, referenced bool, values []value) (key *indexKey, text []byte, err error) {
	key = k.side(c.live, referenced)
	other := k.side(c.live, !referenced)
	for i, v := range values {
		if from, to := other.types[i], key.types[i]; from != to && !(isInteger(from) && isInteger(to)) {
			if v, err = pgtypes.ParseText(to, pgtypes.TextOf(from, v)); err != nil {
				return key, nil, nil
			}
		}
		if text, err = c.appendIndexColumn(text, key, i, v); err != nil {
			return nil, nil, err
		}
	}

	return key, text, nil
}

// referring locks and returns the newest child rows that reference a key. If there are any, it also locks their table.
// For ForKeyShare, it returns at most one row.
func (c *changes) referring(
	k *foreignKey, values []value, table, rows engine.LockModes,
) (list []engine.Row, err error) {
	locked := map[uint64]bool{}
	for waited := true; waited; {
		index, key, err := c.keyIn(k, false, values)
		if err != nil {
			return nil, err
		}

		now, found, err := c.having(index, key)
		if len(found) == 0 || err != nil {
			return nil, err
		}
		if _, err := c.LockTable(k.child.OID, table); err != nil {
			return nil, err
		}
		if rows == engine.ForKeyShare {
			found = found[:1]
		}

		list = nil
		waited = false
		for _, number := range found {
			if err := c.tick(); err != nil {
				return nil, err
			}

			row, _ := now.Rows.Get(number)
			list = append(list, row)
			if locked[row.ID()] {
				continue
			}

			locked[row.ID()], waited = true, true
			if _, err := index.rel.lock(c, row, rowLock{modes: rows}); err != nil {
				return nil, err
			}
		}
	}

	return list, nil
}

// referred reports whether the parent contains a key, and takes a lock that prevents the key's removal.
func (c *changes) referred(k *foreignKey, values []value) (bool, error) {
	mode := engine.RowShare
	if c.validating {
		mode = engine.ShareRowExclusive // This replaces a lock on each row.
	}
	if _, err := c.LockTable(k.parent.OID, mode); err != nil {
		return false, err
	}

	index, key, err := c.keyIn(k, true, values)
	if err != nil {
		return false, err
	}
	if c.validating {
		_, found, err := c.having(index, key)
		return len(found) > 0, err
	}

	for {
		seen, err := c.Visible(k.parent.OID)
		if err != nil {
			return false, err
		}

		found, err := c.live.Indexes().find(c.live, index, seen.Rows, key)
		if len(found) == 0 || err != nil {
			return false, err
		}

		v := versions{rel: index.rel, seen: seen}
		if _, fate, err := v.lock(c, found[0], rowLock{modes: engine.ForKeyShare}); fate == rowSame || err != nil {
			return err == nil, err
		}
	}
}

// present returns an error if a child row references no parent row (RI_FKey_check).
func (c *changes) present(e event) error {
	k := e.key
	if there, err := e.t.get(e.number); !there || err != nil {
		return err // The row has since been updated or deleted.
	}

	values, null := k.values(e.t.rel, k.Columns, e.t.f.row)
	if null {
		if k.Match != 'f' || !slices.ContainsFunc(values, func(v value) bool { return !v.IsNull() }) {
			return nil
		}
		return e.t.of(c.Session, k.violated("insert or update on table \"%s\" violates foreign key constraint \"%s\"",
			k.child.Name, k.Name).
			WithDetail("MATCH FULL does not allow mixing of null and nonnull key values."))
	}

	found, err := c.referred(k, values)
	if found || err != nil {
		return err
	}

	return e.t.of(c.Session, k.violated("insert or update on table \"%s\" violates foreign key constraint \"%s\"",
		k.child.Name, k.Name).
		WithDetail("Key%s is not present in table \"%s\".", c.describe(k, false, values), k.parent.Name))
}

func (k *foreignKey) violated(format string, args ...any) *sqlstate.Error {
	err := sqlstate.Errorf(sqlstate.ForeignKeyViolation, format, args...)
	err.Constraint = k.Name
	return err
}

// stillReferred returns the error for a parent row that is still referenced.
func (c *changes) stillReferred(k *foreignKey, values []value) error {
	err := k.violated("update or delete on table \"%s\" violates foreign key constraint \"%s\" on table \"%s\"",
		k.parent.Name, k.Name, k.child.Name).
		WithDetail("Key%s is still referenced from table \"%s\".", c.describe(k, true, values), k.child.Name)
	return (&guard{rel: &heapRelation{t: k.child}}).of(c.Session, err)
}

func (c *changes) describe(k *foreignKey, referenced bool, values []value) string {
	key := k.side(c.live, referenced)
	if !key.readable(c.execution) {
		return ""
	}

	var names, texts []string
	for i, v := range values {
		names = append(names, key.rel.columns[key.rel.place(key.index.Columns[i].Number)].Name)
		texts = append(texts, sqlstate.Clip(c.Style().Describe(key.types[i], v)))
	}

	return " (" + strings.Join(names, ", ") + ")=(" + strings.Join(texts, ", ") + ")"
}

// act runs CASCADE, SET NULL or SET DEFAULT on the rows that refer to a key.
func (c *changes) act(e event, values []value) error {
	child, ok := c.Database().TableByOID(e.key.child.OID)
	if !ok {
		return nil
	}
	if err := c.actOnRows(e, child, values); err != nil || e.action() != 'd' {
		return err
	}

	return c.unreferred(e.key, values) // The default can be the key that was removed.
}

// actOnRows changes the referencing rows as the owner of their table. Like a statement, it fires the table's triggers.
func (c *changes) actOnRows(e event, child *engine.Table, values []value) error {
	leave, err := c.RunAsOwner(child.Owner, AsOwner)
	if err != nil {
		return err
	}
	defer leave()

	kind := engine.TriggerUpdate
	modes := engine.ForNoKeyUpdate | engine.Writing
	if e.number == 0 && e.key.OnDelete == 'c' {
		kind = engine.TriggerDelete
		modes = deleting.modes
	}

	var t *changedTable
	var set []assignment
	open := func() error {
		if t, err = c.table(child, nil); err != nil {
			return err
		}

		if kind == engine.TriggerUpdate {
			for _, n := range e.assigned() {
				set = append(set, assignment{column: t.rel.place(n)})
			}
		}

		return c.beforeStatement(t, kind, set)
	}

	if len(child.Triggers) > 0 { // Statement-level triggers fire even if no row refers to the key.
		if err := open(); err != nil {
			return err
		}
	}

	children, err := c.referring(e.key, values, engine.RowExclusive, modes)
	if err != nil || (t == nil && len(children) == 0) {
		return err
	}
	if err := c.mustSee(child.OID, children...); err != nil {
		return err
	}

	if t == nil {
		if err := open(); err != nil {
			return err
		}
	}

	for _, row := range children {
		if err := c.actOnRow(e, t, row.Number, kind, set); err != nil {
			return err
		}
	}

	return c.afterStatement(t, kind, set)
}

// actOnRow deletes or updates one referencing row.
func (c *changes) actOnRow(e event, t *changedTable, number uint32, kind engine.TriggerType, set []assignment) error {
	there, err := t.get(number)
	if err != nil {
		return err
	}
	if !there {
		return errTriggered("updated")
	}

	if kind == engine.TriggerDelete {
		if proceed, err := c.beforeRow(t, kind, nil, t.f.row); !proceed {
			return err
		}
		return c.remove(t, number)
	}

	old := slices.Clone(t.f.row)
	for i, a := range set {
		if t.f.row[a.column], err = c.actionValue(e, t.rel, i, a.column); err != nil {
			return err
		}
	}

	if proceed, err := c.beforeRow(t, kind, set, old); !proceed {
		return err
	}

	_, err = c.replace(t, number, set, old)
	return err
}

// actionValue returns the value that an action assigns to a column, which is the foreign key's column i.
func (c *changes) actionValue(e event, rel *heapRelation, i, column int) (v value, err error) {
	own := rel.columns[column]
	from := spi.Type{OID: own.Type, Typmod: own.Typmod}
	to := from
	to.Domain = pgtypes.OID(rel.t.ColumnAt(own.Attnum).Domain)

	switch e.action() {
	case 'd':
		return defaultValue(c.execution, rel, column)
	case 'c':
		v, from.Domain = (*e.next)[i], pgtypes.OID(e.key.parent.ColumnAt(e.key.ReferencedColumns[i]).Domain)
	}

	return c.types().Cast(v, from, to)
}

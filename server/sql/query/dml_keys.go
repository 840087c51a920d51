package query

import (
	"strings"

	"seqd/engine"
	"seqd/server/sql/keyext"
)

// INSERT and DELETE on the tables of seqd_keys are analyzed like those on any table. Only the last step differs:
// package keyext receives each row, and no row is stored or locked.

// setKeyTable records that the statement's target is a table of seqd_keys, if t is one. It rejects the statements
// that the table does not support.
func (m *modification) setKeyTable(db *engine.Database, t *engine.Table) error {
	m.keyTable = keyext.TableOf(db, t)
	if m.keyTable == "" || m.verb == verbInsert || m.verb == verbDelete {
		return nil
	}
	return m.keyTable.Unsupported(m.verb.tag())
}

// finishKeyChange rejects the clauses that a table of seqd_keys does not support. ON CONFLICT DO NOTHING, which
// pg_dump can write, has no effect.
func (m *modification) finishKeyChange() error {
	if m.onConflict != nil && m.onConflict.update {
		return m.keyTable.Unsupported("ON CONFLICT DO UPDATE").
			WithHint("Omit the clause. If the key already exists, a plain INSERT advances its counter to the given value, but never moves it backward.")
	}
	if m.returns && m.verb == verbInsert && m.keyTable == keyext.Keys {
		return m.keyTable.Unsupported("INSERT with RETURNING").
			WithHint("Omit the clause, and read the keys after COMMIT. A key that is already past the given value keeps its own.")
	}

	return nil
}

// readAllColumns adds the columns of the changed table to the query's targets, because the planner omits columns
// that no expression reads.
func (m *modification) readAllColumns() {
	for i, c := range m.guard.rel.columns {
		m.q.targets = append(m.q.targets, &columnExpr{info: typed(c.Type, 0), slot: m.table.slot + i, name: c.Name})
	}
}

// insertKey loads the row in the table's frame.
func (c *changer) insertKey() error {
	if err := c.t.check(c.t.f); err != nil {
		return err
	}
	if err := c.keyTable.Insert(c.live, c.t.f.row); err != nil {
		return err
	}

	if !c.warnedOfKey {
		if warning := c.keyTable.InvisibleWarning(c.live, c.t.f.row); warning != nil {
			c.live.Notice(warning)
			c.warnedOfKey = true
		}
	}

	if err := c.tick(); err != nil {
		return err
	}

	return c.done(verbInsert, 0)
}

// deletedKey identifies a row of a table of seqd_keys.
type deletedKey struct {
	sequence     uint32
	key, request string
}

// deletedKeySize is the approximate size of an entry of changer.deletedKeys without its text, in bytes.
const deletedKeySize = 80

// deleteKey deletes the key or the request in the query's current row.
func (c *changer) deleteKey() error {
	row := c.t.f.row
	copy(row, c.f.row[c.modification.table.slot:])

	if c.q.from != source(c.modification.table) { // A join can return the same key again.
		id := deletedKey{sequence: row[keyext.SequenceColumn].OID(), key: strings.Clone(row[keyext.KeyColumn].Text())}
		if c.keyTable == keyext.Requests {
			id.request = strings.Clone(row[keyext.RequestColumn].Text())
		}
		if c.deletedKeys[id] {
			return nil
		}
		if err := c.memory.Take(deletedKeySize + len(id.key) + len(id.request)); err != nil {
			return err
		}
		if c.deletedKeys == nil {
			c.deletedKeys = map[deletedKey]bool{}
		}

		c.deletedKeys[id] = true
	}

	if err := c.keyTable.Delete(c.live, row); err != nil {
		return err
	}

	return c.done(verbDelete, 0)
}

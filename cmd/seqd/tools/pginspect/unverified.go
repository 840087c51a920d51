package pginspect

import (
	"context"
	"fmt"
	"slices"

	"seqd/cmd/seqd/tools/pgsql"
)

// Unverified describes a column that a sequence fills, but whose values cannot be compared with the sequence.
type Unverified struct {
	Column string // quoted for SQL
	Why    string
}

// String formats u as one human-readable line.
func (u Unverified) String() string {
	return pgsql.Printable("column " + u.Column + " was not checked, because " + u.Why)
}

// Unverified returns the columns that s fills but that no search for IDs can read.
func (s *Sequence) Unverified() (all []Unverified) {
	for _, c := range s.Columns {
		if c.UsesSequence() && !c.HoldsValues() {
			all = append(all, Unverified{c.String(), c.WhyNotSearchable()})
		}
	}

	for _, v := range s.views {
		if !slices.ContainsFunc(s.Columns, func(c *Column) bool { return v.reads[c.Table.OID] }) {
			all = append(all, Unverified{
				v.column,
				fmt.Sprintf("it belongs to a view (ALTER SEQUENCE %s OWNED BY TABLE.COLUMN names the column that stores its values)", s),
			})
		}
	}

	return all
}

// MayRejectDuplicates reports whether an index of any kind can reject a row because of its value in c. Unlike
// Table.Unique, it includes partial indexes, expressions, exclusion constraints, and indexes that only some
// partitions have.
func (c *Column) MayRejectDuplicates() bool {
	return slices.ContainsFunc(c.Table.Indexes, func(i Index) bool {
		unknown := slices.Contains(i.Columns, 0) && (len(i.inExpressions) == 0 || slices.Contains(i.inExpressions, 0))
		return (i.Unique || i.Exclusion) &&
			(unknown || slices.Contains(i.Columns, c.Number) || slices.Contains(i.inExpressions, c.Number))
	}) || slices.ContainsFunc(c.Table.relation.family()[1:], func(r *relation) bool {
		return r.indexes > len(c.Table.Indexes)
	})
}

// viewColumn is a column of a view whose default uses a sequence. It is never searched: reading a view runs its owner's
// code, and the owner of a view need not be trusted with the sequence, even if the owner of its table is.
type viewColumn struct {
	sequence *Sequence
	view     uint32
	column   string          // the column's name, quoted for SQL; readViewColumns qualifies it
	reads    map[uint32]bool // the relations that the view reads, directly or through other views
}

// readViewColumns sets Sequence.views from r.viewColumns, and omits the entries that do not belong to a view.
func (r *reader) readViewColumns(ctx context.Context) error {
	if len(r.viewColumns) == 0 {
		return nil
	}

	names := map[uint32]string{}
	uses := map[uint32][]uint32{}
	var view, used uint32
	var schema, name string

	err := r.conn.Each(ctx, `
SELECT DISTINCT c.oid, n.nspname, c.relname, d.refobjid
FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace JOIN pg_rewrite w ON w.ev_class = c.oid
JOIN pg_depend d ON d.classid = 'pg_rewrite'::regclass AND d.objid = w.oid AND d.refclassid = 'pg_class'::regclass
WHERE c.relkind = 'v' AND c.relpersistence <> 't'`, []any{&view, &schema, &name, &used}, func() {
		names[view] = pgsql.Name(schema, name).String()
		uses[view] = append(uses[view], used)
	})

	for _, v := range r.viewColumns {
		if names[v.view] == "" {
			continue
		}

		v.column = names[v.view] + "." + v.column
		v.reads = map[uint32]bool{}
		for queue := []uint32{v.view}; len(queue) > 0; queue = queue[1:] {
			if !v.reads[queue[0]] {
				v.reads[queue[0]], queue = true, append(queue, uses[queue[0]]...)
			}
		}

		v.sequence.views = append(v.sequence.views, v)
	}

	return err
}

package pginspect

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"seqd/cmd/seqd/tools/pgclient"
	"seqd/engine/sequence"
)

// generatorLockTimeout is how long Generator.ReadReach waits for a lock.
const generatorLockTimeout = 10 * time.Second

// Layout holds the tables of a database, and the sequences that belong to their columns.
type Layout struct {
	reader *reader
	tables map[[2]string]*relation // by schema and name
}

// ReadLayout is a cheaper version of Read. It reads only catalogs, and so waits for no lock.
func ReadLayout(ctx context.Context, conn *pgclient.Conn) (*Layout, error) {
	r := newReader(conn)
	for _, read := range []func(context.Context) error{
		r.readSequences, r.readRelations, r.readDomains, r.readColumns, r.readReferences,
	} {
		if err := read(ctx); err != nil {
			return nil, err
		}
	}

	l := &Layout{reader: r, tables: map[[2]string]*relation{}}
	for _, table := range r.relations {
		l.tables[[2]string{table.schema, table.name}] = table
	}

	return l, nil
}

// Bounds returns the smallest and largest number that a column of the given type can store. The type can be a domain.
func (l *Layout) Bounds(typeOID uint32, modifier int32, isText bool) (lowest, highest int64) {
	c := Column{Formula: &plain}
	c.Type, c.Capacity = l.reader.columnType(typeOID, modifier, isText)
	return c.bounds()
}

// Generator is a sequence whose values a column stores, or once stored.
type Generator struct {
	Sequence *Sequence
	// Filled is a column whose inserts still use the sequence, or nil. If Direct is false, it is unrelated to the
	// column in question, and can hold another numbering.
	Filled *Column
	Direct bool

	formula *Formula
}

// Generators returns the sequences of a column. A sequence counts if the column owns it, has it in its default,
// references one of its columns, or would give it its name. The name is all that remains after DROP DEFAULT and
// OWNED BY NONE.
func (l *Layout) Generators(schema, table, column string) []Generator {
	var lineage []*relation
	for r := l.tables[[2]string{schema, table}]; r != nil; r = r.parent {
		lineage = append(lineage, r)
	}

	isColumn := func(c *Column) bool { return c.Name == column && slices.Contains(lineage, c.Table.relation) }

	var all []Generator
	for _, s := range l.reader.db.Sequences {
		isNamesake := func(r *relation) bool { return s.Schema == r.schema && s.Name == r.name+"_"+column+"_seq" }
		own := slices.IndexFunc(s.Columns, isColumn)
		isReferenced := slices.ContainsFunc(s.References, isColumn)
		if own < 0 && !isReferenced && !slices.ContainsFunc(lineage, isNamesake) {
			continue
		}

		g := Generator{Sequence: s, formula: &plain}
		if i := slices.IndexFunc(s.Columns, (*Column).UsesSequence); i >= 0 {
			g.Filled = s.Columns[i]
			g.Direct = isReferenced
		}

		if own >= 0 {
			c := s.Columns[own]
			g.formula = cmp.Or(c.Formula, &plain)
			if c.UsesSequence() {
				g.Filled = c
				g.Direct = true
			}
		}

		all = append(all, g)
	}

	return all
}

// Stored returns the number that the column stores for a value of the sequence.
func (g Generator) Stored(value int64) int64 { return g.formula.apply(value) }

// Reach says how far a sequence has come.
type Reach struct {
	// Last is the furthest value that the sequence may have returned. If seqd feed manages it, that is the end
	// of its block.
	Last int64
	// PoolEnd is the furthest ID that an application may have derived from Last. Hibernate's pooled-lo and EF Core's
	// HiLo use all IDs before the sequence's next value.
	PoolEnd int64
}

// ReadReach returns the reach of the sequence as the column stores it, or false if the sequence is unused.
func (g Generator) ReadReach(ctx context.Context, conn *pgclient.Conn) (r Reach, used bool, err error) {
	s := g.Sequence
	stored := func(last, poolEnd int64) Reach { return Reach{g.Stored(last), g.Stored(poolEnd)} }
	if s.Note != nil {
		return stored(s.Limit(nil), s.Limit(nil)), true, nil
	}

	var last int64
	query := pgclient.Query{
		SQL:   "SELECT last_value, is_called FROM " + s.SQL(),
		Reads: &pgclient.Relation{OID: s.OID, Schema: s.Schema, Name: s.Name},
	}
	err = conn.Batch(ctx, generatorLockTimeout, []pgclient.Query{query}, func(_ int, row pgclient.Row) error {
		return row.Scan(&last, &used)
	})
	if err == nil && !used && s.Later(last, s.Start) { // RESTART or setval has named the next value.
		last = s.forward(last, math.MaxUint64) // One value backward.
		return stored(last, last), true, nil
	}

	limit := int64(math.MaxInt64) // An application does not know the sequence's own limit.
	if !s.Ascending() {
		limit = math.MinInt64
	}

	return stored(last, s.forward(last, min(s.step()-1, sequence.Distance(last, limit)))), used, err
}

// Table returns a table by its name, or nil.
func (l *Layout) Table(schema, name string) *Table {
	if r := l.tables[[2]string{schema, name}]; r != nil {
		return r.asTable()
	}
	return nil
}

// Relatives returns the tables that probably hold the same kind of rows as t: the members of its partition or
// inheritance hierarchy, and of hierarchies with the same name in other schemas. The largest come first.
func (l *Layout) Relatives(t *Table) []*Table {
	root := t.relation
	for root.parent != nil {
		root = root.parent
	}

	var all []*relation
	for _, namesake := range l.tables {
		if namesake.name == root.name {
			all = append(all, namesake.family()...)
		}
	}

	slices.SortFunc(all, func(a, b *relation) int {
		return cmp.Or(cmp.Compare(b.bytes, a.bytes), cmp.Compare(a.oid, b.oid))
	})

	var tables []*Table
	for _, r := range all {
		if r.stored && r.readable {
			tables = append(tables, r.asTable())
		}
	}

	return tables
}

package pginspect

import (
	"context"
	"fmt"
	"slices"

	"seqd/cmd/seqd/tools/pgclient"
	"seqd/cmd/seqd/tools/pgsql"
	"seqd/engine/sequence"
)

// This file decides which columns count for a sequence, and rows.go decides which of their values count. The commands
// have no rules of their own. A column that names a sequence counts, with three exceptions:
//
//   - Any role can name any sequence in a default. If the table's owner has no privilege on the sequence, the column is
//     untrusted. Its values never advance the sequence, but the sequence must not return them either.
//   - An untrusted column is a copy if its table has the columns of a trusted one, and only a superuser could insert
//     the sequence's values into it. A copy is not read at all.
//   - A column is retired if a wider one has replaced it. Its values count, but its type does not limit the sequence.
//
// A column that counts but cannot be searched is unverified; see unverified.go.

// Aside describes a column, or some of its values, that does not count for a sequence. Commands must show it.
type Aside struct {
	Column *Column
	Why    string // the reason and what to do, as a clause that follows the column's name
}

// String formats a as one human-readable line.
func (a Aside) String() string { return pgsql.Printable(a.Column.String() + " " + a.Why) }

// SetAside describes the copies and the retired columns of s.
func (s *Sequence) SetAside() (all []Aside) {
	for _, c := range s.Copies {
		all = append(all, Aside{
			c,
			fmt.Sprintf("is treated as a copy and was not checked, because its owner %s has no privilege on %s. "+
				"If the table is in use, grant that role USAGE on the sequence; otherwise drop the column's default",
				c.Table.Owner, s),
		})
	}

	for _, c := range s.Columns {
		if c.Retired {
			all = append(all, Aside{c, fmt.Sprintf(
				"cannot store values of %s beyond %d, but seems to be unused, so it does not limit the sequence. "+
					"If the table is in use, widen the column; otherwise drop its default", s, s.Unfed().Limit(c))})
		}
	}

	return all
}

// Capacity returns the last value that fits the sequence's own bound and every column in use that holds its values,
// including References. It also returns the column that imposes this limit, or nil if the sequence's bound does.
func (s *Sequence) Capacity() (limit int64, by *Column) {
	return s.narrowest(slices.Concat(s.Columns, s.References))
}

// OwnCapacity is like Capacity, but it ignores References.
func (s *Sequence) OwnCapacity() (limit int64, by *Column) { return s.narrowest(s.Columns) }

func (s *Sequence) narrowest(columns []*Column) (limit int64, by *Column) {
	limit = s.Limit(nil)
	for _, c := range columns {
		if l := s.Limit(c); s.Later(limit, l) && c.InUse() {
			limit = l
			by = c
		}
	}

	return limit, by
}

// InUse reports whether neither c nor the key that it references is retired.
func (c *Column) InUse() bool { return !c.Retired && (c.Referenced == nil || c.Referenced.InUse()) }

// truncates reports whether a value that is too large for c causes a duplicate, as with lpad, instead of an error.
func (c *Column) truncates() bool { return c.HoldsValues() && c.Formula.MaxDigits > 0 }

// Ceiling returns the last value that the widest trusted column can store. Stopping the sequence earlier would make
// inserts into that column fail, and would not help a narrower one. A column that truncates its values is the
// exception, because it would receive duplicates.
func (s *Sequence) Ceiling() int64 {
	var widest *Column
	limit := s.Limit(nil)
	for _, c := range s.Columns {
		if c.Untrusted || (!c.HoldsValues() && !c.UsesSequence()) {
			continue
		}
		if widest == nil || s.Later(s.Limit(c), s.Limit(widest)) {
			widest = c
		}
		if c.truncates() {
			limit = s.earlier(limit, s.Limit(c))
		}
	}

	return s.earlier(limit, s.Limit(widest))
}

// access is a task that reads who can insert a sequence's values into a table with another owner.
type access struct {
	task
	sequence *Sequence
	column   *Column
	trusted  bool // whether the table's owner has a privilege on the sequence
	usable   bool // whether a role other than a superuser has both that privilege and INSERT on the table
}

// readTrust sets Column.Untrusted, and moves the copies from Sequence.Columns to Sequence.Copies.
func (r *reader) readTrust(ctx context.Context) error {
	owners := map[uint32]uint32{}
	var relation, owner uint32
	if err := r.conn.Each(ctx, "SELECT oid, relowner FROM pg_class WHERE relkind IN ('S', 'r', 'p', 'f')",
		[]any{&relation, &owner}, func() { owners[relation] = owner }); err != nil {
		return err
	}

	var all []*access
	var tasks []*task
	for _, s := range r.db.Sequences {
		for _, c := range s.Columns {
			if owners[s.OID] == owners[c.Table.OID] {
				continue
			}

			a := &access{sequence: s, column: c}
			a.task = task{
				into: []any{&a.trusted, &a.usable},
				sql: func() pgsql.Text {
					return pgsql.Format(`
SELECT coalesce(has_sequence_privilege(%[3]d::oid, %[1]d::oid, 'USAGE, UPDATE') OR pg_has_role(%[3]d::oid, %[4]d::oid, 'MEMBER'), false),
  EXISTS (SELECT FROM pg_roles r WHERE NOT r.rolsuper AND left(r.rolname::text, 3) <> 'pg_'
    AND has_sequence_privilege(r.oid, %[1]d::oid, 'USAGE, UPDATE') AND has_any_column_privilege(r.oid, %[2]d::oid, 'INSERT'))`,
						s.OID, c.Table.OID, owners[c.Table.OID], owners[s.OID])
				},
			}

			all = append(all, a)
			tasks = append(tasks, &a.task)
		}
	}

	if err := runTasks(ctx, r.conn, tasks); err != nil {
		return err
	}

	for _, a := range all {
		if a.err != nil {
			return a.err
		}
		a.column.Untrusted = !a.trusted
	}

	return r.findCopies(ctx, slices.DeleteFunc(all, func(a *access) bool {
		return a.trusted || a.usable || a.column.definer
	}))
}

// findCopies examines the untrusted columns that only a superuser can fill from their sequence. If the sequence also
// has a trusted column, each of them is either a copy or a scratch column, whose type does not limit the sequence.
func (r *reader) findCopies(ctx context.Context, unusable []*access) error {
	for _, a := range unusable {
		s := a.sequence
		c := a.column
		c.Unusable = true
		var originals []uint32
		for _, other := range s.Columns {
			if !other.Untrusted {
				originals = append(originals, other.Table.OID)
			}
		}

		if len(originals) == 0 {
			continue
		}

		var copied bool
		if err := r.conn.QueryRow(ctx, pgsql.Format(`
SELECT EXISTS (SELECT FROM unnest(%s) AS original (oid) WHERE NOT EXISTS (
  SELECT attname FROM pg_attribute WHERE attrelid = original.oid AND attnum > 0 AND NOT attisdropped
  EXCEPT SELECT attname FROM pg_attribute WHERE attrelid = %d::oid))`, originals, c.Table.OID)).
			Scan(&copied); err != nil {
			return err
		}

		if copied {
			s.Columns = slices.DeleteFunc(s.Columns, func(other *Column) bool { return other == c })
			s.Copies = append(s.Copies, c)
		} else {
			c.Scratch, c.Retired = true, c.HoldsValues() && s.Later(s.Unfed().Ceiling(), s.Unfed().Limit(c))
		}
	}

	return nil
}

// ReadRetired sets Column.Retired, as of each sequence's field Last. A column is retired if all of these are true:
//   - The sequence has used at least half of the values that fit in the column. Until then, its type does no harm.
//   - The column holds none of the sequence's recent values.
//   - A wider column owns the sequence, or holds a later value.
//
// A column that cannot be read stays in use. See ReadValuesAhead for the argument unindexed.
func (db *Database) ReadRetired(
	ctx context.Context, conn *pgclient.Conn, sequences []*Sequence, unindexed int64,
) error {
	latest := map[*Sequence][]*span{}
	var spans []*span
	for _, fed := range sequences {
		s := fed.Unfed()
		ceiling := s.Ceiling()
		if !s.Read || !slices.ContainsFunc(s.Columns, func(c *Column) bool { return s.outgrows(c, ceiling) }) {
			continue
		}

		for _, c := range s.Columns {
			if c.HoldsValues() {
				p := &span{sequence: s, columns: []*Column{c}, from: s.firstBound(), to: s.Last}
				latest[s] = append(latest[s], p)
				spans = append(spans, p)
			}
		}
	}

	// The rows only serve as evidence, so a table that cannot be read is not recorded in db.Unread.
	if err := (&Database{SearchNonUnique: true}).searchSpans(ctx, conn, spans, unindexed, true); err != nil {
		return err
	}

	for s, columns := range latest {
		ceiling := s.Ceiling()
		for _, p := range columns {
			c := p.columns[0]
			idle := p.complete && c.WhyNotSearchable() == "" &&
				(p.found == nil || sequence.Distance(p.found.Value, s.Last) > s.MaxGap(DefaultMaxGap))
			c.Retired = c.Retired || (idle && s.outgrows(c, ceiling) && slices.ContainsFunc(columns, p.replacedBy))
		}
	}

	return nil
}

// outgrows reports whether c ends before the ceiling of s, and s has used at least half of the values that fit in c.
func (s *Sequence) outgrows(c *Column, ceiling int64) bool {
	return c.HoldsValues() && s.Later(ceiling, s.Limit(c)) && !s.Later(s.Limit(c)/2, s.Last)
}

// replacedBy reports whether the column of other is wider than that of p, and owns the sequence or holds a later value.
func (p *span) replacedBy(other *span) bool {
	s := p.sequence
	wide := other.columns[0]
	later := other.found != nil && (p.found == nil || s.Later(other.found.Value, p.found.Value))
	return !wide.Untrusted && s.Later(s.Limit(wide), s.Limit(p.columns[0])) && (wide.Owner || later)
}

// firstBound returns the bound from which s counts.
func (s *Sequence) firstBound() int64 {
	if s.Ascending() {
		return s.Min
	}
	return s.Max
}

// earlier returns whichever of a and b comes first in the sequence's direction.
func (s *Sequence) earlier(a, b int64) int64 {
	if s.Later(a, b) {
		return b
	}
	return a
}

package pginspect

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"seqd/engine/sql/parser"
)

// usesQuery lists the pairs of sequence and column that pg_depend records: ownership, identity columns and defaults
// that call nextval.
const usesQuery = `
  SELECT d.objid AS seq, d.refobjid AS tab, d.refobjsubid AS col, d.deptype::text AS how
  FROM pg_depend d JOIN pg_sequence s ON s.seqrelid = d.objid
  WHERE d.classid = 'pg_class'::regclass AND d.refclassid = 'pg_class'::regclass
  AND d.deptype IN ('a', 'i') AND d.refobjsubid > 0
  UNION
  SELECT d.refobjid, a.adrelid, a.adnum, 'd'
  FROM pg_depend d JOIN pg_attrdef a ON a.oid = d.objid JOIN pg_sequence s ON s.seqrelid = d.refobjid
  WHERE d.classid = 'pg_attrdef'::regclass AND d.refclassid = 'pg_class'::regclass`

// lockedTables is a subquery for the tables on which a session holds or awaits an ACCESS EXCLUSIVE lock. Functions
// such as pg_relation_size and pg_get_expr would block on these tables.
const lockedTables = `(SELECT relation FROM pg_locks WHERE mode = 'AccessExclusiveLock' AND relation IS NOT NULL
  AND database = (SELECT oid FROM pg_database WHERE datname = current_database()))`

// readColumns reads the columns that own a sequence, are identity columns, or have a default that calls nextval.
func (r *reader) readColumns(ctx context.Context) error {
	if err := r.readUses(ctx, usesQuery); err != nil {
		return err
	}
	byName, err := r.usesByName(ctx)
	if err != nil || len(byName) == 0 {
		return err
	}
	return r.readUses(ctx, "VALUES "+strings.Join(byName, ", "))
}

// sequenceByName matches a nextval call whose argument is text, so that the sequence is looked up by name on every
// call.
var sequenceByName = regexp.MustCompile(`nextval\(\('((?:[^']|'')+)'::text\)::regclass\)`)

// usesByName finds the defaults that name their sequence as text, as very old dumps do. PostgreSQL records no
// dependency for them. An unqualified name is looked up in the table's schema and then in public. The result is a
// list of VALUES rows for readUses.
func (r *reader) usesByName(ctx context.Context) (uses []string, err error) {
	var table uint32
	var column int16
	var schema, expression string
	err = r.each(ctx, `
SELECT d.adrelid, d.adnum, n.nspname, pg_get_expr(d.adbin, d.adrelid)
FROM pg_attrdef d JOIN pg_class c ON c.oid = d.adrelid JOIN pg_namespace n ON n.oid = c.relnamespace
WHERE c.relkind IN ('r', 'p')
AND CASE WHEN d.adrelid IN `+lockedTables+` THEN false ELSE pg_get_expr(d.adbin, d.adrelid) LIKE '%nextval((%' END`,
		[]any{&table, &column, &schema, &expression}, func() {
			m := sequenceByName.FindStringSubmatch(expression)
			if m == nil {
				return
			}
			name, err := parser.ParseNameList(strings.ReplaceAll(m[1], "''", "'"))
			if err != nil {
				return
			}
			for _, in := range []string{schema, "public"} {
				i := slices.IndexFunc(r.db.Sequences, func(s *Sequence) bool {
					return len(name) == 1 && s.Schema == in && s.Name == name[0] ||
						len(name) == 2 && s.Schema == name[0] && s.Name == name[1]
				})
				if i >= 0 {
					uses = append(uses, fmt.Sprintf("(%d::oid, %d::oid, %d, 'n')", r.db.Sequences[i].OID, table, column))
					return
				}
			}
		})
	return uses, err
}

// readUses reads the columns listed by the query uses, which returns a sequence, a table, a column number and a
// letter for their relationship:
//   - i: the column is an identity column.
//   - a: the column owns the sequence.
//   - d: the column's default calls nextval.
//   - n: the column's default calls nextval with the name as text.
func (r *reader) readUses(ctx context.Context, uses string) error {
	var sequence, table, kind uint32
	var how, schema, name, column, category, expression string
	var number int16
	var modifier int32
	var size int64
	type use struct {
		sequence uint32
		column   Column
		how      string
	}
	var inPartitions []use
	err := r.each(ctx, `
WITH uses (seq, tab, col, how) AS (`+uses+`)
SELECT u.seq, u.how, c.oid, n.nspname, c.relname, a.attnum, a.attname, a.atttypid, a.atttypmod, t.typcategory::text,
  CASE WHEN c.relkind = 'f' THEN 0 WHEN c.relkind = 'p' OR c.oid IN `+lockedTables+` THEN 1 ELSE pg_relation_size(c.oid) END,
  CASE WHEN u.how NOT IN ('d', 'n') THEN '' WHEN c.oid IN `+lockedTables+` THEN '?' ELSE pg_get_expr(d.adbin, d.adrelid) END
FROM uses u JOIN pg_class c ON c.oid = u.tab AND c.relkind <> 'v' JOIN pg_namespace n ON n.oid = c.relnamespace
JOIN pg_attribute a ON a.attrelid = u.tab AND a.attnum = u.col JOIN pg_type t ON t.oid = a.atttypid
LEFT JOIN pg_attrdef d ON d.adrelid = u.tab AND d.adnum = u.col
ORDER BY n.nspname, c.relname, a.attnum`,
		[]any{&sequence, &how, &table, &schema, &name, &number, &column,
			&kind, &modifier, &category, &size, &expression}, func() {
			s := r.sequences[sequence]
			if s == nil {
				return // the sequence was created after the sequences were read
			}
			t := r.table(table)
			t.Schema, t.Name, t.Bytes = schema, name, size
			c := Column{Table: t, Number: number, Name: column, Type: r.typeOf(kind), Default: expression}
			c.Capacity = typmodCapacity(modifier, category == "S")
			switch {
			case how == "i":
				c.Formula = &Formula{Factor: 1}
			case expression == "?":
				r.db.Unread = append(r.db.Unread, Unread{c.SQL(), "the table is locked by another session"})
			case expression != "" && (c.Type != Other || category == "S"):
				if c.Formula = formulaOf(expression); c.Formula != nil && category == "S" {
					c.Formula.Text = true
				}
			}
			if r.root(table) == table {
				s.addColumn(c, how)
			} else {
				inPartitions = append(inPartitions, use{sequence, c, how})
			}
		})
	for _, u := range inPartitions { // Usually the root table already uses the same sequence.
		s, root := r.sequences[u.sequence], r.root(u.column.Table.OID)
		if i := slices.IndexFunc(s.Columns, func(c *Column) bool { return c.Table.OID == root }); i >= 0 {
			s.Columns[i].Table.Bytes += u.column.Table.Bytes
			continue
		}
		s.addColumn(u.column, u.how)
	}
	return err
}

// addColumn records a column that uses or owns s, merging it with an existing entry. See readUses for the values of
// how.
func (s *Sequence) addColumn(c Column, how string) {
	known := s.column(c.Table, c.Number)
	known.Name, known.Type, known.Capacity, known.Formula = c.Name, c.Type, c.Capacity, cmp.Or(known.Formula, c.Formula)
	known.Identity, known.Owner = known.Identity || how == "i", known.Owner || how == "a" || how == "i"
	if c.Default != "" {
		known.Default, known.ByName = c.Default, how == "n"
	}
}

// typmodCapacity decodes the type modifier of numeric(p, s), varchar(n) or char(n). It returns the maximum number
// of digits before the decimal point, or of characters, or 0 if there is no modifier.
func typmodCapacity(modifier int32, text bool) int {
	switch modifier -= 4; {
	case modifier < 0:
		return 0
	case text:
		return int(modifier)
	}
	return int(modifier>>16) - int(modifier<<21>>21) // precision minus scale; the scale is signed
}

func (s *Sequence) column(t *Table, number int16) *Column {
	i := slices.IndexFunc(s.Columns, func(c *Column) bool { return c.Table == t && c.Number == number })
	if i < 0 {
		i = len(s.Columns)
		s.Columns = append(s.Columns, &Column{Table: t, Number: number})
	}
	return s.Columns[i]
}

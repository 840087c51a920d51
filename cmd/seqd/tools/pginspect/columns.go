package pginspect

import (
	"context"
	"regexp"

	"seqd/cmd/seqd/tools/pgsql"
)

// usesQuery lists the dependencies between sequences and columns that pg_depend records. The field use.how explains
// the letter in each row. OFFSET 0 makes the server read pg_depend only once. Without it, a seqd server takes
// quadratic time for the joins.
const usesQuery pgsql.Text = `
  SELECT d.objid AS seq, d.refobjid AS tab, d.refobjsubid AS col, d.deptype::text AS how
  FROM pg_depend d JOIN pg_sequence s ON s.seqrelid = d.objid
  WHERE d.classid = 'pg_class'::regclass AND d.refclassid = 'pg_class'::regclass
  AND d.deptype IN ('a', 'i') AND d.refobjsubid > 0
  UNION
  SELECT d.refobjid, a.adrelid, a.adnum, 'd'
  FROM (SELECT objid, refobjid FROM pg_depend
    WHERE classid = 'pg_attrdef'::regclass AND refclassid = 'pg_class'::regclass OFFSET 0) d
  JOIN pg_attrdef a ON a.oid = d.objid JOIN pg_sequence s ON s.seqrelid = d.refobjid
  UNION
  SELECT d.refobjid, a.attrelid, a.attnum, 't'
  FROM (SELECT objid, refobjid FROM pg_depend
    WHERE classid = 'pg_type'::regclass AND refclassid = 'pg_class'::regclass OFFSET 0) d
  JOIN pg_sequence s ON s.seqrelid = d.refobjid JOIN pg_attribute a ON a.atttypid = d.objid
  WHERE a.attnum > 0 AND NOT a.attisdropped AND NOT a.atthasdef AND a.attidentity = ''`

// use is one relationship between a sequence and a column.
type use struct {
	sequence *Sequence
	column   Column
	text     bool     // whether the column has a string type
	filled   bool     // whether the column has any default or is an identity column
	wrapper  *wrapper // set if the default calls a user's function
	// how is one of these letters:
	//   - i: the column is an identity column.
	//   - a: the column owns the sequence.
	//   - d: the column's default calls nextval.
	//   - n: the column's default calls nextval with the name as text.
	//   - f: the default calls a function that calls nextval.
	//   - t: the default of the column's domain calls nextval.
	how string
}

// columnKey identifies a column. It contains the name, because a column's number can differ between partitions.
type columnKey struct {
	table uint32
	name  string
}

// useKey identifies an element of Sequence.Columns.
type useKey struct {
	sequence uint32
	columnKey
}

// readColumns reads the columns that own a sequence, are identity columns, or have a default that calls nextval.
//
// It locks no table. In particular, it passes 0 as the relation to pg_get_expr, which would otherwise lock that
// relation. The function needs the relation only for column names, and a default cannot refer to a column.
func (r *reader) readColumns(ctx context.Context) error {
	query := usesQuery
	byName, wrappers, err := r.usesByName(ctx)
	if err != nil {
		return err
	}
	if len(byName) > 0 {
		query += "\nUNION ALL SELECT * FROM (VALUES " + pgsql.Join(byName, ", ") + ") AS by_name"
	}

	uses, err := r.readUses(ctx, query)
	listed := map[useKey]bool{}
	for _, u := range uses {
		listed[useKey{u.sequence.OID, columnKey{u.column.Table.OID, u.column.Name}}] = true
	}

	columns := map[useKey]*Column{}
	for _, u := range uses {
		key := useKey{u.sequence.OID, columnKey{u.column.Table.OID, u.column.Name}}
		inherited := false // If a partition uses the same sequence as its parent, only the parent is listed.
		for p := u.column.Table.relation.parent; p != nil && !inherited; p = p.parent {
			inherited = listed[useKey{key.sequence, columnKey{p.oid, key.name}}]
		}

		if inherited {
			continue
		}

		if columns[key] == nil {
			columns[key] = &u.column
			u.sequence.Columns = append(u.sequence.Columns, &u.column)
			r.tables[key.table] = u.column.Table
		}

		u.wrapper = wrappers[columnNumber{key.table, u.column.Number}]
		u.addTo(columns[key])
	}

	return err
}

// addTo records the relationship in c. A column can have several relationships with one sequence.
func (u *use) addTo(c *Column) {
	w := u.wrapper
	switch u.how {
	case "i":
		c.Identity = true
		c.Owner = true
		c.Formula = &Formula{Factor: 1}

	case "a":
		c.Owner = true
		if !u.filled && c.Type != Other { // the application presumably calls nextval itself
			c.Formula = &Formula{Factor: 1}
		}
		if w != nil && len(w.sequences) == 0 && w.allocates { // the function presumably computes the sequence's name
			u.addWrapper(c)
		}

	case "f":
		u.addWrapper(c)

	default:
		c.Default = u.column.Default
		c.Domain = u.column.Domain
		c.ByName = u.how == "n"
		if w != nil && w.allocates {
			u.addWrapper(c)
		} else {
			u.derive(c, c.Default)
		}
	}
}

func (u *use) addWrapper(c *Column) {
	c.Function = u.wrapper.function
	c.definer = u.wrapper.definer
	if len(u.wrapper.sequences) <= 1 {
		u.derive(c, u.wrapper.inlined)
	}
}

// derive sets the Formula of c from the expression that fills it.
func (u *use) derive(c *Column, expression string) {
	if c.Type == Other && !u.text {
		return
	}

	c.cast = castRange(expression)
	c.Formula = formulaOf(expression)
	if c.Formula != nil && u.text {
		c.Formula.Text = true
	}
}

// sequenceByName matches a nextval call whose argument is text, so that the sequence is looked up by name on every
// call.
var sequenceByName = regexp.MustCompile(`nextval\(\((` + literalPattern + `)::text\)::regclass\)`)

// columnNumber identifies a column of one relation.
type columnNumber struct {
	table  uint32
	number int16
}

// usesByName finds the defaults for which PostgreSQL records no dependency on their sequence. They name it as text, as
// in very old dumps, or call a function that names it. The result "uses" is a list of VALUES rows for readUses.
func (r *reader) usesByName(ctx context.Context) (uses []pgsql.Text, wrappers map[columnNumber]*wrapper, err error) {
	var columns []columnNumber
	var expressions []string
	var c columnNumber
	var expression string

	// The name of a user's function contains a dot, because search_path is empty.
	err = r.conn.Each(ctx, `
SELECT * FROM (
  SELECT d.adrelid, d.adnum, CASE WHEN a.attgenerated = '' THEN pg_get_expr(d.adbin, 0) END AS expression
  FROM pg_attrdef d JOIN pg_attribute a ON a.attrelid = d.adrelid AND a.attnum = d.adnum
  UNION ALL
  SELECT a.attrelid, a.attnum, pg_get_expr(t.typdefaultbin, 0) FROM pg_type t JOIN pg_attribute a ON a.atttypid = t.oid
  WHERE t.typdefaultbin IS NOT NULL AND a.attnum > 0 AND NOT a.attisdropped AND NOT a.atthasdef AND a.attidentity = '') AS defaults
WHERE expression LIKE '%nextval((%' OR expression LIKE '%.%(%'`, []any{&c.table, &c.number, &expression}, func() {
		columns = append(columns, c)
		expressions = append(expressions, expression)
	})
	if err != nil || len(columns) == 0 {
		return nil, nil, err
	}

	all, err := r.readFunctions(ctx, expressions)
	names := sequenceNames{}
	wrappers = map[columnNumber]*wrapper{}
	for _, s := range r.db.Sequences {
		names[[2]string{s.Schema, s.Name}] = s
	}

	for i, c := range columns {
		schema := "public" // for a view
		if table := r.relations[c.table]; table != nil {
			schema = table.schema
		}

		add := func(s *Sequence, how string) {
			uses = append(uses, pgsql.Format("(%d::oid, %d::oid, %d, %s)", s.OID, c.table, c.number, how))
		}
		if m := sequenceByName.FindStringSubmatch(expressions[i]); m != nil {
			if s := names.resolve(m[1], schema); s != nil {
				add(s, "n")
			}
		}

		wrappers[c] = all.analyze(expressions[i], schema, names)
		if wrappers[c] != nil {
			for _, s := range wrappers[c].sequences {
				add(s, "f")
			}
		}
	}

	return uses, wrappers, err
}

// readUses reads the columns that the given query lists. Each row of the query has a sequence, a table, a column
// number and one of the letters of use.how.
func (r *reader) readUses(ctx context.Context, query pgsql.Text) (uses []*use, err error) {
	var sequence, table, kind uint32
	var modifier int32
	var own bool // whether the column has a default of its own
	var u use

	err = r.conn.Each(ctx, `
WITH uses (seq, tab, col, how) AS (`+query+`)
SELECT u.seq, u.how, u.tab, a.attnum, a.attname, a.atttypid, a.atttypmod, t.typcategory = 'S',
  a.attidentity = 'a', a.atthasdef, a.atthasdef OR a.attidentity <> '' OR t.typdefaultbin IS NOT NULL,
  coalesce(CASE WHEN u.how = 't' THEN pg_get_expr(t.typdefaultbin, 0)
    WHEN u.how IN ('d', 'n') AND a.attgenerated = '' THEN pg_get_expr(coalesce(d.adbin, t.typdefaultbin), 0) END, '')
FROM uses u JOIN pg_class c ON c.oid = u.tab JOIN pg_namespace n ON n.oid = c.relnamespace
JOIN pg_attribute a ON a.attrelid = u.tab AND a.attnum = u.col JOIN pg_type t ON t.oid = a.atttypid
LEFT JOIN pg_attrdef d ON d.adrelid = u.tab AND d.adnum = u.col
ORDER BY n.nspname, c.relname, a.attnum, u.how`,
		[]any{&sequence, &u.how, &table, &u.column.Number, &u.column.Name, &kind, &modifier,
			&u.text, &u.column.Always, &own, &u.filled, &u.column.Default},
		func() {
			found := u
			found.sequence = r.sequences[sequence]
			if found.sequence == nil || r.relations[table] == nil {
				if found.sequence != nil && own && u.how != "a" {
					r.viewColumns = append(r.viewColumns, viewColumn{
						sequence: found.sequence,
						view:     table,
						column:   pgsql.Identifier(u.column.Name).String(),
					})
				}
				return // a view, a temporary table, or an object that was created a moment ago
			}

			found.column.Table = r.relations[table].asTable()
			found.column.Type, found.column.Capacity = r.columnType(kind, modifier, u.text)
			for oid := kind; r.domains[oid].base != 0; oid = r.domains[oid].base {
				found.column.domains = append(found.column.domains, oid)
			}

			if u.filled && !own && u.how != "i" {
				found.column.Domain = r.domains[kind].name
			}

			uses = append(uses, &found)
		})

	return uses, err
}

// domain is a type that is defined on top of another type.
type domain struct {
	name     string // schema-qualified name, quoted for SQL
	base     uint32
	modifier int32
}

func (r *reader) readDomains(ctx context.Context) error {
	var oid uint32
	var schema, name string
	var d domain
	return r.conn.Each(ctx, `
SELECT t.oid, n.nspname, t.typname, t.typbasetype, t.typtypmod
FROM pg_type t JOIN pg_namespace n ON n.oid = t.typnamespace WHERE t.typtype = 'd'`,
		[]any{&oid, &schema, &name, &d.base, &d.modifier}, func() {
			d.name = pgsql.Name(schema, name).String()
			r.domains[oid] = d
		})
}

// builtinTypes maps type OIDs to types. These OIDs are the same in all PostgreSQL-compatible servers.
var builtinTypes = map[uint32]Type{21: SmallInt, 23: Integer, 20: BigInt, 1700: Numeric}

// columnType returns the Type and the Capacity of a column, resolving domains.
func (r *reader) columnType(oid uint32, modifier int32, text bool) (t Type, capacity int) {
	for d, ok := r.domains[oid]; ok; d, ok = r.domains[oid] { // Domains can be nested.
		oid = d.base
		modifier = max(modifier, d.modifier)
	}

	t = builtinTypes[oid]
	// A negative scale rounds the values; see typmodCapacity.
	if t == Numeric && modifier >= 4 && (modifier-4)<<21 < 0 {
		return Other, 0
	}
	if t == Numeric || text {
		capacity = typmodCapacity(modifier, text)
	}

	return t, capacity
}

// typmodCapacity decodes the type modifier of numeric(p, s), varchar(n) or char(n). It returns the maximum number
// of digits before the decimal point, or of characters, or 0 if there is no modifier.
func typmodCapacity(modifier int32, text bool) int {
	modifier -= 4
	switch {
	case modifier < 0:
		return 0
	case text:
		return int(modifier)
	}

	return int(modifier>>16) - int(modifier<<21>>21) // precision minus scale; the scale is signed
}

package syscat

import (
	"cmp"
	"strings"

	"seqd/engine"
	"seqd/server/sql/builtin"
	"seqd/server/sql/pgtypes"
)

// defaultRows returns the rows of the tables in pg_attrdef.
func defaultRows(tables []*engine.Table) Rows {
	return eachPart(tables, func(t *engine.Table) int {
		return len(t.Columns)
	}, func(row []value, t *engine.Table, i int) bool {
		d := t.Columns[i].Default
		if d != nil {
			copy(row, []value{oid(d.OID), oid(t.OID), num(int64(i + 1)), DefaultTree(d)})
		}
		return d != nil
	})
}

// DefaultTree returns the value of pg_attrdef.adbin for a default. It is the expression's text with sequences
// represented by their OIDs, which pg_get_expr replaces with names.
func DefaultTree(d *engine.Default) value {
	return text(d.Text(func(seq engine.OID) string {
		return treeMark + pgtypes.TextOf(pgtypes.Oid, oid(seq)) + treeMark
	}))
}

// treeMark delimits an OID in an expression that is stored as text. Text from a user never contains it.
const treeMark = "\x01"

// listMark separates the expressions of a list (pg_index.indexprs).
const listMark = "\x02"

// TreeList splits a stored list of expressions, such as pg_index.indexprs.
func TreeList(tree string) []string { return strings.Split(tree, listMark) }

// TreeText returns the text of a stored expression, with each embedded OID replaced by the result of name.
func TreeText(tree string, name func(engine.OID) string) string {
	var out []byte
	for i := 0; i < len(tree); i++ {
		if tree[i] != treeMark[0] {
			out = append(out, tree[i])
			continue
		}

		n := engine.OID(0)
		for i++; i < len(tree) && tree[i] != treeMark[0]; i++ {
			n = n*10 + engine.OID(tree[i]-'0')
		}

		out = append(out, name(n)...)
	}

	return string(out)
}

// constraintRows returns the rows of the tables and domains in pg_constraint.
func constraintRows(env Env, tables []*engine.Table, domains []*engine.Type) Rows {
	rows := eachPart(tables, constraintCount, func(row []value, t *engine.Table, i int) bool {
		constraintRow(env, row, t, &t.Constraints[i])
		return true
	})
	if len(domains) == 0 {
		return rows
	}

	return chain(rows, func() Rows { return domainConstraintRows(env, domains) })
}

func constraintCount(t *engine.Table) int { return len(t.Constraints) }

func constraintByOID(env Env, key value) Rows {
	domains := collect(env.Database().DomainsNaming(keyOID(key)))
	return withOID(constraintRows(env, tablesNaming(env, key), domains), 0, keyOID(key))
}

func constraintsNamed(env Env, key value) Rows {
	const conname = 1
	db := env.Database()
	hash := engine.ConstraintNameKey(key.Text())
	return withText(constraintRows(env, collect(db.TablesNaming(hash)), collect(db.DomainsNaming(hash))),
		conname, key.Text())
}

// constraintsReferencing returns the foreign keys that reference a table.
func constraintsReferencing(env Env, key value) Rows {
	tables := collect(func(yield func(*engine.Table) bool) { env.Database().Referencing(keyOID(key), yield) })
	return eachPart(tables, constraintCount, func(row []value, t *engine.Table, i int) bool {
		c := &t.Constraints[i]
		if c.References != keyOID(key) {
			return false
		}
		constraintRow(env, row, t, c)
		return true
	})
}

func constraintRow(env Env, row []value, t *engine.Table, c *engine.Constraint) {
	letter := func(b byte) value {
		if c.Kind != engine.ConstraintForeign {
			return char(' ')
		}
		return char(b)
	}

	confkey := null
	conbin := null
	mixed := null
	key := null
	foreign := null
	if c.Kind == engine.ConstraintForeign {
		confkey = numbers(c.ReferencedColumns)
		mixed, key, foreign = equalities(env, t, c)
	}
	if c.Kind == engine.ConstraintCheck {
		conbin = text(c.Check)
	}

	noInherit := c.NoInherit || c.Kind != engine.ConstraintCheck
	copy(row, []value{
		oid(c.OID), text(c.Name), oid(t.Schema), char(byte(c.Kind)), flag(c.Deferrable),
		flag(c.Deferred), flag(!c.NotValid),
		oid(t.OID), num(0), oid(c.Index), num(0), oid(c.References), letter(c.OnUpdate),
		letter(c.OnDelete), letter(c.Match),
		flag(true), num(0), flag(noInherit), numbers(c.Columns), confkey, mixed, key,
		foreign, numbers(c.DeleteColumns), null, conbin,
	})
}

// numbers returns an int2[] of column numbers, or NULL if there are none.
func numbers(list []int16) value {
	if len(list) == 0 {
		return null
	}

	var elems []value
	for _, n := range list {
		elems = append(elems, num(int64(n)))
	}

	return pgtypes.List(pgtypes.Int2, elems)
}

// equalities returns the = operators of a foreign key: between the two tables, and within each.
func equalities(env Env, t *engine.Table, c *engine.Constraint) (mixed, key, foreign value) {
	parent, ok := env.Database().TableByOID(c.References)
	if !ok {
		return null, null, null
	}

	var lists [3][]value
	for i, n := range c.Columns {
		k := builtin.FindKeyOperators(pgtypes.OID(parent.Columns[c.ReferencedColumns[i]-1].Type),
			pgtypes.OID(t.Columns[n-1].Type))
		for at, op := range []uint32{cmp.Or(k.Mixed, k.Key), k.Key, cmp.Or(k.Foreign, k.Key)} {
			lists[at] = append(lists[at], num(int64(op)))
		}
	}

	return pgtypes.List(pgtypes.Oid, lists[0]), pgtypes.List(pgtypes.Oid, lists[1]), pgtypes.List(pgtypes.Oid, lists[2])
}

func indexRows(env Env) Rows { return indexes(env, collect(env.Database().Indexes)) }

func indexes(env Env, list []*engine.Index) Rows {
	return each(list, func(row []value, i *engine.Index) { indexRow(env, row, i) })
}

func indexRow(env Env, row []value, ix *engine.Index) {
	t, ok := env.Database().TableByOID(ix.Table)
	if !ok {
		t = &engine.Table{}
	}

	var keys, colls, classes, options []value
	immediate := true
	for i := range t.Constraints {
		if t.Constraints[i].Index == ix.OID && t.Constraints[i].Kind != engine.ConstraintForeign {
			immediate = !t.Constraints[i].Deferrable
		}
	}

	var expressions []string
	for _, c := range ix.Columns {
		// These parentheses belong to the syntax of an index.
		if inner, ok := strings.CutPrefix(c.Expression, "("); ok {
			expressions = append(expressions, strings.TrimSuffix(inner, ")"))
		} else if c.Expression != "" {
			expressions = append(expressions, c.Expression)
		}

		k := KeyOf(env, t, &c)
		coll := cmp.Or(k.Collation, TypeCollation(k.Type))
		class := OpClassOf(ix, &c, k.Type).OID
		option := int64(0)
		if c.Desc {
			option |= 1
		}
		if c.NullsFirst {
			option |= 2
		}

		keys = append(keys, num(int64(c.Number)))
		colls = append(colls, oid(coll))
		classes = append(classes, num(int64(class)))
		options = append(options, num(option))
	}

	for _, n := range ix.Include {
		keys = append(keys, num(int64(n)))
	}

	predicate := null
	exprs := null
	if len(expressions) > 0 {
		exprs = text(strings.Join(expressions, listMark))
	}
	if ix.Predicate != "" {
		predicate = text(ix.Predicate)
	}

	no := flag(false)
	yes := flag(true)
	copy(row, []value{
		oid(ix.OID), oid(ix.Table), num(int64(len(keys))), num(int64(len(ix.Columns))),
		flag(ix.Unique), flag(ix.NullsNotDistinct),
		flag(ix.Primary), no, flag(immediate), no, yes, no, yes, yes, no,
		vector(pgtypes.Int2, keys), vector(pgtypes.Oid, colls), vector(pgtypes.Oid, classes),
		vector(pgtypes.Int2, options), exprs, predicate,
	})
}

// vector returns an int2vector or oidvector, which is an array whose lower bound is 0.
func vector(elem pgtypes.OID, elems []value) value {
	return pgtypes.NewArray(&pgtypes.Array{
		Elem:  elem,
		Elems: elems,
		Dims:  []pgtypes.Dim{{Len: int32(len(elems)), Lower: 0}},
	})
}

// CollationNamed returns the OID of a collation, given the quoted name that an index stores. It returns 0 if there
// is no such collation.
func CollationNamed(quoted string) uint32 {
	oid, _ := builtin.ObjectByName("pg_collation", strings.Trim(quoted, `"`))
	return oid
}

// HasMark reports whether a stored expression contains the OID of a sequence.
func HasMark(tree string) bool { return strings.Contains(tree, treeMark) }

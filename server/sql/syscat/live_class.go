package syscat

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync"

	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/server/sql/builtin"
	"seqd/server/sql/pgtypes"
)

// relations returns all sequences, tables, views and indexes of the database.
func relations(env Env) []engine.Relation { return relationsOfKinds(env, "") }

// relationsOfKinds returns at least the relations whose relkind is listed in kinds. If kinds is empty, it returns all.
func relationsOfKinds(env Env, kinds string) (list []engine.Relation) {
	if kinds == "" {
		list = make([]engine.Relation, 0, relationCount(env))
	}

	add := func(r engine.Relation) bool {
		list = append(list, r)
		return true
	}

	db := env.Database()
	if kinds == "" || strings.Contains(kinds, "S") {
		db.Sequences(func(s *engine.Sequence) bool { return add(s) })
	}
	if kinds == "" || strings.ContainsAny(kinds, "rv") {
		db.Tables(func(t *engine.Table) bool { return add(t) })
	}
	if kinds == "" || strings.Contains(kinds, "i") {
		db.Indexes(func(i *engine.Index) bool { return add(i) })
	}

	return list
}

// relationsWithPrefix returns the relations whose names start with prefix, in the order of their creation.
func relationsWithPrefix(env Env, prefix string) (list []engine.Relation) {
	db := env.Database()
	for schema := range db.Schemas {
		list = slices.AppendSeq(list, db.RelationsWithPrefix(schema.OID, prefix))
	}
	slices.SortFunc(list, func(a, b engine.Relation) int { return cmp.Compare(a.Key().OID, b.Key().OID) })
	return list
}

func relationCount(env Env) int {
	db := env.Database()
	return db.SequenceCount() + db.TableCount() + db.IndexCount()
}

func classRows(env Env) Rows { return classes(env, relations(env)) }

func classByOID(env Env, key value) Rows {
	return classes(env, found(env.Database().RelationByOID(keyOID(key))))
}

// classByName looks a name up in every schema.
func classByName(env Env, key value) Rows {
	var list []engine.Relation
	env.Database().Schemas(func(s *engine.Schema) bool {
		list = append(list, found(env.Database().Relation(s.OID, key.Text()))...)
		return true
	})
	return classes(env, list)
}

// classByRowType finds the table or view that has the given row type. The array type of a row type belongs to none.
func classByRowType(env Env, key value) Rows {
	table, array := TypedTable(keyOID(key))
	if array {
		return noRows
	}

	t, ok := env.Database().TableByOID(table)
	return classes(env, found[engine.Relation](t, ok))
}

func classes(env Env, list []engine.Relation) Rows {
	return each(list, func(row []value, r engine.Relation) {
		switch r := r.(type) {
		case *engine.Sequence:
			sequenceClass(env, row, r)
		case *engine.Table:
			if r.View != nil {
				viewClass(env, row, r)
			} else {
				tableClass(env, row, r)
			}
		case *engine.Index:
			indexClass(env, row, r)
		}
	})
}

// class holds the values that differ between rows of pg_class.
type class struct {
	oid, schema, owner    engine.OID
	rowType               engine.OID
	name                  string
	am                    int64
	pages                 int64
	tuples                float64
	hasIndex, hasTriggers bool
	persistence           engine.Persistence
	kind                  byte
	columns, checks       int
	identity              byte // relreplident
	frozen, multi         int64
	acl, options          value
}

func (c *class) fill(row []value) {
	no := flag(false)
	file := c.oid
	if c.kind == 'v' {
		file = 0
	}

	copy(row, []value{
		// The next line ends with reltablespace.
		oid(c.oid), text(c.name), oid(c.schema), oid(c.rowType), num(0), oid(c.owner), num(c.am), oid(file), num(0),
		num(c.pages), float(c.tuples), num(0), num(0), flag(c.hasIndex), no,
		char(byte(c.persistence)), char(c.kind), num(int64(c.columns)),
		// The next line ends with relispartition.
		num(int64(c.checks)), flag(c.kind == 'v'), flag(c.hasTriggers), no, no, no, flag(true), char(c.identity), no,
		num(0), num(c.frozen), num(c.multi), c.acl, c.options, null,
	})
}

func sequenceClass(env Env, row []value, s *engine.Sequence) {
	c := class{
		oid:         s.OID,
		schema:      s.Schema,
		owner:       s.Owner,
		name:        s.Name,
		pages:       1,
		tuples:      1,
		persistence: s.Persistence,
		kind:        'S',
		columns:     3,
		identity:    'n',
		acl:         ACL(env.Catalog(), s.ACL),
	}
	c.fill(row)
}

const heapAM = 2 // the access method of tables

func tableClass(env Env, row []value, t *engine.Table) {
	c := class{
		oid:         t.OID,
		schema:      t.Schema,
		owner:       t.Owner,
		rowType:     RowType(t.OID),
		name:        t.Name,
		am:          heapAM,
		tuples:      -1,
		persistence: t.Persistence,
		kind:        'r',
		columns:     len(t.Columns),
		identity:    'd',
		frozen:      717,
		multi:       1,
		acl:         ACL(env.Catalog(), t.ACL),
	}
	if db := env.Database(); db.IsClosed(t.OID) {
		option := fmt.Sprintf("%s=%d", engine.RowSecurityOption, db.RowSecurity(t.OID))
		c.options = pgtypes.List(pgtypes.Text, []value{text(option)})
	}

	env.Database().IndexesOf(t.OID, func(*engine.Index) bool {
		c.hasIndex = true
		return false
	})

	c.hasTriggers = hasTriggers(env.Database(), t)
	for i := range t.Constraints {
		if t.Constraints[i].Kind == engine.ConstraintCheck {
			c.checks++
		}
	}

	c.fill(row)
}

// indexMethod returns the access method of an index.
func indexMethod(i *engine.Index) uint32 {
	am, _ := builtin.ObjectByName("pg_am", i.Method)
	return am
}

func indexClass(env Env, row []value, i *engine.Index) {
	c := class{
		oid:         i.OID,
		schema:      i.Schema,
		name:        i.Name,
		am:          int64(indexMethod(i)),
		pages:       1,
		persistence: engine.Permanent,
		kind:        'i',
		columns:     len(i.Columns) + len(i.Include),
		identity:    'n',
	}
	if t, ok := env.Database().TableByOID(i.Table); ok {
		c.owner = t.Owner
		c.persistence = t.Persistence
	}
	c.fill(row)
}

// attribute is a column in pg_attribute.
type attribute struct {
	relation engine.OID
	name     string
	typ      pgtypes.OID
	domain   pgtypes.OID // the declared domain; 0 if the column was declared as typ
	typmod   int32
	num      int16
	target   int64 // attstattarget
	dims     int32
	notNull  bool
	hasDef   bool
	identity byte
	computed bool // a generated column
	dropped  bool
	coll     engine.OID
	acl      value
	options  value
	// ofIndex is set for a column of an index. Its collation is 0 or that of the key, whatever type the index stores.
	ofIndex bool
}

// SystemColumn is a system column, such as ctid. Every relation except an index has these columns.
type SystemColumn struct {
	Name   string
	Type   pgtypes.OID
	Number int16
}

// SystemColumns lists the system columns in ascending order of their numbers.
var SystemColumns = []SystemColumn{{"tableoid", pgtypes.Oid, -6}, {"cmax", pgtypes.CID, -5}, {"xmax", pgtypes.XID, -4},
	{"cmin", pgtypes.CID, -3}, {"xmin", pgtypes.XID, -2}, {"ctid", pgtypes.TID, -1}}

// systemAttributes are SystemColumns as rows of pg_attribute.
var systemAttributes = func() []attribute {
	var list []attribute
	for _, c := range SystemColumns {
		list = append(list, attribute{name: c.Name, typ: c.Type, num: c.Number})
	}
	return list
}()

// sequenceAttributes are the columns of every sequence.
var sequenceAttributes = append(systemAttributes[:6:6],
	attribute{name: "last_value", typ: pgtypes.Int8, num: 1, target: -1}, attribute{
		name:   "log_cnt",
		typ:    pgtypes.Int8,
		num:    2,
		target: -1,
	},
	attribute{name: "is_called", typ: pgtypes.Bool, num: 3, target: -1})

func attributeCount(env Env) int { return len(sequenceAttributes) * relationCount(env) }

func attributeRows(env Env) Rows { return attributes(env, relations(env)) }

func attributesOf(env Env, key value) Rows {
	return attributes(env, found(env.Database().RelationByOID(keyOID(key))))
}

// attributes yields the columns of each relation.
func attributes(env Env, list []engine.Relation) Rows {
	var of []attribute
	at := 0
	return func(row []value) bool {
		for at == len(of) {
			if len(list) == 0 {
				return false
			}
			of = appendColumns(of[:0], env, list[0])
			at = 0
			list = list[1:]
		}

		of[at].fill(row)
		at++
		return true
	}
}

// appendColumns appends the columns of a relation to list, which must be empty.
func appendColumns(list []attribute, env Env, r engine.Relation) []attribute {
	switch r := r.(type) {
	case *engine.Sequence:
		list = append(list, sequenceAttributes...)
		for i := range list {
			list[i].relation = r.OID
			list[i].typmod = -1
			list[i].notNull = true
		}
		return list
	case *engine.Table:
		return tableColumns(list, env, r)
	case *engine.Index:
		return indexColumns(list, env, r)
	}

	return nil
}

func tableColumns(list []attribute, env Env, t *engine.Table) []attribute {
	list = slices.Grow(list, len(systemAttributes)+len(t.Columns))
	if t.View == nil {
		list = append(list, systemAttributes...)
	}

	for i := range list {
		list[i].typmod = -1
		list[i].notNull = true
	}

	for i := range t.Columns {
		c := &t.Columns[i]
		a := attribute{
			name:     c.Name,
			typ:      pgtypes.OID(c.Type),
			typmod:   c.Typmod,
			num:      int16(i + 1),
			target:   -1,
			dims:     c.Dims,
			notNull:  c.NotNull,
			hasDef:   c.Default != nil,
			identity: c.Identity,
			dropped:  c.Dropped,
			computed: c.Generated,
			coll:     ColumnCollation(env.Database(), c),
			acl:      ACL(env.Catalog(), c.ACL),
		}

		a.domain = pgtypes.OID(c.Domain)
		if a.domain != 0 {
			a.typmod = -1 // The type modifier belongs to the domain.
		}
		if c.Dropped {
			a.target = 0
		}

		list = append(list, a)
	}

	for i := range list {
		list[i].relation = t.OID
	}

	return list
}

func (a *attribute) fill(row []value) {
	t, ok := pgtypes.TypeByOID(a.typ)
	if !ok {
		t = &pgtypes.Type{Len: -1, Align: 'i', Storage: 'x'}
	}

	identity := text("")
	if a.identity != 0 {
		identity = char(a.identity)
	}

	generated := text("")
	if a.computed {
		generated = char('s')
	}

	coll := a.coll
	if coll == 0 && !a.ofIndex {
		coll = TypeCollation(a.typ)
	}

	typ := cmp.Or(a.domain, a.typ)
	if a.dropped {
		typ = 0
	}

	copy(row, []value{
		oid(a.relation), text(a.name), num(int64(typ)), num(a.target), num(int64(t.Len)),
		num(int64(a.num)), num(int64(a.dims)), num(-1),
		num(int64(a.typmod)), flag(t.ByVal), char(t.Align), char(t.Storage), text(""),
		flag(a.notNull), flag(a.hasDef), flag(false),
		identity, generated, flag(a.dropped), flag(true), num(0), oid(coll), a.acl, a.options, null, null,
	})
}

// collations maps each type to its pg_type.typcollation, unless that is 0.
var collations = sync.OnceValue(func() map[pgtypes.OID]engine.OID {
	r, _ := builtin.FindRelation("", "pg_type")
	at := r.ColumnAt("typcollation")
	out := map[pgtypes.OID]engine.OID{}
	for _, row := range r.Rows() {
		if c := row[at].OID(); c != 0 {
			out[row[0].OID()] = engine.OID(c)
		}
	}

	for _, typ := range []pgtypes.OID{pgtypes.Citext, pgtypes.CitextUnicode} {
		out[typ], out[pgtypes.ArrayOf(typ)] = out[pgtypes.Text], out[pgtypes.Text]
	}

	return out
})

// ColumnCollation returns the collation that a column or its domain declares, or 0 if neither does.
func ColumnCollation(db *engine.Database, c *engine.Column) engine.OID {
	if c.Collation != 0 || c.Domain == engine.InvalidOID {
		return c.Collation
	}
	if t, ok := db.TypeByOID(engine.DefinedType(c.Domain)); ok && t.Domain != nil {
		return t.Domain.Collation
	}

	return 0
}

// TypeCollation returns a type's pg_type.typcollation.
func TypeCollation(typ pgtypes.OID) engine.OID { return collations()[typ] }

func sequenceRow(row []value, s *engine.Sequence) {
	p := s.Params
	copy(row, []value{oid(s.OID), num(int64(SequenceType(p.Type))), num(p.Start), num(p.Increment),
		num(p.Max), num(p.Min), num(p.Cache), flag(p.Cycle)})
}

// SequenceType returns the type of a sequence's values.
func SequenceType(t sequence.Type) pgtypes.OID {
	switch t {
	case sequence.SmallInt:
		return pgtypes.Int2
	case sequence.Integer:
		return pgtypes.Int4
	}

	return pgtypes.Int8
}

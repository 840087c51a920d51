// Package syscat implements the tables of pg_catalog and information_schema. Their rows are those that initdb
// creates, as recorded in package builtin, and those that describe the engine's own objects (sequences, schemas,
// roles and so on). System views are not implemented here, because they are queries over these tables.
//
// Every table supports a full scan and lookups by an indexed column. The cost of a lookup depends on the number of
// matching rows rather than on the size of the table.
package syscat

import (
	"math"
	"strings"
	"sync"

	"seqd/engine"
	"seqd/server/sql/builtin"
	"seqd/server/sql/pgtypes"
)

type value = pgtypes.Value

// Env provides the catalog from which rows are generated.
type Env interface {
	Catalog() *engine.Catalog
	Database() *engine.Database
	// IsGuest reports whether the client has asked for the renamed default database by its old name.
	IsGuest() bool
}

// Rows is an iterator. Each call fills row with the next row, or returns false after the last one.
type Rows func(row []pgtypes.Value) bool

// Table is a system catalog.
type Table struct {
	rel  *builtin.Relation
	live *live // nil if the table has only recorded rows.

	columns []columnIndex
	hasOwn  bool // Whether ownRows can return rows.
}

// columnIndex holds what a lookup by one column needs, so that a join does not compute it again for each row.
type columnIndex struct {
	live            func(env Env, key value) Rows // nil if the live rows have no index on the column.
	optional        bool                          // See optionalReferences.
	searchesSchemas bool
	keyType         pgtypes.OID

	once     sync.Once
	recorded map[string][]int32 // Positions of the recorded rows, by key.
	// minOID and maxOID are the extreme values in the recorded rows, if the column holds OIDs.
	minOID, maxOID uint32
}

// live is the part of a table that comes from the engine.
type live struct {
	rows func(env Env) Rows
	size func(env Env) int // approximate number of rows; nil if there are only a few
	// by maps each indexed column to the function that finds rows by that column.
	by map[string]func(env Env, key pgtypes.Value) Rows
}

// optionalReferences lists the indexed columns in which OID 0 means that the row refers to no object.
var optionalReferences = map[string]bool{
	"typelem": true, "typarray": true, "typrelid": true, "conrelid": true, "contypid": true, "confrelid": true,
	"reltype": true,
}

// searchesSchemas lists the indexed columns whose lookup searches every schema for a name.
var searchesSchemas = map[string]bool{"relname": true, "typname": true}

var tables = sync.OnceValue(func() map[uint32]*Table {
	m := map[uint32]*Table{}
	for r := range builtin.Relations() {
		if r.Kind != 'r' {
			continue
		}
		m[r.OID] = newTable(r)
	}
	return m
})

func newTable(r *builtin.Relation) *Table {
	t := &Table{
		rel:     r,
		columns: make([]columnIndex, len(r.Columns)),
		hasOwn:  r.Name == "pg_proc" || r.Name == "pg_namespace",
	}
	l, ok := lives[r.Name]
	if ok && r.Schema == "pg_catalog" {
		t.live = &l
	}

	for i, c := range r.Columns {
		x := &t.columns[i]
		x.keyType = c.Type
		if pgtypes.IsReg(c.Type) {
			x.keyType = pgtypes.Oid
		}

		if t.live != nil {
			x.live = l.by[c.Name]
			x.optional = c.Type == pgtypes.Oid && optionalReferences[c.Name]
			x.searchesSchemas = c.Type == pgtypes.Name && searchesSchemas[c.Name]
		}
	}

	return t
}

// ByOID returns the system catalog with the given OID.
func ByOID(oid engine.OID) (*Table, bool) {
	t, ok := tables()[uint32(oid)]
	return t, ok
}

// Relation returns the table's definition.
func (t *Table) Relation() *builtin.Relation { return t.rel }

// Indexed reports whether Lookup supports the column with the given zero-based index.
func (t *Table) Indexed(column int) bool {
	return t.live == nil || t.columns[column].live != nil
}

// Size returns the approximate number of rows.
func (t *Table) Size(env Env) int {
	n := len(t.rel.Rows())
	if t.live != nil && t.live.size != nil {
		n += t.live.size(env)
	}
	return n
}

// Scan returns an iterator over all rows.
func (t *Table) Scan(env Env) Rows {
	rows := recorded(t.rel.Rows(), len(t.rel.Rows()), func(i int) int { return i })
	if own := t.ownRows(env); own != nil {
		rows = chain(rows, func() Rows { return each(own, fillRow) })
	}
	if t.live == nil {
		return rows
	}

	return chain(rows, func() Rows { return t.live.rows(env) })
}

// ScanClasses returns an iterator over the rows of pg_class that may have a name with the given prefix and one of the
// given kinds. If kinds is empty, all kinds are wanted. The caller must still check both conditions.
func (t *Table) ScanClasses(env Env, prefix, kinds string) Rows {
	const relname = 1
	var places []int
	for i, row := range t.rel.Rows() {
		if strings.HasPrefix(row[relname].Text(), prefix) {
			places = append(places, i)
		}
	}

	return chain(recorded(t.rel.Rows(), len(places), func(i int) int { return places[i] }),
		func() Rows {
			if prefix != "" {
				return classes(env, relationsWithPrefix(env, prefix))
			}
			return classes(env, relationsOfKinds(env, kinds))
		})
}

// ScanExtensionMembers returns an iterator over the rows of pg_depend that may refer to an extension.
func (t *Table) ScanExtensionMembers(env Env) Rows {
	const refclassid = 3
	return chain(t.recordedAt(t.findRecorded(refclassid, oid(extensionCatalog))),
		func() Rows { return typesDepend(env, nil, func(*dependency) bool { return true }) })
}

// LookupOverhead returns the number of objects that a lookup examines in addition to its result.
func (t *Table) LookupOverhead(env Env, column int, key pgtypes.Value) int {
	switch {
	case t.live == nil:
	case t.needsScan(column, key):
		return t.Size(env)
	case t.columns[column].searchesSchemas:
		return env.Database().SchemaCount()
	}

	return 0
}

// needsScan reports whether a lookup asks for the rows that refer to no object.
func (t *Table) needsScan(column int, key pgtypes.Value) bool {
	return t.columns[column].optional && key.OID() == 0
}

// Lookup returns an iterator over the rows in which column equals key. key must not be NULL.
func (t *Table) Lookup(env Env, column int, key pgtypes.Value) Rows {
	places := t.findRecorded(column, key)
	own := t.ownRows(env)
	if len(places) == 0 && own == nil {
		return t.lookupLive(env, column, key)
	}

	rows := t.recordedAt(places)
	if own != nil {
		rows = chain(rows, func() Rows { return each(t.matching(own, column, key), fillRow) })
	}

	return chain(rows, func() Rows { return t.lookupLive(env, column, key) })
}

// lookupLive is Lookup for the rows that come from the engine.
func (t *Table) lookupLive(env Env, column int, key value) Rows {
	switch {
	case t.live == nil:
		return noRows
	case t.needsScan(column, key):
		return withOID(t.live.rows(env), column, 0)
	}

	return t.columns[column].live(env, key)
}

// LookupAny returns an iterator over the rows in which at least one of the given OID columns equals key.
func (t *Table) LookupAny(env Env, columns []int, key pgtypes.Value) Rows {
	first := t.Lookup(env, columns[0], key)
	if len(columns) == 1 {
		return first
	}

	return chain(first, func() Rows {
		others := t.LookupAny(env, columns[1:], key)
		return func(row []value) bool {
			for others(row) {
				if v := row[columns[0]]; v.IsNull() || v.OID() != key.OID() {
					return true
				}
			}
			return false
		}
	})
}

// findRecorded returns the positions of the recorded rows in which column equals key.
func (t *Table) findRecorded(column int, key value) []int32 {
	x := &t.columns[column]
	x.once.Do(func() { x.build(t.rel.Rows(), column) })
	if x.keyType == pgtypes.Oid && (key.OID() < x.minOID || key.OID() > x.maxOID) {
		return nil
	}

	var buf [80]byte
	return x.recorded[string(pgtypes.AppendKey(buf[:0], x.keyType, key))]
}

// recordedAt yields the recorded rows at the given positions.
func (t *Table) recordedAt(places []int32) Rows {
	return each(places, func(row []value, at int32) { copy(row, t.rel.Rows()[at]) })
}

// filter yields the rows for which keep returns true.
func filter(rows Rows, keep func(row []value) bool) Rows {
	return func(row []value) bool {
		for rows(row) {
			if keep(row) {
				return true
			}
		}
		return false
	}
}

// withOID yields the rows that have the given OID in a column.
func withOID(rows Rows, column int, want engine.OID) Rows {
	return filter(rows, func(row []value) bool { return keyOID(row[column]) == want })
}

// withText yields the rows that have the given text in a column.
func withText(rows Rows, column int, want string) Rows {
	return filter(rows, func(row []value) bool { return row[column].Text() == want })
}

// build indexes a column of the recorded rows.
func (x *columnIndex) build(rows [][]value, column int) {
	x.recorded = map[string][]int32{}
	x.minOID = math.MaxUint32
	var key []byte
	for i, row := range rows {
		if v := row[column]; !v.IsNull() {
			key = pgtypes.AppendKey(key[:0], x.keyType, v)
			x.recorded[string(key)] = append(x.recorded[string(key)], int32(i))
			x.minOID, x.maxOID = min(x.minOID, v.OID()), max(x.maxOID, v.OID())
		}
	}
}

// recorded yields n of the recorded rows. place(i) is the position of the i-th row to yield.
func recorded(all [][]value, n int, place func(i int) int) Rows {
	at := 0
	return func(row []value) bool {
		if at < n {
			copy(row, all[place(at)])
			at++
			return true
		}
		return false
	}
}

// chain yields the rows of a, then those of b.
func chain(a Rows, b func() Rows) Rows {
	first := true
	return func(row []value) bool {
		if first {
			if a(row) {
				return true
			}
			first = false
			a = b()
		}
		return a(row)
	}
}

// each yields one row for each object.
func each[T any](list []T, fill func(row []value, item T)) Rows {
	if len(list) == 0 {
		return noRows
	}

	at := 0
	return func(row []value) bool {
		if at == len(list) {
			return false
		}
		fill(row, list[at])
		at++
		return true
	}
}

func noRows([]value) bool { return false }

// eachPart yields up to count(item) rows for every object, without building them in advance. fill returns false if
// the part with the given index has no row.
func eachPart[T any](list []T, count func(T) int, fill func(row []value, item T, part int) bool) Rows {
	if len(list) == 0 {
		return noRows
	}

	part := 0
	return func(row []value) bool {
		for len(list) > 0 {
			if part == count(list[0]) {
				list = list[1:]
				part = 0
			} else {
				part++
				if fill(row, list[0], part-1) {
					return true
				}
			}
		}

		return false
	}
}

// collect gathers the objects of an iteration into a slice. The catalog is immutable and its objects are pointers, so
// this costs only eight bytes per object.
func collect[T any](walk func(func(T) bool)) []T {
	var list []T
	walk(func(item T) bool {
		list = append(list, item)
		return true
	})
	return list
}

// found converts the result of a lookup to a list of zero or one items.
func found[T any](item T, ok bool) []T {
	if !ok {
		return nil
	}
	return []T{item}
}

// OIDs of the system catalogs to which rows of other catalogs refer.
const (
	classCatalog      = 1259
	authidCatalog     = 1260
	databaseCatalog   = 1262
	attrdefCatalog    = 2604
	constraintCatalog = 2606
	typeCatalog       = 1247
	namespaceCatalog  = 2615
	extensionCatalog  = 3079
	defaultTablespace = 1663
)

func num(n int64) value      { return pgtypes.NewInt(n) }
func oid(o engine.OID) value { return pgtypes.NewInt(int64(o)) }
func text(s string) value    { return pgtypes.NewText(s) }
func flag(b bool) value      { return pgtypes.NewBool(b) }
func char(c byte) value      { return pgtypes.NewText(chars[c]) }
func float(f float64) value  { return pgtypes.NewFloat(f) }

var null value

// chars holds the text of each "char" value, so that building a row does not allocate it.
var chars = func() (list [256]string) {
	for c := range list {
		list[c] = string(rune(c))
	}
	return list
}()

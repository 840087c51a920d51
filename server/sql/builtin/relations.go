package builtin

import (
	"iter"
	"strconv"
	"strings"
	"sync"

	"seqd/server/sql/pgtypes"
)

// Relation describes a system catalog or system view: its row in pg_class after initdb, and its columns.
type Relation struct {
	OID          uint32
	Schema, Name string
	SchemaOID    uint32
	Kind         byte   // relkind: r (table), v (view), i (index) or t (TOAST table).
	RowType      uint32 // Composite type of the rows; 0 if there is none.
	Columns      []Column
	// Definition is the query of a view. Pretty is the same query with fewer parentheses.
	Definition, Pretty string

	lazyRows
}

// Column is a column of a Relation. Type is never a domain; domains are replaced by their base types.
type Column struct {
	Name   string
	Type   pgtypes.OID
	Typmod int32
}

type relationName struct{ schema, name string }

type relationTable struct {
	byName map[relationName]*Relation
	byOID  map[uint32]*Relation
	list   []*Relation
}

// Schemas that initdb creates.
const (
	pgCatalogOID         = 11
	pgToastOID           = 99
	informationSchemaOID = 13207
)

var schemaNames = map[uint32]string{
	pgCatalogOID: "pg_catalog", pgToastOID: "pg_toast", informationSchemaOID: "information_schema",
}

// SchemaName returns the name of a schema that initdb creates.
func SchemaName(oid uint32) (string, bool) {
	name, ok := schemaNames[oid]
	return name, ok
}

// relations reads pg_class and pg_attribute. The fields of each line are in the order of pg_class.h and pg_attribute.h.
var relations = sync.OnceValue(func() *relationTable {
	t := &relationTable{byName: map[relationName]*Relation{}, byOID: map[uint32]*Relation{}}
	lines("pg_class", func(f []string) {
		r := &Relation{
			OID:       num(f[0]),
			Name:      f[1],
			SchemaOID: num(f[2]),
			Schema:    schemaNames[num(f[2])],
			RowType:   num(f[3]),
			Kind:      f[16][0],
		}
		t.byName[relationName{r.Schema, r.Name}] = r
		t.byOID[r.OID] = r
		t.list = append(t.list, r)
	})

	lines("pg_attribute", func(f []string) {
		if strings.HasPrefix(f[5], "-") { // a system column
			return
		}

		mod, err := strconv.ParseInt(f[8], 10, 32)
		if err != nil {
			panic("builtin: " + err.Error())
		}

		c := Column{Name: f[1], Typmod: int32(mod)}
		base, baseMod := pgtypes.BaseOf(num(f[2]))
		c.Type = base

		if base != num(f[2]) {
			c.Typmod = baseMod
		}

		r := t.byOID[num(f[0])]
		r.Columns = append(r.Columns, c)
	})

	lines("views", func(f []string) {
		r := t.byOID[num(f[0])]
		r.Definition = f[1]
		r.Pretty = f[2]
	})

	return t
})

// FindRelation returns the system relation with the given name. If schema is "", it searches only pg_catalog, which
// is part of every search path.
func FindRelation(schema, name string) (*Relation, bool) {
	if schema == "" {
		schema = "pg_catalog"
	}
	r, ok := relations().byName[relationName{schema, name}]
	return r, ok
}

// RelationByOID returns the system relation with the given OID.
func RelationByOID(oid uint32) (*Relation, bool) {
	r, ok := relations().byOID[oid]
	return r, ok
}

// Relations returns all system relations in OID order.
func Relations() iter.Seq[*Relation] {
	return func(yield func(*Relation) bool) {
		for _, r := range relations().list {
			if !yield(r) {
				return
			}
		}
	}
}

// ColumnAt returns the zero-based index of the named column. It panics if there is no such column.
func (r *Relation) ColumnAt(name string) int {
	for i := range r.Columns {
		if r.Columns[i].Name == name {
			return i
		}
	}
	panic("builtin: " + r.Name + " has no column " + name)
}

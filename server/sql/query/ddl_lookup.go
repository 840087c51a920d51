package query

import (
	"cmp"
	"strconv"
	"strings"

	"seqd/engine"
	"seqd/server/sql/builtin"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/syscat"
)

// ParseStored parses an expression that is stored as text in the catalog.
func ParseStored(s Session, text string) (parser.Expr, error) { return parseExpression(s, text) }

// HasOpClass reports whether an access method has a default operator class for a type. If the class belongs to an
// extension, that need not be installed, and extension is its name.
func HasOpClass(method string, typ pgtypes.OID) (extension string, ok bool) {
	am, _ := builtin.ObjectByName("pg_am", method)
	c := builtin.DefaultOpClass(am, typ)
	return c.Extension, c.OID != 0
}

// IndexKey describes a key of an index on t.
func IndexKey(s Session, t *engine.Table, c *engine.IndexColumn) syscat.Key {
	return syscat.KeyOf(catalogEnv{s}, t, c)
}

// IndexOpClass returns the operator class of a key of an index on t.
func IndexOpClass(s Session, t *engine.Table, ix *engine.Index, c *engine.IndexColumn) builtin.OpClass {
	return syscat.OpClassOf(ix, c, IndexKey(s, t, c).Type)
}

// catalogEnv implements syscat.KeyAnalyzer.
type catalogEnv struct{ Session }

// StatementText passes on an optional method of the session, which embedding hides from package syscat.
func (s catalogEnv) StatementText() string {
	if statement, ok := s.Session.(interface{ StatementText() string }); ok {
		return statement.StatementText()
	}
	return ""
}

// ViewOrigins implements syscat.ViewAnalyzer. Like pg_get_viewdef, it needs no privileges.
func (s catalogEnv) ViewOrigins(t *engine.Table) []syscat.Origin {
	v, err := openView(s.Session, t, nil)
	if err != nil {
		return nil
	}

	q, _, err := v.inspect()
	if err != nil {
		return nil
	}

	origins := make([]syscat.Origin, len(q.cols))
	for i, c := range q.cols {
		origins[i] = syscat.Origin{Relation: c.TableOID, Column: c.Attnum}
	}

	return origins
}

// AnalyzeKey implements syscat.KeyAnalyzer. It needs no privileges, and runs no user-defined code.
func (s catalogEnv) AnalyzeKey(t *engine.Table, expression string) (syscat.Key, bool) {
	x, err := parseExpression(s.Session, expression)
	if err != nil {
		return syscat.Key{}, false
	}

	sc := &scope{level: rowLevel(newHeapRelation(s.Database(), t)), a: &analyzer{s: s.Session, stored: true}}
	var e expr
	if sc.a.asCatalog(func() (err error) { e, err = sc.expr(x); return err }) != nil {
		return syscat.Key{}, false
	}

	k := syscat.Key{Name: IndexColumnName(s.Session, x), Type: e.typ(), Typmod: e.typmod()}
	if call, ok := e.(*callExpr); ok && call.op == "" && !call.cast {
		k.Name = call.Fn.Name // The text can have a placeholder instead.
	}

	if syscat.TypeCollation(k.Type) != 0 {
		anyExpr(e, func(e expr) bool {
			if c, ok := e.(*columnExpr); ok && t.ColumnAt(c.attnum) != nil {
				k.Collation = syscat.ColumnCollation(s.Database(), t.ColumnAt(c.attnum))
			}
			return k.Collation != 0
		})
	}

	return k, true
}

// Recorded reports whether the named system catalog contains a built-in object with the given name.
func Recorded(catalog, name string) bool {
	_, ok := builtin.ObjectByName(catalog, name)
	return ok
}

// SystemRelation calls builtin.FindRelation.
func SystemRelation(schema, name string) (*builtin.Relation, bool) {
	return builtin.FindRelation(schema, name)
}

// SystemRelationByOID calls builtin.RelationByOID.
func SystemRelationByOID(oid engine.OID) (*builtin.Relation, bool) {
	return builtin.RelationByOID(uint32(oid))
}

// Triggers calls syscat.Triggers.
func Triggers(db *engine.Database, t *engine.Table) []syscat.Trigger { return syscat.Triggers(db, t) }

// IndexColumnName returns the word that an index expression contributes to a generated index name (PostgreSQL's
// FigureIndexColname).
func IndexColumnName(s Session, x parser.Expr) string {
	name, _ := (&scope{level: &level{}, a: &analyzer{s: s}}).figure(x)
	return cmp.Or(name, "expr")
}

// EachID calls yield for each integer in a column, until it returns false. The caller must hold a lock on the table.
func EachID(s Session, table *engine.Table, column int16, yield func(int64) bool) error {
	seen, err := s.Peek(table.OID)
	if err != nil {
		return err
	}

	r := newExecution(s)
	defer r.memory.Close()

	rel := newHeapRelation(s.Database(), table)
	scan, row, at := &heapScan{s: s, r: rel, rows: seen.Rows}, make([]value, len(rel.columns)), rel.place(column)
	typ := pgtypes.OID(table.ColumnAt(column).Type)
	for {
		if ok, err := scan.Next(row); !ok || err != nil {
			return err
		}
		if id, ok := idOf(typ, row[at]); ok && !yield(id) {
			return nil
		}
		if err := r.tick(); err != nil {
			return err
		}
	}
}

// idOf returns the integer that a value is or spells. Columns of the types numeric and text can store IDs too.
func idOf(typ pgtypes.OID, v value) (int64, bool) {
	if v.IsNull() {
		return 0, false
	}

	whole, _, _ := strings.Cut(string(pgtypes.AppendText(nil, typ, v)), ".")
	id, err := strconv.ParseInt(whole, 10, 64)
	return id, err == nil
}

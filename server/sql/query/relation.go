package query

import (
	"sync"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/builtin"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/syscat"
)

// Relation is a source of rows that a FROM clause can refer to by name.
type Relation interface {
	OID() engine.OID
	Schema() engine.OID
	Columns() []RelationColumn
	// RowType returns the composite type of the rows, or 0 if there is none.
	RowType() pgtypes.OID
	// Size returns the approximate number of rows.
	Size(s Session) int
	// Scan starts a scan of all rows.
	Scan(s Session) (Scan, error)
	// Indexed reports whether Lookup supports the column with the given zero-based index.
	Indexed(column int) bool
	// Lookup starts a scan of the rows in which column equals key.
	Lookup(s Session, column int, key pgtypes.Value) (Scan, error)
}

// RelationColumn is a column of a Relation.
type RelationColumn struct {
	Name   string
	Type   pgtypes.OID
	Typmod int32
	Attnum int16
}

// Scan iterates over the rows of a Relation. Next returns false after the last row.
type Scan interface {
	Next(row []pgtypes.Value) (bool, error)
}

// unindexed has the methods that a relation without an index needs.
type unindexed struct{}

func (unindexed) RowType() pgtypes.OID { return 0 }
func (unindexed) Size(Session) int     { return 1 }
func (unindexed) Indexed(int) bool     { return false }

func (unindexed) Lookup(Session, int, pgtypes.Value) (Scan, error) {
	return nil, sqlstate.New(sqlstate.InternalError, "relation has no index")
}

// sequenceRelation is a sequence as a relation of one row.
type sequenceRelation struct {
	unindexed
	oid, schema engine.OID
	name        string
}

func (r *sequenceRelation) OID() engine.OID    { return r.oid }
func (r *sequenceRelation) Schema() engine.OID { return r.schema }

func (r *sequenceRelation) Columns() []RelationColumn {
	return []RelationColumn{
		{"last_value", pgtypes.Int8, -1, 1},
		{"log_cnt", pgtypes.Int8, -1, 2},
		{"is_called", pgtypes.Bool, -1, 3},
	}
}

type sequenceScan struct {
	r    *sequenceRelation
	s    Session
	done bool
}

func (r *sequenceRelation) Scan(s Session) (Scan, error) { return &sequenceScan{r: r, s: s}, nil }

func (sc *sequenceScan) Next(row []pgtypes.Value) (bool, error) {
	if sc.done {
		return false, nil
	}

	sc.done = true
	st, err := sc.s.Sequences().State(sc.r.oid)
	if err == nil {
		err = guardDumpedPosition(sc.s, sc.r.oid, &st.LastValue, &st.IsCalled)
	}
	if err != nil {
		return false, err
	}

	row[0], row[1], row[2] = pgtypes.NewInt(st.LastValue), pgtypes.NewInt(st.LogCount), pgtypes.NewBool(st.IsCalled)
	return true, nil
}

// rowsScan is a catalog's rows as a Scan.
type rowsScan syscat.Rows

// Next implements Scan.
func (r rowsScan) Next(row []value) (bool, error) { return r(row), nil }

// catalogRelation is a system catalog.
type catalogRelation struct {
	t *syscat.Table
	// prefix and kinds are set for pg_class if the query accepts only such names and values of relkind.
	prefix, kinds string
	exact         bool // Whether prefix is the whole name.
	// ofExtensions is set for pg_depend if the query accepts only dependencies on extensions.
	ofExtensions bool
	// scanOnly is set for pg_seclabel if the client is pg_dump, because a lookup would bypass scanForDump.
	scanOnly bool
}

func (r catalogRelation) OID() engine.OID      { return engine.OID(r.t.Relation().OID) }
func (r catalogRelation) Schema() engine.OID   { return engine.OID(r.t.Relation().SchemaOID) }
func (r catalogRelation) RowType() pgtypes.OID { return r.t.Relation().RowType }
func (r catalogRelation) Size(s Session) int   { return r.t.Size(s) }
func (r catalogRelation) Indexed(c int) bool   { return !r.scanOnly && r.t.Indexed(c) }

func (r catalogRelation) Scan(s Session) (Scan, error) {
	if scan, err := r.scanForDump(s); scan != nil || err != nil {
		return scan, err
	}
	if r.exact {
		return r.Lookup(s, r.t.Relation().ColumnAt("relname"), pgtypes.NewText(r.prefix))
	}
	if r.prefix != "" || r.kinds != "" {
		return rowsScan(r.t.ScanClasses(s, r.prefix, r.kinds)), nil
	}
	if r.ofExtensions {
		return rowsScan(r.t.ScanExtensionMembers(s)), nil
	}

	return rowsScan(r.t.Scan(catalogEnv{s})), nil
}

func (r catalogRelation) Lookup(s Session, c int, key value) (Scan, error) {
	noteLookup(s, r.t.Relation().Name, r.t.Relation().Columns[c].Type == pgtypes.Name)
	return rowsScan(r.t.Lookup(catalogEnv{s}, c, key)), nil
}

func (r catalogRelation) Columns() []RelationColumn {
	out := make([]RelationColumn, 0, len(r.t.Relation().Columns))
	for i, c := range r.t.Relation().Columns {
		out = append(out, RelationColumn{c.Name, c.Type, c.Typmod, int16(i + 1)})
	}
	return out
}

// rangeVar analyzes the name of a WITH item or of a relation.
func (s *scope) rangeVar(n *parser.RangeVar) (source, []*namespaceItem, error) {
	if n.Schema == "" && n != s.a.target {
		if src, r, err := s.cteRef(n); r != nil || err != nil {
			return src, []*namespaceItem{r}, err
		}
	}

	v, view, err := s.lookupRelation(n)
	if err != nil && builtin.IsOwnView(n.Schema, n.Name) && n.Catalog == "" && !n.Sample &&
		n != s.a.target && s.a.viewing() == nil {
		call := &parser.FuncCall{Name: []string{n.Schema, n.Name}, Pos: n.Pos}
		return s.rangeFunction(&parser.RangeFunction{Functions: []parser.Expr{call}, Alias: n.Alias, Pos: n.Pos})
	}
	if err != nil {
		return nil, nil, err
	}
	if n.Sample {
		return nil, nil, unsupported("TABLESAMPLE", n.Pos)
	}

	// The user needs privileges only on the view. The relations that the view reads are not checked.
	if view != nil {
		if !s.a.lax {
			s.a.reads = append(s.a.reads, readRelation{relation: engine.OID(view.OID), as: s.a.viewing().reader()})
		}
		return s.view(n, view)
	}

	if heap, ok := v.(*heapRelation); ok && heap.t.View != nil {
		if n == s.a.target && s.through != nil {
			v = s.through.rel
		} else if in := s.a.viewing(); in == nil || in.items == nil {
			return s.userView(n, heap.t)
		}
	}

	v = s.a.virtualRelation(v)
	r := &namespaceItem{name: n.Name, relName: n.Name, schema: v.Schema(), rowType: v.RowType()}
	_, r.noRow = v.(*sequenceRelation)
	cols := v.Columns()
	if err := s.a.grow(slotSize * len(cols)); err != nil {
		return nil, nil, err
	}

	base := s.newSlots(len(cols))
	r.columns = make([]relColumn, 0, len(cols))
	for i, c := range cols {
		r.columns = append(r.columns, relColumn{
			name:     c.Name,
			typ:      c.Type,
			typmod:   c.Typmod,
			domain:   domainAt(v, c.Attnum),
			slot:     base + i,
			tableOID: uint32(v.OID()),
			attnum:   c.Attnum,
		})
	}

	src := &relationSource{rel: v, slot: base, width: len(cols), name: n.Name}
	if heap, ok := v.(*heapRelation); ok {
		s.a.tables = append(s.a.tables, heap.t.OID)
		s.a.sources = append(s.a.sources, Source{heap.t.OID, n.Only})
	}

	r.system, src.system = s.systemColumns(v)

	switch in := s.a.viewing(); {
	case n == s.a.target && s.through != nil:
		if err := s.asTarget(n, r); err != nil {
			return nil, nil, err
		}
	case in != nil:
		use := &columnUse{}
		use.watch(r)
		s.a.reads = append(s.a.reads, readRelation{relation: v.OID(), source: src, as: in.reader(), use: use})
		s.asBound(n, r)
	case !s.a.lax:
		s.a.reads = append(s.a.reads, readRelation{relation: v.OID(), source: src})
	}

	if err := s.alias(r, n.Alias, n.Pos); err != nil {
		return nil, nil, err
	}

	src.alias = r.name
	return src, []*namespaceItem{r}, nil
}

// systemColumns returns the system columns that every table has in addition to its own.
func (s *scope) systemColumns(v Relation) ([]relColumn, int) {
	base := s.newSlots(len(syscat.SystemColumns))
	if heap, ok := v.(*heapRelation); ok && heap.t.View != nil {
		return nil, base
	}

	out := make([]relColumn, 0, len(syscat.SystemColumns))
	for i, c := range syscat.SystemColumns {
		out = append(out, relColumn{
			name:     c.Name,
			typ:      c.Type,
			typmod:   -1,
			slot:     base + i,
			tableOID: uint32(v.OID()),
			attnum:   c.Number,
			from:     systemProvenance(engine.OID(v.OID()), c.Number),
			hidden:   true,
		})
	}

	return out, base
}

// systemValues are the default values of syscat.SystemColumns, except for the first column, tableoid. They describe a
// row that has always existed. For user tables, placed overrides xmin and ctid.
var systemValues = [...]value{
	{}, pgtypes.NewInt(0), pgtypes.NewInt(0), pgtypes.NewInt(0), pgtypes.NewInt(1), pgtypes.NewTID(0, 1),
}

// lookupRelation finds a relation or a system view by name. It fails with 42P01 (undefined_table) if there is none.
func (s *scope) lookupRelation(n *parser.RangeVar) (Relation, *builtin.Relation, error) {
	if v := s.a.viewing(); v != nil {
		return v.relation(n)
	}
	return relationOnPath(s.a.s, n)
}

func relationOnPath(se Session, n *parser.RangeVar) (Relation, *builtin.Relation, error) {
	if n.Catalog != "" && !namespace.NamesDatabase(n.Catalog, se.Database()) {
		return nil, nil, namespace.ErrOtherDatabase(`"` + n.Catalog + "." + n.Schema + "." + n.Name + `"`).
			At(int(n.Pos))
	}

	path := se.SearchPath()
	if n.Schema != "" {
		oid, ok := namespace.Schema(se, n.Schema)
		if !ok {
			return nil, nil, namespace.NoRelation(n.Schema, n.Name).At(int(n.Pos))
		}
		if !se.MayUse(oid) {
			return nil, nil, namespace.DeniedSchema(n.Schema).At(int(n.Pos))
		}
		path = []engine.OID{oid}
	}

	cache := se.Definitions()
	if rel := cache.tableOnPath(path, n.Name); rel != nil {
		return rel, nil, nil
	}

	for _, schema := range path {
		if rel, view := relationIn(se, schema, n.Name); rel != nil || view != nil {
			if view != nil && view.Kind != 'v' {
				what := map[byte]string{'i': "an index", 'c': "a composite type"}[view.Kind]
				if view.Kind == 't' {
					return nil, nil, unsupported("reading a TOAST table", n.Pos)
				}
				return nil, nil, sqlstate.Errorf(sqlstate.WrongObjectType, `"%s" is %s`, n.Name, what).At(int(n.Pos))
			}

			cache.noteFound(path, rel)
			return rel, view, nil
		}
	}

	return nil, nil, namespace.NoRelation(n.Schema, n.Name).At(int(n.Pos))
}

// relationIn finds a relation in one schema.
func relationIn(s Session, schema engine.OID, name string) (Relation, *builtin.Relation) {
	if r, ok := s.Database().Relation(schema, name); ok {
		switch r := r.(type) {
		case *engine.Sequence:
			return &sequenceRelation{oid: r.OID, schema: r.Schema, name: r.Name}, nil
		case *engine.Table:
			return relationOf(s, r), nil
		}
		return nil, &builtin.Relation{Kind: byte(r.Kind()), Name: name}
	}

	for _, known := range []string{"pg_catalog", "information_schema", "pg_toast"} {
		r, ok := builtin.FindRelation(known, name)
		if !ok || engine.OID(r.SchemaOID) != schema {
			continue
		}
		if t, ok := syscat.ByOID(engine.OID(r.OID)); ok {
			return catalogRelation{t: t, scanOnly: name == "pg_seclabel" && s.IsPgDump()}, nil
		}
		return nil, r
	}

	return nil, nil
}

// viewQueries are the views' definitions, parsed once.
var viewQueries sync.Map // *builtin.Relation → *parser.SelectStmt

func viewQuery(v *builtin.Relation) (*parser.SelectStmt, error) {
	if q, ok := viewQueries.Load(v); ok {
		return q.(*parser.SelectStmt), nil
	}

	res, err := parser.Parse(v.Definition)
	if err != nil {
		return nil, sqlstate.Errorf(sqlstate.InternalError, "definition of %s: %v", v.Name, err)
	}

	stmt, ok := res.Stmts[0].Stmt.(*parser.SelectStmt)
	if !ok {
		return nil, sqlstate.Errorf(sqlstate.InternalError, "definition of %s is not a query", v.Name)
	}

	viewQueries.Store(v, stmt)
	return stmt, nil
}

// catalogSession is the session in which the definitions of views and functions are analyzed. It resolves names in
// pg_catalog, regardless of the user's search path.
type catalogSession struct{ Session }

// SearchPath implements Session.
func (catalogSession) SearchPath() []engine.OID { return []engine.OID{engine.PgCatalogNamespace} }

// asCatalog runs f with names resolved as in a system view.
func (a *analyzer) asCatalog(f func() error) error {
	outer := a.s
	lax := a.lax
	if _, ok := outer.(catalogSession); !ok {
		a.s = catalogSession{outer}
	}

	a.lax = true
	defer func() {
		a.s = outer
		a.lax = lax
	}()
	return f()
}

// view analyzes the query of a system view, whose result gets the view's name and columns.
func (s *scope) view(n *parser.RangeVar, v *builtin.Relation) (source, []*namespaceItem, error) {
	stmt, err := viewQuery(v)
	if err != nil {
		return nil, nil, err
	}

	var q *query
	if err := s.a.asCatalog(func() (err error) { q, err = s.a.query(stmt, nil); return err }); err != nil {
		return nil, nil, err
	}

	src := &subquerySource{q: q, slot: s.newSlots(len(q.cols)), alias: n.Name}
	r := &namespaceItem{name: n.Name, relName: n.Name, schema: engine.OID(v.SchemaOID), rowType: v.RowType}
	r.columns = columnsOf(q, src.slot)
	for i := range r.columns {
		r.columns[i].tableOID = v.OID
		r.columns[i].attnum = int16(i + 1)
	}

	s.asBound(n, r)
	if err := s.alias(r, n.Alias, n.Pos); err != nil {
		return nil, nil, err
	}

	return src, []*namespaceItem{r}, nil
}

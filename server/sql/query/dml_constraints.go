package query

import (
	"cmp"
	"errors"
	"reflect"
	"slices"
	"strings"

	"seqd/engine"
	"seqd/engine/acl"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/function"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

// guard holds the constraints, generated columns and triggers of a table. Its expressions are evaluated in a frame that
// contains exactly one row of the table.
type guard struct {
	rel       *heapRelation
	generated []generatedColumn
	checks    []rowCheck
	keys      []*indexKey // Keys of the unique indexes, in the order in which PostgreSQL checks them.
	// The keys, and those of the other indexes that call user-defined functions, in the same order.
	indexes []*indexKey
	limited []*indexKey // Keys of the indexes for which PostgreSQL could reject a row; see checkRow.
	// Positions of the columns that any index reads; nil if no index calls a user-defined function.
	indexed   []int
	triggers  *tableTriggers // nil if the table has no enabled triggers
	cells     int
	exprBytes int // Approximate size of the expressions.
}

type rowCheck struct {
	name   string
	e      expr
	domain engine.OID // The domain that has the constraint, or 0 for a table's constraint.
}

// newGuard analyzes the constraints of a table, and the expressions of its indexes.
func newGuard(s Session, rel *heapRelation) (*guard, error) {
	a := &analyzer{s: s}
	g := &guard{rel: rel}
	err := a.asCatalog(func() error {
		if err := g.generate(a); err != nil {
			return err
		}

		for i := range rel.t.Constraints {
			c := &rel.t.Constraints[i]
			if c.Kind != engine.ConstraintCheck {
				continue
			}

			e, err := a.ofRow(rel, c.Check)
			if err != nil {
				return err
			}
			if !c.NotEnforced {
				g.checks = append(g.checks, rowCheck{name: c.Name, e: e})
			}
		}

		var err error
		if g.triggers, err = a.analyzeTriggers(rel); err != nil {
			return err
		}

		return g.analyzeIndexes(a)
	})

	slices.SortFunc(g.checks, func(a, b rowCheck) int { return cmp.Compare(a.name, b.name) })
	g.cells = a.cells
	g.exprBytes = a.chargedBytes
	for _, k := range slices.Concat(g.indexes, g.limited) {
		k.cells = a.cells
	}

	return g, err
}

// analyzeIndexes analyzes the indexes whose keys are computed when a row is written.
func (g *guard) analyzeIndexes(a *analyzer) error {
	var all []*engine.Index
	a.s.Database().IndexesOf(g.rel.t.OID, func(i *engine.Index) bool {
		all = append(all, i)
		return true
	})

	withFunctions := slices.ContainsFunc(all, CallsFunction)
	for _, i := range all {
		k, err := a.keyOf(g.rel, i)
		if err != nil {
			if i.Unique {
				return err
			}
			continue // A dump can contain an index with an expression that seqd does not support.
		}

		if k.hasLimits() {
			g.limited = append(g.limited, k)
		}
		if i.Unique {
			g.keys = append(g.keys, k)
		}
		if i.Unique || k.functions != nil {
			g.indexes = append(g.indexes, k)
		}

		for at, c := range g.rel.columns {
			if withFunctions && k.reads(func(n int16) bool { return n == c.Attnum }) {
				g.indexed = append(g.indexed, at)
			}
		}
	}

	return nil
}

// reads reports whether the index contains or reads a column whose number matches.
func (k *indexKey) reads(matches func(column int16) bool) bool {
	reads := func(e expr) bool { return e != nil && readsColumn(k.rel, e, matches) }
	return slices.ContainsFunc(k.index.Include, matches) || slices.ContainsFunc(k.exprs, reads) || reads(k.where)
}

// readsColumn reports whether an expression over a row of rel reads a column whose number matches.
func readsColumn(rel *heapRelation, e expr, matches func(column int16) bool) bool {
	return anyExpr(e, func(e expr) bool {
		c, ok := e.(*columnExpr)
		return ok && c.slot < len(rel.columns) && matches(rel.columns[c.slot].Attnum)
	})
}

// analyzeKey analyzes the key of an index on its own.
func analyzeKey(s Session, rel *heapRelation, i *engine.Index) (k *indexKey, err error) {
	a := &analyzer{s: s}
	if err := a.asCatalog(func() (err error) { k, err = a.keyOf(rel, i); return err }); err != nil {
		return nil, err
	}
	k.cells = a.cells
	return k, nil
}

// ofRow analyzes the stored text of an expression over one row of a table.
func (a *analyzer) ofRow(rel *heapRelation, text string) (expr, error) {
	x, err := parseExpression(a.s, text)
	if err != nil {
		return nil, err
	}
	defer func(before bool) { a.stored = before }(a.stored)

	a.stored = true
	return a.overRow(rel, x)
}

// overRow analyzes an expression over one row of a table.
func (a *analyzer) overRow(rel *heapRelation, x parser.Expr) (expr, error) {
	e, err := (&scope{level: rowLevel(rel), a: a}).expr(x)
	if err != nil {
		return nil, err
	}

	f := constFolder{a: a}
	f.expr(&e)
	return e, f.err
}

// rowLevel returns a query level in which the columns of a table are visible, and whose row contains nothing else.
func rowLevel(rel *heapRelation) *level {
	l := &level{}
	r := &namespaceItem{
		name:       rel.t.Name,
		relName:    rel.t.Name,
		schema:     rel.t.Schema,
		rowType:    rel.RowType(),
		relVisible: true,
		colVisible: true,
	}
	base := l.newSlots(len(rel.columns))
	for i, c := range rel.columns {
		r.columns = append(r.columns, relColumn{
			name:     c.Name,
			typ:      c.Type,
			typmod:   c.Typmod,
			domain:   domainAt(rel, c.Attnum),
			slot:     base + i,
			tableOID: uint32(rel.t.OID),
			attnum:   c.Attnum,
		})
	}

	l.names = []*namespaceItem{r}
	return l
}

// parseExpression parses an expression that is stored as text in the catalog.
func parseExpression(s Session, text string) (parser.Expr, error) {
	x, err := parseTarget(nil, storedSQL(s, text))
	if err == nil && engine.FunctionsIn(text) != nil {
		bindFunctions(s, x)
	}
	if err == nil && strings.ContainsAny(text, "'$") {
		eachSyntax(reflect.ValueOf(x), func(x parser.Expr) {
			if c, ok := x.(*parser.Const); ok {
				c.Stored = true
			}
		})
	}

	return x, err
}

// keyOf analyzes the key of an index.
func (a *analyzer) keyOf(rel *heapRelation, i *engine.Index) (*indexKey, error) {
	k := &indexKey{rel: rel, index: i}
	calls := len(a.userCalls)
	a.ignoresDeclaredCollations = i.Unique && CallsFunction(i)
	defer func() { a.ignoresDeclaredCollations = false }()

	for _, c := range i.Columns {
		var e expr
		if at := rel.place(c.Number); at >= 0 {
			e = &columnExpr{info: typed(rel.columns[at].Type, 0), slot: at}
		} else {
			var err error
			if e, err = a.ofRow(rel, c.Expression); err != nil {
				return nil, err
			}
		}

		k.exprs, k.types = append(k.exprs, e), append(k.types, e.typ())
	}

	if i.Predicate != "" {
		var err error
		if k.where, err = a.ofRow(rel, i.Predicate); err != nil {
			return nil, err
		}
	}

	k.bindToIndex(a.s.Database(), a.userCalls[calls:])
	k.styled = k.functions == nil && (slices.ContainsFunc(k.exprs, usesStyle) || (k.where != nil && usesStyle(k.where)))
	k.opaque = i.Unique && k.functions == nil && k.usesOpaque()

	// Writes compute the keys of unique indexes, and reject a row for which that fails.
	k.mayFail = !i.Unique && (slices.ContainsFunc(k.exprs, mayFail) || (k.where != nil && mayFail(k.where)))
	return k, nil
}

// check computes the generated columns of the new row in f, and checks its constraints.
func (g *guard) check(f *frame) error {
	if err := g.compute(f, func(int) bool { return true }); err != nil {
		return err
	}
	return g.satisfied(f, nil)
}

// checkUpdate is like check, for an update of the row old with the assignments set. A generated column keeps its value
// unless it depends on the assignments (ExecInitStoredGenerated).
func (g *guard) checkUpdate(f *frame, set []assignment, old []value) error {
	for _, c := range g.generated {
		f.row[c.column] = old[c.column]
	}

	err := g.compute(f, func(column int) bool { return g.regenerates(set, g.rel.columns[column].Attnum) })
	if err != nil {
		return err
	}

	return g.satisfied(f, old)
}

// satisfied returns an error if the row in f violates a NOT NULL or CHECK constraint (ExecConstraints). old is the
// version that the row replaces, or nil.
func (g *guard) satisfied(f *frame, old []value) error {
	t := g.rel.t
	for i, c := range g.rel.columns {
		if f.row[i].IsNull() && t.Columns[c.Attnum-1].NotNull {
			if load := f.Running().Load; load != nil && load.Omitted(g.generatedPart(i)) {
				continue
			}
			err := sqlstate.Errorf(sqlstate.NotNullViolation,
				"null value in column \"%s\" of relation \"%s\" violates not-null constraint", c.Name, t.Name)
			err.Column = c.Name
			return g.about(f, err)
		}
	}

	for _, c := range g.checks {
		v, err := c.e.eval(f)
		if old != nil && errors.Is(err, pgtypes.ErrOpaqueInput) && !readsColumn(g.rel, c.e, g.rel.changed(old, f.row)) {
			continue // The stored row has text that a cast rejects (see pgtypes.Style.Verbatim).
		}
		if err == nil && !v.IsNull() && !v.Bool() {
			violation := sqlstate.Errorf(sqlstate.CheckViolation,
				"new row for relation \"%s\" violates check constraint \"%s\"", t.Name, c.name)
			violation.Constraint = c.name
			err = g.about(f, violation)
		}

		if err != nil && !f.omits(Part{Kind: PartCheck, OID: t.OID}, c.e, err) {
			return err
		}
	}

	return nil
}

// about adds the failing row and the table's name to an error, as PostgreSQL does.
func (g *guard) about(f *frame, err *sqlstate.Error) error {
	if row := describeRow(f, g.rel); row != "" {
		err = err.WithDetail("Failing row contains %s.", row)
	}
	return g.of(f.Session, err)
}

func (g *guard) of(s Session, err *sqlstate.Error) error {
	err.Table = g.rel.t.Name
	if schema, ok := s.Database().SchemaByOID(g.rel.t.Schema); ok {
		err.Schema = schema.Name
	}
	return err
}

// longestShown is the maximum number of bytes of a value that describeRow shows.
const longestShown = 64

// describeRow returns the columns of a row that the user may read, "" if there are none
// (ExecBuildSlotValueDescription).
func describeRow(f *frame, rel *heapRelation) string {
	var names, values []string
	all := f.Allow(rel.t.OID, acl.Select) == nil
	access := engine.Access{Catalog: f.Catalog(), Database: f.Database()}
	user := function.CurrentRole(f.execution)
	for i, c := range rel.columns {
		column := rel.t.ColumnAt(c.Attnum)
		if !all && (column.ACL == nil || access.Has(user, acl.Column, rel.t.Owner, column.ACL, acl.Select) == 0) {
			continue
		}
		names = append(names, c.Name)
		values = append(values, shown(f.Style(), c.Type, f.row[i]))
	}

	switch {
	case len(names) == 0:
		return ""
	case all:
		return "(" + strings.Join(values, ", ") + ")"
	}

	return "(" + strings.Join(names, ", ") + ") = (" + strings.Join(values, ", ") + ")"
}

func shown(style *pgtypes.Style, t pgtypes.OID, v value) string {
	if v.IsNull() {
		return "null"
	}

	text := style.Describe(t, v)
	if len(text) <= longestShown {
		return text
	}

	end := longestShown
	for end > 0 && text[end]&0xc0 == 0x80 { // Do not split a UTF-8 character.
		end--
	}

	return text[:end] + "..."
}

// describe returns the columns of an index and the key's values, as "(a, b)=(1, 2)". Names are quoted as in SQL.
func (k rowKey) describe(f *frame) string {
	var names, values []string
	for i, v := range k.values {
		if at := k.rel.place(k.index.Columns[i].Number); at >= 0 {
			names = append(names, parser.QuoteIdent(k.rel.columns[at].Name))
		} else {
			text := k.index.Columns[i].Expression
			if text[0] == '(' { // The outer parentheses belong to the index definition.
				text = text[1 : len(text)-1]
			}
			names = append(names, namespace.NameObjects(f.Session, text))
		}

		if v.IsNull() {
			values = append(values, "null")
		} else {
			values = append(values, sqlstate.Clip(f.Style().Describe(k.types[i], v)))
		}
	}

	return "(" + strings.Join(names, ", ") + ")=(" + strings.Join(values, ", ") + ")"
}

package query

import (
	"slices"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/spi"
)

// This file analyzes SQL-standard function bodies (RETURN and BEGIN ATOMIC). Their names are bound when the function
// is created, in the same way as the names in a view. The statements are analyzed in a viewSession whose view has no
// owner, so the current user needs the privileges.

// FunctionParameters is implemented by the spi.Variables of a function in the language SQL.
type FunctionParameters interface {
	// Function returns the function that the parameters belong to.
	Function() *engine.Function
}

// bodySession returns the session in which to analyze one statement of a SQL-standard body.
func bodySession(s Session, f *engine.Function, stmt parser.Statement, bound *namespace.Bindings) *viewSession {
	// viewSession.stmt is only searched for syntax here, and a WITH item can hold any kind of statement.
	root := &parser.SelectStmt{With: &parser.WithClause{CTEs: []parser.CommonTableExpr{{Query: stmt}}}}
	return &viewSession{
		Session:  s,
		t:        &engine.Table{Name: f.Name, View: f.Standard},
		stmt:     root,
		bound:    bound,
		function: f,
	}
}

// analyzeBound is AnalyzeWith for a statement of a SQL-standard body.
func (a *analyzer) analyzeBound(stmt parser.Statement, f *engine.Function) (*Plan, error) {
	if !a.s.Database().HasAll(f.Standard) {
		return nil, sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState,
			"%s \"%s\" depends on an object that has been dropped or changed", f.Noun(), f.Name).
			WithHint("Drop the %s and create it again.", f.Noun())
	}

	a.s = bodySession(a.s, f, stmt, namespace.NewBindings(f.Standard))
	plan, err := a.statementPlan(stmt)
	if err != nil {
		return nil, sqlstate.CopyAt(err, 0)
	}

	return plan, nil
}

// unbound returns the session without the bindings of a function body.
func (a *analyzer) unbound() Session {
	if v := a.viewing(); v != nil && v.function != nil {
		return v.Session
	}
	return a.s
}

// definingBody reports whether the statement belongs to a function that is being created. The unique index for
// ON CONFLICT need not exist yet, because a dump creates indexes after functions.
func (a *analyzer) definingBody() bool {
	v := a.viewing()
	return v != nil && v.bound.Recording
}

// DefineBody analyzes the statements of a new SQL-standard body. It records the resolved names and the dependencies
// in f.Standard.
func DefineBody(s Session, f *engine.Function, body []parser.RawStmt) error {
	bound := namespace.NewBindings(f.Standard)
	bound.Recording = true
	bound.Add(engine.Binding{Kind: engine.BindOwnName, Value: f.Name})

	for _, raw := range body {
		if err := bodySession(s, f, raw.Stmt, bound).check(raw.Stmt); err != nil {
			return err
		}
		if err := bodySession(s, f, raw.Stmt, bound).recordUses(raw); err != nil {
			return err
		}
	}

	return nil
}

// bodyAnalyzer returns an analyzer in which the slot of parameter $n is n-1. The caller must close its memory.
func (v *viewSession) bodyAnalyzer() *analyzer {
	a := newAnalyzer(v, nil)
	a.variables = declaredParameters{v}
	a.params = &params{}
	return a
}

// check analyzes a statement as its execution will, but without planning it.
func (v *viewSession) check(stmt parser.Statement) (err error) {
	a := v.bodyAnalyzer()
	defer a.memory.Close()

	if sel, ok := stmt.(*parser.SelectStmt); ok {
		_, err = a.query(sel, nil)
	} else {
		_, err = a.modify(stmt, nil)
	}

	return err
}

// recordUses records the dependencies of a statement. It deparses the statement, which also proves that it can be
// dumped.
func (v *viewSession) recordUses(raw parser.RawStmt) error {
	w := newViewWriter(v, false, 0)
	reads, err := w.bodyStatement(raw)
	if err != nil {
		return err
	}
	if w.regrole { // Nothing would prevent the role from being dropped.
		return sqlstate.New(sqlstate.FeatureNotSupported, "constant of the type regrole cannot be used here")
	}

	for _, r := range reads {
		// A data-modifying WITH item also reads the relations below an updatable view.
		if r.when == nil && r.use != nil && v.relationBinding(r.relation) != nil {
			v.dependOn(r)
		}
	}

	return nil
}

// relationBinding returns a binding of a relation, or nil if the text does not name the relation.
func (v *viewSession) relationBinding(oid engine.OID) *engine.Binding {
	list := v.t.View.Bindings
	i := slices.IndexFunc(list, func(x engine.Binding) bool { return x.Kind == engine.BindRelation && x.OID == oid })
	if i >= 0 {
		return &list[i]
	}
	return nil
}

// declaredParameters implements spi.Variables for a body that is not going to run.
type declaredParameters struct{ v *viewSession }

// Conflict implements spi.Variables.
func (declaredParameters) Conflict() spi.Conflict { return spi.UseColumn }

// Named implements spi.Variables. It finds nothing, because scope.bodyParameter converts names to numbers.
func (declaredParameters) Named([]string) (spi.Variable, bool, error) {
	return spi.Variable{}, false, nil
}

// Numbered implements spi.Variables.
func (p declaredParameters) Numbered(n int) (spi.Variable, bool) {
	types := p.v.function.InputTypes()
	if n < 1 || n > len(types) {
		return spi.Variable{}, false
	}
	typ, err := declaredType(p.v.Session, pgtypes.OID(types[n-1]))
	return spi.Variable{Slot: n - 1, Type: typ}, err == nil
}

func inputNames(f *engine.Function) (names []string) {
	for i := range f.Params {
		if f.Params[i].IsInput() {
			names = append(names, f.Params[i].Name)
		}
	}
	return names
}

// bodyParameter resolves [function.]parameter[.field], with the names that the function and the field had when the
// function was created. It returns nil if the reference is not a parameter.
func (s *scope) bodyParameter(v *viewSession, c *parser.ColumnRef) expr {
	inputs := inputNames(v.function)
	names := c.Fields
	own := engine.Binding{Kind: engine.BindOwnName}
	if v.bound.Find(&own) && len(names) > 1 && names[0] == own.Value && slices.Contains(inputs, names[1]) {
		names = names[1:]
	}

	i := slices.Index(inputs, names[0])
	if i < 0 || len(names) > 2 {
		return nil
	}

	var x parser.Expr = &parser.ParamRef{Number: i + 1, Pos: c.Pos}
	if len(names) == 2 {
		x = &parser.Indirection{Arg: x, Path: []parser.IndirectionStep{{Field: names[1]}}, Pos: c.Pos}
	}

	e, err := s.expr(x)
	if err != nil || (c.Star && !isRow(e.typ())) {
		return nil
	}

	return e
}

// currentTarget returns the target of an assignment with the name that its column has now. table is the table or view
// that the statement names.
func (a *analyzer) currentTarget(table *engine.Table, t *parser.AssignTarget) *parser.AssignTarget {
	v := a.viewing()
	if v == nil {
		return t
	}

	renamed := *t
	if x := v.relationBinding(table.OID); x != nil {
		if i := slices.Index(x.Columns, t.Name); i >= 0 {
			renamed.Name = table.Columns[i].Name
		}
	}

	return &renamed
}

// asTarget gives r, a row of the statement's target table, the column names that the statement uses for that table.
func (s *scope) asTarget(n *parser.RangeVar, r *namespaceItem) error {
	err := s.asView(r)
	if err == nil {
		s.asBound(n, r)
	}
	return err
}

// useIndexNames makes INSERT's table visible with the column names that its indexes use.
func (s *scope) useIndexNames() {
	switch item := *s.names[0]; {
	case s.through != nil:
		s.names = []*namespaceItem{s.through.table}
	case item.current != nil:
		item.columns = item.current
		s.names = []*namespaceItem{&item}
	}
}

// namedConstraint returns the constraint that ON CONFLICT ON CONSTRAINT names, or nil if there is none.
func (a *analyzer) namedConstraint(t *engine.Table, name string) *engine.Constraint {
	v := a.viewing()
	if v == nil {
		return t.Constraint(name)
	}

	x := engine.Binding{Kind: engine.BindConstraint, Written: namespace.Written(itoa(int(t.OID)), name)}
	if v.bound.Find(&x) {
		return t.ConstraintByOID(x.OID)
	}

	c := t.Constraint(name)
	if c != nil {
		x.OID = c.OID
		v.bound.Add(x)
		v.bound.Use(engine.ConstraintRef(t.OID, c.OID), 0)
	}

	return c
}

package query

import (
	"strings"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/spi"
)

// This file analyzes the statements in the body of a user-defined function. A reference to a variable becomes a
// parameter of the plan, so the planner treats it like $n in a prepared statement.

// AnalyzeWith analyzes a SELECT, INSERT, UPDATE, DELETE, MERGE or CALL that can refer to variables. vars may be nil.
// The arguments of the plan are the values of the variables, indexed by their slots.
func AnalyzeWith(stmt parser.Statement, s Session, vars spi.Variables) (*Plan, error) {
	a := newAnalyzer(s, nil)
	defer a.memory.Close()

	if vars != nil {
		a.variables = vars
		a.params = &params{}
	}
	if p, ok := vars.(FunctionParameters); ok && p.Function().Standard != nil {
		return a.analyzeBound(stmt, p.Function())
	}

	return a.statementPlan(stmt)
}

func (a *analyzer) statementPlan(stmt parser.Statement) (*Plan, error) {
	switch stmt := stmt.(type) {
	case *parser.SelectStmt:
		return a.selectPlan(stmt)
	case *parser.CallStmt:
		return a.callPlan(stmt)
	}

	return a.changePlan(stmt)
}

// seesVariables reports whether the text that is being analyzed belongs to the function, and not to a view or a
// stored expression that its statement uses.
func (a *analyzer) seesVariables() bool {
	if a.variables == nil || a.stored {
		return false
	}

	switch s := a.s.(type) {
	case *viewSession:
		return s.function != nil
	case catalogSession:
		return false
	}

	return true
}

// variable returns the parameter that holds a variable's value.
func (a *analyzer) variable(v spi.Variable, at parser.Pos) expr {
	typ := valueType(v.Type)
	if typ == pgtypes.Unknown {
		typ = pgtypes.Text
	}

	for len(a.params.types) <= v.Slot {
		a.params.types = append(a.params.types, pgtypes.Text) // The plan never reads a slot that it skips.
	}

	a.params.types[v.Slot] = typ
	if a.viewing() != nil && pgtypes.IsTableRow(typ) {
		v.Type.Fields = nil // The names of the fields are bound (see originalFields).
	}

	return &paramExpr{
		t:     typ,
		mod:   v.Type.Typmod,
		at:    at,
		dom:   v.Type.Domain,
		n:     v.Slot,
		shape: shapeOf(v.Type.Fields),
	}
}

// numberedVariable analyzes $n in the body of a function.
func (a *analyzer) numberedVariable(n *parser.ParamRef) (expr, error) {
	v, ok := a.variables.Numbered(n.Number)
	if !ok {
		return nil, sqlstate.Errorf(sqlstate.UndefinedParameter, "there is no parameter $%d", n.Number).At(int(n.Pos))
	}
	return a.variable(v, n.Pos), nil
}

// columnOrVariable analyzes a name, or name.* inside an expression.
func (s *scope) columnOrVariable(c *parser.ColumnRef) (expr, error) {
	var column expr
	variable, err := s.unlessVariable(c, func() (err error) {
		if c.Star {
			column, err = s.starRow(c)
		} else {
			column, err = s.column(c)
		}
		return err
	})
	if variable != nil {
		return variable, nil
	}

	return column, err
}

// starOrVariable expands * or name.* in a list.
func (s *scope) starOrVariable(c *parser.ColumnRef, out *targetList) error {
	variable, err := s.unlessVariable(c, func() error { return s.star(c, out) })
	if variable == nil {
		return err
	}
	return s.spreadFields(variable, 0, c.Pos, out)
}

// unlessVariable calls asColumn to resolve a reference as a column or a relation. If the reference means a variable
// instead, it returns that variable.
func (s *scope) unlessVariable(c *parser.ColumnRef, asColumn func() error) (expr, error) {
	if !s.a.seesVariables() || len(c.Fields) == 0 {
		return nil, asColumn()
	}

	rule := s.a.variables.Conflict()
	if rule == spi.UseVariable {
		if e, _ := s.namedVariable(c); e != nil {
			return e, nil
		}
	}

	columnErr := asColumn()
	if columnErr == nil && rule != spi.Ambiguous {
		return nil, nil
	}

	code := sqlstate.CodeOf(columnErr)
	if columnErr != nil && code != sqlstate.UndefinedColumn && code != sqlstate.UndefinedTable {
		return nil, columnErr
	}

	e, err := s.namedVariable(c)
	switch {
	case e != nil && columnErr == nil:
		name := strings.Join(c.Fields, ".")
		if c.Star {
			name += ".*"
		}
		return nil, sqlstate.Errorf(sqlstate.AmbiguousColumn, `column reference "%s" is ambiguous`, name).
			WithDetail("It could refer to either a PL/pgSQL variable or a table column.").At(int(c.Pos))
	case e != nil:
		return e, nil
	case err != nil && columnErr != nil:
		return nil, err
	}

	return nil, columnErr
}

// namedVariable returns the variable that a reference names, or nil if there is none.
func (s *scope) namedVariable(c *parser.ColumnRef) (expr, error) {
	if body := s.a.viewing(); body != nil {
		return s.bodyParameter(body, c), nil
	}

	v, found, err := s.a.variables.Named(c.Fields)
	if !found || err != nil || (c.Star && !isRow(v.Type.OID)) {
		return nil, err
	}

	return s.a.variable(v, c.Pos), nil
}

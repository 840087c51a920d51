package query

import (
	"fmt"
	"strings"
	"sync"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/builtin"
	"seqd/server/sql/function"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

// sqlFunction is the body of a built-in function that PostgreSQL implements in SQL, analyzed for one list of argument
// types.
type sqlFunction struct {
	q     *query
	cells int
	// convert converts the body's result, which it reads from cell, to the function's result type.
	convert expr
	cell    *cellExpr
}

// sqlFunctions are the bodies analyzed so far. Their names are resolved in pg_catalog, so
// they depend only on the argument types, on the database's LC_CTYPE, and on inStoredCode.
var sqlFunctions sync.Map // string → *sqlFunction

// sqlBody sets the implementation for a call of a built-in function that is written in SQL.
func (a *analyzer) sqlBody(c *callExpr) error {
	inputs := typesOf(c.args)
	key := fmt.Sprint(c.Fn.OID, c.t, inputs, a.s.Database().UnicodeCase(), a.inStoredCode())
	known, ok := sqlFunctions.Load(key)
	if !ok {
		fn, err := a.compile(c, inputs)
		if err != nil {
			return err
		}
		known, _ = sqlFunctions.LoadOrStore(key, fn)
	}

	fn := known.(*sqlFunction)
	c.impl = &function.Implementation{Func: fn.call, Set: fn.open, AnySize: true}
	return nil
}

// compile analyzes a function body, which can refer to its parameters by number or by name.
func (a *analyzer) compile(c *callExpr, inputs []pgtypes.OID) (*sqlFunction, error) {
	stmt, err := parseBody(c.Fn)
	if err != nil {
		return nil, err
	}

	s := a.s
	if _, ok := s.(catalogSession); !ok {
		s = catalogSession{s}
	}

	in := &analyzer{s: s, lax: true, params: &params{types: inputs}, argNames: c.Fn.ArgNames, caller: a}
	fn := &sqlFunction{}
	if fn.q, err = in.query(stmt, nil); err != nil {
		return nil, err
	}

	if len(fn.q.cols) == 1 && fn.q.cols[0].Type != c.t && len(c.Out) < 2 {
		fn.cell = &cellExpr{t: fn.q.cols[0].Type, mod: -1, slot: in.newCell()}
		if fn.convert, err = in.coerceTo(fn.cell, c.t, -1, coerceAssignment, 0); err != nil {
			return nil, err
		}
	}

	f := constFolder{a: in}
	f.query(fn.q)
	if f.err == nil {
		(&planner{s: s}).query(fn.q)
	}

	fn.cells = in.cells
	return fn, f.err
}

// parseBody reads a body: RETURN with an expression, BEGIN ATOMIC with a query, or
// a query alone.
func parseBody(fn *builtin.Function) (*parser.SelectStmt, error) {
	body := strings.TrimSpace(fn.Body)
	if e, ok := strings.CutPrefix(body, "RETURN "); ok {
		body = "SELECT " + e
	} else if q, ok := strings.CutPrefix(body, "BEGIN ATOMIC"); ok {
		body = strings.TrimSuffix(q, "END")
	}

	res, err := parser.Parse(body)
	if err != nil {
		return nil, err
	}

	if len(res.Stmts) == 1 {
		if stmt, ok := res.Stmts[0].Stmt.(*parser.SelectStmt); ok {
			return stmt, nil
		}
	}

	return nil, sqlstate.Errorf(sqlstate.InternalError, "body of %s is not a single query", fn.Name)
}

// start runs the body for a call's arguments, as part of the execution that calls it.
func (fn *sqlFunction) start(s function.Session, args []value) (*frame, rowIterator, error) {
	caller := s.(*execution)
	r := &execution{
		Session:   caller.Session,
		args:      append([]value(nil), args...),
		cells:     make([]value, fn.cells),
		memory:    caller.memory,
		timeSlice: caller.timeSlice,
	}
	it, err := fn.q.open(r, nil, nil)
	return &frame{execution: r}, it, err
}

// call runs the body and returns the column of its first row, or NULL if there is no row.
func (fn *sqlFunction) call(s function.Session, _ *function.Call, args []value) (value, error) {
	in, it, err := fn.start(s, args)
	if err != nil {
		return value{}, err
	}
	defer it.close()

	row, err := it.next()
	if row == nil || err != nil {
		return value{}, err
	}

	return fn.result(in, row)
}

func (fn *sqlFunction) result(in *frame, row []value) (value, error) {
	if fn.convert == nil {
		return row[0], nil
	}
	in.setCell(fn.cell.slot, row[0])
	return fn.convert.eval(in)
}

// open yields a set-returning function's results: a row value if it has several columns.
func (fn *sqlFunction) open(s function.Session, c *function.Call, args []value) (function.Set, error) {
	in, it, err := fn.start(s, args)
	if err != nil {
		return nil, err
	}

	return func() (value, bool, error) {
		row, err := it.next()
		if row == nil || err != nil {
			it.close()
			return value{}, false, err
		}
		if len(c.Out) < 2 {
			v, err := fn.result(in, row)
			return v, err == nil, err
		}

		return function.RecordOf(c.Out, row), true, nil
	}, nil
}

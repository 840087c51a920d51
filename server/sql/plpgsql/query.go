package plpgsql

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/spi"
)

// form is the role of a piece of SQL in a function.
type form byte

const (
	asStatement form = iota
	asExpression
	asAssignment // the expression of an assignment
)

// query is an SQL statement or expression in a function's body.
type query struct {
	form    form
	simple  bool   // see isSimple
	text    string // the statement or expression
	shown   string // the text in messages; for an assignment, it also has the target
	visible visible
	plan    *plan // nil until the query first runs
}

func (q *query) prefix() string {
	if q.form == asStatement {
		return ""
	}
	return "SELECT "
}

func (q *query) sql() string { return q.prefix() + q.text }

// context returns the query's line in the CONTEXT of a message.
func (q *query) context() string {
	return [...]string{"SQL statement", "SQL expression", "PL/pgSQL assignment"}[q.form] +
		` "` + sqlstate.Clip(q.shown) + `"`
}

// discard drops the query's plan.
func (q *query) discard() {
	if q.plan != nil {
		q.plan.release()
		q.plan = nil
	}
}

// plan is a prepared query, with the variables that its analysis has resolved. It implements spi.Variables.
type plan struct {
	query     *query
	statement spi.Statement
	slots     []slot
	conflict  spi.Conflict
	frame     *frame // the frame in which names are resolved; it is set only while the statement starts
	users     int    // the query, if this is its current plan, and each open result
}

// slot is a variable or field that a plan reads.
type slot struct {
	reference
	typ spi.Type // the type with which the plan was analyzed
}

func (p *plan) release() {
	p.users--
	if p.users == 0 {
		p.statement.Close()
	}
}

// Named implements spi.Variables.
func (p *plan) Named(names []string) (spi.Variable, bool, error) {
	r := p.query.visible.lookup(names)
	if r.variable == nil {
		return spi.Variable{}, false, nil
	}

	current, err := p.frame.read(r)
	if err != nil {
		return spi.Variable{}, false, err
	}

	i := slices.IndexFunc(p.slots, func(s slot) bool { return s.reference == r })
	if i < 0 {
		i = len(p.slots)
		p.slots = append(p.slots, slot{r, *current.typ})
	}

	return spi.Variable{Slot: i, Type: p.slots[i].typ}, true, nil
}

// Numbered implements spi.Variables.
func (p *plan) Numbered(n int) (spi.Variable, bool) {
	v, found, _ := p.Named([]string{"$" + strconv.Itoa(n)}) // Only a reference to a field can fail.
	return v, found
}

// Conflict implements spi.Variables.
func (p *plan) Conflict() spi.Conflict { return p.conflict }

// fits reports whether the plan's variables still have the types with which it was analyzed.
func (p *plan) fits(f *frame) bool {
	for i := range p.slots {
		if current, err := f.read(p.slots[i].reference); err != nil || !current.typ.Equal(&p.slots[i].typ) {
			return false
		}
	}
	return true
}

// arguments returns the current values of the plan's slots.
func (p *plan) arguments(f *frame) ([]pgtypes.Value, error) {
	values := make([]pgtypes.Value, len(p.slots))
	for i := range p.slots {
		current, err := f.read(p.slots[i].reference)
		if err != nil {
			return nil, err
		}
		values[i] = current.value
	}

	return values, nil
}

// rows is the result of a query that has been started.
type rows struct {
	spi.Result
	frame *frame
	query *query
	plan  *plan
	using []typed // arguments of EXECUTE
}

// open starts a query of the function's body.
func (f *frame) open(q *query) (rows, error) {
	f.running = q
	if q.plan != nil && !q.plan.fits(f) {
		q.discard()
	}

	if q.plan == nil {
		p := &plan{query: q, conflict: f.program.conflict, users: 1}
		var err error
		if p.statement, err = f.s.Prepare(q.sql(), p); err != nil {
			return rows{}, f.failed(q, err)
		}
		q.plan = p
	}

	p := q.plan
	outer := p.frame
	p.frame = f
	p.users++
	result, err := p.statement.Run(func() ([]pgtypes.Value, error) { return p.arguments(f) }, f.readOnly())
	p.frame = outer

	if err != nil {
		p.release()
		return rows{}, f.failed(q, err)
	}

	f.running = nil
	return rows{Result: result, frame: f, query: q, plan: p}, nil
}

// readOnly reports whether the function may only read.
func (f *frame) readOnly() bool { return f.program.function.Volatility != 'v' }

// failed converts an error of a query. If the error has a position, the query becomes its internal query instead of
// a line of its context.
func (f *frame) failed(q *query, err error) error {
	switch {
	case errors.Is(err, spi.ErrTransaction) && q.visible.scope == nil:
		err = sqlstate.New(sqlstate.FeatureNotSupported, "EXECUTE of transaction commands is not implemented")
	case errors.Is(err, spi.ErrTransaction):
		err = sqlstate.New(sqlstate.FeatureNotSupported, "unsupported transaction command in PL/pgSQL")
	case errors.Is(err, spi.ErrCopy):
		err = sqlstate.New(sqlstate.FeatureNotSupported, "cannot COPY to/from client in PL/pgSQL")
	case sqlstate.From(err).Position > 0:
		target := utf8.RuneCountInString(strings.TrimSuffix(q.shown, q.text))
		err = spi.InQuery(err, q.shown, len(q.prefix())-target)
	default:
		return err
	}

	f.running = nil
	return err
}

// next returns the next row, or nil after the last one. The slice is reused by the next call.
func (r *rows) next() ([]pgtypes.Value, error) {
	if !r.query.simple {
		r.frame.running = r.query
	}

	row, err := r.Next()
	if err == nil {
		r.frame.running = nil
	}

	return row, err
}

// drain reads the remaining rows.
func (r *rows) drain() error {
	for {
		if row, err := r.next(); row == nil || err != nil {
			return err
		}
	}
}

func (r *rows) close() {
	r.Close()
	r.plan.release()
}

// parameters are the values of a USING clause. They implement spi.Variables.
type parameters []typed

func (parameters) Named([]string) (spi.Variable, bool, error) { return spi.Variable{}, false, nil }

func (parameters) Conflict() spi.Conflict { return spi.Ambiguous }

func (p parameters) Numbered(n int) (spi.Variable, bool) {
	if n < 1 || n > len(p) {
		return spi.Variable{}, false
	}
	return spi.Variable{Slot: n - 1, Type: *p[n-1].typ}, true
}

// start starts a command.
func (f *frame) start(c *command) (rows, error) {
	if !c.dynamic {
		return f.open(c.query)
	}

	text, isNull, err := f.evalText(c.query)
	if err != nil {
		return rows{}, err
	}
	if isNull {
		return rows{}, sqlstate.New(sqlstate.NullValueNotAllowed, "query string argument of EXECUTE is null")
	}

	using := make(parameters, len(c.using))
	values := make([]pgtypes.Value, len(c.using))
	for i, q := range c.using {
		if using[i], err = f.eval(q); err != nil {
			return rows{}, err
		}
		values[i] = using[i].value
	}

	q := &query{text: text, shown: text}
	p := &plan{users: 1}
	f.running = q
	if p.statement, err = f.s.Prepare(text, using); err != nil {
		return rows{}, f.failed(q, err)
	}

	result, err := p.statement.Run(func() ([]pgtypes.Value, error) { return values, nil }, f.readOnly())
	if err != nil {
		p.release()
		return rows{}, f.failed(q, err)
	}

	f.running = nil
	return rows{Result: result, frame: f, query: q, plan: p, using: using}, nil
}

// eval evaluates an expression. Like a subquery, an expression can have a FROM clause, and is NULL without a row.
func (f *frame) eval(q *query) (typed, error) {
	r, err := f.open(q)
	if err != nil {
		return typed{}, err
	}
	defer r.close()

	columns := r.Columns()
	if len(columns) != 1 {
		if q.form == asAssignment {
			f.running = q
			return typed{}, sqlstate.Errorf(sqlstate.SyntaxError, "assignment source returned %d columns", len(columns))
		}
		return typed{}, spi.WithContext(sqlstate.Errorf(sqlstate.SyntaxError, "query returned %d columns",
			len(columns)), "query: "+q.shown)
	}

	result := typed{typ: &columns[0].Type}
	row, err := r.next()
	if row == nil || err != nil {
		return result, err
	}

	result.value = row[0]
	result.typ = shapeOf(result.value, result.typ)

	row, err = r.next()
	if row != nil {
		err = spi.WithContext(sqlstate.New(sqlstate.CardinalityViolation, "query returned more than one row"),
			"query: "+q.shown)
	}

	return result, err
}

// evalAs evaluates an expression and converts the value to a type.
func (f *frame) evalAs(q *query, typ *spi.Type) (pgtypes.Value, error) {
	v, err := f.eval(q)
	if err != nil {
		return pgtypes.Null(), err
	}
	return f.cast(v, typ)
}

// test evaluates a condition. NULL counts as false.
func (f *frame) test(q *query) (bool, error) {
	v, err := f.evalAs(q, &boolType)
	return err == nil && !v.IsNull() && v.Bool(), err
}

// evalText evaluates an expression and returns the output form of its value.
func (f *frame) evalText(q *query) (text string, isNull bool, err error) {
	v, err := f.eval(q)
	if err != nil || v.value.IsNull() {
		return "", true, err
	}
	text, err = f.s.Text(v.value, *v.typ)
	return text, false, err
}

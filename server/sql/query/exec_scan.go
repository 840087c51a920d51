package query

import (
	"slices"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/function"
	"seqd/server/sql/pgtypes"
)

// source is a FROM item ready to run; its rows fill slots of the frame's row.
type source interface {
	// open starts a pass over the rows.
	open(f *frame) (tableIterator, error)
	// walk visits its expressions and subqueries.
	walk(visit func(*expr), sub func(*query))
	// span calls add for each run of slots that the source fills.
	span(add func(slot, n int))
}

// tableIterator advances the frame's row. Its next method returns false at the end.
type tableIterator interface {
	next() (bool, error)
	close()
}

// valuesSource yields the rows of VALUES.
type valuesSource struct {
	rows [][]expr
	slot int
}

type valuesIterator struct {
	src *valuesSource
	f   *frame
	at  int
}

func (src *valuesSource) open(f *frame) (tableIterator, error) {
	return &valuesIterator{src: src, f: f}, nil
}

func (it *valuesIterator) next() (bool, error) {
	if it.at == len(it.src.rows) {
		return false, nil
	}

	row := it.src.rows[it.at]
	it.at++

	for i, e := range row {
		v, err := e.eval(it.f)
		if err != nil {
			return false, err
		}
		it.f.row[it.src.slot+i] = v
	}

	return true, it.f.tick()
}

func (it *valuesIterator) close() {}

func (src *valuesSource) walk(visit func(*expr), _ func(*query)) {
	for _, row := range src.rows {
		visitAll(row, visit)
	}
}

func (src *valuesSource) span(add func(slot, n int)) { add(src.slot, len(src.rows[0])) }

// subquerySource yields a subquery's rows.
type subquerySource struct {
	q     *query
	slot  int
	alias string
	there presence
	// pushed are the conditions on its columns that the planner has moved into the subquery.
	pushed []expr
	// carried is the 1-based slot at which the subquery's internal row follows its result, so that an enclosing query
	// can lock the rows of its tables. It is 0 if no such locks are needed.
	carried int
}

// presence is a 1-based slot that is true for each row of a FROM item, and NULL if an outer join found no row. It is 0
// if the query does not need this information.
type presence int

func (p presence) note(row []value) {
	if p > 0 {
		row[p-1] = pgtypes.NewBool(true)
	}
}

func (p presence) span(add func(slot, n int)) {
	if p > 0 {
		add(int(p)-1, 1)
	}
}

type subqueryIterator struct {
	src   *subquerySource
	f     *frame
	inner frame
	it    rowIterator
}

func (src *subquerySource) open(f *frame) (tableIterator, error) {
	it := &subqueryIterator{src: src, f: f, inner: frame{execution: f.execution, outer: f}}
	var err error
	if it.it, err = src.q.openIn(&it.inner, nil); err != nil {
		return nil, err
	}
	return it, nil
}

func (it *subqueryIterator) next() (bool, error) {
	row, err := it.it.next()
	if row == nil || err != nil {
		return false, err
	}

	copy(it.f.row[it.src.slot:], row[:len(it.src.q.cols)])
	it.src.there.note(it.f.row)
	if it.src.carried > 0 {
		copy(it.f.row[it.src.carried-1:], it.inner.row)
	}

	return true, nil
}

func (it *subqueryIterator) close() { it.it.close() }

func (src *subquerySource) walk(_ func(*expr), sub func(*query)) { sub(src.q) }

func (src *subquerySource) span(add func(slot, n int)) {
	add(src.slot, len(src.q.cols))
	src.there.span(add)
	if src.carried > 0 {
		add(src.carried-1, src.q.slots)
	}
}

// fromFunction is one function of a functionSource.
type fromFunction struct {
	e     expr
	call  *callExpr // nil if e is not a call
	set   bool
	out   []rowField // its columns if it returns a row
	slot  int
	reuse *reuse // nil unless the results can outlast a pass
}

func (fn *fromFunction) width() int { return max(1, len(fn.out)) }

// outName returns the name of the function's one OUT parameter, "" if it has none or several.
func (fn *fromFunction) outName() string {
	if fn.call == nil || len(fn.call.Fn.Out) != 1 {
		return ""
	}
	return fn.call.Fn.Out[0].Name
}

// functionSource yields the rows of functions in FROM, side by side.
type functionSource struct {
	funcs       []fromFunction
	ordinality  bool
	ordSlot     int
	name, alias string
	there       presence
}

type functionIterator struct {
	src  *functionSource
	f    *frame
	sets []function.Set // nil for a function that has no more rows
	row  int64
}

func (src *functionSource) open(f *frame) (tableIterator, error) {
	it := &functionIterator{src: src, f: f, sets: make([]function.Set, len(src.funcs))}
	for i := range src.funcs {
		set, err := src.funcs[i].open(f)
		if err != nil {
			return nil, err
		}
		it.sets[i] = set
	}

	return it, nil
}

func once(f *frame, e expr) function.Set {
	done := false
	return func() (value, bool, error) {
		if done {
			return value{}, false, nil
		}
		done = true
		v, err := e.eval(f)
		return v, err == nil, err
	}
}

// openSet evaluates the arguments and starts the set; a strict function with a
// NULL argument yields nothing.
func openSet(f *frame, c *callExpr) (function.Set, error) {
	args := make([]value, len(c.args))
	for i, a := range c.args {
		v, err := a.eval(f)
		if err != nil {
			return nil, err
		}
		if v.IsNull() && c.Fn.Strict {
			return func() (value, bool, error) { return value{}, false, nil }, nil
		}
		args[i] = v
	}

	return c.open(f, args)
}

func (it *functionIterator) next() (bool, error) {
	any := false
	for i := range it.sets {
		fn := &it.src.funcs[i]
		var v value
		if it.sets[i] != nil {
			got, ok, err := it.sets[i]()
			if err != nil {
				return false, err
			}

			if ok {
				any = true
				v = got
			} else {
				it.sets[i] = nil
			}
		}

		if len(fn.out) == 0 {
			it.f.row[fn.slot] = v
			continue
		}

		for k := range fn.out {
			var err error
			if it.f.row[fn.slot+k], err = fieldOf(v, k, fn.out[k].typ); err != nil {
				return false, err
			}
		}
	}

	if !any {
		return false, nil
	}

	it.row++
	it.src.there.note(it.f.row)
	if it.src.ordinality {
		it.f.row[it.src.ordSlot] = pgtypes.NewInt(it.row)
	}

	return true, it.f.tick()
}

func (it *functionIterator) close() {}

func (src *functionSource) walk(visit func(*expr), _ func(*query)) {
	for i := range src.funcs {
		visit(&src.funcs[i].e)
		if c, ok := src.funcs[i].e.(*callExpr); ok {
			src.funcs[i].call = c
		}
	}
}

func (src *functionSource) span(add func(slot, n int)) {
	for i := range src.funcs {
		add(src.funcs[i].slot, src.funcs[i].width())
	}

	src.there.span(add)
	if src.ordinality {
		add(src.ordSlot, 1)
	}
}

func returnsSet(e expr) bool { return lastSet(e) != nil }

// lastSet returns the last set-returning function in an expression. The result is a callExpr in FROM, and an srfExpr
// elsewhere.
func lastSet(e expr) (last expr) {
	switch n := e.(type) {
	case *srfExpr:
		return n
	case *windowExpr: // A set in the window definition is expanded before the window function runs.
		return nil
	case *callExpr:
		if n.Fn.Set {
			return n
		}
	}

	visitChildren(e, func(c *expr) {
		if set := lastSet(*c); set != nil {
			last = set
		}
	})

	return last
}

// checkFromFunction rejects a function in FROM that contains a nested set-returning function.
func checkFromFunction(e expr) error {
	list := []expr{e}
	if c, ok := e.(*callExpr); ok {
		list = c.args
	}

	for _, x := range slices.Backward(list) {
		if inner := lastSet(x); inner != nil {
			return sqlstate.New(sqlstate.FeatureNotSupported,
				"set-returning functions must appear at top level of FROM").At(int(inner.pos()))
		}
	}

	return nil
}

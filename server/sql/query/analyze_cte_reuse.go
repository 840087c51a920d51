package query

import (
	"seqd/server/sql/function"
)

// A correlated subquery runs again for each outer row. PostgreSQL keeps the rows of its WITH items and of the functions
// in its FROM, unless they depend on that row (ExecReScanCteScan, ExecReScanFunctionScan). The difference is visible
// only if they are volatile, so seqd keeps only those. Their rows are stored in the frame of an enclosing query.

// reuse says where the rows of a WITH item or of a function in FROM are stored. Its distances are numbers of query
// levels, counted outward from the level that contains the WITH or the FROM.
type reuse struct {
	depends int // Distance to the nearest level whose current row the rows depend on, or 0 if there is none.
	holder  int // Distance to the level that stores the rows. It is less than depends, unless that is 0.
	passed  int // Number of enclosing levels whose analysis has ended.
}

// leaveLevel is called when the analysis of a level ends, with the reuse of everything in it and in its subqueries.
func leaveLevel(l *level, inside []*reuse) {
	for _, r := range inside {
		r.passed++
		if l.readsParentRow && (r.depends == 0 || r.depends > r.passed) {
			r.holder = r.passed
		}
	}
}

// dependOn records that the rows of this level depend on the current row of the query n levels out.
func (l *level) dependOn(n int) {
	for ; n > 0; n-- {
		if l.depends == 0 || n < l.depends {
			l.depends = n
		}
		l = l.parent
	}
}

// reuseItem determines what a WITH item depends on, after its query has been analyzed at level l.
func (a *analyzer) reuseItem(item *cte, l *level) {
	if l.depends > 0 {
		item.reuse.depends = max(l.depends-1, 1)
	}
	if item.q.volatile {
		a.reusable = append(a.reusable, &item.reuse)
	}
}

// reuseFunction lets the rows of a volatile function in FROM be reused if its arguments read no row.
func (a *analyzer) reuseFunction(fn *fromFunction) {
	readsRow := func(e expr) bool {
		switch e := e.(type) {
		case *columnExpr, *outerAggExpr, *aggExpr, *groupingExpr:
			return true
		case *sublinkExpr:
			return e.q.outerLevels > 0
		}
		return false
	}

	if isVolatile(fn.e) && !anyExpr(fn.e, readsRow) {
		fn.reuse = &reuse{}
		a.reusable = append(a.reusable, fn.reuse)
	}
}

// stored returns the stored rows for r, and calls open if there are none yet. f is the frame of the level that contains
// the WITH or the FROM.
func (r *reuse) stored(f *frame, open func() (rowIterator, error)) (*cteState, error) {
	holder := f.up(r.holder)
	if st := holder.stored[r]; st != nil {
		return st, nil
	}

	it, err := open()
	if err != nil {
		return nil, err
	}
	if holder.stored == nil {
		holder.stored = map[*reuse]*cteState{}
	}

	holder.stored[r] = &cteState{it: it, share: f.memory.Share()}
	return holder.stored[r], nil
}

// open starts a pass over the results of the function.
func (fn *fromFunction) open(f *frame) (function.Set, error) {
	if fn.reuse == nil || fn.reuse.holder == 0 {
		return fn.run(f)
	}

	st, err := fn.reuse.stored(f, func() (rowIterator, error) {
		set, err := fn.run(f)
		return &functionRows{set: set}, err
	})

	at := 0
	return func() (value, bool, error) {
		row, err := st.row(f, at, 1)
		at++
		if row == nil {
			return value{}, false, err
		}
		return row[0], true, nil
	}, err
}

func (fn *fromFunction) run(f *frame) (function.Set, error) {
	if !fn.set {
		return once(f, fn.e), nil
	}
	return openSet(f, fn.call)
}

// functionRows adapts a function.Set to the rowIterator interface.
type functionRows struct {
	set function.Set
	row [1]value
}

func (it *functionRows) next() (_ []value, err error) {
	var ok bool
	if it.row[0], ok, err = it.set(); !ok || err != nil {
		return nil, err
	}
	return it.row[:], nil
}

func (it *functionRows) close() {}

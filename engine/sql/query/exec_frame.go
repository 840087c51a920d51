package query

import (
	"slices"

	"seqd/engine"
	"seqd/engine/sql/budget"
	"seqd/engine/sql/pgtypes"
)

// execution is the state of one execution of a Plan. It is also the function.Session of the functions that the plan
// calls.
type execution struct {
	Session
	args []pgtypes.Value
	// stack holds function arguments while they are computed: one slice for the
	// whole execution, so that calls allocate nothing.
	stack []pgtypes.Value
	// cells are the values that cellExpr nodes read.
	cells []pgtypes.Value
	// kept are the results of subqueries that depend on nothing.
	kept map[int]*keptResult
	// hashed are the tables that subqueries search again and again.
	hashed map[*hashedSource]*hashedRows
	// sets are the long arrays that ANY and ALL search.
	sets map[*arrayOpExpr]*arraySet
	// scouts holds the state of the scans that announce sequences.
	scouts map[*callExpr]*scout
	// joins is what the joins of the execution share.
	joins joinWork
	// memory tracks the memory that all operators of the execution retain. timeSlice schedules its use of the CPU.
	memory    *budget.Account
	timeSlice *budget.TimeSlice
	// changes are the rows that the statement changes, nil if it only reads.
	changes *changes
	// user is nil until the execution calls a user-defined function.
	user *userState
	// castDepth is the number of conversions by Types, or input checks, that enclose this execution.
	castDepth int
}

// frame is one query level in execution: the row that its FROM has reached, and what grouping
// and window functions have computed for it. The frame of a window function
// is another thing: see windowSpec.
type frame struct {
	*execution
	outer   *frame
	row     []pgtypes.Value
	aggs    []pgtypes.Value
	groups  []pgtypes.Value
	windows []pgtypes.Value
	ctes    []*cteState
	working map[int][][]pgtypes.Value // of recursive WITH items: the rows of the last round
	kept    map[int]*keptResult
}

// release gives back what WITH items and subqueries of the level have kept.
func (f *frame) release() {
	for _, c := range f.ctes {
		if c != nil {
			c.share.Free()
		}
	}
	for _, k := range f.kept {
		k.share.Free()
	}
}

// up returns the frame n levels out.
func (f *frame) up(n int) *frame {
	for ; n > 0; n-- {
		f = f.outer
	}
	return f
}

// PrettyCheck implements function.Session.
func (r *execution) PrettyCheck(text string, d *engine.Domain) string {
	return prettyCheck(r.Session, text, d)
}

// PrettyText implements function.Session.
func (r *execution) PrettyText(text string, t *engine.Table) string {
	return prettyText(text, r.Session, t)
}

// tick counts a piece of work. Now and then it lets others run, and asks whether to stop.
func (r *execution) tick() error {
	if r.timeSlice.Tick() {
		r.timeSlice.Step()
		return r.Interrupted()
	}
	return nil
}

// keySize is about how many bytes a key of a hash table takes beside its text.
const keySize = 64

// keep copies a row that outlives the next one, and counts it.
func keep(share *budget.Share, row []pgtypes.Value) ([]pgtypes.Value, error) {
	if err := share.Row(row); err != nil {
		return nil, err
	}
	return slices.Clone(row), nil
}

// sortKept orders what an operator has kept, and leaves equals as they came. It ends early
// if the statement does.
func sortKept[T any](r *execution, rows []T, compare func(a, b T) int) error {
	return sortBy(r, slices.SortStableFunc[[]T], rows, compare)
}

func sortBy[T any](r *execution, sort func([]T, func(a, b T) int), rows []T, compare func(a, b T) int) error {
	var stopped error
	sort(rows, func(a, b T) int {
		if stopped == nil {
			stopped = r.tick()
		}
		if stopped != nil {
			return 0 // all are equal: there is little left to do
		}
		return compare(a, b)
	})
	return stopped
}

func (r *execution) cell(i int) pgtypes.Value { return r.cells[i] }

// setCell stores a cell's value. It returns the one before, which the caller puts back: the
// cell's expression may be running further out.
func (r *execution) setCell(i int, v pgtypes.Value) pgtypes.Value {
	old := r.cells[i]
	r.cells[i] = v
	return old
}

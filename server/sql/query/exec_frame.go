package query

import (
	"slices"

	"seqd/server/sql/budget"
	"seqd/server/sql/pgtypes"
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
	// subqueryResults caches the results of uncorrelated subqueries.
	subqueryResults map[int]*keptResult
	// hashed holds the hash tables for relations that subqueries search repeatedly.
	hashed map[*hashedSource]*hashedRows
	// sets are the long arrays that ANY and ALL search.
	sets map[*arrayOpExpr]*arraySet
	// scouts holds the state of the look-ahead scans that find the sequences for nextval calls (see scout).
	scouts map[*callExpr]*scout
	// joins is the state that all joins of the execution share.
	joins joinWork
	// memory tracks the memory that all operators of the execution retain. timeSlice schedules its use of the CPU.
	memory    *budget.Account
	timeSlice *budget.TimeSlice
	// changes is the state of the statement's modifications, or nil if the statement only reads.
	changes *changes
	// user is nil until the execution calls a user-defined function.
	user *userState
	// castDepth is the number of conversions by Types, or input checks, that enclose this execution.
	castDepth int
}

// frame holds the execution state of one query level: the current row of its FROM, and the results of grouping and
// window functions for that row. It is unrelated to a window frame (see windowSpec).
type frame struct {
	*execution
	outer           *frame
	row             []pgtypes.Value
	aggs            []pgtypes.Value
	groups          []pgtypes.Value
	windows         []pgtypes.Value
	stored          map[*reuse]*cteState      // The rows of WITH items and of functions in FROM.
	working         map[int][][]pgtypes.Value // The previous round's rows of each recursive WITH item.
	subqueryResults map[int]*keptResult
}

// release frees the memory that the level's WITH items and subqueries have retained.
func (f *frame) release() {
	for _, c := range f.stored {
		c.share.Free()
	}
	for _, k := range f.subqueryResults {
		k.share.Free()
	}
}

// up returns the nth enclosing frame.
func (f *frame) up(n int) *frame {
	for ; n > 0; n-- {
		f = f.outer
	}
	return f
}

// tick counts a unit of work. It periodically takes turns with other statements, and checks for cancellation.
func (r *execution) tick() error {
	if r.timeSlice.Tick() {
		r.timeSlice.Step()
		return r.Interrupted()
	}
	return nil
}

// keySize is the approximate overhead in bytes of a hash table key, in addition to its text.
const keySize = 64

// keep copies a row that must outlive the iterator's next call, and charges its memory to share.
func keep(share *budget.Share, row []pgtypes.Value) ([]pgtypes.Value, error) {
	if err := share.Row(row); err != nil {
		return nil, err
	}
	return slices.Clone(row), nil
}

// sortKept sorts an operator's buffered rows with a stable sort. It returns early if the statement is canceled.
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
			return 0 // Treating all rows as equal ends the sort quickly.
		}
		return compare(a, b)
	})

	return stopped
}

func (r *execution) cell(i int) pgtypes.Value { return r.cells[i] }

// setCell stores a cell's value and returns the previous value. The caller restores that value, because an enclosing
// evaluation may be using the same cell.
func (r *execution) setCell(i int, v pgtypes.Value) pgtypes.Value {
	old := r.cells[i]
	r.cells[i] = v
	return old
}

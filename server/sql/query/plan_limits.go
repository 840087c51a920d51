package query

import "seqd/server/sql/budget"

// planLimits makes planning cancelable and bounds its memory. The zero value sets no limits; it is used for the
// bodies of built-in functions.
type planLimits struct {
	memory *budget.Account
	large  bool // Whether one pass over the statement takes noticeable time.
	copied int  // Number of expression nodes that pushdown has created.
}

const (
	// largePlan is the size in bytes from which a statement counts as large.
	largePlan = 1 << 20
	// copiesMax is the number of nodes that pushdown may create for one statement. After that, conditions are checked
	// outside of subqueries, which gives the same rows.
	copiesMax = 100_000
)

// abandoned is the panic value with which the planner and the view writer stop, because their recursive functions
// return no errors.
type abandoned struct{ err error }

// catchAbandoned stores the error of an abandoned panic in *err. Call it with defer.
func catchAbandoned(err *error) {
	switch r := recover().(type) {
	case nil:
	case abandoned:
		*err = r.err
	default:
		panic(r)
	}
}

// yieldOrAbandon lets other statements run, and panics with abandoned if the statement has been canceled.
func yieldOrAbandon(s Session) {
	s.TimeSlice().Step()
	if err := s.Interrupted(); err != nil {
		panic(abandoned{err})
	}
}

// plan plans an analyzed statement. It fails if the statement is canceled or exceeds a memory limit.
func (a *analyzer) plan(q *query) (err error) {
	defer catchAbandoned(&err)

	p := &planner{s: a.s, memory: &a.memory, large: a.memory.Charged() > largePlan}
	p.query(q)
	for _, m := range a.modifications {
		p.mark(m.table, m.q)
	}

	return nil
}

// step counts a small unit of planning work. It abandons the statement if it has been canceled.
func (p *planner) step() {
	if p.memory != nil && p.s.TimeSlice().Tick() {
		yieldOrAbandon(p.s)
	}
}

// checkpoint is like step, for work that may take time in proportion to the size of the statement.
func (p *planner) checkpoint() {
	if p.large {
		yieldOrAbandon(p.s)
	} else {
		p.step()
	}
}

// take charges memory that the planner is about to use.
func (p *planner) take(bytes int) {
	if p.memory == nil {
		return
	}
	if err := p.memory.Take(bytes); err != nil {
		panic(abandoned{err})
	}
}

// copy charges expression nodes that pushdown is about to create.
func (p *planner) copy(nodes int) {
	p.copied += nodes
	p.take(nodes * nodeSize)
}

package query

import (
	"seqd/protocol/sqlstate"
	"seqd/server/sql/parser"
)

// Approximate sizes in bytes of the parts of a plan.
const (
	nodeSize  = 128 // An expression node.
	slotSize  = 512 // A column of a relation that the statement reads.
	querySize = 768 // A query without its expressions.
)

// maxFromItems is the highest number of items in one FROM clause. Name resolution and join planning take quadratic
// time in this number, and the executor recurses once for each item.
const maxFromItems = 2000

func errTooManyFromItems() error {
	return sqlstate.Errorf(sqlstate.StatementTooComplex, "a FROM clause can have at most %d items", maxFromItems).
		WithHint("Split the query, or move some of the items into subqueries.")
}

// maxDefinitionDepth limits how deeply the constraints of domains and the defaults of parameters can use one another.
// Such definitions can be circular.
const maxDefinitionDepth = 32

var errDefinitionDepth error = sqlstate.New(sqlstate.StatementTooComplex, "stack depth limit exceeded").
	WithHint("Check for a domain constraint or a parameter default that depends on itself. Such constraints and defaults can be nested at most %d levels deep.",
		maxDefinitionDepth)

// nestedDefinition analyzes the constraint of a domain or the default of a parameter.
func (a *analyzer) nestedDefinition(x parser.Expr) (e expr, err error) {
	if a.definitionDepth >= maxDefinitionDepth {
		return nil, errDefinitionDepth
	}

	a.definitionDepth++
	defer func() { a.definitionDepth-- }()

	err = a.asCatalog(func() (err error) {
		e, err = (&scope{level: &level{}, a: a}).expr(x)
		return err
	})

	return e, err
}

// grow charges memory of the plan and counts one unit of work. If the analysis takes long, grow lets other statements
// run, and returns an error if the statement has been canceled.
func (a *analyzer) grow(bytes int) error {
	if ts := a.s.TimeSlice(); ts.Tick() {
		ts.Step()
		if err := a.s.Interrupted(); err != nil {
			return err
		}
	}

	a.chargedBytes += bytes
	return a.memory.Take(bytes)
}

// growBy is grow for count parts of the same size. Each part counts as a unit of work.
func (a *analyzer) growBy(count, bytes int) error {
	for range count {
		if err := a.grow(bytes); err != nil {
			return err
		}
	}
	return nil
}

// same is sameExpr for loops over lists that the statement can make long. It can be canceled.
func (a *analyzer) same(x, y expr) (bool, error) {
	s := sameness{}
	same := s.same(x, y)
	return same, a.growBy(s.compared, 0)
}

package query

import (
	"seqd/engine"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/spi"
)

// Tables returns the user tables that the statement reads or modifies.
func (p *Plan) Tables() []engine.OID { return p.tables }

// IsExpression reports whether the plan is a SELECT of one expression that reads no table.
func (p *Plan) IsExpression() bool {
	return p.err == nil && len(p.tables) == 0 && len(p.changes) == 0 && !p.Changes() &&
		p.root.isSingle() && len(p.root.targets) == 1
}

// Evaluation is the reusable state of one execution of an expression. It implements Rows.
type Evaluation struct{ rows }

// Open starts a plan for which IsExpression is true. Unlike Plan.Open, it normally does not allocate.
func (e *Evaluation) Open(p *Plan, s Session, args []pgtypes.Value) error {
	r := &e.rows
	r.execution = execution{
		Session:   s,
		args:      p.arguments(s, args),
		timeSlice: s.TimeSlice(),
		memory:    &r.memory,
		stack:     r.stack[:0],
	}
	r.memory.Reset(s.Budget())

	if err := p.mayStart(&r.execution); err != nil {
		return err
	}
	if p.cells > 0 {
		r.execution.cells = make([]value, p.cells)
	}

	r.frame.execution = &r.execution
	r.one = oneRow{q: p.root, f: &r.frame, buf: r.first[:1]}
	r.it = &r.one
	r.width = 1
	return nil
}

// Close implements Rows. It also drops all references to values.
func (e *Evaluation) Close() {
	e.rows.Close()
	e.rows = rows{}
}

// CanAssign reports whether there is an assignment cast between two types. A row of an unknown type can be assigned
// to any row type.
func CanAssign(from, to spi.Type) bool {
	if from.OID == pgtypes.Record && to.OID == pgtypes.Record {
		return from.Table == to.Table || from.Table == engine.InvalidOID || to.Table == engine.InvalidOID
	}
	return canCoerce([]pgtypes.OID{valueType(from)}, []pgtypes.OID{valueType(to)}, coerceAssignment)
}

// Count returns the number of rows that the statement has changed.
func (r *returned) Count() int { return r.count }

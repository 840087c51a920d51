package session

import (
	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/server/session/datarow"
	"seqd/server/sql/namespace"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/query"
)

// ORMs fetch a block of IDs with SELECT nextval('s') FROM generate_series(1, n). On a follower, one request for each
// value would cost n round trips, so such a statement allocates many values at a time. It never allocates values for
// rows that the client has not asked for yet, because the session may call nextval or currval between two fetches.

// seriesBatch is the number of values that a generate_series query allocates at a time. The batch is small, so that
// its rows fit in the output buffer even just before a flush.
const seriesBatch = 512

// openSeries starts a statement that calls nextval for each row of generate_series.
func (s *Session) openSeries(p *portal, series *query.NextvalSeries) (query.Rows, error) {
	count, ok := series.Count(s.evaluator(), p.args)
	if !ok {
		return s.openPlan(p.stmt, p.args)
	}

	if series.Result == query.PlainRows {
		if oid, ok := series.Sequence(s.evaluator(), p.args); ok {
			name := series.Name(s.evaluator(), p.args)
			p.series = &seriesRows{session: s, oid: oid, name: name, count: count, left: count}
			return p.series, nil
		}
	}

	block := &seriesBlock{left: count}
	if series.Result == query.OneArray {
		block.due = count
	}

	scope := s.newScope(p.stmt.plan)
	scope.calls.series = block
	rows, err := p.stmt.plan.Open(&scope.evaluator, p.args)
	if err != nil {
		return nil, err
	}

	return &executedSeries{Rows: rows, block: block}, nil
}

// rowsOfFetch returns how many of the remaining rows a fetch reads. A limit of 0 means all rows.
func rowsOfFetch(left uint64, limit uint32) uint64 {
	if limit == 0 {
		return left
	}
	return min(left, uint64(limit))
}

// seriesRows is the result of SELECT nextval('s') FROM generate_series(…).
type seriesRows struct {
	session *Session
	oid     engine.OID
	name    string // The name of the sequence if the statement passes it as text, otherwise "".
	count   uint64 // Total number of rows.
	left    uint64 // Number of rows not yet sent.
	row     [1]pgtypes.Value
}

// allocate allocates between 1 and n values. PostgreSQL resolves a name of type text for each row, so the name can
// refer to another sequence after a fetch.
func (r *seriesRows) allocate(n uint64) (_ sequence.Block, err error) {
	if r.name != "" {
		r.oid, err = namespace.Relation(r.session.evaluator(), r.name)
		if err != nil {
			return sequence.Block{}, err
		}
	}

	return r.session.nextvalsOfQuery(r.oid, n)
}

// Next implements query.Rows.
func (r *seriesRows) Next() ([]pgtypes.Value, error) {
	if r.left == 0 {
		return nil, nil
	}

	block, err := r.allocate(1)
	if err != nil {
		return nil, err
	}

	r.left--
	r.row[0] = pgtypes.NewInt(block.First)
	return r.row[:], nil
}

// Close implements query.Rows.
func (r *seriesRows) Close() {}

// send writes up to limit rows directly to the output, and returns the number written. A limit of 0 means all rows.
// It allocates values only for the rows that it sends.
func (r *seriesRows) send(p *portal, limit uint32) (sent uint64, err error) {
	s := r.session
	slice := s.timeSlice()
	most := rowsOfFetch(r.left, limit)

	for sent < most {
		if cause := s.interrupt.Pending(); cause != nil {
			return sent, cause
		}
		if slice.Tick() {
			slice.Step()
		}

		block, err := r.allocate(min(most-sent, seriesBatch))
		if err != nil {
			return sent, s.clientError(err)
		}

		n := block.Count()
		s.conn.SetOutput(datarow.AppendInt8Rows(s.conn.Output(int(n)*datarow.Int8RowMax), block, p.formats.Binary(0)))
		if s.conn.Err() != nil {
			return sent, errClientGone()
		}

		sent += n
		r.left -= n
	}

	return sent, nil
}

// executedSeries is the result of a series that needs the executor, for example to cast the values.
type executedSeries struct {
	query.Rows
	block *seriesBlock
}

// expectFetch announces that the caller reads up to limit rows, unless one of them fails.
func (r *executedSeries) expectFetch(limit uint32) {
	r.block.due = max(r.block.due, rowsOfFetch(r.block.left, limit))
}

// seriesBlock answers the calls of nextval in an executedSeries from a block.
type seriesBlock struct {
	left uint64 // Number of calls that the statement has not made yet.
	due  uint64 // Number of those calls that it makes before it returns to the client, as far as that is known.

	oid    engine.OID     // The sequence of the block. The executor resolves a name again for each row.
	block  sequence.Block // The allocated values, starting with the next one.
	unused uint64         // Number of values in block.
}

// next returns the value for one call.
func (c *seriesBlock) next(s *Session, oid engine.OID) (_ int64, err error) {
	if c.unused == 0 || oid != c.oid {
		c.block, err = s.nextvalsOfQuery(oid, min(max(c.due, 1), seriesBatch))
		if err != nil {
			return 0, err
		}

		c.oid = oid
		c.unused = c.block.Count()
	}

	v := c.block.First
	c.block.First += c.block.Increment
	c.unused--
	c.left--
	c.due -= min(c.due, 1)
	return v, nil
}

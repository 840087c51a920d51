package doctor

import (
	"context"
	"fmt"

	"seqd/cmd/seqd/tools/pginspect"
)

// readConstraints sets the facts that checkRejected needs.
func (e *examiner) readConstraints(ctx context.Context) (err error) {
	// The searches for collisions already report the tables that cannot be read.
	if e.constraints, err = new(pginspect.Database).ReadConstraints(ctx, e.conn, e.db.Sequences); err != nil {
		return err
	}
	e.rerouted = map[uint32]bool{}
	var table uint32
	return e.conn.Each(ctx, `
SELECT tgrelid FROM pg_trigger WHERE tgtype::int & 7 = 7 /* BEFORE INSERT, FOR EACH ROW */
UNION SELECT ev_class FROM pg_rewrite WHERE ev_type = '3' /* ON INSERT */`, []any{&table}, func() { e.rerouted[table] = true })
}

// checkRejected returns a finding for each column that cannot store a value that s returns to one of the next
// nearCalls inserts.
//
// The finding is critical only if inserts certainly fail now. Otherwise a job may add the missing partition in time,
// a trigger may send the row elsewhere, or the column may belong to an old table that shares the sequence.
func checkRejected(s *pginspect.Sequence, constraints map[*pginspect.Column][]pginspect.Constraint, rerouted map[uint32]bool) (found []Finding) {
	for _, c := range s.Columns {
		if !s.Read || !c.HoldsValues() || !c.InUse() {
			continue
		}
		value, calls, by := firstRejected(*s, c, constraints[c], 1)
		if by == "" && s.Cache > 1 {
			value, calls, by = firstRejected(*s, c, constraints[c], s.Cache)
		}
		if by == "" {
			continue
		}
		f := newFinding(Rejected, Critical, s, c)
		if calls > 0 || len(s.Columns) > 1 || !c.UsesSequence() || rerouted[c.Table.OID] {
			f.advise()
		}
		when := "next"
		if calls > 0 {
			when = "after as few as " + count(calls, "more insert")
		}
		f.imminent = true
		f.Text = fmt.Sprintf("%s returns %d %s, but %s cannot store that value, because of %s: inserts into that table then fail. "+
			"Change the table so that it accepts the value, or set the sequence to unused values that the table accepts", s.SQL(), value, when, c.SQL(), by)
		found = append(found, f)
	}
	return found
}

// firstRejected follows s through nearCalls inserts, each of which uses up "stride" values. It returns the first value
// that c cannot store, the number of inserts before it, and what rejects it. The last result is "" if there is no such
// value. Overflow is left to checkExhaustion.
func firstRejected(s pginspect.Sequence, c *pginspect.Column, constraints []pginspect.Constraint, stride int64) (value int64, calls int, by string) {
	limit := s.Limit(c)
	for calls := range nearCalls {
		value, more := s.Next()
		if !more || s.Later(value, limit) {
			break
		}
		if !c.Fits(value) {
			return value, calls, "its type"
		}
		for _, k := range constraints {
			if !k.Allows(value) {
				return value, calls, k.Name
			}
		}
		skipped := min(uint64(stride), s.Left(s.Limit(nil))) - 1
		s.Last, s.Called = value+int64(skipped)*s.Increment, true
	}
	return 0, 0, ""
}

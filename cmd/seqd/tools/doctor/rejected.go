package doctor

import (
	"context"
	"fmt"

	"seqd/cmd/seqd/tools/pginspect"
	"seqd/protocol/phrase"
)

// acceptance holds the facts that decide whether the tables accept the next values. Tables are identified by OID.
type acceptance struct {
	constraints map[*pginspect.Column][]pginspect.Constraint
	// tables whose new rows may be changed or stored elsewhere, by a trigger, a rule or inheritance
	rerouted   map[uint32]bool
	unfinished map[uint32]bool // partitioned tables that have no partitions, or lack a hash partition
}

// readAcceptance sets facts.acceptance.
func (e *examiner) readAcceptance(ctx context.Context) (err error) {
	// The searches for collisions already report the tables that cannot be read.
	if e.constraints, err = new(pginspect.Database).ReadConstraints(ctx, e.conn, e.db.Sequences); err != nil {
		return err
	}

	e.rerouted = map[uint32]bool{}
	e.unfinished = map[uint32]bool{}
	var table uint32
	if err := e.conn.Each(ctx, `
SELECT tgrelid FROM pg_trigger WHERE tgtype::int & 7 = 7 /* BEFORE INSERT, FOR EACH ROW */
UNION SELECT ev_class FROM pg_rewrite WHERE ev_type = '3' /* ON INSERT */
UNION SELECT i.inhparent FROM pg_inherits i JOIN pg_class c ON c.oid = i.inhparent WHERE c.relkind = 'r'`,
		[]any{&table}, func() { e.rerouted[table] = true }); err != nil {
		return err
	}

	return e.conn.Each(ctx, `
SELECT p.partrelid FROM pg_partitioned_table p LEFT JOIN pg_inherits i ON i.inhparent = p.partrelid LEFT JOIN pg_class c ON c.oid = i.inhrelid
GROUP BY p.partrelid, p.partstrat HAVING count(c.oid) = 0 OR p.partstrat = 'h'
  AND sum(1 / substring(pg_get_expr(c.relpartbound, 0), '^FOR VALUES WITH .modulus ([0-9]+)')::numeric) < 0.999999`,
		[]any{&table}, func() { e.unfinished[table] = true })
}

// rejection describes a value that a column cannot store.
type rejection struct {
	value   int64
	inserts int    // number of inserts that succeed before it
	by      string // what rejects it; "" if no value is rejected
	full    bool   // whether a CHECK constraint ends the IDs there, as it may on purpose in a table of fixed size
}

// checkRejected returns a finding for each column that cannot store a value that s returns to one of the next
// nearCalls inserts.
//
// The finding is critical only if inserts fail now, and no design explains that. Otherwise a job may add the missing
// partition in time, a trigger may send the row elsewhere, or the table may be meant to receive no more rows. Even a
// failed insert advances the sequence, so one that is still at its start has never been asked for a default.
func checkRejected(s *pginspect.Sequence, a acceptance) (found []Finding) {
	for _, c := range s.Columns {
		if !s.Read || !c.HoldsValues() || !c.InUse() {
			continue
		}

		r := nextRejected(s, c, a.constraints[c])
		f := newFinding(Rejected, Critical, s, c)
		f.imminent = true

		switch {
		case r.by != "":
			when := "next"
			if r.inserts > 0 {
				when = "after as few as " + phrase.Count(r.inserts, "more insert")
			}
			f.Text = fmt.Sprintf("%s returns %d %s, but %s cannot store that value, because of %s: inserts into that table then fail. "+
				"Change the table so that it accepts the value, or set the sequence to unused values that the table accepts",
				s.SQL(), r.value, when, c.SQL(), r.by)
		case a.unfinished[c.Table.OID]:
			f.Text = fmt.Sprintf("%s fills %s, but partitions of that table are missing: inserts fail until you create them",
				s.SQL(), c.SQL())
		default:
			continue
		}

		failsNow := r.by != "" && r.inserts == 0 && !a.rerouted[c.Table.OID]
		mayBeClosed := r.full || len(s.Columns) > 1

		inUse := c.UsesSequence() && (s.Generated || s.Last != s.Start)
		if !failsNow || mayBeClosed || !inUse {
			f.advise()
		}
		if !inUse && r.by != "" {
			f.Text += ". No change is needed if the inserts supply their own IDs"
		}

		found = append(found, f)
	}

	return found
}

// nextRejected returns the first value that c cannot store, whether the next inserts come from one session
// or from many.
func nextRejected(s *pginspect.Sequence, c *pginspect.Column, constraints []pginspect.Constraint) rejection {
	r := firstRejected(*s, c, constraints, 1)
	if r.by == "" && s.Cache > 1 {
		return firstRejected(*s, c, constraints, s.Cache)
	}
	return r
}

// firstRejected follows s through nearCalls inserts, each of which uses up "stride" values, and returns the first value
// that c cannot store. Overflow is left to checkExhaustion.
func firstRejected(
	s pginspect.Sequence, c *pginspect.Column, constraints []pginspect.Constraint, stride int64,
) rejection {
	limit := s.Limit(c)
	for inserts := range nearCalls {
		value, more := s.Next()
		if !more || s.Later(value, limit) {
			break
		}
		if !c.Fits(value) {
			return rejection{value: value, inserts: inserts, by: "its type"}
		}

		for _, k := range constraints {
			if !k.Allows(value) {
				return rejection{
					value:   value,
					inserts: inserts,
					by:      k.Name,
					full:    !k.Partitions && !k.AllowsAfter(&s, value),
				}
			}
		}

		skipped := min(uint64(stride), s.Left(s.Limit(nil))) - 1
		s.Last = value + int64(skipped)*s.Increment
		s.Called = true
	}

	return rejection{}
}

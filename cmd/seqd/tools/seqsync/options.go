package seqsync

import (
	"cmp"
	"context"
	"fmt"
	"math"

	"seqd/cmd/seqd/tools/pgclient"
	"seqd/cmd/seqd/tools/pginspect"
	"seqd/cmd/seqd/tools/pgsql"
)

// Without the source's options "keys" and "retain", a target in seqd would accept incomplete calls, and would forget
// the copied request IDs too early. PostgreSQL has no such options, and never forgets a request ID.
//
// Invariant: a failure to copy the options does not stop the copy of the keys, which prevents duplicates.

// optionCopy holds the outcome for the options of a pair.
type optionCopy struct {
	missing pgsql.Text // the options that the target lacks, as a list for SET
	copied  bool
	failure string
}

// compareOptions decides which options of the sequence s to copy to t, which is in seqd.
func compareOptions(s, t *pginspect.Sequence) (c optionCopy) {
	var list []pgsql.Text
	if s.Keys != "" && t.Keys == "" {
		list = append(list, pgsql.Format("keys = %s", pgsql.Literal(s.Keys)))
	} else if s.Keys != "" && s.Keys != t.Keys {
		c.failure = fmt.Sprintf("the source has the option keys=%s, but the target has keys=%s; make them equal with ALTER SEQUENCE ... SET",
			s.Keys, t.Keys)
	}
	if s.Retain != "" && retainMinutes(s) > retainMinutes(t) {
		list = append(list, pgsql.Format("retain = %s", pgsql.Literal(s.Retain)))
	}

	c.missing = pgsql.Join(list, ", ")
	return c
}

// retainMinutes returns the period for which a sequence in seqd keeps request IDs.
func retainMinutes(s *pginspect.Sequence) int64 {
	const byDefault = "1d"

	var n int64
	var unit string
	if _, err := fmt.Sscanf(cmp.Or(s.Retain, byDefault), "%d%s", &n, &unit); err != nil {
		return math.MaxInt64 // forever
	}
	return n * map[string]int64{"min": 1, "h": 60, "d": 24 * 60}[unit]
}

// copyOptions sets the missing options. A sequence's failure is recorded in its pair.
func copyOptions(ctx context.Context, target *database, pairs []*pair) error {
	for _, p := range filter(pairs, func(p *pair) bool { return p.options.missing != "" && p.options.failure == "" }) {
		alter := pgsql.Format("ALTER SEQUENCE %s SET (%s)", p.target.SQL(), p.options.missing)
		err := target.conn.Transact(ctx, keysLockTimeout, func(tx pgclient.Tx) error { return tx.Exec(ctx, alter) })
		if target.isFatal(ctx, err) {
			return target.wrap(err)
		}

		p.options.copied = err == nil
		if err != nil {
			p.options.failure = fmt.Sprintf("cannot copy the options (%s): %s", p.options.missing, pgclient.Reason(err))
		}
	}

	return nil
}

// describeOptions adds the line about the pair's options, if any.
func (r *Report) describeOptions(p *pair) {
	switch c, name := p.options, p.target.String(); {
	case c.failure != "":
		r.add(Failed, name, c.failure)
	case c.copied:
		r.add(Moved, name, fmt.Sprintf("copied the options (%s)", c.missing))
	case c.missing != "":
		r.add(Behind, name, fmt.Sprintf("the options (%s) must be copied", c.missing))
	}
}

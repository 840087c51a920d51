package simcluster

import (
	"slices"
	"time"

	"seqd/engine/sequence"
	seqhistory "seqd/engine/sequence/history"
	"seqd/protocol/sqlstate"
	"seqd/raftfsm/archive"
)

// audit checks the properties that every history must have, independently of the faults that produced it. It calls
// fail for each violation.
type audit struct {
	list []*operation
	log  *executed
	fail func(string, ...any)
}

func (a *audit) run(c *cluster) {
	bySeq := map[*seq][]*operation{}
	for _, o := range a.list {
		bySeq[o.seq] = append(bySeq[o.seq], o)
		a.once(o)
		a.expected(o)
	}

	for q, list := range bySeq {
		s := q.guarantees()
		calls := callsOf(list, false)
		a.report("", seqhistory.CheckBounds(s, calls))
		a.report("a void value of ", seqhistory.CheckStale(s, calls))
		a.lockExcludes(q, list, c.exclusives)

		if !q.params.Cycle {
			a.report("", seqhistory.CheckUnique(s, usedValues(list, q.compares)))
			a.reserved(list)
		}

		switch {
		case q.offline != 0 || q.perNode:
			a.nodeOrder(q, list)
		case !q.params.Cycle:
			a.order(q, list)
			a.loss(c, q, list)
		}
	}
}

// expected reports errors that no injected fault can explain.
func (a *audit) expected(o *operation) {
	switch sqlstate.CodeOf(o.err) {
	case "", sqlstate.CannotConnectNow, sqlstate.QueryCanceled, sqlstate.StatementCompletionUnknown,
		sqlstate.DiskFull, sqlstate.UndefinedTable, sqlstate.SerializationFailure:
		return
	}

	if o.outcome == refused && !archive.IsUnavailable(o.err) {
		a.fail("unexpected error: %v", o)
	}
}

// once checks that an acknowledged change was executed exactly once, a rejected one never, and one with an unknown
// outcome at most once.
func (a *audit) once(o *operation) {
	var key string
	switch o.kind {
	case set, restart:
		key = setKey(o.kind, o.seq.id, o.state)
	case compare:
		key = comparisonKey(o.comparison)
	case create:
		key = "create " + o.seq.name
	case drop:
		key = "drop " + o.seq.name
	default:
		return
	}

	n := a.log.sets[key]
	if (o.outcome == done && n != 1) || (o.outcome == refused && n != 0) || n > 1 {
		a.fail("executed %d times: %v", n, o)
	}
}

func values(list []*operation) (some []*operation) {
	for _, o := range list {
		if o.kind == next && o.outcome == done {
			some = append(some, o)
		}
	}
	return some
}

// guarantees describes the sequence to the checker. It omits CACHE, because sessions know which values were cached.
func (q *seq) guarantees() seqhistory.Sequence {
	p := q.params
	return seqhistory.Sequence{
		Name:      q.name,
		Start:     p.Start,
		Increment: p.Increment,
		Min:       p.Min,
		Max:       p.Max,
		Resets:    q.sets || p.Cycle,
	}
}

var historyOps = map[kind]seqhistory.Op{
	next: seqhistory.Next, read: seqhistory.Read, set: seqhistory.Set, restart: seqhistory.Set, drop: seqhistory.Drop,
	compare: seqhistory.Set,
}

// callsOf converts the successful operations. If fetches is set, a nextval stands for the whole block that it fetched,
// and is left out if its value came from the session cache.
func callsOf(list []*operation, fetches bool) (calls []seqhistory.Call) {
	for _, o := range list {
		op, ok := historyOps[o.kind]
		if !ok || o.outcome != done || (fetches && o.cached) {
			continue
		}

		c := seqhistory.Call{Op: op, Epoch: o.epoch, Begin: time.Duration(o.call), End: time.Duration(o.ret), Source: o}
		switch {
		case o.kind != next && o.seq.compares && !o.state.IsCalled:
			// A swap that allocates nothing is not durable, so a crash can restore the equivalent position.
			c.First = o.state.LastValue - o.seq.params.Increment
		case o.kind != next:
			c.First = o.state.LastValue
			c.Uncalled = !o.state.IsCalled
		case fetches:
			c.First = o.block.First
			c.Last = o.block.Last
		default:
			c.First = o.value
			c.Last = o.value
		}

		calls = append(calls, c)
	}

	return calls
}

// usedValues is like callsOf, for the check of uniqueness. It adds the blocks that comparisons have claimed, and leaves
// out the values that a peek may have given back.
func usedValues(list []*operation, fetches bool) []seqhistory.Call {
	calls := callsOf(list, fetches)
	for i, c := range calls {
		if o := c.Source.(*operation); o.kind == compare && o.block.Increment != 0 {
			calls[i] = seqhistory.Call{First: o.block.First, Last: o.block.Last, Epoch: o.epoch, Source: o}
		}
	}

	return slices.DeleteFunc(calls, func(c seqhistory.Call) bool { return c.Source.(*operation).givenBack })
}

func (a *audit) report(prefix string, found seqhistory.Violations) {
	for _, v := range found {
		a.fail("%s%v", prefix, v)
	}
}

// order checks real-time order: an operation that started after another one returned must come later in the
// sequence. Values from a session cache are exempt, as in PostgreSQL, but they must not be stale.
func (a *audit) order(q *seq, list []*operation) {
	a.report("", seqhistory.CheckOrder(q.guarantees(), callsOf(list, true)))
}

// reserved checks that every returned value was reserved in the Raft log.
func (a *audit) reserved(list []*operation) {
	for _, o := range values(list) {
		covers := func(v int64) bool {
			return slices.ContainsFunc(a.log.reserved[rangeKey{o.seq.id, o.epoch}], func(b sequence.Block) bool {
				return min(b.First, b.Last) <= v && v <= max(b.First, b.Last)
			})
		}

		// Values allocated privately are covered by their transaction's commit.
		if !o.private && (!covers(o.value) || !covers(o.block.Last)) {
			a.fail("not reserved by the log: %v", o)
		}
	}
}

// loss checks that the gaps between returned values stay within the declared budget. The budget allows a fixed
// amount for each leadership that reserved values, plus the values of failed requests.
func (a *audit) loss(c *cluster, q *seq, list []*operation) {
	if q.timed || q.ranges || q.compares {
		return // A time-ordered sequence skips most of its values, and a failed request can skip a whole range.
	}

	byEpoch := map[uint64][]int64{}
	var broken uint64
	for _, o := range list {
		switch {
		case o.kind == next && o.outcome != done:
			broken++
		case o.kind == next && !o.cached:
			byEpoch[o.epoch] = append(byEpoch[o.epoch], o.block.First, o.block.Last)
		}
	}

	step := uint64(max(q.params.Increment, -q.params.Increment))
	var lost uint64
	for _, ends := range byEpoch {
		slices.Sort(ends)
		for i := 2; i < len(ends); i += 2 {
			lost += uint64(ends[i]-ends[i-1])/step - 1
		}
	}

	cache := uint64(q.params.Cache)
	each := max(c.prelogMax, cache+32)
	calls := (broken + uint64(c.lostCalls.Load())*sessionsPerNode) * cache
	budget := uint64(len(a.log.sessions[q.id]))*(each+sessionsPerNode*uint64(len(c.members))*cache) + calls
	if lost > budget {
		a.fail("%s lost %d values, the budget is %d", q.name, lost, budget)
	}
}

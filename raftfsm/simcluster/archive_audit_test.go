package simcluster

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"seqd/engine"
	"seqd/engine/sequence"
	seqhistory "seqd/engine/sequence/history"
	"seqd/raftfsm/archive"
	"seqd/raftfsm/archive/memstore"
	"seqd/raftfsm/codec"
)

// This file checks the archive's invariant: a restore continues after every value returned, and contains every change
// acknowledged. It relies on the replies that clients received, and knows nothing about records or debts.

// moment is a point in a run, in logical and in virtual time.
type moment struct {
	tick int64
	time time.Duration
}

// check verifies a finished run, and returns the merged history of its clusters.
func (r *archiveRun) check() *runResult {
	for _, g := range r.generations {
		g.executed = &executed{}
		if !g.copied { // The log of a copy has no beginning.
			g.executed = g.check().executed
		}
		if g.executed.chunked > 0 {
			r.saw(chunkedCommit)
		}
	}

	r.checkCopies()
	r.checkRestores()
	all := &cluster{seed: r.seed, members: r.members, timing: r.timing, prelogMax: r.prelogMax}
	keys := r.keyRun
	var calls []*keyCall
	for _, g := range r.generations {
		calls = append(calls, g.calls...)
		all.history.list = append(all.history.list, g.history.list...)
		all.history.changes = append(all.history.changes, g.history.changes...)
		all.history.leases = append(all.history.leases, g.history.leases...)
	}

	keys.calls = calls
	keys.checkKeys()
	checkLeases(all.history.leases, r.fail)

	for _, q := range r.workload {
		if !q.sets && !q.params.Cycle {
			list := slices.DeleteFunc(slices.Clone(all.history.list), func(o *operation) bool { return o.seq != q })
			if err := seqhistory.CheckUnique(q.guarantees(), usedValues(list, true)).Err(); err != nil {
				r.fail("%v", err)
			}
		}
	}

	for _, g := range r.generations {
		for _, f := range g.failures {
			all.failures = append(all.failures, fmt.Sprintf("cluster %d: %s", g.number, f))
		}
		all.history.notes = append(append(all.history.notes, fmt.Sprint("cluster ", g.number)), g.history.notes...)
	}

	return &runResult{cluster: all, values: len(values(all.history.list))}
}

// checkCopies replays each copy of the store, and compares the result with the replies before the copy was taken.
func (r *archiveRun) checkCopies() {
	for _, c := range r.store.copies {
		store := memstore.New("copy")
		store.SetRows(c.rows)
		name := fmt.Sprintf("a restore at %d (%v) from rows %d to %d",
			c.tick, c.time, c.rows[0].Number, c.rows[len(c.rows)-1].Number)

		state, err := archive.Replay(context.Background(), store)
		if err != nil {
			r.fail("%s fails: %v", name, err)
			return
		}

		r.saw(replayedCopy)
		if problem := (restoredState{state.Store, c.moment, r.generations}).problem(); problem != "" {
			r.fail("%s %s", name, problem)
			return
		}
	}
}

// checkRestores compares the first state of each restored cluster with all replies of the earlier clusters, including
// those that they sent after the restore.
func (r *archiveRun) checkRestores() {
	for i, g := range r.generations {
		if !g.restored {
			continue
		}

		_, store, _, err := codec.ReadSnapshot(bytes.NewReader(g.log.initial))
		if err != nil {
			g.fail("the restored state: %v", err)
		} else if problem := (restoredState{store, moment{forever, g.created}, r.generations[:i]}).problem(); problem != "" {
			g.fail("the restore %s", problem)
		}
	}
}

// restoredState is a state that must cover the replies of some clusters up to a moment.
type restoredState struct {
	*engine.Store
	moment
	of []*generation
}

// problem describes a violation, or returns "" if there is none.
func (s restoredState) problem() string {
	problem := s.sequenceProblem()
	for _, g := range s.of {
		problem = cmp.Or(problem, s.keyProblem(g), s.rowProblem(g), s.workerProblem(g))
	}
	return problem
}

// reply is an operation with the cluster that answered it.
type reply struct {
	*operation
	by *generation
}

// rank orders the positions of a sequence by the value that comes next.
func (q *seq) rank(s sequence.State) int64 {
	if s.IsCalled {
		s.LastValue += q.params.Increment
	}
	return s.LastValue * int64(cmp.Compare(q.params.Increment, 0))
}

// rank returns the rank of the position at which an operation has left its sequence.
func (o *operation) rank() int64 {
	switch o.kind {
	case next:
		return o.seq.rank(sequence.State{LastValue: o.block.Last, IsCalled: true})
	case create:
		return o.seq.rank(sequence.State{LastValue: o.seq.params.Start})
	}

	return o.seq.rank(o.state)
}

func (a reply) follows(b reply) bool {
	if !a.seq.sets {
		return a.rank() > b.rank()
	}
	return cmp.Or(cmp.Compare(a.by.number, b.by.number), cmp.Compare(a.epoch, b.epoch),
		cmp.Compare(a.rank(), b.rank())) > 0
}

// furthestSkip exceeds the distance that a sequence moves in a run. The random positions of setval are much further
// apart, so a position shows which setval preceded it.
const furthestSkip = 1 << 29

func (s restoredState) sequenceProblem() string {
	latest := map[*seq]reply{}
	moves := map[*seq][]reply{}
	dropped := map[*seq]bool{}
	for _, g := range s.of {
		for _, o := range g.history.list {
			if o.call > s.tick {
				break
			}

			x := reply{o, g}
			answered := o.outcome == done && o.ret < s.tick
			if o.givenBack || (o.kind == compare && o.block.Increment == 0) {
				continue // The client uses no value, so a peek can go back before this position.
			}

			switch o.kind {
			case read, relabel: // They do not move the position.
				continue
			case drop:
				if _, exists := s.Position(o.seq.id); exists && answered {
					return fmt.Sprint("loses ", o)
				}
				dropped[o.seq] = true
			case set, restart:
				moves[o.seq] = append(moves[o.seq], x)
			}

			if old, ok := latest[o.seq]; answered && o.kind != drop && (!ok || x.follows(old)) {
				latest[o.seq] = x
			}
		}
	}

	for q, last := range latest {
		p, exists := s.Position(q.id)
		continues := func(x reply) bool {
			ahead := q.rank(p.State) - x.rank()
			return ahead >= 0 && (ahead < furthestSkip || q.timed)
		}

		// The archive may already contain a later setval, which has not been acknowledged.
		superseded := slices.ContainsFunc(moves[q], func(x reply) bool {
			index := x.by.executed.setAt[setKey(x.kind, q.id, x.state)]
			return continues(x) &&
				(x.by.number > last.by.number || (x.by == last.by && (index > last.epoch || x.by.copied)))
		})
		switch {
		case !exists && !dropped[q]:
			return fmt.Sprint("loses the sequence of ", last.operation)
		case exists && !q.params.Cycle && !continues(last) && !superseded:
			return fmt.Sprintf("continues at %d,%v after %v", p.State.LastValue, p.State.IsCalled, last.operation)
		}
	}

	return ""
}

func (s restoredState) keyProblem(g *generation) string {
	for _, c := range g.calls {
		if c.outcome != done || c.ret > s.tick {
			continue
		}

		set := s.Counters(c.seq.id)
		for i, key := range c.keys {
			if last, _ := set.Get(key); last < c.values[i] {
				return fmt.Sprintf("loses value %d of %s/%s, returned at %d", c.values[i], c.seq.name, key, c.ret)
			}
			if _, ok := set.Request(key, c.request); !ok && c.seq == g.invoices {
				return fmt.Sprintf("loses request %s, answered at %d", c.request, c.ret)
			}
		}
	}

	return ""
}

func (s restoredState) rowProblem(g *generation) string {
	contents := s.Contents()
	for _, t := range g.history.changes {
		if t.outcome != done || t.ret > s.tick {
			continue
		}

		for table, version := range seenBy(t, &g.executed.rows) {
			rows := contents.Rows(engine.PostgresDatabase, table)
			if rows == nil || rows.Version < version {
				return fmt.Sprint("loses the transaction ", t)
			}

			for _, c := range t.rows {
				if c.Table == table && rows.Version == version &&
					slices.ContainsFunc(c.Put, func(r engine.Row) bool { return !rows.Has(r) }) {
					return fmt.Sprint("loses a part of the transaction ", t)
				}
			}
		}
	}

	return ""
}

func (s restoredState) workerProblem(g *generation) string {
	db, _ := s.Catalog().DatabaseByOID(engine.PostgresDatabase)
	last, _ := db.WorkerID("", engine.LastToken)
	for _, w := range g.history.leases {
		if w.ret > s.tick {
			continue
		}
		held, _ := db.WorkerID(workerPool, w.Number)
		if last == nil || last.Token < w.Token || (s.time < w.to && (held == nil || held.Token != w.Token)) {
			return fmt.Sprint("loses ", w)
		}
	}

	return ""
}

package simcluster

import (
	"context"
	"time"

	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
)

// redefine simulates ALTER SEQUENCE … INCREMENT in an open transaction, which may also allocate values and may
// roll back. Occasionally the transaction stays open long enough for the leader to revoke its lock, so that other
// sessions allocate values before it commits.
func (s *session) redefine(ctx context.Context, q *seq) {
	if s.handle(ctx, q) == nil {
		return
	}
	defer s.on.Unlock(s.owner)

	at, err := s.on.Lock(ctx, s.owner, q.id)
	if err != nil {
		return
	}

	x := exclusive{q: q, by: s.name, from: s.c.history.tick()}
	tx := engine.Begin(s.on.Catalog(), engine.PostgresDatabase, nil)
	def, ok := tx.Database().SequenceByOID(q.id.Sequence)
	if !ok || tx.AlterSequence(def, engine.Definition{Params: def.Params, State: at.State}, at) != nil {
		return
	}

	delete(s.rest, q)
	drawn, left := s.allocatePrivately(tx, q, s.rng.IntN(4))
	longest := []int{1, 200, 200, 5000}[s.rng.IntN(4)]
	time.Sleep(time.Duration(s.rng.IntN(longest)) * time.Millisecond)
	x.to = s.c.history.tick()

	if s.rng.IntN(4) == 0 {
		err = sqlstate.New(sqlstate.QueryCanceled, "rolled back")
	} else {
		var r engine.Result
		r, err = s.on.Commit(ctx, s.owner, tx.Commit())
		for _, e := range r.Effects {
			left.epoch = e.Epoch
		}
	}

	if s.c.locksHold {
		s.c.mu.Lock()
		s.c.exclusives = append(s.c.exclusives, x)
		s.c.mu.Unlock()
	}

	for _, o := range drawn {
		o.epoch = left.epoch
		s.c.end(s, o, err)
	}

	if err == nil && left.Increment != 0 {
		s.rest[q] = left
	}
}

// allocatePrivately allocates from a sequence that the transaction has altered. The values are invisible to other
// sessions, and count only if the transaction commits.
func (s *session) allocatePrivately(tx *engine.Tx, q *seq, n int) (drawn []*operation, left *rest) {
	left = &rest{private: true}
	p, _ := tx.Private(q.id.Sequence)
	for range n {
		cached := left.Increment != 0
		if !cached {
			f, err := sequence.Next(q.params, p.State, sequence.LogVals, false)
			if err != nil {
				break
			}
			p.Advance(f.Block, f.State)
			left.Block = f.Block
		}

		o := s.c.begin(s, next, q)
		o.value = left.First
		o.block = left.Block
		o.private = true
		o.cached = cached
		drawn = append(drawn, o)

		if _, more, ok := left.Cut(1); ok {
			left.Block = more
		} else {
			left.Block = sequence.Block{}
		}
	}

	return drawn, left
}

// exclusive is an interval during which a transaction holds the lock on a sequence.
type exclusive struct {
	q        *seq
	by       string
	from, to int64
}

// lockExcludes checks that no other session gets a value, not even a cached one, while a sequence is locked. This
// holds only while the leader is alive and in contact with the transaction's node.
func (a *audit) lockExcludes(q *seq, list []*operation, times []exclusive) {
	for _, x := range times {
		for _, o := range values(list) {
			if x.q == q && o.session != x.by && o.call > x.from && o.ret < x.to {
				a.fail("a value while %s had the sequence locked, from %d to %d: %v", x.by, x.from, x.to, o)
			}
		}
	}
}

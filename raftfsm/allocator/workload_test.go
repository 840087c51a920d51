package allocator

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/seeded"
	"seqd/cmd/e2e/harness/testskip"
	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/engine/sequence/history"
	"seqd/protocol/sqlstate"
)

// auditor records the values of one sequence, and checks that the replicated position covers them.
type auditor struct {
	t     *testing.T
	log   *fakeLog
	s     *Sequence
	calls history.Recorder
	mu    sync.Mutex
	last  map[uint64]int64 // Greatest value returned, by epoch.
	// began is the replicated position at the start of the round, so that values skipped by an earlier crash are
	// not counted again.
	began engine.Position
	// altered lists the epochs that were ended by a change of the definition only.
	altered []alteration
	// setsBegun and setsEnded count the SetVal calls, which also end an epoch.
	setsBegun, setsEnded atomic.Int64
}

// alteration records the position at which an epoch ended and from which the next epoch continues.
type alteration struct {
	epoch uint64
	at    int64
}

// check checks the history after the last round. In addition, no epoch may have returned a value after the position at
// which it ended, because the next epoch would repeat such a value.
func (a *auditor) check() {
	def, _, _ := a.log.Sequence(a.s.id)
	s := history.Sequence{
		Name:      def.Name,
		Increment: def.Params.Increment,
		Min:       def.Params.Min,
		Max:       def.Params.Max,
		Resets:    true,
	}

	// The allocator itself has no caches, so the order is strict.
	if err := history.Check(s, a.calls.Calls()).Err(); err != nil {
		a.t.Error(err)
	}

	a.t.Logf("%d blocks in %d epochs", len(a.calls.Calls()), len(a.last))
	for _, x := range a.altered {
		if a.last[x.epoch] > x.at {
			a.t.Errorf("epoch %d ended at %d, but value %d was returned in it", x.epoch, x.at, a.last[x.epoch])
		}
	}
}

// next performs one allocation and records the result.
func (a *auditor) next(ctx context.Context, random *rand.Rand, owner uint64) error {
	begin := a.calls.Begin()
	b, epoch, err := a.allocate(ctx, random, owner)
	if err != nil {
		return err
	}

	a.record(b, epoch, begin, owner)
	return nil
}

// record notes the values that a session has received.
func (a *auditor) record(b sequence.Block, epoch uint64, begin time.Duration, owner uint64) {
	a.calls.End(history.Call{First: b.First, Last: b.Last, Epoch: epoch, Begin: begin, Session: int(owner)})
	if _, pos, ok := a.log.Sequence(a.s.id); ok && pos.Epoch == epoch {
		// The replicated position must cover every value returned in its epoch.
		if b.Last > pos.State.LastValue || !pos.State.IsCalled {
			a.t.Errorf("returned %+v, which is above the replicated position %+v", b, pos)
		}
	}

	a.mu.Lock()
	defer a.mu.Unlock()

	a.last[epoch] = max(a.last[epoch], b.Last)
}

const aheadMost = 50

// workloadTurn is so short that some turns lapse.
const workloadTurn = 200 * time.Microsecond

// takeBlock reads the position in a turn, and moves it forward with a swap, or else with a comparison.
func (a *auditor) takeBlock(ctx context.Context, random *rand.Rand, owner uint64) error {
	turn, err := a.s.Turn(ctx, owner, engine.TurnRead, workloadTurn)
	if err != nil {
		return err
	}

	p := a.s.Definition().Params
	n := 1 + random.Uint64N(aheadMost)
	from := turn.At.State
	block := sequence.SkippedBlock(p, from, n)
	q := engine.Swap{From: from, To: calledAt(block.Last), Limit: aheadMost - 5, Spare: n * random.Uint64N(2)}

	begin := a.calls.Begin()
	r, err := a.s.Swap(ctx, owner, q)
	switch {
	case err != nil:
		return err
	case r.Outcome == engine.Swapped:
		a.record(block, r.Epoch, begin, owner)
	case r.Outcome == engine.SwapInLog:
		return a.commitBlock(ctx, owner, q)
	case r.Block.Increment != 0:
		a.record(r.Block, r.Epoch, begin, owner)
	}

	return nil
}

// commitBlock executes a swap as a comparison, and checks the position that this has replaced.
func (a *auditor) commitBlock(ctx context.Context, owner uint64, q engine.Swap) error {
	a.setsBegun.Add(1)
	defer a.setsEnded.Add(1)

	r, err := a.log.compareAndSet(ctx, a.s, owner, q.To, engine.Comparison{From: q.From})
	if err == ErrBlocked {
		return nil
	}
	if err != nil {
		return err
	}

	for _, old := range a.s.Replaced() {
		if old.By == r.Effects[0].Epoch && !old.State.Same(q.From) {
			a.t.Errorf("a comparison with %+v has replaced the position %+v", q.From, old.State)
		}
	}

	return nil
}

// allocate gets values in a randomly chosen way: directly, in a turn, in a batch, or as a node cache refill.
func (a *auditor) allocate(ctx context.Context, random *rand.Rand, owner uint64) (sequence.Block, uint64, error) {
	switch random.IntN(8) {
	case 0:
		f := a.s.NextAhead(ctx, 1+random.Uint64N(aheadMost))
		if f.Block.Increment != 0 || (f.Err != nil && f.Err != ErrBlocked) {
			return f.Block, f.Epoch, f.Err
		}
	case 1, 2, 3:
		if f := batch(ctx, a.s, owner)[0]; f.Err != ErrBlocked {
			return f.Block, f.Epoch, f.Err
		}
	case 4:
		r, err := a.s.Turn(ctx, owner, engine.TurnNext, workloadTurn)
		if random.IntN(20) > 0 {
			a.s.EndTurn(owner, r.Turn)
		}
		return r.Block, r.At.Epoch, err
	}

	return a.s.NextBlock(ctx, owner, 1+random.Uint64N(aheadMost))
}

// greatest returns the greatest value returned in the current epoch, or the position at the start of the round if
// that is greater.
func (a *auditor) greatest() (int64, bool) {
	a.mu.Lock()
	defer a.mu.Unlock()

	epoch := a.log.position(a.s.id).Epoch
	v, ok := a.last[epoch]
	if ok && a.began.Epoch == epoch {
		v = max(v, a.began.State.LastValue)
	}

	return v, ok
}

// TestWorkload runs random allocations, setvals, swaps, turns, alterations, locks and cancellations, with crashes and
// clean shutdowns between the rounds.
func TestWorkload(t *testing.T) {
	rounds := testskip.Count(t, 4, 12)
	sessions := 8
	for _, prelog := range []uint64{0, 10, 32, DefaultPrelogMax} {
		t.Run(fmt.Sprint(prelog), func(t *testing.T) {
			t.Parallel()

			random := seeded.New(t)
			delays := seeded.Fork(random)
			l := newFakeLog(t, prelog, func() time.Duration {
				return time.Duration(delays.IntN(300)) * time.Microsecond
			})
			var audits []*auditor
			for i, cache := range []int64{1, 1, 10, 1000} {
				s := l.create(fmt.Sprint("s", i), func(p *sequence.Params) {
					p.Cache = cache
					p.Increment = int64(1 + 2*i)
				})
				if i%2 == 1 {
					l.alter(s, nil, func(def *engine.Sequence) { def.Order = engine.OrderNode })
				}
				audits = append(audits, &auditor{t: t, log: l, s: s, last: map[uint64]int64{}})
			}

			for round := range rounds {
				clean := round%3 == 2
				for _, a := range audits {
					a.began = l.position(a.s.id)
				}

				// Small reservations make operations slow.
				runRound(t, random, l, audits, sessions, 600+min(prelog, 5000), clean)
				l.lead(prelog)
				for _, a := range audits {
					a.s = l.a.Sequence(a.s.id)
					checkLoss(t, a, prelog, sessions, clean)
				}
			}

			for _, a := range audits {
				a.check()
			}
		})
	}
}

// checkLoss checks how many values a restart has skipped.
func checkLoss(t *testing.T, a *auditor, prelog uint64, sessions int, clean bool) {
	t.Helper()

	last, ok := a.greatest()
	def, pos, _ := a.log.Sequence(a.s.id)
	if !ok {
		return // No value was returned since the last setval.
	}

	lost := uint64(pos.State.LastValue-last) / uint64(def.Params.Increment)

	// A crash may skip the values reserved ahead, plus those that sessions were waiting for.
	budget := max(prelog, min(prelog, sequence.LogVals)) + uint64(sessions)*max(aheadMost, uint64(def.Params.Cache))
	if clean {
		budget = 0
	}
	if lost > budget {
		t.Errorf("%d values were skipped (clean shutdown: %v), want at most %d", lost, clean, budget)
	}
}

// runRound runs sessions until they have performed the given number of operations, so that a slow machine tests as much
// as a fast one. It then stops the allocator.
func runRound(
	t *testing.T, random *rand.Rand, l *fakeLog, audits []*auditor, sessions int, operations uint64, clean bool,
) {
	t.Helper()

	var wg sync.WaitGroup
	var stop atomic.Bool
	var steps atomic.Uint64
	enough := make(chan struct{})
	for owner := range uint64(sessions) {
		random := seeded.Fork(random)
		wg.Go(func() {
			for !stop.Load() {
				switch err := step(random, l, audits, audits[random.IntN(len(audits))], owner+1); sqlstate.CodeOf(err) {
				case sqlstate.DeadlockDetected, sqlstate.QueryCanceled, sqlstate.SerializationFailure:
				default:
					if err != nil && err != ErrNotServing {
						t.Error(err)
					}
				}

				if steps.Add(1) == operations {
					close(enough)
				}
			}
		})
	}

	select {
	case <-enough:
	case <-time.After(30 * time.Second):
		t.Errorf("the sessions are stuck after %d operations", steps.Load())
		clean = false // Stopping the allocator wakes them.
		defer t.FailNow()
	}

	if clean {
		stop.Store(true) // In a clean shutdown, the sessions close first.
		wg.Wait()
		l.stop()
		return
	}

	l.a.Stop()
	stop.Store(true)
	wg.Wait()
	l.crash()
}

// step performs one random operation.
func step(random *rand.Rand, l *fakeLog, audits []*auditor, a *auditor, owner uint64) error {
	ctx := context.Background()
	switch n := random.IntN(1000); {
	case n < 2:
		a.setsBegun.Add(1)
		defer a.setsEnded.Add(1)
		_, err := setVal(ctx, a.s, owner, sequence.State{
			LastValue: int64(1 + random.IntN(1000)),
			IsCalled:  random.IntN(2) == 0,
		})
		return err
	case n < 4:
		return alter(ctx, random, l, a, owner)
	case n < 6: // Lock two sequences in random order, and allocate a value.
		defer l.a.Unlock(owner)
		for _, i := range random.Perm(len(audits))[:2] {
			if _, err := l.a.Lock(ctx, owner, audits[i].s.id); err != nil {
				return err
			}
		}
		return a.next(ctx, random, owner)
	case n < 30:
		short, cancel := context.WithTimeout(ctx, time.Duration(random.IntN(400))*time.Microsecond)
		defer cancel()
		return a.next(short, random, owner)
	case n < 35:
		l.a.Checkpoint()
		return nil
	case n < 60:
		return a.takeBlock(ctx, random, owner)
	default:
		return a.next(ctx, random, owner)
	}
}

// alter changes the definition in a transaction. At random, the transaction allocates a value itself, or loses its
// lock so that other sessions can allocate too.
func alter(ctx context.Context, random *rand.Rand, l *fakeLog, a *auditor, owner uint64) error {
	defer l.a.Unlock(owner)

	sets := a.setsEnded.Load()
	pos, err := l.a.Lock(ctx, owner, a.s.id)
	if err != nil {
		return err
	}

	def, _, _ := l.Sequence(a.s.id)
	put := &engine.PutSequence{Sequence: *def, Expect: def.Version, Move: engine.MoveNone}
	if random.IntN(2) == 0 {
		to := pos.State
		to.LastValue += def.Params.Increment
		to.IsCalled = true
		put.Move = engine.MoveOn
		put.From = pos.State
		put.Position = &to
	}

	lost := random.IntN(2) == 0
	if lost {
		l.a.Unlock(owner)
	}

	time.Sleep(time.Duration(random.IntN(1000)) * time.Microsecond)
	r, err := l.a.Execute(ctx, owner, &engine.Commit{Database: engine.PostgresDatabase, Writes: []engine.Write{put}},
		func(c engine.Command) (engine.Result, error) { return l.propose(ctx, c) })
	switch {
	case err != nil:
		return err
	case r.Err != nil && !lost && l.a.term.Load() != 0:
		return fmt.Errorf("a commit under the lock was refused: %w", r.Err)
	case r.Err != nil:
		return nil
	case lost && sets != a.setsBegun.Load():
		return nil // A setval may have ended the epoch.
	}

	at := r.Effects[0].State.LastValue
	if put.Move == engine.MoveOn {
		at = pos.State.LastValue
	}

	a.mu.Lock()
	a.altered = append(a.altered, alteration{pos.Epoch, at})
	a.mu.Unlock()
	return nil
}

package forward

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"seqd/cmd/e2e/harness/seeded"
	"seqd/cmd/e2e/harness/testskip"
	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/engine/sequence/history"
	"seqd/protocol/sqlstate"
)

// auditor records the calls of all nodes to one sequence with default parameters, and checks the history when the test
// ends.
type auditor struct {
	t       *testing.T
	perNode bool
	calls   history.Recorder
	took    atomic.Int64 // Number of values returned.
	runs    atomic.Int64 // Number of allocations that returned several values.

	mu       sync.Mutex
	executed map[int64]int   // Number of executions of each setval, keyed by its value.
	results  map[int64]error // Result that each setval's session received.
	unknown  int
}

func newAuditor(t *testing.T, order engine.Order) *auditor {
	a := &auditor{t: t, perNode: order == engine.OrderNode, executed: map[int64]int{}, results: map[int64]error{}}
	t.Cleanup(func() {
		s := history.Sequence{Name: "s", Increment: 1, Min: 1, Max: math.MaxInt64, PerNode: a.perNode, Resets: true}
		if err := history.Check(s, a.calls.Calls()).Err(); err != nil {
			t.Error(err)
		}
	})

	return a
}

// countSetVal is called for every command that the cluster executes.
func (a *auditor) countSetVal(cmd engine.Command, r engine.Result) {
	if set, ok := cmd.(*engine.SetVal); ok && r.Err == nil {
		a.mu.Lock()
		a.executed[set.State.LastValue]++
		a.mu.Unlock()
	}
}

func (a *auditor) next(ctx context.Context, s *Sequence, owner uint64) error {
	return a.allocate(ctx, s.NextBlock, owner, 1)
}

// allocate allocates up to n values at once. The upper bits of owner are the number of the node.
func (a *auditor) allocate(
	ctx context.Context,
	take func(ctx context.Context, owner, n uint64) (sequence.Block, uint64, error),
	owner uint64,
	n int,
) error {
	begin := a.calls.Begin()
	run, epoch, err := take(ctx, owner, uint64(n))
	if err != nil {
		return err
	}

	a.calls.End(history.Call{
		First:   run.First,
		Last:    run.Last,
		Epoch:   epoch,
		Begin:   begin,
		Session: int(owner),
		Node:    int(owner >> 8),
	})
	values := run.Last - run.First + 1
	if values < 1 || values > int64(n) {
		a.t.Errorf("%d fetches of one value returned %d values: %+v", n, values, run)
	}
	if values > 1 {
		a.runs.Add(1)
	}

	a.took.Add(values)
	return nil
}

func (a *auditor) setval(ctx context.Context, s *Sequence, owner uint64, v int64) error {
	begin := a.calls.Begin()
	epoch, err := s.SetVal(ctx, owner, sequence.State{LastValue: v, IsCalled: true}, 0)

	// The fake cluster does not enforce cache leases, so a setval does not invalidate node caches before it returns.
	if err == nil && !a.perNode {
		a.calls.End(history.Call{
			Op:      history.Set,
			First:   v,
			Epoch:   epoch,
			Begin:   begin,
			Session: int(owner),
			Node:    int(owner >> 8),
		})
	}

	a.mu.Lock()
	defer a.mu.Unlock()

	a.results[v] = err
	return err
}

// checkSetVals checks that a successful setval was executed exactly once, a failed one never, and one with an unknown
// outcome at most once.
func (a *auditor) checkSetVals() {
	a.mu.Lock()
	defer a.mu.Unlock()

	for v, err := range a.results {
		n := a.executed[v]
		switch code := sqlstate.CodeOf(err); {
		case code == sqlstate.StatementCompletionUnknown && n <= 1:
			a.unknown++
		case err == nil && n == 1, err != nil && code != sqlstate.StatementCompletionUnknown && n == 0:
		default:
			a.t.Errorf("setval to %d was executed %d times, but its session got %v", v, n, err)
		}
	}

	for v, n := range a.executed {
		if _, known := a.results[v]; n > 1 || !known {
			a.t.Errorf("setval to %d was executed %d times", v, n)
		}
	}
}

// TestWorkload runs random allocations, setvals, commits, locks and cancellations on three nodes, while leaders
// change, nodes hang and replies are lost. The seed selects the operations, but not the lost messages.
func TestWorkload(t *testing.T) {
	for _, order := range []engine.Order{engine.OrderStrict, engine.OrderNode} {
		t.Run(fmt.Sprint(order), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { workload(t, order) })
		})
	}
}

func workload(t *testing.T, order engine.Order) {
	c := newCluster(t, 3, &faults{delay: 10 * time.Millisecond, notSent: 30, lost: 30, unknown: 60})
	a := newAuditor(t, order)
	random := seeded.New(t)
	c.executed = a.countSetVal
	c.lead(0)
	first := c.nodes[0].create(t, "s", nil)
	first.order(t, order)

	var handles []*Sequence
	for _, n := range c.nodes {
		handles = append(handles, first.at(t, n))
	}

	var stop atomic.Bool
	var sessions, troublemaker sync.WaitGroup
	var sets atomic.Int64
	var commits, canceled atomic.Int64
	for i, s := range handles {
		for j := range 6 {
			owner, random := uint64(i<<8+j+1), seeded.Fork(random)
			sessions.Go(func() {
				for !stop.Load() {
					time.Sleep(seeded.Duration(random, 20*time.Millisecond))
					err := step(t, random, c, a, s, owner, &sets, &commits)
					switch sqlstate.CodeOf(err) {
					case sqlstate.SuccessfulCompletion, sqlstate.StatementCompletionUnknown, sqlstate.DeadlockDetected:
					case sqlstate.QueryCanceled:
						canceled.Add(1)
					default:
						t.Errorf("session %d of node %d: %v", j, i, err)
					}
				}
			})
		}
	}

	troublemaker.Go(func() {
		for !stop.Load() {
			time.Sleep(seeded.Duration(random, time.Second))
			switch n := c.nodes[random.IntN(3)]; random.IntN(3) {
			case 0, 1:
				c.lead(-1)
				time.Sleep(seeded.Duration(random, 2*time.Second))
				c.lead(n.i)
			case 2: // The node hangs, sometimes for longer than callTimeout.
				n.pause(seeded.Duration(random, 7*time.Second))
			}
		}

		c.lead(1)
	})

	const shortest = 30 * time.Second // This is simulated time. A shorter run has too few operations.
	time.Sleep(max(shortest, testskip.Count(t, shortest, 3*shortest)))
	stop.Store(true)
	troublemaker.Wait()
	sessions.Wait()
	time.Sleep(time.Second)
	a.checkSetVals()
	t.Logf("%d values, %d setvals (%d unknown), %d commits, %d canceled; %d, %d, %d calls",
		a.took.Load(), len(a.results),
		a.unknown, commits.Load(), canceled.Load(), c.nodes[0].backend.calls.Load(),
		c.nodes[1].backend.calls.Load(), c.nodes[2].backend.calls.Load())

	if a.took.Load() < 1000 || len(a.results) < 20 || commits.Load() == 0 ||
		canceled.Load() == 0 || (a.runs.Load() == 0 && !a.perNode) {
		t.Error("the run had too few operations for a meaningful test")
	}
}

// step performs one random operation.
func step(
	t *testing.T,
	random *rand.Rand,
	c *fakeCluster,
	a *auditor,
	s *Sequence,
	owner uint64,
	sets, commits *atomic.Int64,
) error {
	ctx := context.Background()
	switch n := random.IntN(200); {
	case n < 6:
		return a.setval(ctx, s, owner, 1_000_000*sets.Add(1))

	case n < 9:
		short, cancel := context.WithTimeout(ctx, seeded.Duration(random, 30*time.Millisecond))
		defer cancel()
		return a.setval(short, s, owner, 1_000_000*sets.Add(1))

	case n < 20:
		short, cancel := context.WithTimeout(ctx, seeded.Duration(random, 10*time.Millisecond))
		defer cancel()
		return a.next(short, s, owner)

	case n < 24: // Allocate a value while holding the lock.
		defer s.b.Unlock(owner)
		short, cancel := context.WithTimeout(ctx, seeded.Duration(random, 5*time.Second))
		defer cancel()
		if _, err := s.b.Lock(short, owner, s.id); err != nil {
			return err
		}
		return a.next(ctx, s, owner)

	case n < 40:
		return a.allocate(ctx, s.NextBlock, owner, 2+random.IntN(50))

	case n < 46:
		short, cancel := context.WithTimeout(ctx, seeded.Duration(random, 10*time.Millisecond))
		defer cancel()
		return a.allocate(short, s.NextBlock, owner, 2+random.IntN(50))

	case n < 48:
		// If this commit were executed twice, the second execution would fail.
		oid, err := s.b.AllocateOID(ctx)
		if err != nil {
			return err
		}

		p := sequence.Params{Type: sequence.BigInt, Start: 1, Increment: 1, Min: 1, Max: 100, Cache: 1}
		put := &engine.PutSequence{
			Sequence: engine.Sequence{
				OID:         oid,
				Schema:      engine.PublicNamespace,
				Name:        fmt.Sprint("t", oid),
				Owner:       engine.BootstrapSuperuser,
				Persistence: engine.Permanent,
				Params:      p,
			},
			Position: &sequence.State{LastValue: 1},
		}

		_, err = s.b.Commit(ctx, owner, &engine.Commit{Database: engine.PostgresDatabase, Writes: []engine.Write{put}})
		if err == nil && s.b.Sequence(engine.SequenceID{Database: engine.PostgresDatabase, Sequence: oid}) == nil {
			t.Error("the sequence is missing after its commit")
		}

		commits.Add(1)
		return err

	default:
		return a.next(ctx, s, owner)
	}
}

// rangesOf adapts s.NextRange to auditor.allocate.
func rangesOf(s *Sequence) func(ctx context.Context, owner, n uint64) (sequence.Block, uint64, error) {
	return func(ctx context.Context, owner, n uint64) (sequence.Block, uint64, error) {
		return s.NextRange(ctx, owner, n, false)
	}
}

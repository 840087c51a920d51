package interleave

import (
	"context"
	"math"
	"runtime"
	"slices"
	"strings"
	"sync"

	"seqd/engine"
	"seqd/engine/counters"
	"seqd/engine/sequence"
	"seqd/raftfsm/forward"
	"seqd/server/session/values"
)

// gate lets the scheduler pause one session at its calls of the backend. The zero value never pauses.
type gate struct {
	mu        sync.Mutex
	armed     bool          // A request of the scheduler is running.
	budget    int           // Number of calls that may pass.
	committed bool          // The request has begun a commit, and is not paused any more.
	at        string        // The call at which the session is paused, or "".
	resume    chan struct{} // Closed to end the pause.
}

// unlimited is a budget with which a session does not pause.
const unlimited = math.MaxInt

// pass is a scheduling point.
func (g *gate) pass(call string) {
	g.mu.Lock()
	defer g.mu.Unlock()

	if !g.armed || g.committed || g.budget == unlimited || calledByRegistry() {
		return
	}

	g.budget--
	if g.budget < 0 {
		resume := make(chan struct{})
		g.at = call
		g.resume = resume
		g.mu.Unlock()
		<-resume
		g.mu.Lock()
	}
}

// calledByRegistry reports whether the registry of sessions is the caller. It borrows the backend of any session, and
// calls it from other goroutines or with a mutex held.
func calledByRegistry() bool {
	var callers [3]uintptr
	return slices.ContainsFunc(callers[:runtime.Callers(4, callers[:])], func(pc uintptr) bool {
		return strings.Contains(runtime.FuncForPC(pc-1).Name(), "/registry.")
	})
}

// arm prepares the gate for a request, or disables it.
func (g *gate) arm(on bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.armed = on
	g.committed = false
}

// allow lets the session make a number of calls, in addition to the one at which it is paused.
func (g *gate) allow(calls int) {
	g.mu.Lock()
	defer g.mu.Unlock()

	g.budget = calls
	if g.at != "" {
		g.at = ""
		close(g.resume)
	}
}

// block makes the session pause at its next call.
func (g *gate) block() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.budget = 0
}

func (g *gate) state() (pausedAt string, committed bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.at, g.committed
}

// gatedBackend implements session.Backend for one session. A call that returns a snapshot or a value also has a
// scheduling point after it, where that result can become outdated.
type gatedBackend struct {
	*forward.Backend
	*gate
}

func (b gatedBackend) Catalog() *engine.Catalog {
	b.pass("Catalog")
	return b.Backend.Catalog()
}

func (b gatedBackend) Contents() *engine.Contents {
	b.pass("Contents")
	return b.Backend.Contents()
}

func (b gatedBackend) CatchUp(ctx context.Context) error {
	b.pass("CatchUp")
	return b.Backend.CatchUp(ctx)
}

func (b gatedBackend) Counters(ctx context.Context, id engine.SequenceID) (*counters.Set, error) {
	b.pass("Counters")
	defer b.pass("the end of Counters")
	return b.Backend.Counters(ctx, id)
}

func (b gatedBackend) Lock(ctx context.Context, owner uint64, id engine.SequenceID) (engine.Position, error) {
	b.pass("Lock")
	defer b.pass("the end of Lock")
	return b.Backend.Lock(ctx, owner, id)
}

func (b gatedBackend) LockRows(
	ctx context.Context, owner uint64, tag engine.LockTag, modes engine.LockModes, try bool,
) (bool, error) {
	b.pass("LockRows")
	return b.Backend.LockRows(ctx, owner, tag, modes, try)
}

func (b gatedBackend) TryLocks(ctx context.Context, owner uint64, locks []engine.Lock) (int, error) {
	b.pass("LockRows")
	return b.Backend.TryLocks(ctx, owner, locks)
}

// Commit disables the gate, so that clients see their commits acknowledged in commit order.
func (b gatedBackend) Commit(ctx context.Context, owner uint64, c *engine.Commit) (engine.Result, error) {
	b.pass("Commit")
	b.mu.Lock()
	b.committed = b.committed || c != nil
	b.mu.Unlock()
	return b.Backend.Commit(ctx, owner, c)
}

func (b gatedBackend) Workers(
	ctx context.Context, database engine.OID, q engine.WorkerRequest,
) ([]engine.LeasedID, error) {
	b.pass("Workers")
	return b.Backend.Workers(ctx, database, q)
}

func (b gatedBackend) StartAllocate(
	ctx context.Context, owner uint64, calls []engine.KeyCall, wake func(),
) (values.PendingKeys, error) {
	b.pass("StartAllocate")
	return b.Backend.StartAllocate(ctx, owner, calls, wake)
}

func (b gatedBackend) Sequence(id engine.SequenceID) values.Handle {
	if seq := b.Backend.Sequence(id); seq != nil {
		return gatedHandle{seq, b.gate}
	}
	return nil
}

// gatedHandle implements values.Handle for one session.
type gatedHandle struct {
	*forward.Sequence
	*gate
}

func (h gatedHandle) StartBlock(
	ctx context.Context, owner, n uint64, wake func(),
) (sequence.Block, uint64, values.PendingBlock, error) {
	h.pass("StartBlock")
	defer h.pass("the end of StartBlock")
	return h.Sequence.StartBlock(ctx, owner, n, wake)
}

func (h gatedHandle) NextRange(ctx context.Context, owner, n uint64, nearClock bool) (sequence.Block, uint64, error) {
	h.pass("NextRange")
	defer h.pass("the end of NextRange")
	return h.Sequence.NextRange(ctx, owner, n, nearClock)
}

func (h gatedHandle) SetVal(ctx context.Context, owner uint64, state sequence.State, seen uint64) (uint64, error) {
	h.pass("SetVal")
	defer h.pass("the end of SetVal")
	return h.Sequence.SetVal(ctx, owner, state, seen)
}

func (h gatedHandle) Swap(ctx context.Context, owner uint64, q engine.Swap) (engine.SwapResult, error) {
	h.pass("Swap")
	defer h.pass("the end of Swap")
	return h.Sequence.Swap(ctx, owner, q)
}

func (h gatedHandle) CompareAndSet(
	ctx context.Context, owner uint64, state sequence.State, c engine.Comparison,
) (uint64, error) {
	h.pass("CompareAndSet")
	defer h.pass("the end of CompareAndSet")
	return h.Sequence.CompareAndSet(ctx, owner, state, c)
}

func (h gatedHandle) Turn(ctx context.Context, owner uint64, do engine.TurnAction) (engine.TurnResult, error) {
	h.pass("Turn")
	defer h.pass("the end of Turn")
	return h.Sequence.Turn(ctx, owner, do)
}

func (h gatedHandle) Position(ctx context.Context) (engine.Position, error) {
	h.pass("Position")
	defer h.pass("the end of Position")
	return h.Sequence.Position(ctx)
}

func (h gatedHandle) Free(owner uint64) bool {
	h.pass("Free")
	return h.Sequence.Free(owner)
}

func (h gatedHandle) Epoch() uint64 {
	h.pass("Epoch")
	return h.Sequence.Epoch()
}

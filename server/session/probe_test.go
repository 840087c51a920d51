package session_test

import (
	"context"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/wireclient"
	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/server/session"
	"seqd/server/session/values"
)

// probe is a backend that lets a test make allocations wait, see the audit records, and see which functions of the
// session have called it.
type probe struct {
	session.Backend
	t *testing.T

	slow      atomic.Bool // No allocation is answered at once, as if each needed the Raft log.
	stingy    atomic.Bool // An allocation returns only CACHE values, however many the session requests.
	holdsNext atomic.Bool // The next allocation waits until the test answers it.
	arrived   chan *request
	requests  atomic.Int64         // Number of allocations. On a follower, each would be a round trip to the leader.
	lockedBy  atomic.Uint64        // The session that has locked a sequence, or 0. Its lock covers all sequences.
	lagging   atomic.Pointer[view] // What the node has applied, if that is not everything.

	mu      sync.Mutex
	held    []*request
	callers map[uintptr]bool // The program counters on the stacks of all calls since trace.
	woke    bool             // A request has woken a parked session since trace.
	records []auditRecord
}

// auditRecord holds the arguments of Sequence.Took.
type auditRecord struct {
	pid   uint32
	block sequence.Block
}

// view is the state of a node at one point of the Raft log.
type view struct {
	catalog  *engine.Catalog
	id       engine.SequenceID
	position engine.Position // Position of the sequence id.
}

func newProbe(t *testing.T) *probe { return &probe{t: t, arrived: make(chan *request, 1)} }

// trace starts to record the functions that call the backend, directly or indirectly.
func (p *probe) trace() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.callers = map[uintptr]bool{}
	p.woke = false
}

// parked is an element of a trace that shows that the session gave up its goroutine while a request was pending.
const parked = "(parked)"

// traced ends the trace and returns the names of the functions, without their import paths.
func (p *probe) traced() (functions []string) {
	p.mu.Lock()
	defer p.mu.Unlock()

	for pc := range p.callers {
		name := runtime.FuncForPC(pc - 1).Name() // pc is a return address.
		functions = append(functions, name[strings.LastIndexByte(name, '/')+1:])
	}

	p.callers = nil
	if p.woke {
		functions = append(functions, parked)
	}

	slices.Sort(functions)
	return slices.Compact(functions)
}

func (p *probe) noteCallers() {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.callers != nil {
		var stack [32]uintptr
		for _, pc := range stack[:runtime.Callers(3, stack[:])] {
			p.callers[pc] = true
		}
	}
}

// takeRecords returns the audit records since the previous call.
func (p *probe) takeRecords() []auditRecord {
	p.mu.Lock()
	defer p.mu.Unlock()
	records := p.records
	p.records = nil
	return records
}

// request is an allocation. A test that holds one controls when the leader executes it, and when the answer arrives.
type request struct {
	execute  func() // Allocates the values. Later calls do nothing.
	answer   func() // Executes the request if necessary, and lets the session continue. Later calls do nothing.
	parks    bool   // The session expects to be woken, so it does not block.
	answered chan struct{}
}

// submit starts an allocation, and reports whether it is pending.
func (p *probe) submit(allocate, wake func()) (r *request, pending bool) {
	p.noteCallers()
	p.requests.Add(1)
	r = &request{execute: sync.OnceFunc(allocate), parks: wake != nil, answered: make(chan struct{})}
	r.answer = sync.OnceFunc(func() {
		r.execute()
		close(r.answered)
		if wake != nil {
			wake()
		}
	})

	p.mu.Lock()
	defer p.mu.Unlock()

	switch {
	case p.holdsNext.Swap(false):
		p.held = append(p.held, r)
		p.arrived <- r
	case p.slow.Load():
		p.woke = p.woke || r.parks
		go r.answer()
	default:
		r.execute()
		return r, false
	}

	return r, true
}

// wait waits for the answer. If the statement is canceled first, wait withdraws the request.
func (r *request) wait(ctx context.Context) error {
	select {
	case <-r.answered:
		return nil
	default:
	}

	select {
	case <-r.answered:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// hold sends messages, and returns their first allocation, which waits until the test answers it.
func (p *probe) hold(c *client, in messages) *request {
	p.t.Helper()
	p.holdsNext.Store(true)
	c.start(in)

	select {
	case r := <-p.arrived:
		return r
	case <-time.After(wireclient.Timeout):
		p.t.Fatalf("%+v did not wait for the backend", in[0])
		return nil
	}
}

// answerAll answers the requests that a test has left waiting.
func (p *probe) answerAll() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, r := range p.held {
		r.answer()
	}
}

// view returns the current state of the catalog and of a sequence in the schema public. Storing it in p.lagging makes
// the node show that state until a session calls CatchUp.
func (p *probe) view(name string) *view {
	catalog := p.Backend.Catalog()
	db, _ := catalog.Database("postgres")
	public, _ := db.Schema("public")
	seq, _ := db.Sequence(public.OID, name)
	id := engine.SequenceID{Database: db.OID, Sequence: seq.OID}
	position, _ := p.Backend.Replicated(id)

	return &view{catalog, id, position}
}

func (p *probe) Catalog() *engine.Catalog {
	p.noteCallers()
	if v := p.lagging.Load(); v != nil {
		return v.catalog
	}
	return p.Backend.Catalog()
}

func (p *probe) Replicated(id engine.SequenceID) (engine.Position, bool) {
	if v := p.lagging.Load(); v != nil && v.id == id {
		return v.position, true
	}
	return p.Backend.Replicated(id)
}

func (p *probe) CatchUp(context.Context) error {
	p.lagging.Store(nil)
	return nil
}

func (p *probe) Lock(ctx context.Context, owner uint64, id engine.SequenceID) (engine.Position, error) {
	p.lockedBy.Store(owner)
	return p.Backend.Lock(ctx, owner, id)
}

func (p *probe) Unlock(owner uint64) { p.lockedBy.CompareAndSwap(owner, 0) }

func (p *probe) LockRows(
	ctx context.Context, owner uint64, key engine.LockTag, modes engine.LockModes, try bool,
) (bool, error) {
	p.lagging.Store(nil) // Locking a table brings the node up to date.
	return p.Backend.LockRows(ctx, owner, key, modes, try)
}

func (p *probe) StartAllocate(
	ctx context.Context, owner uint64, calls []engine.KeyCall, wake func(),
) (values.PendingKeys, error) {
	k := new(pendingKeys)
	allocate := func() {
		var started values.PendingKeys
		started, k.err = p.Backend.StartAllocate(ctx, owner, calls, nil)
		if k.err == nil {
			k.results, k.err = started.Wait(ctx)
		}
	}

	var pending bool
	k.request, pending = p.submit(allocate, wake)
	if !pending {
		k.answer()
	}

	return k, nil
}

type pendingKeys struct {
	*request
	results []engine.KeyResult
	err     error
}

func (k *pendingKeys) Wait(ctx context.Context) ([]engine.KeyResult, error) {
	if err := k.wait(ctx); err != nil {
		return nil, err
	}
	return k.results, k.err
}

func (p *probe) Sequence(id engine.SequenceID) values.Handle {
	if s := p.Backend.Sequence(id); s != nil {
		return probedSequence{s, p, id}
	}
	return nil
}

type probedSequence struct {
	values.Handle
	p  *probe
	id engine.SequenceID
}

func (s probedSequence) StartBlock(
	ctx context.Context, owner, n uint64, wake func(),
) (sequence.Block, uint64, values.PendingBlock, error) {
	return s.start(ctx, owner, s.blockSize(n), wake)
}

func (s probedSequence) NextRange(ctx context.Context, owner, n uint64, _ bool) (sequence.Block, uint64, error) {
	block, epoch, pending, err := s.start(ctx, owner, n, nil)
	if pending != nil {
		return pending.Wait(ctx)
	}
	return block, epoch, err
}

// blockSize rounds n up to a multiple of CACHE, as the allocator does.
func (s probedSequence) blockSize(n uint64) uint64 {
	db, _ := s.p.Backend.Catalog().DatabaseByOID(s.id.Database)
	seq, ok := db.SequenceByOID(s.id.Sequence)
	if !ok {
		return n
	}

	cache := uint64(seq.Params.Cache)
	if s.p.stingy.Load() {
		return cache
	}

	return (n + cache - 1) / cache * cache
}

func (s probedSequence) start(
	ctx context.Context, owner, n uint64, wake func(),
) (sequence.Block, uint64, values.PendingBlock, error) {
	b := new(pendingBlock)
	var pending bool
	b.request, pending = s.p.submit(func() { b.block, b.epoch, b.err = s.Handle.NextRange(ctx, owner, n, false) }, wake)
	if pending {
		return sequence.Block{}, 0, b, nil
	}

	return b.block, b.epoch, nil, b.err
}

type pendingBlock struct {
	*request
	block sequence.Block
	epoch uint64
	err   error
}

func (b *pendingBlock) Wait(ctx context.Context) (sequence.Block, uint64, error) {
	if err := b.wait(ctx); err != nil {
		return sequence.Block{}, 0, err
	}
	return b.block, b.epoch, b.err
}

func (s probedSequence) Free(owner uint64) bool {
	holder := s.p.lockedBy.Load()
	return holder == 0 || holder == owner
}

// AwaitFree is a request like an allocation. A test that keeps a sequence locked must hold the request.
func (s probedSequence) AwaitFree(ctx context.Context, _ uint64) error {
	if r, pending := s.p.submit(func() {}, nil); pending {
		return r.wait(ctx)
	}
	return nil
}

func (s probedSequence) Epoch() uint64 {
	s.p.noteCallers()
	position, _ := s.p.Replicated(s.id)
	return position.Epoch
}

func (s probedSequence) Took(pid uint32, b sequence.Block) {
	s.p.mu.Lock()
	defer s.p.mu.Unlock()
	s.p.records = append(s.p.records, auditRecord{pid, b})
}

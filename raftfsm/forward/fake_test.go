package forward

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"seqd/engine"
	"seqd/engine/counters"
	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
	"seqd/raftfsm"
	"seqd/raftfsm/allocator"
	"seqd/raftfsm/codec"
	"seqd/raftfsm/locktable"
	"seqd/raftfsm/peer"
)

// fakeCluster is a minimal replacement for Raft. There is one log, to which only the current leader appends, and
// each node applies it at its own pace. A new leader serves only after the old one has stopped, as the leader lease
// guarantees. Nodes learn of a new leader after a delay.
type fakeCluster struct {
	t      testing.TB
	faults *faults
	nodes  []*fakeNode
	start  time.Time
	ctx    context.Context
	oid    atomic.Uint32
	// connect, if set, replaces the simulated connections.
	connect func(from *fakeNode, addr string) Client
	// executed is called once for every command, including rejected ones.
	executed func(engine.Command, engine.Result)

	mu     sync.Mutex
	log    []*raft.Log
	grown  chan struct{} // Closed when an entry is appended.
	leader int           // Index of the leader; -1 if there is none.
	term   uint64
	tasks  sync.WaitGroup
}

// faults configures fault injection. Rates are per thousand. A nil *faults means no failures and no delays.
type faults struct {
	delay   time.Duration // Maximum random delay of each step.
	notSent int           // Rate of dropped requests.
	lost    int           // Rate of dropped replies.
	unknown int           // Rate of proposals with an unknown outcome.
}

func (f *faults) hits(share func(*faults) int) bool { return f != nil && rand.IntN(1000) < share(f) }

func (f *faults) sleep() {
	if f != nil && f.delay > 0 {
		time.Sleep(rand.N(f.delay))
	}
}

// fakeNode is one node of a fakeCluster, with its own state machine and allocator.
type fakeNode struct {
	fakeArchive
	c         *fakeCluster
	i         int
	fsm       *raftfsm.FSM
	allocator *allocator.Allocator
	server    *Server
	backend   *Backend
	fakeOffline
	lingers  atomic.Int64 // Duration by which the reply to the next lock request is delayed.
	isolated atomic.Bool  // The node's outgoing requests are dropped.
	freeze   atomic.Int64 // Duration for which the node is isolated and reads no reply, after its next request.

	workersUnknown atomic.Bool   // The next worker ID request has an unknown outcome.
	announced      atomic.Uint64 // The last index that was passed to Announce.

	mu        sync.Mutex
	knows     int // Index of the node that this one believes to be the leader.
	serving   uint64
	changed   chan struct{}
	responses map[uint64]chan raftfsm.Response // Keyed by log index.
	snapshots int
	paused    chan struct{} // If not nil, incoming requests block until it is closed.
}

func newCluster(t testing.TB, nodes int, f *faults) *fakeCluster {
	ctx, cancel := context.WithCancel(context.Background())
	c := &fakeCluster{t: t, faults: f, start: time.Now(), ctx: ctx, grown: make(chan struct{}), leader: -1}
	for i := range nodes {
		n := &fakeNode{
			c:         c,
			i:         i,
			fsm:       raftfsm.New("c"),
			knows:     -1,
			changed:   make(chan struct{}),
			responses: map[uint64]chan raftfsm.Response{},
		}
		n.allocator = allocator.New(allocator.Config{
			Source:    n.fsm,
			PrelogMax: 1 << 16,
			Propose: func(ctx context.Context, cmd engine.Command) (engine.Result, error) {
				return n.Execute(ctx, codec.Request{}, allocator.Locks{}, cmd)
			},
			Now: func() time.Duration { return time.Since(c.start) },
		})

		n.fsm.Observe(fakeObserver{n.allocator, n})
		n.initOffline()
		n.server = NewServer(n)
		c.nodes = append(c.nodes, n)
		c.tasks.Go(n.apply)
	}

	for _, n := range c.nodes {
		n.backend = New(Config{
			Node:    n,
			Name:    fmt.Sprint(n.i),
			Gateway: uint64(100 + n.i),
			Dial:    func(addr string) Client { return c.dial(n, addr) },
		})
		n.server.SetBackend(n.backend)
	}

	t.Cleanup(func() {
		for _, n := range c.nodes {
			n.backend.Close()
		}
		c.lead(-1)
		cancel()
		c.tasks.Wait()
	})

	return c
}

type fakeObserver struct {
	*allocator.Allocator
	n *fakeNode
}

func (o fakeObserver) Applied(index, term uint64, c engine.Command, r engine.Result) {
	if o.n.i == 0 && o.n.c.executed != nil {
		o.n.c.executed(c, r)
	}
	o.Allocator.Applied(index, term, c, r)
	o.n.noteInvalidation(index, c, r)
}

func (fakeObserver) Leased(_, _ uint64, _ codec.Lease) {}

// lead makes node i the leader. If i is -1, the cluster has no leader.
func (c *fakeCluster) lead(i int) {
	c.mu.Lock()
	old := c.leader
	c.leader = -1
	c.term++
	term := c.term
	c.mu.Unlock()

	if old >= 0 {
		c.nodes[old].serve(0)
		c.nodes[old].allocator.Stop()
	}

	for _, n := range c.nodes {
		c.tasks.Go(func() {
			c.faults.sleep()
			n.learn(i, term)
		})
	}

	if i < 0 {
		return
	}

	n := c.nodes[i]

	c.mu.Lock()
	c.leader = i
	barrier := uint64(len(c.log))
	c.mu.Unlock()

	_ = n.fsm.WaitApplied(c.ctx, barrier)
	n.allocator.LockTable().StartGracePeriod(c.names())
	n.leases.Open(term)
	n.allocator.Start(term)
	n.serve(term)
}

func (c *fakeCluster) names() (list []string) {
	for _, n := range c.nodes {
		list = append(list, fmt.Sprint(n.i))
	}
	return list
}

func (n *fakeNode) Uses() []allocator.Use { return n.allocator.Uses() }

func (n *fakeNode) Counters(id engine.SequenceID) *counters.Set { return n.fsm.Counters(id) }

func (n *fakeNode) Replicated(id engine.SequenceID) (engine.Position, bool) {
	_, pos, ok := n.fsm.Sequence(id)
	return pos, ok
}

func (n *fakeNode) serve(term uint64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.serving = term
	close(n.changed)
	n.changed = make(chan struct{})
}

// learn notifies the node of a new leader, unless a later term has already begun.
func (n *fakeNode) learn(leader int, term uint64) {
	n.c.mu.Lock()
	old := n.c.term != term
	n.c.mu.Unlock()

	n.mu.Lock()
	defer n.mu.Unlock()

	if !old {
		n.knows = leader
		close(n.changed)
		n.changed = make(chan struct{})
	}
}

func (n *fakeNode) apply() {
	for next := 0; ; next++ {
		n.c.mu.Lock()
		for len(n.c.log) == next || n.lags {
			grown := n.c.grown
			n.c.mu.Unlock()
			select {
			case <-grown:
			case <-n.c.ctx.Done():
				return
			}
			n.c.mu.Lock()
		}

		l := n.c.log[next]
		n.c.mu.Unlock()

		n.c.faults.sleep()
		r := n.fsm.Apply(l).(raftfsm.Response)

		n.mu.Lock()
		if done := n.responses[l.Index]; done != nil {
			delete(n.responses, l.Index)
			done <- r
		}
		n.mu.Unlock()
	}
}

// propose appends a command to the log if the session still holds its locks.
func (n *fakeNode) propose(id codec.Request, h allocator.Locks, cmd engine.Command) (raftfsm.Response, error) {
	unpin, err := n.allocator.Pin(h, cmd)
	if err == locktable.ErrLocksLost {
		r, err := n.log(codec.Entry{Request: id, Command: allocator.Rejected(cmd)})
		if err == nil && !r.Repeated {
			r.Result.Err = locktable.ErrLocksLost
		}
		return r, err
	}

	if err != nil {
		return raftfsm.Response{}, err
	}

	r, err := n.log(codec.Entry{Request: id, Command: cmd})
	if r.Result.Err != nil {
		r.Index = 0
	}

	unpin(r.Index)
	return r, err
}

func (n *fakeNode) log(e codec.Entry) (none raftfsm.Response, _ error) {
	n.mu.Lock()
	term := n.serving
	n.mu.Unlock()

	e.Term = term
	data, err := codec.EncodeEntry(e)
	if err != nil {
		return none, err
	}

	done := make(chan raftfsm.Response, 1)
	n.c.faults.sleep()
	c := n.c

	c.mu.Lock()
	if c.leader != n.i || c.term != term {
		c.mu.Unlock()
		return none, allocator.ErrNotServing
	}

	index := uint64(len(c.log) + 1)

	n.mu.Lock()
	n.responses[index] = done
	n.mu.Unlock()

	c.log = append(c.log, &raft.Log{Index: index, Term: term, Type: raft.LogCommand, Data: data})
	close(c.grown)
	c.grown = make(chan struct{})
	c.mu.Unlock()

	if e.Request.Counter != 0 && c.faults.hits(func(f *faults) int { return f.unknown }) {
		return none, sqlstate.UnknownOutcome(nil)
	}

	return <-done, nil
}

// Execute implements Node.
func (n *fakeNode) Execute(
	ctx context.Context, id codec.Request, h allocator.Locks, c engine.Command,
) (engine.Result, error) {
	r, _, err := n.Change(ctx, id, h, c)
	return r, err
}

// Change implements Node.
func (n *fakeNode) Change(
	ctx context.Context, id codec.Request, h allocator.Locks, c engine.Command,
) (r engine.Result, w codec.OfflineWait, err error) {
	propose := func(c engine.Command) (engine.Result, error) {
		response, err := n.propose(id, h, c)
		w = response.Offline
		return response.Result, err
	}

	r, err = n.allocator.Execute(ctx, h.Owner, c, propose)
	return r, w, err
}

func (n *fakeNode) CheckLocks(_ context.Context, h allocator.Locks) error {
	unpin, err := n.allocator.Pin(h, nil)
	if err == nil {
		unpin(0)
	}
	return err
}

func (n *fakeNode) Catalog() *engine.Catalog   { return n.fsm.Catalog() }
func (n *fakeNode) Contents() *engine.Contents { return n.fsm.Contents() }
func (n *fakeNode) Applied() uint64            { return n.fsm.Applied() }
func (n *fakeNode) Visible() uint64            { return n.fsm.Visible() }
func (n *fakeNode) Latest() uint64             { return n.fsm.Latest() }

func (n *fakeNode) WaitApplied(ctx context.Context, index uint64) error {
	return n.fsm.WaitApplied(ctx, index)
}

func (n *fakeNode) Leader() (string, string, bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.knows < 0 {
		return "", "", false
	}
	return fmt.Sprint(n.knows), fmt.Sprint(n.knows), n.knows == n.i
}

func (n *fakeNode) LeaderChanged() <-chan struct{} {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.changed
}

func (n *fakeNode) Serving() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.serving != 0
}

func (n *fakeNode) Confirm(context.Context) error {
	if !n.Serving() {
		return allocator.ErrNotServing
	}
	return nil
}

func (n *fakeNode) Sequence(id engine.SequenceID) *allocator.Sequence {
	return n.allocator.Sequence(id)
}

func (n *fakeNode) Positions(ctx context.Context, database engine.OID, oids []engine.OID) ([]engine.Position, error) {
	return n.allocator.Positions(ctx, database, oids)
}

func (n *fakeNode) Workers(context.Context, engine.OID, engine.WorkerRequest) ([]engine.LeasedID, error) {
	if n.workersUnknown.Swap(false) {
		return nil, sqlstate.UnknownOutcome(nil)
	}
	return nil, nil
}

func (n *fakeNode) AllocateOID(context.Context) (engine.OID, error) {
	if !n.Serving() {
		return 0, allocator.ErrNotServing
	}
	return engine.OID(20000 + n.c.oid.Add(1)), nil
}

func (n *fakeNode) Lock(ctx context.Context, owner uint64, id engine.SequenceID) (engine.Position, error) {
	defer time.Sleep(time.Duration(n.lingers.Swap(0)))
	return n.allocator.Lock(ctx, owner, id)
}

func (n *fakeNode) AwaitUnlock(ctx context.Context, owner uint64, id engine.SequenceID) error {
	return n.allocator.AwaitUnlock(ctx, owner, id)
}

func (n *fakeNode) Now() time.Duration { return time.Since(n.c.start) }
func (n *fakeNode) Holds() bool        { return n.Serving() }

func (n *fakeNode) IssueCacheLease(context.Context, uint64, uint64) (uint64, time.Duration, error) {
	if !n.Serving() {
		return 0, 0, allocator.ErrNotServing
	}
	time.Sleep(n.cacheLeaseDelay)
	return n.Applied(), time.Second, nil
}

func (n *fakeNode) Silence() time.Duration   { return 0 }
func (n *fakeNode) Format() uint64           { return engine.NewestFormat }
func (n *fakeNode) Health() peer.Health      { return peer.Health{} }
func (n *fakeNode) Available() bool          { return true }
func (n *fakeNode) DiskDelay() time.Duration { return 0 }
func (n *fakeNode) OutOfSpace() (_, _ bool)  { return false, false }
func (n *fakeNode) Stranded() bool           { return false }
func (n *fakeNode) Require(uint64)           {}

func (n *fakeNode) Locks() []engine.LockState {
	return n.allocator.Locks()
}

func (n *fakeNode) Unlock(owner uint64) { n.allocator.Unlock(owner) }

func (n *fakeNode) LockTag(
	ctx context.Context, owner uint64, tag engine.LockTag, r locktable.TagRequest,
) (bool, error) {
	defer time.Sleep(time.Duration(n.lingers.Swap(0)))
	return n.allocator.LockTable().LockTag(ctx, owner, tag, r)
}

func (n *fakeNode) LockRows(ctx context.Context, owner uint64, q locktable.RowRequest) (locktable.RowAnswer, error) {
	return n.allocator.LockTable().LockRows(ctx, n, owner, q)
}

func (n *fakeNode) Announce(index uint64) { n.announced.Store(index) }

func (n *fakeNode) AnnounceTo(_ string, index uint64) { n.Announce(index) }

func (n *fakeNode) UnlockTag(owner uint64, tag engine.LockTag, exclusive bool) {
	n.allocator.LockTable().UnlockTag(owner, tag, exclusive)
}

func (n *fakeNode) LocksReclaimed(node string) error {
	return n.allocator.LockTable().LocksReclaimed(node)
}
func (*fakeNode) WallTime(context.Context) (int64, error) { return time.Now().UnixMilli(), nil }

func (n *fakeNode) Checkpoint(context.Context) error {
	n.mu.Lock()
	n.snapshots++
	n.mu.Unlock()
	n.allocator.Checkpoint()
	return nil
}

// pause blocks incoming requests for the duration d.
func (n *fakeNode) pause(d time.Duration) {
	paused := make(chan struct{})
	n.mu.Lock()
	n.paused = paused
	n.mu.Unlock()

	time.Sleep(d)

	n.mu.Lock()
	n.paused = nil
	n.mu.Unlock()
	close(paused)
}

// create creates a sequence through this node.
func (n *fakeNode) create(t testing.TB, name string, change func(*sequence.Params)) *Sequence {
	t.Helper()

	d, err := engine.CreateOptions(nil)
	if err != nil {
		t.Fatal(err)
	}
	if change != nil {
		change(&d.Params)
	}

	oid, err := n.backend.AllocateOID(t.Context())
	if err != nil {
		t.Fatal(err)
	}

	put := &engine.PutSequence{
		Sequence: engine.Sequence{
			OID:         oid,
			Schema:      engine.PublicNamespace,
			Name:        name,
			Owner:       engine.BootstrapSuperuser,
			Persistence: engine.Permanent,
			Params:      d.Params,
		},
		Position: &sequence.State{LastValue: d.Params.Start},
	}
	_, err = n.backend.Commit(t.Context(), 1, &engine.Commit{
		Database: engine.PostgresDatabase,
		Writes:   []engine.Write{put},
	})
	if err != nil {
		t.Fatal(err)
	}

	s := n.backend.Sequence(engine.SequenceID{Database: engine.PostgresDatabase, Sequence: oid})
	if s == nil {
		t.Fatal("the sequence is missing after its commit")
	}

	return s
}

// order changes the sequence's order setting.
func (s *Sequence) order(t testing.TB, order engine.Order) {
	t.Helper()
	s.alter(t, func(def *engine.Sequence) { def.Order = order })
}

// alter changes the sequence's definition, and keeps its position.
func (s *Sequence) alter(t testing.TB, change func(*engine.Sequence)) {
	t.Helper()

	db, _ := s.b.Catalog().DatabaseByOID(s.id.Database)
	def, _ := db.SequenceByOID(s.id.Sequence)
	next := *def
	change(&next)

	put := &engine.PutSequence{Sequence: next, Expect: def.Version, Move: engine.MoveNone}
	_, err := s.b.Commit(t.Context(), 1, &engine.Commit{Database: s.id.Database, Writes: []engine.Write{put}})
	if err != nil {
		t.Fatal(err)
	}
}

// at returns the handle of the same sequence on another node.
func (s *Sequence) at(t testing.TB, n *fakeNode) *Sequence {
	t.Helper()

	if err := n.backend.CatchUp(t.Context()); err != nil {
		t.Fatal(err)
	}

	other := n.backend.Sequence(s.id)
	if other == nil {
		t.Fatal("the sequence is missing after CatchUp")
	}

	return other
}

// waitLimit is how long value waits. The tickers of a Backend keep virtual time running, so synctest cannot detect a
// deadlock.
const waitLimit = 45 * time.Second

func value(t testing.TB, s *Sequence, owner uint64) int64 {
	t.Helper()

	ctx, cancel := context.WithTimeout(context.Background(), waitLimit)
	defer cancel()

	b, _, err := s.Next(ctx, owner)
	if err != nil {
		t.Fatal(err)
	}

	return b.First
}

func wantCode(t testing.TB, err error, code sqlstate.Code) {
	t.Helper()
	if got := sqlstate.CodeOf(err); got != code {
		t.Errorf("error %v, want %s", err, code)
	}
}

func contextEnded() (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx, cancel
}

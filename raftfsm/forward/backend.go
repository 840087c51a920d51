package forward

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"seqd/engine"
	"seqd/raftfsm/allocator"
	"seqd/raftfsm/codec"
	"seqd/raftfsm/usage"
)

// Config is what a Backend needs.
type Config struct {
	Node Node
	// Dial returns the client for a node's cluster address; see peer.Transport.Client.
	Dial func(addr string) Client
	// Gateway names this process in request IDs. 0: a random number, which is right
	// unless a test wants to know it.
	Gateway uint64
	// MaxWait is how long a request waits for a leader to be there. 0: DefaultMaxWait.
	MaxWait time.Duration
	// Usage has the statistics of sequences; nil: there are none.
	Usage *usage.Table
	// Name is the node's, for those who ask who took a value, and Keep how much is kept of that.
	Name string
	Keep Keep
}

// Defaults.
const (
	DefaultMaxWait = 10 * time.Second
	// callTimeout is how long a call may take that waits for nothing but the log. The cluster port
	// notices a dead connection sooner.
	callTimeout = 5 * time.Second
)

// Backend is the cluster as sessions on this node see it.
type Backend struct {
	node        Node
	dial        func(addr string) Client
	gateway     uint64
	maxWait     time.Duration
	callTimeout time.Duration

	ctx   context.Context // ends with Close
	end   context.CancelFunc
	tasks sync.WaitGroup

	route    atomic.Pointer[route]
	routing  sync.Mutex // held to change route
	requests requests
	locks    locks
	keys     keys
	rows     rowLocks
	oids     oids
	grant    grant
	calls    atomic.Int64 // to leaders, for tests
	usage    *usage.Table
	name     string
	bounds   Keep
	blocks   blocks
	reporter reporter
	arrived  atomic.Bool // see Arrive

	mu        sync.RWMutex
	sequences map[engine.SequenceID]*Sequence
	waiters   sync.Pool
	sweepAt   int // size of sequences at which the dropped ones are looked for
}

// New returns a Backend. Close must be called in the end.
func New(c Config) *Backend {
	if c.Gateway == 0 {
		c.Gateway = max(1, rand.Uint64())
	}
	if c.MaxWait == 0 {
		c.MaxWait = DefaultMaxWait
	}
	b := &Backend{
		node: c.Node, dial: c.Dial, gateway: c.Gateway, maxWait: c.MaxWait, callTimeout: callTimeout, usage: c.Usage, name: c.Name, bounds: c.Keep,
		sequences: map[engine.SequenceID]*Sequence{}, sweepAt: sweepMin,
	}
	b.ctx, b.end = context.WithCancel(context.Background())
	b.requests.init(c.Gateway)
	b.locks.owners, b.locks.taken = map[uint64]*holder{}, map[uint64]map[engine.SequenceID]takenLock{}
	b.keys.held, b.keys.wake = map[uint32]map[ownedKey]*keyGrant{}, make(chan struct{}, 1)
	b.waiters.New = func() any { return &waiter{done: make(chan struct{}, 1)} }
	b.rows.stacks = map[uint64]*stack{}
	b.grant.wake = make(chan struct{}, 1)
	b.look()
	b.tasks.Go(b.follow)
	b.tasks.Go(b.keepGrant)
	b.tasks.Go(b.keep)
	if b.usage != nil {
		b.startReports()
	}
	return b
}

// Close gives back the values that this node has in stock, and all locks, and ends what is under
// way. There must be no sessions any more.
func (b *Backend) Close() {
	b.returnStocks()
	b.reportLast()
	b.end()
	b.tasks.Wait()
}

// Catalog returns the newest catalog that this node has applied.
func (b *Backend) Catalog() *engine.Catalog { return b.node.Catalog() }

// Contents returns the newest catalog and rows that this node has applied.
func (b *Backend) Contents() *engine.Contents { return b.node.Contents() }

// Leads tells whether this node leads and serves, as far as it knows.
func (b *Backend) Leads() bool { return b.route.Load().self }

// Silence returns how long ago this node heard from the leader, 0 if it leads.
func (b *Backend) Silence() time.Duration { return b.node.Silence() }

// CatchUp waits until this node has applied all that the leader had applied when it was asked. A
// session calls it before it says that something does not exist, since another session may just
// have created it.
func (b *Backend) CatchUp(ctx context.Context) error {
	var index uint64
	err := b.run(ctx, &operation{
		kind: kindApplied, request: func() *request { return &request{} },
		local: func(ctx context.Context) error {
			index = b.node.Applied()
			return b.node.Confirm(ctx)
		},
		answer: func(p *reply) { index = p.applied },
	})
	return b.caughtUp(ctx, index, err)
}

// Arrive waits until this node has caught up with the leader once since it started. Before that
// the node may show a state from long ago. Later calls cost nothing.
func (b *Backend) Arrive(ctx context.Context) error {
	if b.arrived.Load() {
		return nil
	}
	err := b.CatchUp(ctx)
	if err == nil {
		b.arrived.Store(true)
	}
	return err
}

// caughtUp waits until this node has applied index, which the leader has named. If err is set it
// returns err at once.
func (b *Backend) caughtUp(ctx context.Context, index uint64, err error) error {
	if err != nil || b.await(ctx, index, b.maxWait) {
		return err
	}
	if ctx.Err() != nil {
		return allocator.Canceled(ctx)
	}
	return b.errNoLeader(nil)
}

// serving returns an error if this node does not serve.
func (b *Backend) serving() error {
	if !b.node.Serving() {
		return allocator.ErrNotServing
	}
	return nil
}

// MayNotify refuses as long as a member may be there that does not know notifications in a commit.
func (b *Backend) MayNotify() error {
	if f := b.node.Format(); f < codec.NotificationsFormat {
		return codec.ErrOldFormat(f)
	}
	return nil
}

// Checkpoint compacts the logs of this node and the leader. After it the next nextval of every
// sequence writes to the log.
func (b *Backend) Checkpoint(ctx context.Context) error {
	if err := b.node.Checkpoint(ctx); err != nil {
		return err
	}
	return b.run(ctx, &operation{
		kind: kindCheckpoint, request: func() *request { return &request{} }, waits: true,
		local:  func(context.Context) error { return b.serving() },
		answer: func(*reply) {},
	})
}

// oids are OIDs that the leader gave this node in advance.
type oids struct {
	mu   sync.Mutex
	from *route
	list []engine.OID
}

// oidBlock is how many OIDs are asked for at a time.
const oidBlock = 32

// AllocateOID returns an OID that no object has or had. After a change of the leader two sessions
// may get the same one. Then the log refuses the later commit with 40001.
func (b *Backend) AllocateOID(ctx context.Context) (oid engine.OID, err error) {
	if r := b.route.Load(); !r.self {
		if oid, ok := b.oids.take(r); ok {
			return oid, nil
		}
	}
	err = b.run(ctx, &operation{
		kind: kindOIDs, request: func() *request { return &request{count: oidBlock} },
		local: func(ctx context.Context) (err error) {
			oid, err = b.node.AllocateOID(ctx)
			return err
		},
		answer: func(p *reply) {
			list := make([]engine.OID, p.body.count(oidBlock))
			for i := range list {
				list[i] = engine.OID(p.body.uint32())
			}
			if len(list) == 0 {
				p.body.fail()
				return
			}
			oid = list[0]
			b.oids.put(p.from, list[1:])
		},
	})
	return oid, err
}

func (o *oids) take(r *route) (engine.OID, bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.from != r || len(o.list) == 0 {
		return 0, false
	}
	oid := o.list[0]
	o.list = o.list[1:]
	return oid, true
}

func (o *oids) put(r *route, list []engine.OID) {
	o.mu.Lock()
	o.from, o.list = r, list
	o.mu.Unlock()
}

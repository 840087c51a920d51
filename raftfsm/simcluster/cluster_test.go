package simcluster

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"seqd/raftfsm/archive"
	"seqd/raftfsm/node"
)

// cluster is the state of one simulation run.
type cluster struct {
	seed              uint64
	begun             time.Time
	net               *network
	members           []*member
	history           history
	log               commitLog
	rules             *rules
	timing            node.Timing
	size              int
	prelogMax         uint64
	snapshotThreshold uint64
	trailingLogs      uint64
	past              past
	think             time.Duration // Think time between two requests of a session.
	delays            int           // One in this many proposals is delayed; 0 disables delays.
	delay             time.Duration // Maximum delay of a proposal.
	redefines         int           // Additional redefine requests per 100 requests.
	workload          []*seq        // The sequences that are created at the start.
	verbose           bool
	upgraded          bool // The cluster must begin with createAsBefore.
	locksHold         bool // No fault in this run can cause a lock to be lost.
	rows              int  // Percentage of requests that operate on rows.
	lingers           bool // See lingering.
	careless          bool // See options.careless.
	reduces           bool // Sessions set an offline sequence only right after they have reduced its period.
	nextvalOnly       bool // All sessions only call nextval.
	smallRows         bool // No transaction on rows needs chunks.
	padded            bool // Every ALTER … RESTART is committed in chunks.

	wrong *member // The member that mistreats an entry, or nil. See wrong_test.go.

	archive func(*process) archive.Options // If set, it returns the archive options of a new process.

	retired        atomic.Bool // The cluster has been lost or replaced, and need not answer any more.
	quiet          atomic.Bool // Tells the sessions to stop.
	lostCalls      atomic.Int64
	names          atomic.Int64
	rewinds        atomic.Int64 // Number of positions that were chosen for offline sequences.
	exclusiveFault atomic.Bool  // A fault is running that must not overlap with itself.
	notices        atomic.Int64 // Number of notices about a wait for a silent node.
	changes        atomic.Int64 // Number of transactions that have tried to change rows.

	rejoin atomic.Pointer[rejoin] // The latest rejoin, or nil.

	mu         sync.Mutex
	rng        *rand.Rand
	failures   []string
	exclusives []exclusive
	seqs       []*seq
	dropped    map[*seq]bool
	used       map[int64]bool
	processes  []*process      // Every process that was started.
	healed     time.Duration   // Time at which all faults were healed.
	served     []time.Duration // Time from healing to the first value, for each sequence and node.
}

// random returns an independent random source. Each part of the run has its own, so that its numbers do not depend
// on how many another part consumes.
func (c *cluster) random() *rand.Rand {
	c.mu.Lock()
	defer c.mu.Unlock()
	return rand.New(rand.NewPCG(c.rng.Uint64(), c.rng.Uint64()))
}

// unique returns a position that no other setval or restart uses.
func (c *cluster) unique(rng *rand.Rand) int64 {
	c.mu.Lock()
	defer c.mu.Unlock()

	for {
		v := 1 + rng.Int64N(1<<40)
		if !c.used[v] {
			c.used[v] = true
			return v
		}
	}
}

func (c *cluster) name() string { return fmt.Sprint("t", c.names.Add(1)) }

func (c *cluster) add(q *seq) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.seqs = append(c.seqs, q)
}

func (c *cluster) dropping(q *seq) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.dropped[q] = true
	c.seqs = slices.DeleteFunc(c.seqs, func(x *seq) bool { return x == q })
}

func (c *cluster) maybeDropped(q *seq) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.dropped[q]
}

// pick returns a random sequence, biased toward the first ones.
func (c *cluster) pick(rng *rand.Rand) *seq {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.seqs[min(rng.IntN(len(c.seqs)), rng.IntN(len(c.seqs)))]
}

func (c *cluster) proposalDelay() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.delays == 0 || c.rng.IntN(c.delays) > 0 {
		return 0
	}
	if c.rng.IntN(4) > 0 {
		return time.Duration(c.rng.Int64N(int64(c.delay / 100)))
	}

	return time.Duration(c.rng.Int64N(int64(c.delay)))
}

// newCluster derives the parameters of a run from its seed.
func newCluster(seed uint64, o options) *cluster {
	rng := rand.New(rand.NewPCG(seed, 0x5eed))
	c := &cluster{
		seed:     seed,
		rng:      rng,
		begun:    time.Now(),
		dropped:  map[*seq]bool{},
		used:     map[int64]bool{},
		verbose:  os.Getenv("SIM_VERBOSE") != "",
		careless: o.careless,
	}
	c.history.clock = new(atomic.Int64)
	c.log.init(c)
	c.rules = newRules(c.fail)
	c.net = newNetwork(c.random())
	election := time.Duration(150+rng.IntN(600)) * time.Millisecond
	c.timing = node.Timing{
		Election: election,
		Commit:   time.Duration(5+rng.IntN(20)) * time.Millisecond,
		Lease:    time.Duration(400+rng.IntN(2000)) * time.Millisecond,
	}
	c.timing.Renew = c.timing.Lease / time.Duration(3+rng.IntN(3))
	c.prelogMax = []uint64{0, 50, 1000, node.DefaultPrelogMax}[rng.IntN(4)]
	c.snapshotThreshold = uint64(20 + rng.IntN(200))
	c.trailingLogs = c.snapshotThreshold / 2
	c.think = time.Duration(5+rng.IntN(60)) * time.Millisecond
	c.delays = []int{0, 10, 100}[rng.IntN(3)]
	c.delay = 4 * election

	c.size = 3
	if rng.IntN(4) == 0 {
		c.size = 5
	}

	c.workload = workload()
	c.rows = 20
	if o.adjust != nil {
		o.adjust(c)
	}

	for i := range c.size {
		c.members = append(c.members, &member{
			c:      c,
			index:  i,
			name:   string(rune('A' + i)),
			addr:   string(rune('A' + i)),
			image:  newImage(),
			rate:   0.9 + 0.2*rng.Float64(),
			offset: time.Duration(rng.Int64N(int64(1000 * time.Hour))),
		})
	}

	return c
}

// workload returns the default set of initial sequences.
func workload() []*seq {
	down := plain(1)
	down.Increment = -3
	down.Start = 1 << 40
	down.Min = -1 << 62
	down.Max = 1 << 62
	ring := plain(1)
	ring.Max = 50
	ring.Cycle = true

	return []*seq{
		{name: "plain", params: plain(1)},
		{name: "set", params: plain(1), sets: true},
		{name: "cached", params: plain(10), sets: true},
		{name: "down", params: down, sets: true},
		{name: "wide", params: plain(1000)},
		{name: "ring", params: ring},
	}
}

// assemble starts all nodes and creates the sequences.
func (c *cluster) assemble() bool {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()

	switch rng := c.random(); {
	case c.archive != nil: // A simulated disk cannot remember an unfinished cluster in the archive.
	case c.upgraded || rng.IntN(4) == 0:
		if err := c.members[0].createAsBefore(); err != nil {
			c.fail("the cluster could not be created: %v", err)
		}
	case rng.IntN(2) == 0:
		l := c.members[0].start()
		time.Sleep(time.Duration(rng.Int64N(int64(3 * l.disk.latency)))) // A creation has three writes.
		c.note("crash %s during the creation", l.m.name)
		l.crash(false)
	}

	if c.past == noPast {
		return c.startMembers(ctx, c.members) && c.createObjects(ctx)
	}
	return c.startMembers(ctx, c.members[:1]) && c.createObjects(ctx) && c.writePast(ctx) &&
		c.startMembers(ctx, c.members)
}

// startMembers starts the given members one after another, and waits until each is ready. The first is the founder.
func (c *cluster) startMembers(ctx context.Context, members []*member) bool {
	for i, m := range members {
		if i == 0 {
			m.start()
		} else {
			m.start(members[0].addr)
		}

		if !c.until(ctx, m.ready) {
			c.fail("%s did not start in time", m.name)
			return false
		}
	}

	return true
}

// setupSession returns a session on the founder.
func (c *cluster) setupSession() *session {
	l, s := c.members[0].open()
	return &session{c: c, name: "setup", owner: 1, rng: c.random(), process: l, on: s.backend, rest: map[*seq]*rest{}}
}

// createObjects creates the sequences and tables of the workload.
func (c *cluster) createObjects(ctx context.Context) bool {
	x := c.setupSession()
	for _, q := range c.workload {
		if err := x.make(ctx, q); err != nil {
			c.fail("sequence %s could not be created: %v", q.name, err)
			return false
		}
	}

	if err := x.makeTables(ctx); err != nil {
		c.fail("the tables could not be created: %v", err)
		return false
	}

	return true
}

// until polls a condition until it holds. It returns false if ctx is done first.
func (c *cluster) until(ctx context.Context, what func() bool) bool {
	for !what() {
		if sleep(ctx, 10*time.Millisecond) != nil {
			return false
		}
	}
	return true
}

// leader returns a member that is serving, or nil if there is none. Two members may both consider themselves the
// leader.
func (c *cluster) leader(but ...*member) *member {
	for _, m := range c.members {
		if slices.Contains(but, m) {
			continue
		}
		if l, s := m.open(); s != nil && !l.over.Load() && s.node.Serving() {
			return m
		}
	}

	return nil
}

// heal ends all faults.
func (c *cluster) heal() {
	for _, a := range c.members {
		for _, b := range c.members {
			c.net.setCut(false, link{a.addr, b.addr})
			c.net.setSlow(0, link{a.addr, b.addr})
		}

		a.mishaps.Store(nil)
		if l := a.running(); l != nil {
			l.disk.heal()
			l.thaw()
		}
	}

	// A write may have failed at this very instant. Virtual time advances only once its process has exited.
	time.Sleep(time.Nanosecond)
	for _, a := range c.members {
		a.start()
	}

	c.net.mu.Lock()
	c.net.loss = 0
	c.net.mu.Unlock()

	c.mu.Lock()
	c.delays = 0
	c.healed = time.Since(c.begun)
	c.mu.Unlock()
	c.note("healed")
}

// recoveryTimeout is how long a healed cluster may take to serve on every node. It allows for failed elections, one
// lease, and the timeouts of calls to dead nodes.
const recoveryTimeout = 20 * time.Second

// recover checks that every node serves every sequence within recoveryTimeout.
func (c *cluster) recover() {
	ctx, cancel := context.WithTimeout(context.Background(), recoveryTimeout)
	defer cancel()

	var all sync.WaitGroup
	for _, m := range c.healthy() {
		for _, q := range c.base() {
			rng := c.random()
			all.Go(func() {
				if !c.until(ctx, func() bool { return c.allocateOnce(ctx, m, q, rng) }) {
					c.fail("%s does not serve %s within %v after all faults were over", m.name, q.name, recoveryTimeout)
				}
				c.mu.Lock()
				c.served = append(c.served, time.Since(c.begun)-c.healed)
				c.mu.Unlock()
			})
		}
	}

	all.Wait()
}

// base returns the sequences that are never dropped.
func (c *cluster) base() []*seq {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(c.seqs), func(q *seq) bool { return q.churn })
}

func (c *cluster) allocateOnce(ctx context.Context, m *member, q *seq, rng *rand.Rand) bool {
	x := c.sessionOn(m, m.name+"-end", rng)
	return x != nil && x.next(ctx, q)
}

// sessionOn returns a new session on a member, or nil if its node is not open.
func (c *cluster) sessionOn(m *member, name string, rng *rand.Rand) *session {
	l, s := m.open()
	if s == nil || l.over.Load() {
		return nil
	}

	return &session{
		c:       c,
		name:    name,
		owner:   1<<28 | uint64(rng.IntN(1<<27)),
		rng:     rng,
		process: l,
		on:      s.backend,
		rest:    map[*seq]*rest{},
	}
}

// finish waits until the leader has confirmed all changes, and all nodes are ready voters that have applied the same
// index. It then makes each node take a snapshot.
func (c *cluster) finish() {
	ctx, cancel := context.WithTimeout(context.Background(), recoveryTimeout)
	defer cancel()

	if c.wrong != nil {
		c.finishWrong(ctx)
		return
	}

	confirmed := func() bool {
		s := c.serving()
		return s != nil && len(s.node.Offline().Unconfirmed) == 0
	}
	if !c.until(ctx, confirmed) {
		c.fail("the changes of offline sequences are not confirmed within %v", recoveryTimeout)
	}

	if !c.until(ctx, func() bool { return c.allReady() && c.complete() }) {
		c.fail("not all nodes are ready voters within %v", recoveryTimeout)
		for _, m := range c.members {
			if l, s := m.open(); s != nil {
				var stored string
				l.disk.set(func(d *disk) { stored = fmt.Sprint(d.image.configuration()) })
				c.fail("%s: health %+v, stored members %s", m.name, s.node.Health(), stored)
			}
		}
	}

	same := func() bool {
		var index uint64
		for _, m := range c.members {
			_, s := m.open()
			if s == nil || s.node.Applied() == 0 || (index != 0 && s.node.Applied() != index) {
				return false
			}
			index = s.node.Applied()
		}

		return true
	}
	if !c.until(ctx, same) {
		c.fail("the nodes do not apply the same within %v", recoveryTimeout)
	}

	for _, m := range c.members {
		if _, s := m.open(); s != nil {
			if err := s.node.Admin().Snapshot(ctx); err != nil {
				c.note("%s takes no snapshot at the end: %v", m.name, err)
			}
		}
	}
}

// close stops all processes. It stops the leader last, to avoid leadership transfers.
func (c *cluster) close() {
	var all sync.WaitGroup
	leader := c.leader()

	c.mu.Lock()
	lives := slices.Clone(c.processes)
	c.mu.Unlock()
	defer func() {
		for _, l := range lives {
			<-l.gone
		}
		time.Sleep(c.delay) // A node stops without waiting for a proposal that proposalDelay holds back.
	}()

	for _, m := range c.members {
		if l := m.running(); l != nil && m != leader {
			all.Go(l.stop)
		}
	}

	all.Wait()
	if leader != nil {
		if l := leader.running(); l != nil {
			l.crash(false)
			<-l.gone
		}
	}
}

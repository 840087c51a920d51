// Package node runs one member of the cluster: raft with its stores on disk or in
// memory, the state machine, the allocator that serves while this node leads, and
// the rules for when something may be said to have happened.
package node

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"seqd/engine"
	"seqd/raftfsm"
	"seqd/raftfsm/allocator"
	"seqd/raftfsm/codec"
	"seqd/raftfsm/internal/seams"
	"seqd/raftfsm/lease"
	"seqd/raftfsm/peer"
	"seqd/raftfsm/usage"
	"seqd/raftfsm/workers"
)

// DefaultPrelogMax is allocator.DefaultPrelogMax.
const DefaultPrelogMax = allocator.DefaultPrelogMax

// Config is how to run a node.
type Config struct {
	DataDir   string // created if it is not there
	Ephemeral bool   // keep nothing on disk; DataDir is ignored
	NodeID    string // "": the one in the data folder, or a new one
	// PrelogMax is how many values of a sequence may be reserved ahead of use, and
	// so be lost in a crash. 0: none, every nextval waits for the log.
	PrelogMax uint64
	Logger    *slog.Logger
	// Release is that of the program, which others are told; "": they are not.
	Release string
	// Fatal is called, once, when the node can't go on (its disk fails). nil: log
	// and end the process.
	Fatal func(error)

	// Compaction of the log; 0: the default.
	SnapshotThreshold uint64
	SnapshotInterval  time.Duration
	TrailingLogs      uint64

	// Peer is the node's cluster port; nil: a node that stays alone.
	Peer *peer.Transport
	// Join are cluster ports of the cluster that a node without one is to join. A
	// node that is a member of one ignores it, so that every start may have the same
	// options; for a node that has only ever been alone see settle. With BootstrapExpect n, n nodes with each other in Join make a cluster
	// if there is none.
	Join            []string
	BootstrapExpect int
	NonVoter        bool // join to read, never to vote or lead
	// Waiting is called now and then while Open has to wait for other nodes for more than
	// a moment, and is told for what.
	Waiting func(what string)
	// Identified is called when the node knows its cluster, and before it talks to anybody. A new
	// node that still looks for a cluster calls it with an empty ClusterID first. The caller tells
	// Peer, which tells other nodes.
	Identified func(peer.Identity)
	// Enter is called when an administrator wants this node, which is alone and has
	// nothing, to become a member of another cluster: it is to be closed, its folder
	// forgotten (Forget), and opened anew to join. nil: it can't be done.
	Enter func(peer.EnterRequest)
	// Timing of elections and leases; zero: the default. Equal on all nodes.
	Timing Timing

	// Notifications, if set, hears of notifications.
	Notifications Notifications

	// Usage, if set, counts how sequences are used.
	Usage *usage.Table

	// LogWritten, if set, hears how long each write to the log took. It must be quick.
	LogWritten func(time.Duration)

	// FreeSpace replaces the file system's answer, for tests.
	FreeSpace func() (free, total uint64, err error)

	wrapBolt      func(bolt) bolt // puts faults in, for tests
	wrapTransport func(fullTransport) fullTransport
	// Seams is for simulations.
	Seams seams.Node
	// version is the newest format that the node says it knows; 0: the truth.
	version int
	pieces  int // how many changes a log entry has at most; 0: the default
	// logBudget replaces the constant of that name, for tests.
	logBudget int64
}

// Notifications passes notifications to the sessions of this node. Its methods are called while the
// log is executed, in its order, and must not wait.
type Notifications interface {
	// Add has those of a transaction that was committed.
	Add(*engine.Commit)
	// Missed tells that a snapshot has replaced the state. There may have been notifications in
	// the part of the log that it stands for.
	Missed()
}

func (c *Config) knows() int { return cmp.Or(c.version, codec.EntryVersion) }

// Timing is how patient nodes are with each other.
type Timing struct {
	Election time.Duration // without a sign of the leader, the least time before an election
	Commit   time.Duration // how far followers lag behind when nothing new comes
	Lease    time.Duration // D of package lease
	Renew    time.Duration
}

// With defaultTiming a killed leader is replaced after 0.7 to 2.1 s, mostly less than 1.5.
//
// A follower hears from its leader every 70 to 140 ms. A timer of one to two times Election makes
// it look, and it gives the leader up if nothing came for Election. Both followers must have given
// it up, since a node that has a leader refuses its vote. The dead leader's lease runs out
// meanwhile: it ends 1.2 s after it was last asked for, which was up to 0.4 s before the death.
//
// Stalls of a process, a disk or the network that are shorter than Election go unnoticed. A longer
// stall of a single follower costs nothing either, thanks to pre-votes. With an Election of 500 ms
// a killed leader would be replaced 0.2 s sooner. But a machine on which disk and processors are
// fought for would lose a living leader now and then.
var defaultTiming = Timing{Election: 700 * time.Millisecond, Commit: 20 * time.Millisecond, Lease: lease.Duration, Renew: lease.RenewEvery}

// Node is a running member.
type Node struct {
	config     Config
	home       home // nil if ephemeral
	identity   identity
	store      *logStore // nil if ephemeral
	contents   *contents // what the data folder held at the start; nil: it is new, or there is none
	snapshots  raft.SnapshotStore
	raft       *raft.Raft
	fsm        *raftfsm.FSM
	allocator  *allocator.Allocator
	succession succession
	workers    *workers.Pools
	disk       *diskGuard // nil if ephemeral
	trans      *transport
	announced  atomic.Uint64 // see Announce

	timing   Timing
	clock    func() time.Duration
	boot     string // this boot of the machine, or life of the process
	life     string // tells this Node from any other with the same identity
	began    time.Time
	holder   *lease.Holder
	waiter   *lease.Waiter
	grants   *lease.Grants
	receipts *receipts
	bounded  *boundedLog
	voids    voids
	// rechecked is the result of Rechecked.
	rechecked  atomic.Uint64
	leadership *leadership // nil: this node does not serve; the leadership goroutine's alone
	paused     uint64      // the term in which letGo made this leader stop serving; the same goroutine's
	orders     chan func()
	changes    changes
	joining    bool                      // this node has joined a cluster, and not received its state yet
	started    atomic.Bool               // raft runs
	unsettled  atomic.Bool               // it may have to give its cluster up (settle)
	ending     atomic.Bool               // it is being shut down
	served     atomic.Pointer[time.Time] // when this node ceased to serve

	gate    gate
	pieces  chan struct{} // held by the large transaction that is being proposed
	large   uint64        // how many large transactions there were; for the holder of pieces
	stall   stall
	trouble trouble

	backups    backups
	oids       oids
	departures departures

	fatal   sync.Once
	closing sync.Once
	closed  chan struct{} // Close has finished
	leave   chan struct{} // ends the watch for leadership
	left    chan struct{}
	down    chan struct{} // raft is being shut down: futures count no more; closed by sayDown
	isDown  sync.Once
	ready   chan struct{} // served, or followed, for the first time
	once    sync.Once     // closes ready
}

// openAsIs is Open for a node whose cluster, if it has one, is the right one.
func openAsIs(ctx context.Context, c Config) (*Node, error) {
	n := newNode(c)
	if err := n.config.check(); err != nil {
		return nil, err
	}
	if err := n.openStorage(); err != nil {
		return nil, err
	}
	if err := n.findCluster(ctx); err != nil {
		return nil, errors.Join(err, n.closeStorage())
	}
	n.unsettled.Store(n.settles())
	if err := n.startRaft(ctx); err != nil {
		return nil, errors.Join(err, n.closeStorage())
	}
	go n.watchLeadership()
	switch {
	case n.joining:
		go n.arrive(ctx)
	case !n.onlyVoter():
		n.nowReady()
	}
	select {
	case <-n.ready:
		return n, nil
	case <-ctx.Done():
		end, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		return nil, errors.Join(fmt.Errorf("the node was not ready in time: %w", context.Cause(ctx)), n.Close(end))
	}
}

func newNode(c Config) *Node {
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if c.Fatal == nil {
		c.Fatal = func(err error) {
			c.Logger.Error("can't go on", "error", err)
			os.Exit(1)
		}
	}
	if c.FreeSpace == nil {
		c.FreeSpace = func() (uint64, uint64, error) { return freeSpace(c.DataDir) }
	}
	n := &Node{
		config: c, timing: c.Timing, clock: c.Seams.Clock, life: rand.Text(), began: time.Now(), orders: make(chan func()), stall: stall{begun: make(chan struct{})},
		closed: make(chan struct{}), leave: make(chan struct{}), left: make(chan struct{}),
		down: make(chan struct{}), ready: make(chan struct{}), pieces: make(chan struct{}, 1),
		departures: departures{since: map[raft.ServerID]time.Time{}, over: make(chan struct{})},
	}
	if n.timing == (Timing{}) {
		n.timing = defaultTiming
	}
	if n.clock == nil {
		n.clock = lease.NewClock().Now
	}
	n.holder, n.grants = lease.NewHolder(n.clock), lease.NewGrants(n.clock)
	if n.boot = cmp.Or(c.Seams.Boot, lease.BootID()); n.boot == "" || c.Ephemeral {
		n.boot = rand.Text() // so a lease of an earlier process counts as another holder's
	}
	return n
}

func (c *Config) check() error {
	if c.Peer == nil && (len(c.Join) > 0 || c.BootstrapExpect > 0) {
		return errors.New("a node without a cluster port can't join a cluster")
	}
	if c.BootstrapExpect > 0 && len(c.Join) == 0 {
		return errors.New("a number of nodes to expect needs their addresses to join")
	}
	return nil
}

// findCluster tells the cluster port who this node is. A new node that is to join a cluster finds
// it here.
func (n *Node) findCluster(ctx context.Context) error {
	n.waiter = lease.NewWaiter(n.identity.Node, n.boot, n.clock)
	fresh := n.home == nil || n.home.isFresh()
	if n.config.Peer == nil {
		n.identified()
		return nil
	}
	if !fresh || len(n.config.Join) == 0 {
		n.identified()
		n.config.Peer.Handle(peer.StreamAdmin, peer.AdminHandler(n.Admin()))
		return nil
	}
	n.identity.Cluster = ""
	n.identified()
	n.config.Peer.Handle(peer.StreamAdmin, peer.AdminHandler(n.Admin()))
	return n.joinOrBegin(ctx)
}

// stalled hears from the log store that it waits for disk space (or no longer).
func (n *Node) stalled(err error) {
	if err == nil {
		n.config.Logger.Info("there is disk space again: the log goes on")
		n.stall.set(false)
		n.allocator.Stalled(nil)
		return
	}
	n.config.Logger.Error("the log can't be written: waiting for disk space; reserved values are still handed out", "error", err)
	n.stall.set(true)
	n.allocator.Stalled(errDiskFull())
}

func (n *Node) failed(err error) { n.fatal.Do(func() { n.config.Fatal(err) }) }

// closeAdmin has administrators' requests refused from now on, because the raft that answers them
// is about to end.
func (c *Config) closeAdmin() {
	if c.Peer != nil {
		c.Peer.Handle(peer.StreamAdmin, func(context.Context, peer.Identity, byte, []byte) ([]byte, error) {
			return nil, allocator.ErrNotServing
		})
	}
}

// Close stops serving and commits the exact positions, so that a clean stop loses no value. It
// hands the leadership over if another node can have it, and ends raft. A follower first asks the
// leader whether it may stop (askToLeave). ctx bounds the waiting, not the closing.
func (n *Node) Close(ctx context.Context) error {
	var err error
	n.closing.Do(func() {
		defer close(n.closed)
		err = n.stop(ctx)
	})
	<-n.closed
	return err
}

func (n *Node) stop(ctx context.Context) error {
	if _, stalled := n.stall.watch(); stalled {
		n.store.stopWaiting() // or nothing below would ever end
	}
	n.succession.successor.Store(nil)
	n.askToLeave(ctx)
	close(n.leave)
	<-n.left
	term := n.stopServing()
	n.awaitProposals(ctx)
	if term == 0 {
		n.departures.end(n.paused == 0 || !n.leads(n.paused))
	} else {
		n.stopLeading(term)
		n.compact()
	}
	return n.shutdown()
}

// awaitProposals waits until every proposal that came in while the gate was open
// has its answer.
func (n *Node) awaitProposals(ctx context.Context) {
	select {
	case <-n.gate.empty():
	case <-ctx.Done():
	}
}

// compact skips the snapshot if the log has fewer than compactAt entries since the last one, which
// are replayed quickly. It also skips it if there are more than compactSize sequences, since
// writing them would take too long at a stop.
const (
	compactAt   = 1024
	compactSize = 100_000
)

// compact takes a snapshot at a stop, so that the next start is quick.
func (n *Node) compact() {
	objects := 0
	for db := range n.fsm.Catalog().Databases {
		objects += db.SequenceCount()
	}
	_, stalled := n.stall.watch() // the room that the disk guard keeps free is for snapshots, too
	if s := n.Status(); n.home == nil || stalled || objects > compactSize || s.LastIndex-s.Snapshot < compactAt {
		return
	}
	if err := n.snapshot(); err != nil {
		n.config.Logger.Warn("no snapshot at the stop", "error", err)
	}
}

// shutdown ends raft and closes the files. It does not tell the allocator.
func (n *Node) shutdown() error {
	if n.store != nil {
		n.store.stopWaiting()
	}
	n.config.closeAdmin()
	n.backups.endAll()
	n.ending.Store(true)
	end := n.raft.Shutdown()
	n.sayDown()
	err := end.Error()
	return errors.Join(err, n.closeStorage())
}

// sayDown tells everybody who waits for raft that it is being shut down.
func (n *Node) sayDown() { n.isDown.Do(func() { close(n.down) }) }

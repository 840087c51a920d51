package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"seqd/protocol/sqlstate"
	"seqd/raftfsm/node/storage"
	"seqd/raftfsm/peer"
)

// Members present their cluster ID only to the addresses of other members. A call with another cluster's ID therefore
// means that this node runs where that cluster has a member. Either this node has lost that member's data, the caller
// is left over from a cluster that was replaced, or an unrelated cluster once had this address. The node yields to the
// caller in three cases:
//
//   - The node has no cluster yet. It may then join a cluster or be restored, but seqd init refuses to create one.
//   - The node's cluster was recently created from nothing, and fewer than three nodes vote in it. An operator may
//     have run seqd init after a loss of data. The caller may have no quorum, because other nodes lost their data too.
//   - The node's data comes from a restore or a recovery, and the caller is a leader with a quorum. The cluster that
//     was to be replaced is then serving clients.
//
// In all other cases the caller cannot serve, or nothing suggests that the clusters have the same sequences. The
// connection is only refused, with a warning if the caller has a quorum.

const (
	// newClusterAge is how long a cluster that was created from nothing yields to a caller without a quorum.
	newClusterAge = 24 * time.Hour
	// establishedVoters is the number of voters from which a cluster no longer yields to such a caller.
	establishedVoters = 3
	// callersMax limits the number of callers that a node remembers.
	callersMax = 64
)

// Claim records why a node must not serve: another cluster counts its address as one of its members, or its own cluster
// has lost commits. The zero value records nothing.
type Claim struct {
	mu   sync.Mutex
	by   string                 // Description of the first caller; empty if there was none.
	lost atomic.Pointer[string] // The proof of lost commits, if any; see lost_commits.go.
}

func (c *Claim) caller() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.by
}

// callers holds what a node knows about the members of other clusters that call it. Claim.mu guards the first group
// of fields.
type callers struct {
	founded  time.Time // A copy of identity.Founded.
	restored bool      // A copy of storage.Dir.Restored.
	seen     map[peer.Identity]*caller

	// published is a copy of Node.identity that is safe to read while the node is still looking for its cluster.
	published atomic.Pointer[peer.Identity]

	// ofEmpty describes the first caller while the node had no cluster, or is nil.
	ofEmpty atomic.Pointer[string]

	// replaced is a copy of storage.Dir.Superseded, or nil while the node has no data. See superseded.go.
	replaced atomic.Pointer[[]string]

	yielded  chan struct{} // See Node.Yielded.
	yielding sync.Once
}

type caller struct {
	next   time.Time // Earliest time of the next check whether the caller is a leader.
	led    bool      // An earlier check found that it was.
	warned bool      // The server log has a warning about the caller.
}

// Yielded returns a channel that is closed when the node must stop serving, for a reason that Config.Claim records. The
// caller must then end all sessions with YieldError, close the node, and open it again with the same Config.Claim. Open
// then reports the reason and does not serve.
func (n *Node) Yielded() <-chan struct{} { return n.callers.yielded }

func (c *callers) yield() { c.yielding.Do(func() { close(c.yielded) }) }

// called handles a connection from a member of another cluster.
func (n *Node) called(call peer.ForeignCall) {
	by := fmt.Sprintf("node %q (%s) of cluster %s", peer.NameOf(call.From.NodeID), call.Host, call.From.ClusterID)
	if n.callers.published.Load().ClusterID == "" {
		n.callers.ofEmpty.CompareAndSwap(nil, &by)
		return
	}

	if n.hasReplaced(call.From.ClusterID) {
		call.Supersede()
	}

	isNew := n.isNew()
	if !isNew && !n.hasQuorum(call) {
		return
	}

	warn, err := n.noteCaller(call.From, by, isNew)
	if warn {
		n.config.Logger.Warn("another cluster has a member at this address", "caller", by, "remedy",
			"If both clusters have the same sequences, stop one of them now. Otherwise, remove this address from that cluster (seqd cluster remove).")
	}
	if err != nil {
		n.config.Logger.Error("could not record that another cluster has a member at this address", "error", err)
	}
}

// noteCaller makes the node yield to the caller, or reports whether the server log still needs a warning about it. The
// node yields even if it returns an error.
func (n *Node) noteCaller(from peer.Identity, by string, isNew bool) (warn bool, err error) {
	claim := n.config.Claim
	claim.mu.Lock()
	defer claim.mu.Unlock()

	if n.callers.published.Load().ClusterID == from.ClusterID {
		return false, nil // The node has joined the caller's cluster meanwhile.
	}

	if !isNew && !n.callers.restored {
		if c := n.callers.seen[from]; c != nil && !c.warned {
			c.warned = true
			return true, nil
		}
		return false, nil
	}

	if claim.by == "" {
		err = n.store.WriteClaim(by)
		if errors.Is(err, storage.ErrClosed) {
			return false, nil // The Claim may belong to this node's successor by now.
		}
		claim.by = by
	}

	n.callers.yield()
	return false, err
}

// isNew reports whether this node has a cluster that may have been created by accident.
func (n *Node) isNew() bool {
	if n.startup.neverServed.Load() {
		return true
	}

	n.config.Claim.mu.Lock()
	founded := n.callers.founded
	n.config.Claim.mu.Unlock()

	voters := 0
	if n.life.reached(stageStarted) {
		for _, s := range n.servers() {
			if s.Suffrage == raft.Voter {
				voters++
			}
		}
	} else if n.store.Existed {
		return false // The voters are not known until Raft has read the data directory. The caller will call again.
	}

	return time.Since(founded) < newClusterAge && voters < establishedVoters
}

// hasQuorum reports whether a caller has been seen to lead twice, two election timeouts apart. Once is not enough: a
// leader that was paused keeps sending heartbeats for one election timeout before it notices that it has no quorum.
func (n *Node) hasQuorum(call peer.ForeignCall) bool {
	mu := &n.config.Claim.mu
	pause := 2 * n.timing.Election
	mu.Lock()
	c := n.callers.seen[call.From]
	if c == nil {
		if len(n.callers.seen) >= callersMax {
			clear(n.callers.seen)
		}
		c = &caller{}
		n.callers.seen[call.From] = c
	}

	due := call.Leads != nil && !time.Now().Before(c.next)
	if due {
		c.next = time.Now().Add(pause)
	}

	before := c.led
	mu.Unlock()

	if !due || !call.Leads() {
		return false
	}

	mu.Lock()
	defer mu.Unlock()

	c.led = true
	c.next = time.Now().Add(pause)
	return before
}

// loadClaim reads the origin of the data, and the claim that an earlier process has recorded. It runs before the node
// publishes that data's identity.
func (n *Node) loadClaim() {
	claim := n.config.Claim
	if proof := n.store.Dir.ReadLostCommit(); proof != "" {
		claim.lost.CompareAndSwap(nil, &proof)
	}

	n.callers.replaced.Store(new(n.store.Dir.Superseded()))

	restored := n.store.Dir.Restored()
	by, _ := n.store.Dir.ReadClaim()

	claim.mu.Lock()
	defer claim.mu.Unlock()
	n.callers.restored = restored
	claim.by = cmp.Or(by, claim.by)
}

// callerOfEmpty describes the member of a cluster that has called this empty node or its predecessor, or returns "".
func (n *Node) callerOfEmpty() string {
	return cmp.Or(n.config.Claim.caller(), *cmp.Or(n.callers.ofEmpty.Load(), new("")))
}

// forgetCaller forgets a claim that concerns data which the node no longer has.
func (n *Node) forgetCaller() {
	claim := n.config.Claim
	claim.mu.Lock()
	defer claim.mu.Unlock()
	claim.by = ""
}

// checkClaim blocks until ctx is done if the node has yielded. A standalone node whose cluster could be a mistake first
// listens for the calls of an existing one. With Config.Join, it asks those addresses instead.
func (n *Node) checkClaim(ctx context.Context) error {
	stopped := func() bool { return n.config.Claim.lost.Load() != nil || n.config.Claim.caller() != "" }
	standalone := n.config.Peer != nil && len(n.config.Join) == 0
	doubtful := n.store.Dir.Restored() || (n.config.ListenFirst && n.startup.neverServed.Load())
	if standalone && doubtful && !stopped() {
		if err := n.listen(ctx); err != nil {
			return err
		}
	}

	if stopped() {
		return n.stayStopped(ctx)
	}

	return nil
}

// listenPeriod is how long a new node listens for the members of an existing cluster before it serves.
// Every member calls all others once per election timeout (see keepReady).
func (n *Node) listenPeriod() time.Duration { return n.timing.Election * 3 / 2 }

// listen waits for the calls of another cluster's members, or until the node yields to one of them.
func (n *Node) listen(ctx context.Context) error {
	// A node with data yields only to a quorum, which takes longer to confirm (see hasQuorum).
	for _, period := range []time.Duration{n.listenPeriod(), 6 * n.timing.Election} {
		select {
		case <-time.After(period):
		case <-n.Yielded():
		case <-ctx.Done():
			return context.Cause(ctx)
		}

		n.config.Claim.mu.Lock()
		called := len(n.callers.seen) > 0
		n.config.Claim.mu.Unlock()

		if !called {
			break
		}
	}

	return nil
}

// YieldError returns the error that tells clients and operators why a node that has yielded does not serve.
func (n *Node) YieldError() *sqlstate.Error {
	if lost := n.config.Claim.lostError(); lost != nil {
		return lost
	}

	rejoin := "If this node has lost its data, restart it with an empty data directory, and with --join and the addresses of that cluster's nodes."
	if n.callers.restored {
		rejoin = "This node was restored or recovered. If it replaces that cluster, stop that cluster's nodes and move their data directories aside. " +
			"To discard this node's data and rejoin that cluster, restart it with an empty data directory and --join."
	}

	return sqlstate.Errorf(sqlstate.CannotConnectNow,
		"this node does not serve clients, because it runs at the address of a member of another cluster, "+
			"and both could return the same values: it was called by %s", n.config.Claim.caller()).
		WithHint("%s To keep this node separate instead, stop that cluster or remove this address from it (seqd cluster remove). Then %s.",
			rejoin, releaseAdvice(n.store.Dir.ClaimPath()))
}

// releaseAdvice tells the operator how to make a node forget the claim that is recorded at path, which may be "".
func releaseAdvice(path string) string {
	if path != "" {
		return fmt.Sprintf("stop this node, delete the file %s, and start the node again", storage.Absolute(path))
	}
	return "restart this node"
}

// stayStopped reports why a node that has yielded does not serve, and blocks until ctx is done.
func (n *Node) stayStopped(ctx context.Context) error {
	e := n.YieldError()
	why := e.Message + ". " + e.Hint
	if proof := n.config.Claim.lost.Load(); proof != nil {
		n.config.Logger.Error("not serving: the cluster has lost commits",
			"detail", *proof, "effect", "values may repeat", "remedy", e.Hint)
	} else {
		n.startup.refusal.Store(&why)
		n.config.Logger.Error("not serving: another cluster has a member at this address",
			"caller", n.config.Claim.caller(), "remedy", e.Hint)
	}

	if n.config.Waiting != nil {
		n.config.Waiting(why)
	}

	<-ctx.Done()
	return fmt.Errorf("%s: %w", why, context.Cause(ctx))
}

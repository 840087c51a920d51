package node

import (
	"errors"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// fullTransport combines raft.Transport with the optional interfaces that the raft library detects by type
// assertion. If a wrapper around the transport did not implement them, the library would silently disable
// pre-voting.
type fullTransport interface {
	raft.Transport
	raft.WithPreVote
	raft.WithClose
}

// transport wraps the transport of hashicorp/raft, mainly to disable the library's heartbeat fast path. The fast
// path handles heartbeats outside Raft's main loop. A heartbeat can thus advance the term while a deposed leader is
// still appending entries. Those entries get the new term, so two different entries can have the same index and
// term (hashicorp/raft issue 695). With the fast path disabled, heartbeats go through the main loop like all other
// requests.
type transport struct {
	fullTransport
	rpcs   chan raft.RPC
	closed chan struct{}
	end    sync.Once
	// stuck reports whether a write to the log store is hanging. It may be nil.
	stuck    func() bool
	collect  func(io.Reader) (io.ReadCloser, error) // Buffers an incoming snapshot; if nil, raft reads the snapshot directly.
	endsWith func(index, term uint64) bool          // Reports whether the installed snapshot ends with the given entry; may be nil.
	// Latest term in which this node has stepped down as leader. No AppendEntries request is sent for that term or
	// an earlier one.
	resigned  atomic.Uint64
	raft      atomic.Pointer[raft.Raft] // Nil until Raft has started.
	readAhead *readAhead                // Limits the commit index of incoming requests; may be nil.
	progress  followerProgress
	// skipWindow controls when a redundant AppendEntries request to a distant follower is skipped. The request is
	// skipped only if the follower has responded within this duration. Heartbeats are never skipped.
	//
	// The raft library continually sends requests that contain nothing new. A new entry must wait for such a
	// request to finish, which costs half a round trip on average. Skipping avoids that delay. The drawback is that
	// a leader takes up to this duration longer to notice a partition.
	skipWindow time.Duration
}

// errStuck is returned instead of sending AppendEntries while the leader's log store hangs. Otherwise raft would
// keep sending heartbeats, which would prevent the other nodes from electing a leader that can write.
var errStuck = errors.New("a write to this node's Raft log is blocked")

// errResigned is returned instead of sending AppendEntries after the leader has resigned for lack of progress.
// Without heartbeats, the other nodes elect a new leader.
var errResigned = errors.New("this node has stepped down as leader")

// errNotMember is returned instead of sending AppendEntries to a removed node that has stopped responding. The raft
// library keeps trying for up to 20 seconds, and a new node at that address would yield to the calls (see claim.go).
var errNotMember = errors.New("the node was removed from the cluster")

func (t *transport) isRemoved(id raft.ServerID) bool {
	r := t.raft.Load()
	return r != nil && !slices.ContainsFunc(r.GetConfiguration().Configuration().Servers, func(s raft.Server) bool { return s.ID == id })
}

// AppendEntries implements raft.Transport.
func (t *transport) AppendEntries(id raft.ServerID, to raft.ServerAddress, a *raft.AppendEntriesRequest, r *raft.AppendEntriesResponse) error {
	switch {
	case t.isStuck():
		return errStuck
	case a.Term <= t.resigned.Load():
		return errResigned
	case t.progress.progressOf(a.Term, id).since.IsZero() && t.isRemoved(id):
		return errNotMember
	}
	if t.progress.isRedundant(id, a, t.skipWindow) {
		*r = raft.AppendEntriesResponse{RPCHeader: a.RPCHeader, Term: a.Term, LastLog: a.PrevLogEntry, Success: true}
		return nil
	}
	a.Entries = a.Entries[:entriesToSend(a.Entries)]
	sent := time.Now()
	err := t.fullTransport.AppendEntries(id, to, a, r)
	if err != nil {
		t.progress.failed(id, a)
		return err
	}
	t.progress.answered(id, a, r, time.Since(sent))
	return nil
}

// RequestVote implements raft.Transport.
func (t *transport) RequestVote(id raft.ServerID, to raft.ServerAddress, a *raft.RequestVoteRequest, r *raft.RequestVoteResponse) error {
	return retryStale(func() error { return t.fullTransport.RequestVote(id, to, a, r) })
}

// RequestPreVote implements raft.WithPreVote.
func (t *transport) RequestPreVote(id raft.ServerID, to raft.ServerAddress, a *raft.RequestPreVoteRequest, r *raft.RequestPreVoteResponse) error {
	return retryStale(func() error { return t.fullTransport.RequestPreVote(id, to, a, r) })
}

// retryStale sends an idempotent request, and repeats it if it fails without a timeout. The raft library keeps up to
// raftPool idle connections to each node, and does not notice that they close when that node restarts. It sends
// each vote request only once, so such a connection would delay the election by an election timeout.
func retryStale(send func() error) error {
	began, err := time.Now(), send()
	for i := 0; err != nil && i < raftPool && time.Since(began) < raftTimeout; i++ {
		err = send()
	}
	return err
}

// maxMessageBytes is the maximum size of the entries in one AppendEntries request, unless a single entry is larger.
// It limits how much must be resent if the connection breaks.
const maxMessageBytes = 1 << 20

// entriesToSend returns how many of the entries fit in one AppendEntries request. The caller may safely cut the
// remaining entries from the request. The raft library notices where the shortened request ends, and sends the rest
// in later requests.
func entriesToSend(entries []*raft.Log) int {
	size := 0
	for i, x := range entries {
		if size += len(x.Data); size > maxMessageBytes && i > 0 {
			return i
		}
	}
	return len(entries)
}

func (t *transport) isStuck() bool { return t.stuck != nil && t.stuck() }

// wrapTransport wraps t and starts passing its incoming requests to Raft. The other arguments may be nil; see the
// fields transport.collect, transport.endsWith and transport.readAhead.
func wrapTransport(t fullTransport, collect func(io.Reader) (io.ReadCloser, error), endsWith func(index, term uint64) bool,
	ahead *readAhead) *transport {
	w := &transport{fullTransport: t, collect: collect, endsWith: endsWith, readAhead: ahead, rpcs: make(chan raft.RPC), closed: make(chan struct{})}
	go w.forward()
	return w
}

// SetHeartbeatHandler implements raft.Transport. It ignores the handler, so that heartbeats go through Raft's main
// loop instead of the unsafe fast path (see the type transport).
func (t *transport) SetHeartbeatHandler(func(raft.RPC)) {}

// Consumer implements raft.Transport. The channel carries requests from other nodes, and synthetic requests that
// this node sends to its own Raft instance.
func (t *transport) Consumer() <-chan raft.RPC { return t.rpcs }

func (t *transport) forward() {
	in := t.fullTransport.Consumer()
	for {
		select {
		case rpc := <-in:
			if snapshot, ok := rpc.Command.(*raft.InstallSnapshotRequest); ok && t.collect != nil {
				go t.receive(rpc, snapshot)
				continue
			}
			if a, ok := rpc.Command.(*raft.AppendEntriesRequest); ok {
				t.deliverEntries(rpc, a)
				continue
			}
			if _, ok := rpc.Command.(*raft.RequestPreVoteRequest); ok {
				t.demoteStuckCandidate()
			}
			t.deliver(rpc)
		case <-t.closed:
			return
		}
	}
}

// deliverEntries passes an incoming AppendEntries request to Raft. See read_ahead.go for the changes to its commit index.
func (t *transport) deliverEntries(rpc raft.RPC, a *raft.AppendEntriesRequest) {
	var repeat *raft.AppendEntriesRequest
	if r := t.readAhead; r != nil {
		a, repeat = r.limitCommit(a), r.repeatAfter(a)
	}
	rpc.Command = t.afterSnapshot(a)
	t.deliver(rpc)
	if repeat != nil {
		t.deliver(raft.RPC{Command: t.afterSnapshot(repeat), RespChan: make(chan raft.RPCResponse, 1)})
	}
}

// afterSnapshot adapts a request whose predecessor is the last entry of the installed snapshot. The raft library would
// look up that entry in the log and fail. Its index and term are known to match, so afterSnapshot sets them to 0, which
// makes the library skip the lookup. Other requests are returned unchanged.
func (t *transport) afterSnapshot(a *raft.AppendEntriesRequest) *raft.AppendEntriesRequest {
	if a.PrevLogEntry == 0 || t.endsWith == nil || !t.endsWith(a.PrevLogEntry, a.PrevLogTerm) {
		return a
	}
	known := *a
	known.PrevLogEntry, known.PrevLogTerm = 0, 0
	return &known
}

// deliver passes an incoming request to Raft. It delivers nothing once the transport is closed, because
// logStore.write closes the transport to isolate the node after a failed write.
func (t *transport) deliver(rpc raft.RPC) {
	select {
	case <-t.closed:
		return
	default:
	}
	select {
	case t.rpcs <- rpc:
	case <-t.closed:
	}
}

// Close implements raft.WithClose.
func (t *transport) Close() error {
	t.end.Do(func() { close(t.closed) })
	return t.fullTransport.Close()
}

// electAtOnce makes this node start an election immediately instead of after the election timeout. It does so by
// injecting a TimeoutNow request, as in a leadership transfer. Such an election deposes even a healthy leader.
func (t *transport) electAtOnce(id raft.ServerID, address raft.ServerAddress) {
	go t.deliver(raft.RPC{
		Command:  &raft.TimeoutNowRequest{RPCHeader: t.header(id, address)},
		RespChan: make(chan raft.RPCResponse, 1),
	})
}

// header returns the header of a Raft request from the given sender.
func (t *transport) header(id raft.ServerID, address raft.ServerAddress) raft.RPCHeader {
	return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(id), Addr: t.EncodePeer(id, address)}
}

// newLoopback returns an in-memory transport for a standalone node, which is connected only to itself.
func newLoopback(address raft.ServerAddress) fullTransport {
	_, t := raft.NewInmemTransport(address)
	t.Connect(address, t)
	return t
}

// These are the settings of Raft's network transport. Allowing only one request in flight disables pipelining,
// which can deadlock when a follower stalls (hashicorp/raft issue 612). Pipelining would gain nothing, because
// reserving sequence values needs only a few commits per second.
const (
	raftPool     = 3
	raftTimeout  = 1500 * time.Millisecond
	raftInFlight = 1
	// stuckAfter is the number of election timeouts after which a write to the Raft log is considered hung.
	stuckAfter = 3
)

func (n *Node) newTransport(endsWith func(index, term uint64) bool) *transport {
	var t fullTransport
	if n.config.Peer == nil {
		t = newLoopback(raft.ServerAddress(n.identity.Node))
	} else {
		t = raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
			Stream: n.config.Peer.RaftLayer(), MaxPool: raftPool, Timeout: raftTimeout, MaxRPCsInFlight: raftInFlight,
			Logger: n.logger("transport"),
		})
	}
	if n.config.wrapTransport != nil {
		t = n.config.wrapTransport(t)
	}
	w := wrapTransport(t, n.collect, endsWith, n.readAhead)
	w.skipWindow = n.timing.Election / 4
	if n.store != nil && n.config.Peer != nil {
		w.stuck = func() bool { return n.store.busyFor() > stuckAfter*n.timing.Election }
	}
	return w
}

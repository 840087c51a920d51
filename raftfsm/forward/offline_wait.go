package forward

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"seqd/protocol/sqlstate"
	"seqd/raftfsm/codec"
	"seqd/raftfsm/offline"
)

// A command that invalidates an offline sequence may have to wait for an unreachable node for more than an hour. The
// wait is therefore a separate request, which follows the commit. It holds no lock and no request ID, can be canceled,
// and continues on the next leader.

// offlineWaits holds the waits that sessions have not started yet.
type offlineWaits struct {
	any    atomic.Bool // Whether the map is not empty. It can be read without holding mu.
	mu     sync.Mutex
	owners map[uint64]codec.OfflineWait
}

// add merges the wait of a command into the earlier waits of the same session.
func (w *offlineWaits) add(owner uint64, wait codec.OfflineWait) {
	if wait.Index == 0 {
		return
	}

	w.mu.Lock()
	defer w.mu.Unlock()

	if w.owners == nil {
		w.owners = map[uint64]codec.OfflineWait{}
	}

	old := w.owners[owner]
	w.owners[owner] = codec.OfflineWait{Index: max(old.Index, wait.Index), Seconds: max(old.Seconds, wait.Seconds)}
	w.any.Store(true)
}

func (w *offlineWaits) take(owner uint64) (codec.OfflineWait, bool) {
	if !w.any.Load() {
		return codec.OfflineWait{}, false
	}

	w.mu.Lock()
	defer w.mu.Unlock()

	wait, ok := w.owners[owner]
	delete(w.owners, owner)
	w.any.Store(len(w.owners) > 0)
	return wait, ok
}

// pruneOfflineWaits forgets the waits that are over. A session that closes therefore leaves nothing behind.
func (b *Backend) pruneOfflineWaits() {
	w := &b.offline.waits
	if !w.any.Load() {
		return
	}

	w.mu.Lock()
	defer w.mu.Unlock()

	maps.DeleteFunc(w.owners, func(_ uint64, wait codec.OfflineWait) bool { return b.settled(wait) })
	w.any.Store(len(w.owners) > 0)
}

// settled reports whether this node's copy of the replicated state shows that a wait is over.
func (b *Backend) settled(w codec.OfflineWait) bool {
	if b.node.Applied() < w.Index {
		return false
	}

	// A single node waits only for removed members. Read the members first, so that a removal in between is not missed.
	_, members := b.node.Membership()
	changes := b.node.Offline().Unconfirmed
	return offline.Settled(changes) ||
		(members <= 1 && !slices.ContainsFunc(changes, func(c codec.OfflineChange) bool { return c.Node != "" }))
}

const (
	// firstOfflinePoll is how long the leader may delay its first reply to a wait. The delay is short, so that the
	// error for an early cancellation can name the nodes.
	firstOfflinePoll = 100 * time.Millisecond
	// offlinePoll is how long the leader may delay the other replies. The client receives a NOTICE after that time.
	offlinePoll = time.Second
)

// AwaitOffline waits until no node can return values of an offline sequence that the session's commands have
// invalidated. It covers the commands since its previous call, and returns at once if there are none. The session must
// call it before it acknowledges those commands to its client.
//
// If the wait lasts longer than about a second, AwaitOffline calls notify once, on the caller's goroutine. Every error
// is 40003 (statement_completion_unknown), and says that the change is committed.
func (b *Backend) AwaitOffline(ctx context.Context, owner uint64, notify func(*sqlstate.Error)) error {
	w, ok := b.offline.waits.take(owner)
	if !ok {
		return nil
	}

	began := time.Now()
	lag := offline.WorstLag(w)
	answered := began
	for limit := firstOfflinePoll; !b.settled(w); limit = offlinePoll {
		var next offline.Lag
		err := b.run(ctx, &operation{
			kind:    kindOfflineWait,
			request: func() *request { return &request{entry: appendWaitRequest(nil, w, limit)} },
			local: func(ctx context.Context) (err error) {
				next, err = b.node.OfflineLag(ctx, w, limit)
				return err
			},
			answer: func(p *reply) { next = p.body.lag() },
		})
		if err != nil {
			lag.Left -= time.Since(answered)
			return lag.Error(err)
		}

		lag = next
		answered = time.Now()
		if len(lag.Nodes) == 0 {
			break
		}
		if notify != nil && answered.Sub(began) >= offlinePoll {
			notify(lag.Notice())
			notify = nil
		}
	}

	return nil
}

// offlineWait handles a kindOfflineWait request.
func (s *Server) offlineWait(ctx context.Context, q *request) ([]byte, error) {
	r := reader{b: q.entry}
	w := r.offlineWait()
	limit := r.millis()
	if err := r.end(); err != nil {
		return nil, errInvalidRequest(kindOfflineWait, err)
	}

	lag, err := s.node.OfflineLag(ctx, w, min(limit, offlinePoll))
	if err != nil {
		return nil, err
	}

	return appendLag(nil, lag), nil
}

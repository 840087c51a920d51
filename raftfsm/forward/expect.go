package forward

import (
	"context"
	"encoding/binary"
	"sync"

	"seqd/engine"
	"seqd/protocol/sqlstate"
)

// kindExpect announces nextval calls; see allocator.Sequence.Expect. The request's entry lists the sequence IDs.
const kindExpect byte = 40

// maxExpected is the maximum number of sequences in one kindExpect request.
const maxExpected = 1 << 13

// expectations collects the sequences that this node's sessions are about to use, until they are sent to the leader.
// They are only hints, so a failed request is not retried.
type expectations struct {
	mu          sync.Mutex
	pending     []engine.SequenceID
	sent        chan struct{} // Closed when the request for the pending sequences has finished.
	sending     bool          // The sendExpected goroutine is running.
	unsupported *route        // The route to a leader whose release does not support kindExpect.
}

// Expect announces that a session is about to call nextval, so that the leader can reserve values for several
// sequences in one log entry. It allocates no value and never blocks.
func (s *Sequence) Expect() {
	if s.keepsOffline() {
		return // The node cache is refilled in the background.
	}
	r := s.b.route.Load()
	if r.self {
		s.local.Expect()
		return
	}
	if r.client == nil || s.cache.any.Load() {
		return
	}
	e := &s.b.expected
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.unsupported == r || len(e.pending) == maxExpected {
		return
	}
	if e.pending = append(e.pending, s.id); len(e.pending) == 1 {
		e.sent = make(chan struct{})
	}
	if !e.sending {
		// The first sequence does not wait for the announcement, so that the two round trips overlap.
		e.sending = true
		s.b.spawn(s.b.sendExpected)
		return
	}
	sent := e.sent
	s.announced.Store(&sent)
}

// awaitAnnouncement waits until the leader has received the announcement that includes the sequence, if there is one.
// Requests for values could otherwise overtake the announcement, and each would need its own commit.
func (s *Sequence) awaitAnnouncement(ctx context.Context) {
	sent := s.announced.Load()
	if sent == nil {
		return
	}
	select {
	case <-*sent:
	case <-s.b.route.Load().superseded:
	case <-ctx.Done():
	}
	s.announced.CompareAndSwap(sent, nil)
}

// sendExpected sends one request at a time until no sequence is pending.
func (b *Backend) sendExpected() {
	e := &b.expected
	e.mu.Lock()
	defer e.mu.Unlock()
	for len(e.pending) > 0 {
		list, sent, r := e.pending, e.sent, b.route.Load()
		e.pending = nil
		e.mu.Unlock()
		err := b.announceExpected(r, list)
		close(sent)
		e.mu.Lock()
		if sqlstate.CodeOf(err) == sqlstate.FeatureNotSupported {
			e.unsupported = r
		}
	}
	e.sending = false
}

// announceExpected sends a kindExpect request. It bypasses Backend.ask, which would conclude from a rejection that the
// leader does not support kindExecute either.
func (b *Backend) announceExpected(r *route, list []engine.SequenceID) error {
	if r.client == nil {
		return errLeaderUnknown
	}
	q := &request{gateway: b.gateway, applied: b.node.Applied()}
	for _, id := range list {
		q.entry = binary.AppendUvarint(binary.AppendUvarint(q.entry, uint64(id.Database)), uint64(id.Sequence))
	}
	ctx, cancel := b.callContext(r, false, 0)
	defer cancel()
	_, err := r.client.Call(ctx, kindExpect, q.encode(kindExpect))
	return err
}

// expect handles a kindExpect request. It ignores sequences that do not exist.
func (s *Server) expect(_ context.Context, q *request) ([]byte, error) {
	r := reader{b: q.entry}
	for n := 0; n < maxExpected && len(r.b) > 0; n++ {
		id := engine.SequenceID{Database: engine.OID(r.uint32()), Sequence: engine.OID(r.uint32())}
		if r.failed {
			break
		}
		if seq := s.node.Sequence(id); seq != nil {
			seq.Expect()
		}
	}
	if err := r.end(); err != nil {
		return nil, sqlstate.Errorf(sqlstate.ProtocolViolation, "invalid list of expected sequences from another node: %w", err)
	}
	return nil, nil
}

package forward

import (
	"context"
	"encoding/binary"
	"errors"
	"time"

	"seqd/engine"
	"seqd/engine/counters"
	"seqd/protocol/sqlstate"
	"seqd/raftfsm/allocator"
	"seqd/raftfsm/codec"
	"seqd/raftfsm/keyed"
)

// Allocate executes a session's keyed calls exactly once, and returns one result per call. The calls share a log entry
// with those of other sessions (see package keyed).
//
// Canceling ctx withdraws the calls if they have not been proposed. Otherwise Allocate waits for their outcome, because
// a value that does not reach its client is a gap. Only the error 40003 (statement_completion_unknown) means that
// values may have been allocated.
func (b *Backend) Allocate(ctx context.Context, owner uint64, calls []engine.KeyCall) ([]engine.KeyResult, error) {
	pending, err := b.StartAllocate(ctx, owner, calls, nil)
	if err != nil {
		return nil, err
	}
	return pending.Wait(ctx)
}

// PendingKeys is a request that StartAllocate has started. Wait must be called exactly once.
type PendingKeys = interface {
	Wait(context.Context) ([]engine.KeyResult, error)
}

// StartAllocate is like Allocate, but does not wait for the outcome. If wake is not nil, it is called when the outcome
// is known, and must not block.
func (b *Backend) StartAllocate(ctx context.Context, _ uint64, calls []engine.KeyCall, wake func()) (PendingKeys, error) {
	if !b.allocates.Load() {
		if err := b.RequireFormat(ctx, codec.KindsFormat); err != nil {
			return nil, err
		}
		b.allocates.Store(true)
	}
	if ctx.Err() != nil {
		return nil, allocator.Canceled(ctx)
	}
	t, start := b.allocations.Add(calls, wake)
	if start {
		// Close does not wait for the sender. A proposal on this node can block until the node itself is closed.
		go b.sendAllocations()
	}
	return ticket{t}, nil
}

// ticket implements PendingKeys.
type ticket struct{ *keyed.Ticket }

func (t ticket) Wait(ctx context.Context) ([]engine.KeyResult, error) {
	if !received(ctx, t.Done()) {
		t.Cancel(allocator.Canceled(ctx))
		<-t.Done()
	}
	return t.Results, t.Err
}

// sendAllocations proposes batches until the queue is empty. While there is no leader, the calls wait in the queue,
// where their sessions can withdraw them.
func (b *Backend) sendAllocations() {
	var retry retryState
	for batch := b.allocations.Take(); batch != nil; batch = b.allocations.Take() {
		r := b.route.Load()
		results, err := b.proposeAllocate(&engine.Allocate{Calls: batch.Calls})
		if kindOf(err) != failedSafe {
			retry = retryState{}
			b.allocations.Complete(batch, results, err)
			continue
		}
		timeout := b.maxWait
		if b.ctx.Err() != nil {
			timeout = 0
		}
		b.allocations.Retry(batch, timeout, b.errNoLeader(err))
		retry.failed(err)
		retry.pause(r, b.ctx.Done())
	}
}

// proposeAllocate makes one attempt to commit the command. If that attempt may have had an effect, it repeats the
// command under the same request ID until it learns the result or maxWait has passed. An error such as a full disk does
// not end these repetitions, because it says nothing about the first attempt.
func (b *Backend) proposeAllocate(c *engine.Allocate) ([]engine.KeyResult, error) {
	counter, err := b.requests.begin(b.ctx)
	if err != nil {
		return nil, allocator.ErrNotServing
	}
	defer b.requests.end(counter)
	if b.ctx.Err() != nil {
		return nil, allocator.ErrNotServing
	}
	var result engine.Result
	o := &operation{
		kind:    kindAllocate,
		request: (&proposal{b: b, counter: counter, command: c}).encode,
		local: func(ctx context.Context) (err error) {
			result, err = b.node.Execute(ctx, b.requests.id(counter), allocator.Held{}, c)
			return err
		},
		answer: func(p *reply) { result = p.body.keyResults(len(c.Calls)) },
	}
	for t := (retryState{}); ; {
		r := b.route.Load()
		err := b.attempt(context.Background(), r, o)
		switch {
		case err == nil && result.Err != nil:
			return nil, result.Err
		case err == nil:
			return result.Keys, nil
		case errors.Is(err, errMalformed):
			return nil, sqlstate.UnknownOutcome(err)
		}
		if t.failed(err); !t.lost {
			return nil, err
		}
		if b.ctx.Err() != nil || time.Since(t.since) >= b.maxWait {
			if kindOf(err) != failedFinal {
				err = b.errNoLeader(err)
			}
			return nil, sqlstate.UnknownOutcome(err)
		}
		t.pause(r, b.ctx.Done())
	}
}

// CatchUpKeys is like CatchUp, but also waits for the allocations that the leader has acknowledged while it applies
// a large commit in the background. On a follower, it therefore waits for that commit too.
func (b *Backend) CatchUpKeys(ctx context.Context) error {
	if b.node.Format() < codec.KindsFormat {
		// The leader may run a release that does not know kindLatest.
		if err := b.CatchUp(ctx); err != nil || b.node.Format() < codec.KindsFormat {
			return err
		}
	}
	var index uint64
	err := b.run(ctx, &operation{
		kind: kindLatest, request: func() *request { return &request{} },
		local:  b.node.Confirm, // The leader's own state includes every allocation that it has acknowledged.
		answer: func(p *reply) { index = p.body.uint() },
	})
	return b.caughtUp(ctx, index, err)
}

// latest handles the request of CatchUpKeys.
func (s *Server) latest(ctx context.Context, _ *request) ([]byte, error) {
	return binary.AppendUvarint(nil, s.node.Latest()), s.node.Confirm(ctx)
}

// Counters returns the keys and requests of a sequence. It reads this node's state, so call CatchUpKeys first.
func (b *Backend) Counters(_ context.Context, id engine.SequenceID) (*counters.Set, error) {
	return b.node.Counters(id), nil
}

// allocate executes the batch of keyed calls that another node has forwarded.
func (s *Server) allocate(ctx context.Context, q *request) ([]byte, error) {
	e, err := codec.DecodeEntry(q.entry)
	if err != nil {
		return nil, sqlstate.Errorf(sqlstate.ProtocolViolation, "invalid command from another node: %w", err)
	}
	if _, ok := e.Command.(*engine.Allocate); !ok || e.Request.Gateway != q.gateway || e.Request.Counter == 0 {
		return nil, sqlstate.New(sqlstate.ProtocolViolation, "invalid command from another node: the command type or the request ID is wrong")
	}
	// The sender cancels the call when it gives up on this leader. It then repeats the command under the same ID.
	r, err := s.node.Execute(context.WithoutCancel(ctx), e.Request, allocator.Held{}, e.Command)
	if err != nil {
		return nil, err
	}
	return appendKeyResults(nil, r), nil
}

func appendKeyResults(b []byte, r engine.Result) []byte {
	if b = appendBool(b, r.Err != nil); r.Err != nil {
		return appendError(b, r.Err)
	}
	for _, k := range r.Keys {
		if b = appendBool(b, k.Err != nil); k.Err != nil {
			b = appendError(b, k.Err)
			continue
		}
		b = binary.AppendUvarint(b, uint64(len(k.Values)))
		for _, v := range k.Values {
			b = binary.AppendVarint(b, v)
		}
	}
	return b
}

// keyResults reads the result of a command with the given number of calls.
func (r *reader) keyResults(calls int) engine.Result {
	if r.bool() {
		return engine.Result{Err: r.error()}
	}
	results := make([]engine.KeyResult, calls)
	for i := range results {
		if r.bool() {
			results[i].Err = r.error()
			continue
		}
		results[i].Values = make([]int64, r.count(engine.MaxAllocate))
		for j := range results[i].Values {
			results[i].Values[j] = r.int()
		}
	}
	return engine.Result{Keys: results}
}

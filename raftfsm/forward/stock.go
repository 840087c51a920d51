package forward

import (
	"context"
	"encoding/binary"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/raftfsm/allocator"
)

// stock has the values of a sequence with order "node" (engine.OrderNode) that this node has taken
// from the leader, to hand them out on its own. They are handed out like values that a session has
// cached: after AwaitCurrent, and only if they belong to the epoch that Epoch returns then.
//
// The values that a node hands out must come in the order in which it took them. So a session that
// finds the stock empty waits for the next refill. Where the leader gives nothing in advance, a
// session gets its value in the usual way; that voids the stock and the refill under way, whose
// values may be smaller. A leader needs no stock, and first uses up what it had before it led.
type stock struct {
	any    atomic.Bool // left is not 0
	mu     sync.Mutex
	epoch  uint64
	blocks []sequence.Block // in the order in which they came
	left   uint64

	pace      allocator.Pace
	low       uint64        // refill when less is left
	wanted    uint64        // by those who wait
	refill    chan struct{} // closed when the refill under way has ended; nil: there is none
	serial    uint64        // counts the events that void a refill under way
	by        uint64        // the session that took values last
	notBefore time.Duration // the next refill must not begin before; set after one that brought nothing
	trip      time.Duration // how long a refill takes, as a moving average
}

const (
	// stockSpan is how long a refill should last under load. If the leader is far away it should
	// last for tripsAhead times the time that a refill takes. The next refill is asked for when
	// half of the last one is left. That half must outlast the asking, with room for bad moments.
	stockSpan  = 250 * time.Millisecond
	tripsAhead = 8
	// stockMax bounds one refill, besides the leader's own bound.
	stockMax = 1 << 20
	// refillPause is how long after a refill that brought nothing the next one is tried.
	refillPause = 100 * time.Millisecond
	// A session that finds the stock empty waits for a refill, but other sessions may use that up
	// first. After stockTries refills it asks the leader itself.
	stockTries = 4
)

// nextPerNode takes up to cache values from the stock. ok is false if the stock has none, and the
// leader has to be asked in the usual way.
func (s *Sequence) nextPerNode(ctx context.Context, owner, cache uint64) (b sequence.Block, epoch uint64, ok bool, err error) {
	for range stockTries {
		if s.stock.any.Load() {
			if epoch, err = s.confirmed(ctx, owner); err != nil {
				return b, 0, false, err
			}
			if b, ok = s.takeStock(owner, epoch, cache); ok {
				return b, epoch, true, nil
			}
		}
		arrived := s.awaitRefill(owner, cache)
		if arrived == nil {
			break
		}
		select {
		case <-arrived:
		case <-ctx.Done():
			return b, 0, false, allocator.Canceled(ctx)
		}
	}
	return b, 0, false, nil
}

// confirmed returns the epoch whose values may be handed out now. It waits while another owner has
// the sequence locked.
func (s *Sequence) confirmed(ctx context.Context, owner uint64) (uint64, error) {
	for {
		if err := s.b.AwaitCurrent(ctx); err != nil {
			return 0, err
		}
		if s.Free(owner) { // only after AwaitCurrent does this node surely know of a lock
			return s.Epoch(), nil
		}
		if err := s.AwaitFree(ctx, owner); err != nil {
			return 0, err
		}
	}
}

// takeStock takes up to n values of an epoch, and starts a refill if few are left.
func (s *Sequence) takeStock(owner, epoch, n uint64) (sequence.Block, bool) {
	k := &s.stock
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.left == 0 || k.epoch != epoch {
		return sequence.Block{}, false
	}
	k.by = owner
	n = min(n, k.blocks[0].Count())
	head, rest, more := k.blocks[0].Cut(n)
	if more {
		k.blocks[0] = rest
	} else {
		k.blocks = slices.Delete(k.blocks, 0, 1)
	}
	k.left -= n
	k.any.Store(k.left > 0)
	k.pace.Use(n)
	if k.left < k.low {
		s.startRefill()
	}
	return head, true
}

// awaitRefill returns a channel that is closed when the refill under way has ended. It starts one
// if there is none, and returns nil if that is not possible.
func (s *Sequence) awaitRefill(owner, n uint64) <-chan struct{} {
	k := &s.stock
	k.mu.Lock()
	defer k.mu.Unlock()
	k.wanted, k.by = k.wanted+n, owner
	s.startRefill()
	if k.refill == nil {
		k.wanted = 0
	}
	return k.refill
}

// startRefill asks the leader for values in the background, unless that is under way or
// of no use; s.stock.mu is held.
func (s *Sequence) startRefill() {
	k, r, now := &s.stock, s.b.route.Load(), s.b.node.Now()
	if r.client == nil || k.refill != nil || now < k.notBefore {
		return
	}
	by := k.by
	want := min(max(k.pace.Step(now, max(stockSpan, tripsAhead*k.trip), stockMax), k.wanted), stockMax)
	done, serial := make(chan struct{}), k.serial
	k.refill, k.low, k.wanted = done, want/2, 0
	go func() {
		defer close(done)
		f, ok := s.fetchAhead(r, by, want)
		then := s.b.node.Now()
		k.mu.Lock()
		defer k.mu.Unlock()
		k.refill = nil
		k.trip += (then - now - k.trip) / 8
		switch {
		case !ok:
			k.notBefore = then + refillPause
		case serial == k.serial && s.b.route.Load() == r:
			s.skip(k.add(f.Block, f.Epoch), engine.SkippedBySetval)
			s.b.reporter.stocked(s)
		default: // this node may have handed out greater values
			s.Unused(0, f.Block, engine.SkippedByNode, true)
		}
	}()
}

// add adds values to the stock, unless they are of an older epoch, and so void. It returns how many
// values were void, there or here. mu is held.
func (k *stock) add(b sequence.Block, epoch uint64) (void uint64) {
	switch {
	case epoch < k.epoch:
		return b.Count()
	case epoch > k.epoch:
		void = k.left
		k.epoch, k.blocks, k.left = epoch, nil, 0
	}
	k.blocks = append(k.blocks, b)
	k.left += b.Count()
	k.any.Store(true)
	return void
}

// passed voids the stock and the refill under way, because a session got a greater value from the
// leader directly.
func (s *Sequence) passed() {
	k := &s.stock
	k.mu.Lock()
	defer k.mu.Unlock()
	k.serial++
	for _, left := range k.blocks {
		s.Unused(0, left, engine.SkippedByNode, true)
	}
	k.blocks, k.left = nil, 0
	k.any.Store(false)
}

// fetchAhead asks the leader once for values to hand out later. ok is false if it gave none.
func (s *Sequence) fetchAhead(r *route, by, want uint64) (f allocator.Fetch, ok bool) {
	ctx, cancel := s.b.callContext(r, false, 0)
	defer cancel()
	p, err := s.b.ask(ctx, r, kindAhead, &request{id: s.id, owner: uint32(by), count: uint32(want)})
	if err != nil {
		return f, false
	}
	list := make([]allocator.Fetch, p.body.count(1))
	if p.body.fetches(list) != nil || len(list) == 0 || list[0].Err != nil {
		return f, false
	}
	s.b.await(s.b.ctx, list[0].Epoch, lagMax) // until then this node takes them for void
	return list[0], true
}

// ahead answers kindAhead: it gives a node values that the node will hand out on its own, as one
// fetch, or none.
func (s *Server) ahead(ctx context.Context, q *request) ([]byte, error) {
	seq, err := s.sequence(q.id)
	if err != nil {
		return nil, err
	}
	f := seq.NextAhead(ctx, uint64(q.count))
	seq.DrawnBy(s.gateways.owner(q.gateway, q.owner))
	switch {
	case f.Err != nil:
		return nil, f.Err
	case f.Block.Increment == 0:
		return binary.AppendUvarint(nil, 0), nil
	}
	return appendFetches(binary.AppendUvarint(nil, 1), []allocator.Fetch{f}), nil
}

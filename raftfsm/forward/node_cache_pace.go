package forward

import (
	"context"
	"encoding/binary"
	"time"

	"seqd/raftfsm/allocator"
)

// byPace is the cachePolicy of a sequence without the option "offline". The size of a refill follows the rate at which
// this node uses values. Each refill is one kindAhead request, which is not retried.
type byPace struct{ s *Sequence }

// paceState is the state of the policy byPace. It is guarded by nodeCache.mu.
type paceState struct {
	pace   allocator.Pace
	wanted uint64        // Number of values that waiting sessions need.
	rtt    time.Duration // Moving average of a refill's round-trip time.
}

const (
	// refillSpan is how long the values in one refill of the node cache should last under load. If the leader is
	// far away, they should last longer: tripsAhead times the round-trip time. The next refill is requested when
	// half of the values are used. The other half must last until the reply arrives, even during a latency spike.
	refillSpan = 250 * time.Millisecond
	tripsAhead = 8
	// maxRefill is the maximum number of values in one refill. The leader applies its own limit as well.
	maxRefill = 1 << 20
	// refillTries is how many refills of the node cache a session waits for before it asks the leader for a value
	// directly. One refill may not be enough, because other sessions can take all of its values first.
	refillTries = 4
)

func (byPace) portion(cache, _ uint64) uint64 { return cache }

func (p byPace) used(_, n uint64) {
	k := p.s.cache()
	k.paced.pace.Use(n)
	if k.left < k.low {
		p.startRefill()
	}
}

func (p byPace) awaitRefill(ctx context.Context, owner, n uint64, misses int) (retry bool, err error) {
	p.s.awaitAnnouncement(ctx)
	k := p.s.cache()

	k.mu.Lock()
	k.paced.wanted += n
	k.lastOwner = owner
	p.startRefill()

	done := k.refill
	if done == nil {
		k.paced.wanted = 0
	}
	k.mu.Unlock()

	if done != nil && !received(ctx, done) {
		return false, allocator.Canceled(ctx)
	}

	retry = done != nil && misses < refillTries
	if !retry {
		p.s.discardNodeCache() // The next value comes from the leader, so any cached values would be out of order.
	}

	return retry, nil
}

// startRefill requests values from the leader in the background. It does nothing if there is no remote leader, a
// refill is in flight, or refills are paused. nodeCache.mu must be held.
func (p byPace) startRefill() {
	s := p.s
	k, r, now := s.cache(), s.b.route.Load(), s.b.node.Now()
	if r.client == nil || k.refill != nil || now < k.notBefore {
		return
	}

	by := k.lastOwner
	serial := k.serial
	x := &k.paced
	want := min(max(x.pace.Step(now, max(refillSpan, tripsAhead*x.rtt), maxRefill), x.wanted), maxRefill)
	k.refill = make(chan struct{})
	k.low = want / 2
	x.wanted = 0

	s.b.spawn(func() {
		f := s.fetchAhead(r, by, want)
		took := s.b.node.Now() - now

		k.mu.Lock()
		defer k.mu.Unlock()

		x.rtt += (took - x.rtt) / 8
		if s.b.route.Load() != r {
			k.serial++ // This node may have been the leader in the meantime, and a leader fetches values directly.
		}

		s.finishRefill(f, serial)
	})
}

// fetchAhead makes one request to the leader for values to refill the node cache. The result has no values, or has an
// error, if the leader provided none.
func (s *Sequence) fetchAhead(r *route, by, want uint64) (none allocator.Fetch) {
	ctx, cancel := s.b.callContext(r, false, 0)
	defer cancel()

	p, err := s.b.ask(ctx, r, kindAhead, &request{id: s.id, owner: uint32(by), count: uint32(want)})
	if err != nil {
		return none
	}

	list := make([]allocator.Fetch, p.body.count(1))
	if p.body.fetches(list) != nil || len(list) == 0 {
		return none
	}

	// The leader may have allocated these values after a setval that this node has not applied yet. Wait for that
	// command, because the values cannot be used until then.
	s.b.await(s.b.ctx, list[0].Epoch, lagMax)
	return list[0]
}

// ahead allocates values for another node's cache (request kindAhead). The reply contains one block of values, or
// is empty.
func (s *Server) ahead(ctx context.Context, q *request) ([]byte, error) {
	seq, err := s.sequence(q.id)
	if err != nil {
		return nil, err
	}

	f := seq.NextAhead(ctx, uint64(q.count))
	seq.SetLastOwner(s.gateways.owner(q.gateway, q.owner))

	switch {
	case f.Err != nil:
		return nil, f.Err
	case f.Block.Increment == 0:
		return binary.AppendUvarint(nil, 0), nil
	}

	return appendFetches(binary.AppendUvarint(nil, 1), []allocator.Fetch{f}), nil
}

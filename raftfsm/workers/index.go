package workers

import (
	"container/heap"
	"math"
	"math/bits"
	"time"

	"seqd/engine"
)

// index holds the parsed leases of one database. It follows the catalog, so it is also right after REASSIGN OWNED, a
// failover or a commit with an unknown outcome.
//
// Renewals do not update the index. It therefore only suggests which leases have expired, and Pools.reclaim decides.
//
// Invariant: each lease is either in its pool's queue and bitmap, or in the set of expired leases.
type index struct {
	follower engine.WorkerIDFollower
	numbers  map[slot]*number
	pools    map[string]*pool                // The pools that have a lease that is not listed as expired.
	expired  map[engine.OID]map[*number]bool // The expired leases of each owner.
	counts   map[engine.OID]int              // Number of leases of each owner, including the expired ones.
	due      time.Duration                   // No lease in any queue is due before this time.

	lastToken   int64 // The contents of the record engine.LastToken.
	lastVersion uint64
}

// slot identifies a worker ID.
type slot struct {
	pool   string
	number int64
}

func slotOf(id *engine.WorkerID) slot { return slot{id.Pool, id.Number} }

// number is a stored worker ID. Its lease may be active or expired.
type number struct {
	*engine.WorkerID
	version uint64
	due     time.Duration // Time at which to check whether the lease has expired.
	place   int           // Position in the pool's queue.
}

// pool holds the leases of one pool that are not listed as expired. It implements heap.Interface for its queue.
type pool struct {
	queue []*number        // Ordered by due.
	taken map[int64]uint64 // Bitmap of the numbers, in words of 64.
}

func (p *pool) Len() int           { return len(p.queue) }
func (p *pool) Less(i, j int) bool { return p.queue[i].due < p.queue[j].due }

func (p *pool) Swap(i, j int) {
	p.queue[i], p.queue[j] = p.queue[j], p.queue[i]
	p.queue[i].place = i
	p.queue[j].place = j
}

func (p *pool) Push(x any) {
	n, _ := x.(*number)
	n.place = len(p.queue)
	p.queue = append(p.queue, n)
	p.taken[n.Number/64] |= 1 << (n.Number % 64)
}

func (p *pool) Pop() any {
	last := len(p.queue) - 1
	n := p.queue[last]
	p.queue[last] = nil
	p.queue = p.queue[:last]
	p.taken[n.Number/64] &^= 1 << (n.Number % 64)

	if p.taken[n.Number/64] == 0 {
		delete(p.taken, n.Number/64)
	}

	return n
}

func newIndex() index {
	return index{
		numbers: map[slot]*number{},
		pools:   map[string]*pool{},
		expired: map[engine.OID]map[*number]bool{},
		counts:  map[engine.OID]int{},
	}
}

// update applies the changes of the catalog since the previous call.
func (x *index) update(db *engine.Database) { x.follower.Follow(db, x.remove, x.add) }

func (x *index) add(id *engine.WorkerID, version uint64) {
	if id.Number == engine.LastToken {
		x.lastToken = id.Token
		x.lastVersion = version
		return
	}

	n := &number{WorkerID: id, version: version}
	x.numbers[slotOf(id)] = n
	x.counts[id.Owner]++
	x.push(n, math.MinInt64) // The next check finds out when the lease expires.
}

func (x *index) remove(id *engine.WorkerID, _ uint64) {
	if id.Number == engine.LastToken {
		x.lastToken = 0
		x.lastVersion = 0
		return
	}

	x.unlist(x.numbers[slotOf(id)])
	delete(x.numbers, slotOf(id))
	x.counts[id.Owner]--

	if x.counts[id.Owner] == 0 {
		delete(x.counts, id.Owner)
	}
}

// push adds a lease to its pool's queue.
func (x *index) push(n *number, due time.Duration) {
	if x.pools[n.Pool] == nil {
		x.pools[n.Pool] = &pool{taken: map[int64]uint64{}}
	}
	n.due, x.due = due, min(x.due, due)
	heap.Push(x.pools[n.Pool], n)
}

// unlist takes a lease out of its pool's queue, or out of the expired leases.
func (x *index) unlist(n *number) {
	if expired := x.expired[n.Owner]; expired[n] {
		delete(expired, n)
		if len(expired) == 0 {
			delete(x.expired, n.Owner)
		}
		return
	}

	p := x.pools[n.Pool]
	heap.Remove(p, n.place)
	if p.Len() == 0 {
		delete(x.pools, n.Pool)
	}
}

// schedule treats a lease as active, and sets the time of its next check.
func (x *index) schedule(n *number, due time.Duration) {
	x.unlist(n)
	x.push(n, due)
}

// expire checks the leases of a pool that are due, and lists those as expired whose deadline has passed.
func (x *index) expire(name string, now time.Duration, deadline func(*number) time.Duration) {
	for p := x.pools[name]; p != nil && p.Len() > 0 && p.queue[0].due < now; {
		n := p.queue[0]
		n.due = deadline(n)
		if n.due >= now {
			heap.Fix(p, 0)
			continue
		}

		x.unlist(n)
		if x.expired[n.Owner] == nil {
			x.expired[n.Owner] = map[*number]bool{}
		}

		x.expired[n.Owner][n] = true
	}
}

// expireAll calls expire for all pools, unless no lease is due.
func (x *index) expireAll(now time.Duration, deadline func(*number) time.Duration) {
	if x.due >= now {
		return
	}

	x.due = math.MaxInt64
	for name, p := range x.pools {
		x.expire(name, now, deadline)
		if p.Len() > 0 {
			x.due = min(x.due, p.queue[0].due)
		}
	}
}

// lowestFree returns the lowest number of a pool, starting at from, that has no lease or is listed as expired.
func (x *index) lowestFree(name string, from int64) int64 {
	p := x.pools[name]
	for p != nil {
		if free := ^p.taken[from/64] >> (from % 64); free != 0 {
			return from + int64(bits.TrailingZeros64(free))
		}
		from += 64 - from%64
	}

	return from
}

package chaos

import (
	"fmt"
	"strings"
	"sync"
	"time"
)

// phases signals the progress of the fault to the aimed clients, which time their statements to coincide with it. Each
// channel is closed in turn.
type phases struct {
	ready     sync.WaitGroup // Counts the aimed clients that are not yet in position.
	done      sync.WaitGroup // Counts the aimed clients that have not finished.
	aiming    chan struct{}  // The aimed clients take their positions.
	injecting chan struct{}  // The fault is about to start.
	injected  chan struct{}
	healing   chan struct{} // The fault is about to end.
	healed    chan struct{}
	healedAt  time.Duration // Valid once healed is closed.
}

func newPhases() *phases {
	c := func() chan struct{} { return make(chan struct{}) }
	return &phases{aiming: c(), injecting: c(), injected: c(), healing: c(), healed: c()}
}

// await waits until the channel is closed or the round ends.
func (r *round) await(phase <-chan struct{}) {
	select {
	case <-phase:
	case <-r.ctx.Done():
	}
}

// aim adds an aimed client. The fault starts when every such client has called ready or returned.
func (r *round) aim(node int, script func(c *client, ready func())) {
	r.phases.ready.Add(1)
	r.phases.done.Add(1)

	r.spawn(node, func(c *client) {
		defer r.phases.done.Done()
		ready := sync.OnceFunc(r.phases.ready.Done)
		defer ready()
		r.await(r.phases.aiming)
		script(c, ready)
	})
}

// planAimed adds the aimed clients. The victim is the node that the fault hits.
func (r *round) planAimed(victim int) {
	other := func() int { return (victim + 1 + r.rand.IntN(nodes-1)) % nodes }
	for _, kind := range lockKinds {
		for _, w := range works {
			r.aimAtHolder(r.newLock(kind), w, victim, other())
			r.aimAtWaiter(r.newLock(kind), w, victim, other())
		}
	}

	for i := range 2 {
		r.aimAtWriter(fmt.Sprintf("migrated%d", i), victim, other())
	}

	for i := range 4 * nodes {
		r.aimAtCommit(i % nodes)
	}

	for i := range 2 * nodes {
		r.aimAtLease(fmt.Sprintf("pool%d", i), i%nodes, other())
	}

	for _, g := range registers {
		r.aimAtProbe(g, victim)
		if strings.HasPrefix(g.write, "SELECT") {
			r.aim(r.rand.IntN(nodes), func(c *client, ready func()) {
				c.write(g, func(t *txn) { t.awaitFaultImpatiently(ready) })
				r.await(r.phases.healed)
				c.probe(g)
			})
		}
	}
}

// holdThroughFault returns some time after the fault has healed. The delay varies, so that the next
// statement arrives both before and after the node has noticed the fault.
func (c *client) holdThroughFault(ready func()) {
	ready()
	if c.oneIn(4) {
		c.r.await(c.r.phases.healing)
		return
	}

	c.r.await(c.r.phases.healed)
	sleep(c.r.ctx, c.upTo(1500*time.Millisecond))
}

// aimAtHolder has the victim hold a lock throughout the fault, while a rival on another node requests it.
func (r *round) aimAtHolder(l lock, w work, victim, rival int) {
	r.aim(victim, func(c *client, ready func()) { c.withLock(l, w, func() { c.holdThroughFault(ready) }) })
	r.aim(rival, func(c *client, ready func()) {
		ready()
		r.await(r.phases.injected)
		c.withLock(l, pick(c.rand, works), func() {})
	})
}

// aimAtWaiter has the victim wait for a lock that is granted during the fault. The rival then requests
// the lock again, and holds it while the victim receives the old grant.
func (r *round) aimAtWaiter(l lock, w work, victim, rival int) {
	l.name += " after a wait"
	held := make(chan struct{})
	r.aim(rival, func(c *client, ready func()) {
		signal := sync.OnceFunc(func() { close(held) })
		c.withLock(l, pick(c.rand, works), func() {
			signal()
			sleep(r.ctx, 300*time.Millisecond) // The victim's request reaches the leader.
			ready()
			r.await(r.phases.injected)
		})

		signal()
		ready()

		c.withLock(l, pick(c.rand, works), func() {
			r.await(r.phases.healed)
			sleep(r.ctx, 1500*time.Millisecond)
		})
	})

	r.aim(victim, func(c *client, ready func()) {
		r.await(held)
		ready()
		c.withLock(l, w, func() {})
	})
}

// aimAtWriter has the victim write to two tables, one of which a rival replaces during the fault.
func (r *round) aimAtWriter(table string, victim, rival int) {
	r.newLedger(table)
	r.newLedger(table + "_peer")

	r.aim(victim, func(c *client, ready func()) {
		t := c.start("insert during table swap")
		defer t.finish()
		t.exec("BEGIN")
		t.exec(t.insert(table))
		t.exec(t.insert(table + "_peer"))
		c.holdThroughFault(ready)
		t.decide("COMMIT")
	})

	r.aim(rival, func(c *client, ready func()) {
		ready()
		r.await(r.phases.injected)
		c.swapLedger(table)
	})
}

// aimAtLease lets a worker ID expire during the fault. A rival then requests it, and the old holder
// tries to renew it until some time after the fault.
func (r *round) aimAtLease(pool string, holder, rival int) {
	// pause waits briefly, and returns false once the fault has been over for the duration of a lease.
	pause := func(c *client) bool {
		sleep(r.ctx, c.upTo(workerLease/4))
		select {
		case <-r.phases.healed:
			return r.now() < r.phases.healedAt+workerLease
		default:
			return true
		}
	}

	r.aim(holder, func(c *client, ready func()) {
		late := sync.OnceFunc(func() {
			ready()
			sleep(r.ctx, workerLease+c.upTo(workerLease))
		})
		c.leaseWorkerID(pool, func() bool {
			late()
			return pause(c)
		})
	})

	r.aim(rival, func(c *client, ready func()) {
		ready()
		r.await(r.phases.injected)
		for sleep(r.ctx, workerLease); pause(c); {
			c.leaseWorkerID(pool, func() bool { return false })
		}
	})
}

// aimAtCommit sends COMMIT as the fault starts.
func (r *round) aimAtCommit(node int) {
	r.aim(node, func(c *client, ready func()) {
		t := c.start("commit during fault")
		defer t.finish()
		t.exec("BEGIN")
		for _, i := range c.rand.Perm(len(works))[:1+c.rand.IntN(len(works))] {
			t.exec(works[i](t))
		}
		t.awaitFaultImpatiently(ready)
		t.decide("COMMIT")
	})
}

// awaitFaultImpatiently returns just before or just after the fault starts. In two cases of three, the
// next statement gets a timeout or a cancel request.
func (t *txn) awaitFaultImpatiently(ready func()) {
	c := t.c
	switch limit := 20*time.Millisecond + c.upTo(400*time.Millisecond); c.rand.IntN(3) {
	case 0:
		t.setTimeout(limit)
	case 1:
		c.cancelAfter = limit
	}

	ready()
	if c.oneIn(3) {
		c.r.await(c.r.phases.injecting)
	} else {
		c.r.await(c.r.phases.injected)
	}
}

// aimAtProbe sends a probe to the victim just before the fault ends, when the node lags the most. The
// first probe fills the session's caches.
func (r *round) aimAtProbe(g register, victim int) {
	r.aim(victim, func(c *client, ready func()) {
		c.probe(g)
		ready()
		r.await(r.phases.healing)
		c.probe(g)
	})
}

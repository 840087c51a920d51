package simcluster

import (
	"context"
	"sync"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/testskip"
)

// syncEndings are the ways in which a leader's stalled sync can end. Each leaves all processes running.
var syncEndings = map[string]func(*nemesis, *process){
	"success": func(_ *nemesis, l *process) { l.disk.heal() },
	"success after a failover": func(n *nemesis, l *process) {
		n.outlastFailover()
		n.outlastFailover()
		l.disk.heal()
	},
	"I/O error": func(n *nemesis, l *process) {
		l.disk.set(func(d *disk) {
			d.broken = true
			d.release()
		})
		n.wait(n.c.timing.Election)
		l.disk.heal()
		l.m.start()
	},
	"full disk": func(n *nemesis, l *process) {
		l.disk.set(func(d *disk) {
			d.full = true
			d.release()
		})
		n.wait(n.failoverTime())
		l.disk.heal()
	},
	"power loss": func(_ *nemesis, l *process) {
		l.crash(true)
		l.m.start()
	},
	"power loss everywhere": func(n *nemesis, _ *process) { n.crashAll() },
}

// stallSync stalls the leader's disk under load, starts the given change of the members, and then ends the stall. It
// reports whether another node had stored an entry before the leader.
func (n *nemesis) stallSync(end func(*nemesis, *process), change func()) (overlapped bool) {
	var l *process
	if !n.c.until(n.over, func() bool {
		if m := n.c.leader(); m != nil {
			l = m.running()
		}
		return l != nil
	}) {
		n.c.fail("no leader serves")
		return false
	}

	n.note("stall the sync of %s", l.m.name)
	var changing sync.WaitGroup
	defer changing.Wait()

	if n.rng.IntN(2) == 0 { // The stall hits the entry that changes the members, or one that is close to it.
		changing.Go(change)
		n.wait(4 * n.c.net.delay)
		l.disk.stall()
	} else {
		l.disk.stall()
		n.wait(n.c.timing.Election / 4)
		changing.Go(change)
	}

	time.Sleep(n.c.timing.Election / 2)
	for _, m := range n.c.except(l.m) {
		if x := m.running(); x != nil && x.lastStored() > l.lastStored() {
			overlapped = true
		}
	}

	end(n, l)
	return overlapped
}

func (l *process) lastStored() (index uint64) {
	l.disk.set(func(d *disk) { index = d.image.last })
	return index
}

// retire removes a running member, and then discards its disk.
func (n *nemesis) retire(m *member) {
	m.retiring.Store(true)
	defer m.retiring.Store(false)

	if !n.c.until(n.over, func() bool { return n.c.remove(n.over, m) }) {
		n.c.fail("%s could not be removed", m.name)
	}

	m.mu.Lock()
	m.removed = true
	m.mu.Unlock()

	n.kill(m)

	m.mu.Lock()
	defer m.mu.Unlock()
	m.image, m.join = newImage(), n.c.addrs()
}

// enlist lets a retired member join again.
func (n *nemesis) enlist(m *member) {
	m.mu.Lock()
	m.removed = false
	m.mu.Unlock()

	m.start()
	if !n.c.until(n.over, m.ready) {
		n.c.fail("%s could not join", m.name)
	}
}

// TestLeaderSync ends a leader's stalled sync in every way: in a cluster of three, while it shrinks to two voters and
// to one, with one voter, and while it grows again. Every run checks that an entry is applied only when it is durable.
func TestLeaderSync(t *testing.T) {
	adjust := func(c *cluster) {
		brief(c)
		c.prelogMax = 0
		c.rows = 0
		c.delays = 0
		c.think = 100 * time.Millisecond
		c.nextvalOnly = true
	}
	for name, end := range testskip.NamedCases(t, []string{"success after a failover", "I/O error"}, syncEndings) {
		script := func(n *nemesis) {
			var cancel context.CancelFunc
			n.over, cancel = context.WithTimeout(context.Background(), 3*time.Minute)
			defer cancel()

			n.c.until(n.over, n.c.complete)
			if !n.stallSync(end, func() {}) {
				n.c.fail("the leader did not replicate during its sync")
			}

			// The changes run beside the stalls, so they need their own source of random numbers.
			operator := &nemesis{c: n.c, rng: n.c.random(), over: n.over}
			leaving := n.c.except(n.victim())
			for _, m := range leaving {
				n.stallSync(end, func() { operator.retire(m) })
			}

			n.stallSync(end, func() {})
			for _, m := range leaving {
				n.stallSync(end, func() { operator.enlist(m) })
			}
		}

		t.Run(name, func(t *testing.T) {
			runSeeds(t, 1, 3, func(seed uint64) *runResult {
				return simulate(t, seed, options{script: script, adjust: adjust})
			})
		})
	}
}

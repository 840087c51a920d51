package simcluster

import (
	"context"
	"slices"
	"sync"
	"time"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/raftfsm/archive"
	"seqd/raftfsm/peer"
)

// This file holds the scripts of archiveTrials.

var clockFaults = []fault{{"clock", 10, (*nemesis).setClock}}

// suffer injects the given faults and those of the store for a few seconds.
func (g *generation) suffer(faults ...[]fault) {
	g.injectFaults(g.faultDuration(8*time.Second), append(slices.Concat(faults...), g.parent.store.faults()...))
}

// cutOff separates the cluster from the store.
func (g *generation) cutOff() (end func()) {
	g.note("the store is unreachable")
	what := []symptom{refuses, hangs}[g.random().IntN(2)]
	return sync.OnceFunc(g.parent.store.disturb(what, 100, func(m *member) bool { return m.c == g.cluster }))
}

// successor returns an empty cluster that will restore the archive. Its clients are running, but its nodes are not.
func (g *generation) successor() *generation {
	g.outdated.Store(true)
	next := g.parent.newGeneration()
	next.restore = g.restoreID()
	next.startClients()
	return next
}

// restoreID returns the ID that an empty node would ask for.
func (g *generation) restoreID() string {
	archived, err := archive.Replay(context.Background(), g.parent.store.rows)
	if err != nil {
		g.fail("the archive could not be replayed: %v", err)
		return ""
	}
	return archived.Header.Cluster
}

// startRestored starts the nodes of a successor, and waits until they are ready.
func (g *generation) startRestored() *generation {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()

	g.restored = g.startMembers(ctx, g.members)
	if g.restored {
		g.note("restored")
		g.parent.saw(restoredLoss)
	}

	return g
}

// lose destroys the cluster, usually after it has run ahead of the archive.
func (g *generation) lose() {
	n := g.nemesis()
	n.wait(time.Second)
	if n.rng.IntN(4) > 0 {
		defer g.cutOff()()
		n.wait(2 * time.Second)
	}

	g.destroy()
}

func (g *generation) loseAndRestore() *generation {
	g.lose()
	return g.successor().startRestored()
}

func loseUnderAllFaults(g *generation) *generation {
	g.suffer(allFaults(), clockFaults)
	g = g.loseAndRestore()
	if g.restored {
		g.suffer(allFaults(), clockFaults)
	}
	return g
}

func loseUnderStoreFaults(g *generation) *generation {
	g.suffer(transfers, restarts, zombies, calm, []fault{{"branch", 10, g.branch}})
	return g.loseAndRestore()
}

func loseUnderWrongClocks(g *generation) *generation {
	for range 2 { // The second restore finds sequences that are ahead of the clock.
		g.suffer(transfers, transfers, restarts, clockFaults, clockFaults,
			[]fault{{"all clocks", 20, (*nemesis).setAllClocks}})
		g = g.loseAndRestore()
	}
	return g
}

// setAllClocks sets all wall clocks to the same wrong time.
func (n *nemesis) setAllClocks() {
	skew := time.Duration(n.rng.IntN(41)-20) * time.Minute
	n.note("all clocks are wrong by %v", skew)
	for _, m := range n.c.members {
		m.skew.Store(int64(skew))
	}
}

// revertStore reverts the store several times before a loss. Afterward, it reverts the restore.
func revertStore(g *generation) *generation {
	s := g.parent.store
	g.suffer(allFaults(), transfers, []fault{{"revert", 80, s.revertLater}})
	if !g.settle() {
		return g
	}

	rows := s.rows.Rows()
	g = g.loseAndRestore()
	g.note("the store is reverted to a time before the restore")
	s.revert(rows)

	return g
}

// attachUnderLoad adds --archive in a rolling restart, the last part of which coincides with faults.
func attachUnderLoad(g *generation) *generation {
	g.nemesis().wait(2 * time.Second)
	g.unflagged.Store(false)

	for _, m := range g.members {
		g.await("all nodes to be ready", g.allReady)
		m.running().stop()
		m.start()
	}

	g.suffer(allFaults(), transfers, []fault{{"revert", 20, g.parent.store.revertLater}})
	if !g.settle() {
		return g
	}

	return g.loseAndRestore()
}

// crashDuringRestore kills the founder after one of its appends, and repeats the command with the same flags.
func crashDuringRestore(g *generation) *generation {
	g.lose()
	g = g.successor()
	s, n, founder := g.parent.store, g.nemesis(), g.members[0]
	for i := 0; i < 2 && g.restoreID() == g.restore; i++ {
		reached, signal := context.WithTimeout(context.Background(), recoveryTimeout)
		left := 1 + n.rng.IntN(2+3000/g.parent.options.PartBytes)
		s.locked(func() {
			s.appending = func(l *process) {
				left--
				if left == 0 {
					signal()
				}
			}
		})

		end := s.disturb([]symptom{losesReply, landsLate}[n.rng.IntN(2)], 10*n.rng.IntN(2), everyMember)
		l := founder.start()
		<-reached.Done()
		n.wait(s.latency + 4*time.Millisecond)

		if l.server.Load() == nil {
			g.parent.saw(crashedRestore)
		}

		n.note("crash %s", founder.name)
		n.kill(founder)
		end()
	}

	// The last record of a restore changes the ID. If the founder has crashed after it, the operator must pass
	// the new one.
	founder.start()
	g.await("the restore's last record", func() bool { return g.restoreID() != g.restore })
	time.Sleep(time.Second)

	if !founder.ready() {
		n.kill(founder)
		g.restore = g.restoreID()
	}

	return g.startRestored()
}

// restoreTwice runs two restores with the same --from-archive. Exactly one of them must serve.
func restoreTwice(g *generation) *generation {
	g.lose()
	r, a, b := g.parent, g.successor(), g.successor()
	writers := map[*cluster]bool{}

	r.store.locked(func() {
		r.store.appending = func(l *process) {
			writers[l.m.c] = true
			if writers[a.cluster] && writers[b.cluster] {
				r.saw(racedRestore)
			}
		}
	})

	a.outdated.Store(true)
	b.outdated.Store(true)
	n := a.nemesis()
	first := a.members[0].start()
	n.wait(2 * r.store.latency)
	b.members[0].start()

	if n.rng.IntN(2) == 0 { // The first restore pauses for so long that it looks abandoned.
		a.await("an append", func() (ok bool) {
			r.store.locked(func() { ok = writers[a.cluster] || writers[b.cluster] })
			return ok
		})
		n.wait(10 * r.store.latency)
		first.freeze(true)
		n.wait(10 * time.Second)
		first.thaw()
	}

	if !a.await("either restore", func() bool { return a.members[0].ready() || b.members[0].ready() }) {
		return a
	}
	if !a.members[0].ready() {
		a, b = b, a
	}

	a.outdated.Store(false)
	a.startRestored()
	time.Sleep(4 * time.Second)
	b.checkSilent("the second restore")

	return a
}

// checkSilent destroys the cluster, and fails the run if it has served any request.
func (g *generation) checkSilent(name string) {
	g.destroy()
	g.clients.Wait()

	g.history.mu.Lock()
	served := slices.ContainsFunc(g.history.list, func(o *operation) bool { return o.outcome == done }) ||
		slices.ContainsFunc(g.history.changes, func(t *change) bool { return t.outcome == done }) ||
		slices.ContainsFunc(g.calls, func(c *keyCall) bool { return c.outcome == done }) || len(g.history.leases) > 0
	g.history.mu.Unlock()

	if served {
		g.fail("%s has served requests", name)
	}
}

// awaitFence waits until the cluster is fenced, and none of its nodes serves or is ready.
func (g *generation) awaitFence() {
	stopped := func() bool {
		return g.reports(peer.ArchiveFenced) && g.leader() == nil && !slices.ContainsFunc(g.members, (*member).ready)
	}
	if g.await("the cluster to be fenced", stopped) {
		g.parent.saw(fencedCluster)
	}
}

// replace restores the archive while the cluster is only cut off from it. Both clusters serve during the call to both.
func (g *generation) replace(both func()) *generation {
	g.nemesis().wait(20 * g.think)
	reconnect := g.cutOff()
	next := g.successor().startRestored()
	since := g.history.tick()
	both()

	g.history.mu.Lock()
	if slices.ContainsFunc(values(g.history.list), func(o *operation) bool { return o.call > since }) {
		g.parent.saw(survivorServed)
	}
	g.history.mu.Unlock()

	reconnect()
	g.heal()
	g.awaitFence()
	return next
}

func replaceRunningCluster(g *generation) *generation {
	return g.replace(func() {
		g.injectFaults(4*time.Second, slices.Concat(transfers, restarts, zombies, calm, clockFaults))
	})
}

// outliveLeases lets the replaced cluster run until it must have stopped renewing worker IDs and following the clock.
func outliveLeases(g *generation) *generation {
	return g.replace(func() { time.Sleep(8 * time.Minute) })
}

// copyDisks returns a stopped cluster with copies of the disks. All nodes must be running.
func (g *generation) copyDisks() *generation {
	g.await("all nodes to vote", g.complete)
	g.note("the disks are copied")
	twin := g.parent.newGeneration()
	twin.copied = true

	for i, m := range g.members {
		m.running().disk.set(func(d *disk) { twin.members[i].image = d.image.clone() })
		twin.members[i].boot = 1000
	}

	return twin
}

// revertDisks starts old copies of all disks, either beside the cluster or in its place.
func revertDisks(g *generation) *generation {
	n := g.nemesis()
	n.wait(2 * time.Second)
	twin := g.copyDisks()
	twin.outdated.Store(true)

	if n.rng.IntN(2) == 0 {
		n.transfer()
	}

	g.await("a change after the copy", g.changeOnce)
	lost := n.rng.IntN(3) > 0
	if lost {
		g.destroy()
	}

	reconnect := twin.cutOff()
	time.AfterFunc(time.Duration(n.rng.IntN(3))*4*time.Second, reconnect)
	twin.startClients()
	twin.heal()
	twin.suffer(transfers, restarts, restarts, zombies, calm)
	reconnect()
	twin.heal()
	twin.awaitFence()
	twin.checkSilent("a cluster with reverted disks")

	if lost {
		return g.successor().startRestored()
	}

	return g
}

// copyDuringOutage continues from disks that were copied after the last append. The archive cannot detect that, so it
// is safe only with a margin of 0.
func copyDuringOutage(g *generation) *generation {
	n := g.nemesis()
	n.wait(2 * time.Second)
	defer g.cutOff()()

	time.Sleep(200 * time.Millisecond)
	twin := g.copyDisks()
	g.injectFaults(3*time.Second, transfers)
	g.destroy()
	twin.startClients()
	twin.heal()

	return twin
}

// serveDuringOutage checks that sequences survive an outage with failovers and restarts, and that changes
// fail promptly.
func serveDuringOutage(g *generation) *generation {
	n := g.nemesis()
	n.wait(2 * time.Second)
	reconnect := g.cutOff()
	defer reconnect()

	g.checkChangesFail()
	for range 3 {
		if !g.await("all nodes to be ready in an outage", func() bool { return g.allReady() && g.leader() != nil }) {
			return g
		}

		old := g.leader()
		[]func(){n.crash, n.stop, n.transfer, n.loseOneVolume, func() { n.killMember(old) }}[n.rng.IntN(5)]()
		g.recover()

		if g.leader() != old {
			g.parent.saw(outageFailover)
		}
	}

	g.checkChangesFail()
	if n.rng.IntN(2) == 0 {
		return g.loseAndRestore()
	}

	n.crashAll()
	time.Sleep(2 * n.failoverTime())
	if g.leader() != nil || slices.ContainsFunc(g.members, (*member).ready) {
		g.fail("a node is ready, although no process has reached the archive or followed a serving leader")
	}

	return g
}

func (n *nemesis) loseOneVolume() { n.wipe(n.victim()) }

// checkChangesFail checks that a change fails within about five seconds on every node.
func (g *generation) checkChangesFail() {
	for _, m := range g.members {
		l, s := m.open()
		if s == nil {
			continue
		}

		ctx, cancel := context.WithTimeout(l.ctx, 7*time.Second)
		_, err := allocateParked(ctx, s.backend, []engine.KeyCall{{ID: g.counters.id, Keys: []string{"outage"}}})
		if archive.IsUnavailable(err) && sqlstate.OutcomeOf(err) != sqlstate.Unknown {
			g.parent.saw(outageError)
		} else if ctx.Err() != nil || sqlstate.OutcomeOf(err) != sqlstate.Unknown {
			g.fail("a change on %s did not fail promptly in an outage: %v", m.name, err)
		}

		cancel()
	}
}

package simcluster

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"seqd/engine"
	"seqd/raftfsm/archive"
	"seqd/raftfsm/archive/memstore"
	"seqd/raftfsm/internal/bubble"
	"seqd/raftfsm/peer"
)

// archiveRun is a run in which several clusters use one archive. Each has its own machines and network.
type archiveRun struct {
	*generation // The first cluster.
	trial       archiveTrial
	store       *storeServer
	options     archive.Options
	drifts      bool // The first cluster has the slowest clocks, and the others have the fastest.
	generations []*generation
	situations  sync.Map // The situations that have occurred.
}

// generation is one cluster of an archiveRun.
type generation struct {
	*keyRun
	parent   *archiveRun
	number   int
	created  time.Duration
	restore  string // The value of --from-archive.
	restored bool   // The cluster has started from the archive.
	copied   bool   // The cluster has started from copies of another cluster's disks.
	executed *executed

	unflagged atomic.Bool // New processes do not have --archive.
	outdated  atomic.Bool // The cluster has a reason to be fenced.
	clients   sync.WaitGroup
}

// archiveWorkload returns a sequence of each kind.
func archiveWorkload() []*seq {
	falling := plain(1)
	small := plain(1)
	falling.Increment = -7
	falling.Start = -1
	falling.Min = -1 << 62
	falling.Max = -1
	small.Max = 1 << 22 // Its size limits its margin.
	return append(workload(),
		&seq{name: "falling", params: falling, ranges: true},
		&seq{name: "small", params: small, shuffled: true},
		&seq{name: "events", params: plain(1), timed: true, ranges: true},
		&seq{name: "node", params: plain(5), perNode: true},
		&seq{name: "steady", params: plain(1), offline: longOffline},
		&seq{name: "moved", params: plain(1), offline: shortOffline, sets: true})
}

// simulateArchive runs one seed of a trial. The caller must check the run.
func simulateArchive(t *testing.T, seed uint64, trial archiveTrial) *archiveRun {
	r := &archiveRun{trial: trial}
	bubble.Test(t, func(*testing.T) {
		r.generation = &generation{keyRun: newKeyRun(noKeyBug)}
		newCluster(seed, options{adjust: r.chooseParameters})
		r.adopt(r.generation)
		defer r.closeAll()

		if !r.assemble() || !r.createKeyed() {
			return
		}

		r.startClients()
		if last := trial.script(r.generation); !r.failed() {
			last.conclude()
		}
	})

	return r
}

func (r *archiveRun) chooseParameters(c *cluster) {
	rng := c.random()
	c.workload = archiveWorkload()
	rng.Shuffle(len(c.workload), func(i, j int) { c.workload[i], c.workload[j] = c.workload[j], c.workload[i] })
	c.rows = 5
	c.smallRows = true
	c.timing.Tick = tickInterval
	c.think += 60 * time.Millisecond
	c.trailingLogs = []uint64{2, c.trailingLogs, 1000}[rng.IntN(3)]
	margin := []uint64{0, 100, 3000, 1, 40, archive.DefaultMargin}[c.seed%6]
	r.cluster, r.options = c, archive.Options{
		Margin:        &margin,
		PartBytes:     400 << rng.IntN(5),
		SnapshotAfter: 2000 << rng.IntN(4),
	}
	r.store = &storeServer{
		run:      r,
		rows:     memstore.New("archive"),
		rng:      rng,
		troubles: map[*trouble]bool{},
		latency:  time.Millisecond << rng.IntN(6),
	}

	if r.trial.adjust != nil {
		r.trial.adjust(r)
	}

	c.note("margin %d, parts of %d, snapshot after %d, latency %v",
		margin, r.options.PartBytes, r.options.SnapshotAfter, r.store.latency)
}

// adopt connects a cluster to the store.
func (r *archiveRun) adopt(g *generation) {
	g.parent = r
	g.number = len(r.generations)
	g.created = time.Since(r.begun)
	r.generations = append(r.generations, g)

	for _, m := range g.members {
		if r.drifts {
			m.rate = min(0.9+0.2*float64(g.number), 1.1)
		}
	}

	g.archive = func(l *process) (o archive.Options) {
		if !g.unflagged.Load() {
			o = r.options
			o.Store = storeClient{r.store, l}
			o.Restore = g.restore
		}
		return o
	}
}

// newGeneration returns a cluster with empty disks, whose clients use the objects of the first cluster.
func (r *archiveRun) newGeneration() *generation {
	n := int64(len(r.generations))
	g := &generation{keyRun: &keyRun{counters: r.counters, invoices: r.invoices, short: r.short, final: r.final}}
	g.cluster = newCluster(r.seed+uint64(n)<<32, options{adjust: func(c *cluster) {
		c.begun, c.history.clock, c.workload, c.seqs = r.begun, r.history.clock, r.workload, slices.Clone(r.workload)
		c.size = r.size
		c.timing = r.timing
		c.think = r.think
		c.rows = r.rows
		c.trailingLogs = r.trailingLogs
		c.smallRows = r.smallRows
		c.padded = r.padded
		c.nextvalOnly = r.nextvalOnly
		c.delays = 0
		c.names.Store(n * 100_000)
		c.changes.Store(n * 100_000)
	}})

	r.adopt(g)
	return g
}

// createKeyed creates the sequences of the keyed workload, and hides them from the other sessions.
func (r *archiveRun) createKeyed() bool {
	var err error
	for _, q := range r.keyed() {
		if err == nil {
			err = r.setupSession().make(context.Background(), q)
			r.dropping(q)
		}
	}

	if err == nil {
		err = r.install()
	}
	if err != nil {
		r.fail("the keyed sequences could not be created: %v", err)
	}

	return err == nil
}

func (r *archiveRun) now() moment     { return moment{r.history.tick(), time.Since(r.begun)} }
func (r *archiveRun) saw(s situation) { r.situations.Store(s, true) }

func (r *archiveRun) failed() bool {
	return slices.ContainsFunc(r.generations, func(g *generation) bool {
		g.mu.Lock()
		defer g.mu.Unlock()
		return len(g.failures) > 0
	})
}

func (r *archiveRun) closeAll() {
	for _, g := range r.generations {
		g.destroy()
	}

	for _, g := range r.generations {
		g.close()
		g.clients.Wait()
	}

	r.store.late.Wait()
	r.store.locked(r.store.keepCopy)
}

// startClients starts all workloads. They wait for the nodes to open.
func (g *generation) startClients() {
	for _, m := range g.members {
		for i := range sessionsPerNode {
			g.clients.Go(func() { g.client(m, i) })
		}
		g.clients.Go(func() { g.keyClient(m, fmt.Sprint(m.name, g.number), g.random()) })
	}

	g.clients.Go(func() { g.workerClient(2) })
	g.clients.Go(func() { g.workerClient(1000) })
	g.clients.Go(g.watchStatus)
	g.clients.Go(g.watchRepairs)
}

// reports checks whether any node reports the given state.
func (g *generation) reports(state peer.ArchiveState) bool {
	return slices.ContainsFunc(g.members, func(m *member) bool {
		l, s := m.open()
		if s == nil {
			return false
		}
		status := s.node.ArchiveStatus()
		return status != nil && status.State == state && !l.over.Load()
	})
}

// watchStatus notices when the cluster is attached, and when it is fenced without a reason.
func (g *generation) watchStatus() {
	for s := g.parent.store; !g.quiet.Load(); time.Sleep(g.think / 4) {
		if g.reports(peer.ArchiveAttached) {
			s.locked(func() { s.attached = true })
		}
		if g.reports(peer.ArchiveFenced) && !g.outdated.Load() {
			g.fail("a healthy cluster is fenced")
			return
		}
	}
}

// watchRepairs notices when a reverted store must have been repaired: once a later change has been acknowledged.
func (g *generation) watchRepairs() {
	for s := g.parent.store; !g.quiet.Load(); time.Sleep(g.think) {
		var reverts, repairs int
		var attached bool
		s.locked(func() {
			reverts = s.reverts
			repairs = s.repairs
			attached = s.attached
		})

		if attached && reverts > repairs && g.changeOnce() {
			s.locked(func() {
				s.repairs = max(s.repairs, reverts)
				s.keepCopy()
			})
		}
	}
}

// changeOnce makes one keyed call, and reports whether it was acknowledged.
func (g *generation) changeOnce() bool {
	rng := g.random()
	return g.attempt(g.members[rng.IntN(len(g.members))], rng, keyCall{seq: g.counters, keys: []string{"k0"}})
}

// await fails the run unless a condition holds within recoveryTimeout.
func (g *generation) await(what string, holds func() bool) bool {
	ctx, cancel := context.WithTimeout(context.Background(), recoveryTimeout)
	defer cancel()

	ok := g.until(ctx, holds)
	if !ok {
		g.fail("timed out waiting for %s", what)
	}

	return ok
}

// settle ends all faults of the nodes, and waits until the archive covers the cluster.
func (g *generation) settle() bool {
	g.heal()
	return g.await("the archive to cover the cluster", func() (ok bool) {
		g.parent.store.locked(func() { ok = g.parent.store.covers() })
		return ok
	})
}

// destroy kills all processes permanently.
func (g *generation) destroy() {
	g.note("all nodes are lost")
	g.retired.Store(true)
	g.quiet.Store(true)

	for _, m := range g.members {
		m.mu.Lock()
		m.removed = true
		m.mu.Unlock()
		if l := m.running(); l != nil {
			l.crash(true)
		}
	}
}

// conclude checks that the last cluster recovers, and reads its keys.
func (g *generation) conclude() {
	if !g.settle() {
		return
	}

	g.recover()
	g.quiet.Store(true)
	g.clients.Wait()
	g.repeatInvoices()
	g.finish()
	g.readFinal()
	g.await("the store to be pruned", g.storeIsSmall)
}

// repeatInvoices repeats the last requests to the other clusters, and those that they did not answer.
func (g *generation) repeatInvoices() {
	for _, old := range g.parent.generations {
		if old == g {
			continue
		}

		old.destroy()
		old.clients.Wait()
		answered := map[string]bool{}
		for _, c := range slices.Backward(old.calls) {
			if c.seq == g.invoices && !answered[c.request] {
				answered[c.request] = true
				if c.outcome != done || len(answered) < 10 {
					g.numberInvoice(g.members[0], g.random(), keyCall{seq: c.seq, keys: c.keys, request: c.request})
				}
			}
		}
	}
}

// storeIsSmall reports whether the store holds no more than two snapshots and the records that make a new one due. It
// allows as much again for headers, and for the records during an upload.
func (g *generation) storeIsSmall() bool {
	size := 0
	state := 0
	for _, row := range g.parent.store.rows.Rows() {
		size += len(row.Data)
	}

	g.log.mu.Lock()
	defer g.log.mu.Unlock()

	for _, list := range g.log.snapshots {
		state = max(state, len(list[0].data))
	}

	return size <= 2*(2*state+max(state, g.parent.options.SnapshotAfter))
}

// branch simulates CREATE DATABASE … TEMPLATE, and uses one of the copied sequences as early as possible.
func (g *generation) branch(n *nemesis) {
	l, s := n.victim().open()
	if s == nil {
		return
	}

	oid, err := s.backend.AllocateOID(l.ctx)
	if err != nil {
		return
	}

	q := *g.workload[slices.IndexFunc(g.workload, func(q *seq) bool { return q.name == "plain" })]
	q.name = g.name()
	q.id.Database = oid
	q.churn = true
	info := engine.DatabaseInfo{OID: oid, Name: q.name, Owner: engine.BootstrapSuperuser}
	g.dropping(&q) // The database may not exist yet.

	g.clients.Go(func() {
		_ = s.backend.CreateDatabase(l.ctx, 1, &engine.CreateDatabase{
			Database: info,
			Template: engine.PostgresDatabase,
		})
	})

	for i := 0; i < 20 && n.over.Err() == nil; i++ {
		n.wait(g.think / 4)
		if g.allocateOnce(n.over, n.victim(), &q, n.rng) {
			g.parent.saw(branched)
		}
	}
}

package simcluster

import (
	"fmt"
	"time"

	"seqd/engine"
)

const workerPool = "pool"

// workerLease is a worker ID as its client knows it.
type workerLease struct {
	engine.WorkerID
	ret      int64         // Logical time of the reply.
	from, to time.Duration // The period in which the client may use the ID.
}

func (w *workerLease) String() string {
	return fmt.Sprintf("worker ID %d with token %d, from %v to %v", w.Number, w.Token, w.from, w.to)
}

// workerClient leases one worker ID after another until the run ends, and renews each up to the given number of times.
func (c *cluster) workerClient(renewals int) {
	rng := c.random()
	period := max(2*time.Second, 2*c.think).Truncate(time.Millisecond)
	ask := func(do engine.WorkerAction, id engine.WorkerID) (ids []engine.LeasedID, until time.Duration, ok bool) {
		time.Sleep(period / 4)
		l, s := c.members[rng.IntN(len(c.members))].open()
		if s == nil {
			return nil, 0, false
		}
		until = time.Since(c.begun) + period
		ids, err := s.backend.Workers(l.ctx, engine.PostgresDatabase, engine.WorkerRequest{
			Do:   do,
			ID:   id,
			Role: engine.BootstrapSuperuser,
		})
		return ids, until, err == nil && !l.over.Load()
	}

	for !c.quiet.Load() {
		ids, until, ok := ask(engine.WorkerLease, engine.WorkerID{Pool: workerPool, Millis: period.Milliseconds()})
		if !ok {
			continue
		}

		w := &workerLease{WorkerID: ids[0].WorkerID, ret: c.history.tick(), from: time.Since(c.begun), to: until}
		for i := 0; i < renewals && !c.quiet.Load() && time.Since(c.begun) < w.to; i++ {
			if _, until, ok := ask(engine.WorkerRenew, w.WorkerID); ok {
				w.to = until
			}
		}

		c.history.mu.Lock()
		c.history.leases = append(c.history.leases, w)
		c.history.mu.Unlock()
	}
}

// checkLeases checks that no two clients held a worker ID at the same time, and that each lease has its own token.
func checkLeases(list []*workerLease, fail func(string, ...any)) {
	for i, a := range list {
		for _, b := range list[:i] {
			if a.Token == b.Token || (a.Number == b.Number && max(a.from, b.from) < min(a.to, b.to)) {
				fail("leased twice: %v, and %v", a, b)
			}
		}
	}
}

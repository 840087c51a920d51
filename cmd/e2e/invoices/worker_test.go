package invoices

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/seeded"
	"seqd/cmd/e2e/harness/sqltest"
)

// fault describes how a process ends. The zero value lets it finish.
type fault struct {
	at      point
	leader  bool // The leader is killed at the point too, two passes before the process.
	delayed bool // The process is killed a random time after the point.
	abandon bool // The caller does not repeat the interrupted call, and so leaves the document to the retry job.
}

var (
	writerFaults = []fault{
		{at: point{true, 1}, leader: true},
		{at: point{false, 2}, abandon: true},
		{at: point{true, 2}, leader: true, abandon: true},
		{at: point{false, 3}},
		{at: point{true, 3}, leader: true},
		{at: point{false, 1}, delayed: true},
	}
	sweeperFaults = []fault{{at: point{true, 2}}, {at: point{false, 3}}, {at: point{true, 3}}}
)

const (
	// dropEvery is the interval, in numbers, at which a worker loses a response from seqd.
	dropEvery = 23
	dropped   = "response dropped"
)

// worker runs processes of a program one after another, behind its own proxies.
type worker struct {
	*site
	t       *testing.T
	program program
	sockets string
	random  *rand.Rand

	mu        sync.Mutex // Guards the following fields.
	process   *process
	fault     fault
	remaining int // Number of times that the process passes the point before it is killed.
	leader    int
	responses int
}

func (s *site) newWorker(t *testing.T, p program) *worker {
	w := &worker{site: s, t: t, program: p, random: seeded.Fork(s.random)}
	w.sockets = s.listen(t, w.reach)
	return w
}

// listen starts proxies that list the nodes in random order.
func (s *site) listen(t *testing.T, reach func(point) bool) string {
	var addresses []string
	for _, i := range s.random.Perm(nodes) {
		addresses = append(addresses, s.cluster.Nodes[i].Addr())
	}
	return listen(t, s.postgres.Addr(), addresses, reach)
}

// reach injects the faults that are due at a point, and reports whether the connection continues.
func (w *worker) reach(p point) bool {
	w.mu.Lock()
	defer w.mu.Unlock()

	if process := w.process; p == w.fault.at {
		w.remaining--
		switch {
		case w.remaining < 0:
			_ = process.Kill()
			return false
		case w.remaining == 1 && w.fault.delayed:
			time.AfterFunc(seeded.Duration(w.random, 2*time.Millisecond), func() { _ = process.Kill() })
		case w.remaining == 1 && w.fault.leader:
			if err := w.cluster.Kill9(w.leader); err != nil {
				w.t.Error(err)
			}
			w.count("leader killed " + p.String())
			return p.step != 2
		}
	}

	if p == (point{true, 2}) {
		w.responses++
		if w.responses%dropEvery == 0 {
			w.count(dropped)
			return false
		}
	}

	return true
}

// run runs one process, which passes the point of the fault the given number of times. It returns how many lines the
// process has printed, and whether it was killed.
func (w *worker) run(f fault, passes int, args ...string) (lines int, wasKilled bool) {
	w.mu.Lock()
	p, err := w.program.start(w.sockets, args)
	w.process = p
	w.fault = f
	w.remaining = passes
	w.mu.Unlock()

	if err != nil {
		w.t.Error(err)
		return 0, false
	}

	status, output, err := p.wait()
	if err != nil || status > 0 || (status == killed && f == (fault{})) {
		w.t.Errorf("%s failed with the status %d (%v):\n%s", w.program.name, status, err, output)
	} else if status == killed {
		w.count(w.program.name + " killed " + f.at.String())
	}

	w.site.mu.Lock()
	defer w.site.mu.Unlock()

	for line := range strings.Lines(output) {
		document, number, _ := strings.Cut(strings.TrimSpace(line), " ")
		w.printed[document] = append(w.printed[document], number)
		lines++
	}

	return lines, status == killed
}

// write adds the documents, and meets each fault once. After a crash, it also repeats the last call that succeeded.
func (w *worker) write(documents []string) {
	maxPasses := len(documents) / (len(writerFaults) + 1)
	for _, f := range writerFaults {
		// Both programs use the same tenant, so they compete for its key.
		args := slices.Concat([]string{"add", "eu/tenant0"}, documents)
		var lines int
		var wasKilled bool
		run := func() { lines, wasKilled = w.run(f, 3+w.random.IntN(maxPasses-5), args...) }
		if !f.leader {
			run()
		} else if err := w.withFailover(run); err != nil {
			w.t.Error(err)
		}

		if !wasKilled {
			w.t.Errorf("%s was not killed %s", w.program.name, f.at)
		}
		if w.t.Failed() {
			return
		}
		if f.abandon {
			documents = slices.Delete(documents, lines, lines+1)
		}

		documents = documents[max(0, lines-1):]
	}

	w.run(fault{}, 0, append([]string{"add", "eu/tenant0"}, documents...)...)
}

// withFailover calls run, which must kill w.leader. It then checks that an election took place, and restarts the node.
func (w *worker) withFailover(run func()) error {
	w.failover.Lock()
	defer w.failover.Unlock()

	leader, err := w.cluster.Leader()
	if err != nil {
		return err
	}

	term, err := w.cluster.Term(leader)
	if err != nil {
		return err
	}

	w.mu.Lock()
	w.leader = leader
	w.mu.Unlock()

	run()
	successor, err := w.cluster.Leader()
	if err != nil {
		return err
	}
	if next, err := w.cluster.Term(successor); err != nil || next <= term {
		return fmt.Errorf("no election followed the kill: the term went from %d to %d (%v)", term, next, err)
	}
	if err := w.cluster.Restart(leader); err != nil {
		return err
	}

	return w.cluster.AwaitVoters()
}

// sweep runs the retry job until it has met each fault. The job also finds the documents that other workers are
// numbering at the same time. To give it enough work, sweep adds documents that were abandoned in an earlier year.
func (w *worker) sweep(shop *sqltest.Conn) {
	for _, f := range sweeperFaults {
		for attempts, wasKilled := 0, false; !wasKilled && !w.t.Failed(); attempts++ {
			if attempts == 20 {
				w.t.Errorf("the retry job in %s was not killed %s", w.program.name, f.at)
				return
			}

			const add = "INSERT INTO documents SELECT unnest($1::text[]), 'eu/tenant0/1999'"
			if err := shop.TryExec(add, w.newDocuments(5)); err != nil {
				w.t.Error(err)
			}

			_, wasKilled = w.run(f, w.random.IntN(3), "retry")
		}
	}
}

package simcluster

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	"seqd/raftfsm/archive"
	"seqd/raftfsm/archive/memstore"
)

// storeServer simulates the PostgreSQL server that holds the archive. All clusters of a run share it.
type storeServer struct {
	run     *archiveRun
	rows    *memstore.Store
	latency time.Duration  // Maximum time for a request or a reply to arrive.
	late    sync.WaitGroup // Writes whose callers have stopped waiting.

	mu        sync.Mutex
	rng       *rand.Rand
	troubles  map[*trouble]bool
	written   time.Time      // Time of the last write.
	appending func(*process) // If set, it is called before each append, with mu held.
	attached  bool           // A node has reported that the archive covers its cluster.
	reverts   int            // Number of times that the store was reverted.
	repairs   int            // The value of reverts at the start of a change that has been acknowledged.
	copies    []storeCopy
}

// storeCopy is the content of the store at a moment when a restore must be safe.
type storeCopy struct {
	moment
	rows []archive.Row
}

// symptom is the effect of a fault on a call to the store.
type symptom int

const (
	noSymptom  symptom = iota
	refuses            // The call fails without any effect.
	hangs              // The call waits until the fault is over.
	crawls             // The call takes up to a second longer.
	losesReply         // The call takes effect, but fails.
	landsLate          // The call fails, but takes effect up to eight seconds later.
)

// trouble is an active fault between the store and some members.
type trouble struct {
	symptom
	percent int // Share of the calls that it affects.
	affects func(*member) bool
	over    chan struct{}
}

func everyMember(*member) bool { return true }

var errStore = errors.New("simulated connection failure")

// locked calls f with mu held.
func (s *storeServer) locked(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

// disturb starts a fault, and returns the function that ends it.
func (s *storeServer) disturb(what symptom, percent int, affects func(*member) bool) (end func()) {
	t := &trouble{what, percent, affects, make(chan struct{})}
	s.locked(func() { s.troubles[t] = true })
	return func() {
		s.locked(func() { delete(s.troubles, t) })
		close(t.over)
	}
}

// pickTrouble returns the fault that hits a member's next call. A lower symptom takes precedence.
func (s *storeServer) pickTrouble(m *member) (worst trouble) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for t := range s.troubles {
		if t.affects(m) && s.rng.IntN(100) < t.percent && (worst.symptom == noSymptom || t.symptom < worst.symptom) {
			worst = *t
		}
	}

	return worst
}

func (s *storeServer) upTo(limit time.Duration) (d time.Duration) {
	s.locked(func() { d = time.Duration(1 + s.rng.Int64N(int64(limit))) })
	return d
}

// covers reports whether a restore must be safe now. The caller must hold mu.
func (s *storeServer) covers() bool { return s.attached && s.repairs == s.reverts }

// keepCopy saves the rows for checkCopies. The caller must hold mu.
func (s *storeServer) keepCopy() {
	if s.covers() {
		s.copies = append(s.copies, storeCopy{s.run.now(), s.rows.Rows()})
	}
}

// write changes the rows. The cluster is furthest ahead of the archive just before a write, especially after a pause,
// so most copies are taken then.
func (s *storeServer) write(change func() error) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.rng.Float64() < 0.02+float64(time.Since(s.written))/float64(10*s.run.think) {
		s.keepCopy()
	}

	s.written = time.Now()
	return change()
}

// revert replaces the rows with older ones, as an asynchronous failover of PostgreSQL does.
func (s *storeServer) revert(rows []archive.Row) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.keepCopy()
	if now := s.rows.Rows(); now[len(now)-1].Link != rows[len(rows)-1].Link {
		s.run.saw(revertedStore)
	}

	s.reverts++
	s.rows.SetRows(rows)
}

// storeClient implements archive.Store for one process.
type storeClient struct {
	*storeServer
	l *process
}

// call runs a request on the server. If the caller stops waiting after the request was sent, call passes the remaining
// delay to abandon, unless that is nil.
func (c storeClient) call(ctx context.Context, request func(symptom) error, abandon func(time.Duration)) error {
	c.l.io.wait()
	defer c.l.io.wait()

	t := c.pickTrouble(c.l.m)
	delay := c.upTo(c.latency)
	switch {
	case t.symptom == refuses || c.l.m.running() != c.l:
		return errors.Join(errStore, sleep(ctx, delay))
	case t.symptom == hangs:
		select {
		case <-t.over:
			return c.call(ctx, request, abandon)
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	case t.symptom == crawls:
		delay += c.upTo(time.Second)
	}

	if err := sleep(ctx, delay); err != nil || t.symptom == landsLate {
		if abandon != nil {
			abandon(c.upTo(c.upTo(c.upTo(8 * time.Second))))
		}
		return errors.Join(errStore, err)
	}

	result := request(t.symptom)
	if err := sleep(ctx, c.upTo(2*delay)); err != nil || t.symptom == losesReply {
		return errors.Join(errStore, err)
	}

	return result
}

// change is like call, for a request that takes effect even if it is abandoned.
func (c storeClient) change(ctx context.Context, request func(symptom) error) error {
	write := func(s symptom) error { return c.write(func() error { return request(s) }) }
	return c.call(ctx, write, func(delay time.Duration) {
		var reverts int
		c.locked(func() { reverts = c.reverts })

		c.late.Go(func() {
			time.Sleep(delay)
			_ = c.write(func() error {
				if c.reverts != reverts && c.l.m.c.retired.Load() {
					return errStore // No request outlives both its cluster and its server.
				}
				return request(landsLate)
			})
		})
	})
}

func (c storeClient) Target() string { return c.rows.Target() }
func (c storeClient) Disconnect()    {}

func (c storeClient) Survey(ctx context.Context, patience time.Duration) (s archive.Survey, err error) {
	err = c.call(ctx, func(symptom) (err error) {
		s, err = c.rows.Survey(ctx, patience)
		return err
	}, nil)
	return s, err
}

func (c storeClient) Count(ctx context.Context, at archive.Place, first, last uint64) (n uint64, err error) {
	err = c.call(ctx, func(symptom) (err error) {
		n, err = c.rows.Count(ctx, at, first, last)
		return err
	}, nil)
	return n, err
}

func (c storeClient) Read(
	ctx context.Context, at archive.Place, first, last uint64, each func(archive.Row) error,
) error {
	return c.call(ctx, func(symptom) error { return c.rows.Read(ctx, at, first, last, each) }, nil)
}

func (c storeClient) Append(ctx context.Context, at archive.Place, previous archive.Link, row archive.Row) error {
	return c.change(ctx, func(s symptom) error {
		if c.appending != nil {
			c.appending(c.l)
		}

		err := c.rows.Append(context.Background(), at, previous, row)
		if c.l.m.c.verbose {
			c.l.m.c.note("%s appends row %d (%d bytes, symptom %d): %v", c.l.m.name, row.Number, len(row.Data), s, err)
		}

		switch {
		case err != nil:
			return err
		case s == losesReply:
			c.run.saw(lostReply)
		case s == landsLate:
			c.run.saw(lateAppend)
		}

		return nil
	})
}

func (c storeClient) Prune(ctx context.Context, at archive.Place, first uint64, witness archive.Link) error {
	return c.change(ctx, func(symptom) error {
		before := len(c.rows.Rows())
		err := c.rows.Prune(context.Background(), at, first, witness)
		if len(c.rows.Rows()) < before {
			c.run.saw(pruned)
			c.keepCopy()
		}
		return err
	})
}

// faults returns the faults of the connections to the store.
func (s *storeServer) faults() (list []fault) {
	for i, name := range []string{
		"store refuses", "store hangs", "store is slow", "store loses replies", "store writes late",
	} {
		list = append(list, fault{name, 8, func(n *nemesis) {
			affects := everyMember
			who := "all"
			percent := []int{100, 100, 30, 5}[n.rng.IntN(4)]
			if m := n.victim(); n.rng.IntN(3) == 0 {
				affects = func(x *member) bool { return x == m }
				who = m.name
			}
			n.note("%s for %d%% of the calls of %s", name, percent, who)
			defer s.disturb(refuses+symptom(i), percent, affects)()
			n.wait([]time.Duration{time.Second, 2 * time.Second, 8 * time.Second}[n.rng.IntN(3)])
			n.note("%s is over for %s", name, who)
		}})
	}

	return list
}

// revertLater reverts the store to its current content after a while. If two of these faults overlap, the second can
// bring back rows that the first has removed.
func (s *storeServer) revertLater(n *nemesis) {
	if rows := s.rows.Rows(); len(rows) > 0 {
		n.wait(s.upTo(4*time.Second) + time.Millisecond)
		n.note("the store is reverted to rows %d to %d", rows[0].Number, rows[len(rows)-1].Number)
		s.revert(rows)
	}
}

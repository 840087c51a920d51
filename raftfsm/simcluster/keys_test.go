package simcluster

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/testskip"
	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/raftfsm/forward"
	"seqd/raftfsm/internal/bubble"
)

// This file simulates counters per key and idempotent requests, under the same faults as the other workloads.

const (
	// tickInterval replaces the minute by which requests age, so that they expire several times in a run.
	tickInterval = 250 * time.Millisecond
	// shortRetain is the retention period of the sequence "short", in ticks.
	shortRetain = 4
)

// keyCall is one call of a session.
type keyCall struct {
	seq          *seq
	keys         []string
	request      string // The request ID for all keys. Empty unless the call is idempotent.
	call, ret    int64
	began, ended time.Duration
	outcome      outcome
	values       []int64
}

// keyRun is a run with the keyed workload. Its sequences are used as follows:
//   - "counters" gets single keys and arrays.
//   - "invoices" gets single requests and batches, which are repeated until they are answered. They never expire.
//   - "short" gets the same few requests over and over. They expire after shortRetain ticks.
type keyRun struct {
	*cluster
	bug                       keyBug
	counters, invoices, short *seq
	final                     map[*seq]map[string]int64     // The last value of each key after the run.
	backends                  map[*process]*forward.Backend // The backends that have the bug.

	callsMu sync.Mutex
	calls   []*keyCall
}

// newKeyRun returns a run that has no cluster yet.
func newKeyRun(bug keyBug) *keyRun {
	return &keyRun{
		bug:      bug,
		backends: map[*process]*forward.Backend{},
		final:    map[*seq]map[string]int64{},
		counters: &seq{name: "counters", params: plain(1)},
		invoices: &seq{name: "invoices", params: plain(1)},
		short:    &seq{name: "short", params: plain(1)},
	}
}

func (r *keyRun) keyed() []*seq { return []*seq{r.counters, r.invoices, r.short} }

// simulateKeys runs one seed and checks it. The second result is the number of requests that expired.
func simulateKeys(t *testing.T, seed uint64, bug keyBug, faults []fault) (r *keyRun, expired int) {
	bubble.Test(t, func(*testing.T) {
		r = newKeyRun(bug)
		r.cluster = newCluster(seed, options{adjust: func(c *cluster) {
			if bug != noKeyBug {
				brief(c)
				c.think = 30 * time.Millisecond
				c.delays = 0
			} else {
				anyPast(c)
			}
			c.workload = r.keyed()
			c.timing.Tick = tickInterval
		}})

		r.run(faults, faultLimit(t))
	})

	r.log.replay() // Compares the snapshots of all nodes with the log.
	return r, r.checkKeys()
}

func (r *keyRun) run(faults []fault, limit time.Duration) {
	defer r.close()

	if !r.assemble() {
		return
	}
	if err := r.install(); err != nil {
		r.fail("the extension could not be created: %v", err)
		return
	}
	if r.bug != noKeyBug {
		r.injectBug()
	}

	var clients sync.WaitGroup
	for _, m := range r.members {
		for i := range sessionsPerNode {
			rng := r.random()
			clients.Go(func() { r.keyClient(m, fmt.Sprint(m.name, i), rng) })
		}
	}

	if r.bug == wallClockTicks {
		clients.Go(r.tickByWallClock)
	}

	duration := r.faultDuration(limit)
	if r.bug != noKeyBug {
		duration = 4 * time.Second
	}

	r.injectFaults(duration, faults)
	r.heal()
	r.recover()
	r.quiet.Store(true)
	clients.Wait()
	r.finish()
	r.readFinal()
}

// install creates the extension and sets the retention periods.
func (r *keyRun) install() error {
	_, s := r.members[0].open()
	tx := engine.Begin(s.backend.Catalog(), engine.PostgresDatabase, nil)
	x := engine.Extension{
		OID:     engine.ExtensionOID(engine.KeysExtension),
		Name:    engine.KeysExtension,
		Version: "1.0",
		Schema:  engine.PublicNamespace,
		Owner:   engine.BootstrapSuperuser,
	}
	if err := tx.Put(x.Object()); err != nil {
		return err
	}

	c := tx.Commit()
	for q, retain := range map[*seq]uint32{r.invoices: engine.RetainForever, r.short: shortRetain} {
		old, _ := tx.Database().SequenceByOID(q.id.Sequence)
		changed := *old
		changed.Options = &engine.LabelOptions{Retain: retain}
		c.Writes = append(c.Writes, &engine.PutSequence{Sequence: changed, Expect: old.Version})
	}

	_, err := s.backend.Commit(context.Background(), 1, c)
	return err
}

// These are the kinds of call that a client makes.
const (
	singleCall = iota
	arrayCall
	expiringCall
	invoiceCall

	callKinds // Number of kinds.
)

// dropAnswers keeps resetting the connections of one node, so that many forwarded calls lose their replies.
func (n *nemesis) dropAnswers() {
	m := n.victim()
	n.note("drop answers of %s", m.name)
	for i := 0; i < 20 && n.over.Err() == nil; i++ {
		n.c.net.reset(m.addr, n.other(m).addr)
		n.wait(200 * time.Millisecond)
	}
}

// passAround transfers leadership several times in a row.
func (n *nemesis) passAround() {
	for i := 0; i < 10 && n.over.Err() == nil; i++ {
		n.transfer()
		n.wait(200 * time.Millisecond)
	}
}

var (
	lostAnswers = []fault{{"drop answers", 4, (*nemesis).dropAnswers}}
	transfers   = []fault{{"pass around", 2, (*nemesis).passAround}}
)

// keyClient makes calls until the run ends. It outlives the processes of its member, as an application does.
func (r *keyRun) keyClient(m *member, name string, rng *rand.Rand) {
	key := func() string { return fmt.Sprint("k", rng.IntN(3)) }
	for n := 0; !r.quiet.Load(); n++ {
		switch r.bug.pickCall(rng) {
		case arrayCall:
			r.attempt(m, rng, keyCall{seq: r.counters, keys: []string{key(), key(), key()}})
		case expiringCall:
			r.attempt(m, rng, keyCall{seq: r.short, keys: []string{""}, request: fmt.Sprint("r", rng.IntN(3))})
		case invoiceCall:
			keys := []string{key()}
			if r.bug == noKeyBug && rng.IntN(2) == 0 {
				keys = append(keys, key(), key())
			}
			r.numberInvoice(m, rng, keyCall{seq: r.invoices, keys: keys, request: fmt.Sprint(name, "-", n)})
		default:
			r.attempt(m, rng, keyCall{seq: r.counters, keys: []string{key()}})
		}

		time.Sleep(time.Duration(rng.ExpFloat64() * float64(2*r.think)))
	}
}

// numberInvoice repeats a request on random nodes until it has an answer. It ignores some answers, as if they were lost
// on the way to the client.
func (r *keyRun) numberInvoice(m *member, rng *rand.Rand, call keyCall) {
	var healed time.Time
	for !r.attempt(m, rng, call) || rng.IntN(4) == 0 {
		if r.retired.Load() {
			return
		}
		if healed.IsZero() && r.quiet.Load() {
			healed = time.Now()
		}
		if !healed.IsZero() && time.Since(healed) > recoveryTimeout {
			r.fail("request %s got no answer after all faults were over", call.request)
			return
		}

		time.Sleep(r.think)
		m = r.members[rng.IntN(len(r.members))]
	}
}

// attempt makes and records one call, and reports whether it returned values.
func (r *keyRun) attempt(m *member, rng *rand.Rand, c keyCall) bool {
	l, s := m.open()
	if s == nil || l.over.Load() {
		return false
	}

	l.sessions.wait()
	ctx := l.ctx
	if rng.IntN(4) == 0 { // Simulate statement_timeout.
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Duration(rng.ExpFloat64()*float64(20*time.Millisecond)))
		defer cancel()
	}

	c.call = r.history.tick()
	c.began = time.Since(r.begun)
	c.ret = forever
	c.outcome = unknown
	call := engine.KeyCall{ID: c.seq.id, Keys: c.keys, Request: c.request, Idempotent: c.request != ""}
	if call.Idempotent && len(c.keys) > 1 {
		call = engine.KeyCall{ID: c.seq.id, Keys: c.keys, Requests: slices.Repeat([]string{c.request}, len(c.keys))}
	}

	results, err := allocateParked(ctx, cmp.Or(r.backends[l], s.backend), []engine.KeyCall{call})
	l.sessions.wait()

	switch {
	case l.over.Load() || sqlstate.OutcomeOf(err) == sqlstate.Unknown:
	case err != nil:
		c.outcome = refused
	case results[0].Err != nil:
		r.fail("a call on %s failed: %v", c.seq.name, results[0].Err)
	default:
		c.outcome, c.values, c.ret = done, results[0].Values, r.history.tick()
	}

	c.ended = time.Since(r.begun)
	r.note("%d: %s %q %q: %s %v %v", c.call, c.seq.name, c.keys, c.request, c.outcome, c.values, err)

	r.callsMu.Lock()
	defer r.callsMu.Unlock()

	r.calls = append(r.calls, &c)
	return c.outcome == done
}

// readFinal reads the last value of every key.
func (r *keyRun) readFinal() {
	ctx, cancel := context.WithTimeout(context.Background(), recoveryTimeout)
	defer cancel()

	for _, q := range r.keyed() {
		read := func() bool {
			_, s := r.members[0].open()
			if s == nil || s.backend.CatchUpKeys(ctx) != nil {
				return false
			}

			set, err := s.backend.Counters(ctx, q.id)
			r.final[q] = map[string]int64{}
			for _, key := range []string{"", "k0", "k1", "k2"} {
				r.final[q][key], _ = set.Get(key)
			}

			return err == nil
		}
		if !r.until(ctx, read) {
			r.fail("the keys of %s could not be read", q.name)
		}
	}
}

// TestKeys runs the keyed workload under all faults.
func TestKeys(t *testing.T) {
	count := testskip.Rounds(t, 1, 4)
	outcomes := map[outcome]int{}
	expired := 0
	enough := func(runs int) bool {
		return outcomes[done] >= runs*50 && (count == 1 || (outcomes[refused] > 0 && expired > 0))
	}
	for seed := range seedsUntil(t, count, enough) {
		r, n := simulateKeys(t, seed, noKeyBug, slices.Concat(allFaults(), lostAnswers, transfers))
		expired += n
		if len(r.failures) > 0 {
			(&runResult{cluster: r.cluster}).record(t, seed)
		}
		for _, c := range r.calls {
			outcomes[c.outcome]++
		}
	}

	t.Logf("%d seeds: calls %v, %d requests expired", count, outcomes, expired)
}

package chaos

import (
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// offlineSequence is a sequence with the label option "offline", and the changes that one client makes to it.
type offlineSequence struct {
	name string
	// create and the changes are templates, in which @ stands for the name and # for the first position of an epoch.
	create string
	// scripts lists series of changes. The client pauses between two scripts, but not within one.
	scripts [][]offlineChange
}

// offlineChange is one transaction. It ends the current epoch if it drops the sequence or contains #.
type offlineChange struct {
	sql string
	// canceled gives the change a timeout or a cancel request, which ends its wait for an unreachable node.
	canceled bool
	// forward means that the change makes all later values greater than those that were returned before it. In the
	// text, % stands for a value above those.
	forward bool
}

const (
	// offlineShuffled is the name of the shuffled offline sequence.
	offlineShuffled = "offline_shuffled"
	// offlineDropped is the name of the offline sequence that is dropped, renamed and created again.
	offlineDropped = "offline_dropped"
	// offlineForward is the name of the offline sequence that never moves backward.
	offlineForward = "offline_forward"

	// Prefixes of the workloads' names.
	offlineNextvalWorkload = "offline nextval"
	offlineChangeWorkload  = "offline change"

	// offlinePace is the longest pause between two scripts.
	offlinePace = 800 * time.Millisecond
	// refillTime is long enough for all nodes to refill their caches after a change.
	refillTime = 400 * time.Millisecond
)

// offlineSequences returns the sequences of the workload. With a period of 2 s, the lease also expires during short
// faults. A period of 6 s outlasts an election, and the wait for it (7.5 s) still ends during a long fault.
func offlineSequences() []offlineSequence {
	period := func(p string) string { return label("@", "order=node offline="+p) }
	create := func(options, p string) string {
		return "CREATE SEQUENCE @ " + fill("INCREMENT # ", maxEpochs) + options + " START #; " + period(p)
	}

	type script = []offlineChange
	var (
		setval   = offlineChange{sql: "SELECT setval('@', #)"}
		restart  = offlineChange{sql: "ALTER SEQUENCE @ RESTART #"}
		raise    = offlineChange{sql: period("6s")}
		reduce   = offlineChange{sql: period("2s"), canceled: true}
		remove   = offlineChange{sql: label("@", "order=node"), canceled: true}
		drop     = offlineChange{sql: "DROP SEQUENCE IF EXISTS @"}
		recreate = offlineChange{sql: "DROP SEQUENCE IF EXISTS @; " + create("CACHE 5", "6s")}
		rename   = offlineChange{sql: "ALTER SEQUENCE IF EXISTS @ RENAME TO @#; " + create("", "6s")}
	)

	cancel := func(c offlineChange) offlineChange {
		c.canceled = true
		return c
	}

	return []offlineSequence{
		{"offline_short", create("", "2s"), []script{{setval}, {restart}}},
		{"offline_cached", create("CACHE 20", "6s"),
			[]script{{setval}, {cancel(setval), setval}, {cancel(restart), setval}, {restart}}},
		// The change after a canceled reduction must still wait for the old period.
		{"offline_reduced", create("", "6s"),
			[]script{{reduce, setval, raise}, {remove, setval, raise}, {reduce, remove, restart, raise}}},
		{offlineDropped, create("", "6s"), []script{{recreate}, {drop, recreate}, {rename}}},
		{offlineShuffled, "CREATE SEQUENCE @ " + rangeOptions(1) + "; " +
			label("@", shuffledLabel+" order=node offline=6s") + "; " + restart.sql,
			[]script{{restart}, {cancel(restart), restart}, {reduce, restart, raise}}},
		{offlineForward, "CREATE SEQUENCE @; " + period("6s"),
			[]script{
				{{sql: "SELECT seqd.advance('@', %)", forward: true}},
				{{sql: "ALTER SEQUENCE @ CACHE 1", forward: true}},
				{{sql: "ALTER SEQUENCE @ CACHE 10", forward: true}},
			}},
	}
}

// offlineState is the state that the clients of one offline sequence share.
type offlineState struct {
	offlineSequence
	epoch   int64                // Last epoch that a change has tried to start. Only the changing client uses it.
	latest  atomic.Int64         // A value that was returned recently.
	changed [nodes]chan struct{} // Wakes the client that calls nextval on each node.
}

func (s *offlineState) text(template string) string {
	return fill(strings.ReplaceAll(template, "@", s.name), epochStart(s.name, s.epoch))
}

// planOffline adds the clients of the offline sequences. Each sequence has its own client on each node, so that a
// call that waits for the leader does not delay the calls for other sequences.
func (r *round) planOffline(victim int) {
	for _, sequence := range offlineSequences() {
		s := &offlineState{offlineSequence: sequence}
		r.setup = append(r.setup, s.text(s.create))

		for node := range nodes {
			s.changed[node] = make(chan struct{}, 1)
			r.spawn(node, func(c *client) {
				for c.impatient = true; r.working.Err() == nil; {
					c.nextOffline(s)
					select {
					case <-s.changed[node]:
					case <-time.After(c.upTo(2 * r.pace)):
					}
				}
			})
		}

		// A paused node receives this call before it can learn of the changes that it has missed.
		r.aim(victim, func(c *client, ready func()) {
			c.nextOffline(s)
			ready()
			r.await(r.phases.healing)
			c.nextOffline(s)
		})

		// Only the other nodes can complete a change during the fault, so the victim is chosen less often.
		r.planOfflineChanges(s, (victim+pick(r.rand, []int{0, 1, 1, 1, 2, 2, 2}))%nodes)
	}
}

// planOfflineChanges adds the client that changes a sequence. A change empties the node caches, so the client usually
// pauses before the fault. Otherwise the victim would seldom have values to return.
func (r *round) planOfflineChanges(s *offlineState, node int) {
	var changing sync.Mutex
	r.background(node, func(c *client) {
		changing.Lock()
		for _, change := range pick(c.rand, s.scripts) {
			c.changeOffline(s, change)
		}
		changing.Unlock()
		sleep(r.working, c.upTo(offlinePace))
	})

	if r.rand.IntN(5) == 0 {
		return
	}

	r.aim(node, func(_ *client, ready func()) {
		changing.Lock()
		defer changing.Unlock()
		sleep(r.ctx, refillTime)
		ready()
		r.await(r.phases.injected)
	})
}

// nextOffline calls nextval, sometimes on a new connection.
func (c *client) nextOffline(s *offlineState) {
	if c.impatient && c.oneIn(20) {
		c.disconnect()
	}

	t := c.start(offlineNextvalWorkload)
	defer t.finish()

	if s.name == offlineDropped {
		t.tolerated = undefinedTable
	}

	sql := "SELECT nextval('" + s.name + "')"
	if c.oneIn(8) {
		sql += " FROM generate_series(1, 10)"
	}

	if !t.decide(sql) {
		return
	}

	for _, row := range t.rows {
		t.offline = append(t.offline, value{s.name, integer(string(row[0]))})
	}

	t.values = t.offline
	switch s.name {
	case offlineShuffled:
		t.shuffled = t.values
	case offlineForward:
		t.above = t.values
		s.latest.Store(t.number())
	}
}

// changeOffline makes one change, and then wakes the clients that call nextval.
func (c *client) changeOffline(s *offlineState, change offlineChange) {
	if s.epoch == maxEpochs-1 {
		return
	}

	t := c.start(offlineChangeWorkload)
	if strings.Contains(change.sql, "#") || strings.HasPrefix(change.sql, "DROP") {
		s.epoch++
		t.newEpoch = &version{s.name, s.epoch}
	}

	floor := s.latest.Load()
	if strings.Contains(change.sql, "%") {
		floor += 1 + c.rand.Int64N(3000)
	}

	if limit := 50*time.Millisecond + c.upTo(2*time.Second); change.canceled && c.oneIn(2) {
		t.setTimeout(limit)
	} else if change.canceled {
		c.cancelAfter = limit
	}

	sql := fill(strings.ReplaceAll(s.text(change.sql), "%", "#"), floor)
	if strings.HasPrefix(sql, "SELECT") { // A rollback does not undo setval, so it runs on its own.
		t.decide(sql)
	} else {
		t.run(strings.Split(sql, "; ")...)
	}

	if change.forward && t.outcome == committed {
		t.floors = []value{{s.name, floor}}
	}

	t.finish()
	for _, changed := range s.changed {
		select {
		case changed <- struct{}{}:
		default:
		}
	}
}

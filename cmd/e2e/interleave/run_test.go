package interleave

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/cryptotest"
	"testing/synctest"
	"time"
)

// run is the state of one seed. Only the scheduler's goroutine uses it.
type run struct {
	cluster
	random     *rand.Rand
	clients    []*client
	database   *object // Holds the properties that belong to no sequence.
	objects    []*object
	leases     []*lease
	profile    profile
	now, turn  int
	history    []line
	violations []violation
	succeeded  map[string]int // Number of successes, by kind of statement.
}

// line is a line of the history.
type line struct {
	text    string
	objects []*object // Nil if the line concerns all sequences.
}

func (r *run) tick() int {
	r.now++
	return r.now
}

func (r *run) violate(o *object, rule, format string, args ...any) {
	v := broken(rule, format, args...)
	v.object = o
	r.violations = append(r.violations, v)
}

// play runs one seed in the current bubble.
func play(t *testing.T, seed uint64, size int, succeeded map[string]int) *run {
	// Time-ordered values need a date after their epoch.
	time.Sleep(time.Until(time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)))
	cryptotest.SetGlobalRandom(t, seed) // Determines the generated secrets.
	r := &run{
		t:         t,
		random:    rand.New(rand.NewPCG(seed, uint64(size))),
		succeeded: succeeded,
		database:  newObject("database", ascending),
	}
	r.profile = r.newProfile()
	r.database.committed["exists"] = "yes"
	defer r.stop()
	defer r.disconnect()

	r.start(size, r.profile.hold)
	r.copyTemplate()

	for i := range 2 + r.random.IntN(3) {
		c := &client{id: i + 1, member: pick(r, r.members...), database: "postgres"}
		r.must(c.connect())
		r.clients = append(r.clients, c)
	}

	r.setUp()
	if r.schedule() {
		r.sweep()
	}

	for _, o := range r.objects {
		if o.unchecked || (o.cycled && o.limited) {
			continue
		}
		for _, v := range o.check() {
			r.violate(o, v.rule, "%s", v.detail)
		}
	}

	r.violations = append(r.violations, checkLeases(r.leases)...)
	return r
}

func (r *run) disconnect() {
	for _, c := range r.clients {
		if c.conn != nil {
			c.gate.arm(false)
			c.gate.allow(0)
			_ = c.conn.Conn().Close() // Closing a pipe cannot fail.
		}
	}
}

// turns is the number of times that a run starts or resumes a request.
const turns = 400

// schedule interleaves the clients, and then ends their transactions. It returns false if they are stuck.
func (r *run) schedule() bool {
	var last *client
	for idleSince := time.Now(); ; {
		ready := r.ready()
		busy := slices.ContainsFunc(r.clients, func(c *client) bool { return c.running != nil })
		switch {
		case len(ready) == 0 && !busy:
			return true
		case len(ready) == 0 && time.Since(idleSince) > time.Minute:
			r.violate(nil, "stuck", "all sessions wait, and none gets an error")
			return false
		case len(ready) == 0:
			time.Sleep(50 * time.Millisecond)
			r.collect()
			continue
		}

		if !slices.Contains(ready, last) || r.chance(r.profile.switches) {
			last = pick(r, ready...)
		}

		r.turn++
		if r.chance(r.profile.transfers) {
			r.changeLeader()
		}
		if last.running == nil {
			r.begin(last, r.next(last))
		}

		r.proceed(last, r.budget())
		idleSince = time.Now()
	}
}

func (r *run) changeLeader() {
	to := pick(r, r.members...)
	if len(r.members) == 1 || to.node.Serving() {
		return
	}

	for _, c := range r.clients {
		c.unlocked = c.running != nil || c.conn.TxStatus() != 'I'
	}

	err := r.transfer(to)
	r.note(nil, nil, "transfer of the leadership to %s: %v", to.name, cmp.Or[any](err, "ok"))
	if err == nil {
		r.succeeded["leadership transfer"]++
	}
}

// ready returns the clients that can take a turn. A paused session stays paused for some turns, unless all others wait.
func (r *run) ready() (ready []*client) {
	var early []*client
	for _, c := range r.clients {
		switch at, _ := c.gate.state(); {
		case c.running == nil && (r.turn < turns || c.conn.TxStatus() != 'I'), at != "" && c.wakeAt <= r.turn:
			ready = append(ready, c)
		case at != "":
			early = append(early, c)
		}
	}

	if len(ready) == 0 {
		return early
	}

	return ready
}

// budget returns the number of backend calls after which a session pauses.
func (r *run) budget() int {
	if r.turn >= turns || !r.chance(r.profile.pauses) {
		return unlimited
	}
	return r.random.IntN(pick(r, 4, 8, 16, 32))
}

func (r *run) begin(c *client, q *request) {
	q.start = r.tick()
	q.done = make(chan struct{})
	c.running = q
	r.note(c, q, "%s", q.sql())
}

// proceed lets a session run until its request is complete, it pauses, or it waits for another session.
//
// A session counts as waiting if it has made no progress for some virtual time. If it was only slow, it pauses at its
// next call like any session that wakes up, so the limit affects only which schedules occur.
func (r *run) proceed(c *client, budget int) {
	q := c.running
	if at, _ := c.gate.state(); at != "" {
		r.note(c, q, "  continues")
		c.gate.allow(budget)
	} else {
		c.gate.arm(true)
		c.gate.allow(budget)
		go c.send()
	}

	for delay := time.Millisecond; ; delay *= 2 {
		synctest.Wait()
		at, committed := c.gate.state()
		if isClosed(q.done) {
			r.complete(c)
			break
		} else if at != "" {
			r.note(c, q, "  pauses at %s", at)
			r.succeeded["pause"]++
			c.wakeAt = r.turn + r.random.IntN(12)
			break
		} else if (delay > 200*time.Millisecond && !committed) || delay > time.Minute {
			r.note(c, q, "  waits")
			r.succeeded["wait"]++
			break
		}

		time.Sleep(delay)
	}

	c.gate.block()
	r.collect()
}

func isClosed(c chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// collect completes the requests that have ended without a turn, after a wait.
func (r *run) collect() {
	synctest.Wait()
	for _, c := range r.clients {
		if c.running != nil && isClosed(c.running.done) {
			r.complete(c)
		}
	}
}

// exec runs statements to completion. No other session may be in a transaction.
func (r *run) exec(c *client, steps ...step) error {
	q := &request{form: simple, steps: steps}
	r.begin(c, q)
	c.gate.arm(false)
	c.send()
	r.complete(c)
	return q.err
}

// expectedCodes lists the errors that random statements can cause.
var expectedCodes = []string{
	"0A000", "22003", "22023", "2200H", "23502", "23505", "2BP01", "3F000", "40001", "40003", "40P01",
	"42703", "42704", "42710", "42883", "42P01", "42P06", "42P16", "55000", "57P03",
}

// complete gives the outcome of a request to the model.
func (r *run) complete(c *client) {
	q, end, mark := c.running, r.tick(), len(c.log)
	_, committed := c.gate.state()
	c.gate.arm(false)
	c.running = nil
	r.noteResult(c, q)

	for i, rows := range q.results {
		s := q.steps[i]
		s.noteOutcome(true)
		r.succeeded[s.kind]++
		if s.effect != nil {
			s.effect(&effect{run: r, event: event{c.id, r.tick(), q.start, end}, c: c, by: s.kind, rows: rows})
		}
	}

	if q.err != nil && len(q.results) < len(q.steps) {
		s := q.steps[len(q.results)]
		s.noteOutcome(false)
		if s.lasting && len(q.results) == len(q.steps)-1 && c.conn.TxStatus() == 'I' {
			s.effect(&effect{run: r, event: event{c.id, r.tick(), q.start, end}, c: c, by: s.kind})
		}
	}

	switch code := q.code(); {
	case code == "":
		r.succeeded[string(q.form)]++
	case code == "40003":
		r.giveUp()
	case code == "XX000" && strings.Contains(q.err.Error(), "could not open relation with OID"):
		// PostgreSQL has the same error for a sequence that is dropped after its name was looked up.
	case code == "42P07" && c.unlocked:
		// Another session has replaced the sequence that this transaction drops and creates. It cannot commit anyway.
	case !slices.Contains(expectedCodes, code):
		r.violate(nil, "unexpected error "+code, "at %d: %v", q.start, q.err)
	}

	if q.form == caught {
		c.rollBack(mark, r.tick())
	}

	if c.conn.TxStatus() != 'I' {
		if committed { // A failed load has suspended keys.
			r.commit(new(transaction))
		}
		return
	}

	if q.err != nil {
		c.rollBack(0, r.tick())
	}

	r.commit(&c.transaction)
}

// giveUp handles an unknown outcome. It accepts the catalog as it is once the outcome is final, and stops checking the
// values of the sequences that exist.
func (r *run) giveUp() {
	time.Sleep(time.Minute)
	known := len(r.violations)
	r.commit(&transaction{})
	r.violations = r.violations[:known]

	for _, o := range r.objects {
		o.unchecked = true
	}

	r.succeeded["unknown outcome"]++
}

// reconnect replaces the session of an idle client, which rolls its transaction back.
func (r *run) reconnect(c *client) {
	r.note(c, nil, "reconnects")
	r.must(c.conn.Close(context.Background()))
	c.rollBack(0, r.tick())
	c.finish(r.tick())
	r.forgetTemporary(c)
	c.member = pick(r, r.members...)
	r.must(c.connect())
	r.succeeded["reconnect"]++
}

func (r *run) forgetTemporary(c *client) {
	for _, o := range r.objects {
		if o.owner == c {
			o.committed = nil
		}
	}
}

func (r *run) note(c *client, q *request, format string, args ...any) {
	l := line{text: fmt.Sprintf("%5d     ", r.now)}
	if c != nil {
		l.text = fmt.Sprintf("%5d %d@%s ", r.now, c.id, c.member.name)
	}

	l.text += fmt.Sprintf(format, args...)
	if q != nil && !slices.ContainsFunc(q.steps, func(s step) bool { return s.objects == nil }) {
		for _, s := range q.steps {
			l.objects = append(l.objects, s.objects...)
		}
	}

	r.history = append(r.history, l)
}

func (r *run) noteResult(c *client, q *request) {
	var cells []string
	for _, rows := range q.results {
		for _, row := range rows {
			cells = append(cells, strings.Join(row, ","))
		}
	}

	text := strings.Join(cells, " ")
	if q.err != nil {
		r.note(c, &request{steps: []step{{}}}, "  -> %s %v", text, q.err) // An error aborts the whole transaction.
	} else if text != "" || q.start != r.now-1 {
		r.note(c, q, "  -> %s ok", text)
	}
}

// report describes a violation, with the statements that can have affected its sequence.
func (r *run) report(v violation) string {
	var b strings.Builder
	for _, l := range r.history {
		if v.object == nil || v.object == r.database || l.objects == nil || slices.Contains(l.objects, v.object) {
			b.WriteString(l.text + "\n")
		}
	}

	return b.String()
}

func pick[T any](r *run, choices ...T) T { return choices[r.random.IntN(len(choices))] }

func (r *run) chance(p float64) bool { return r.random.Float64() < p }

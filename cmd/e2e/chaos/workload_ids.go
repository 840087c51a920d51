package chaos

import (
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
)

func label(sequence, text string) string {
	return "SECURITY LABEL FOR seqd ON SEQUENCE " + sequence + " IS '" + text + "'"
}

// planIDs adds the clients of time-ordered sequences, shuffled sequences and seqd.advance.
func (r *round) planIDs(victim int) {
	r.planTimeOrdered(victim)
	r.planShuffled(victim)
	r.planAdvance()
}

// aimAround runs a transaction as the fault starts, just before it ends, and after it has ended.
func (r *round) aimAround(node int, transaction func(c *client, before func(*txn))) {
	r.aim(node, func(c *client, ready func()) {
		transaction(c, func(t *txn) { t.awaitFaultImpatiently(ready) })
		r.await(r.phases.healing)
		transaction(c, immediately)
		r.await(r.phases.healed)
		transaction(c, immediately)
	})
}

func immediately(*txn) {}

// timeEpoch is the epoch of the time-ordered sequences in milliseconds since 1970.
const timeEpoch = 1288834974657

var timeSequences = []struct {
	name, options string
	shift         int
}{{"events", "", 22}, {"messages", "MAXVALUE 9007199254740991", 12}}

func (r *round) planTimeOrdered(victim int) {
	for _, s := range timeSequences {
		r.setup = append(r.setup, "CREATE SEQUENCE "+s.name+" "+s.options,
			label(s.name, fill("values=time epoch=#", timeEpoch)))
	}

	for node := range nodes {
		r.background(node, func(c *client) {
			if c.oneIn(20) {
				c.alter("ALTER SEQUENCE messages INCREMENT " + pick(c.rand, []string{"1", "7"}))
			}
			c.nextTimeOrdered(immediately)
		})
	}

	r.aimAround(victim, (*client).nextTimeOrdered)
}

func (c *client) alter(sql string) {
	t := c.start("alter sequence")
	defer t.finish()
	t.run(sql)
}

// nextTimeOrdered decodes the value with the documented formula, so that it does not depend on seqd.time_of.
func (c *client) nextTimeOrdered(before func(*txn)) {
	t := c.start("time-ordered")
	defer t.finish()

	s := pick(c.rand, timeSequences)
	before(t)

	if t.decide("SELECT nextval('" + s.name + "')") {
		t.values = []value{{s.name, t.number()}}
		t.above = t.values
		t.floors = t.values
		t.encoded = []time.Duration{time.UnixMilli(t.number()>>s.shift + timeEpoch).Sub(c.r.began)}
	}
}

// A shuffled sequence uses the ranges 1 to shuffledRanges in turn. Range n starts at n * shuffledRange.
const (
	shuffledRange  = 1_000_000_000_000_000_000
	shuffledRanges = 4
	shuffledLabel  = "values=shuffled secret=000102030405060708090a0b0c0d0e0f"
	// alteredSequence is the shuffled sequence whose range, cache and order change.
	alteredSequence = "shuffled_altered"
)

func rangeOptions(n int64) string {
	return fmt.Sprintf("MINVALUE %[1]d MAXVALUE %d START %[1]d", n*shuffledRange, (n+1)*shuffledRange-1)
}

func (r *round) planShuffled(victim int) {
	create := func(name, options, order string) {
		r.setup = append(r.setup, "CREATE SEQUENCE "+name+" "+options, label(name, shuffledLabel+order))
	}

	create("shuffled", rangeOptions(1), "")
	create("shuffled_cached", rangeOptions(1)+" CACHE 20", "")
	create("shuffled_per_node", rangeOptions(1), " order=node")
	create(alteredSequence, rangeOptions(1), "")

	// seqd.position_of supports only the current range, so each range has a sequence that never changes.
	for n := int64(1); n <= shuffledRanges; n++ {
		create(fill("range#", n), rangeOptions(n), "")
	}

	r.setup = append(r.setup, "CREATE TABLE tickets (id bigint DEFAULT nextval('"+alteredSequence+"'))")
	for node := range nodes {
		r.background(node, func(c *client) { c.nextShuffled(immediately) })
	}

	r.background(r.rand.IntN(nodes), (*client).alterShuffled)
	r.aimAround(victim, (*client).nextShuffled)
	current := int64(1)

	r.aimAround(r.rand.IntN(nodes), func(c *client, before func(*txn)) {
		current++
		t := c.start("extend shuffled range")
		defer t.finish()
		t.wrote = &version{alteredSequence, current - 1}
		before(t)
		t.run("ALTER SEQUENCE " + alteredSequence + " " + rangeOptions(current) + " RESTART")
	})
}

// nextShuffled allocates a value, on one of the paths that must convert a position.
func (c *client) nextShuffled(before func(*txn)) {
	t := c.start("shuffled")
	defer t.finish()

	sequence := pick(c.rand, []string{
		"shuffled", "shuffled_cached", "shuffled_per_node", alteredSequence, alteredSequence,
	})
	forms := []string{"SELECT nextval('@')", "SELECT nextval('@')", "SELECT nextval('@'), currval('@')",
		"SELECT nextval('@'), lastval()", "SELECT nextval('@') FROM generate_series(1, 30)"}
	if sequence == alteredSequence {
		forms = append(forms, "INSERT INTO tickets DEFAULT VALUES RETURNING id")
	}

	before(t)
	if t.decide(strings.ReplaceAll(pick(c.rand, forms), "@", sequence)) {
		t.recordShuffled(sequence, t.number())
	}
}

func (t *txn) recordShuffled(sequence string, n int64) {
	t.values = []value{{sequence, n}}
	t.shuffled = t.values
	if sequence == alteredSequence {
		t.read = &version{sequence, n/shuffledRange - 1}
	}
}

// alterShuffled changes the cache or the order of a sequence, and allocates a value before it commits.
func (c *client) alterShuffled() {
	t := c.start("alter shuffled")
	defer t.finish()

	t.exec("BEGIN")
	t.exec(pick(c.rand, []string{
		"ALTER SEQUENCE " + alteredSequence + " CACHE 1",
		"ALTER SEQUENCE " + alteredSequence + " CACHE 10",
		label(alteredSequence, shuffledLabel),
		label(alteredSequence, "order=node"),
	}))
	t.exec("SELECT nextval('" + alteredSequence + "')")

	if n := t.number(); !c.oneIn(4) && t.decide("COMMIT") {
		t.recordShuffled(alteredSequence, n)
	}
}

// readPositions converts all shuffled values of the history to positions.
func (r *round) readPositions() error {
	var values []string
	for _, o := range r.history.ops {
		for _, v := range o.shuffled {
			if inShuffledRange(v) {
				values = append(values, strconv.FormatInt(v.n, 10))
			}
		}
	}

	rows, err := r.query(0, r.database, fmt.Sprintf(
		"SELECT v || ' ' || seqd.position_of(('range' || v / %d)::regclass, v) FROM unnest('{%s}'::bigint[]) v",
		shuffledRange, strings.Join(values, ",")))
	if err != nil {
		return err
	}

	r.history.positions = map[int64]int64{}
	for _, row := range rows {
		var n, position int64
		if _, err := fmt.Sscan(row, &n, &position); err != nil {
			return err
		}
		r.history.positions[n] = position
	}

	return nil
}

// planAdvance adds clients that call nextval, and seqd.advance with a value near the sequence's position.
func (r *round) planAdvance() {
	names := []string{"advanced", "advanced_cached", "advanced_per_node"}
	r.setup = append(r.setup, "CREATE SEQUENCE advanced", "CREATE SEQUENCE advanced_cached CACHE 20",
		"CREATE SEQUENCE advanced_per_node", label("advanced_per_node", "order=node"))
	latest := make([]atomic.Int64, len(names))

	advance := func(c *client, before func(*txn)) {
		t := c.start("advance")
		defer t.finish()
		i := c.rand.IntN(len(names))
		to := max(1, latest[i].Load()+c.rand.Int64N(40)-20)
		before(t)
		if t.decide(fmt.Sprintf("SELECT seqd.advance('%s', %d)", names[i], to)) {
			t.floors = []value{{names[i], to}}
		}
	}

	for node := range nodes {
		r.background(node, func(c *client) {
			if c.oneIn(3) {
				advance(c, immediately)
			}

			t := c.start("next after advance")
			defer t.finish()

			if i := c.rand.IntN(len(names)); t.decide("SELECT nextval('" + names[i] + "')") {
				t.values = []value{{names[i], t.number()}}
				t.above = t.values
				latest[i].Store(t.number())
			}
		})
	}

	r.aimAround(r.rand.IntN(nodes), advance)
}

package interleave

import (
	"encoding/hex"
	"math"
	"slices"
	"strconv"

	"seqd/engine/sequence/shuffle"
)

// family limits the kinds of values that a sequence has during its life.
type family int

const (
	ascending family = iota
	descending
	timed    // It switches between plain and time-ordered values.
	shuffled // It may start with plain values, below the first range.
)

// rangeSize is the size of the ranges of a shuffled sequence. Range n starts at n*rangeSize. A run uses only the first
// positions of a range, so a value almost certainly has a plausible position under only one secret.
const rangeSize, plausible = 1_000_000_000_000_000, 1_000_000

func rangeOf(value int64) int64 { return value / rangeSize }

func permutation(secret string, n int64) *shuffle.Permutation {
	key := shuffle.Key{Min: n * rangeSize, Max: (n+1)*rangeSize - 1}
	_, _ = hex.Decode(key.Secret[:], []byte(secret)) // A wrong secret explains no value, which the test reports.
	return shuffle.For(key)
}

// object is a sequence. All of its names, and those of its table, domain and function, start with its ID.
type object struct {
	id       string
	family   family
	identity bool
	owner    *client // The session of a temporary sequence.
	secrets  []string
	reached  map[int64]int64 // The highest position that a client has seen or specified, by range.
	ranges   int64           // Number of shuffled ranges that statements have specified.
	advanced []int64         // The IDs that were passed to seqd.advance_shuffled.
	keys     []string
	requests []keyedCall
	// The values are not checked after a reversal or an unknown outcome, or if the sequence has had both CYCLE and a
	// near limit.
	unchecked, cycled, limited bool
	// With CYCLE, a loaded request does not advance its key, and a loaded key ignores the offset.
	excludesCycle bool
	importer      *client        // The session that has last imported a key.
	failures      map[string]int // Number of recent failures, by kind of statement.
	ledger
	committed map[string]string // The properties; an absent one is the empty string.
	changed   map[string]int    // The time of each property's last change.
	replaced  map[[2]string]int // The last time at which a property lost a value.
}

func newObject(id string, f family) *object {
	return &object{
		id:        id,
		family:    f,
		committed: map[string]string{},
		changed:   map[string]int{},
		replaced:  map[[2]string]int{},
		secrets:   slices.Clone(secrets),
		keys:      []string{"a"},
		reached:   map[int64]int64{},
		failures:  map[string]int{},
		touched:   map[string]int{}, loaded: map[string]bool{}, imported: map[string]int64{},
	}
}

// signed converts between the positions and the values of a sequence that is not shuffled.
func (o *object) signed(n int64) int64 {
	if o.family == descending {
		return -n
	}
	return n
}

// rangeOf returns the number of the range that contains a position. Only a shuffled sequence has more than one.
func (o *object) rangeOf(position int64) int64 {
	if o.family != shuffled {
		return 0
	}
	return rangeOf(position)
}

func (o *object) reach(position int64) int64 {
	o.reached[o.rangeOf(position)] = max(o.reached[o.rangeOf(position)], position)
	return position
}

// position returns the position of a value, and its secret if it is shuffled.
func (o *object) position(value int64) (position int64, secret string, ok bool) {
	if o.rangeOf(value) <= 0 {
		return o.signed(value), "", true
	}

	for _, secret := range o.secrets {
		order := permutation(secret, rangeOf(value))
		p := order.Position(value)
		follows := func(id int64) bool { // An ID of a secret that was then replaced moves the sequence far ahead.
			return rangeOf(id) == rangeOf(value) && p > order.Position(id) && p-order.Position(id) < plausible
		}
		if p%rangeSize < plausible || slices.ContainsFunc(o.advanced, follows) {
			return p, secret, true
		}
	}

	return 0, "", false
}

// anything is the value of a write whose result the model does not predict.
const anything = "(anything)"

// write is a change of a property. It is optional if the statement may not have written it.
type write struct {
	object          *object
	property, value string
	optional        bool
}

// entry is something that a transaction has done. Besides the object, at most one field is set.
type entry struct {
	object   *object
	write    *write
	fact     *fact
	rewrites bool   // The statement gave the transaction its own position, so a rollback undoes later allocations.
	commit   func() // Runs after the commit.
}

// transaction is the model of an open transaction.
type transaction struct {
	log        []entry
	savepoints []int // Lengths of the log.
	// A change of leader may have cost the transaction its locks. It then cannot commit, but until it fails, other
	// sessions can receive the values that it allocates from its own position.
	unlocked bool
}

// rollBack undoes the log from an index on. Allocations stay in the log unless they are undone, because the rollback of
// an earlier statement can still undo them.
func (t *transaction) rollBack(to, now int) {
	var kept []entry
	private := map[*object]bool{}
	for _, e := range t.log[to:] {
		switch f := e.fact; {
		case e.rewrites:
			private[e.object] = true
		case f == nil:
		case f.end == never || private[e.object]:
			f.undoneAt = now
			if t.unlocked && f.kind == allocated {
				f.kind = void
			}
		default:
			kept = append(kept, e)
		}
	}

	t.log = append(t.log[:to], kept...)
}

// possible returns the values that a property can have for the transaction.
func (t *transaction) possible(o *object, property string) []string {
	values := []string{o.committed[property]}
	for _, e := range t.log {
		if w := e.write; w != nil && w.object == o && w.property == property {
			if !w.optional {
				values = nil
			}
			if !slices.Contains(values, w.value) {
				values = append(values, w.value)
			}
		}
	}

	return values
}

// likely returns the value that a property probably has for the transaction.
func (t *transaction) likely(o *object, property string) string {
	values := t.possible(o, property)
	return values[len(values)-1]
}

// effect is the interface through which a successful statement updates the model.
type effect struct {
	*run
	event
	c    *client
	by   string
	rows [][]string
}

func (e *effect) number(row, column int) int64 {
	n, err := strconv.ParseInt(e.rows[row][column], 10, 64)
	e.must(err)
	return n
}

// certain returns the value that a property had for the whole statement, if the model knows it.
func (e *effect) certain(o *object, property string) (string, bool) {
	values := e.c.possible(o, property)
	return values[0], len(values) == 1 && values[0] != anything && o.changed[property] < e.start
}

// is reports whether a property certainly had the value.
func (e *effect) is(o *object, property, value string) bool {
	v, ok := e.certain(o, property)
	return ok && v == value
}

// set records writes, given as pairs of a property and a value.
func (e *effect) set(o *object, pairs ...string) { e.write(o, false, pairs) }

// write records writes. A statement that finds nothing to change need not write, so a concurrent change can then win.
func (e *effect) write(o *object, optional bool, pairs []string) {
	for pair := range slices.Chunk(pairs, 2) {
		unchanged := slices.Contains(e.c.possible(o, pair[0]), pair[1]) || o.replaced[[2]string(pair)] > e.start
		w := &write{o, pair[0], pair[1], optional || unchanged}
		e.c.log = append(e.c.log, entry{object: o, write: w})
	}
}

// setWhere records writes for all permanent sequences whose property has a value.
func (e *effect) setWhere(property, value string, pairs ...string) {
	for _, o := range e.objects {
		if v, known := e.certain(o, property); o.owner == nil && (!known || v == value) {
			e.write(o, !known, pairs)
		}
	}
}

func (e *effect) rewrite(o *object) { e.c.log = append(e.c.log, entry{object: o, rewrites: true}) }

// record adds a fact that has taken effect.
func (e *effect) record(o *object, f fact) *fact {
	f.by = e.by
	if f.event == (event{}) {
		f.event = e.event
	}
	o.facts = append(o.facts, &f)
	return &f
}

// pending adds a fact that takes effect for other sessions at the commit.
func (e *effect) pending(o *object, f fact) *fact {
	added := e.record(o, f)
	added.end = never
	e.c.log = append(e.c.log, entry{object: o, fact: added})
	return added
}

// deferred adds a fact that takes effect at some time until the commit, and lets any position come again.
func (e *effect) deferred(o *object, kind factKind, key string) {
	e.pending(o, fact{kind: kind, key: key, lo: math.MinInt64}).session = noSession
}

// checkUsable checks that a statement that has allocated did not lack one of the parts.
func (e *effect) checkUsable(o *object, parts ...string) {
	if missing, known := e.certain(o, "missing"); known && slices.Contains(parts, missing) {
		e.violate(o, "ignored suspension", "%s at %d succeeded without the %s", e.by, e.start, missing)
	}
}

// received records the values from first to last of the ordinary counter.
func (e *effect) received(o *object, first, last int64) {
	lo, secret, ok := o.position(first)
	hi, _, _ := o.position(last)
	if !ok {
		e.violate(o, "unexplained value", "no secret maps %d to a position that the sequence can have reached", first)
		return
	}

	o.reach(hi)
	e.checkUsable(o, "secret", "position")
	e.c.log = append(e.c.log, entry{
		object: o,
		fact:   e.record(o, fact{kind: allocated, lo: lo, hi: hi, secret: secret}),
	})
}

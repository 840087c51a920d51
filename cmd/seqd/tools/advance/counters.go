package advance

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/dustin/go-humanize"

	"seqd/engine/counters"
	"seqd/engine/sequence"
	"seqd/protocol/phrase"
)

// comparison compares sorted records with the counters in seqd, and decides what to load. It does no I/O of its own.
type comparison struct {
	*Findings
	params   sequence.Params
	offset   uint64             // the sequence's key offset
	load     func(record) error // receives the changes; nil in a check
	loadPool func(record) error // receives the changes for job.passPool
	noteGap  func(record) error // receives the gaps for keysJob.filled, in order; can be nil

	gapless   bool       // whether the records are documents
	suspended bool       // whether the sequence is suspended
	gaps      Gaps       // "" if a gap is a reason to refuse
	listAll   bool       // whether Findings.Assignments is complete, however long it becomes
	generated *generator // the old generator of a migration, or nil

	mayHaveFilledFirst bool            // whether an earlier run has set filledFirst
	hadPassedGap       bool            // whether an earlier run has found a passed gap, which --gaps keep must not hide
	unreturned         map[string]bool // some keys in seqd; the comparison deletes those of the records

	filledFirst     bool           // whether numbers before the oldest document of a key are assigned
	doubts          []string       // see doubts.go
	passedGaps      passedGaps     // for a warning
	oldest          keyNumbers     // the numbers that keysJob.checkOldest has yet to check
	firstRivals     []record       // the first two rivals that hold different numbers
	anyKnown        bool           // whether seqd has the request of any document
	contradictions  contradictions // The job fails if there are any.
	matched         int64          // number of keys that seqd has too
	older           int64          // number of those keys that are past their stored numbers
	muchOlder       int64          // number of those keys that lack more than their last number
	exhausted       int64          // number of keys that have no value left after an old generator
	growth          int64          // key memory that the changes need, in bytes
	longest         []keyMove      // the longest moves
	unclaimed       keyNumbers     // the numbers that keysJob.checkRequests has yet to check
	passedGenerator bool           // whether a key was moved past generated

	key     string
	started bool           // whether key is valid
	exists  bool           // whether seqd has the key
	initial sequence.State // the key's position in seqd
	at      sequence.State // its position after the changes so far
	counted bool           // whether the key is included in Findings.Ahead
	reached bool           // whether a record accounts for initial; see noteStored
	nearby  bool           // whether a stored number is at most one call before initial
	series  series         // used only for gapless numbers
}

// keyMove is the move of a key to its furthest stored number.
type keyMove struct {
	key  string
	from sequence.State
	to   int64
}

// maxKeyMoves is the number of keys that are checked for strays. Each can cost a scan of the tables.
const maxKeyMoves = 5

// addBatch processes some records. The maps are the results of keysJob.lookUp.
func (c *comparison) addBatch(batch []record, last map[string]int64, requests map[int]int64) error {
	for i, r := range batch {
		err := c.startKey(r, last)
		if err != nil {
			return err
		}

		if c.gapless {
			allocated, known := requests[i]
			err = c.addDocument(r, allocated, known)
		} else {
			err = c.addCounter(r)
		}
		if err != nil {
			return err
		}

		c.noteStored(r)
	}

	return nil
}

// startKey begins a new key if the record has one. The map holds the last values in seqd.
func (c *comparison) startKey(r record, last map[string]int64) error {
	if c.started && r.Key == c.key {
		return nil
	}
	if err := c.endKey(false); err != nil {
		return err
	}

	c.key = r.Key
	c.started = true
	c.counted = false
	c.reached = false
	c.nearby = false
	c.series = series{}
	c.Count++

	value, exists := last[r.Key]
	c.exists = exists
	if exists {
		c.matched++
		delete(c.unreturned, r.Key)
		c.initial = after(value)
	} else {
		c.initial = sequence.Skip(c.params, sequence.State{LastValue: c.params.Start}, c.offset)
	}

	c.at = c.initial
	return nil
}

// endKey makes the changes that depend on all records of a key.
func (c *comparison) endKey(isLast bool) error {
	if !c.started {
		if isLast && c.generated != nil {
			c.doubt(fmt.Sprintf("the column's old %s is at %d, but the queries return no keys. Load any that it has numbered yourself",
				c.generated.kind, c.generated.last))
		}
		return nil
	}

	if c.exists && !c.reached {
		c.older++
		if !c.nearby {
			c.muchOlder++
		}
	}

	c.endNumber()
	c.noteOldest()
	if c.suspended { // Otherwise the last numbers can belong to documents that are too new for the queries.
		c.checkPassed(c.series.previous, c.initial)
	}

	if furthest := c.series.previous; c.gaps == KeepGaps && furthest.Numbered {
		if err := c.keepGaps(furthest); err != nil {
			return err
		}
	}

	c.noteMove()

	if c.generated == nil {
		return nil
	}

	err := c.passGenerator(c.Count == 1 && isLast)
	if c.params.ValuesLeft(c.at) == 0 {
		c.exhausted++
	}

	return err
}

// passGenerator moves the key past the old generator and its pool.
func (c *comparison) passGenerator(isOnlyKey bool) error {
	g := c.generated
	if _, isBehind := lastUpTo(c.params, c.at, g.last); isBehind {
		// A generator says nothing about one of several gapless series, or about a key that seqd has taken over.
		isOneOfSeveral := c.gapless && !isOnlyKey
		isTakenOver := c.exists && !c.counted
		if isOneOfSeveral || isTakenOver {
			doubt := c.errorf("the column's old %s is at %d. If it has numbered this key, move the key to %d yourself",
				g.kind, g.last, g.poolEnd)
			c.doubt(doubt.Error())
			return nil
		}

		c.passedGenerator = true
		if err := c.addCounter(record{Key: c.key, Number: g.last}); err != nil {
			return err
		}
	}

	last, exists := lastUpTo(c.params, c.at, g.poolEnd)
	if !exists {
		return nil
	}

	r := record{Key: c.key, Number: last}
	c.passedGenerator = true
	c.noteChange(r, g.poolEnd)

	return c.loadPool(r)
}

// noteMove keeps the key's move if it is among the longest.
func (c *comparison) noteMove() {
	if !c.counted || !isAhead(c.params, c.initial, c.at.LastValue) {
		return
	}

	length := func(m keyMove) uint64 { return sequence.Distance(m.from.LastValue, m.to) }
	c.longest = append(c.longest, keyMove{c.key, c.initial, c.at.LastValue})
	slices.SortStableFunc(c.longest, func(a, b keyMove) int { return cmp.Compare(length(b), length(a)) })
	c.longest = c.longest[:min(len(c.longest), maxKeyMoves)]
}

// needsCreating reports whether a number that is not ahead must be loaded anyway. If only the key offset protects it,
// the number would be repeated once the offset is removed.
func (c *comparison) needsCreating(number int64) bool {
	return !c.exists && isAhead(c.params, sequence.State{LastValue: c.params.Start}, number)
}

// addCounter processes the furthest number of a key in one database.
func (c *comparison) addCounter(r record) error {
	p := c.params
	if c.load == nil && !sequence.Apart(r.Number, c.at.LastValue, p.Increment) {
		return nil // The number belongs to another, interleaved generator.
	}
	if err := checkRange(p, r.Number); err != nil {
		return stillAhead("key %s: %v", quoteKey(r.Key), err)
	}

	from := c.at
	if !isAhead(p, from, r.Number) {
		if c.load == nil || !c.needsCreating(r.Number) {
			return nil
		}
		from = sequence.State{LastValue: p.Start}
	}

	// seqd does not round a loaded value. Load the key's own last value up to the number, after which it returns a
	// later one.
	own, exists := lastUpTo(p, from, r.Number)
	if !exists {
		return nil
	}

	return c.change(record{Key: r.Key, Number: own}, r.Number)
}

// change loads r, which seqd lacks, because of the given stored number.
func (c *comparison) change(r record, stored int64) error {
	c.noteChange(r, stored)
	if c.load == nil {
		return nil
	}

	return c.load(r)
}

// noteChange adds such a change to the findings and to the key's position.
func (c *comparison) noteChange(r record, stored int64) {
	if !c.counted {
		c.Ahead++
		if c.Ahead == 1 {
			has := "nothing"
			if c.initial.IsCalled {
				has = strconv.FormatInt(c.initial.LastValue, 10)
			}
			c.Detail = fmt.Sprintf("key %s has the stored number %d, but seqd has %s", quoteKey(r.Key), stored, has)
		}

		if !c.exists {
			c.growth += counters.KeyBytes(r.Key)
		}

		c.counted = true
	}

	if r.Request != "" {
		c.growth += counters.RequestBytes(r.Key, r.Request)
	}
	if isAhead(c.params, c.at, r.Number) {
		c.at = after(r.Number)
	}
}

// maxDoubts limits the warnings of one job.
const maxDoubts = 5

// doubt records a reason why numbers may repeat.
func (c *comparison) doubt(text string) {
	if len(c.doubts) < maxDoubts {
		c.doubts = append(c.doubts, text)
	}
}

// finish describes the result. The noun is what the job calls a key.
func (c *comparison) finish(noun string) {
	c.Status = OK
	c.Found = phrase.GroupedCount(c.Count, noun)
	if c.passedGenerator {
		c.Found += c.generated.describe()
	}

	if c.Ahead > 0 {
		c.Status = Ahead
	}
	if c.Ahead > 1 {
		c.Detail += fmt.Sprintf(", and %s more", humanize.Comma(c.Ahead-1))
	}
}

// quoteKey formats a key for a message.
func quoteKey(key string) string {
	parts := strings.Split(key, "\x00")
	for i, part := range parts {
		parts[i] = fmt.Sprintf("%.80q", part)
	}
	return strings.Join(parts, ", ")
}

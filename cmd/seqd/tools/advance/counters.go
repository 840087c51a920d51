package advance

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/dustin/go-humanize"

	"seqd/engine/sequence"
)

// comparison compares sorted records with the counters in seqd, and decides what to load. It does no I/O of its own.
type comparison struct {
	*Findings
	params sequence.Params
	offset uint64             // the sequence's key offset
	load   func(record) error // receives the changes; nil in a check
	doubts []string           // warnings for the report

	contradictions contradictions // The job fails if there are any.

	key     string
	started bool           // whether key is valid
	exists  bool           // whether seqd has the key
	initial sequence.State // the key's position in seqd
	at      sequence.State // its position after the changes so far
	counted bool           // whether the key is included in Findings.Ahead
	series  series         // used only for gapless numbers
}

// startKey begins a new key if the record has one. The map holds the last values in seqd.
func (c *comparison) startKey(r record, last map[string]int64) {
	if c.started && r.Key == c.key {
		return
	}
	c.key, c.started, c.counted, c.series = r.Key, true, false, series{}
	c.Count++
	value, exists := last[r.Key]
	if c.initial, c.exists = after(value), exists; !exists {
		c.initial = sequence.State{LastValue: c.params.Start}
		if c.offset > 0 {
			c.initial = sequence.Skip(c.params, c.initial, c.offset)
		}
	}
	c.at = c.initial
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
		return aheadError(fmt.Sprintf("key %s: %v", quoteKey(r.Key), err))
	}
	from := c.at
	if !isAhead(p, from, r.Number) {
		if c.load == nil || !c.needsCreating(r.Number) {
			return nil
		}
		from = sequence.State{LastValue: p.Start}
	}
	// seqd does not round a loaded value. Load the key's own last value up to the number, after which it returns a later one.
	own := sequence.Past(p, from, r.Number).LastValue
	if isAhead(p, after(r.Number), own) {
		own -= p.Increment
	}
	if !isAhead(p, from, own) {
		return nil
	}
	return c.change(record{Key: r.Key, Number: own}, r.Number)
}

// change records that seqd lacks r, because of the given stored number.
func (c *comparison) change(r record, stored int64) error {
	if !c.counted {
		if c.Ahead++; c.Ahead == 1 {
			has := "nothing"
			if c.initial.IsCalled {
				has = strconv.FormatInt(c.initial.LastValue, 10)
			}
			c.Detail = fmt.Sprintf("key %s has the stored number %d, but seqd has %s", quoteKey(r.Key), stored, has)
		}
		c.counted = true
	}
	if isAhead(c.params, c.at, r.Number) {
		c.at = after(r.Number)
	}
	if c.load == nil {
		return nil
	}
	return c.load(r)
}

// maxDoubts limits the warnings of one job.
const maxDoubts = 5

// doubt records something that is suspicious, but can be harmless.
func (c *comparison) doubt(text string) {
	if len(c.doubts) < maxDoubts {
		c.doubts = append(c.doubts, text)
	}
}

// finish describes the result. The noun is what the job calls a key.
func (c *comparison) finish(noun string) {
	c.Status, c.Found = OK, count(c.Count, noun)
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

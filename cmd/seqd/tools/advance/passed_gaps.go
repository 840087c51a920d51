package advance

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"seqd/engine/sequence"
	"seqd/protocol/phrase"
)

// A passed gap is a number that seqd has passed although no document has it. It is too late to assign such a number,
// because seqd may have returned it. It is often the only sign of a table that the file omits, whose later numbers look
// like gaps that a run should fill.

// passedGaps counts the passed gaps, and holds the first number of the latest ones. A table that is still in use has
// recent numbers, which old gaps must not displace.
type passedGaps struct {
	urgent []record // in keys that have waiting documents
	others []record
	count  int64
}

func (g *passedGaps) add(gap record, isUrgent bool) {
	list := &g.others
	if isUrgent {
		list = &g.urgent
	}

	*list = slices.Insert(*list, 0, gap)
	*list = (*list)[:min(len(*list), maxDoubts)]
	g.count++
}

// String describes the gaps, of which there must be at least one.
func (g *passedGaps) String() string {
	var numbers []string
	for _, gap := range slices.Concat(g.urgent, g.others)[:min(g.count, maxDoubts)] {
		numbers = append(numbers, describeNumber(gap))
	}
	if more := g.count - maxDoubts; more > 0 {
		numbers = append(numbers, "and "+phrase.GroupedCount(more, "more gap"))
	}

	text := "no document has " + numbers[0] + ", which seqd has passed"
	if len(numbers) > 1 {
		text += ". The same holds for " + strings.Join(numbers[1:], ", ")
	}

	return text
}

// doubtPassedGaps doubts each job that has a passed gap. The omitted table can also have the numbers that a run has
// assigned in any other job. Report.warnAboutAssignments adds the warning.
func (r *run) doubtPassedGaps() {
	hasGap := func(result *Result) bool { return result.passedGaps.count > 0 }
	if !slices.ContainsFunc(r.report.Results, hasGap) {
		return
	}

	for _, j := range r.jobs {
		if keys, ok := j.(*keysJob); ok && (hasGap(keys.Result) || (!keys.filled.isEmpty() && !keys.onlyRestored)) {
			r.markDoubted(keys.Result)
		}
	}
}

func describeNumber(r record) string {
	return fmt.Sprintf("the number %d of key %s", r.Number, quoteKey(r.Key))
}

func (c *comparison) seeksPassedGaps() bool { return c.gaps == FillGaps || c.hadPassedGap }

// checkPassed notes the first number that seqd has passed although no document has it, between the previous document
// and a position.
//
// A gap before the first document that seqd remembers can be history, such as a document that was deleted before the
// move to seqd. See noteOldest.
func (c *comparison) checkPassed(previous record, to sequence.State) {
	s := &c.series
	p := c.params
	if !c.seeksPassedGaps() || !s.remembers {
		return
	}

	at := after(s.earliest)
	if previous.Numbered && isAhead(p, at, previous.Number) {
		at = after(previous.Number)
	}
	if !sequence.Apart(at.LastValue, to.LastValue, p.Increment) {
		return
	}

	for p.ValuesLeft(at) > 0 {
		at = sequence.Skip(p, at, 1)
		gap := at.LastValue
		if isAhead(p, to, gap) || isAhead(p, c.initial, gap) {
			return
		}

		if s.allocated[gap] == "" {
			c.passedGaps.add(record{Key: c.key, Number: gap}, len(s.waiting) > 0)
			return
		}
	}
}

// noteOldest is called at the end of a key. If the key has a filled gap, it adds the numbers before the first document
// that seqd remembers to c.oldest. Other keys are left out, because their oldest documents are often archived.
func (c *comparison) noteOldest() {
	s := &c.series
	p := c.params

	last := c.initial.LastValue
	if s.remembers {
		last = s.earliest - p.Increment
	}

	hasEarlierNumbers := c.exists && (!s.remembers || isAhead(p, after(p.Start), s.earliest))
	if !c.seeksPassedGaps() || !s.hasFilled || !hasEarlierNumbers {
		return
	}

	if c.oldest == nil {
		c.oldest = keyNumbers{}
	}
	c.oldest[c.key] = []sequence.Block{{First: p.Start, Last: last, Increment: p.Increment}}
}

// checkOldest looks for requests among the numbers in c.oldest, and empties it. Such a request is either a rival, which
// fails the job, or shows a passed gap.
func (j *keysJob) checkOldest(ctx context.Context, c *comparison) error {
	first := map[string]record{}
	err := j.eachRequest(ctx, c.oldest, func(r record) {
		if earlier, found := first[r.Key]; !found || isAhead(c.params, after(r.Number), earlier.Number) {
			first[r.Key] = r
		}
	})

	for _, key := range slices.Sorted(maps.Keys(first)) {
		c.passedGaps.add(first[key], false)
	}

	c.oldest = nil
	return err
}

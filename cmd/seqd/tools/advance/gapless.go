package advance

import (
	"fmt"
	"maps"
	"slices"

	"seqd/engine/sequence"
)

// A number that seqd allocated but no document stored would become a gap if seqd forgot its request. Such a number is
// therefore assigned to a document that is still waiting for one, whose retry then receives it.
//
// The number of a deleted document looks the same, and must never be assigned. A gap is therefore filled only if a
// restore has suspended the sequence, which shows that seqd has lost allocations, or if the user says so. Otherwise an
// unused sequence can be new or rebuilt, and a used one can be reverted or in a move that has taken two runs.
//
// Invariant: the requests of a key are loaded in the order of their numbers. An interrupted run thus never moves a key
// past a number that has no request.

// Gaps says what to do with the numbers that no document has.
type Gaps string

// Values of Gaps. With KeepGaps, a run loads no request IDs, and does not look for duplicate numbers.
const (
	KeepGaps Gaps = "keep" // Leave them unused, and load only the last number of each key.
	FillGaps Gaps = "fill" // Assign them to waiting documents.
)

// maxWaiting limits the memory for the waiting documents of one key, and so the number of gaps that can be filled.
const maxWaiting = 250000

// maxAssignments limits the assignments that a report lists.
const maxAssignments = 100

// series is what the comparison knows about the documents of the current key.
type series struct {
	previous  record
	claimed   bool             // whether the number of previous is claimed; see rivals.go
	waiting   []string         // documents that have no number, in their database or in seqd
	allocated map[int64]string // documents that have a number only in seqd, by that number
	unstored  []int64          // the numbers in allocated that noteEarlierGaps has yet to pass, in order
	overflow  bool             // whether maxWaiting was exceeded
	hasFilled bool             // whether the key has a gap in keysJob.filled
	// earliest is the first number whose request seqd remembers, if remembers is set. Earlier requests have expired or
	// were never made, and loading them would only waste memory.
	earliest  int64
	remembers bool
}

// addDocument processes a document. If known is set, allocated is the number that seqd has for its request.
func (c *comparison) addDocument(r record, allocated int64, known bool) error {
	s := &c.series
	p := c.params

	c.noteClaim(r, allocated, known)
	c.anyKnown = c.anyKnown || known
	previous := s.previous
	s.previous = r

	if err := c.checkDocument(r, previous, known); err != nil {
		return err
	}

	switch {
	case r.Numbered && known && allocated != r.Number:
		c.contradictByNumber(r, allocated)
	case r.Numbered && s.allocated[r.Number] != "":
		c.contradictByRival(r, s.allocated[r.Number])
	}

	if known && (!s.remembers || isAhead(p, after(allocated), s.earliest)) {
		s.earliest = allocated
		s.remembers = true
	}

	if !r.Numbered {
		s.addWaiting(r.Request, allocated, known)
		return nil
	}

	c.checkPassed(previous, sequence.State{LastValue: r.Number})
	if err := c.noteEarlierGaps(r, previous); err != nil {
		return err
	}
	if known || c.gaps == KeepGaps {
		return nil
	}

	return c.loadDocument(r, previous)
}

// noteEarlierGaps notes the gaps before a numbered document that seqd has already assigned. An earlier run can have
// filled them and then failed. Until the sequence resumes, it is not too late to confirm them.
func (c *comparison) noteEarlierGaps(r, previous record) error {
	if !c.suspended || c.noteGap == nil {
		return nil
	}

	s := &c.series
	if !previous.Numbered { // The waiting documents come first, so allocated is complete.
		s.unstored = slices.Sorted(maps.Keys(s.allocated))
		if c.params.Increment < 0 {
			slices.Reverse(s.unstored)
		}

		if c.mayHaveFilledFirst && s.allocated[c.params.Start] != "" && r.Number != c.params.Start {
			c.doubtFirstNumbers(r.Number)
		}
	}

	for len(s.unstored) > 0 && isAhead(c.params, after(s.unstored[0]), r.Number) {
		gap := record{Key: c.key, Request: s.allocated[s.unstored[0]], Number: s.unstored[0], Numbered: true}
		s.unstored = s.unstored[1:]
		s.hasFilled = true
		if err := c.noteGap(gap); err != nil {
			return err
		}
	}

	return nil
}

// checkDocument returns a refusal if the number of a document cannot be part of the key's series. The flag known is set
// if seqd has the document's request.
func (c *comparison) checkDocument(r, previous record, known bool) error {
	s := &c.series
	p := c.params

	// A number is history if it is from before a move to seqd, or if its request has expired.
	isPassed := c.exists && !isAhead(p, c.initial, r.Number)
	precedesRequests := !s.remembers || isAhead(p, after(r.Number), s.earliest)
	isHistory := isPassed && precedesRequests && !known
	if !r.Numbered || c.gaps == KeepGaps || isHistory {
		return nil
	}

	switch {
	case !c.exists && c.offset > 0:
		return c.errorf("the sequence has a key offset, which would leave a gap. Stop its clients. If the key began at the offset, insert it into "+
			"sequence_keys with the number %d; otherwise, call seqd.remove_key_offset. Then run this command again", c.initial.LastValue)

	case !c.exists && isAhead(p, after(r.Number), p.Start) && !p.InBounds(r.Number):
		return c.errorf("the stored number %d is before the sequence's range. Exclude such documents with WHERE",
			r.Number)

	case previous.Numbered && previous.Number == r.Number:
		return c.errorf("documents %s and %s both have the number %d. If one is the row of an old counter, or both must keep it, pass --gaps keep. "+
			"To give one of them a new number, set its number to NULL, delete its request ID from sequence_requests in seqd, and run the command again",
			quoteKey(previous.Request), quoteKey(r.Request), r.Number)
	}

	return nil
}

// loadDocument loads the request of a numbered document, which seqd lacks, unless its number is history.
func (c *comparison) loadDocument(r, previous record) error {
	s := &c.series
	p := c.params

	switch {
	case isAhead(p, c.at, r.Number):
		isOldest := !previous.Numbered && !c.exists
		if err := c.fillGaps(r.Number, isOldest); err != nil {
			return err
		}
		return c.change(r, r.Number)

	case !c.exists: // A new key continues even a numbering before START.
		return c.change(r, r.Number)

	case s.remembers && isAhead(p, after(s.earliest), r.Number): // The request was deleted, but earlier ones were not.
		return c.change(r, r.Number)
	}

	return nil
}

// keepGaps moves a key to the number of its furthest document. A new key continues even a numbering before START.
func (c *comparison) keepGaps(furthest record) error {
	counter := record{Key: c.key, Number: furthest.Number}
	if !c.exists && !c.needsCreating(counter.Number) && c.params.InBounds(counter.Number) {
		c.at = after(counter.Number)
		return c.change(counter, counter.Number)
	}
	return c.addCounter(counter)
}

// addWaiting records a document that has no stored number. The other arguments are those of addDocument.
func (s *series) addWaiting(request string, allocated int64, known bool) {
	if s.allocated == nil {
		s.allocated = map[int64]string{}
	}

	switch {
	case known && len(s.allocated) < maxWaiting:
		s.allocated[allocated] = request
	case known: // seqd itself rejects a second request for the number.
	case len(s.waiting) < maxWaiting:
		s.waiting = append(s.waiting, request)
	default:
		s.overflow = true
	}
}

// fillGaps assigns the numbers between the key's position and a stored number to waiting documents. The flag oldest is
// set if nothing shows that the key ever had an earlier number.
func (c *comparison) fillGaps(stored int64, oldest bool) error {
	s := &c.series
	p := c.params

	if err := checkRange(p, stored); err != nil {
		return c.errorf("%v", err)
	}
	if !sequence.Apart(stored, c.at.LastValue, p.Increment) {
		return c.errorf("the sequence cannot return the stored number %d. If another generator has made it, exclude it with WHERE",
			stored)
	}

	gaps := sequence.Skipped(p, c.at, after(stored)) - 1
	if gaps == 0 {
		return nil
	}
	if err := c.checkFillable(gaps, stored); err != nil {
		return err
	}

	if oldest {
		c.doubtFirstNumbers(stored)
	}

	for range gaps {
		gap := sequence.Skip(p, c.at, 1).LastValue
		assigned := record{Key: c.key, Request: s.waiting[0], Number: gap, Numbered: true}
		s.waiting = s.waiting[1:]
		s.hasFilled = true
		c.Assigned++

		if c.listAll || len(c.Assignments) < maxAssignments {
			c.Assignments = append(c.Assignments, Assignment{assigned.Key, assigned.Request, gap})
		}
		if err := c.change(assigned, stored); err != nil {
			return err
		}

		if c.noteGap != nil {
			if err := c.noteGap(assigned); err != nil {
				return err
			}
		}
	}

	return nil
}

// doubtFirstNumbers records that the numbers before the key's oldest document, whose number is given, go to waiting
// documents.
func (c *comparison) doubtFirstNumbers(oldest int64) {
	doubt := c.errorf("numbers before the oldest document (%d) go to waiting documents. If archived documents have these numbers, delete the key "+
		"from sequence_keys, insert it with the number %d, and run the command again", oldest, oldest-c.params.Increment)
	c.doubt(doubt.Error())
	c.filledFirst = true
}

// checkFillable returns a refusal unless the gaps before a stored number may be filled, and enough documents are
// waiting for them.
func (c *comparison) checkFillable(gaps uint64, stored int64) error {
	first := sequence.Skip(c.params, c.at, 1).LastValue
	last := stored - c.params.Increment
	absent := fmt.Sprintf("none has a number from %d to %d", first, last)
	if gaps == 1 {
		absent = fmt.Sprintf("none has the number %d", last)
	}

	tooFewWaiting := gaps > uint64(len(c.series.waiting))
	switch {
	case c.gaps != FillGaps:
		return c.errorf("documents are missing: %s. If you are moving this numbering to seqd, pass --gaps keep, which leaves such numbers unused. "+
			"If seqd has allocated them and then lost its data, pass --gaps fill, which assigns them to waiting documents",
			absent)

	case tooFewWaiting && c.series.overflow:
		return c.errorf("more than %d numbers are not stored. Look for another table or database. To leave all remaining gaps, pass --gaps keep",
			maxWaiting)

	case tooFewWaiting:
		return c.errorf(`documents are missing: %s, and too few are waiting for one. Look for another table or database. `+
			`If the documents were deleted, see "Missing documents" in docs/gapless.md, or pass --gaps keep to leave all remaining gaps`,
			absent)
	}

	return nil
}

// errorf returns a refusal that names the current key.
func (c *comparison) errorf(format string, args ...any) error {
	return refuse("key %s: %s", quoteKey(c.key), fmt.Sprintf(format, args...))
}

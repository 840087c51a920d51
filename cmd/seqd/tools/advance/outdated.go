package advance

import (
	"context"
	"slices"

	"seqd/engine/sequence"
	"seqd/protocol/phrase"
)

// After a restore, the queries may read a copy of a database that is even older than the restored data. A restore moves
// neither keys nor rows, so the sign of such a copy is a counter that is past its stored numbers. The last number of a
// key may also have been deleted or never stored, so the sign counts only if no ID in the file can be newer than the
// restored data.
//
// seqd does not record where a counter was before it was moved. An ID that such a counter has passed can therefore be
// newer. That applies to every ordinary counter, because a restore moves it by an estimate. Keys that seqd cluster skip
// has moved cannot be recognized, and count as restored.

// age describes the stored IDs of a job in relation to the restored data.
type age struct {
	older      int64 // number of keys or rows whose stored numbers end before the restored one
	mayBeNewer bool
}

// noteStored records whether a document or a stored number accounts for the key's last number in seqd. A number after
// the previous one does, because an application can use each call for a block of numbers.
func (c *comparison) noteStored(r record) {
	last := c.initial.LastValue
	isOlder := isAhead(c.params, after(r.Number), last) &&
		sequence.Distance(r.Number, last) >= sequence.Distance(c.params.Increment, 0)
	isAwaited := c.series.allocated[last] != ""

	if isAwaited || (r.Numbered && !isOlder) {
		c.reached = true
	}
}

// noteAge sets the age from a finished comparison.
func (j *keysJob) noteAge(ctx context.Context, c *comparison) error {
	d := j.sequence
	j.age = age{mayBeNewer: c.Count > 0}
	if c.Count == 0 || c.Ahead > 0 || !d.suspension.isFromRestore() {
		return nil
	}

	// An earlier run that has loaded newer numbers has also ended the staleness.
	stale, err := d.hasStaleKeys(ctx)
	if stale {
		j.age = age{older: c.older}
	}

	return err
}

// noteAge sets the age from a finished comparison. A row that equals its stored number may have received it from an
// earlier run, and a row past an old generator likewise.
func (j *rowsJob) noteAge(c *comparison) {
	j.age = age{mayBeNewer: c.older < c.Count || c.generated != nil}
	if j.run.onHold {
		j.age.older = c.older
	}
}

// warnIfOutdated is called once all jobs have read their IDs.
func (r *Report) warnIfOutdated() {
	mayBeNewer := func(result *Result) bool { return result.age.mayBeNewer || result.failed() }
	if slices.ContainsFunc(r.Results, mayBeNewer) {
		return
	}

	var labels []string
	var older int64
	for _, result := range r.Results {
		if result.age.older > 0 {
			labels = append(labels, result.label)
			older += result.age.older
		}
	}

	if older > 0 {
		r.warnAbout(phrase.List(labels, ", "),
			"no stored ID is newer than the restored data, which is past the stored numbers of %s. "+
				"Before the applications start, check that the file names their current databases. "+
				"If it names an outdated copy, IDs will repeat, so correct it, and run the command again",
			phrase.GroupedCount(older, "key"))
	}
}

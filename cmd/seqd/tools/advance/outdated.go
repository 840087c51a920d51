package advance

import (
	"context"
	"slices"

	"seqd/engine/sequence"
	"seqd/protocol/phrase"
)

// After a restore, the queries may read a copy of a database that is even older than the restored data. A restore moves
// neither keys nor rows, so the sign of such a copy is a counter that is past its stored numbers. The last number of a
// key may also have been deleted or never stored, so the sign counts only if no ID in the file is newer than the
// restored data.
//
// A restore moves every ordinary counter by an estimate, and does not record where it was. An ID that such a counter
// has passed therefore has an unknown age. If the file has one, the warning needs a stronger sign, which is that most
// keys lack several numbers.
//
// Keys that seqd cluster skip has moved cannot be recognized, and count as restored.

// age describes the stored IDs of a job in relation to the restored data.
type age struct {
	older      int64 // number of keys or rows whose stored numbers end before the restored one
	muchOlder  int64 // number of those that lack more than their last number
	mayBeNewer bool
	unknown    bool // whether an estimate hides the age
}

// noteStored records whether a document or a stored number accounts for the key's last number in seqd. A number after
// the previous one does, because an application can use each call for a block of numbers.
func (c *comparison) noteStored(r record) {
	last := c.initial.LastValue
	distance := sequence.Distance(r.Number, last)
	step := sequence.Distance(c.params.Increment, 0)
	isOlder := isAhead(c.params, after(r.Number), last) && distance >= step
	isNearby := distance/2 < step
	isAwaited := c.series.allocated[last] != ""

	if r.Numbered && isNearby {
		c.nearby = true
	}
	if isAwaited || (r.Numbered && !isOlder) {
		c.reached = true
	}
}

// noteAge sets the age from a finished comparison.
func (j *keysJob) noteAge(ctx context.Context, c *comparison) (err error) {
	d := j.sequence
	suspected := j.run.suspectsOutdated()
	if suspected && c.matched == 0 && d.keys > 0 { // The keys may be misspelled instead of new.
		j.age = age{unknown: true}
		return nil
	}

	j.age = age{mayBeNewer: c.Count > 0}
	if c.Count == 0 || c.Ahead > 0 {
		return nil
	}

	// An earlier run that has loaded newer numbers has also ended the staleness. So has the operator's resuming of the
	// sequence, which must not end the doubt about the others.
	stale := suspected
	if !stale && d.suspension.isFromRestore() {
		stale, err = d.hasStaleKeys(ctx)
	}
	if stale {
		j.age = age{older: c.older, muchOlder: c.muchOlder}
	}

	return err
}

// noteAge sets the age from a finished comparison. A row that equals its stored number may have received it from an
// earlier run, and a row past an old generator likewise.
func (j *rowsJob) noteAge(c *comparison) {
	j.age = age{mayBeNewer: c.older < c.Count || c.generated != nil}
	if j.run.onHold {
		j.age.older = c.older
		j.age.muchOlder = c.muchOlder
	}
}

// noteAge sets the age from the furthest stored ID. A counter that equals it may have received it from an earlier run.
// The margin of a resumed counter hides its age, so it counts as newer only if an earlier run has read newer IDs.
func (j *ordinaryJob) noteAge() {
	if j.goal == nil {
		return
	}

	isPast := isAhead(j.sequence.Params, after(j.goal.position), j.before.LastValue)
	wasNewer := j.run.onHold && !j.isSuspended() && j.run.readNewer && !j.run.suspectsOutdated()
	j.age = age{mayBeNewer: !isPast || wasNewer, unknown: isPast}
}

// recallOutdated sets run.outdated and run.readNewer from the notes of earlier runs. All jobs must have been validated.
func (r *run) recallOutdated() {
	r.readNewer = true
	for _, result := range r.report.Results {
		if isUnfinished := result.isSuspended() || result.hasNote(begun); isUnfinished && !result.hasNote(readNewer) {
			r.readNewer = false
		}
		if result.wasOutdated() {
			r.outdated = max(r.outdated, result.ledger.outdated)
		}
	}
}

// suspectsOutdated reports whether an earlier run has suspected an outdated copy for any entry of the file.
func (r *run) suspectsOutdated() bool { return r.outdated > 0 }

// wasOutdated reports whether the job has a doubt about an outdated copy.
func (r *Result) wasOutdated() bool { return r.ledger != nil && r.ledger.outdated > 0 }

// doubtIfOutdated is called once all jobs have read their IDs. If they seem to come from an outdated copy, it doubts
// every job that reads one of the databases with the older numbers. A later run ends the doubt if it reads a newer ID,
// or if it compares at least as many keys and sees no sign of a copy. Fewer keys prove nothing, because idle keys have
// the same numbers in the copy.
func (r *run) doubtIfOutdated() {
	var older, muchOlder, keys int64
	var mayBeNewer, unknown bool
	var labels []string
	databases := map[string]bool{}

	for _, result := range r.report.Results {
		mayBeNewer = mayBeNewer || result.age.mayBeNewer
		unknown = unknown || result.age.unknown
		if result.age.unknown {
			continue
		}

		keys += result.Count
		muchOlder += result.age.muchOlder
		if result.age.older > 0 {
			labels = append(labels, result.label)
			older += result.age.older
			for _, name := range result.databases {
				databases[name] = true
			}
		}
	}

	const advice = "Check that the file names the applications' current databases. " +
		"If it names an outdated copy, IDs will repeat, so correct it, and run the command again"
	readsOlder := func(result *Result) bool {
		return slices.ContainsFunc(result.databases, func(name string) bool { return databases[name] })
	}

	switch isLikely := older > 0 && (!unknown || muchOlder > keys/2); {
	case mayBeNewer:
		r.forgetOutdated()
		for _, result := range r.report.Results {
			if result.ledger != nil {
				result.ledger.notes[readNewer] = true
			}
		}
	case r.report.hasFailedJob(): // Its IDs may be newer.
	case isLikely:
		r.markOutdated(readsOlder, keys)
		r.report.warnAbout(phrase.List(labels, ", "), "no stored ID is known to be newer than the restored data, "+
			"which is past the stored numbers of %s. "+advice, phrase.GroupedCount(older, "key"))
	case keys >= r.outdated:
		r.forgetOutdated()
	default:
		labels = r.markOutdated((*Result).wasOutdated, keys)
		r.report.warnAbout(phrase.List(labels, ", "), "an earlier run has read IDs that were older than the restored data, "+
			"and this one has read no newer ones. "+advice)
	}
}

// markOutdated doubts the jobs that meet a condition, and returns their labels. The parameter keys is the number of
// keys and rows that this run has compared.
func (r *run) markOutdated(applies func(*Result) bool, keys int64) (labels []string) {
	for _, result := range r.report.Results {
		if applies(result) {
			r.markDoubted(result)
			result.ledger.outdated = max(r.outdated, keys)
			labels = append(labels, result.label)
		}
	}

	return labels
}

// forgetOutdated ends the doubt about an outdated copy for all entries of the file.
func (r *run) forgetOutdated() {
	for _, result := range r.report.Results {
		if result.wasOutdated() {
			result.ledger.outdated = 0
		}
	}
}

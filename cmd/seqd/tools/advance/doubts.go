package advance

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"

	"seqd/cmd/seqd/tools/pgsql"
)

// A doubt is a warning that IDs may repeat. It keeps a suspended sequence suspended. Counters in rows have no
// suspension, so a doubt about them keeps the hold. seqd never stops a sequence that is serving, so a doubt about one
// only changes the run's conclusion and exit status.
//
// Invariant: a run's own changes are no evidence. They can hide the cause of a doubt from the next run, and would
// satisfy seqd.resume. Before a run changes anything that is suspended, it therefore stores notes about it in seqd,
// which say what later runs must assume, and make seqd.resume insist on a skip. The notes last until a complete run has
// no doubt, or until the operator resumes the sequence with a skip (see statements.go) or ends a table's hold.

// note is a fact that a run leaves for later ones. seqd stores these words, so never change one.
type note string

const (
	advanced    note = "advanced" // The last run with changes was complete. For the statements, it must sort first.
	begun       note = "begun"    // A run has started to make changes.
	wasUncalled note = "uncalled" // The ordinary counter was unused before the first run.
	wasKeyless  note = "keyless"  // The sequence had no keys before the first run, and had not lost any.
	filledFirst note = "oldest"   // A run has assigned the numbers before the oldest document of a key.
	passedGap   note = "gap"      // seqd has passed a number that no document had.
	readNewer   note = "newer"    // A run has read IDs that may be newer than the restored data.
)

// outdatedPrefix precedes ledger.outdated in the stored text.
const outdatedPrefix = "outdated="

// ledger holds what the runs know about a sequence, or about a table with counters.
type ledger struct {
	target   *target
	relation pgsql.Text // an expression of type regclass
	blocked  bool       // whether the sequence is suspended, or the table is in a cluster on hold
	doubted  bool       // whether this run has a doubt; it implies blocked
	notes    map[note]bool
	stored   string // the text that seqd has

	// outdated is 0 unless the stored IDs seem to come from an outdated copy. It is then the largest number of keys and
	// rows that a run with this doubt has compared, in all entries of its file.
	outdated int64
}

func newLedger(t *target, relation pgsql.Text) *ledger {
	return &ledger{target: t, relation: relation, notes: map[note]bool{}}
}

// load records the text that seqd has stored for a blocked relation.
func (l *ledger) load(text string) {
	l.blocked = true
	l.stored = text
	for word := range strings.FieldsSeq(text) {
		if number, found := strings.CutPrefix(word, outdatedPrefix); found {
			l.outdated, _ = strconv.ParseInt(number, 10, 64) // Only store writes it.
		} else {
			l.notes[note(word)] = true
		}
	}
}

// remember adds a note if its condition holds. It reports whether this run or an earlier one has added the note.
func (l *ledger) remember(n note, holds bool) bool {
	if holds {
		l.notes[n] = true
	}
	return l.notes[n]
}

// store writes the notes to seqd.
func (l *ledger) store(ctx context.Context) error {
	var words []string
	for _, n := range slices.Sorted(maps.Keys(l.notes)) {
		words = append(words, string(n))
	}
	if l.outdated > 0 {
		words = append(words, outdatedPrefix+strconv.FormatInt(l.outdated, 10))
	}

	text := strings.Join(words, " ")
	if text == l.stored {
		return nil
	}

	err := l.target.change(ctx, pgsql.Format("SELECT seqd.set_doubts(%s, %s)", l.relation, text))
	if isDenied(err) {
		return refuse("%s. Connect to seqd as such a role", explain(err))
	}
	if err != nil {
		return err
	}

	l.stored = text
	return nil
}

// noteBeginning stores the notes of a job before its first change.
func noteBeginning(j job, ctx context.Context) error {
	l := j.result().ledger
	if !l.blocked {
		return nil
	}

	delete(l.notes, advanced)
	l.notes[begun] = true
	return l.store(ctx)
}

// noteCompletion is called once all jobs have succeeded. It marks a doubted job as advanced, and removes the notes of
// any other.
func (r *run) noteCompletion(j job, ctx context.Context) error {
	l := j.result().ledger
	switch {
	case !l.blocked:
		return nil
	case l.doubted:
		l.notes[advanced] = true
	case r.Resume && j.result().sequence != nil:
		return nil // Resuming removes the notes.
	default:
		clear(l.notes)
		l.outdated = 0
	}

	return l.store(ctx)
}

// doubt warns that the IDs of a job may repeat.
func (e *evidence) doubt(format string, args ...any) {
	e.warn(format, args...)
	e.run.markDoubted(e.result)
}

// markDoubted records a doubt about a job that has been validated. The caller reports its cause.
func (r *run) markDoubted(result *Result) {
	switch {
	case r.Check:
		// A check reports only whether seqd is behind.
	case result.ledger.blocked:
		result.ledger.doubted = true
	case r.onHold:
		// The sequence was resumed during this hold, which is how the operator accepts a doubt.
	default:
		result.servesInDoubt = true
	}
}

// isDoubted reports whether a doubt keeps the job's sequence suspended, or the hold from ending.
func (r *Result) isDoubted() bool { return r.ledger != nil && r.ledger.doubted }

// hasNote reports whether a note applies to the job's sequence or table.
func (r *Result) hasNote(n note) bool { return r.ledger != nil && r.ledger.notes[n] }

// doubtSources extends each doubt about a database to the jobs that read it.
func (r *run) doubtSources() {
	for _, result := range r.report.Results {
		if slices.ContainsFunc(result.databases, func(name string) bool { return r.sources[name].doubted }) {
			r.markDoubted(result)
		}
	}
}

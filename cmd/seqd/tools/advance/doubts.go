package advance

import (
	"context"
	"maps"
	"slices"
	"strings"

	"seqd/cmd/seqd/tools/pgsql"
)

// A doubt is a warning that IDs may repeat. It keeps a suspended sequence suspended. Counters in rows have no
// suspension, so a doubt about them keeps the hold. In any other case a doubt is only a warning, because seqd never
// stops a sequence that is serving.
//
// Invariant: a doubt ends only when its cause is gone, or when the operator resumes the sequence with a skip (see
// statements.go). A run's own changes are no evidence, although they can hide a cause from the next run. Before a run
// changes a doubted sequence, it therefore stores notes about it in seqd. They say what the next run must assume, and
// they make seqd.resume insist on a skip.

// note is a fact about a doubted sequence. seqd stores these words, so never change one.
type note string

const (
	doubted     note = "doubted"  // The run had a doubt.
	wasUncalled note = "uncalled" // The ordinary counter was unused before the first run.
	wasKeyless  note = "keyless"  // The sequence had no keys before the first run, and had not lost any.
	filledFirst note = "oldest"   // A run has assigned the numbers before the oldest document of a key.
	wasOutdated note = "outdated" // The stored IDs were older than the restored data.
)

// notes is a set of notes. Only its true elements count.
type notes map[note]bool

func parseNotes(text string) notes {
	n := notes{}
	for word := range strings.FieldsSeq(text) {
		n[note(word)] = true
	}
	return n
}

// String returns the text that seqd stores, which is empty without a doubt.
func (n notes) String() string {
	if !n[doubted] {
		return ""
	}

	var words []string
	for _, word := range slices.Sorted(maps.Keys(n)) {
		if n[word] {
			words = append(words, string(word))
		}
	}

	return strings.Join(words, " ")
}

// doubt warns that the IDs of a job may repeat.
func (e *evidence) doubt(format string, args ...any) {
	e.warn(format, args...)
	e.run.markDoubted(e.result)
}

// markDoubted records a doubt about a job. The caller reports its cause.
func (r *run) markDoubted(result *Result) {
	switch d := result.sequence; {
	case r.Check:
	case d == nil:
		result.holdsRows = r.onHold
	case d.isSuspended():
		d.notes[doubted] = true
	}
}

// isDoubted reports whether a doubt keeps the job's sequence suspended, or the hold from ending.
func (r *Result) isDoubted() bool {
	return r.holdsRows || (r.sequence != nil && r.sequence.notes[doubted])
}

// doubtSources extends each doubt about a database to the jobs that read it.
func (r *run) doubtSources() {
	for _, result := range r.report.Results {
		if slices.ContainsFunc(result.databases, func(name string) bool { return r.sources[name].doubted }) {
			r.markDoubted(result)
		}
	}
}

// addNotes stores the notes of a job's sequence, and keeps those of earlier runs, because this one can still fail.
func addNotes(j job, ctx context.Context) error {
	d := j.result().sequence
	if d == nil || !d.notes[doubted] {
		return nil
	}

	all := maps.Clone(d.earlier)
	for word, holds := range d.notes {
		all[word] = all[word] || holds
	}

	return d.storeNotes(ctx, all.String())
}

// replaceNotes stores only this run's notes of a job's sequence. Call it once every job has succeeded.
func replaceNotes(j job, ctx context.Context) error {
	d := j.result().sequence
	if !d.isSuspended() {
		return nil
	}
	return d.storeNotes(ctx, d.notes.String())
}

func (d *definition) storeNotes(ctx context.Context, text string) error {
	if text == d.storedNotes {
		return nil
	}
	if err := d.target.change(ctx, pgsql.Format("SELECT seqd.set_doubts(%s, %s)", d.regclass(), text)); err != nil {
		return refuseIfDenied(err)
	}

	d.storedNotes = text
	return nil
}

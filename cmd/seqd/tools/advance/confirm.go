package advance

import (
	"context"
	"fmt"
	"time"
)

// A gap looks unused if another document's transaction has stored its number, but has not committed. A job therefore
// confirms the gaps in keysJob.filled: no other document has their numbers, and no transaction is changing the tables.
//
// This cannot find a process that holds a number, and has yet to send it to the database. Only the application's unique
// index stops that one.

// checkFilled follows the comparison that has found the gaps. The writer was open before that read, or is nil.
//
// A request does not record who has made it. But every load ends the staleness of the keys, so stale keys show that the
// comparison has seen only restored requests. Those count as allocations of the old cluster. A backup can itself hold
// the assignments of an earlier restore, and a recovered node a request that was never committed. The warning of
// awaitWriters then asks for another run, which finds the contradiction. If the operator ignores it, only the unique
// index prevents a duplicate.
func (j *keysJob) checkFilled(ctx context.Context, writer *openWriter) (err error) {
	if j.Assigned == 0 {
		if j.onlyRestored, err = j.sequence.hasStaleKeys(ctx); err != nil {
			return err
		}
	}

	if err := j.checkWriter(writer); err != nil {
		return err
	}

	mayFollowARun := j.sequence.suspension.isFromRestore() && !j.onlyRestored
	if j.run.Gaps == KeepGaps && mayFollowARun {
		j.evidence.doubt("seqd holds the numbers of some gaps for waiting documents, and --gaps keep does not take them back. " +
			`If an earlier run has assigned them, see "Wrong assignments" in docs/gapless.md before the applications start`)
	}

	if !j.onlyRestored {
		j.evidence.warnAboutHiddenNumbers(ctx)
	}

	return nil
}

// confirmGaps returns a refusal unless the gaps in j.filled are still unused. A transaction can have started
// since the job has waited for the writers, or can start during this read. If it also commits during the read, only
// another call notices it, so a run calls confirmGaps both before and after it loads the gaps.
func (j *keysJob) confirmGaps(ctx context.Context) error {
	if err := j.checkWriter(j.evidence.awaitWritersSince(ctx, time.Now())); err != nil {
		return err
	}
	if err := j.checkGaps(ctx); err != nil {
		return err
	}

	clear(j.evidence.footprints) // A table can have gained a partition.
	return j.checkWriter(j.evidence.awaitWritersSince(ctx, time.Now()))
}

// checkWriter returns a refusal if an open transaction may be storing a number that a run has given to another
// document. The argument is the result of awaitWriters, which has already warned about it.
func (j *keysJob) checkWriter(w *openWriter) error {
	if w == nil || j.onlyRestored {
		return nil
	}

	number := "a number that this run assigns to another document"
	if j.Assigned == 0 {
		number = "a number that seqd holds for a waiting document. This command cannot rule out that an earlier run has " +
			"assigned that number"
	}

	return refuse("%s may be storing %s. The transaction must end first. %s. Then run the command again",
		w, number, w.howToEnd)
}

// checkGaps returns a refusal if a gap in j.filled is stored in another document than the one that receives it.
func (j *keysJob) checkGaps(ctx context.Context) error {
	k := j.queries()
	k.documents = true

	gaps := reader{changes: &j.filled} // They are in the same order as the documents.
	return j.run.eachBatch(ctx, k, func(batch []record) error {
		for _, r := range batch {
			place := record{Key: r.Key, Number: r.Number, Numbered: r.Numbered}
			gap, err := gaps.skipWhile(func(gap record) bool { return k.compare(gap, place) < 0 })
			if err != nil {
				return err
			}

			isFilled := gap != nil && r.Numbered && gap.Key == r.Key && gap.Number == r.Number
			if isFilled && gap.Request != r.Request {
				return j.run.stillWritten(fmt.Sprintf("key %s: document %s has just stored the number %d",
					quoteKey(r.Key), quoteKey(r.Request), r.Number))
			}
		}

		j.run.progress(": gaps")
		return nil
	})
}

package advance

import (
	"fmt"
	"slices"

	"github.com/dustin/go-humanize"

	"seqd/protocol/phrase"
)

// This file holds what a report says about assignments. A wrong one becomes a duplicate when the applications start, so
// any doubt about them ends the output.

// assigns reports whether the run has started to load the assignments of a result. In a dry run, it reports whether a
// run would.
func (r *Report) assigns(result *Result) bool {
	return result.mayHaveAssigned || (r.DryRun && r.read && result.Assigned > 0)
}

// assignments lists the gapless numbers that a job has assigned, or that it would assign.
func (r *Report) assignments(result *Result) (lines []string) {
	verb := "is"
	switch {
	case !r.assigns(result):
		return nil
	case r.DryRun:
		verb = "would be"
	case !result.hasAssigned:
		verb = "may have been"
	}

	for _, a := range result.Assignments {
		lines = append(lines, fmt.Sprintf("%s: key %s: number %d %s assigned to document %s",
			result.label, quoteKey(a.Key), a.Number, verb, quoteKey(a.Request)))
	}

	if more := result.Assigned - int64(len(result.Assignments)); more > 0 {
		lines = append(lines, fmt.Sprintf("%s: and %s more, which sequence_requests shows",
			result.label, humanize.Comma(more)))
	}

	return lines
}

// warnAboutAssignments adds the warnings that depend on the outcome of the whole run.
func (r *Report) warnAboutAssignments() {
	var assigning []string
	for _, result := range r.Results {
		if r.assigns(result) {
			assigning = append(assigning, result.label)
		}
	}

	first := len(r.Warnings)
	if assigning != nil && !r.DryRun && !r.Complete() {
		r.warnAbout(phrase.List(assigning, ", "), "numbers may have been assigned before the failure, and no later run takes them back. "+
			`If one of them may belong to another document, even a deleted one, see "Wrong assignments" in docs/gapless.md before the applications start`)
	}

	for _, result := range r.Results {
		if result.passedGaps.count > 0 {
			r.warnAbout(result.label, "%s. The file may omit a table or a database, whose later numbers seqd can return again. "+
				"%s search your other tables for the numbers without a document. If a table has one, add that table to the file, and run the command again. "+
				`Otherwise see "Accounting for a number" in docs/gapless.md`, &result.passedGaps, r.whenToSearch(assigning != nil))
		}
	}

	if assigning != nil {
		r.closing = slices.Clone(r.Warnings[first:])
	}
}

// whenToSearch starts the advice about passed gaps. The argument is set if the run assigns any number.
func (r *Report) whenToSearch(assigns bool) string {
	switch {
	case !assigns:
		return "To check,"
	case r.DryRun:
		return "A run could assign some of those to other documents. Before the run,"
	}

	return "This run may have assigned some of those to other documents. Before the applications start,"
}

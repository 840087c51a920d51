package advance

import (
	"fmt"
	"slices"
	"strings"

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
			`If one of them may belong to another document, even a deleted one, see "Wrong assignments" in docs/advance.md before the applications start`)
	}

	for _, result := range r.Results {
		if result.passedGaps != nil {
			r.warnAbout(result.label, "%s. %s", passedGapsWarning(result.passedGaps), r.passedGapsAdvice(assigning != nil))
		}
	}

	if assigning != nil {
		r.closing = slices.Clone(r.Warnings[first:])
	}
}

// passedGapsWarning describes the numbers of Result.passedGaps, and names their likely cause.
func passedGapsWarning(gaps []record) string {
	var numbers []string
	for _, gap := range gaps {
		numbers = append(numbers, fmt.Sprintf("the number %d of key %s", gap.Number, quoteKey(gap.Key)))
	}

	return "no document has " + strings.Join(numbers, ", or ") + ", which seqd has passed. " +
		"The file may omit a table or a database, whose later numbers seqd would then return again"
}

// passedGapsAdvice says what to do about that warning. The argument is set if the run assigns any number.
func (r *Report) passedGapsAdvice(assigns bool) string {
	const (
		find    = "look up the number's request ID in sequence_requests, and find its document. "
		correct = "If the file omits it, correct the file, and run the command again. If it was deleted, the number stays unused"
	)

	switch {
	case !assigns:
		return "To check, " + find + correct
	case r.DryRun:
		return "That table may also have the numbers that a run would assign. Before the run, " + find + correct
	case !r.Complete():
		return "That table may also have the numbers that this run may have assigned. Before the applications start, " + find + correct
	}

	return "That table may also have the numbers that this run has assigned. Before the applications start, " + find + correct
}

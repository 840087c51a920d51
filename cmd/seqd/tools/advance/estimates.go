package advance

import (
	"seqd/cmd/seqd/tools/pgsql"
	"seqd/protocol/phrase"
)

// A restore can only estimate how far a sequence was used. If a job reads no ID, its position is still that estimate,
// which is a doubt. That includes a sequence that looks unused, which can have been used after the backup, and one
// whose column has an old generator, which stopped at the move to seqd.

// markEstimated records that a job has read no ID. A schema can have hundreds of such jobs, so they share a warning.
func (r *run) markEstimated(result *Result) {
	result.readNoID = true
	r.markDoubted(result)
}

// isEstimated reports whether the job has left its position as the restore estimated it.
func (r *Result) isEstimated() bool { return r.readNoID && !r.failed() }

// estimated returns the labels of the results whose position is only an estimate.
func (r *Report) estimated() (labels []string) {
	for _, result := range r.Results {
		switch {
		case !result.isEstimated():
		case result.hasKeys():
			labels = append(labels, result.label+" (keys)")
		default:
			labels = append(labels, result.label)
		}
	}

	return labels
}

// estimateWarning returns one warning for any number of such labels.
func estimateWarning(labels ...string) string {
	return pgsql.Printable(phrase.List(labels, ", ") + ": no ID was read, so the position is only an estimate, " +
		"and IDs can repeat. If a table should have IDs, correct the queries")
}

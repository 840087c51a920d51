package advance

import (
	"fmt"
	"strings"

	"seqd/cmd/seqd/tools/pgsql"
	"seqd/engine/sequence"
	"seqd/protocol/phrase"
)

// A restore can only estimate how far a sequence was used. If a job reads no ID during the hold, its position is still
// that estimate, and the report says so. That includes a sequence that looks unused, which can have been used after the
// backup, and one whose column has an old generator, which stopped at the move to seqd.
//
// While any sequence is held, the rule also covers those that an earlier run has resumed, so the last report is
// complete.

// skipStatement returns the statement that makes the counter skip N more values. See skipMargin for the choice of
// function.
func (j *ordinaryJob) skipStatement() pgsql.Text {
	d := j.sequence
	name := pgsql.Regclass(d.schema, d.name)
	if d.values == "shuffled" {
		return pgsql.Format("SELECT seqd.resume(%s, skip => N);", name)
	}

	goal := pgsql.Text("last_value + N")
	if d.Increment < 0 {
		goal = "last_value - N"
	}
	if step := sequence.Distance(d.Increment, 0); step > 1 {
		goal += pgsql.Format(" * %d::bigint", step)
	}

	return pgsql.Format("SELECT seqd.advance(%s, %s) FROM %s;", name, goal, pgsql.Name(d.schema, d.name))
}

// skipStatement returns the statement that makes every key skip N more values.
func (j *keysJob) skipStatement() pgsql.Text {
	return pgsql.Format("SELECT seqd.resume_keys(%s, skip => N);", pgsql.Regclass(j.sequence.schema, j.sequence.name))
}

// isEstimated reports whether the job has left its position as the restore estimated it.
func (r *Result) isEstimated() bool { return r.skip != "" && !r.failed() }

// estimated returns the results whose position is only an estimate.
func (r *Report) estimated() []*Result {
	var all []*Result
	for _, result := range r.Results {
		if result.isEstimated() {
			all = append(all, result)
		}
	}

	return all
}

// estimateWarning returns one warning for any number of such results.
func estimateWarning(results []*Result) string {
	var labels []string
	var effect string
	for _, result := range results {
		label := result.label
		if result.Kind == counterKeys || result.Kind == gaplessKeys {
			label += " (keys)"
			effect = ", which leaves a gap in every key"
		}
		labels = append(labels, label)
	}

	var b strings.Builder
	fmt.Fprintf(&b, "%s: no ID was read, so the position is only an estimate, and IDs can repeat. "+
		`Before the applications start, check any queries, and see "Estimated positions" in docs/advance.md. `+
		"Unless the sequence was never used or you have moved it already, skip N more values%s. Run",
		phrase.List(labels, ", "), effect)

	database := ""
	for _, result := range results[:min(len(results), phrase.Listed)] {
		if result.Database != database {
			database = result.Database
			fmt.Fprintf(&b, " in database %s:", pgsql.Identifier(database))
		}
		fmt.Fprintf(&b, " %s", result.skip)
	}

	if len(results) > phrase.Listed {
		b.WriteString(` The table marks the others as "estimated". Their statements can differ, so take them from the manual`)
	}

	return pgsql.Printable(b.String())
}

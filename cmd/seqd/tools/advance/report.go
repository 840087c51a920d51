package advance

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"seqd/cmd/seqd/tools/pgsql"
	"seqd/protocol/phrase"
)

// Report is the outcome of a run. Its JSON form is part of the command's interface.
type Report struct {
	DryRun      bool        `json:"dry_run,omitempty"`
	Results     []*Result   `json:"results"`
	Suspended   []string    `json:"suspended,omitempty"`  // sequences that stay suspended
	Statements  []Statement `json:"statements,omitempty"` // for those about which there is a doubt
	HoldEnded   bool        `json:"hold_ended,omitempty"`
	HoldRemains bool        `json:"hold_remains,omitempty"`
	Warnings    []string    `json:"warnings,omitempty"`
	Error       string      `json:"error,omitempty"` // a failure that does not belong to one result

	check, resume  bool
	command        string   // see Options.Command
	unlistedTables []string // tables that are not in the file, and whose counters an earlier run has doubted
	unlisted       []string // the elements of Suspended that are not in the file
	serving        []string // the entries that are serving although their IDs may repeat
	wouldEndHold   bool     // in a dry run
	read           bool     // whether the run has read all stored IDs
	changing       bool     // whether the run has started to change seqd
	// closing holds the elements of Warnings that are printed last, because they concern the run's assignments.
	closing []string
}

// Status is the outcome of a job.
type Status string

// Values of Status.
const (
	Unchecked Status = "unchecked" // The run ended before the job had read its IDs.
	OK        Status = "ok"        // seqd was already past the stored IDs.
	Ahead     Status = "ahead"     // A stored ID is ahead of seqd.
	Advanced  Status = "advanced"  // A stored ID was ahead, and seqd has now passed it.
	Missing   Status = "missing"   // seqd lacks the database, the sequence or the table.
	Failed    Status = "failed"
)

// Result is the outcome for the ordinary counter of a sequence, for its keys, or for a column of counters.
type Result struct {
	Database string `json:"database"` // in seqd
	Name     string `json:"name"`     // schema-qualified name of the sequence or the column
	Kind     string `json:"kind"`     // plain, time, shuffled, counters, gapless or row; "" if that is unknown
	Findings
	Resumed bool   `json:"resumed,omitempty"`
	InDoubt bool   `json:"in_doubt,omitempty"`
	Error   string `json:"error,omitempty"`

	label     string      // the name as the file would spell it
	sequence  *definition // nil for counters in rows, and before validation
	ledger    *ledger     // nil before validation
	databases []string    // the application's databases that its queries read
	age       age         // for run.doubtIfOutdated

	servesInDoubt bool // whether there is a doubt, but no suspension or hold for it to keep
	readNoID      bool // whether the position is only an estimate
	needsSkip     bool // whether it has counters per key, none of which was read

	passedGaps      passedGaps // for Report.warnAboutAssignments
	mayHaveAssigned bool       // whether the job has started to load its assignments
	hasAssigned     bool       // whether it has loaded all of them
}

// Findings holds the part of a Result that comes from comparing the stored IDs.
type Findings struct {
	Status      Status       `json:"status"`
	StoredID    *int64       `json:"stored_id,omitempty"` // the stored ID that an ordinary counter reaches last
	Count       int64        `json:"count,omitempty"`     // number of shuffled IDs, keys or rows that were read
	Ahead       int64        `json:"ahead,omitempty"`     // number of keys or rows that were ahead of seqd
	Assigned    int64        `json:"assigned,omitempty"`  // number of gapless numbers for waiting documents
	Assignments []Assignment `json:"assignments,omitempty"`
	Found       string       `json:"-"`
	Detail      string       `json:"detail,omitempty"`
}

// Assignment is a number that was allocated but never stored, and the waiting document that receives it.
type Assignment struct {
	Key     string `json:"key"`
	Request string `json:"request"`
	Number  int64  `json:"number"`
}

// newResult adds the result of a job to the report. The column is "" for a sequence.
func (r *run) newResult(name objectName, column, kind string) *Result {
	result := &Result{
		Database: name.database,
		Name:     pgsql.Name(name.schema, name.name).String(),
		Kind:     kind,
		Status:   Unchecked,
		label:    r.file.label(name),
	}
	if column != "" {
		suffix := "." + pgsql.Identifier(column).String()
		result.Name += suffix
		result.label += suffix
	}

	r.report.Results = append(r.report.Results, result)
	return result
}

func (r *Result) result() *Result { return r }

func (r *Result) hasKeys() bool { return r.Kind == counterKeys || r.Kind == gaplessKeys }

func (r *Result) failed() bool { return r.Error != "" }

func (r *Result) fail(err error) {
	if !r.mayHaveAssigned {
		r.Assigned = 0
		r.Assignments = nil
	}

	r.Status = Failed
	r.Detail = ""
	r.Error = explain(err)
	if refused, ok := errors.AsType[*refusal](err); ok {
		r.Status = refused.status
	}
}

// isBehind reports whether seqd could repeat a stored ID.
func (r *Result) isBehind() bool { return r.Status == Ahead || r.Status == Missing }

func (r *Report) hasFailedJob() bool { return slices.ContainsFunc(r.Results, (*Result).failed) }

func (r *Report) hasDoubts() bool { return slices.ContainsFunc(r.Results, (*Result).isDoubted) }

// warn adds a warning, unless the report has it already.
func (r *Report) warn(format string, args ...any) {
	if text := pgsql.Printable(fmt.Sprintf(format, args...)); !slices.Contains(r.Warnings, text) {
		r.Warnings = append(r.Warnings, text)
	}
}

// warnAbout adds a warning about the job with the given label.
func (r *Report) warnAbout(label, format string, args ...any) {
	r.warn("%s: %s", label, fmt.Sprintf(format, args...))
}

// Found reports whether a check has found seqd behind, or a run leaves a sequence suspended, the cluster on hold, or an
// entry serving in doubt. The last does not apply to a dry run, which can precede the steps that remove the cause.
func (r *Report) Found() bool {
	return len(r.Suspended) > 0 || r.HoldRemains || (r.serving != nil && !r.DryRun) ||
		(r.check && slices.ContainsFunc(r.Results, (*Result).isBehind))
}

// Complete reports whether the run has done everything that was asked.
func (r *Report) Complete() bool {
	isIncomplete := func(result *Result) bool {
		isFinding := r.check && result.isBehind() // A check that finds seqd behind has done its job.
		return result.failed() && !isFinding
	}
	return r.Error == "" && !slices.ContainsFunc(r.Results, isIncomplete)
}

// Print writes a table of the results, the failures, and a conclusion. The closing warnings and the operator's next
// steps follow that.
func (r *Report) Print(out io.Writer) error {
	var b strings.Builder
	for line := range strings.Lines(r.table()) {
		b.WriteString(strings.TrimRight(line, " \n") + "\n")
	}

	b.WriteString("\n")
	for _, line := range append(r.notes(), r.conclusion()) {
		b.WriteString(line + "\n")
	}

	for _, warning := range r.closing {
		b.WriteString("warning: " + warning + "\n")
	}

	_, err := io.WriteString(out, b.String()+r.nextSteps())
	return err
}

// table returns the results in aligned columns. A line can end with padding.
func (r *Report) table() string {
	var table strings.Builder
	w := tabwriter.NewWriter(&table, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "NAME\tKIND\tSTORED\tRESULT\tDETAIL")

	for _, result := range r.Results {
		status := string(result.Status)
		if result.isEstimated() {
			status = "estimated"
		}
		if result.Resumed {
			status += ", resumed"
		} else if (result.isDoubted() || result.servesInDoubt) && !result.failed() {
			status += ", in doubt"
		}

		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\n",
			result.label, cmp.Or(result.Kind, "-"), cmp.Or(result.Found, "-"), status, pgsql.Printable(result.Detail))
	}

	_ = w.Flush() // Writing to a strings.Builder cannot fail.
	return table.String()
}

// notes returns the lines that do not fit in the table. Results that have failed for the same reason share a line.
func (r *Report) notes() (lines []string) {
	var failures []string
	labels := map[string][]string{}
	for _, result := range r.Results {
		if result.failed() && labels[result.Error] == nil {
			failures = append(failures, result.Error)
		}
		labels[result.Error] = append(labels[result.Error], result.label)
		lines = append(lines, r.assignments(result)...)
	}

	for _, warning := range r.Warnings {
		if !slices.Contains(r.closing, warning) {
			lines = append(lines, "warning: "+warning)
		}
	}

	if estimated := r.estimated(); estimated != nil {
		lines = append(lines, "warning: "+estimateWarning(estimated...))
	}

	for _, failure := range failures {
		names := strings.Join(slices.Compact(labels[failure]), ", ")
		lines = append(lines, fmt.Sprintf("error: %s: %s", names, failure))
	}

	if r.Error != "" {
		lines = append(lines, "error: "+r.Error)
	}

	return lines
}

func (r *Report) conclusion() string {
	switch {
	case r.check && r.Found():
		return `seqd is behind the stored IDs, and can return duplicates. Stop its clients, and see "Stored IDs are ahead" in docs/runbook.md.`
	case r.check && !r.Complete():
		return "The check is incomplete."
	case r.check && slices.ContainsFunc(r.Results, func(result *Result) bool { return result.hasNote(begun) }):
		return "No stored ID is ahead of seqd, but a run without --check has yet to resolve its doubts or errors."
	case r.DryRun:
		return "Nothing was changed. " + r.prediction()
	case !r.Complete():
		return r.unfinished()
	case r.HoldRemains:
		return "The hold continues. " + r.unresolved()
	case r.Found() && r.HoldEnded:
		return "The hold has ended. " + r.unresolved()
	case r.Found():
		return r.unresolved()
	case r.HoldEnded:
		return "seqd is past all stored IDs. The hold has ended."
	case !r.check && !r.resume && slices.ContainsFunc(r.Results, (*Result).isSuspended):
		return "seqd is past all stored IDs. To resume the suspended sequences, run the command with --resume."
	}

	return "seqd is past all stored IDs."
}

// unfinished concludes a run that has failed.
func (r *Report) unfinished() string {
	if !r.changing {
		return "Nothing was changed."
	}

	text := "The command did not finish."
	if r.Error == "" && r.resume {
		text = "The command did not finish, and has resumed nothing."
	}
	if r.Error == "" && slices.ContainsFunc(r.Results, func(result *Result) bool { return !result.failed() }) {
		text += " It has advanced the entries that have no error."
	}

	return text + " It is safe to run it again."
}

// prediction concludes a dry run.
func (r *Report) prediction() string {
	switch {
	case !r.read || r.Error != "":
		return "A run would fail."
	case !r.Complete():
		return "A run would advance only the entries that have no error, and would resume nothing."
	case r.Found() || r.serving != nil:
		return r.unresolved()
	case r.wouldEndHold:
		return "A run would pass all stored IDs, resume the sequences, and end the hold."
	case r.resume && slices.ContainsFunc(r.Results, (*Result).isSuspended):
		return "A run would pass all stored IDs, and resume the suspended sequences."
	}

	return "A run would pass all stored IDs."
}

// unresolved says why sequences stay suspended, or the hold continues, and which entries are serving in doubt.
func (r *Report) unresolved() string {
	var labels, sentences []string
	for _, result := range r.Results {
		if result.isDoubted() {
			labels = append(labels, result.label)
		}
	}

	if labels != nil {
		verb := "are not"
		if r.DryRun {
			verb = "would not be"
		}
		sentences = append(sentences, fmt.Sprintf("These entries %s resumed, because their IDs may repeat: %s.",
			verb, phrase.List(slices.Compact(labels), ", ")))
	}
	if r.serving != nil {
		sentences = append(sentences, "These entries are not suspended, but their IDs may repeat: "+
			phrase.List(slices.Compact(r.serving), ", ")+". Resolve their warnings before the applications start.")
	}
	if r.unlisted != nil {
		sentences = append(sentences, "These sequences are not in the file, and stay suspended: "+
			strings.Join(r.unlisted, ", ")+". Add them, and run the command again.")
	}
	if r.unlistedTables != nil {
		sentences = append(sentences, "These tables are not in the file, and an earlier run has doubted their counters: "+
			strings.Join(r.unlistedTables, ", ")+". Add them, and run the command again.")
	}

	return strings.Join(sentences, " ")
}

func (r *Result) isSuspended() bool { return r.sequence.isSuspended() }

func (r *Result) wasHeld() bool { return r.isSuspended() && r.sequence.suspension.cause == "held" }

// WriteJSON writes the report as JSON.
func (r *Report) WriteJSON(out io.Writer) error {
	whole := *r
	if whole.Results == nil {
		whole.Results = []*Result{}
	}

	whole.Warnings = slices.Clone(r.Warnings)
	for _, label := range r.estimated() {
		whole.Warnings = append(whole.Warnings, estimateWarning(label))
	}

	encoder := json.NewEncoder(out)
	encoder.SetIndent("", "  ")
	return encoder.Encode(whole)
}

// Gauges lists the name, the help text and the labels of each metric.
var Gauges = [][]string{
	{"up", "Whether everything in the file could be checked (1) or not (0)."},
	{
		"ahead", "Whether a stored ID is ahead of this sequence or counter, or seqd lacks it (1), or not (0).",
		"database", "name", "kind",
	},
	{"timestamp_seconds", "Time at which the last check ended, as a Unix timestamp."},
}

// Metrics returns the result of a check as metrics.
func (r *Report) Metrics(now time.Time) prometheus.Gatherer {
	registry := prometheus.NewRegistry()
	gauges := map[string]*prometheus.GaugeVec{}
	for _, g := range Gauges {
		gauges[g[0]] = prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "seqd_advance_" + g[0], Help: g[1]}, g[2:])
		registry.MustRegister(gauges[g[0]])
	}

	number := map[bool]float64{false: 0, true: 1}
	gauges["up"].WithLabelValues().Set(number[r.Complete()])
	gauges["timestamp_seconds"].WithLabelValues().Set(float64(now.Unix()))

	for _, result := range r.Results {
		if result.isBehind() || result.Status == OK {
			labels := []string{pgsql.Printable(result.Database), pgsql.Printable(result.Name), result.Kind}
			if ahead := gauges["ahead"].WithLabelValues(labels...); result.isBehind() {
				ahead.Set(1)
			}
		}
	}

	return registry
}

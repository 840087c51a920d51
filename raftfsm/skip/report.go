package skip

import (
	"bufio"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
	"unicode"

	"seqd/engine"
)

// shown is the maximum number of sequences or tables that each list in the printed report shows.
const shown = 20

// Report describes how far Plan.Apply advanced the sequences and what the operator must check. It lists only a few
// sequences, so its size does not depend on their total number.
type Report struct {
	Sequences   int
	Least, Most uint64 // smallest and largest number of values skipped in any sequence
	Preview     bool   // whether the result is discarded, so that no sequence is really advanced

	timed   int // number of sequences that were advanced to the clock; Least and Most exclude them
	offline longestOffline
	plan    Plan
	before  *engine.Store
	rates   map[engine.SequenceID]engine.SequenceRate
	lists   [noConcern + 1]list
}

// list counts the sequences that the operator must check for one particular reason. It also keeps a few of them for
// printing: the ones with the highest estimated use since the data was written.
type list struct {
	count int
	top   []choice
}

// concerns holds two texts for each reason to check a sequence: its keyword in the checklist file and its heading
// in the printed report.
var concerns = [...]struct{ keyword, heading string }{
	exhausted:     {"exhausted", "CHECK MANUALLY: these sequences are exhausted, or their values no longer fit the type of a column that uses them; extend the range with ALTER SEQUENCE, or change the column's type"},
	capped:        {"capped", "CHECK MANUALLY: these sequences may return duplicates, because they are too close to their limits for seqd to advance them far enough"},
	belowEstimate: {"below_estimate", "CHECK MANUALLY: these sequences may return duplicates, because --skip is smaller than the estimated number of values allocated since this node's data was written"},
	aheadOfClock:  {"ahead_of_clock", "CHECK MANUALLY: these time-ordered sequences were ahead of this machine's clock, so they were advanced by an estimate, which may be too small"},
	cycles:        {"cycle", "CHECK MANUALLY: these sequences have CYCLE, so advancing them may have wrapped around to values that are in use"},
	noRate:        {"no_rate", "CHECK MANUALLY: no allocation rate was recorded for these sequences, so they were advanced by a default amount, which may be too small"},
	shortHistory:  {"short_history", "CHECK MANUALLY: the allocation rate of these sequences was recorded for less than a day, so seqd may have skipped too few values"},
	noConcern:     {"", "Other sequences"},
}

func (r *Report) add(c choice) {
	r.Sequences++
	if c.seq.Values() == engine.TimeValues && r.plan.Steps == nil {
		r.timed++
	} else {
		if r.Sequences-r.timed == 1 {
			r.Least = c.steps
		}
		r.Least, r.Most = min(r.Least, c.steps), max(r.Most, c.steps)
	}
	l := &r.lists[c.concern]
	l.count++
	i := len(l.top)
	for i > 0 && l.top[i-1].estimate < c.estimate {
		i--
	}
	if i < shown {
		l.top = slices.Insert(l.top[:min(len(l.top), shown-1)], i, c)
	}
}

// String formats the report for display in a terminal.
func (r *Report) String() string {
	b := &strings.Builder{}
	r.printSummary(b)
	for concern, l := range r.lists {
		var lines []string
		for _, c := range l.top {
			line := fmt.Sprintf("%s: skip %d", Name(c.db, c.seq.Schema, c.seq.Name), c.steps)
			if c.estimate > c.steps && (r.plan.Steps == nil || c.concern == belowEstimate) {
				line += fmt.Sprintf(" (estimate: %d)", c.estimate)
			}
			line += fmt.Sprintf(", last_value %d", c.after.LastValue)
			if c.seq.Values() == engine.ShuffledValues {
				line += " (shuffled)"
			}
			lines = append(lines, line)
		}
		printList(b, concerns[concern].heading, l.count, lines)
	}
	var lines []string
	tables := 0
	for db, t := range r.tables {
		if tables++; tables <= shown {
			lines = append(lines, Name(db, t.Schema, t.Name))
		}
	}
	printList(b, "CHECK MANUALLY: these tables may be out of date. A counter in one of their rows would return duplicates", tables, lines)
	r.offline.print(b)
	if r.hasWorkerIDs() {
		b.WriteString("\nCHECK MANUALLY: this node's data may lack the most recent worker ID leases, so the node could lease worker IDs that are still in use.\n" +
			"Stop all processes that hold a worker ID before you start this node.\n")
	}
	b.WriteString("\nAll changes made after this node's data was written are lost, including setval calls and new sequences.\n")
	return b.String()
}

func (r *Report) printSummary(b *strings.Builder) {
	written := r.plan.Written.Format(time.RFC3339)
	switch age, known := r.plan.age(); {
	case known:
		fmt.Fprintf(b, "Age of the data: %s (written at %s)\n", age.Round(time.Second), written)
	case r.plan.Written.IsZero():
		b.WriteString("WARNING: the age of the data is unknown. To estimate how many values to skip, seqd assumes an age of one day.\n")
	default:
		fmt.Fprintf(b, "WARNING: the data was written at %s, but this machine's clock shows %s. To estimate how many values to skip, seqd assumes an age of one day.\n",
			written, r.plan.Now.Format(time.RFC3339))
	}
	verb := "Advanced"
	if r.Preview {
		verb = "Would advance"
	}
	if r.timed > 0 {
		fmt.Fprintf(b, "%s %d time-ordered sequences to the current time\n", verb, r.timed)
	}
	switch {
	case r.timed > 0 && r.timed == r.Sequences:
	case r.plan.Steps != nil:
		fmt.Fprintf(b, "%s %d sequences by %d values (--skip)\n", verb, r.Sequences, *r.plan.Steps)
	case r.Least == r.Most:
		fmt.Fprintf(b, "%s %d sequences by %d values\n", verb, r.Sequences-r.timed, r.Most)
	default:
		fmt.Fprintf(b, "%s %d sequences (smallest advance: %d values, largest: %d values)\n", verb, r.Sequences-r.timed, r.Least, r.Most)
	}
}

func printList(b *strings.Builder, heading string, count int, lines []string) {
	if count == 0 {
		return
	}
	fmt.Fprintf(b, "\n%s (%d):\n  %s\n", heading, count, strings.Join(lines, "\n  "))
	if count > len(lines) {
		fmt.Fprintf(b, "  … and %d more\n", count-len(lines))
	}
}

// tables yields all tables, starting with the non-empty ones. The operator must check every table, because any of
// them might hold an application's counter. Even a text column can hold a counter. An empty table may have received
// rows after the restored data was written. The tables of seqd_keys are omitted, because Suspended covers them.
func (r *Report) tables(yield func(*engine.Database, *engine.Table) bool) {
	contents := r.before.Contents()
	for _, empty := range []bool{false, true} {
		for db := range contents.Catalog.Databases {
			for t := range db.Tables {
				if t.View == nil && !db.IsKeysTable(t) && (contents.Rows(db.OID, t.OID).Len() == 0) == empty && !yield(db, t) {
					return
				}
			}
		}
	}
}

// hasWorkerIDs reports whether a worker ID was ever leased.
func (r *Report) hasWorkerIDs() bool {
	for db := range r.before.Catalog().Databases {
		for range db.WorkerIDs {
			return true
		}
	}
	return false
}

// WriteChecklist writes all sequences and tables that must be checked, as tab-separated values.
func (r *Report) WriteChecklist(out io.Writer) error {
	w := bufio.NewWriter(out)
	fmt.Fprintln(w, "reason\tdatabase\tname\tskip\testimate\tlast_value")
	for db := range r.before.Catalog().Databases {
		for seq := range db.Sequences {
			pos, _ := r.before.Position(engine.SequenceID{Database: db.OID, Sequence: seq.OID})
			if c := r.choose(db, seq, pos.State); c.concern != noConcern {
				fmt.Fprintf(w, "%s\t%s\t%s\t%d\t%d\t%d\n", concerns[c.concern].keyword,
					quote(db.Name), qualified(db, seq.Schema, seq.Name), c.steps, c.estimate, c.after.LastValue)
			}
		}
	}
	for db, t := range r.tables {
		fmt.Fprintf(w, "table\t%s\t%s\t\t\t\n", quote(db.Name), qualified(db, t.Schema, t.Name))
	}
	return w.Flush()
}

// Name returns the name of a relation as "database: schema.name". Unprintable characters are escaped, so that a
// malicious name cannot send control codes to the terminal or forge a line of the report.
func Name(db *engine.Database, schema engine.OID, name string) string {
	return quote(db.Name) + ": " + qualified(db, schema, name)
}

func qualified(db *engine.Database, schema engine.OID, name string) string {
	if s, ok := db.SchemaByOID(schema); ok {
		return quote(s.Name) + "." + quote(name)
	}
	return quote(name)
}

// quote returns name as an SQL identifier, with Unicode escapes for characters that are not printable. A name
// that looks like a formula also gets the prefix U&, because a spreadsheet would remove the quotes and evaluate it.
func quote(name string) string {
	if name != "" && name[0] > '9' && strings.Trim(name, "abcdefghijklmnopqrstuvwxyz0123456789_") == "" {
		return name
	}
	name = strings.ReplaceAll(strings.ToValidUTF8(name, "\uFFFD"), `"`, `""`)
	formula := strings.IndexAny(strings.TrimSpace(name), "=+-@") == 0
	if !formula && !strings.ContainsFunc(name, func(c rune) bool { return !unicode.IsPrint(c) }) {
		return `"` + name + `"`
	}
	var b strings.Builder
	for _, c := range name {
		if unicode.IsPrint(c) && c != '\\' {
			b.WriteRune(c)
		} else {
			fmt.Fprintf(&b, `\+%06X`, c)
		}
	}
	return `U&"` + b.String() + `"`
}

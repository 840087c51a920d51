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
	"seqd/protocol/phrase"
)

// shown is the maximum number of sequences or tables that each list in the printed report shows. The checklist
// has all of them.
const shown = 3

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
	lists   [noConcern]list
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
	exhausted: {"exhausted",
		"sequences that are exhausted or no longer fit a column; extend the range or the column's type"},
	capped: {"capped",
		"sequences too close to their limits to be advanced far enough, which may return duplicates"},
	belowEstimate: {"below_estimate",
		"sequences for which --skip is below the estimated use, which may return duplicates"},
	aheadOfClock: {"ahead_of_clock",
		"time-ordered sequences that were ahead of the clock, whose advance may be too small"},
	cycles:       {"cycle", "sequences with CYCLE, which may have wrapped around to values in use"},
	noRate:       {"no_rate", ""},
	shortHistory: {"short_history", ""},
}

// isSettledByHold reports whether the concern is only that the estimate has little to rely on. seqd advance either
// reads the real position or keeps the sequence suspended, so only the checklist has such sequences.
func (c concern) isSettledByHold() bool { return c == noRate || c == shortHistory }

func (r *Report) add(c choice) {
	r.Sequences++
	if c.seq.Values() == engine.TimeValues && r.plan.Steps == nil {
		r.timed++
	} else {
		if r.Sequences-r.timed == 1 {
			r.Least = c.steps
		}
		r.Least = min(r.Least, c.steps)
		r.Most = max(r.Most, c.steps)
	}

	if c.concern == noConcern {
		return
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

// String formats the report for display in a terminal. It omits the sequences that need no check.
func (r *Report) String() string {
	b := &strings.Builder{}
	r.printSummary(b)

	for reason, l := range r.lists {
		if concern(reason).isSettledByHold() {
			continue
		}

		var names []string
		for _, c := range l.top {
			name := Name(c.db, c.seq.Schema, c.seq.Name)
			if c.seq.Values() == engine.ShuffledValues {
				name += " (shuffled)"
			}
			names = append(names, name)
		}

		printList(b, concerns[reason].heading, l.count, names)
	}

	var names []string
	tables := 0
	for db, t := range r.tables {
		tables++
		if tables <= shown {
			names = append(names, Name(db, t.Schema, t.Name))
		}
	}

	printList(b, "tables that may be out of date, so a counter in a row would return duplicates", tables, names)
	r.offline.print(b)
	if r.hasWorkerIDs() {
		b.WriteString(check +
			"stop all processes that hold worker IDs before the hold ends, or seqd may lease their IDs again.\n")
	}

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
		fmt.Fprintf(b, "%s %s to the current time\n", verb, phrase.Count(r.timed, "time-ordered sequence"))
	}

	switch {
	case r.timed > 0 && r.timed == r.Sequences:
	case r.plan.Steps != nil:
		fmt.Fprintf(b, "%s %s by %s (--skip), in addition to any values that were reserved but not used\n",
			verb, phrase.Count(r.Sequences, "sequence"), phrase.Count(*r.plan.Steps, "value"))
	case r.Least == r.Most:
		fmt.Fprintf(b, "%s %s by %s\n",
			verb, phrase.Count(r.Sequences-r.timed, "sequence"), phrase.Count(r.Most, "value"))
	default:
		fmt.Fprintf(b, "%s %d sequences (smallest advance: %s, largest: %d values)\n",
			verb, r.Sequences-r.timed, phrase.Count(r.Least, "value"), r.Most)
	}
}

// check starts each entry of the printed report that needs the operator's attention.
const check = "CHECK MANUALLY: "

// printList prints a heading and a line with the first few of count names. It prints nothing if count is 0.
func printList(b *strings.Builder, heading string, count int, names []string) {
	if count == 0 {
		return
	}

	fmt.Fprintf(b, "%s%s:\n  %s", check, heading, strings.Join(names, "; "))
	if count > len(names) {
		fmt.Fprintf(b, " and %d more", count-len(names))
	}

	b.WriteString("\n")
}

// tables yields all tables, starting with the non-empty ones. The operator must check every table, because any of
// them might hold an application's counter. Even a text column can hold a counter. An empty table may have received
// rows after the restored data was written. The tables of seqd_keys are omitted, because Suspended covers them.
func (r *Report) tables(yield func(*engine.Database, *engine.Table) bool) {
	contents := r.before.Contents()
	for _, empty := range []bool{false, true} {
		for db := range contents.Catalog.Databases {
			for t := range db.Tables {
				if t.View == nil && !db.IsKeysTable(t) && (contents.Rows(db.OID, t.OID).Len() == 0) == empty &&
					!yield(db, t) {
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

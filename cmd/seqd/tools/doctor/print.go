package doctor

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"seqd/cmd/seqd/tools/pginspect"
)

// indent is the prefix of the lines that continue a finding, such as its SQL.
const indent = "          "

// summaries holds a summary for each kind of warning that tends to repeat. A schema often has many such warnings
// with one cause, long before inserts fail. Print shows only the first of them in full.
var summaries = map[Kind]string{
	Pooled:    "%d columns contain IDs that a pooled ID generator (such as Hibernate's) would use next",
	Reference: "%d foreign key columns are narrower than the keys that they reference",
	Narrower:  "%d columns have a larger data type than their sequences",
}

// printer collects lines. It escapes each of them, so that no text from the server can start a new line or send
// escape sequences to the terminal.
type printer struct{ strings.Builder }

func (p *printer) line(format string, args ...any) {
	p.WriteString(pginspect.Printable(fmt.Sprintf(format, args...)) + "\n")
}

// Print writes the report in human-readable form. The SQL in it can be pasted into psql. By default it summarizes
// repeated warnings and the findings of level Note. If the argument all is true, it lists every finding.
func (r *Report) Print(out io.Writer, all bool) error {
	p := &printer{}
	if r.Error != "" {
		p.line("%s", r.Error)
	} else {
		p.line("%s: %s, %s", r.Database, count(r.Sequences, "sequence"), r.Summary())
	}
	if r.Standby && len(r.Findings) > 0 {
		p.line("This server is a read-only standby. Run the SQL on its primary.")
	}
	var notes []string
	for rest := r.Findings; len(rest) > 0; {
		f, n := rest[0], 1 // The next n findings have the same level and kind.
		for n < len(rest) && rest[n].Level == f.Level && rest[n].Kind == f.Kind {
			n++
		}
		switch {
		case !all && f.Level == Note:
			notes = append(notes, fmt.Sprintf("%d %s", n, f.Kind))
		case !all && n > 1 && summaries[f.Kind] != "":
			p.line("")
			p.line("%-8s  %s: %s. To list them with their SQL, add --notes.", f.Level, f.Kind, fmt.Sprintf(summaries[f.Kind], n))
			p.line("%s-- Most urgent finding: %s", indent, f.Text)
		default:
			for _, f := range rest[:n] {
				p.line("")
				p.finding(f)
			}
		}
		rest = rest[n:]
	}
	if len(notes) > 0 {
		if r.Has(Warning) {
			p.line("")
		}
		p.line("Notes: %s. To list them, add --notes.", strings.Join(notes, ", "))
	}
	p.unread(r.Unread)
	_, err := io.WriteString(out, p.String())
	return err
}

// Summary returns the number of findings, in total and by level.
func (r *Report) Summary() string {
	if len(r.Findings) == 0 {
		return "no findings"
	}
	byLevel := map[Level]int{}
	for _, f := range r.Findings {
		byLevel[f.Level]++
	}
	var parts []string
	for _, level := range Levels {
		if n := byLevel[level]; n > 0 && level == Critical {
			parts = append(parts, fmt.Sprintf("%d critical", n))
		} else if n > 0 {
			parts = append(parts, count(n, string(level)))
		}
	}
	return fmt.Sprintf("%s (%s)", count(len(r.Findings), "finding"), strings.Join(parts, ", "))
}

// String returns the text, the risk and the SQL of f as Print shows them. It omits the script in f.Steps.
func (f Finding) String() string {
	p := &printer{}
	f.Steps, f.Obstacles = nil, nil
	p.finding(f)
	return p.String()
}

func (p *printer) finding(f Finding) {
	p.line("%-8s  %s: %s", f.Level, f.Kind, f.Text)
	comment := "" // SQL that has a risk is commented out, so that pasting does not run it.
	if f.Risk != "" {
		comment = "-- "
		p.line("%s-- Risk: %s", indent, f.Risk)
	}
	for _, statement := range f.script() {
		p.line("%s%s%s;", indent, comment, statement)
	}
	if len(f.Steps) > 0 {
		p.line("%s-- Alternatively, the following steps change the columns to bigint while the tables stay in use. To print them as a script, run seqd doctor with --widen and the name of the sequence.", indent)
		for _, line := range f.Steps {
			p.line("%s--   %s", indent, line)
		}
	} else if len(f.Obstacles) > 0 {
		p.line("%s-- seqd doctor cannot generate a script that changes the columns to bigint while the tables stay in use: %s", indent, strings.Join(f.Obstacles, " "))
	}
}

// unreadShown is the maximum number of unchecked objects that Print lists. For a role without privileges there can
// be thousands.
const unreadShown = 10

func (p *printer) unread(unread []string) {
	if len(unread) == 0 {
		return
	}
	p.line("")
	p.line("Not checked:")
	for _, u := range unread[:min(len(unread), unreadShown)] {
		p.line("%s%s", indent, u)
	}
	if more := len(unread) - unreadShown; more > 0 {
		p.line("%sand %d more (use --json to list all)", indent, more)
	}
	if slices.ContainsFunc(unread, func(u string) bool { return strings.HasSuffix(u, "(SQLSTATE 42501)") }) {
		p.line("To print the SQL that grants a role the privileges for all checks, run: seqd doctor --print-grants ROLE")
	}
}

// script returns the finding's SQL for a user to run by hand. Except for a GRANT, the SQL is wrapped in a
// transaction with a lock timeout.
func (f *Finding) script() []string {
	if len(f.SQL) == 0 || f.Kind == Denied {
		return f.SQL
	}
	return slices.Concat([]string{"BEGIN", fmt.Sprintf("SET LOCAL lock_timeout = '%v'", lockWait)}, f.SQL, []string{"COMMIT"})
}

func count[N int | uint64](n N, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return fmt.Sprintf("%d %ss", n, what)
}

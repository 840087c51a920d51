package doctor

import (
	"encoding/json"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"seqd/cmd/seqd/tools/pgsql"
	"seqd/protocol/phrase"
)

// indent is the prefix of the lines that continue a finding, such as its SQL.
const indent = "          "

// summaries holds a summary for each kind of warning or advisory note that tends to repeat. A schema often has many of
// them with one cause, long before inserts fail. Print shows only the first of them in full.
var summaries = map[Kind]string{
	Pooled:      "%d columns contain IDs that a pooled ID generator (such as Hibernate's) would use next",
	Interleaved: "%d columns contain later IDs that their sequences skip, but that a pooled or HiLo generator would use",
	Reference:   "%d foreign key columns are narrower than the keys that they reference",
	Ignored:     "%d columns that were left out of the checks may overflow",
	Narrower:    "%d columns have a larger data type than their sequences",
}

// printer collects lines. It escapes each of them, so that no text from the server can start a new line or send
// escape sequences to the terminal.
type printer struct{ strings.Builder }

func (p *printer) line(format string, args ...any) {
	p.WriteString(pgsql.Printable(fmt.Sprintf(format, args...)) + "\n")
}

// width is the number of characters after which prose continues on the next line. SQL is never wrapped.
const width = 100

// word matches the text up to the next space outside a quoted name, and the spaces after it. A line that began inside a
// name could look like SQL.
var word = regexp.MustCompile(`(?:"[^"]*"|[^ ])+ *`)

// wrap writes prose. Its first line begins with "first", and the others with "rest".
func (p *printer) wrap(first, rest, text string) {
	line := first
	for i, w := range word.FindAllString(pgsql.Printable(text), -1) {
		if i > 0 && utf8.RuneCountInString(line+strings.TrimRight(w, " ")) > width {
			p.WriteString(strings.TrimRight(line, " ") + "\n")
			line = rest
		}
		line += w
	}

	p.WriteString(line + "\n")
}

// comment writes prose between the statements of a fix.
func (p *printer) comment(format string, args ...any) {
	p.wrap(indent+"-- ", indent+"-- ", fmt.Sprintf(format, args...))
}

// headline writes the first lines of a finding.
func (p *printer) headline(f Finding, text string) {
	p.wrap(fmt.Sprintf("%-8s  ", f.label()), indent, string(f.Kind)+": "+text)
}

// Paragraph returns prose in lines of the report's width, with a final newline.
func Paragraph(text string) string {
	p := &printer{}
	p.wrap("", "  ", text)
	return p.String()
}

// Print writes the report in human-readable form. The SQL in it can be pasted into psql. By default it summarizes
// repeated warnings, long lists, long fixes, and the notes that are neither advisory nor about exhaustion. If the
// argument all is true, it lists every finding with its SQL. It never prints the script in Finding.Steps.
func (r *Report) Print(out io.Writer, all bool) error {
	p := &printer{}
	if r.Error != "" {
		p.line("%s", r.Error)
	} else {
		p.line("%s: %s, %s", r.Database, phrase.Count(r.Sequences, "sequence"), r.Summary())
	}

	if r.Standby && len(r.Findings) > 0 {
		p.line("This server is a read-only standby. Run the SQL on its primary.")
	}

	var notes []string
	listed := false
	for rest := r.Findings; len(rest) > 0; {
		f, n := rest[0], 1 // The next n findings have the same level and kind.
		for n < len(rest) && rest[n].Level == f.Level && rest[n].Kind == f.Kind && rest[n].Advisory == f.Advisory {
			n++
		}

		switch {
		case !all && f.Level == Note && f.Kind != Ends && !f.Advisory:
			notes = append(notes, fmt.Sprintf("%d %s", n, f.Kind))
		case !all && n > 1 && summaries[f.Kind] != "" && (f.Level == Warning || f.Advisory):
			listed = true
			p.line("")
			p.headline(f, fmt.Sprintf(summaries[f.Kind], n)+". To list them with their SQL, add --notes.")
			p.comment("Most urgent finding: %s", f.Text)
		default:
			listed = true
			for _, g := range groups(rest[:n]) {
				p.group(g, all)
			}
		}

		rest = rest[n:]
	}

	if len(notes) > 0 {
		if listed {
			p.line("")
		}
		p.line("Notes: %s. To list them, add --notes.", strings.Join(notes, ", "))
	}

	if names := phrase.List(r.Uncompared, ", "); names != "" {
		if all {
			names = strings.Join(r.Uncompared, ", ")
		}
		p.wrap("", indent, "Not checked for duplicates, because seqd cannot find their values in the tables: "+names)
	}

	p.unread(r.Unread, r.advice)
	_, err := io.WriteString(out, p.String())
	return err
}

// Summary returns the number of findings, in total and by level. It says "no findings" only if everything was checked.
func (r *Report) Summary() string {
	switch {
	case len(r.Findings) > 0:
	case len(r.Unread)+len(r.Uncompared) > 0:
		return "nothing found, but not everything was checked"
	default:
		return "no findings"
	}

	byLevel := map[Level]int{}
	advisory := 0
	for _, f := range r.Findings {
		if f.Advisory {
			advisory++
		} else {
			byLevel[f.Level]++
		}
	}

	var parts []string
	for _, level := range Levels {
		if n := byLevel[level]; n > 0 && level == Critical {
			parts = append(parts, fmt.Sprintf("%d critical", n))
		} else if n > 0 {
			parts = append(parts, phrase.Count(n, string(level)))
		}
	}

	if advisory > 0 {
		parts = append(parts, phrase.Count(advisory, "advisory note"))
	}

	return fmt.Sprintf("%s (%s)", phrase.Count(len(r.Findings), "finding"), strings.Join(parts, ", "))
}

// String returns the text, the risk and all the SQL of f as Print shows them.
func (f Finding) String() string {
	p := &printer{}
	f.Steps = nil
	f.Obstacles = nil
	p.finding(f, true)
	return p.String()
}

// label returns the word with which the text report begins f.
func (f *Finding) label() string {
	if f.Advisory {
		return "advisory"
	}
	return string(f.Level)
}

// shortFix is the largest number of statements in a fix that Print shows by default.
const shortFix = 3

// plainName matches a name that needs no quotes in a shell command.
var plainName = regexp.MustCompile(`^[\w.]+$`)

func (p *printer) finding(f Finding, all bool) {
	p.headline(f, f.Text)
	p.cautions(f)
	p.fix(f, all)
	widen := "--widen and the name of the sequence"
	if plainName.MatchString(f.Sequence) {
		widen = "--widen " + f.Sequence
	}
	if len(f.Steps) == 0 {
		return
	}

	p.comment("To print a script that changes the columns to bigint online, add:")
	p.line("%s-- %s", indent, widen)
	if len(f.Obstacles) > 0 {
		p.comment("It lists %s that you must handle first.", phrase.Count(len(f.Obstacles), "obstacle"))
	}
}

// cautions prints what to consider before running the SQL of f.
func (p *printer) cautions(f Finding) {
	if f.Risk != "" {
		p.comment("Risk: %s", f.Risk)
	}
	if f.unguarded != nil {
		p.comment("Run the SQL as the owner. It refuses to run as a superuser, because it could call a less privileged role's code.")
	}
}

// fix prints the SQL of f, unless the fix is too long. It also says if --widen cannot help.
func (p *printer) fix(f Finding, all bool) {
	comment := "" // SQL that has a risk is commented out, so that pasting does not run it.
	if f.Risk != "" {
		comment = "-- "
	}

	if n := len(f.statements()); n > shortFix && !all {
		p.comment("The fix has %d statements. To print them, add --notes.", n)
	} else if len(f.SQL) > 0 {
		for _, sql := range f.script() {
			p.line("%s%s%s;", indent, comment, sql)
		}
	}

	if len(f.Steps) == 0 && len(f.Obstacles) > 0 {
		p.comment("seqd doctor cannot generate a script that changes the columns to bigint online: %s", f.Obstacles[0])
	}
}

// unreadShown is the maximum number of unchecked objects that Print lists. For a role without privileges there can
// be thousands.
const unreadShown = 10

func (p *printer) unread(unread []string, advice string) {
	if len(unread) == 0 {
		return
	}

	p.line("")
	p.line("Not checked:")
	for _, u := range unread[:min(len(unread), unreadShown)] {
		p.wrap(indent, indent+"  ", strings.TrimSuffix(u, ". "+advice))
	}

	if more := len(unread) - unreadShown; more > 0 {
		p.line("%sand %d more (use --json to list all)", indent, more)
	}

	if advice != "" {
		sentence, command, _ := strings.Cut(advice, " run: ")
		p.wrap("", "", sentence+" run:")
		p.line("  %s", command)
	}

	if slices.ContainsFunc(unread, func(u string) bool { return strings.HasSuffix(u, "(SQLSTATE 42501)") }) {
		p.line("To print the SQL that grants the privileges for all checks, run: seqd doctor --print-grants ROLE")
	}
}

// script returns the finding's SQL for a user to run by hand. Except for a GRANT, the SQL is wrapped in a
// transaction with a lock timeout.
func (f *Finding) script() []pgsql.Text {
	if len(f.SQL) == 0 || f.Kind == Denied {
		return f.SQL
	}
	return slices.Concat([]pgsql.Text{pgsql.Format("BEGIN; SET LOCAL lock_timeout = %s", lockWait.String())},
		f.SQL, []pgsql.Text{"COMMIT"})
}

// WriteJSON writes the reports as an indented JSON array.
func WriteJSON(out io.Writer, reports []*Report) error {
	e := json.NewEncoder(out)
	e.SetEscapeHTML(false)
	e.SetIndent("", "  ")
	return e.Encode(reports)
}

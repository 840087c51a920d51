package doctor

import (
	"fmt"
	"io"
	"slices"
	"strings"
)

// Print writes a report for people. The SQL can be pasted into psql.
func (r *Report) Print(out io.Writer) error {
	b := strings.Builder{}
	switch {
	case r.Error != "":
		fmt.Fprintf(&b, "%s\n", visible(r.Error))
	case len(r.Findings) == 0:
		fmt.Fprintf(&b, "%s: %s, no findings\n", visible(r.Database), count(r.Sequences, "sequence"))
	default:
		fmt.Fprintf(&b, "%s: %s, %s\n", visible(r.Database), count(r.Sequences, "sequence"), count(len(r.Findings), "finding"))
	}
	if r.Standby && len(r.Findings) > 0 {
		b.WriteString("This server is a read-only standby. Run the SQL on its primary.\n")
	}
	for _, f := range r.Findings {
		fmt.Fprintf(&b, "\n%-8s  %s\n", f.Kind, f.Text)
		comment := "" // what needs care is not run by who pastes all of it
		if f.Care != "" {
			comment = "-- "
			fmt.Fprintf(&b, "          -- Review before running: %s\n", f.Care)
		}
		for _, statement := range f.script() {
			fmt.Fprintf(&b, "          %s%s;\n", comment, statement)
		}
	}
	if len(r.Unread) > 0 {
		b.WriteString("\nNot checked:\n")
		for _, u := range r.Unread[:min(len(r.Unread), unreadShown)] {
			fmt.Fprintf(&b, "          %s\n", visible(u))
		}
		if more := len(r.Unread) - unreadShown; more > 0 {
			fmt.Fprintf(&b, "          and %d more (use --json to list all)\n", more)
		}
		if slices.ContainsFunc(r.Unread, func(u string) bool { return strings.HasSuffix(u, "(SQLSTATE 42501)") }) {
			b.WriteString("To print the SQL that grants a role the privileges for all checks, run: seqd doctor --rights ROLE\n")
		}
	}
	_, err := io.WriteString(out, b.String())
	return err
}

// unreadShown is how many things are named that could not be looked at: a role without rights sees
// none of ten thousand.
const unreadShown = 10

// patience is how long a change waits for who uses the sequence or the table. Others wait behind
// it, so it gives up early.
const patience = "SET LOCAL lock_timeout = '2s'"

// script is the SQL of a finding as a person runs it.
func (f *Finding) script() []string {
	if len(f.SQL) == 0 || len(f.SQL) == 1 && strings.HasPrefix(f.SQL[0], "GRANT ") {
		return f.SQL
	}
	script := append([]string{"BEGIN", patience}, f.SQL...)
	return append(script, "COMMIT")
}

func count(n int, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return fmt.Sprintf("%d %ss", n, what)
}

// visible replaces what may command a terminal: a server's words are not ours.
func visible(s string) string {
	return strings.Map(func(r rune) rune {
		if r < ' ' || r >= 0x7f && r < 0xa0 {
			return '�'
		}
		return r
	}, s)
}

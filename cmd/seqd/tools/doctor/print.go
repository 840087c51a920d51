package doctor

import (
	"fmt"
	"io"
	"slices"
	"strings"
)

// Print writes the report in human-readable form. The SQL in it can be pasted into psql.
func (r *Report) Print(out io.Writer) error {
	b := strings.Builder{}
	switch {
	case r.Error != "":
		fmt.Fprintf(&b, "%s\n", sanitize(r.Error))
	case len(r.Findings) == 0:
		fmt.Fprintf(&b, "%s: %s, no findings\n", sanitize(r.Database), count(r.Sequences, "sequence"))
	default:
		fmt.Fprintf(&b, "%s: %s, %s\n", sanitize(r.Database), count(r.Sequences, "sequence"), count(len(r.Findings), "finding"))
	}
	if r.Standby && len(r.Findings) > 0 {
		b.WriteString("This server is a read-only standby. Run the SQL on its primary.\n")
	}
	for _, f := range r.Findings {
		fmt.Fprintf(&b, "\n%-8s  %s\n", f.Kind, f.Text)
		comment := "" // SQL that needs review is commented out, so that pasting does not run it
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
			fmt.Fprintf(&b, "          %s\n", sanitize(u))
		}
		if more := len(r.Unread) - unreadShown; more > 0 {
			fmt.Fprintf(&b, "          and %d more (use --json to list all)\n", more)
		}
		if slices.ContainsFunc(r.Unread, func(u string) bool { return strings.HasSuffix(u, "(SQLSTATE 42501)") }) {
			b.WriteString("To print the SQL that grants a role the privileges for all checks, run: seqd doctor --print-grants ROLE\n")
		}
	}
	_, err := io.WriteString(out, b.String())
	return err
}

// unreadShown is the maximum number of unchecked objects that Print lists. For a role without privileges there can
// be thousands.
const unreadShown = 10

// setLockTimeout limits how long a fix waits for transactions that use the sequence or table. The timeout is short
// because other sessions queue behind the waiting fix.
const setLockTimeout = "SET LOCAL lock_timeout = '2s'"

// script returns the finding's SQL for a user to run by hand: wrapped in a transaction with a lock timeout, unless
// it is a single GRANT.
func (f *Finding) script() []string {
	if len(f.SQL) == 0 || len(f.SQL) == 1 && strings.HasPrefix(f.SQL[0], "GRANT ") {
		return f.SQL
	}
	script := append([]string{"BEGIN", setLockTimeout}, f.SQL...)
	return append(script, "COMMIT")
}

func count(n int, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return fmt.Sprintf("%d %ss", n, what)
}

// sanitize replaces control characters, so that untrusted text from the server cannot send escape sequences to the
// terminal.
func sanitize(s string) string {
	return strings.Map(func(r rune) rune {
		if r < ' ' || r >= 0x7f && r < 0xa0 {
			return '�'
		}
		return r
	}, s)
}

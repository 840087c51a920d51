package feed

import (
	"errors"
	"fmt"
	"strings"
	"text/tabwriter"
	"time"
)

// Table formats the lines as a table, showing no more lines than "rows". The lines that Options.Show receives are
// sorted by time left, so the most urgent sequences come first.
func Table(lines []Line, rows int) string {
	b := strings.Builder{}
	w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "database\tsequence\tblock\tvalues left\ttime left\t")

	for _, l := range lines[:min(rows, len(lines))] {
		if !l.Fed {
			fmt.Fprintf(w, "%s\t%s\tnot managed\t\t\t%s\n", l.Database, l.Sequence, l.Problem+l.LeftAlone)
			continue
		}
		fmt.Fprintf(w, "%s\t%s\t%d to %d\t%d\t%s\t%s\n",
			l.Database, l.Sequence, l.Block.First, l.Block.Last, l.Left, formatTimeLeft(l.Lasts), l.Problem)
	}

	_ = w.Flush() // writing to a strings.Builder cannot fail
	if more := len(lines) - rows; more > 0 {
		fmt.Fprintf(&b,
			"and %d more sequences, whose blocks of values will last longer than those listed above\n", more)
	}

	return b.String()
}

func formatTimeLeft(d time.Duration) string {
	switch {
	case d > 365*24*time.Hour:
		return "over a year"
	case d > 48*time.Hour:
		return fmt.Sprintf("%d days", d/(24*time.Hour))
	}

	return d.Round(time.Second).String()
}

// planTable formats the outcome of a dry run. It only counts the sequences that are held back, so that the cause
// stands out.
func planTable(members []*member) string {
	b := strings.Builder{}
	w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "database\tsequence\taction")
	heldBack := 0
	for _, m := range members {
		if errors.Is(m.problem, errHeldBack) {
			heldBack++
			continue
		}
		fmt.Fprintf(w, "%s\t%s\t%s\n", m.db.name, m.s.SQL(), m.action())
	}

	_ = w.Flush() // writing to a strings.Builder cannot fail
	if heldBack > 0 {
		fmt.Fprintf(&b, "Sequences that passed their checks: %d. They would not be changed, because the first run of seqd feed changes a database only if all checks pass.\n", heldBack)
	}

	return b.String()
}

// action describes what a poll would do with the sequence.
func (m *member) action() string {
	a, d := m.assigned, m.direction()
	switch {
	case m.failure() != nil:
		return "fail: " + m.failure().Error()
	case m.leftAlone != "":
		return "leave alone: " + m.leftAlone
	case a == nil:
		return "keep the block of values " + d.format(bounds(m.s))
	case a.extended:
		return "extend the block of values to the range " + d.format(a.block)
	}

	text := "assign the block of values " + d.format(a.block)
	if next, more := m.s.Next(); more && next != d.convert(a.next) {
		text += fmt.Sprintf("; the next value jumps from %d to %d", next, d.convert(a.next))
	}

	return text
}

package scenario

import (
	"fmt"
	"slices"
	"strings"
)

// Compare compares a server's outputs with the file, and returns a report of the differences, or "" if there are none.
// If playErr is not nil, outs can have fewer entries than the case has steps.
func Compare(c *Case, outs [][]string, seqd bool, playErr error) string {
	var b strings.Builder
	bad := playErr != nil
	for i, s := range c.Steps {
		for _, l := range s.Input() {
			fmt.Fprintf(&b, "    %s\n", l)
		}

		if i >= len(outs) {
			break
		}

		want := s.Want(seqd)
		got := outs[i]
		if seqd && s.NotYet != "" {
			want = []string{"(refused with 0A000: " + s.NotYet + ")"}
			if refused(got) {
				continue
			}
		}

		if slices.Equal(want, got) {
			continue
		}

		bad = true
		for _, l := range Diff(want, got) {
			fmt.Fprintf(&b, "      %s\n", l)
		}
	}

	if !bad {
		return ""
	}
	if playErr != nil {
		fmt.Fprintf(&b, "    %v\n", playErr)
	}

	return b.String()
}

// refused reports whether a statement failed with 0A000 (feature_not_supported).
func refused(out []string) bool {
	return slices.ContainsFunc(out, func(l string) bool {
		return strings.HasPrefix(l, "ERROR: 0A000: ") ||
			(strings.HasPrefix(l, "ErrorResponse ") && strings.Contains(l, `"Code":"0A000"`))
	})
}

// Diff marks lines that are only in want with "-" and those only in got with "+".
func Diff(want, got []string) []string {
	// Longest common subsequence; outputs are short.
	n := len(want)
	m := len(got)
	lcs := make([][]int, n+1)
	for i := range lcs {
		lcs[i] = make([]int, m+1)
	}

	for i := n - 1; i >= 0; i-- {
		for j := m - 1; j >= 0; j-- {
			if want[i] == got[j] {
				lcs[i][j] = lcs[i+1][j+1] + 1
			} else {
				lcs[i][j] = max(lcs[i+1][j], lcs[i][j+1])
			}
		}
	}

	var out []string
	i, j := 0, 0
	for i < n || j < m {
		switch {
		case i < n && j < m && want[i] == got[j]:
			out = append(out, "  "+want[i])
			i, j = i+1, j+1
		case j >= m || (i < n && lcs[i+1][j] >= lcs[i][j+1]):
			out = append(out, "- "+want[i])
			i++
		default:
			out = append(out, "+ "+got[j])
			j++
		}
	}

	return out
}

// Record stores PostgreSQL's outputs in the case. If a step is marked as different on purpose, seqd's output and the
// reason are kept.
func Record(c *Case, outs [][]string) {
	for i, s := range c.Steps {
		if s.Runs(false) {
			s.Postgres = outs[i]
		}
	}
}

// Tally counts what was compared.
type Tally struct {
	Cases, Statements, Equal, Different, NotYet int
}

// Add counts a case whose output matched the file.
func (t *Tally) Add(c *Case) {
	t.Cases++
	for _, s := range c.Steps {
		t.Statements++
		switch {
		case s.NotYet != "":
			t.NotYet++
		case s.Seqd != nil:
			t.Different++
		default:
			t.Equal++
		}
	}
}

// Sum returns the summary line for the end of a run.
func (t *Tally) Sum(version string) string {
	line := fmt.Sprintf("%d cases, %d statements, %d equal to PostgreSQL %s, %d deliberate differences",
		t.Cases, t.Statements, t.Equal, version, t.Different)
	if t.NotYet > 0 {
		line += fmt.Sprintf(", %d not supported yet (refused with 0A000)", t.NotYet)
	}
	return line
}

// NeedsDisk reports whether the case crashes or restarts its server, so that the data must be on disk.
func (c *Case) NeedsDisk() bool {
	return slices.ContainsFunc(c.Steps, func(s *Step) bool { return s.Kind == Action && s.Session == "" })
}

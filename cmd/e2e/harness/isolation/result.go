package isolation

import (
	"fmt"
	"slices"
	"strings"

	"seqd/cmd/e2e/harness/scenario"
)

// Result summarizes the outcomes of a spec's permutations.
type Result struct {
	All, Equal int
	// Alternative is the number of Equal permutations that match only an alternative expected output. Some of those
	// outputs are meant for servers with a different default isolation level.
	Alternative int
	Different   []string // A diff for each permutation that matches no expected output.
	Hung        int      // Number of Different permutations that hung.
	Refused     []string // Setup statements that were omitted, with their errors.
}

func (r *Result) played() int { return r.Equal + len(r.Different) }

// add compares the output of the next permutation with the expected outputs, and records the outcome.
func (r *Result) add(s *Spec, got string) {
	i := r.played()
	file := slices.IndexFunc(s.expected, func(outs []string) bool { return i < len(outs) && outs[i] == got })
	if file >= 0 {
		r.Equal++
		if file > 0 {
			r.Alternative++
		}
		return
	}

	if strings.HasSuffix(got, hangs) {
		r.Hung++
	}

	lines := scenario.Diff(strings.Split(s.expected[0][i], "\n")[1:], strings.Split(got, "\n")[1:])
	r.Different = append(r.Different, fmt.Sprintf("permutation %d: %s (- expected, + got)\n%s",
		i+1, stepsOf(got), strings.Join(lines, "\n")))
}

// String returns a one-line summary.
func (r *Result) String() string {
	line := fmt.Sprintf("%3d equal of %3d", r.Equal, r.All)
	remark := func(n int, what string) {
		if n > 0 {
			line += fmt.Sprintf("; %s: %d", what, n)
		}
	}

	remark(r.Alternative, "by an alternative output")
	remark(r.Hung, "hung")
	remark(r.All-r.played(), "not played after that")
	remark(len(r.Refused), "statements of the setup not supported")

	return line
}

package isolation

import (
	"fmt"
	"slices"
	"strings"

	"seqd/cmd/e2e/harness/scenario"
)

// Result tells how the permutations of a spec went.
type Result struct {
	All, Equal int
	// Alternative is how many of the equal ones are so only by an alternative output. Some of these
	// are meant for servers with another default isolation level.
	Alternative int
	Different   []string // shows how each of the others differs
	Hung        int      // of the different ones
	Refused     []string // statements of the setup that were left out, with their errors
}

func (r *Result) played() int { return r.Equal + len(r.Different) }

// add judges the output of the next permutation.
func (r *Result) add(s *Spec, got string) {
	i := r.played()
	if file := slices.IndexFunc(s.expected, func(outs []string) bool { return i < len(outs) && outs[i] == got }); file >= 0 {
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
	r.Different = append(r.Different, fmt.Sprintf("permutation %d: %s (- expected, + got)\n%s", i+1, stepsOf(got), strings.Join(lines, "\n")))
}

// String says it in one line.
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

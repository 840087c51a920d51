package regress

import (
	"regexp"
	"slices"
	"strings"
)

// Verdict is how the two answers to a statement compare.
type Verdict string

const (
	// Equal answers are the same to the byte.
	Equal Verdict = "equal"
	// Unordered answers have the same rows, in an order that the statement leaves open.
	Unordered Verdict = "in other order"
	// OtherPlan is an EXPLAIN that both servers answer, each with its plan.
	OtherPlan Verdict = "other plan"
	// Moot statements fail on both servers, and would not fail so if nothing had been left out
	// before them. They say nothing of seqd.
	Moot Verdict = "moot"
	// NotServed statements are refused by seqd with 0A000, and played on neither server.
	NotServed Verdict = "unsupported"
	// Different is everything else.
	Different Verdict = "different"
)

// Verdicts are all there are, in the order of a report.
var Verdicts = []Verdict{Equal, Unordered, OtherPlan, Moot, NotServed, Different}

// judge compares the answers to a statement that both servers have played.
func (s *Script) judge(sql string, wanted, got []string) Verdict {
	explained := func(answer []string) bool { return slices.Contains(answer, "EXPLAIN") }
	switch message := failure(wanted); {
	case message != "" && failure(got) != "" && !strings.Contains(s.expected, "ERROR:  "+message):
		return Moot
	case slices.Equal(wanted, got):
		return Equal
	case explained(wanted) && explained(got):
		return OtherPlan
	case message == "" && !ordersRows(sql) && slices.Equal(slices.Sorted(slices.Values(wanted)), slices.Sorted(slices.Values(got))):
		return Unordered
	}
	return Different
}

// errorLine finds the message of an error, as far as nothing in it is escaped.
var errorLine = regexp.MustCompile(`^ERROR: \w{5}: ([^\\]*)`)

// failure returns the message of an answer's error, "" if it has none.
func failure(answer []string) string {
	for _, line := range answer {
		if m := errorLine.FindStringSubmatch(line); m != nil {
			return m[1]
		}
	}
	return ""
}

var (
	parentheses = regexp.MustCompile(`\([^()]*\)`)
	orderBy     = regexp.MustCompile(`(?i)\border\s+by\b`)
)

// ordersRows tells whether a statement has an ORDER BY outside of all parentheses.
func ordersRows(sql string) bool {
	for parentheses.MatchString(sql) {
		sql = parentheses.ReplaceAllString(sql, " ")
	}
	return orderBy.MatchString(sql)
}

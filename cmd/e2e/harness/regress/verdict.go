package regress

import (
	"regexp"
	"slices"
	"strings"
)

// Verdict is the result of comparing the two servers' responses to a statement.
type Verdict string

const (
	// Equal means that the responses are identical.
	Equal Verdict = "equal"
	// Unordered means that the responses have the same rows in a different order, and the statement specifies no order.
	Unordered Verdict = "in other order"
	// OtherPlan means that both servers ran an EXPLAIN, and returned different plans.
	OtherPlan Verdict = "other plan"
	// Moot means that the statement fails on both servers only because an earlier statement was omitted. It says
	// nothing about seqd.
	Moot Verdict = "moot"
	// NotServed means that seqd rejects the statement with 0A000 (feature_not_supported), so neither server runs it.
	NotServed Verdict = "unsupported"
	// Different covers all other cases.
	Different Verdict = "different"
)

// Verdicts lists all verdicts in the order in which a report shows them.
var Verdicts = []Verdict{Equal, Unordered, OtherPlan, Moot, NotServed, Different}

// judge compares the responses to a statement that both servers have run.
func (s *Script) judge(sql string, wanted, got []string) Verdict {
	explained := func(answer []string) bool { return slices.Contains(answer, "EXPLAIN") }
	switch message := failure(wanted); {
	case message != "" && failure(got) != "" && !strings.Contains(s.expected, "ERROR:  "+message):
		return Moot
	case slices.Equal(wanted, got):
		return Equal
	case explained(wanted) && explained(got):
		return OtherPlan
	case message == "" && !ordersRows(sql) &&
		slices.Equal(slices.Sorted(slices.Values(wanted)), slices.Sorted(slices.Values(got))):
		return Unordered
	}

	return Different
}

// errorLine matches an error line, and captures its message up to the first escape sequence.
var errorLine = regexp.MustCompile(`^ERROR: \w{5}: ([^\\]*)`)

// failure returns the error message in a response, or "" if there is none.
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

// ordersRows reports whether a statement has an ORDER BY outside all parentheses.
func ordersRows(sql string) bool {
	for parentheses.MatchString(sql) {
		sql = parentheses.ReplaceAllString(sql, " ")
	}
	return orderBy.MatchString(sql)
}

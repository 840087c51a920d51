package parser

import (
	"errors"
	"runtime"
	"strings"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/testskip"
	"seqd/protocol/sqlstate"
)

// deep lists constructs that make a tree deep. Each has the text that opens a level, the innermost text, and the text
// that closes a level.
var deep = []struct{ name, before, open, inner, close, after string }{
	{"parentheses", "SELECT ", "(", "1", ")", ""},
	{"sum", "SELECT ", "", "1", "+1", ""},
	{"concatenation", "SELECT ", "", "a", "||a", ""},
	{"cast", "SELECT ", "", "1", "::int", ""},
	{"collate", "SELECT ", "", "a", ` COLLATE "C"`, ""},
	{"time zone", "SELECT ", "", "a", ` AT TIME ZONE a`, ""},
	{"is null", "SELECT ", "", "a", " IS NULL", ""},
	{"in", "SELECT ", "", "a", " IN (1)", ""},
	{"any", "SELECT ", "", "a", " = ANY (b)", ""},
	{"minus", "SELECT ", "- ", "a", "", ""},
	{"operator", "SELECT ", "@ ", "a", "", ""},
	{"not", "SELECT ", "NOT ", "a", "", ""},
	{"case", "SELECT ", "CASE WHEN a THEN ", "1", " END", ""},
	{"call", "SELECT ", "f(", "1", ")", ""},
	{"coalesce", "SELECT ", "coalesce(", "1", ")", ""},
	{"array", "SELECT ARRAY", "[", "1", "]", ""},
	{"row", "SELECT ", "row(", "1", ")", ""},
	{"right sum", "SELECT ", "1+(", "1", ")", ""},
	{"alternating", "SELECT ", "a AND (b OR ", "1", ")", ""},
	{"subquery", "SELECT ", "(SELECT ", "1", ")", ""},
	{"query parentheses", "", "(", "SELECT 1", ")", ""},
	{"exists", "SELECT ", "EXISTS (SELECT ", "1", ")", ""},
	{"from", "SELECT ", "* FROM (SELECT ", "1", ") x", ""},
	{"with", "", "WITH x AS (", "SELECT 1", ") SELECT 1", ""},
	{"union", "", "", "SELECT 1", " UNION SELECT 1", ""},
	{"right union", "", "SELECT 1 UNION (", "SELECT 1", ")", ""},
	{"join", "SELECT * FROM ", "", "a", " CROSS JOIN a", ""},
	{"nested join", "SELECT * FROM ", "a JOIN ", "a", " ON true", ""},
	{"join parentheses", "SELECT * FROM ", "(", "a CROSS JOIN b", ")", ""},
	{"subscript", "SELECT a", "[a", "", "]", ""},
	{"type modifier", "SELECT 1::a", "(1::a", "", ")", ""},
	{"sequence type", "CREATE SEQUENCE s AS a", "(1::a", "", ")", ""},
	{"grouping sets", "SELECT 1 GROUP BY ", "GROUPING SETS (", "a", ")", ""},
	{"window", "SELECT ", "f() OVER (ORDER BY ", "a", ")", ""},
	{"values", "", "VALUES ((", "VALUES (1)", "))", ""},
}

// TestDepth checks that a tree of a few hundred levels is accepted, that a tree of 100,000 levels is rejected, and that
// the deepest accepted tree can be walked recursively.
func TestDepth(t *testing.T) {
	short := testskip.Shortened(t, testskip.MoreCases)
	for _, d := range deep {
		t.Run(d.name, func(t *testing.T) {
			sql := func(n int) string {
				return d.before + strings.Repeat(d.open, n) + d.inner + strings.Repeat(d.close, n) + d.after
			}

			r, err := Parse(sql(500))
			if err != nil {
				t.Fatalf("500 levels: %v", err)
			}

			dump(r.Stmts[0].Stmt)
			if isDepthOK(t, sql(MaxDepth+1)) {
				t.Fatal("more than MaxDepth levels are accepted")
			}
			if short {
				return
			}

			_, err = Parse(sql(100_000))
			if sqlstate.CodeOf(err) != sqlstate.StatementTooComplex {
				t.Fatalf("100,000 levels: %v", err)
			}

			low, high := 500, 100_000
			for high-low > 1 {
				if mid := (low + high) / 2; isDepthOK(t, sql(mid)) {
					low = mid
				} else {
					high = mid
				}
			}

			t.Logf("%d levels", low)
			if low > MaxDepth {
				t.Errorf("%d levels are more than MaxDepth", low)
			}
		})
	}
}

func isDepthOK(t *testing.T, sql string) bool {
	t.Helper()
	_, err := Parse(sql)
	if err != nil && sqlstate.CodeOf(err) != sqlstate.StatementTooComplex {
		t.Fatalf("%.60s…: %v", sql, err)
	}
	return err == nil
}

// TestDepthError checks that the error is PostgreSQL's, except for its advice to raise a setting that has no
// effect here.
func TestDepthError(t *testing.T) {
	_, err := Parse("SELECT " + strings.Repeat("(", 100_000))
	e := sqlstate.From(err)
	want := "Expressions can be nested or chained at most 5000 levels deep, whatever max_stack_depth says."
	if e.Code != "54001" || e.Message != "stack depth limit exceeded" || e.Hint != want || e.Position != 0 {
		t.Errorf("%+v", e)
	}
}

// TestDepthAddsUp checks that the depths of nested parts add up, even if each part is within the limit.
func TestDepthAddsUp(t *testing.T) {
	sum := strings.Repeat("+1", 1000)
	sql := "SELECT " + strings.Repeat("(", 10) + "1" + strings.Repeat(sum+")", 10)
	if _, err := Parse(sql); sqlstate.CodeOf(err) != sqlstate.StatementTooComplex {
		t.Errorf("ten sums of 1,000 inside each other: %v", err)
	}

	// The depths of siblings do not add up.
	for _, sql := range []string{
		"SELECT " + strings.Repeat("1+1, ", 20_000) + "1",
		"VALUES " + strings.Repeat("(1+1, -2),", 20_000) + "(1, 1)",
		"SELECT " + strings.Repeat("a = 1 OR ", 50_000) + "true",
		"SELECT " + strings.Repeat("a = 1 AND ", 50_000) + "true",
		strings.Repeat("SELECT (1+1);", 20_000),
		"SELECT CASE" + strings.Repeat(" WHEN a THEN b", 20_000) + " END",
		"SELECT a" + strings.Repeat(".b", MaxDepth/2),
	} {
		if _, err := Parse(sql); err != nil {
			t.Errorf("%.40s…: %v", sql, err)
		}
	}
}

// TestLongInput checks that megabytes of any construct are parsed or rejected with bounded memory. At this size, an
// algorithm that takes quadratic time would exceed the timeout of go test.
func TestLongInput(t *testing.T) {
	testskip.Slow(t, testskip.TakesLong)

	const size = 3 << 20
	repeat := func(before, part, after string) string {
		return before + strings.Repeat(part, size/len(part)) + after
	}
	for name, sql := range map[string]string{
		"targets":           repeat("SELECT 1", ",1", ""),
		"sum":               repeat("SELECT 1", "+1", ""),
		"plus minus":        repeat("SELECT 1", "+-", "1"),
		"plus minus lt":     repeat("SELECT 1<", "+-", "1"),
		"operator":          repeat("SELECT 1 ", "@", "1"),
		"operator comments": repeat("SELECT 1 ", "@/**/", "1"),
		"open comments":     repeat("SELECT 1 ", "/*", ""),
		"comments":          repeat("SELECT 1 ", "/**/", ""),
		"line comments":     repeat("SELECT 1 ", "--\n", ""),
		"string":            repeat("SELECT '", "abc''", "'"),
		"strings":           repeat("SELECT 'a'", "\n'a'", ""),
		"escapes":           repeat("SELECT E'", `\u00e4\ud83d\ude00`, "'"),
		"unicode":           repeat("SELECT U&'", `\00e4`, "'"),
		"unterminated":      repeat("SELECT '", "a", ""),
		"dollars":           repeat("SELECT ", "$a$ ", ""),
		"dollar tags":       repeat("SELECT $a", "$a", ""),
		"identifier":        repeat("SELECT ", "ä", ""),
		"identifiers":       repeat("SELECT ", "ä.", "b"),
		"quoted identifier": repeat(`SELECT "`, `""`, `"`),
		"number":            repeat("SELECT ", "1", ""),
		"semicolons":        repeat("", ";", ""),
		"selects":           strings.Repeat("SELECT;", 10<<20/7), // This is long enough to reach the parser's limit.
		"spaces":            repeat("SELECT 1", " ", "2"),
		"parentheses":       repeat("SELECT ", "(", ""),
		"values":            repeat("VALUES (1)", ",(1)", ""),
		"sequence options":  repeat("CREATE SEQUENCE s", " NO CYCLE", ""),
		"unsupported":       repeat("INSERT INTO t VALUES (1)", ",(1)", ""),
		"long names":        repeat("", "SELECT "+strings.Repeat("x", 100)+";", ""),
		"not utf-8":         repeat("SELECT '", "a", "\xff'"),
	} {
		t.Run(name, func(t *testing.T) {
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			start := time.Now()
			_, err := Parse(sql)
			took := time.Since(start)
			runtime.ReadMemStats(&after)

			if used := after.TotalAlloc - before.TotalAlloc; used > 64*uint64(len(sql)) {
				t.Errorf("allocated %d MB", used>>20)
			}

			var e *sqlstate.Error
			if err != nil && !errors.As(err, &e) {
				t.Errorf("error is a %T", err)
			}

			t.Logf("%v, %d MB: %.80v", took.Round(time.Millisecond), (after.TotalAlloc-before.TotalAlloc)>>20, err)
		})
	}
}

// TestOpenCommentsAreLinear checks that an error message is built only once. As in PostgreSQL, it can contain all the
// remaining input.
func TestOpenCommentsAreLinear(t *testing.T) {
	_, err := Parse(strings.Repeat("/*", 1_000_000))
	if e := sqlstate.From(err); e.Code != sqlstate.SyntaxError || e.Position != 1 ||
		!strings.HasPrefix(e.Message, "unterminated /* comment") {
		t.Errorf("%.100v", err)
	}
}

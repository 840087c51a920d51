package query

import (
	"fmt"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/testskip"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/budget"
)

// repeated joins n copies of a format. In it, %[1]d is the number of the copy, from 1, and %[2]d is the number before.
func repeated(n int, format, separator string) string {
	parts := make([]string, n)
	for i := range parts {
		parts[i] = strings.NewReplacer("%[1]d", fmt.Sprint(i+1), "%[2]d", fmt.Sprint(i)).Replace(format)
	}
	return strings.Join(parts, separator)
}

// nested applies a format n times, starting with inner.
func nested(n int, format, inner string) string {
	for range n {
		inner = fmt.Sprintf(format, inner)
	}
	return inner
}

func chainOfJoins(n int) string {
	return "SELECT FROM pg_am t0 " + repeated(n, "JOIN pg_am t%[1]d ON t%[1]d.oid = t%[2]d.amhandler", " ")
}

// TestPlanningGrowth checks that a statement of four times the size needs about four times the allocations.
func TestPlanningGrowth(t *testing.T) {
	for name, statement := range map[string]func(n int) string{
		"chain of joins": chainOfJoins,
		"star of left joins": func(n int) string {
			return "SELECT FROM pg_am t0 " + repeated(n, "LEFT JOIN pg_am t%[1]d ON t%[1]d.oid = t0.oid", " ")
		},
		"pushed conditions": func(n int) string {
			return "SELECT FROM (SELECT * FROM pg_am) x WHERE " + repeated(n, "oid <> %[1]d", " AND ")
		},
		"union arms": func(n int) string {
			return "SELECT FROM pg_am a JOIN (" + repeated(n, "SELECT oid FROM pg_am", " UNION ALL ") +
				") u USING (oid)"
		},
		"group by items": func(n int) string {
			return "SELECT " + repeated(n, "x + %[1]d", ",") +
				" FROM abs(1) x GROUP BY " + repeated(n, "x + %[1]d", ",")
		},
		"rollup": func(n int) string {
			return "SELECT FROM abs(1) x GROUP BY DISTINCT ROLLUP (" + repeated(n, "x + %[1]d", ",") + ")"
		},
	} {
		f := newFakeSession()
		work := func(n int) int {
			sql := statement(n)
			return allocations(func() { analyze(t, f, sql) })
		}

		work(1)
		if few, many := work(50), work(200); many > 6*few {
			t.Errorf("%s: %d allocations for 50 parts, %d for 200", name, few, many)
		}
	}
}

func TestPlanningCanBeCanceled(t *testing.T) {
	stmt, err := parseSelect(chainOfJoins(1000))
	if err != nil {
		t.Fatal(err)
	}

	f := newFakeSession()
	a := newAnalyzer(f, nil)
	q, err := a.query(stmt, nil)
	if err != nil {
		t.Fatal(err)
	}

	f.stop = true
	if err := a.plan(q); sqlstate.CodeOf(err) != sqlstate.QueryCanceled {
		t.Errorf("got %v, want a cancellation", err)
	}
}

// TestAnalysisIsBounded checks that short statements which expand to huge trees are rejected.
func TestAnalysisIsBounded(t *testing.T) {
	testskip.Slow(t, testskip.TakesLong)

	cube := "CUBE (x, x, x, x, x, x, x, x, x, x, x, x)"
	for _, c := range []struct {
		sql  string
		want sqlstate.Code
	}{
		{"SELECT " + repeated(5000, "*", ",") + " FROM pg_class", sqlstate.OutOfMemory},
		{"SELECT ARRAY[" + repeated(5000, "c", ",") + "] FROM pg_class c", sqlstate.OutOfMemory},
		{"SELECT FROM abs(1) x GROUP BY " + cube + ", " + cube, sqlstate.StatementTooComplex},
		{"SELECT FROM abs(1) x GROUP BY GROUPING SETS (" + repeated(1000, cube, ",") + ")",
			sqlstate.StatementTooComplex},
		{"SELECT FROM abs(1) x GROUP BY " + cube + ", " + repeated(1000, "x + %[1]d", ","), sqlstate.OutOfMemory},
		{"SELECT FROM abs(1) x ORDER BY " + repeated(20000, "x + %[1]d", ","), sqlstate.TooManyColumns},
		{"SELECT FROM " + repeated(maxFromItems+1, "abs(1) x%[1]d", ","), sqlstate.StatementTooComplex},
		{nested(40, "SELECT (information_schema._pg_expandarray(ARRAY(SELECT x FROM (%s) s))).*", "SELECT 1 x"),
			sqlstate.OutOfMemory},
	} {
		f := newFakeSession()
		f.budget = budget.NewNode(8<<20, 8<<20, 1)
		if _, err := f.run(c.sql, 1); sqlstate.CodeOf(err) != c.want {
			t.Errorf("%.70s: got %v, want SQLSTATE %s", c.sql, err, c.want)
		}
	}
}

package regress

import (
	"slices"
	"strings"
	"testing"
)

func TestJudge(t *testing.T) {
	s := &Script{expected: "ERROR:  division by zero\n"}
	const zero, gone = "ERROR: 22012: division by zero", `ERROR: 42P01: relation "v" does not exist`
	for _, c := range []struct {
		sql, wanted, got string
		verdict          Verdict
	}{
		{"TABLE t", "1;2", "1;2", Equal},
		{"TABLE t", "1;2", "2;1", Unordered},
		{"TABLE t", "1;2;2", "2;1;1", Different},
		{"TABLE t ORDER BY (a)", "1;2", "2;1", Different},
		{"SELECT rank() OVER (ORDER BY abs(a)) FROM t", "1;2", "2;1", Unordered},
		{"EXPLAIN TABLE t", "Index Scan;EXPLAIN", "Seq Scan;EXPLAIN", OtherPlan},
		{"EXPLAIN TABLE t", "Index Scan;EXPLAIN", zero, Different},
		{"SELECT 1/0", zero, zero, Equal},
		{"TABLE v", gone, gone, Moot},
		{"TABLE v", gone, "1", Different},
	} {
		if got := s.judge(c.sql, strings.Split(c.wanted, ";"), strings.Split(c.got, ";")); got != c.verdict {
			t.Errorf("%+v: %s", c, got)
		}
	}
}

func TestSetupFor(t *testing.T) {
	common := Split("CREATE TABLE a (n int);\nCREATE TABLE b (n int);\nCREATE TABLE C AS TABLE a;\nINSERT INTO b VALUES (1);")
	indexes := Split("CREATE INDEX b_n ON b (n);\nCREATE INDEX c_n ON c (n);\nCREATE INDEX passing ON c (n);")
	got := setupFor("TABLE c;", common, indexes)
	want := []Statement{common[0], common[2], indexes[1]}
	if !slices.Equal(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

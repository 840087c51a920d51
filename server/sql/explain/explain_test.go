package explain

import (
	"encoding/json"
	"encoding/xml"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	_ "seqd/cmd/e2e/harness/testenv" // Hides the caller's environment.
	"seqd/protocol/sqlstate"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/query"
)

// server/session/testdata/scenarios/explain_formats.txt compares the exact layout of each format with PostgreSQL.

// statement is an explained statement. It takes 2 ms to plan, and 1 ms for each call of Next.
type statement struct {
	node            *query.PlanNode
	rows            int
	err             error // Returned after the last row.
	started, closed bool
}

func (s *statement) Next() ([]pgtypes.Value, error) {
	time.Sleep(time.Millisecond)
	s.rows--
	if s.rows < 0 {
		return nil, s.err
	}
	return []pgtypes.Value{}, nil
}

func (s *statement) Close() { s.closed = true }

func (s *statement) explain(t *testing.T, sql string) (out string, err error) {
	t.Helper()

	parsed, err := parser.Parse(sql)
	if err != nil {
		t.Fatal(err)
	}

	synctest.Test(t, func(*testing.T) {
		var lines []string
		lines, err = Run(parsed.Stmts[0].Stmt.(*parser.ExplainStmt),
			func(bool) (*query.PlanNode, error) {
				time.Sleep(2 * time.Millisecond)
				return s.node, nil
			},
			func() (query.Rows, error) {
				s.started = true
				return s, nil
			})

		out = strings.Join(lines, "\n")
	})

	return out, err
}

func limit() *query.PlanNode {
	scan := &query.PlanNode{
		Type:    "Seq Scan",
		Text:    "Seq Scan on t",
		Details: []query.Detail{{Key: "Filter", Text: `("a&b" < 1)`}},
	}
	return &query.PlanNode{Type: "Limit", Text: "Limit", Children: []*query.PlanNode{scan}}
}

func TestOnlyAnalyzeRunsTheStatement(t *testing.T) {
	const below = "\n  ->  Seq Scan on t\n        Filter: (\"a&b\" < 1)"
	for options, want := range map[string]string{
		"SUMMARY":                          "Limit" + below + "\nPlanning Time: 2.000 ms",
		"ANALYZE, TIMING off, SUMMARY off": "Limit (actual rows=3 loops=1)" + below,
		"ANALYZE": "Limit (actual time=1.000..4.000 rows=3 loops=1)" + below +
			"\nPlanning Time: 2.000 ms\nExecution Time: 4.000 ms",
	} {
		s := &statement{node: limit(), rows: 3}
		if got, err := s.explain(t, "EXPLAIN (COSTS off, "+options+") TABLE t"); got != want || err != nil {
			t.Errorf("%s: got %q, %v, want %q", options, got, err, want)
		}
		if analyze := strings.Contains(options, "ANALYZE"); s.started != analyze || s.closed != analyze {
			t.Errorf("%s: started: %v, closed: %v", options, s.started, s.closed)
		}
	}
}

func TestAnalyzeReportsTheStatementsError(t *testing.T) {
	s := &statement{node: limit(), rows: 1, err: errors.New("division by zero")}
	if _, err := s.explain(t, "EXPLAIN ANALYZE TABLE t"); err != s.err || !s.closed {
		t.Errorf("error: %v, closed: %v", err, s.closed)
	}
}

func TestUtilityStatementDoesNotRun(t *testing.T) {
	s := &statement{}
	got, err := s.explain(t, "EXPLAIN ANALYZE CREATE TABLE u AS EXECUTE p")
	if got != noPlan || err != nil || s.started {
		t.Errorf("got %q, %v, started: %v", got, err, s.started)
	}
}

func TestRejectedStatementDoesNotRun(t *testing.T) {
	for sql, want := range map[string]sqlstate.Code{
		"EXPLAIN (ANALYZE maybe) TABLE t":        sqlstate.SyntaxError,
		"EXPLAIN (ANALYZE, typo) TABLE t":        sqlstate.SyntaxError,
		"EXPLAIN (ANALYZE, FORMAT html) TABLE t": sqlstate.InvalidParameterValue,
		"EXPLAIN (TIMING) TABLE t":               sqlstate.InvalidParameterValue,
		"EXPLAIN (ANALYZE, MEMORY) TABLE t":      sqlstate.FeatureNotSupported,
		"EXPLAIN ANALYZE EXECUTE p":              sqlstate.FeatureNotSupported,
	} {
		s := &statement{node: limit()}
		if _, err := s.explain(t, sql); sqlstate.CodeOf(err) != want || s.started {
			t.Errorf("%s: got %v, want %s; started: %v", sql, err, want, s.started)
		}
	}
}

func TestStructuredFormatsEscapeText(t *testing.T) {
	type node struct {
		Filter string
		Plans  []node `xml:"Plans>Plan"`
	}

	var fromJSON []struct{ Plan node }
	var fromXML struct {
		Plan node `xml:"Query>Plan"`
	}
	for format, decode := range map[string]func([]byte) error{
		"json": func(b []byte) error { return json.Unmarshal(b, &fromJSON) },
		"xml":  func(b []byte) error { return xml.Unmarshal(b, &fromXML) },
	} {
		out, err := (&statement{node: limit()}).explain(t, "EXPLAIN (ANALYZE, FORMAT "+format+") TABLE t")
		if err := errors.Join(err, decode([]byte(out))); err != nil {
			t.Fatalf("%s: %v\n%s", format, err, out)
		}
	}

	for _, root := range []node{fromJSON[0].Plan, fromXML.Plan} {
		if len(root.Plans) != 1 || root.Plans[0].Filter != `("a&b" < 1)` {
			t.Errorf("decoded %+v", root)
		}
	}
}

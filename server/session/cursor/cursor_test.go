package cursor

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	_ "seqd/cmd/e2e/harness/testenv" // Hides the caller's environment.
	"seqd/protocol/sqlstate"
	"seqd/server/sql/budget"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

// series returns the numbers from 1 to last, and then err. Like a query, it reuses its row.
type series struct {
	read, last int64
	err        error
	closed     bool
	row        [1]pgtypes.Value
}

func (s *series) Next() ([]pgtypes.Value, error) {
	if s.closed {
		return nil, errors.New("the query is closed")
	}
	if s.read == s.last {
		return nil, s.err
	}

	s.read++
	s.row[0] = pgtypes.NewInt(s.read)
	return s.row[:], nil
}

func (s *series) Close() { s.closed = true }

// run executes statements such as "FETCH 2; MOVE PRIOR". It returns the rows of each FETCH, the count of each MOVE, and
// the SQLSTATE of each error.
func run(t *testing.T, c *Cursor, script string) string {
	t.Helper()

	parsed, err := parser.ParseMetered(nil, strings.ReplaceAll(script, ";", " c;")+" c", parser.Strings{})
	if err != nil {
		t.Fatal(err)
	}

	var results []any
	for _, raw := range parsed.Stmts {
		f := raw.Stmt.(*parser.FetchStmt)
		switch rows, count, err := c.Fetch(f); {
		case err != nil:
			results = append(results, sqlstate.CodeOf(err))
		case f.Move:
			results = append(results, count)
		default:
			var values []int64
			for _, row := range rows {
				values = append(values, row[0].Int())
			}
			results = append(results, values)
		}
	}

	return strings.TrimSpace(fmt.Sprintln(results...))
}

func TestFetch(t *testing.T) {
	for _, x := range []struct {
		scroll       bool
		script, want string
	}{
		{true, "FETCH 2; FETCH 0; FETCH PRIOR; FETCH PRIOR; FETCH 0; FETCH ALL", "[1 2] [2] [1] [] [] [1 2 3 4 5]"},
		{true, "MOVE ALL; FETCH 0; FETCH BACKWARD 2; FETCH -1; MOVE BACKWARD ALL", "5 [] [5 4] [3] 2"},
		{true, "MOVE ALL; MOVE BACKWARD ALL; FETCH NEXT; MOVE 0", "5 5 [1] 1"},
		{true, "FETCH LAST; FETCH ABSOLUTE 4; FETCH FIRST; FETCH ABSOLUTE -2; FETCH ABSOLUTE 9; FETCH ABSOLUTE 5",
			"[5] [4] [1] [4] [] [5]"},
		{true, "FETCH RELATIVE 3; FETCH RELATIVE -2; FETCH RELATIVE 0; FETCH ABSOLUTE 0; FETCH NEXT",
			"[3] [1] [1] [] [1]"},
		{false, "FETCH FIRST; MOVE 1; FETCH ABSOLUTE 4; FETCH ALL; FETCH NEXT", "[1] 1 [4] [5] []"},
		{false, "FETCH NEXT; FETCH PRIOR", "[1] 55000"},
		{false, "FETCH 2; FETCH FIRST", "[1 2] 55000"},
	} {
		if got := run(t, New("c", &series{last: 5}, x.scroll, nil), x.script); got != x.want {
			t.Errorf("%s: got %s, want %s", x.script, got, x.want)
		}
	}
}

func TestAfter(t *testing.T) {
	source := &series{read: 2, last: 5}
	if got := run(t, After("c", source, 2, nil), "FETCH ABSOLUTE 4"); got != "[4]" || source.read != 4 {
		t.Errorf("got %s after reading %d rows, want row 4", got, source.read)
	}
	if got := run(t, After("c", nil, 5, nil), "FETCH ALL"); got != "[]" {
		t.Errorf("got %s from a finished query", got)
	}
}

func TestPersist(t *testing.T) {
	for scroll, want := range map[bool]string{true: "[3 4] [3]", false: "[3 4] 55000"} {
		source := &series{last: 5}
		c := New("c", source, scroll, nil)
		run(t, c, "MOVE 2")

		if err := c.Persist(); err != nil || !source.closed {
			t.Fatalf("the query was not read to its end: %v", err)
		}
		if got := run(t, c, "FETCH 2; FETCH PRIOR"); got != want {
			t.Errorf("scroll=%v: got %s, want %s", scroll, got, want)
		}
	}
}

func TestFailedQuery(t *testing.T) {
	for name, move := range map[string]func(*Cursor){
		"Fetch": func(c *Cursor) { run(t, c, "FETCH NEXT") },
		"Next":  func(c *Cursor) { _, _ = c.Next() },
	} {
		c := New("c", &series{last: 1, err: errors.New("division by zero")}, true, nil)
		move(c)
		if c.Check() != nil {
			t.Errorf("%s: the cursor failed at the first row", name)
		}

		move(c)
		if sqlstate.CodeOf(c.Check()) != sqlstate.ObjectNotInPrerequisiteState {
			t.Errorf("%s: got %v after an error", name, c.Check())
		}
	}
}

func TestScrollingEndsWithoutMemory(t *testing.T) {
	memory := budget.NewNode(1<<20, 1<<30, 2).OpenSession(nil, 0)
	defer memory.Close()
	c := New("c", &series{last: 100_000}, true, memory)
	if got := run(t, c, "MOVE 99998; FETCH ALL; FETCH PRIOR"); got != "99998 [99999 100000] 55000" || c.Scrollable() {
		t.Errorf("got %s", got)
	}
}

package stmtlog

import (
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unicode/utf8"

	_ "seqd/cmd/e2e/harness/testenv" // Hides the caller's environment.
	"seqd/server/sql/budget"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

// recorder is a Host without resource limits.
type recorder struct{ lines []slog.Attr }

func (r *recorder) Log(message string, attrs []any) {
	r.lines = append(r.lines, slog.Group(message, attrs...))
}

func (r *recorder) Style() *pgtypes.Style        { return pgtypes.Default }
func (r *recorder) TimeSlice() *budget.TimeSlice { return nil }

func (r *recorder) OpenAccount() *budget.Account {
	a := new(budget.Account)
	a.Reset(nil)
	return a
}

func TestRules(t *testing.T) {
	const text = "statement=DELETE FROM t WHERE id IN ($1, $2) parameters=[$1=7 $2=NULL]"
	s := Statement{
		Text:  "DELETE FROM t WHERE id IN ($1, $2)",
		Kind:  Mod,
		Args:  []pgtypes.Value{pgtypes.NewInt(7), pgtypes.Null()},
		Types: []pgtypes.OID{pgtypes.Int8, pgtypes.Int8},
	}
	for _, x := range []struct {
		rules Rules
		want  []string
	}{
		{Rules{DDL, -1, false}, nil},
		{Rules{Mod, -1, false}, []string{"statement=[" + text + "]"}},
		{Rules{None, -1, true}, []string{"statement done=[duration=1s]"}},
		{Rules{None, 2 * time.Second, false}, nil},
		{Rules{None, time.Second, false}, []string{"statement done=[duration=1s " + text + "]"}},
		{Rules{All, time.Second, false}, []string{"statement=[" + text + "]", "statement done=[duration=1s]"}},
	} {
		synctest.Test(t, func(t *testing.T) {
			var r recorder
			done := x.rules.Begin(&r, s)
			time.Sleep(time.Second)
			done()
			if !x.rules.Enabled() ||
				!slices.EqualFunc(r.lines, x.want, func(a slog.Attr, s string) bool { return a.String() == s }) {
				t.Errorf("%+v: got %q, want %q", x.rules, r.lines, x.want)
			}
		})
	}
}

func TestKindOf(t *testing.T) {
	for sql, want := range map[string]Kind{
		"SELECT 1": All, "SELECT 1 INTO t": DDL, "COPY t TO STDOUT": All, "COPY t FROM STDIN": Mod,
		"PREPARE p AS DELETE FROM t": Mod, "BEGIN": All, "CREATE SEQUENCE s": DDL,
	} {
		parsed, err := parser.ParseMetered(nil, sql, parser.Strings{})
		if err != nil {
			t.Fatal(err)
		}
		if got := KindOf(parsed.Stmts[0].Stmt); got != want {
			t.Errorf("%s: got %d, want %d", sql, got, want)
		}
	}
}

func TestPasswordIsHidden(t *testing.T) {
	var r recorder
	Rules{kinds: All}.Begin(&r, Statement{Text: "ALTER ROLE a PASSWORD 'secret'", Kind: DDL})
	if got := r.lines[0].String(); strings.Contains(got, "secret") || !strings.Contains(got, "ALTER ROLE a") {
		t.Errorf("got %s", got)
	}
}

func TestLinesEndBetweenCharacters(t *testing.T) {
	var r recorder
	sql := "SELECT '" + strings.Repeat("€", maxLine) + "'"
	got := ""
	Rules{kinds: All}.Begin(&r, Statement{Text: sql, Kind: All})

	for _, line := range r.lines {
		part := line.Value.Group()[0].Value.String()
		got += part
		if len(part) > maxLine || !utf8.ValidString(part) {
			t.Errorf("a line has %d bytes, or splits a character", len(part))
		}
	}

	if got != sql {
		t.Errorf("got %d bytes, want %d", len(got), len(sql))
	}
}

func TestPasswordInParameter(t *testing.T) {
	for text, value := range map[string]string{
		"SELECT format('ALTER ROLE a PASSWORD %L', $1)": "Hunter2",
		"SELECT run($1)": "ALTER ROLE a PASSWORD 'Hunter2'",
	} {
		var r recorder
		Rules{All, -1, false}.Begin(&r, Statement{
			Text:  text,
			Kind:  All,
			Args:  []pgtypes.Value{pgtypes.NewText(value)},
			Types: []pgtypes.OID{pgtypes.Text},
		})
		if line := r.lines[0].String(); !strings.Contains(line, "$1=***") {
			t.Errorf("the log has %s", line)
		}
	}
}

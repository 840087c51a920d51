package advance

import (
	"fmt"
	"strings"
	"testing"
	"unicode/utf8"

	"seqd/cmd/seqd/tools/pgsql"
)

const head = "seqd: host=127.0.0.1 dbname=ids\ndatabases:\n  a: host=127.0.0.1 dbname=a\n  b: host=127.0.0.1 dbname=b\n"

const validFile = head + `sequences:
  Orders:
    keys: none
    queries:
      a, b: &ids SELECT id FROM orders; # all of them
  other.s."Odd":
    keys: gapless
    queries: none
    queries-without-key:
      a:
        - SELECT id FROM t WHERE k <> '--'
        - *ids
        - |
          SELECT id FROM t -- new
          UNION TABLE old
rows:
  app.counters.last: {key: [tenant, '"Year"'], queries: {b: SELECT 1}}
`

func TestParse(t *testing.T) {
	f, err := Parse([]byte(validFile))
	if err != nil {
		t.Fatal(err)
	}

	orders := f.sequences[0]
	odd := f.sequences[1]
	row := f.rows[0]
	if orders.objectName != (objectName{"ids", "public", "orders"}) || len(orders.ordinary) != 2 ||
		orders.ordinary[1] != (query{database: "b", sql: "SELECT id FROM orders\n", line: 9}) {
		t.Errorf("got %+v", orders)
	}
	if odd.objectName != (objectName{"other", "s", "Odd"}) || odd.withKey != nil || len(odd.ordinary) != 3 {
		t.Errorf("got %+v", odd)
	}
	if row.objectName != (objectName{"ids", "app", "counters"}) || row.column != "last" ||
		strings.Join(row.key, " ") != "tenant Year" {
		t.Errorf("got %+v", row)
	}
}

// TestParseAccepts has the forms that programs write, and comments that hide nothing.
func TestParseAccepts(t *testing.T) {
	const json = `{"seqd": "dbname=ids", "databases": {"a": "dbname=a"}, "sequences": {"s": {"keys": "none", "queries": {"a": "%s"}}}}`
	const entry = head + "sequences:\n  s:\n    keys: none\n    queries:\n      a: "

	for text, want := range map[string]pgsql.Text{
		fmt.Sprintf(json, `SELECT 4\/2`):                         "SELECT 4/2",
		fmt.Sprintf(json, `SELECT '\ud842\udfb7'`):               "SELECT '\U00020BB7'",
		fmt.Sprintf(json, `SELECT 1 -- \"all\"\nFROM t`):         "SELECT 1 -- \"all\"\nFROM t",
		entry + "SELECT 1 -- it's all":                           "SELECT 1 -- it's all",
		entry + `"SELECT 1 -- all\nFROM t"`:                      "SELECT 1 -- all\nFROM t",
		entry + "|\r\n        SELECT 1 -- all\r\n        FROM t": "SELECT 1 -- all\nFROM t",

		head + "sequences:\n  r: &r {keys: none, queries: {a: SELECT 1}}\n  s: {<<: *r}": "SELECT 1",
	} {
		f, err := Parse([]byte(text))
		if err != nil {
			t.Errorf("%q: %v", text, err)
		} else if got := f.sequences[len(f.sequences)-1].ordinary[0].sql; got != want+"\n" {
			t.Errorf("%q: got the query %q", text, got)
		}
	}
}

var invalidFiles = map[string]string{
	"":                             "the file is empty",
	"sequences:":                   "does not name the server",
	"seqd: hots=x password=secret": "line 1: invalid connection string",
	head:                           "has no entry",
	head + "sequence:":             `line 5: unknown field "sequence"`,
	head + "  c:":                  "line 5: expected a connection string",
	head + "---\nrows: {}":         "second YAML document",
	head + "sequences: [s]":        "line 5: expected indented lines",
	head + "sequences:\n\ts":       "line 6 begins with a tab",

	"seqd: mysql://u:secret@db/ids":                "line 1: invalid connection string: the URL is for MySQL",
	head + "  m: mysql://u:secret/x@db/shop":       "line 5: invalid MySQL URL",
	head + "  m: u:secret@tcp(db:3306)/shop":       "line 5: invalid MySQL URL",
	head + "  m: jdbc:mysql://db/?password=secret": "line 5: invalid MySQL URL",

	head + "sequences: {s: {keys: none, queries: {a: {query: SELECT 1, table: t}}}}":                        `"table" is only for MySQL`,
	head + "sequences: {s: {keys: none, queries: {a: {query: SELECT 1, tables: t}}}}":                       `unknown field "tables"`,
	head + "sequences: {s: {keys: none, queries: {a: {table: t}}}}":                                         "expected a query",
	head + "  m: mysql://u@db\nsequences: {s: {keys: none, queries: {m: {query: SELECT 1, table: a.b.c}}}}": "expected TABLE",
	head + "  m: mysql://u@db\nsequences: {s: {keys: none, queries: {m: {query: SELECT 1, table: []}}}}":    "expected TABLE",
	head + "  m: mysql://u@db\nsequences: {s: {keys: none, queries: {m: {query: SELECT 1, table: a-b}}}}":   "`order-items`",
	head + "  m: mysql://u@db\nsequences: {s: {keys: none, queries: {m: {query: SELECT 1, column: id}}}}":   "needs one name",
	head + "  m: mysql://u@db\nsequences: {s: {keys: none, queries: {m: {query: SELECT 1, table: }}}}":      "expected TABLE",

	head + "sequences: {s: {queries: none}}":                                   `s needs "keys: none"`,
	head + "sequences: {s: {keys: yes, queries: none}}":                        `s needs "keys: none"`,
	head + "sequences: {s: {keys: counters, queries: none}}":                   `s needs "queries-without-key: none"`,
	head + "sequences: {s: {keys: none}}":                                      "s has no queries",
	head + "sequences: {s: {keys: none, queries: {a: []}}}":                    "expected a query",
	head + "sequences: {s: {keys: none, queries: {a: }}}":                      "expected a query",
	head + "sequences: {s: {keys: none, queries: {c: SELECT 1}}}":              `"c" is not listed`,
	head + "sequences: {s: {keys: none, queries: {a: SELECT 1, a: SELECT 2}}}": "go in a list",
	head + "sequences: {a.b.c.d: {keys: none, queries: none}}":                 "expected a name",
	head + "sequences: {s: &e {keys: none, queries: none}, public.S: *e}":      "s is listed twice",
	head + "rows: {c: {key: k, queries: none}}":                                "TABLE.COLUMN",
	head + "rows: {c.n: {queries: none}}":                                      "the columns that identify a row",
	head + "rows: {c.n: {key: n, queries: none}}":                              "another column",

	head + "sequences:\n  s:\n    keys: none\n    queries:\n      a: SELECT id FROM t -- new\n        UNION TABLE old": `line 9: expected a query. If it contains`,
	head + "sequences:\n  s:\n    keys: none\n    queries:\n      a: SELECT id FROM t WHERE ok OR j #>> '{a}' = 'x'":   `line 9: expected a query. If it contains`,
}

func TestParseRejects(t *testing.T) {
	for text, want := range invalidFiles {
		_, err := Parse([]byte(text))
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}

// FuzzParse checks that no input causes a panic, or an error that is unsafe for a terminal.
func FuzzParse(f *testing.F) {
	f.Add(validFile)
	for text := range invalidFiles {
		f.Add(text)
	}

	f.Fuzz(func(t *testing.T, text string) {
		if _, err := Parse([]byte(text)); err != nil && pgsql.Printable(err.Error()) != err.Error() {
			t.Errorf("%q: the error %q is not printable", text, err)
		}
	})
}

// FuzzDraft checks that a completed draft names the sequence for which it was printed.
func FuzzDraft(f *testing.F) {
	for _, name := range []string{
		"orders", "Orders", "null", "a: b #c", `it's "x".y`, "a\nb\x1b", "ü", "1", "select", " ",
	} {
		f.Add("ids", "public", name)
		f.Add(name, name, name)
	}

	f.Fuzz(func(t *testing.T, database, schema, name string) {
		for _, part := range []string{database, schema, name} {
			if part == "" || len(part) > 63 || !utf8.ValidString(part) || strings.Contains(part, "\x00") {
				return
			}
		}

		d := &definition{objectName: objectName{database, schema, name}, target: &target{}}
		entry := draftEntry(&File{database: "ids"}, d, false)
		if _, err := Parse([]byte(head + "sequences:\n" + entry)); err == nil {
			t.Errorf("an entry without queries is accepted:\n%s", entry)
		}

		file, err := Parse([]byte(head + "sequences:\n" + entry + "      a: SELECT 1"))
		if err != nil || file.sequences[0].objectName != d.objectName {
			t.Errorf("got %+v, %v for:\n%s", file, err, entry)
		}
	})
}

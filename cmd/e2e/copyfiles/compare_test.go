package copyfiles

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/testskip"
	"seqd/cmd/e2e/harness/wireclient"
)

func TestMain(m *testing.M) { seqdserver.Main(m) }

const schema = `
CREATE TYPE mood AS ENUM ('a', 'é');
CREATE DOMAIN positive AS int NOT NULL DEFAULT 7 CHECK (VALUE > 0);
CREATE SEQUENCE counter;
CREATE TABLE t (n int DEFAULT nextval('counter'), a text, b text DEFAULT 'none', "é ""c" text, i int CHECK (i <> 13),
	v varchar(3), m mood, d positive, s int DEFAULT nextval('counter'));
CREATE TABLE empty ()`

// TestPostgres15 compares the formats and options of PostgreSQL 15.
func TestPostgres15(t *testing.T) {
	t.Parallel()
	compare(t, pgserver.ForTest(t, pgserver.Options{}), 500, false)
}

// TestPostgres18 compares the options that PostgreSQL 16 to 18 added.
func TestPostgres18(t *testing.T) {
	t.Parallel()
	compare(t, pgserver.ForTest(t, pgserver.Options{Bin: pgserver.Require18(t)}), 150, true)
}

func compare(t *testing.T, pg *pgserver.Server, files int, newer bool) {
	server := seqdserver.ForTest(t, seqdserver.Options{})
	postgres := connect(t, pg.Addr())
	seqd := connect(t, server.Addr())
	files = testskip.Scaled(t, files)

	var differences []string
	loaded := 0
	for seed := range testskip.Seeds(t, files) {
		if seed%500 == 499 { // PostgreSQL would otherwise scan more and more rows that were rolled back.
			exchange(t, postgres, &pgproto3.Query{String: "TRUNCATE t, empty"})
		}

		f := generate(seed, newer)
		want := exchange(t, postgres, f.messages()...)
		got := exchange(t, seqd, f.messages()...)
		if !strings.Contains(strings.Join(want, "\n"), "25P02") {
			loaded++
		}
		if newer {
			want = withoutStaleContext(want)
			got = withoutStaleContext(got)
		}
		if !slices.Equal(want, got) {
			differences = append(differences, fmt.Sprintf("seed %d, client encoding %s\n%q\n%.600q\n%q\n%s",
				seed, f.client, f.copyFrom, slices.Concat(f.parts...), f.copyTo, firstDifference(want, got)))
		}
	}

	t.Logf("%d files, %d accepted by PostgreSQL, %d differences", files, loaded, len(differences))
	if loaded < files/5 {
		t.Errorf("PostgreSQL accepted only %d of %d files", loaded, files)
	}
	if len(differences) > 0 {
		pgserver.ReportRecording(t, pg.Build, strings.Join(differences[:min(len(differences), 20)], "\n\n"))
	}
}

var formatErrorContext = regexp.MustCompile(`^(ERROR 22P04 .* context "COPY t, line \d+).*`)

// withoutStaleContext removes everything after the line number from the CONTEXT of format errors. After ON_ERROR
// has skipped a row, PostgreSQL 18 wrongly names the column of that row there.
func withoutStaleContext(answer []string) []string {
	for i := range answer {
		answer[i] = formatErrorContext.ReplaceAllString(answer[i], "$1")
	}
	return answer
}

func firstDifference(want, got []string) string {
	i := 0
	for i < min(len(want), len(got))-1 && want[i] == got[i] {
		i++
	}
	return fmt.Sprintf("PostgreSQL: %.600s\nseqd:       %.600s", want[i], got[i])
}

func connect(t *testing.T, addr string) *wireclient.Conn {
	c, _, err := wireclient.Connect(addr, map[string]string{
		"user": "postgres", "database": "postgres", "client_encoding": "UTF8",
	})
	must.OK(t, err)
	t.Cleanup(c.Terminate)

	if answer := exchange(t, c, &pgproto3.Query{String: schema}); len(answer) != strings.Count(schema, "CREATE")+1 {
		t.Fatal(answer)
	}

	return c
}

// messages returns the messages that load the file, read the result, and undo the changes.
func (f *file) messages() []pgproto3.FrontendMessage {
	list := []pgproto3.FrontendMessage{
		&pgproto3.Query{
			String: "BEGIN; SELECT setval('counter', 1, false); SET LOCAL client_encoding = '" + f.client + "'",
		},
		&pgproto3.Query{String: f.copyFrom},
	}
	for _, part := range f.parts {
		list = append(list, &pgproto3.CopyData{Data: part})
	}

	return append(list, &pgproto3.CopyDone{},
		&pgproto3.Query{String: "COPY (SELECT * FROM t ORDER BY n) TO STDOUT (ENCODING 'UTF8')"},
		&pgproto3.Query{String: f.copyTo},
		&pgproto3.Query{String: "ROLLBACK; SELECT nextval('counter')"})
}

// exchange sends messages and returns a description of each message of the response.
func exchange(t *testing.T, c *wireclient.Conn, messages ...pgproto3.FrontendMessage) (answer []string) {
	must.OK(t, c.Send(messages...))
	pending := 0
	for _, m := range messages {
		if _, ok := m.(*pgproto3.Query); ok {
			pending++
		}
	}

	for pending > 0 {
		m, err := c.Receive(wireclient.Timeout)
		if err != nil {
			t.Fatalf("%v after %q", err, answer)
		}

		switch m := m.(type) {
		case *pgproto3.ParameterStatus, *pgproto3.RowDescription:
		case *pgproto3.ReadyForQuery:
			answer = append(answer, "ready")
			pending--
		case *pgproto3.ErrorResponse:
			answer = append(answer, describe(m))
		case *pgproto3.NoticeResponse:
			answer = append(answer, describe((*pgproto3.ErrorResponse)(m)))
		default:
			encoded, _ := m.Encode(nil)
			answer = append(answer, fmt.Sprintf("%c %q", encoded[0], encoded[5:]))
		}
	}

	return answer
}

func describe(e *pgproto3.ErrorResponse) string {
	return fmt.Sprintf("%s %s %q detail %q hint %q context %q position %d",
		e.Severity, e.Code, e.Message, e.Detail, e.Hint, e.Where, e.Position)
}

package copyio

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"

	_ "seqd/cmd/e2e/harness/testenv" // Hides the caller's environment.
	"seqd/protocol/charset"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/budget"
	"seqd/server/sql/copyformat"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/query"
)

// script is a client that sends a fixed list of messages, and a statement without limits.
type script struct {
	in                  []pgproto3.FrontendMessage
	out                 []string
	rows                [][]pgtypes.Value
	interrupted, broken error
}

func (s *script) Receive() (m pgproto3.FrontendMessage, err error) {
	if len(s.in) == 0 {
		return nil, cmp.Or(s.broken, io.EOF)
	}
	m = s.in[0]
	s.in = s.in[1:]
	return m, nil
}

func (s *script) Send(m pgproto3.BackendMessage) {
	if data, ok := m.(*pgproto3.CopyData); ok {
		s.out = append(s.out, string(data.Data))
	} else {
		s.out = append(s.out, fmt.Sprintf("%T", m))
	}
}

func (s *script) Next() (row []pgtypes.Value, err error) {
	if len(s.rows) > 0 {
		row = s.rows[0]
		s.rows = s.rows[1:]
	}
	return row, nil
}

func (s *script) SendError(e *sqlstate.Error) error {
	s.out = append(s.out, e.Where)
	return nil
}

func (s *script) Message() []byte                { return []byte{'Q'} }
func (s *script) InputWaiting() bool             { return len(s.in) > 0 }
func (s *script) Err() error                     { return s.broken }
func (s *script) Flush() error                   { return nil }
func (s *script) Interrupted() error             { return s.interrupted }
func (s *script) OwnSignal() error               { return nil }
func (s *script) TimeSlice() *budget.TimeSlice   { return nil }
func (s *script) Budget() *budget.SessionAccount { return nil }
func (s *script) Style() *pgtypes.Style          { return &pgtypes.Style{} }
func (s *script) Encoding() *charset.Encoding    { return nil }
func (s *script) Close()                         {}

// oneColumn returns the options for one column in the text format.
func oneColumn(t *testing.T, from bool) *copyformat.Options {
	o, err := copyformat.ParseOptions(&parser.CopyStmt{From: from}, nil)
	if err == nil {
		err = o.SetColumns([]string{"a"}, []string{"a"}, "t")
	}
	if err != nil {
		t.Fatal(err)
	}

	return o
}

func data(text string) *pgproto3.CopyData { return &pgproto3.CopyData{Data: []byte(text)} }

func TestReader(t *testing.T) {
	type messages = []pgproto3.FrontendMessage
	done := &pgproto3.CopyDone{}
	for name, c := range map[string]struct {
		script
		rows int
		code sqlstate.Code
	}{
		"Flush and Sync are ignored": {script{in: messages{data("1\n2"), &pgproto3.Flush{},
			&pgproto3.Sync{}, data("\n3\n"), done}}, 3, ""},
		"CopyFail": {script{in: messages{data("1\n"), &pgproto3.CopyFail{}}},
			1, sqlstate.QueryCanceled},
		"another message": {script{in: messages{data("1\n"), &pgproto3.Query{}}},
			1, sqlstate.ProtocolViolation},
		"disconnection": {script{in: messages{data("1\n")}}, 1, sqlstate.ConnectionFailure},
		"a long message that stalls": {script{broken: sqlstate.Fatalf(sqlstate.ProgramLimitExceeded, "too long")},
			0, sqlstate.ProgramLimitExceeded},
		"termination": {script{interrupted: sqlstate.Fatalf(sqlstate.AdminShutdown, "terminated")},
			0, sqlstate.AdminShutdown},
	} {
		r := Client{&c.script, &c.script}.NewReader(oneColumn(t, true), "t")
		rows := -1
		more := true
		err := r.Start()
		for ; more && err == nil; rows++ {
			more, err = r.Next()
		}

		r.Close()
		if rows != c.rows || (err == nil) != (c.code == "") || (err != nil && sqlstate.CodeOf(err) != c.code) {
			t.Errorf("%s: %d rows, %v", name, rows, err)
		}
	}
}

// If the connection is about to close, the client must get FATAL, even if it has also canceled the statement.
func TestCancelDoesNotHideBrokenConnection(t *testing.T) {
	canceled := sqlstate.New(sqlstate.QueryCanceled, "canceled")
	stalled := sqlstate.Fatalf(sqlstate.ProgramLimitExceeded, "too long")

	for want, s := range map[string]*script{
		"ERROR 57014": {interrupted: canceled, in: []pgproto3.FrontendMessage{data("1\n")}},
		"FATAL 54000": {interrupted: canceled, broken: stalled},
		"FATAL 08006": {interrupted: canceled},
	} {
		e := sqlstate.From(Client{s, s}.Discard())
		if got := fmt.Sprint(e.Severity, " ", e.Code); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

// The message after CopyDone is the next statement of the dump, which may be a setval.
func TestDiscardRestStopsAtCopyDone(t *testing.T) {
	for read := range 4 {
		s := &script{in: []pgproto3.FrontendMessage{data("1\n"), data("2\n"), &pgproto3.CopyDone{}, &pgproto3.Query{}}}
		r := Client{s, s}.NewReader(oneColumn(t, true), "t")
		for range read {
			if _, err := r.Next(); err != nil {
				t.Fatal(err)
			}
		}

		if err := r.DiscardRest(); err != nil || len(s.in) != 1 {
			t.Errorf("after %d calls of Next: %v, and %d messages remain", read, err, len(s.in))
		}
	}
}

func TestSendRows(t *testing.T) {
	rows := [][]pgtypes.Value{{pgtypes.NewText("a\tb")}, {pgtypes.Null()}}
	columns := []query.Column{{Name: "a", Type: pgtypes.Text}}
	s := &script{rows: rows}
	n, err := Client{s, s}.SendRows(oneColumn(t, false), columns, s)
	want := []string{"*pgproto3.CopyOutResponse", "a\\tb\n", "\\N\n", "*pgproto3.CopyDone"}
	if n != 2 || err != nil || !slices.Equal(s.out, want) {
		t.Errorf("%d rows, %v, sent %q", n, err, s.out)
	}

	s = &script{rows: rows, broken: io.ErrClosedPipe}
	_, err = (Client{s, s}).SendRows(oneColumn(t, false), columns, s)
	if sqlstate.CodeOf(err) != sqlstate.ConnectionFailure || len(s.rows) != 1 {
		t.Errorf("after the client has disconnected: %v, and %d rows remain", err, len(s.rows))
	}
}

func TestCorruptCopyEndMarker(t *testing.T) {
	for _, c := range []struct {
		messages []string
		hidden   bool
	}{
		{[]string{"1\ta\n2\tb\n"}, false},
		{[]string{"1\n\\.\n"}, false},
		{[]string{"1\r\n\\.\r\n"}, false},
		{[]string{"1\n\\\\.x\n2 \\. \n"}, false},
		{[]string{"1\n\\. \nSELECT 1;\n"}, true},
		{[]string{"1\n", "\\", ".", " \n"}, true},
		{[]string{"1\n\\.\n", "\\.\t"}, true},
	} {
		var r skippedRows
		hidden := false
		for _, m := range c.messages {
			hidden = r.hasCorruptEndMarker([]byte(m)) || hidden
		}
		if hidden != c.hidden {
			t.Errorf("%q: %v", c.messages, hidden)
		}
	}
}

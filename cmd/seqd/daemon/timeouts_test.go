package daemon

import (
	"errors"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
)

// code returns the SQLSTATE of an error, "" if it has none.
func code(err error) string {
	var e *pgconn.PgError
	if errors.As(err, &e) {
		return e.Code
	}
	return ""
}

// TestIdleTimeouts checks that the idle timeouts close an idle session, but not one in the middle of a pipeline.
func TestIdleTimeouts(t *testing.T) {
	t.Parallel()
	s := startSQL(t)
	for begin, want := range map[string]string{
		"SET idle_session_timeout = 100":                            "57P05",
		"SET idle_in_transaction_session_timeout = 100; BEGIN":      "25P03",
		"SET idle_in_transaction_session_timeout = 100; SELECT 1/1": "",
	} {
		silent, busy := s.connect("postgres"), s.connect("postgres")
		for _, c := range []*pgconn.PgConn{silent, busy} {
			if err := execute(c, begin); err != nil {
				t.Fatal(err)
			}
		}
		busy.Frontend().SendParse(&pgproto3.Parse{Query: "SELECT 1"})
		busy.Frontend().Send(&pgproto3.Flush{})
		if err := busy.Frontend().Flush(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(300 * time.Millisecond)
		if err := execute(silent, "SELECT 1"); code(err) != want {
			t.Errorf("%s: got %v, want %q", begin, err, want)
		}
		busy.Frontend().Send(&pgproto3.Sync{})
		if err := busy.Frontend().Flush(); err != nil {
			t.Fatal(err)
		}
		for ready := false; !ready; {
			msg, err := busy.ReceiveMessage(t.Context())
			if err != nil {
				t.Fatalf("%s: in a pipeline: %v", begin, err)
			}
			_, ready = msg.(*pgproto3.ReadyForQuery)
		}
	}
}

// TestStatementTimeout checks that each statement in a Query message gets the full timeout, using the setting's
// value when that statement starts.
func TestStatementTimeout(t *testing.T) {
	t.Parallel()
	s := startSQL(t)
	for _, x := range []struct{ set, sql, want string }{
		{"SET statement_timeout = 100", "SET statement_timeout = 0; SELECT pg_sleep(0.2)", ""},
		{"SET statement_timeout = 300", "SELECT pg_sleep(0.2); SELECT pg_sleep(0.2)", ""},
		{"SET statement_timeout = 0", "SET statement_timeout = 50; SELECT pg_sleep(5)", "57014"},
		{"SET statement_timeout = 50", "SELECT pg_sleep(5)", "57014"},
	} {
		c := s.connect("postgres")
		if err := execute(c, x.set); err != nil {
			t.Fatal(err)
		}
		if err := execute(c, x.sql); code(err) != x.want {
			t.Errorf("%s; then %s: got %v, want %q", x.set, x.sql, err, x.want)
		}
	}
}

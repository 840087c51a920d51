package session

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"
)

// pausable returns a session and a function that sends it messages. The function returns the responses.
func pausable(t *testing.T) (*Session, func(...pgproto3.FrontendMessage) []string) {
	c := &script{waits: true}
	s := open(t, newMemory(), c)
	t.Cleanup(s.close)

	return s, func(in ...pgproto3.FrontendMessage) []string {
		t.Helper()
		c.in = in
		c.answers = nil
		if _, err := runSession(t, s); err != nil {
			t.Fatal(err)
		}
		return c.answers
	}
}

// TestStatementTimeout checks that each statement in a Query message gets the full timeout, using the setting's
// value when that statement starts.
func TestStatementTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const timedOut = "ERROR 57014 canceling statement due to statement timeout"
		for _, c := range []struct {
			set, sql, want string
			takes          time.Duration
		}{
			{"SET statement_timeout = 100", "SET statement_timeout = 0; SELECT pg_sleep(0.2)",
				"CommandComplete SELECT 1", 200 * time.Millisecond},
			{"SET statement_timeout = 300", "SELECT pg_sleep(0.2); SELECT pg_sleep(0.2)",
				"CommandComplete SELECT 1", 400 * time.Millisecond},
			{"SET statement_timeout = 0", "SET statement_timeout = 50; SELECT pg_sleep(5)",
				timedOut, 50 * time.Millisecond},
			{"SET statement_timeout = 50", "SELECT pg_sleep(5)", timedOut, 50 * time.Millisecond},
		} {
			began := time.Now()
			got := play(t, newMemory(), simple(c.set), simple(c.sql))
			if took := time.Since(began); got[len(got)-2] != c.want || took != c.takes {
				t.Errorf("%s; then %s: got %q after %v, want %q after %v", c.set, c.sql, got, took, c.want, c.takes)
			}
		}
	})
}

// TestPipelineStopsIdleTimer checks that the first message of a pipeline stops an idle timer that is running.
func TestPipelineStopsIdleTimer(t *testing.T) {
	for begin, ready := range map[string]string{
		"SET idle_session_timeout = 100":                       "ReadyForQuery I",
		"SET idle_in_transaction_session_timeout = 100; BEGIN": "ReadyForQuery T",
	} {
		synctest.Test(t, func(t *testing.T) {
			_, send := pausable(t)
			send(simple(begin))
			time.Sleep(99 * time.Millisecond)
			expect(t, send(&pgproto3.Parse{Query: "SELECT 1"}, &pgproto3.Flush{}), "ParseComplete")
			time.Sleep(time.Second)
			expect(t, send()) // Run the session without input, as a timer would.
			expect(t, send(&pgproto3.Sync{}), ready)
		})
	}
}

// TestStatementTimeoutBetweenMessages checks which messages leave statement_timeout running, and that any later
// message then reports the timeout.
func TestStatementTimeoutBetweenMessages(t *testing.T) {
	type messages = []pgproto3.FrontendMessage
	parse := &pgproto3.Parse{Query: "SELECT generate_series(1, 2)"}
	bind := &pgproto3.Bind{}
	sync := &pgproto3.Sync{}
	closePortal := &pgproto3.Close{ObjectType: 'P'}
	s, send := pausable(t)
	send(simple("SET statement_timeout = '1h'"))

	for name, c := range map[string]struct {
		first   messages
		running bool
	}{
		"Parse":             {messages{parse}, true},
		"suspended Execute": {messages{parse, bind, &pgproto3.Execute{MaxRows: 1}}, true},
		"complete Execute":  {messages{parse, bind, &pgproto3.Execute{}}, false},
		"Sync":              {messages{parse, sync}, false},
		"Close":             {messages{closePortal}, false},
		"error":             {messages{parse, &pgproto3.Execute{}}, false},
	} {
		for _, next := range (messages{sync, &pgproto3.Flush{}, closePortal, parse}) {
			send(c.first...)
			if !s.deadline.IsZero() {
				s.deadline = s.deadline.Add(-2 * time.Hour)
			}

			got := send(next, sync)
			timedOut := slices.ContainsFunc(got, func(line string) bool {
				return strings.Contains(line, "statement timeout")
			})
			if timedOut != c.running {
				t.Errorf("%s, then %T: %v", name, next, got)
			}
		}
	}
}

// TestStatementTimeoutSkipsToSync checks that a timeout between two messages discards the rest of the pipeline.
func TestStatementTimeoutSkipsToSync(t *testing.T) {
	parse := &pgproto3.Parse{Query: "SELECT 1"}
	sync := &pgproto3.Sync{}
	s, send := pausable(t)
	send(simple("SET statement_timeout = '1h'"))

	for _, next := range []pgproto3.FrontendMessage{
		&pgproto3.Describe{ObjectType: 'S'},
		&pgproto3.Bind{},
		&pgproto3.Flush{},
	} {
		send(parse)
		s.deadline = s.deadline.Add(-2 * time.Hour)
		got := send(next, parse, &pgproto3.Bind{}, &pgproto3.Execute{}, sync)
		if len(got) != 2 || !strings.Contains(got[0], "statement timeout") {
			t.Errorf("%T: got %v, want only the timeout and ReadyForQuery", next, got)
		}
	}
}

// TestTransactionTimer checks when the transaction_timeout timer starts and stops.
func TestTransactionTimer(t *testing.T) {
	s, send := pausable(t)
	for _, step := range []struct{ sql, want string }{
		{"SET transaction_timeout = '1h'", "none"},
		{"BEGIN", "new"},
		{"SET transaction_timeout = '2h'", "same"},
		{"SET LOCAL transaction_timeout = 0", "none"},
		{"COMMIT AND CHAIN", "new"},
		{"COMMIT AND CHAIN", "new"},
		{"SAVEPOINT p; SELECT 1 / 0", "same"},
		{"ROLLBACK TO p; RELEASE p", "same"},
		{"SELECT 1 / 0", "none"},
		{"ROLLBACK", "none"},
	} {
		before := s.tx.timer
		send(simple(step.sql))
		got := "new"
		switch s.tx.timer {
		case nil:
			got = "none"
		case before:
			got = "same"
		}

		if got != step.want {
			t.Errorf("%s: the timer is %q, want %q", step.sql, got, step.want)
		}
		if got != "same" && before != nil && before.Stop() {
			t.Errorf("%s: the previous timer was still running", step.sql)
		}
		if s.fastPathAllowed() && got != "none" {
			t.Errorf("%s: the fast path is allowed, but it does not start the timer", step.sql)
		}
	}
}

package session

import (
	"slices"
	"strings"
	"testing"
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
		c.in, c.answers = in, nil
		if _, err := runSession(t, s); err != nil {
			t.Fatal(err)
		}
		return c.answers
	}
}

// TestStatementTimeoutBetweenMessages checks which messages leave statement_timeout running, and that any later
// message then reports the timeout.
func TestStatementTimeoutBetweenMessages(t *testing.T) {
	type messages = []pgproto3.FrontendMessage
	parse, bind, sync := &pgproto3.Parse{Query: "SELECT generate_series(1, 2)"}, &pgproto3.Bind{}, &pgproto3.Sync{}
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
			timedOut := slices.ContainsFunc(got, func(line string) bool { return strings.Contains(line, "statement timeout") })
			if timedOut != c.running {
				t.Errorf("%s, then %T: %v", name, next, got)
			}
		}
	}
}

// TestStatementTimeoutSkipsToSync checks that a timeout between two messages discards the rest of the pipeline.
func TestStatementTimeoutSkipsToSync(t *testing.T) {
	parse, sync := &pgproto3.Parse{Query: "SELECT 1"}, &pgproto3.Sync{}
	s, send := pausable(t)
	send(simple("SET statement_timeout = '1h'"))
	for _, next := range []pgproto3.FrontendMessage{&pgproto3.Describe{ObjectType: 'S'}, &pgproto3.Bind{}, &pgproto3.Flush{}} {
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

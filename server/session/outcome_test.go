package session

import (
	"context"
	"io"
	"slices"
	"strings"
	"testing"

	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
	"seqd/server/session/values"
)

// interrupted is a backend that interrupts the session while a commit or setval is in progress.
type interrupted struct {
	*memory
	interrupt func() // Called during each change; nil while the test sets up.
	unknown   bool   // The change is made, but the backend reports an unknown outcome.
}

func (b *interrupted) finish(err error) error {
	if b.interrupt == nil {
		return err
	}

	b.interrupt()
	if b.unknown {
		return sqlstate.UnknownOutcome(context.Canceled)
	}

	return err
}

func (b *interrupted) Commit(ctx context.Context, owner uint64, c *engine.Commit) (engine.Result, error) {
	r, err := b.memory.Commit(ctx, owner, c)
	return r, b.finish(err)
}

func (b *interrupted) Sequence(id engine.SequenceID) values.Handle {
	return interruptedSequence{b.memory.Sequence(id), b}
}

type interruptedSequence struct {
	values.Handle
	b *interrupted
}

func (s interruptedSequence) SetVal(
	ctx context.Context, owner uint64, state sequence.State, seen uint64,
) (uint64, error) {
	epoch, err := s.Handle.SetVal(ctx, owner, state, seen)
	return epoch, s.b.finish(err)
}

// An interrupt during a commit must never be reported as an error that means "nothing happened".
func TestInterruptDuringCommit(t *testing.T) {
	shutdown := sqlstate.Fatalf(sqlstate.AdminShutdown, "terminating connection due to administrator command")
	for _, sql := range []string{
		"begin; insert into t values (1); commit",
		"create sequence made",
		"select setval('s', 1000)",
		"insert into t select generate_series(1, 1000) returning *",
	} {
		for _, c := range []struct {
			name      string
			interrupt func(*Session)
			unknown   bool
			want      string // The first error, if any.
		}{
			{"cancel, committed", (*Session).Cancel, false, ""},
			{"cancel, unknown", (*Session).Cancel, true, "ERROR 40003"},
			{"shutdown, unknown", func(s *Session) { s.Terminate(shutdown) }, true, "FATAL 40003"},
		} {
			m := newMemory()
			conn := &script{}
			play(t, m, simple("create table t (x int); create sequence s"))
			b := &interrupted{memory: m, unknown: c.unknown}
			s := open(t, b, conn)
			conn.in = append(conn.in, simple(sql))
			b.interrupt = func() { c.interrupt(s) }
			_, _ = runSession(t, s) // The answers show how the session ended.

			got := ""
			if i := slices.IndexFunc(conn.answers, isError); i >= 0 {
				got = conn.answers[i][:len("ERROR 40003")]
			}
			if got != c.want {
				t.Errorf("%s (%s): got error %q, want %q", sql, c.name, got, c.want)
			}
		}
	}
}

func isError(answer string) bool {
	return strings.HasPrefix(answer, "ERROR ") || strings.HasPrefix(answer, "FATAL ")
}

func TestStatusOfATransactionWithUnknownOutcome(t *testing.T) {
	conn := &script{}
	s := open(t, &interrupted{memory: newMemory(), interrupt: func() {}, unknown: true}, conn)
	id := s.finishedTransactions().Max // The next ID.
	conn.in = append(conn.in, simple("create sequence s"))

	if _, err := runSession(t, s); err != io.EOF {
		t.Fatal(err)
	}
	if status, err := s.directory.Sessions.TransactionStatus(id); status != "" || err != nil {
		t.Errorf("pg_xact_status is %q, %v; want NULL", status, err)
	}
}

// lockLoser is a backend on which every session has lost its locks.
type lockLoser struct{ *memory }

func (lockLoser) Commit(context.Context, uint64, *engine.Commit) (engine.Result, error) {
	return engine.Result{}, sqlstate.New(sqlstate.SerializationFailure, "the locks of the transaction were lost")
}

func TestErrorAfterALostLockCanBeRetried(t *testing.T) {
	for sql, want := range map[string]string{
		"begin; lock table t; alter table u rename to t": "ERROR 40001",
		"begin; lock table t; insert into t values (1)":  "ERROR 40001",
		"begin; lock table t; update t set x = x / 0":    "ERROR 22012",
		"insert into t values (1)":                       "ERROR 23505",
	} {
		m := newMemory()
		conn := &script{}
		play(t, m, simple("create table t (x int primary key); insert into t values (1); create table u ()"))
		s := open(t, lockLoser{m}, conn)
		conn.in = append(conn.in, simple(sql))
		_, _ = runSession(t, s) // The answers show the error.
		if i := slices.IndexFunc(conn.answers, isError); i < 0 || !strings.HasPrefix(conn.answers[i], want) {
			t.Errorf("%s: got %q, want %s", sql, conn.answers, want)
		}
	}
}

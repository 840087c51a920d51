package session_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"seqd/engine"
	"seqd/server/session"
	"seqd/server/session/values"
)

// rival is a backend on which another session allocates 50 values between a statement's read and its setval.
type rival struct {
	session.Backend
	armed atomic.Bool  // The next Swap is overtaken.
	turns atomic.Int32 // Number of turns that have begun.
	held  atomic.Bool  // The latest turn has not ended.

	overtakesRead atomic.Bool // Another session allocates values before each read that begins a turn.
	heldAtCommit  atomic.Bool // The value of held at the latest commit.
}

func (b *rival) Commit(ctx context.Context, owner uint64, c *engine.Commit) (engine.Result, error) {
	b.heldAtCommit.Store(b.held.Load())
	return b.Backend.Commit(ctx, owner, c)
}

func (b *rival) Sequence(id engine.SequenceID) values.Handle {
	if h := b.Backend.Sequence(id); h != nil {
		return rivalSequence{h, b}
	}
	return nil
}

type rivalSequence struct {
	values.Handle
	b *rival
}

func (s rivalSequence) Swap(ctx context.Context, owner uint64, q engine.Swap) (engine.SwapResult, error) {
	s.b.held.Store(false)
	if s.b.armed.Swap(false) {
		if _, _, err := s.NextRange(ctx, 0, 50, false); err != nil {
			return engine.SwapResult{}, err
		}
	}
	return s.Handle.Swap(ctx, owner, q)
}

func (s rivalSequence) Turn(ctx context.Context, owner uint64, do engine.TurnAction) (engine.TurnResult, error) {
	if do == engine.TurnRead && s.b.overtakesRead.Load() {
		if _, _, err := s.NextRange(ctx, 0, 50, false); err != nil {
			return engine.TurnResult{}, err
		}
	}
	if do != engine.TurnContinue && !s.b.held.Swap(true) {
		s.b.turns.Add(1)
	}

	r, err := s.Handle.Turn(ctx, owner, do)
	if s.b.held.Load() {
		r.Turn = 1
	}
	return r, err
}

func (s rivalSequence) EndTurn(uint64, uint64) { s.b.held.Store(false) }

// startRival returns a session on a rival. The sequence s has returned 1, and the table t has the row 10.
func startRival(t *testing.T) (*client, *rival) {
	b := new(rival)
	s := startWrapped(t, func(inner session.Backend) session.Backend {
		b.Backend = inner
		return b
	})

	c := connect(t, s.Addr())
	c.exec(`CREATE TABLE t (id int); INSERT INTO t VALUES (10); CREATE TABLE empty (id int);
		CREATE SEQUENCE s OWNED BY t.id; CREATE SEQUENCE other;
		CREATE FUNCTION my_next() RETURNS bigint LANGUAGE sql AS 'SELECT nextval(''s'')';
		CREATE FUNCTION my_set(v bigint) RETURNS bigint LANGUAGE plpgsql AS 'BEGIN RETURN setval(''s'', v); END';
		CREATE FUNCTION deep_set(v bigint) RETURNS bigint RETURN my_set(v);
		CREATE FUNCTION sum_of(seq text, n int) RETURNS bigint LANGUAGE plpgsql
			AS 'BEGIN RETURN setval(seq, nextval(seq) + n); END';
		CREATE FUNCTION wrap() RETURNS bigint LANGUAGE plpgsql
			AS 'DECLARE v bigint := nextval(''s''); BEGIN IF v > 999 THEN PERFORM my_set(100); END IF; RETURN v; END';
		CREATE FUNCTION size() RETURNS int STABLE RETURN 10;
		CREATE FUNCTION extend() RETURNS trigger LANGUAGE plpgsql
			AS 'BEGIN PERFORM setval(''s'', NEW.id + 10); RETURN NEW; END';
		CREATE TABLE blocks (id bigint DEFAULT nextval('s'));
		CREATE TRIGGER extend BEFORE INSERT ON blocks FOR EACH ROW EXECUTE FUNCTION extend();
		CREATE TABLE checked (id bigint DEFAULT nextval('s') CHECK (my_set(id + 10) > 0));
		CREATE TABLE sums (id bigint DEFAULT setval('s', nextval('s') + 10));
		CREATE VIEW v AS SELECT setval('s', nextval('s') + 10)`)
	c.exec("SELECT nextval('s')")

	return c, b
}

// TestEveryReadIsCompared checks each way in which a statement can read a position before its setval.
func TestEveryReadIsCompared(t *testing.T) {
	// The error, the number of warnings, the position and the number of turns.
	const (
		repeated     = " 0 63 0"
		failed       = "40001 0 52 1"
		failedOnRead = "40001 0 51 1"
		warned       = " 1 52 1"
	)
	do := func(body string) string { return "DO $$DECLARE v bigint; BEGIN " + body + "; END$$" }

	for sql, want := range map[string]string{
		"SELECT setval('s', nextval('s') + 10)":                        repeated,
		"SELECT * FROM setval('s', nextval('s') + size())":             repeated,
		"SELECT setval('s', greatest(nextval('s') + 10, 5))":           repeated,
		"SELECT setval('s', nextval('s') + sum(id)) FROM t":            repeated,
		"SELECT setval('s', nextval('s') + 10 + count(*)) FROM empty":  repeated,
		"SELECT sum_of(pg_get_serial_sequence('t', 'id'), 10)":         repeated,
		"INSERT INTO sums DEFAULT VALUES":                              repeated,
		"TABLE v":                                                      repeated,
		"PREPARE p (bigint) AS SELECT $1; EXECUTE p (sum_of('s', 10))": repeated,

		"SELECT setval('s', (SELECT nextval('s')) + 10)":                                         failed,
		"SELECT setval('s', v + 10) FROM nextval('s') v":                                         failed,
		"SELECT setval('s', my_next() + 10)":                                                     failed,
		"SELECT setval('s', max(nextval('s')) + 10)":                                             failed,
		"INSERT INTO checked DEFAULT VALUES":                                                     "40001 0 52 0",
		"SELECT deep_set(nextval('s') + 10)":                                                     failed,
		"SELECT nextval('s'), setval('s', 12)":                                                   failed,
		"INSERT INTO blocks DEFAULT VALUES":                                                      failed,
		do("v := nextval('s'); PERFORM setval('s', v + 10)"):                                     failed,
		do("SELECT nextval('s') INTO v; PERFORM my_set(v + 10)"):                                 failed,
		do("v := my_next(); EXECUTE format('SELECT setval(%L, %s)', 's', v + 10)"):               failed,
		do("SELECT nextval('s') INTO v FROM generate_series(1, 1); PERFORM my_set(v + 10)"):      failed,
		do("SELECT nextval('s')::int INTO v FROM generate_series(1, 1); PERFORM my_set(v + 10)"): failed,

		do("v := nextval('s'); BEGIN ALTER SEQUENCE s CACHE 1; RAISE 'undo'; EXCEPTION WHEN others THEN END; " +
			"PERFORM setval('s', v + 10)"): failed,

		"SELECT setval('s', last_value + 10) FROM s":                                     failedOnRead,
		"SELECT setval('s', pg_sequence_last_value('s') + 10)":                           failedOnRead,
		"SELECT setval('s', last_value + 10) FROM pg_sequences WHERE sequencename = 's'": failedOnRead,
		"SELECT setval('s', seqd.advance('s', 1) + 10)":                                  "40001 0 51 0",
		"SELECT setval('s', (seqd.nextval_range('s', 1)).last + 10)":                     "40001 0 52 0",
		"SELECT setval('s', last_value + 10) FROM seqd.stat_sequences()":                 "40001 0 51 0",

		"SELECT setval('s', (SELECT greatest(max(id), nextval('s')) FROM t))":        warned,
		do("v := nextval('s'); v := v + (SELECT max(id) FROM t); PERFORM my_set(v)"): warned,

		"SELECT setval('s', greatest((SELECT last_value FROM s), 1))": " 0 51 1",
		"SELECT setval('s', nextval('s') - 1)":                        " 0 52 0",

		// These statements compare nothing.
		"SELECT nextval('s'); SELECT setval('s', 12)":                          " 0 12 0",
		"SELECT setval('s', currval('s') + 10)":                                " 0 11 0",
		"SELECT nextval('s'), setval('s', 1, false)":                           " 0 1 0",
		"SELECT nextval('s'), setval('other', 5)":                              " 0 2 0",
		do("v := nextval('s'); IF v > 99 THEN PERFORM setval('s', 1); END IF"): " 0 2 0",
		do("v := nextval('s'); IF v > 99 THEN PERFORM my_set(v); END IF"):      " 0 2 1",
	} {
		c, b := startRival(t)
		b.armed.Store(true)
		r := c.ask(query(sql))
		if b.held.Load() {
			t.Errorf("%s: the turn has outlasted the statement", sql)
		}

		warnings := strings.Count(strings.Join(r.other, " "), "has moved since")
		got := fmt.Sprintf("%s %d %s %d", r.code, warnings, c.exec("SELECT last_value FROM s")[0], b.turns.Load())
		if got != want {
			t.Errorf("%s: got %q (%s), want %q", sql, got, r.message, want)
		}
	}
}

// A raise in the trigger of one row does not depend on the nextval in that of an earlier row.
func TestTriggerOfLaterRowReadsAgain(t *testing.T) {
	c, b := startRival(t)
	c.exec(`CREATE FUNCTION import() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN
			IF NEW.id IS NULL THEN NEW.id := nextval('s');
			ELSIF NEW.id > (SELECT last_value FROM s) THEN PERFORM setval('s', NEW.id); END IF;
			RETURN NEW; END$$;
		CREATE TRIGGER import BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION import()`)

	b.overtakesRead.Store(true)
	if r := c.ask(query("INSERT INTO t VALUES (NULL), (5000)")); !slices.Equal(r.other, []string{"INSERT 0 2"}) {
		t.Errorf("got %+v, want no warning", r)
	}
}

// A constraint is not part of its statement's plan.
func TestBlockInConstraint(t *testing.T) {
	c, b := startRival(t)
	c.exec("DROP SCHEMA public CASCADE; CREATE SCHEMA public; CREATE SEQUENCE s")
	c.exec("CREATE TABLE t (id int CHECK (setval('s', nextval('s') + 9) > 0))")

	b.armed.Store(true)
	if got := c.exec("INSERT INTO t VALUES (1); SELECT last_value FROM s"); !slices.Equal(got, []string{"61"}) {
		t.Errorf("got %q, want the end of a block after the other session's values", got)
	}
}

// A turn must not last while its statement sleeps or commits.
func TestTurnEndsBeforeWaits(t *testing.T) {
	c, b := startRival(t)
	c.start(query("DO 'BEGIN PERFORM nextval(''s''); PERFORM pg_sleep(60); PERFORM my_set(5); END'"))
	eventually(t, "the turn has ended", func() bool { return b.turns.Load() == 1 && !b.held.Load() })

	// A function's turn ends when it returns, unless its caller needs one too.
	for sql, want := range map[string]int32{"SELECT wrap(), wrap()": 2, "SELECT my_set(wrap() + wrap())": 1} {
		c, b = startRival(t)
		c.exec(sql)
		if b.turns.Load() != want {
			t.Errorf("%s: got %d turns, want %d", sql, b.turns.Load(), want)
		}
	}

	c, b = startRival(t)
	c.exec("INSERT INTO t SELECT CASE WHEN nextval('s') > 99 THEN my_set(5) END")
	if b.turns.Load() != 1 || b.heldAtCommit.Load() {
		t.Errorf("got %d turns, and heldAtCommit=%t", b.turns.Load(), b.heldAtCommit.Load())
	}
}

// Every function that sets a position rejects a value from an incomplete table, also inside a function.
func TestEveryChangeIsGuarded(t *testing.T) {
	addr := startServer(t).Addr()
	loader := connect(t, addr)
	loader.exec("CREATE TABLE t (id serial); INSERT INTO t VALUES (1), (2)")
	loader.exec("CREATE SEQUENCE mixed WITH (values = shuffled)")
	loader.exec(enterDumpMode)
	loader.onlyFails(query("INSERT INTO public.t VALUES ('\xff')"), "22021")

	c := connect(t, addr)
	statements := []string{"DO $$BEGIN EXECUTE 'ALTER SEQUENCE t_id_seq RESTART ' || (SELECT max(id) FROM t); END$$"}
	for _, call := range []string{
		"setval('t_id_seq', #)",
		"setval('t_id_seq', #, false)",
		"setval('t_id_seq', nextval('t_id_seq') + #)",
		"seqd.advance('t_id_seq', #)",
		"seqd.advance_shuffled('mixed', ARRAY[#]::bigint[])",
	} {
		statements = append(statements,
			"SELECT "+strings.Replace(call, "#", "max(id)", 1)+" FROM t",
			"DO $$DECLARE v bigint := (SELECT max(id) FROM t); BEGIN PERFORM "+strings.Replace(call, "#", "v", 1)+"; END$$")
	}

	for _, sql := range statements {
		if r := c.ask(query(sql)); !strings.Contains(r.message, "from a table that is missing rows") {
			t.Errorf("%s: got %s %q", sql, r.code, r.message)
		}
	}
}

func TestRangeAsDefault(t *testing.T) {
	c := connect(t, startServer(t).Addr())
	c.exec("CREATE SEQUENCE s; CREATE TABLE t (id bigint DEFAULT (seqd.nextval_range('s', 5)).first)")

	got := c.exec("INSERT INTO t VALUES (DEFAULT), (DEFAULT) RETURNING id")
	if want := []string{"1", "6"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// A term that reads seqd's statistics sees the nextval before it, like one that reads the sequence.
func TestSetvalTermReadsStatistics(t *testing.T) {
	c := connect(t, startServer(t).Addr())
	c.exec(`CREATE SEQUENCE s; CREATE FUNCTION pad() RETURNS bigint STABLE LANGUAGE sql
		AS 'SELECT 100 - last_value % 100 FROM seqd.stat_sequences()'`)
	c.exec("SELECT nextval('s')")

	if got := c.exec("SELECT setval('s', nextval('s') + pad())"); !slices.Equal(got, []string{"100"}) {
		t.Errorf("got %q, want 100", got)
	}
}

package e2e

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testskip"
)

// setvalRoutines has the tables and functions that the tests of setval share. The table t has a row, because seqd
// rejects a setval that is computed from a table that never had one.
const setvalRoutines = `
	CREATE TABLE t (id bigint, s text, n bigint);
	INSERT INTO t VALUES (30);
	CREATE TABLE blocks (LIKE t);

	CREATE FUNCTION next_of(s regclass) RETURNS bigint LANGUAGE sql AS 'SELECT nextval(s)';
	CREATE FUNCTION set_to(s regclass, v bigint, called bool DEFAULT true) RETURNS bigint LANGUAGE sql
		AS 'SELECT setval(s, v, called)';
	CREATE FUNCTION take(s regclass, n bigint) RETURNS bigint LANGUAGE plpgsql
		AS 'DECLARE v bigint := nextval(s); BEGIN RETURN setval(s, v + n); END';
	CREATE FUNCTION take_sum(s regclass, n bigint) RETURNS bigint LANGUAGE plpgsql
		AS 'BEGIN RETURN setval(s, nextval(s) + n - 1); END';

	CREATE FUNCTION take_for_row() RETURNS trigger LANGUAGE plpgsql
		AS 'BEGIN NEW.id := setval(NEW.s, coalesce(NEW.id, nextval(NEW.s)) + NEW.n); RETURN NEW; END';
	CREATE TRIGGER take BEFORE INSERT ON blocks FOR EACH ROW EXECUTE FUNCTION take_for_row();

	CREATE FUNCTION current_of(s regclass) RETURNS bigint LANGUAGE plpgsql AS $$
	BEGIN
		RETURN CASE WHEN s IS NULL THEN lastval() ELSE currval(s) END;
	EXCEPTION WHEN object_not_in_prerequisite_state THEN
		RETURN NULL;
	END $$`

// setvalProbe follows each statement of a script. It shows the state of the session and of both sequences. It
// omits log_cnt, which can differ after a series of values through a follower.
const setvalProbe = `SELECT current_of('a'), current_of('b'), current_of(NULL),
	a.last_value, a.is_called, b.last_value, b.is_called FROM a, b`

// TestSetvalMatchesPostgres runs random scripts that compute setval from the same sequence. No two statements run at
// once, so every result, error and warning must be PostgreSQL's. To repeat one script, run:
//
//	SEQD_SEED=17 SEQD_SCALE=0 go test ./cmd/e2e -run TestSetvalMatchesPostgres
func TestSetvalMatchesPostgres(t *testing.T) {
	pgserver.Require(t)
	testskip.Sequential(t)
	t.Parallel()

	postgres := pgserver.ForTest(t, pgserver.Options{}).DSN("postgres")
	standalone := seqdserver.ForTest(t, seqdserver.Options{DataDir: t.TempDir()}).DSN()
	c := startVoters(t)
	for _, dsn := range []string{postgres, standalone, c.DSN(0)} {
		sqltest.Run(t, dsn, setvalRoutines)
	}

	for seed := range testskip.Seeds(t, testskip.Rounds(t, 6, 150)) {
		script := newSetvalScript(seed)
		want := script.run(t, postgres, postgres)
		for i, outcome := range want {
			if strings.Contains(outcome, "ERROR 42") { // Both servers would agree on a mistake of the generator.
				t.Fatalf("seed %d: %s: %s", seed, script[i].sql, outcome)
			}
		}

		if err := script.compare(script.run(t, standalone, standalone), want); err != nil {
			t.Fatalf("seed %d, on a standalone server: %v", seed, err)
		}

		err := withoutElection(t, c, func(leader, follower int) error {
			return script.compare(script.run(t, c.DSN(follower), c.DSN(leader)), want)
		})
		if err != nil {
			t.Fatalf("seed %d, through a follower: %v", seed, err)
		}
	}
}

// withoutElection returns the result of a check that expects exact values. An election skips values, and a busy machine
// can cause one, so a check that has failed during an election does not count.
func withoutElection(t *testing.T, c *seqdserver.Cluster, check func(leader, follower int) error) (err error) {
	t.Helper()

	term := func() int {
		n, err := c.Term(0)
		must.OK(t, err)
		return n
	}

	for range seqdserver.Attempts() {
		before := term()
		leader, leaderErr := c.Leader()
		must.OK(t, leaderErr)

		err = check(leader, (leader+1)%len(c.Nodes))
		if err == nil || term() == before {
			break
		}
	}

	return err
}

// setvalScript is a list of statements on the sequences a and b.
type setvalScript []setvalStep

type setvalStep struct {
	session  int // 0 or 1.
	sql      string
	extended bool // The statement is sent with the extended protocol.
}

// run runs the script in new sessions, and returns the outcome of each step.
func (script setvalScript) run(t *testing.T, dsns ...string) (outcomes []string) {
	var notices []string
	var conns []*sqltest.Conn
	for _, dsn := range dsns {
		conn := sqltest.Connect(t, dsn, sqltest.OnNotice(func(n *pgconn.Notice) {
			notices = append(notices, n.Severity+": "+n.Message)
		}))
		defer seqdserver.Disconnect(conn.PgConn())
		conns = append(conns, conn)
	}

	for _, step := range script {
		notices = nil
		rows, err := step.send(conns[step.session])
		outcome := fmt.Sprintf("%q", rows)
		if e, ok := errors.AsType[*pgconn.PgError](err); ok {
			outcome = "ERROR " + e.Code + " " + e.Message
		} else {
			must.OK(t, err)
		}

		outcomes = append(outcomes, strings.Join(append(notices, outcome), "; "))
	}

	return outcomes
}

func (step setvalStep) send(conn *sqltest.Conn) (sqltest.Rows, error) {
	if !step.extended {
		return conn.TryRows(step.sql)
	}

	result := conn.PgConn().ExecParams(conn.T.Context(), step.sql, nil, nil, nil, nil).Read()
	return sqltest.RowsOf(result), result.Err
}

// compare returns an error with the script up to the first outcome that differs from PostgreSQL's.
func (script setvalScript) compare(got, want []string) error {
	var transcript strings.Builder
	for i, step := range script {
		if step.sql != setvalProbe {
			fmt.Fprintf(&transcript, "%c> %s\n", 'A'+step.session, step.sql)
		}
		fmt.Fprintf(&transcript, "   %s\n", want[i])

		if got[i] != want[i] {
			return fmt.Errorf("PostgreSQL returns:\n%sInstead of the last line, seqd returns:\n   %s",
				&transcript, got[i])
		}
	}

	return nil
}

// setvalGenerator writes random SQL.
type setvalGenerator struct {
	*rand.Rand
	// alone means that the script has one session. With two, no sequence has a CACHE, because seqd's setval discards
	// the cached values of other sessions, and no transaction stays open, because its locks could block the script.
	alone      bool
	increments map[string]int // The initial INCREMENT of each sequence.
	inBlock    bool           // A transaction block is open.
}

func newSetvalScript(seed uint64) setvalScript {
	g := &setvalGenerator{Rand: rand.New(rand.NewPCG(seed, 0)), alone: seed%3 != 0, increments: map[string]int{}}
	script := setvalScript{
		{sql: "SET client_min_messages = warning; DROP SEQUENCE IF EXISTS a, b; RESET client_min_messages"},
		{sql: g.create("a")},
		{sql: g.create("b")},
	}

	for range 30 {
		step := setvalStep{sql: g.statement()}
		step.extended = g.oneIn(3) && !strings.HasPrefix(step.sql, "BEGIN;")
		if !g.alone {
			step.session = g.IntN(2)
		}

		script = append(script, step)
		if !g.inBlock && strings.HasPrefix(step.sql, "BEGIN;") { // An error skips the end of the transaction.
			script = append(script, setvalStep{session: step.session, sql: "ROLLBACK"})
		}
		script = append(script, setvalStep{session: step.session, sql: setvalProbe})
	}

	return script
}

func (g *setvalGenerator) oneIn(n int) bool { return g.IntN(n) == 0 }

func (g *setvalGenerator) pick[T any](from ...T) T { return from[g.IntN(len(from))] }

// several joins between 1 and n results of f.
func (g *setvalGenerator) several(n int, separator string, f func() string) string {
	parts := make([]string, 1+g.IntN(n))
	for i := range parts {
		parts[i] = f()
	}
	return strings.Join(parts, separator)
}

func (g *setvalGenerator) create(s string) string {
	g.increments[s] = g.pick(1, 1, 1, 2, 50, -1, -3, -50)
	sql := fmt.Sprintf("CREATE SEQUENCE %s INCREMENT %d %s", s, g.increments[s], g.cache())

	if g.oneIn(2) {
		limit := g.pick(6, 40, 300) * max(g.increments[s], -g.increments[s])
		sql += fmt.Sprintf(" MINVALUE %d MAXVALUE %d %s", -limit, limit, g.pick("CYCLE", "NO CYCLE"))
	}
	return sql
}

func (g *setvalGenerator) cache() string {
	if !g.alone {
		return "CACHE 1"
	}
	return g.pick("CACHE 1", "CACHE 1", "CACHE 3", "CACHE 20")
}

// sequence prefers one sequence, so that most calls of a statement affect each other.
func (g *setvalGenerator) sequence() string { return g.pick("a", "a", "a", "a", "b") }

// constant returns a position that is usually within the bounds of a sequence.
func (g *setvalGenerator) constant(s string) string {
	return strconv.Itoa(g.pick(1, 2, 5, 30, 200)*g.increments[s] + g.pick(0, 0, 0, 1))
}

// distance returns a term to add to a position: a block, a peek, a move back, a jump, or a part of an increment.
func (g *setvalGenerator) distance(s string) string {
	steps := g.pick(0, 0, -1, -1, -2, -5, 1, 1, 2, 3, 9, 19, 99, 2000, 1<<20+1)
	return fmt.Sprintf("(%d)", steps*g.increments[s]+g.pick(0, 0, 0, 0, 0, 1, -1))
}

// read returns an expression that usually depends on the position of a sequence.
func (g *setvalGenerator) read(s string) string {
	return strings.ReplaceAll(g.pick(
		"nextval('#')", "nextval('#')", "nextval('#')", "nextval('#')", "nextval('#')",
		"(SELECT last_value FROM #)", "(SELECT last_value FROM #)",
		"(SELECT last_value FROM pg_sequences WHERE sequencename = '#')",
		"(SELECT nextval('#'))",
		"(SELECT min(nextval('#')) FROM generate_series(1, 4))",
		"next_of('#')",
		"currval('#')",
		g.pick("lastval()", "(SELECT max(id) FROM t)", "nextval('b')"),
	), "#", s)
}

// value returns the second argument of a setval.
func (g *setvalGenerator) value(s string) string {
	switch g.IntN(12) {
	case 0, 1:
		return g.constant(s)
	case 2:
		return g.read(s)
	case 3, 4:
		return fmt.Sprintf("%s(%s, %s)", g.pick("GREATEST", "GREATEST", "LEAST"), g.read(s), g.value(s))
	case 5:
		return g.setval(s, g.value(s)) + " + " + g.distance(s)
	}
	return g.read(s) + " + " + g.distance(s)
}

func (g *setvalGenerator) setval(s, value string) string {
	function := g.pick("setval", "setval", "setval", "setval", "set_to")
	return fmt.Sprintf("%s('%s', %s%s)", function, s, value, g.pick("", "", ", true", ", false", ", false"))
}

func (g *setvalGenerator) call() string {
	s := g.sequence()
	switch g.IntN(8) {
	case 0, 1, 2:
		return g.read(s)
	case 3:
		return fmt.Sprintf("%s('%s', %s)", g.pick("take", "take_sum"), s, g.distance(s))
	}
	return g.setval(s, g.value(s))
}

func (g *setvalGenerator) alter() string {
	s := g.sequence()
	return "ALTER SEQUENCE " + s + " " + g.pick(
		"RESTART", "RESTART WITH "+g.constant(s), g.cache(), "CYCLE", "NO CYCLE",
		fmt.Sprint("INCREMENT ", g.increments[s]*g.pick(1, 2, 10, -1)))
}

// query returns a statement that needs no PL/pgSQL of its own.
func (g *setvalGenerator) query() string {
	s := g.sequence()
	switch g.IntN(12) {
	case 0:
		return fmt.Sprintf("SELECT %s FROM nextval('%s') v", g.setval(s, "v + "+g.distance(s)), s)
	case 1:
		return fmt.Sprintf("WITH w AS (SELECT nextval('%s') v FROM generate_series(1, 3)) SELECT %s FROM w",
			s, g.setval(s, g.pick("v", "max(v)", "min(v)")+" + "+g.distance(s)))
	case 2:
		return fmt.Sprintf("SELECT setval('%s', last_value + %s, %s) FROM %[1]s",
			s, g.distance(s), g.pick("is_called", "true", "false"))
	case 3:
		return "SELECT " + g.several(2, ", ", g.call) + " FROM generate_series(1, 3)"
	case 4:
		row := func() string { return fmt.Sprintf("(%s, '%s', %s)", g.pick("NULL", g.read(s)), s, g.distance(s)) }
		return "INSERT INTO blocks VALUES " + g.several(2, ", ", row) + " RETURNING id"
	}
	return "SELECT " + g.several(3, ", ", g.call)
}

// plpgsql returns statements that use the variable v, and report their results as notices.
func (g *setvalGenerator) plpgsql(depth int) string {
	return g.several(4, " ", func() string {
		s := g.sequence()
		switch n := g.IntN(10); {
		case n == 0:
			return g.alter() + ";"
		case n == 1 && depth > 0:
			return "FOR i IN 1..2 LOOP " + g.plpgsql(depth-1) + " END LOOP;"
		case n <= 3 && depth > 0:
			return "BEGIN " + g.plpgsql(depth-1) + g.pick("", " RAISE 'undo';") +
				" EXCEPTION WHEN OTHERS THEN RAISE NOTICE '%', SQLERRM; END;"
		case n <= 5:
			return "v := " + g.read(s) + ";"
		case n <= 7:
			return "RAISE NOTICE '%', " + g.setval(s, "v + "+g.distance(s)) + ";"
		}
		return "RAISE NOTICE '%', " + g.call() + ";"
	})
}

// transactionControl returns a statement that opens or ends a transaction block, or uses its savepoint.
func (g *setvalGenerator) transactionControl() string {
	if !g.inBlock {
		g.inBlock = true
		return "BEGIN; SAVEPOINT p"
	}

	sql := g.pick("SAVEPOINT p", "ROLLBACK TO p", "ROLLBACK TO p", "COMMIT", "ROLLBACK")
	g.inBlock = strings.HasSuffix(sql, " p")
	return sql
}

func (g *setvalGenerator) statement() string {
	switch n := g.IntN(20); {
	case g.alone && (n == 0 || (g.inBlock && g.oneIn(3))):
		return g.transactionControl()
	case n == 1 && !g.inBlock:
		return "BEGIN; " + g.pick(g.query(), g.alter()) + "; " + g.query() + "; " + g.pick("COMMIT", "ROLLBACK")
	case n == 2:
		return g.pick(g.alter(), g.alter(), "DISCARD SEQUENCES")
	case n <= 7:
		return fmt.Sprintf("DO $$ DECLARE v bigint := %s; BEGIN %s END $$", g.read(g.sequence()), g.plpgsql(2))
	}
	return g.query()
}

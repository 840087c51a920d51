package session

import (
	"log/slog"
	"runtime"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/cmd/e2e/harness/testskip"
	"seqd/server/sql/budget"
)

// The tests that measure the heap are not parallel, so no other test runs at the same time.

// newShared returns a Config with the objects that outlive the sessions of a server, except the backend.
func newShared() Config {
	return Config{
		Statements: NewStatementCache(),
		Directory:  NewDirectory(),
		Budget:     budget.NewNode(1<<30, 1<<30, 2),
		Logger:     slog.New(slog.DiscardHandler),
		PID:        7,
		User:       "postgres",
		Database:   "postgres",
	}
}

// checkSharedMemory checks that nothing is charged after all sessions have closed, and that the shared objects hold
// little more than their cached statements. It clears the slice.
func checkSharedMemory(t *testing.T, shared []Config) {
	t.Helper()

	for _, c := range shared {
		c.Statements.Indexes().Clear() // A real server evicts the indexes of dropped tables in the background.
	}

	with := liveHeap()
	allowed := int64(0)
	for _, c := range shared {
		if used := c.Budget.Used(); used != 0 {
			t.Errorf("%d bytes are charged to closed sessions", used)
		}
		allowed += 3*c.Statements.statements.Bytes() + 1<<20
	}

	clear(shared)
	if held := with - liveHeap(); held > allowed {
		t.Errorf("the shared objects hold %d bytes, want at most %d", held, allowed)
	}
}

// paddingSize is the size in bytes of the comment that makes a statement long.
const paddingSize = 256 << 10

// lastingStatements lists statements that leave something in the session, in the catalog or in a shared cache. They
// run in order, in one session.
var lastingStatements = []string{
	"SET my.name = 'value'", "SET search_path = public", "SET application_name = app", "SET TIME ZONE 'UTC'",
	"SELECT set_config('my.other', 'value', false)", "LISTEN channel1",
	"CREATE TEMP TABLE t1 (a text DEFAULT 'x' CHECK (a > 'a'), b int GENERATED ALWAYS AS (1) STORED) WITH (fillfactor = 50)",
	"CREATE INDEX i1 ON t1 ((a || 'x')) WHERE a > 'b'", "COMMENT ON TABLE t1 IS 'text'",
	"INSERT INTO t1 VALUES ('row')",
	"CREATE TEMP VIEW v1 AS SELECT 'x' AS a", "CREATE TEMP TABLE t2 AS SELECT 'x' AS a",
	"CREATE FUNCTION pg_temp.f1(a text DEFAULT 'x') RETURNS text SET my.name = 'y' LANGUAGE sql AS 'SELECT a'",
	"SELECT pg_temp.f1()", "CREATE TEMP SEQUENCE s1", "SELECT nextval('s1')", "SELECT pg_advisory_lock(1)",
	"CREATE SCHEMA n1", "CREATE TYPE n1.e1 AS ENUM ('one')", "CREATE TABLE n1.t3 (a text DEFAULT 'x')",
	"ALTER TABLE n1.t3 ADD b text DEFAULT left('x' || repeat('y', 256 << 10), 1)",
	"PREPARE p1 AS SELECT 'x' AS a", "DECLARE c1 CURSOR WITH HOLD FOR SELECT 'x' AS a",
	"BEGIN", "SAVEPOINT one", "SET LOCAL my.name = 'local'", "NOTIFY channel2, 'payload'",
	"SELECT pg_notify('channel2', 'other')",
	"CREATE ROLE r1", "ALTER ROLE r1 SET my.name = 'value'", "SET ROLE r1",
}

func TestLongStatementsAreChargedOrFreed(t *testing.T) {
	testskip.Slow(t, testskip.TakesLong)

	type messages = []pgproto3.FrontendMessage
	pad := func(sql string) string { return sql + " --" + strings.Repeat("x", paddingSize) }

	dynamic := func(format string) func(string) messages {
		return func(sql string) messages {
			if word, _, _ := strings.Cut(sql, " "); word == "BEGIN" || word == "SAVEPOINT" || word == "DECLARE" {
				return messages{simple(sql)} // Functions cannot run these.
			}
			return messages{
				simple("DO $do$ BEGIN EXECUTE " + strings.ReplaceAll(format, "#", "$q$"+sql+" --$q$") + "; END $do$"),
			}
		}
	}

	for name, send := range map[string]func(string) messages{
		"Query": func(sql string) messages { return messages{simple(pad(sql))} },
		"Parse": func(sql string) messages {
			return messages{&pgproto3.Parse{Query: pad(sql)}, &pgproto3.Bind{}, &pgproto3.Execute{},
				&pgproto3.Close{ObjectType: 'P'}, &pgproto3.Close{ObjectType: 'S'}, &pgproto3.Sync{}}
		},
		"EXECUTE":           dynamic("rpad(#, 256 << 10, 'x')"),
		"EXECUTE of a part": dynamic("left(rpad(#, 256 << 10, 'x'), 200)"),
	} {
		t.Run(name, func(t *testing.T) {
			// Each message is built when it is needed, so that only the session can keep it alive.
			uncharged, charged := checkMemoryReturns(t, func(s budgeted) {
				for _, sql := range lastingStatements {
					s.send(send(sql)...)
				}
			})

			// Only PREPARE may keep its message, which pg_prepared_statements shows.
			if uncharged > paddingSize/2 || charged > 2*paddingSize {
				t.Errorf("the session is charged %d bytes, and keeps %d more", charged, uncharged)
			}
		})
	}
}

func TestSessionsAreChargedForWhatTheyKeep(t *testing.T) {
	long := func(c string) string { return strings.Repeat(c, paddingSize) }
	for name, run := range map[string]func(budgeted){
		"statements that share a message": func(s budgeted) {
			s.send(simple("PREPARE a AS SELECT 1; PREPARE b AS SELECT 2; DEALLOCATE a --" + long("x")))
		},
		"statement name": func(s budgeted) {
			s.send(&pgproto3.Parse{Name: long("x"), Query: "SELECT 1"}, &pgproto3.Sync{})
		},
		"shared plan": func(s budgeted) {
			s.send(simple("CREATE SCHEMA n1; CREATE SEQUENCE n1.s; COMMENT ON SCHEMA n1 IS '"+long("x")+"'"),
				simple("SELECT nextval('n1.s')"), simple("SELECT nextval('n1.s') --"+long("x")),
				simple("COMMENT ON SCHEMA n1 IS NULL"), simple("SELECT 1"))
			s.releaseCatalogs()
			s.resume()
		},
		"search path of a shared plan": func(s budgeted) {
			s.send(simple("CREATE SCHEMA n1; CREATE SEQUENCE n1.s"),
				simple("SELECT set_config('search_path', rpad('n1', 250000), false) IS NULL"),
				simple("SELECT nextval('s')"), simple("RESET search_path"), simple("SELECT 1"))
			s.releaseCatalogs()
			s.resume()
		},
		"application name": func(s budgeted) {
			s.send(simple("CREATE SCHEMA n1; CREATE SEQUENCE n1.s; SELECT nextval('n1.s'); SET application_name = '" +
				long("x") + "'"))
		},
		"parts of values in a cursor": func(s budgeted) {
			s.send(simple("DECLARE c CURSOR WITH HOLD FOR SELECT left(g || repeat('x', 8000), 1), " +
				"ARRAY[left(g || repeat('x', 8000), 1)] FROM generate_series(1, 50) g"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			if uncharged, charged := checkMemoryReturns(t, run); uncharged > paddingSize/2 {
				t.Errorf("the session is charged %d bytes, and keeps %d more", charged, uncharged)
			}
		})
	}
}

// checkMemoryReturns runs a session, which may create the schema n1. It checks that the memory returns once the session
// has closed and the schema is dropped. It returns the bytes that the open session has kept without being charged, and
// its charge.
//
// The heap belongs to the whole process, which builds tables on first use and has goroutines of its own. What a session
// keeps shows in every run, so the best of several runs counts.
func checkMemoryReturns(t *testing.T, run func(budgeted)) (uncharged, charged int64) {
	t.Helper()

	var grown int64
	for range 4 {
		uncharged, charged, grown = measureSession(t, run)
		if max(uncharged, grown) <= paddingSize/2 {
			break
		}
	}

	if grown > paddingSize/2 {
		t.Errorf("after the session has closed, the heap has grown by %d bytes", grown)
	}

	return uncharged, charged
}

// measureSession makes one run of checkMemoryReturns on a new server. It also returns the final growth of the heap.
func measureSession(t *testing.T, run func(budgeted)) (uncharged, charged, grown int64) {
	t.Helper()

	cfg := newShared()
	cfg.Backend = newMemory()

	session := func(run func(budgeted)) {
		c := &script{waits: true}
		cfg := cfg
		cfg.Conn = c
		s, err := New(cfg)
		if err != nil {
			t.Fatal(err)
		}
		defer s.close()
		run(budgeted{s, t, c})
	}

	start := liveHeap()
	session(func(s budgeted) {
		run(s)
		heap := liveHeap() - start
		charged = cfg.Budget.Used()
		uncharged = heap - charged
	})

	session(func(s budgeted) { s.send(simple("DROP SCHEMA IF EXISTS n1 CASCADE")) })
	grown = liveHeap() - start
	if used := cfg.Budget.Used(); used != 0 {
		t.Errorf("after the session has closed, %d bytes are charged", used)
	}

	runtime.KeepAlive(cfg)
	return uncharged, charged, grown
}

// Package keylocks tests which loads of keys and positions wait for each other, on the nodes of a real cluster.
package keylocks

import (
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testskip"
)

const (
	nodes = 3
	setUp = "CREATE EXTENSION seqd_keys; CREATE SEQUENCE s"
	// dumpHeader has the settings with which the output of pg_dump begins.
	dumpHeader = "SET check_function_bodies = off; SELECT set_config('search_path', '', false)"
	setval     = "SELECT setval('public.s', 1, false)"
	loadKey    = "INSERT INTO public.sequence_keys VALUES ('public.s', 'k', 7)"
	cause      = "SELECT coalesce(min(cause), 'none') FROM seqd.suspended_sequences s WHERE s.sequencename = 's'"
)

var (
	sharedCluster = seqdserver.Shared(func() (*seqdserver.Cluster, error) {
		return seqdserver.StartVoters(seqdserver.ClusterOptions{Nodes: nodes})
	})
	databases int
)

func TestMain(m *testing.M) { seqdserver.Main(m) }

type client struct {
	t        *testing.T
	conn     *sqltest.Conn
	database string
}

func connect(t *testing.T, node int, database string) client {
	dsn := strings.Replace(sharedCluster(t).DSN(node%nodes), "/postgres?", "/"+database+"?", 1)
	return client{t, sqltest.Connect(t, dsn), database}
}

// start creates a database, and returns sessions on two nodes.
func start(t *testing.T) (a, b client) {
	c := connect(t, 0, "postgres")
	databases++
	if databases == 1 {
		c.expect("CREATE ROLE a; CREATE ROLE b", "")
	}

	name := fmt.Sprint("d", databases)
	c.expect("CREATE DATABASE "+name, "")
	return connect(t, databases, name), connect(t, databases+1, name)
}

// expect runs sql. Its error or its last rows must contain want. If want is empty, it must succeed.
func (c client) expect(sql, want string) {
	c.t.Helper()
	rows, err := c.conn.TryRows(sql)
	got := fmt.Sprint(err)
	if err == nil {
		got = fmt.Sprint(rows)
	}
	if !strings.Contains(got, want) || (want == "" && err != nil) {
		c.t.Errorf("%s\n got: %s\nwant: %s", sql, got, want)
	}
}

// teams returns the sessions of two roles. Each has a schema with its name and a sequence s, and both can update the
// sequence public.s. A lock wait of either one is an error.
func teams(t *testing.T) (a, b client) {
	a, b = start(t)
	a.expect(setUp+"; GRANT ALL ON s TO PUBLIC", "")
	for name, c := range map[string]client{"a": a, "b": b} {
		c.expect(fmt.Sprintf("CREATE SCHEMA AUTHORIZATION %[1]s; SET ROLE %[1]s; CREATE SEQUENCE %[1]s.s; SET lock_timeout = '2s'", name), "")
	}
	return a, b
}

// work has ordinary statements on the sequence s in the schema X.
var work = []string{
	"SELECT pg_catalog.setval('X.s', 5, true);",
	"DELETE FROM public.sequence_keys WHERE sequence = 'X.s'::regclass",
	"INSERT INTO public.sequence_keys VALUES ('X.s', 'k', 7)",
	"INSERT INTO public.sequence_requests VALUES ('X.s', 'other', 'r', 9)",
	"SELECT seqd.resume('X.s', skip => 1)",
	"ALTER SEQUENCE X.s INCREMENT 2",
	"LOCK public.sequence_keys, public.sequence_requests IN ROW EXCLUSIVE MODE",
}

func TestOpenTransactionBlocksNoOtherSequence(t *testing.T) {
	for _, setting := range []string{"SELECT", dumpHeader, dumpHeader + "; RESET ROLE"} {
		a, b := teams(t)
		a.expect(setting, "")
		a.expect("BEGIN", "")

		for _, sql := range work {
			a.expect(strings.ReplaceAll(sql, "X.", "a."), "")
		}

		for _, header := range []string{"SELECT", dumpHeader, dumpHeader + "; RESET ROLE"} {
			for _, sql := range work {
				b.expect(header, "")
				b.expect("BEGIN", "")
				b.expect(strings.ReplaceAll(sql, "X.", "b."), "")
				b.expect("COMMIT", "")
				if !strings.HasPrefix(sql, "LOCK") {
					b.expect(strings.ReplaceAll(sql, "X.", "b."), "")
				}
			}
		}

		a.expect("COMMIT", "")
	}
}

// TestOpenCopyBlocksNoOtherSequence leaves a COPY open after it has committed batches.
func TestOpenCopyBlocksNoOtherSequence(t *testing.T) {
	a, b := teams(t)
	a.expect(dumpHeader, "")
	b.expect(dumpHeader, "")
	const statement = "COPY public.sequence_keys FROM STDIN"
	r, w := io.Pipe()
	done := make(chan error, 1)

	go func() {
		_, err := a.conn.PgConn().CopyFrom(t.Context(), r, statement)
		r.Close()
		done <- err
	}()

	for i := range 5000 {
		fmt.Fprintf(w, "a.s\t%0100d\t1\n", i)
	}

	watcher := connect(t, 0, a.database)
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(10 * time.Millisecond) {
		rows := watcher.conn.Rows("SELECT FROM sequence_keys LIMIT 1")
		if len(rows) > 0 {
			break
		} else if time.Now().After(deadline) {
			t.Fatal("no batch was committed")
		}
	}

	b.expect("SELECT setval('b.s', 1)", "")
	_, err := b.conn.PgConn().CopyFrom(t.Context(), strings.NewReader("b.s\tk\t7\n"), statement)
	must.OK(t, err)
	w.Close()
	must.OK(t, <-done)
	watcher.expect("SELECT nextval('a.s', 'k'), nextval('b.s', 'k'), nextval('s', 'k')", "[[1 8 1]]")
}

func TestSeedFilesShareASequence(t *testing.T) {
	a, b := teams(t)
	a.expect("BEGIN", "")
	for _, c := range []client{a, b} {
		c.expect("SELECT pg_catalog.setval('public.s', 5, true);", "")
	}
}

func TestLoadWaitsForItsOwnSequence(t *testing.T) {
	a, b := teams(t)
	a.expect(dumpHeader, "")
	b.expect(dumpHeader+"; SET lock_timeout = 50", "")
	a.expect("BEGIN; "+loadKey, "")
	b.expect(setval, "55P03")
	b.expect(loadKey, "55P03")
}

func TestRolledBackTableSuppliesNothing(t *testing.T) {
	for end, want := range map[string]string{
		"ROLLBACK":                           "keys_unknown",
		"ROLLBACK TO p; COMMIT":              "keys_unknown",
		"SAVEPOINT q; ROLLBACK TO q; COMMIT": "none",
	} {
		a, b := start(t)
		a.expect(setUp+"; CREATE SEQUENCE other", "")
		a.expect(dumpHeader, "")
		b.expect(dumpHeader, "")
		a.expect("BEGIN; SAVEPOINT p; INSERT INTO public.sequence_keys VALUES ('public.other', 'k', 7); "+end, "")
		a.expect("SELECT", "")
		b.expect(setval, "")
		b.expect(cause, want)
	}
}

// TestConcurrentJobs runs the statements of pg_restore --jobs at the same time. The two tables list the sequences in
// opposite orders.
func TestConcurrentJobs(t *testing.T) {
	const offset = "; CREATE SEQUENCE u; CREATE SEQUENCE keyless; COMMENT ON SEQUENCE s IS 'seqd_keys: keys=present offset=20'"
	for round := range testskip.Count(t, 10, 40) {
		c, _ := start(t)
		c.expect(setUp+offset, "")

		// The source has skipped the key too, so the order of the jobs does not matter.
		before := "SELECT"
		first := setval
		key := strings.Replace(loadKey, "7", "27", 1)
		want := "[[28 4 1]]"
		if round%2 == 1 { // A key below the offset skips only if the position holds the lock first.
			before = "BEGIN; " + setval
			first = "COMMIT"
			key = loadKey
			want = "[[21 4 1]]"
		}

		var jobs sync.WaitGroup
		begin := make(chan struct{})
		for i, sql := range []string{
			first, "SELECT setval('public.u', 1)", "SELECT setval('public.keyless', 1)", key + ", ('public.u', 'k', 3)",
			"INSERT INTO public.sequence_requests VALUES ('public.u', 'k', 'r', 3), ('public.s', 'k', 'r', 7)",
		} {
			job := connect(t, i, c.database)
			job.expect(dumpHeader, "")
			if i == 0 {
				job.expect(before, "")
			}

			jobs.Go(func() {
				<-begin
				job.expect(sql, "")
			})
		}

		close(begin)
		jobs.Wait()
		c.expect("SELECT nextval('s', 'k'), nextval('u', 'k'), nextval('keyless', 'k')", want)
		c.expect("SELECT nextval('s', 'new')", "[[21]]")
	}
}

func TestOrdinaryRoleCannotLockOutOthers(t *testing.T) {
	a, b := teams(t)
	b.expect("RESET ROLE; CREATE VIEW public.v AS TABLE sequence_keys; GRANT ALL ON public.v TO a", "")
	a.expect("CREATE VIEW a.v AS TABLE sequence_requests; CREATE TABLE a.sequence_keys ()", "")
	// A request for a stronger lock would wait.
	b.expect("BEGIN; LOCK sequence_keys, sequence_requests IN ROW EXCLUSIVE MODE", "")

	for _, table := range []string{"public.sequence_keys", "public.sequence_requests", "public.v", "a.v"} {
		for _, mode := range []string{"ACCESS SHARE", "ROW SHARE", "ROW EXCLUSIVE", "SHARE UPDATE EXCLUSIVE", "SHARE",
			"SHARE ROW EXCLUSIVE", "EXCLUSIVE", "ACCESS EXCLUSIVE"} {
			a.expect("BEGIN; LOCK "+table+" IN "+mode+" MODE", "")
			b.expect("INSERT INTO sequence_keys VALUES ('b.s', 'k', 7)", "")
			a.expect("ROLLBACK", "")
		}
	}

	for _, sql := range []string{
		"DROP TABLE T", "TRUNCATE T", "ALTER TABLE T DISABLE TRIGGER ALL",
		"ALTER TABLE T RENAME TO x", "ALTER TABLE T OWNER TO a",
		"ALTER TABLE T SET UNLOGGED", "ALTER TABLE T SET SCHEMA a", "ALTER TABLE T RENAME key TO x",
		"CREATE INDEX ON T (key)",
		"REINDEX TABLE T", "COMMENT ON TABLE T IS ''", "DROP EXTENSION seqd_keys CASCADE",
		"DROP INDEX public.sequence_keys_pkey",
		"ALTER INDEX public.sequence_keys_pkey RENAME TO x", "DROP SCHEMA public CASCADE",
		"CREATE TABLE a.t (s regclass, k text, FOREIGN KEY (s, k) REFERENCES T)",
		"CREATE FUNCTION a.f() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN END'; CREATE TRIGGER x AFTER INSERT ON T EXECUTE FUNCTION a.f()",
	} {
		sql = strings.ReplaceAll(sql+" ", " T ", " public.sequence_keys ")
		sql = strings.ReplaceAll(sql, " T)", " public.sequence_keys)")
		if err := a.conn.TryExec(sql); err == nil || strings.Contains(err.Error(), "55P03") {
			t.Errorf("%s: got %v, want a rejection that does not wait for a lock", sql, err)
		}
	}

	a.expect("BEGIN; LOCK a.sequence_keys; ANALYZE public.sequence_keys; GRANT SELECT ON public.sequence_keys TO b; CREATE TABLE a.copy (LIKE public.sequence_keys); COMMIT", "")
	b.expect("COMMIT; GRANT MAINTAIN ON sequence_keys TO a", "")
	a.expect("BEGIN; LOCK public.sequence_keys", "")
}

// TestOwnerLocksItsOwnKeys checks that LOCK TABLE still excludes everyone who can change the role's keys.
func TestOwnerLocksItsOwnKeys(t *testing.T) {
	const lock = "BEGIN; LOCK sequence_keys IN SHARE ROW EXCLUSIVE MODE"

	a, b := teams(t)
	a.expect("SELECT nextval('public.s', 'k')", "")
	b.expect("SET lock_timeout = 50", "")

	a.expect(lock+"; INSERT INTO sequence_keys VALUES ('a.s', 'k', 5)", "")
	b.expect(loadKey, "55P03")
	b.expect("DELETE FROM sequence_keys WHERE sequence = 'public.s'::regclass", "55P03")
	b.expect("SELECT nextval('public.s'), nextval('public.s', 'k')", "[[1 2]]")
	b.expect(lock+" NOWAIT", "could not obtain lock")
	b.expect("ROLLBACK", "")
	a.expect("COMMIT; SELECT nextval('a.s', 'k')", "[[6]]")

	// The waiting statement holds no other sequence, so a skip in another order does not deadlock.
	b.expect("RESET ROLE; BEGIN; SELECT seqd.resume_keys('a.s', skip => 1)", "")
	wait := a.startWaiting(lock)
	b.expect("SELECT seqd.resume_keys('public.s', skip => 1); COMMIT", "")
	wait()
}

// startWaiting runs sql until it waits for a lock. The result waits for it to succeed.
func (c client) startWaiting(sql string) (wait func()) {
	c.t.Helper()
	c.expect("SET lock_timeout = '1min'", "")

	var running sync.WaitGroup
	running.Go(func() { c.expect(sql, "") })

	observer := connect(c.t, 0, c.database)
	for deadline := time.Now().Add(20 * time.Second); ; time.Sleep(time.Millisecond) {
		rows := observer.conn.Rows(
			"SELECT FROM pg_locks l JOIN pg_database d ON d.oid = l.database WHERE NOT granted AND datname = current_database()")
		if len(rows) > 0 {
			return running.Wait
		}
		if time.Now().After(deadline) {
			running.Wait()
			c.t.Fatalf("%s does not wait", sql)
		}
	}
}

// TestLoadBesideAnOffset runs a load and a change of the key offset at the same time. The key must end up
// after the offset.
func TestLoadBesideAnOffset(t *testing.T) {
	for name, change := range map[string]string{
		"resume":      "SELECT seqd.resume('s', skip => 1000)",
		"resume_keys": "SELECT seqd.resume_keys('s', skip => 1000)",
		"dump":        dumpHeader + "; SELECT setval('public.s', 1, false)",
		"alter":       "SELECT seqd.resume_keys('s', skip => 1); ALTER SEQUENCE s INCREMENT 1",
	} {
		for _, order := range []string{"change during the load", "load during the change"} {
			t.Run(name+"/"+order, func(t *testing.T) {
				first, second := start(t)
				first.expect(setUp, "")

				switch name {
				case "dump":
					first.expect("COMMENT ON SEQUENCE s IS 'seqd_keys: offset=1000'", "")
				case "alter":
					first.expect("ALTER SEQUENCE s INCREMENT 1000", "")
				}

				switch order {
				case "change during the load":
					first.expect("BEGIN; "+loadKey, "")
					second.expect(change, "")
					first.expect("COMMIT", "")
				case "load during the change":
					first.expect("BEGIN; "+change, "")
					wait := second.startWaiting(loadKey)
					first.expect("COMMIT", "")
					wait()
				}

				first.expect("SELECT seqd.resume('public.s')", "") // The dump has suspended the keys.
				first.expect("SELECT public.nextval('public.s', 'k') > 1000", "[[t]]")
			})
		}
	}
}

// TestWaitingForKeysBlocksNoNextval lets a statement that needs both locks of a sequence wait for either of them. The
// holder then asks for the other one, which must not cause a deadlock.
func TestWaitingForKeysBlocksNoNextval(t *testing.T) {
	const skip, nextval = "SELECT seqd.resume_keys('t_id_seq', skip => 10)", "SELECT nextval('t_id_seq')"
	const load, lockSequence = "INSERT INTO sequence_keys VALUES ('t_id_seq', 'k', 1)",
		"ALTER SEQUENCE t_id_seq CACHE 1"

	holder, waiter := start(t)
	holder.expect(setUp+"; CREATE TABLE t (id int GENERATED ALWAYS AS IDENTITY)", "")

	increment := 1
	for _, needsBoth := range []string{
		"ALTER SEQUENCE t_id_seq INCREMENT %d",
		"ALTER TABLE t ALTER id SET INCREMENT %d",
		"SELECT seqd.resume('t_id_seq', skip => %d)",
	} {
		for _, held := range [][2]string{{skip, nextval}, {lockSequence, skip}, {lockSequence, load}} {
			increment++
			holder.expect("BEGIN; "+held[0], "")
			wait := waiter.startWaiting(fmt.Sprintf(needsBoth, increment))
			holder.expect(held[1]+"; COMMIT", "")
			wait()
		}
	}
}

// TestLockOfAnotherSequenceChangesNothing repeats these cases with a transaction that cannot give up a sequence's lock.
func TestLockOfAnotherSequenceChangesNothing(t *testing.T) {
	holder, waiter := start(t)
	holder.expect(setUp+"; CREATE SEQUENCE other", "")

	for i, held := range [][2]string{
		{"SELECT seqd.resume_keys('s', skip => 10)", "SELECT nextval('s')"},
		{"ALTER SEQUENCE s CACHE 1", "ALTER SEQUENCE s INCREMENT 100"},
		{"ALTER SEQUENCE s CACHE 1", loadKey},
	} {
		holder.expect("BEGIN; "+held[0], "")
		wait := waiter.startWaiting(fmt.Sprint("ALTER SEQUENCE other CACHE 1; ALTER SEQUENCE s INCREMENT ", 2+i))
		holder.expect(held[1]+"; COMMIT", "")
		wait()
	}
}

// TestOpenLoadDelaysNoOtherStatement also checks that the offset at COMMIT applies, with the definition at that time.
func TestOpenLoadDelaysNoOtherStatement(t *testing.T) {
	a, b := start(t)
	a.expect(setUp, "")
	a.expect("BEGIN; "+loadKey, "")

	b.expect("SET lock_timeout = '2s'", "")
	for _, sql := range []string{
		"INSERT INTO sequence_keys VALUES ('s', 'other', 1); SELECT seqd.resume('s', skip => 5000)",
		"SELECT seqd.remove_key_offset('s')",
		"ALTER SEQUENCE s CACHE 5; ALTER SEQUENCE s INCREMENT 10",
		"SELECT seqd.resume_keys('s', skip => 10)",
		"ALTER SEQUENCE s INCREMENT 1",
	} {
		b.expect(sql, "")
	}

	a.expect("SELECT nextval('s'); COMMIT", "")
	a.expect("SELECT nextval('s', 'k')", "[[101]]")
}

// TestAlterWithoutOffsetDelaysNoLoad tries the change that most resembles one of the key offset.
func TestAlterWithoutOffsetDelaysNoLoad(t *testing.T) {
	a, b := start(t)
	a.expect(setUp, "")
	a.expect("BEGIN; ALTER SEQUENCE s INCREMENT 2", "")
	b.expect("SET lock_timeout = '2s'; "+loadKey, "")
	a.expect("COMMIT", "")
}

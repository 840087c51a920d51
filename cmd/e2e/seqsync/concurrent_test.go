package seqsync

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/manual"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/testskip"
	"seqd/cmd/e2e/harness/tooltest"
	"seqd/cmd/seqd/tools/proc"
)

var targetKinds = map[string]func(testing.TB, string) *tooltest.Database{
	"PostgreSQL": tooltest.InPostgres,
	"seqd":       tooltest.InSeqd,
}

// TestConcurrentWriters keeps the source slightly ahead of a target that is being written to, so that the writers
// often pass the goal while the command runs. Moving the target backward would violate the primary key.
func TestConcurrentWriters(t *testing.T) {
	testskip.Slow(t, testskip.TakesLong)

	for name, create := range targetKinds {
		t.Run(name, func(t *testing.T) {
			from := tooltest.InSeqd(t, "CREATE SEQUENCE t_id_seq")
			to := create(t, "CREATE TABLE t (id bigserial PRIMARY KEY)")
			for range 2 {
				to.Write("INSERT INTO t SELECT FROM generate_series(1, 5)")
			}

			for lead := int64(50); lead < 1e4; lead *= 4 {
				position := from.Number("SELECT setval('t_id_seq', $1)",
					to.Number("SELECT last_value FROM t_id_seq")+lead)
				tooltest.Sync(from, to, 0)
				if next := to.Number("SELECT nextval('t_id_seq')"); next <= position {
					t.Fatalf("the target returned %d, but the source is at %d", next, position)
				}
			}

			tooltest.Sync(from, to, 0, "--check")
		})
	}
}

// TestPositionIsReadUnderLock advances the target past the goal after the command has planned the move. An event
// trigger does this immediately before the lock is taken.
func TestPositionIsReadUnderLock(t *testing.T) {
	t.Parallel()

	from := tooltest.InSeqd(t, "CREATE SEQUENCE s; SELECT setval('s', 100)")
	to := tooltest.InPostgres(t, `
CREATE SEQUENCE s;
CREATE FUNCTION overtake() RETURNS event_trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM setval('s', 500); END $$;
CREATE EVENT TRIGGER overtake ON ddl_command_start EXECUTE FUNCTION overtake()`)

	tooltest.Sync(from, to, 0)
	to.WantNext(map[string]int64{"s": 501})
}

// TestRowsAreVerifiedAfterTheMove inserts a row after the command has planned the move, as replication can.
func TestRowsAreVerifiedAfterTheMove(t *testing.T) {
	t.Parallel()

	from := tooltest.InSeqd(t, "CREATE SEQUENCE t_id_seq; SELECT setval('t_id_seq', 100)")
	to := tooltest.InPostgres(t, `
CREATE TABLE t (id serial PRIMARY KEY); INSERT INTO t VALUES (1); CREATE TABLE arrivals AS SELECT 1 AS remaining;
CREATE FUNCTION arrive() RETURNS event_trigger LANGUAGE plpgsql AS $$ BEGIN
  INSERT INTO t SELECT (SELECT max(id) + 500 FROM t) FROM arrivals WHERE remaining > 0;
  UPDATE arrivals SET remaining = remaining - 1;
END $$;
CREATE EVENT TRIGGER arrive ON ddl_command_start EXECUTE FUNCTION arrive()`)

	tooltest.Sync(from, to, 0)
	to.WantNext(map[string]int64{"t_id_seq": 502})
	to.Exec("UPDATE arrivals SET remaining = 100")
	tooltest.WantLine(t, tooltest.Sync(from, to, 1, "--margin", "500"), "failed", "new rows keep arriving")
	tooltest.Sync(from, to, 0, "--margin", "100000")
	to.Exec("INSERT INTO t SELECT FROM generate_series(1, 1000)")
}

// TestCachedValuesAreDiscarded has a session cache values that the source has used. The target's position is ahead.
func TestCachedValuesAreDiscarded(t *testing.T) {
	t.Parallel()

	for name, create := range targetKinds {
		t.Run(name, func(t *testing.T) {
			from := tooltest.InSeqd(t, "CREATE SEQUENCE s; SELECT setval('s', 50)")
			to := create(t, "CREATE SEQUENCE s CACHE 100")
			to.WantNext(map[string]int64{"s": 1})
			tooltest.Sync(from, to, 0)
			to.WantNext(map[string]int64{"s": 101})
		})
	}
}

// TestNodeCacheIsDiscarded uses a follower of a seqd cluster as the target. It caches values although CACHE is 1.
func TestNodeCacheIsDiscarded(t *testing.T) {
	testskip.Slow(t, testskip.TakesLong)
	t.Parallel()

	cluster := seqdserver.ClusterForTest(t, seqdserver.ClusterOptions{Nodes: 2})
	from := tooltest.InSeqd(t, "CREATE SEQUENCE s; SELECT setval('s', 20)")
	to := tooltest.NewDatabase(t, cluster.Nodes[1].Port(),
		"CREATE SEQUENCE s; SECURITY LABEL FOR seqd ON SEQUENCE s IS 'order=node'")
	to.Number("SELECT nextval('s')")
	tooltest.Sync(from, to, 0)

	if next := to.Number("SELECT nextval('s')"); next <= 20 {
		t.Errorf("the follower returned %d, which the source has used", next)
	}
}

func TestBlockedSequence(t *testing.T) {
	t.Parallel()

	const schema = "CREATE SEQUENCE a; CREATE SEQUENCE blocked; CREATE SEQUENCE c;"
	from := tooltest.InSeqd(t, schema+"SELECT setval(oid, 10) FROM pg_class WHERE relkind = 'S'")
	to := tooltest.InPostgres(t, schema)
	to.Exec("BEGIN; SELECT nextval('blocked')")
	tooltest.WantLine(t, tooltest.Sync(from, to, 1, "--wait", "0"), "failed",
		"public.blocked", fmt.Sprint(to.Conn.PgConn().PID()))
	to.Exec("COMMIT")
	to.WantNext(map[string]int64{"a": 11, "blocked": 2, "c": 11})
	tooltest.Sync(from, to, 0)
	to.WantNext(map[string]int64{"blocked": 11})
}

// TestCutover runs the commands that the manual shows, with a writer on the old server and then on the new one. It
// does not run in parallel, because it waits until the shared server has no WAL left to replicate.
func TestCutover(t *testing.T) {
	t.Run("pause", func(t *testing.T) { cutOver(t, false) })
	t.Run("margin", func(t *testing.T) { cutOver(t, true) })
}

func cutOver(t *testing.T, margin bool) {
	const insert = `INSERT INTO orders DEFAULT VALUES; INSERT INTO "Order Items" DEFAULT VALUES; INSERT INTO links DEFAULT VALUES;
UPDATE orders SET visits = visits + 1 WHERE id > currval('orders_id_seq') - 30; SELECT pg_sleep(0.005)`

	before := tooltest.InPostgres(t, scramble+`CREATE TABLE orders (id bigserial PRIMARY KEY, visits int DEFAULT 0);
CREATE SEQUENCE link; CREATE TABLE links (id bigint PRIMARY KEY DEFAULT public.scramble(nextval('link')));
CREATE TABLE "Order Items" (id int GENERATED ALWAYS AS IDENTITY (CACHE 5 INCREMENT -1) PRIMARY KEY)`)

	after := tooltest.NewDatabase(t, pgserver.ForTest(t, pgserver.Options{Settings: map[string]string{
		"wal_retrieve_retry_interval": "50ms", "wal_receiver_status_interval": "1s", "wal_writer_delay": "10ms",
	}}).Port, "SELECT")

	bin := seqdserver.BinaryForTest(t)
	here := strings.NewReplacer("host=old dbname=shop user=postgres", before.DSN(),
		"host=new dbname=shop user=postgres", after.DSN(),
		"host=old dbname=shop user=watcher", before.DSN(), "host=new dbname=shop user=mover", after.DSN(),
		"seqd sync", bin+" sync")

	stop := before.Write(insert)
	section := manual.Section(t, "docs/postgresql-tools.md", "Cutover with logical replication")
	for _, m := range regexp.MustCompile(`(?m)^ {7}(\S.*)$`).FindAllStringSubmatch(section, -1) {
		if strings.Contains(m[1], "pg_replication_slots") {
			if margin {
				tooltest.Sync(before, after, 0, "--margin", "1000000")
				tooltest.Sync(before, after, 0, "--check")
			}
			stop()
		}

		if margin && strings.HasPrefix(m[1], "seqd sync --from") {
			m[1] += " --check"
		}

		enter(t, here.Replace(m[1]))
	}

	rows := before.Number("SELECT count(*) FROM orders")
	after.Exec(strings.Repeat(insert+";", 3))
	if got := after.Number(`SELECT count(*) FROM "Order Items"`); rows == 0 || got != rows+3 {
		t.Errorf("the new server has %d rows, want %d", got, rows+3)
	}
}

// enter runs a shell command. It repeats a query (psql -Atc) until the result is 0.
func enter(t *testing.T, line string) {
	t.Helper()

	var out []byte
	for range seqdserver.Attempts() {
		cmd := exec.Command("bash", "-o", "pipefail", "-c", line)
		cmd.Env = append(proc.Environment(), "PATH="+pgserver.Require(t)+":"+os.Getenv("PATH"))

		var err error
		if out, err = cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s\n%v\n%s", line, err, out)
		}
		if !strings.Contains(line, "-Atc") || strings.TrimSpace(string(out)) == "0" {
			return
		}
	}

	t.Fatalf("%s\n%s", line, out)
}

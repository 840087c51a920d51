package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/manual"
	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testskip"
	"seqd/cmd/e2e/harness/tooltest"
)

// requestDeletion holds the three statements with which the manual deletes the request IDs of the year 2026.
type requestDeletion struct{ begin, check, commit string }

func readRequestDeletion(tb testing.TB) requestDeletion {
	section := manual.Section(tb, "docs/gapless.md", "Deleting old request IDs")
	steps := regexp.MustCompile("(?s)```sql\n(.*?)```").FindAllStringSubmatch(section, -1)
	if len(steps) != 3 {
		tb.Fatalf("the procedure has %d statements, want 3", len(steps))
	}

	return requestDeletion{begin: steps[0][1], check: steps[1][1], commit: steps[2][1]}
}

// inSeqd returns the steps that run in seqd.
func (d requestDeletion) inSeqd() string { return d.begin + d.commit }

const (
	invoicesSchema = `CREATE EXTENSION seqd_keys; CREATE SEQUENCE invoices WITH (retain = 'forever');
		CREATE ROLE billing; ALTER SEQUENCE invoices OWNER TO billing`
	countersDigest = "SELECT count(*), md5(string_agg(key || '=' || last_value, ',' ORDER BY key)) FROM sequence_keys"
	oldRequests    = "SELECT count(*) FROM sequence_requests WHERE key LIKE '%/2026'"
)

// numberInvoices returns a statement that numbers count new documents of a year. The tenants t0, t1 and so
// on take turns.
func numberInvoices(year, tenants, count int) string {
	return fmt.Sprintf(`SELECT cardinality(nextvals('invoices', array_agg('t' || n %% %d || '/%d'), array_agg(gen_random_uuid()::text)))
		FROM generate_series(0, %d) n GROUP BY n / 4000`, tenants, year, count-1)
}

// run executes statements that must succeed.
func (c keyClient) run(statements ...string) {
	c.T.Helper()
	for _, sql := range statements {
		c.Exec(sql)
	}
}

// deleteOldRequests follows the manual as the sequence's owner, and checks that no counter changes.
func (c keyClient) deleteOldRequests() {
	c.T.Helper()
	steps := readRequestDeletion(c.T)
	before := c.outcome(countersDigest)

	c.run("SET ROLE billing", steps.begin, steps.commit, "RESET ROLE")
	c.expect(oldRequests, "[[0]]")
	c.expect(countersDigest, before)
}

func TestDeleteOldRequests(t *testing.T) {
	t.Parallel()

	s := seqdserver.ForTest(t, seqdserver.Options{})
	const skip = "SELECT seqd.resume_keys('invoices', skip => 100)"
	const replace = "; BEGIN; DELETE FROM sequence_keys; INSERT INTO sequence_requests VALUES ('invoices', 't0/2026', 'a', 7); COMMIT"

	for _, test := range []struct{ name, options, change, next string }{
		{name: "ascending", next: "[[6]]"},
		{name: "gapless", change: "ALTER SEQUENCE invoices SET (keys = gapless)", next: "[[6]]"},
		{name: "descending", options: "INCREMENT -2 START 99", next: "[[89]]"},
		{name: "exhausted", options: "MAXVALUE 5", next: "2200H"},
		{name: "cycled", options: "MAXVALUE 3 CYCLE", next: "[[3]]"},
		{name: "out of bounds", change: "ALTER SEQUENCE invoices MAXVALUE 2", next: "2200H"},
		{name: "after the offset", change: skip, next: "[[106]]"},
		{name: "within the offset", change: skip + "; COMMIT" + replace, next: "[[8]]"},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := connectKeys(t, s)
			c.run(invoicesSchema, "ALTER SEQUENCE invoices CACHE 1 "+test.options)
			defer c.run("DROP SEQUENCE invoices", "DROP EXTENSION seqd_keys; DROP ROLE billing")

			c.run(numberInvoices(2026, 2, 10), test.change, numberInvoices(2027, 1, 2))
			c.deleteOldRequests()
			c.expect("SELECT count(*) FROM sequence_requests", "[[2]]")
			c.expect("SELECT nextval('invoices', 't0/2026', 'late')", test.next)
		})
	}
}

// TestDeleteOldRequestsWithoutMemory lowers the limits far below the use, and follows the hints.
func TestDeleteOldRequestsWithoutMemory(t *testing.T) {
	testskip.Slow(t, testskip.MoreCases)
	t.Parallel()

	options := seqdserver.Options{DataDir: t.TempDir()}
	s := seqdserver.ForTest(t, options)
	connectKeys(t, s).run(invoicesSchema, numberInvoices(2025, 100, 30_000), numberInvoices(2026, 100, 30_000))
	must.OK(t, s.Stop())

	options.Args = []string{"--key-memory", "1MiB", "--table-memory", "256KiB"}
	c := connectKeys(t, seqdserver.ForTest(t, options))

	const call = "SELECT nextval('invoices', 't0/2026', 'late')"
	const hint = "docs/gapless.md#deleting-old-request-ids"
	c.expect(call, hint)
	c.expect("DELETE FROM sequence_requests WHERE key LIKE '%/2026'", hint)

	c.deleteOldRequests()
	c.expect(call, "53200") // The other year alone exceeds the limit.

	c.run(strings.ReplaceAll(readRequestDeletion(t).inSeqd(), "2026", "2025"))
	c.expect(call, "[[301]]")
}

// TestDeleteOldRequestsBesideCalls runs the procedure on a follower, while a client of the leader uses the sequence.
func TestDeleteOldRequestsBesideCalls(t *testing.T) {
	testskip.Slow(t, testskip.TakesLong)
	t.Parallel()

	cluster := seqdserver.ClusterForTest(t, seqdserver.ClusterOptions{})
	leader, err := cluster.Leader()
	must.OK(t, err)
	app := connectKeys(t, cluster.Nodes[leader])
	operator := connectKeys(t, cluster.Nodes[(leader+1)%3])
	steps := readRequestDeletion(t)
	app.run(invoicesSchema, numberInvoices(2026, 1, 70_000)) // So many requests are deleted in the background.

	// Step 2 can miss a late document, whose request ID must therefore survive.
	const late = "SELECT nextval('invoices', 't0/2026', 'late')"
	operator.run(steps.begin)
	app.expect(late, "[[70001]]")
	operator.expect(steps.commit, "40001")
	app.expect(late, "[[70001]]")

	for _, key := range []string{"t0/2027", "t1/2026"} {
		ctx, stop := context.WithCancel(t.Context())
		var calls sync.WaitGroup
		calls.Go(func() {
			for n := 1; ctx.Err() == nil; n++ {
				got := app.outcome(fmt.Sprintf("SELECT nextval('invoices', '%s', '%d')", key, n))
				if got != fmt.Sprintf("[[%d]]", n) {
					t.Errorf("call %d with key %s returned %s", n, key, got)
					return
				}
				time.Sleep(time.Duration(n%5*n/10) * time.Millisecond) // Longer and longer pauses let commits succeed.
			}
		})

		deadline := time.Now().Add(2 * time.Minute)
		for committed := 0; committed < 10 && !t.Failed(); {
			got := operator.outcome(steps.inSeqd())
			conflict := key == "t1/2026" && strings.HasPrefix(got, "40001")
			if got == "[]" {
				committed++
			} else if !conflict || time.Now().After(deadline) {
				t.Errorf("beside calls with key %s: %s", key, got)
			}
		}

		stop()
		calls.Wait()
	}

	operator.deleteOldRequests()
	app.expect("SELECT nextval('invoices', 't0/2026', 'last')", "[[70002]]")
}

// TestDeleteOldRequestsBesideAFrozenNode leaves a call in the socket of a frozen follower. seqd health must report
// that node, and the call must do no harm if it runs before the commit. The test waits for the call itself, because on
// busy cores it could be slower than seqd health.
func TestDeleteOldRequestsBesideAFrozenNode(t *testing.T) {
	testskip.Slow(t, testskip.TakesLong)
	t.Parallel()

	if !strings.Contains(manual.Section(t, "docs/gapless.md", "Deleting old request IDs"), "`seqd health`") {
		t.Fatal("the procedure does not wait for seqd health")
	}

	cluster := startVotersWith(t, seqdserver.ClusterOptions{})
	leader, err := cluster.Leader()
	must.OK(t, err)
	frozen := (leader + 1) % 3
	isHealthy := func() bool {
		return seqdserver.Cmd(t.Context(), "health", "--node", cluster.Peer(leader)).Run() == nil
	}

	const call = "SELECT nextval('invoices', 't0/2026', 'slow')"
	operator := connectKeys(t, cluster.Nodes[leader])
	operator.run(invoicesSchema)
	abandoned := connectKeys(t, cluster.Nodes[frozen])
	must.OK(t, cluster.Pause(frozen))
	sqltest.Eventually(t, "seqd health reports the frozen node", func() bool { return !isHealthy() })

	answer := abandoned.PgConn().Exec(t.Context(), call)
	operator.expect(call, "[[1]]")

	steps := readRequestDeletion(t)
	operator.run(steps.begin)
	must.OK(t, cluster.Resume(frozen))
	_, _ = answer.ReadAll() // The call may fail.
	sqltest.Eventually(t, "the cluster is healthy", isHealthy)

	operator.run(steps.commit)
	operator.expect("SELECT nextval('invoices', 't0/2026', 'next')", "[[2]]")
}

// TestDeleteOldRequestsInterrupted has so many keys that the commit needs several Raft log entries.
func TestDeleteOldRequestsInterrupted(t *testing.T) {
	testskip.Slow(t, testskip.TakesLong)
	t.Parallel()

	const tenants = 20_000
	cluster := seqdserver.ClusterForTest(t, seqdserver.ClusterOptions{DataDir: t.TempDir()})
	connectKeys(t, cluster.Nodes[0]).run(invoicesSchema)
	steps := readRequestDeletion(t)

	for name, interrupt := range map[string]func(operator keyClient, leader int){
		"cancel":     func(operator keyClient, _ int) { must.OK(t, operator.PgConn().CancelRequest(t.Context())) },
		"disconnect": func(operator keyClient, _ int) { must.OK(t, operator.PgConn().Conn().Close()) },
		"failover": func(_ keyClient, leader int) {
			must.OK(t, cluster.Kill9(leader))
			must.OK(t, cluster.Restart(leader))
		},
		"crash of all nodes": func(keyClient, int) {
			must.OK(t, cluster.KillAll())
			must.OK(t, cluster.RestartAll())
		},
	} {
		leader, err := cluster.Leader()
		must.OK(t, err)
		operator := connectKeys(t, cluster.Nodes[(leader+1)%3])
		operator.run(numberInvoices(2026, tenants, tenants))
		before := operator.outcome(countersDigest)
		operator.run(steps.begin)

		first, err := cluster.Committed(leader)
		must.OK(t, err)
		committed := operator.start(steps.commit)
		for last := first; last < first+2 && len(committed) == 0; {
			last, err = cluster.Committed(leader)
			must.OK(t, err)
		}

		interrupt(operator, leader)
		outcome := <-committed
		sqltest.Eventually(t, "all nodes to catch up", func() bool { return cluster.AwaitApplied() == nil })

		for _, node := range cluster.Nodes {
			connectKeys(t, node).await(countersDigest, before)
		}

		operator = connectKeys(t, cluster.Nodes[leader])
		left := operator.outcome(oldRequests)
		t.Logf("%s: COMMIT returned %s, and left %s requests", name, outcome, left)
		if left != "[[0]]" && left != fmt.Sprintf("[[%d]]", tenants) {
			t.Errorf("%s: the deletion was not atomic", name)
		}

		operator.deleteOldRequests()
	}
}

func TestDeleteOldRequestsWithArchive(t *testing.T) {
	s := newArchiveSite(t, 1)
	addr := s.nodes[0].sql
	s.create("--archive", s.url, s.initFlag())
	s.allocate()
	s.awaitAttached()

	s.sql(addr, numberInvoices(2026, 5000, 70_000))
	s.sql(addr, readRequestDeletion(t).inSeqd())
	s.restore("--archive", s.url)

	s.expect("^0$", s.sql(addr, oldRequests))
	s.expect("^15$", s.sql(addr, "SELECT nextval('invoices', 't0/2026', 'late')"))
}

// TestDeleteOldRequestsThenAdvance checks step 2, and that seqd advance does not load the deleted requests again.
func TestDeleteOldRequestsThenAdvance(t *testing.T) {
	t.Parallel()

	steps := readRequestDeletion(t)
	shop := tooltest.InPostgres(t, keysStatements(t, "The procedure")[0])
	shop.Exec("INSERT INTO documents VALUES ('a', 't0/2026', 1), ('b', 't0/2026', NULL), ('new', 't0/2027', NULL)")
	ids := tooltest.On(t, seqdserver.ForTest(t, seqdserver.Options{}), "postgres")
	ids.Exec(invoicesSchema)
	ids.Exec("SELECT nextvals('invoices', '{t0/2026,t0/2026}', '{a,b}')")

	for _, want := range []string{"b", ""} {
		if got := sqltest.Run(t, shop.DSN(), steps.check).First(); got != want {
			t.Errorf("step 2 lists %q, want %q", got, want)
		}
		shop.Exec("UPDATE documents SET number = 2 WHERE id = 'b'")
	}
	ids.Exec(steps.inSeqd())

	const config = `{seqd: %q, databases: {shop: %q}, sequences: {invoices:
  {keys: gapless, queries-without-key: none, queries: {shop: 'SELECT number_key, id, number FROM documents'}}}}`
	file := filepath.Join(t.TempDir(), "ids.yaml")
	must.OK(t, os.WriteFile(file, fmt.Appendf(nil, config, ids.DSN(), shop.DSN()), 0o600))

	// Each round adds a document that seqd lacks, as after a restore.
	for lost := range int64(3) {
		out := tooltest.Seqd(t, 0, "advance", file, "--gaps", "fill")
		if n := ids.Number(oldRequests); n != lost || strings.Contains(out, "warning: invoices") {
			t.Errorf("%d requests are stored, want %d and no warning:\n%s", n, lost, out)
		}
		shop.Exec(fmt.Sprintf("INSERT INTO documents VALUES (%d, 't0/2026', %[1]d)", 3+lost))
	}
}

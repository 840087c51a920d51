package compat

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testskip"
)

// uncached holds the options of a sequence for which the programs make a call for each ID.
const uncached = "INCREMENT 2"

// TestContract checks the contract in examples/README.md, with the programs' own block sizes.
func TestContract(t *testing.T) {
	testskip.Slow(t, testskip.NeedsProgram)

	for _, a := range applications {
		item := a.item()
		t.Run(item, func(t *testing.T) {
			a.require(t)
			t.Parallel()

			s := startSite(t, pgserver.ForTest(t, pgserver.Options{}), ownBlocks)
			d := a.start(t, s, "program")
			d.output(t)

			check := func(name string, f func(*contract)) {
				if !t.Run(name, func(t *testing.T) { f(&contract{d.probe(t, s, item), d, s}) }) {
					t.FailNow() // The driver may be in the middle of a command.
				}
			}

			for _, fork := range a.forks {
				check(fork, func(c *contract) { c.checkFork(fork) })
			}
			if a.forks != nil {
				check("fork during a refill", (*contract).checkForkDuringRefill)
			}

			check("timeout", (*contract).checkTimeout)
			for way := range a.interrupts {
				check(fmt.Sprint("interrupt ", way), func(c *contract) { c.checkInterrupt(way) })
			}
			if a.interrupts > 0 {
				check("interrupt during a refill", (*contract).checkInterruptDuringRefill)
			}

			for _, command := range a.checks {
				check(command, func(c *contract) {
					c.use(command, "")
					c.run(command)
				})
			}

			check("restarts", (*contract).checkRestarts)
			if a.orm {
				check("bulk inserts", (*contract).checkBulkInserts)
				check("new table", (*contract).checkNewTable)
			}
		})
	}
}

// contract checks a program that has the servers for itself.
type contract struct {
	*probe
	driver *driver
	site   *site
}

// run runs a command of the driver, which must succeed.
func (c *contract) run(command string) {
	c.t.Helper()
	c.driver.send(c.t, command, c.sequence)
	c.wantSuccess()
}

func (c *contract) wantSuccess() {
	c.t.Helper()
	if failure := c.driver.output(c.t); failure != "" {
		c.t.Fatalf("%s: %s", c.sequence, failure)
	}
}

// sessions returns the process IDs of the programs' sessions that meet a condition.
func (p *probe) sessions(server *sqltest.Conn, condition string) []string {
	p.t.Helper()

	return sqltest.Column[string](server,
		"SELECT pid::text FROM pg_stat_activity WHERE usename <> 'postgres' AND "+condition)
}

// lock makes all calls for the sequence wait. unlock returns when seqd has responded to them.
func (p *probe) lock() (unlock func()) {
	owner := sqltest.Connect(p.t, p.seqd.Config().ConnString())
	owner.Exec("BEGIN; ALTER SEQUENCE " + p.sequence + " NO CYCLE")

	return func() {
		owner.Exec("ROLLBACK")
		sqltest.Eventually(p.t, "seqd has responded", func() bool {
			return len(p.sessions(p.seqd, "state = 'active'")) == 0
		})
	}
}

// awaitCall returns the process ID of a session in seqd that waits for the lock, other than the given one.
func (p *probe) awaitCall(except string) string {
	p.t.Helper()

	var pids []string
	sqltest.Eventually(p.t, "a call waits for "+p.sequence, func() bool {
		pids = p.sessions(p.seqd, "wait_event_type = 'Lock' AND pid::text <> '"+except+"'")
		return len(pids) > 0
	})

	return pids[0]
}

// wantChildID expects one row from a child, with an ID after the parent's first block, and returns that ID.
func (c *contract) wantChildID() int64 {
	c.t.Helper()

	ids := c.takeRows()
	if len(ids) != 1 || ids[0] <= 1000 {
		c.t.Fatalf("the child stored the IDs %v, want one above 1000", ids)
	}
	return ids[0]
}

// checkFork runs a command that forks two children in turn. The first does nothing, and the second inserts a row. Both
// collect their garbage and exit normally, which is when drivers close connections.
func (c *contract) checkFork(command string) {
	// This leaves only the sessions of the next insert, so none of them is about to close.
	c.disconnect()
	c.use(command, "")
	c.wantIDs(1)

	parentSessions := func() []string { return c.sessions(c.seqd, "true") }
	before := parentSessions()

	c.run(command)
	c.wantChildID()
	c.wantIDs(2)

	sqltest.Eventually(c.t, "the child's session closes", func() bool { return len(parentSessions()) <= len(before) })
	if after := parentSessions(); len(before) != 1 || !slices.Equal(before, after) {
		c.t.Errorf("the parent had the sessions %v before the fork, and %v after it", before, after)
	}
}

// checkForkDuringRefill forks while the parent has half of a block, and holds the lock of its connection.
func (c *contract) checkForkDuringRefill() {
	c.use("refill", "")
	c.run("take-500")

	unlock := c.lock()
	c.wantIDs(501)
	parent := c.awaitCall("")
	c.driver.send(c.t, "fork", c.sequence)
	c.awaitCall(parent)
	unlock()

	c.wantSuccess()
	child := c.wantChildID()

	c.run("take-500")
	if id := c.id(); id <= 1000 || id/1000 == child/1000 {
		c.t.Errorf("the parent continued with %d, and the child with %d; want a new block for each", id, child)
	}
}

// checkTimeout lets a response arrive after the program has stopped waiting for it.
func (c *contract) checkTimeout() {
	c.use("timeout", uncached)
	c.wantFreshID()

	unlock := c.lock()
	c.driver.send(c.t, c.item, c.sequence)
	c.awaitCall(c.awaitCall(""))
	unlock()

	c.wantSuccess()
	c.takeRows()
	c.wantFreshID()
}

// checkInterrupt lets a response arrive after an interrupt.
func (c *contract) checkInterrupt(way int) {
	c.use(fmt.Sprint("interrupt", way), uncached)
	c.wantFreshID()

	c.interrupt()
	c.wantFreshID()
}

// checkInterruptDuringRefill interrupts a caller that waits for the first block.
func (c *contract) checkInterruptDuringRefill() {
	c.use("interrupted_refill", "")

	ids := append(c.interrupt(), c.id(), c.id())
	if distinct := slices.Compact(slices.Sorted(slices.Values(ids))); len(distinct) != len(ids) {
		c.t.Errorf("got the IDs %v, want no duplicate", ids)
	}
}

// interrupt signals the driver during an insert, and returns the ID if the insert succeeds anyway. The driver confirms
// the signal with an additional "done".
func (c *contract) interrupt() []int64 {
	unlock := c.lock()
	c.driver.send(c.t, c.item, c.sequence)
	c.awaitCall("")
	must.OK(c.t, c.driver.process.Signal(syscall.SIGUSR1))
	outcome := c.driver.output(c.t)
	unlock()

	c.t.Logf("the interrupted call printed %q", outcome+c.driver.output(c.t))
	return c.takeRows()
}

// checkCanceledDefault is like checkInterrupt, for column_default.sql.
func (p *probe) checkCanceledDefault() {
	p.use("canceled", uncached)
	p.wantFreshID()

	unlock := p.lock()
	failure := make(chan string, 1)
	go func() { failure <- p.insert() }()
	p.awaitCall("")
	must.OK(p.t, p.shop.PgConn().CancelRequest(p.t.Context()))
	if got := <-failure; !strings.Contains(got, "canceling statement") {
		p.t.Errorf("%s: got the error %q, want a cancellation", p.sequence, got)
	}
	unlock()

	p.wantFreshID()
}

// checkRestarts restarts each server while the program has idle connections to it.
func (c *contract) checkRestarts() {
	c.use("restarts", uncached)
	c.wantFreshID()

	for _, stop := range []func() error{c.site.seqd.Stop, c.site.seqd.Kill9} {
		must.OK(c.t, stop())
		must.OK(c.t, c.site.seqd.Restart())
		c.seqd = sqltest.Connect(c.t, c.site.ids)
		c.wantFreshID()
	}

	connections := len(c.sessions(c.shop, "true"))
	must.OK(c.t, c.site.postgres.Shutdown())
	must.OK(c.t, c.site.postgres.Restart())
	c.shop = sqltest.Connect(c.t, c.site.shop)

	for range connections { // Each broken connection may fail one insert.
		c.insert()
	}
	c.takeRows()
	c.wantFreshID()
}

// checkBulkInserts runs the command "bulk" on a table that still has a sequence in PostgreSQL. The driver tries each of
// the ORM's ways to insert. It prints "stored N" after each that succeeds, and "rejected" after each expected error.
func (c *contract) checkBulkInserts() {
	const first = 100_000_000
	c.use("bulk", fmt.Sprint("START ", first))
	c.id() // A default that calls seqd must cause no warning.
	sqltest.Connect(c.t, c.site.shop).Exec("ALTER TABLE orders ALTER id SET DEFAULT nextval('orders_id_seq')")

	c.driver.send(c.t, "bulk", c.sequence)
	want := 0
	for line := range strings.Lines(c.driver.output(c.t)) {
		var rows int
		if _, err := fmt.Sscanf(line, "stored %d", &rows); err != nil && line != "rejected\n" {
			c.t.Error(line)
		}
		want += rows
	}

	if ids := c.takeRows(); want == 0 || len(ids) != want || ids[0] < first {
		c.t.Errorf("the rows have the IDs %v, want %d from seqd", ids, want)
	}
}

// checkNewTable lets the ORM create the table, and checks that PostgreSQL cannot generate IDs for it.
func (c *contract) checkNewTable() {
	c.use("table", "")
	sqltest.Connect(c.t, c.site.shop).Exec("DROP TABLE orders")
	c.run("create-table")
	c.wantIDs(1)

	err := c.shop.TryExec("INSERT INTO orders (item) VALUES ('without an ID')")
	if err == nil || !strings.Contains(err.Error(), `null value in column "id"`) {
		c.t.Errorf("an insert without an ID returned %v, want a NOT NULL violation", err)
	}
}

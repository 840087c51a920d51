package compat

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/sqltest"
)

// driver is a running program of testdata/applications. After its first rows, it reads lines of the form
// "ITEM SEQUENCE", and inserts one row for each with an ID from that sequence. It prints any error, and then "done".
// In place of an item, a line can have one of the commands that pages_contract_test.go describes.
type driver struct {
	in      io.Writer
	out     *bufio.Scanner
	process *os.Process
	role    string // Its role in seqd.
}

// send starts a command.
func (d *driver) send(t *testing.T, command, sequence string) {
	_, err := fmt.Fprintln(d.in, command, sequence)
	must.OK(t, err)
}

// output returns what the driver prints before the next "done". It kills a driver that takes too long.
func (d *driver) output(t *testing.T) (text string) {
	t.Helper()

	timeout := time.AfterFunc(patience, func() { _ = d.process.Kill() })
	defer timeout.Stop()

	for d.out.Scan() {
		if d.out.Text() == "done" {
			return text
		}
		text += d.out.Text() + "\n"
	}

	t.Fatalf("the program exited:\n%s", text)
	return ""
}

// probe inserts rows with one of the examples.
type probe struct {
	insert     func() (failure string)
	uncached   bool // The example makes a call for each ID, with any sequence.
	t          *testing.T
	item, role string
	seqd, shop *sqltest.Conn
	sequence   string
}

// probe returns a probe that inserts the given item.
func (d *driver) probe(t *testing.T, s *site, item string) *probe {
	p := &probe{
		t:        t,
		item:     item,
		role:     d.role,
		uncached: item == "pgxpool",
		seqd:     sqltest.Connect(t, s.ids),
		shop:     sqltest.Connect(t, s.shop),
	}
	p.insert = func() string {
		d.send(t, item, p.sequence)
		return d.output(t)
	}

	return p
}

// use makes the program switch to a new sequence.
func (p *probe) use(name, options string) {
	p.sequence = strings.ToLower(strings.ReplaceAll(p.item+"_"+name, "-", "_"))
	p.exec("CREATE SEQUENCE $s " + options + "; GRANT USAGE ON $s TO app")
}

// exec runs statements in seqd. In them, $s stands for the current sequence, and $r for the program's role.
func (p *probe) exec(sql string) {
	p.t.Helper()
	p.seqd.Exec(strings.NewReplacer("$s", p.sequence, "$r", p.role).Replace(sql))
}

// disconnect closes the program's sessions in seqd.
func (p *probe) disconnect() {
	p.exec("SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity WHERE usename = '$r'")
}

// id inserts a row, deletes it, and returns the ID that was stored.
func (p *probe) id() int64 {
	p.t.Helper()
	if failure := p.insert(); failure != "" {
		p.t.Fatalf("%s: %s", p.sequence, failure)
	}

	ids := p.takeRows()
	if len(ids) != 1 {
		p.t.Fatalf("%s: one insert stored the IDs %v", p.sequence, ids)
	}
	return ids[0]
}

// takeRows deletes the probe's rows, and returns their IDs in ascending order.
func (p *probe) takeRows() []int64 {
	p.t.Helper()

	// The rows from the sequence "orders" have seven digits.
	ids := sqltest.Column[int64](p.shop, "DELETE FROM orders WHERE id NOT BETWEEN 1e6 AND 1e7 RETURNING id")

	slices.Sort(ids)
	return ids
}

// wantFreshID expects an ID that seqd allocates during the call.
func (p *probe) wantFreshID() {
	p.t.Helper()

	before := sqltest.Value[int64](p.seqd, "SELECT nextval($1)", p.sequence)
	if id := p.id(); id <= before {
		p.t.Errorf("%s: the ID %d is stale, because %d was allocated before the call", p.sequence, id, before)
	}
}

func (p *probe) wantIDs(ids ...int64) {
	p.t.Helper()
	for _, want := range ids {
		if got := p.id(); got != want {
			p.t.Errorf("%s: got the ID %d, want %d", p.sequence, got, want)
		}
	}
}

// wantError expects the reason for an error. A program that has retried reports that seqd is unavailable.
func (p *probe) wantError(reason string) {
	p.t.Helper()
	if got := p.insert(); !strings.Contains(got, reason) || strings.Contains(got, "unavailable") {
		p.t.Errorf("%s: got the error %q, want %q without a retry", p.sequence, got, reason)
	}
}

// checkSequences checks that a program works with each kind of sequence, that it reports permanent errors at once,
// and that it continues when their cause is gone.
func (p *probe) checkSequences() {
	p.checkKinds()
	p.checkErrors()
}

// checkDefault checks that examples/sql/column_default.sql works with each kind of sequence, and after an error
// or a cancellation.
func checkDefault(t *testing.T, ids, shop string) {
	reportNotice := func(n *pgconn.Notice) { t.Errorf("unexpected notice: %s", n.Message) }
	conn := sqltest.Connect(t, shop, sqltest.OnNotice(reportNotice))
	defer conn.Close()

	p := &probe{t: t, seqd: sqltest.Connect(t, ids), shop: conn}
	for _, block := range []int{1, 50} {
		p.item = fmt.Sprint("block", block)
		p.uncached = block == 1
		p.insert = func() string {
			if err := conn.TryExec("INSERT INTO orders (id) VALUES (ids.next($1, $2))", p.sequence, block); err != nil {
				return err.Error()
			}
			return ""
		}

		p.use("exhausted", "MINVALUE -9223372036854775808 MAXVALUE -9223372036854775807")
		p.wantIDs(-1<<63, -1<<63+1)
		p.wantError("reached maximum value")
		p.checkKinds()
		p.checkCanceledDefault()
	}
}

func (p *probe) checkKinds() {
	const shuffled = "MINVALUE 100000000 MAXVALUE 999999999 WITH (values = shuffled, secret = '000102030405060708090a0b0c0d0e0f')"
	p.use("shuffled", shuffled)
	p.wantIDs(397184439) // See docs/time-ordered-and-shuffled.md.

	p.use("time", "WITH (values = time)")
	for range 3 {
		p.wantFreshID()
	}

	p.use("odd", "START 9007199254740993 INCREMENT 2") // A float64 cannot hold these values.
	p.wantIDs(1<<53+1, 1<<53+3, 1<<53+5)
	p.use("descending", "INCREMENT -1")
	p.wantIDs(-1, -2, -3)

	p.use("cached", "WITH (audit = blocks)") // Other options must not turn off the cache.
	p.wantIDs(1)
	last := sqltest.Value[int64](p.seqd, "SELECT last_value FROM "+p.sequence)

	if cached := last > 1; cached == p.uncached {
		p.t.Errorf("%s: last_value is %d after one ID", p.sequence, last)
	}
}

func (p *probe) checkErrors() {
	const largest = 1<<63 - 1
	p.use("exhausted", fmt.Sprint("START ", largest-2))
	p.wantIDs(largest-2, largest-1, largest) // The failed request for the next block must not hide these.
	p.wantError("reached maximum value")

	p.use("suspended", "MINVALUE 100000000 WITH (values = shuffled)")
	p.exec("SET check_function_bodies = off")
	p.exec("SELECT pg_catalog.setval('public.$s', 100000005, true)") // This is a dump that lacks the secret.
	p.exec("RESET check_function_bodies")
	p.wantError("suspended")

	p.use("repaired", "")
	p.exec("DROP SEQUENCE $s")
	p.wantError("does not exist")
	p.exec("CREATE SEQUENCE $s")
	p.wantError("permission denied")
	p.exec("GRANT USAGE ON $s TO app")

	for _, c := range []struct{ cause, reason, repair string }{
		{"GRANT with_password TO $r", "password", "REVOKE with_password FROM $r"},
		{"ALTER ROLE $r NOLOGIN", "not permitted to log in", "ALTER ROLE $r LOGIN"},
	} {
		p.exec(c.cause)
		p.disconnect()
		p.wantError(c.reason)
		p.exec(c.repair)
	}

	p.wantIDs(1)
}

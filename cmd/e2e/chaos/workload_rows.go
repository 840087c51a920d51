package chaos

import (
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

// fill replaces each # in a template by n.
func fill(template string, n int64) string {
	return strings.ReplaceAll(template, "#", strconv.FormatInt(n, 10))
}

// statements fills a template and splits it at semicolons.
func statements(template string, n int64) []string { return strings.Split(fill(template, n), "; ") }

// newLedger registers a table whose rows are markers. It must be called before the database is set up.
func (r *round) newLedger(table string) {
	r.setup = append(r.setup, "CREATE TABLE "+table+" (id bigint PRIMARY KEY, updated bool)")
	r.markerQueries = append(r.markerQueries, "SELECT 'row "+table+" ' || id FROM "+table,
		"SELECT 'update "+table+" ' || id FROM "+table+" WHERE updated")
}

// insert returns a statement that adds the transaction's row to a ledger, and records that effect.
func (t *txn) insert(ledger string) string {
	t.creates = append(t.creates, fill("row "+ledger+" #", t.id))
	return fill("INSERT INTO "+ledger+" VALUES (#)", t.id)
}

// swapLedger replaces a ledger by a copy, as a migration does.
func (c *client) swapLedger(table string) {
	t := c.start("table swap")
	defer t.finish()
	t.tolerated = undefinedTable
	swap := "LOCK TABLE @; CREATE TABLE copy# (id bigint PRIMARY KEY, updated bool); INSERT INTO copy# SELECT * FROM @; " +
		"DROP TABLE @; ALTER TABLE copy# RENAME TO @"
	t.run(append(statements(strings.ReplaceAll(swap, "@", table), t.id), t.insert("ledger"))...)
}

// undefinedTable is the error of a statement that waited for a relation that was dropped meanwhile.
const undefinedTable = "42P01"

// planRows adds the clients that change rows, call nextval and listen for notifications.
func (r *round) planRows() {
	r.newLedger("ledger")
	r.newLedger("swapped")
	r.setup = append(r.setup, "CREATE TABLE counter AS SELECT 0 AS n", "CREATE SEQUENCE plain",
		"CREATE SEQUENCE cached CACHE 20",
		"CREATE SEQUENCE per_node", "SECURITY LABEL FOR seqd ON SEQUENCE per_node IS 'order=node'")

	for node := range nodes {
		r.background(node, (*client).changeRows)
		r.background(node, (*client).nextval)

		r.background(node, func(c *client) {
			if c.oneIn(10) {
				c.swapLedger("swapped")
			} else {
				c.count()
			}
		})

		r.background(node, (*client).listen)
	}
}

// changeRows inserts rows into two tables. It then updates one row and deletes the other.
func (c *client) changeRows() {
	first := c.start("insert")
	first.tolerated = undefinedTable
	first.exec("BEGIN ISOLATION LEVEL " + pick(c.rand, []string{"READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"}))
	first.exec(first.insert("ledger"))
	first.exec(first.insert("swapped"))
	first.exec(fill("NOTIFY chaos, '#'", first.id))

	if !c.oneIn(10) { // The other transactions roll back.
		first.decide("COMMIT")
	}

	first.finish()
	if first.outcome != committed || c.oneIn(2) {
		return
	}

	t := c.start("update and delete")
	defer t.finish()

	t.tolerated = undefinedTable
	t.creates, t.drops = []string{fill("update swapped #", first.id)}, first.creates[:1]
	t.run(statements("UPDATE swapped SET updated = true WHERE id = #; DELETE FROM ledger WHERE id = #", first.id)...)
}

// count increments a gapless counter. A lost update appears as a duplicate value.
func (c *client) count() {
	t := c.start("counter")
	defer t.finish()

	t.exec("BEGIN")
	t.exec("UPDATE counter SET n = n + 1 RETURNING n")
	n := t.number()
	t.exec(t.insert("ledger"))

	if t.decide("COMMIT") {
		t.values = []value{{"counter", n}}
	}
}

func (c *client) nextval() {
	t := c.start("nextval")
	defer t.finish()

	sequence := pick(c.rand, []string{"plain", "cached", "per_node"})
	for range 3 {
		if t.decide("SELECT nextval('" + sequence + "')") {
			t.values = append(t.values, value{sequence, t.number()})
		}
	}
}

// listen records notifications until the connection or the workload ends.
func (c *client) listen() {
	r := c.r
	config := r.config(c.node)
	config.OnNotification = func(_ *pgconn.PgConn, n *pgconn.Notification) {
		id, _ := strconv.ParseInt(n.Payload, 10, 64)
		r.mu.Lock()
		defer r.mu.Unlock()
		r.history.notified[id] = true
	}

	conn, err := pgconn.ConnectConfig(r.working, config)
	if err != nil {
		sleep(r.working, 200*time.Millisecond)
		return
	}
	defer conn.Conn().Close()

	for err = conn.Exec(r.working, "LISTEN chaos").Close(); err == nil; {
		err = conn.WaitForNotification(r.working)
	}
}

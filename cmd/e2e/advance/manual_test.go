package advance

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/manual"
	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/ports"
	"seqd/cmd/e2e/harness/tooltest"
)

const (
	advancePage                 = "docs/advance.md"
	restorePage, restoreSection = "docs/backup-and-recovery.md", "Restore procedure"
)

const manualSequences = `
CREATE EXTENSION seqd_keys; CREATE SEQUENCE orders START 1000000; CREATE SEQUENCE events WITH (values = time);
CREATE SEQUENCE customer_numbers MINVALUE 10000000 MAXVALUE 99999999 WITH (values = shuffled);
CREATE SEQUENCE invoices START 1000 WITH (keys = gapless); CREATE TABLE counters (name text PRIMARY KEY, last bigint NOT NULL);
CREATE TABLE snowflake_time (number bigint PRIMARY KEY, reserved bigint NOT NULL);`

const manualTickets = "CREATE SEQUENCE tickets;"

const manualTables = `
CREATE TABLE orders (id bigserial PRIMARY KEY); CREATE TABLE events (id bigint PRIMARY KEY); CREATE TABLE archived_events (LIKE events);
CREATE TABLE customers (number integer UNIQUE); CREATE TABLE tickets (number bigint, tenant text DEFAULT 'acme', UNIQUE (tenant, number));
CREATE TABLE receipts (number bigint PRIMARY KEY);
CREATE TABLE documents (id text PRIMARY KEY, number_key text NOT NULL, number bigint, UNIQUE (number_key, number));`

// newShop returns a company with the names and the file of docs/advance.md.
func newShop(t *testing.T, sequences string) *company {
	c := &company{
		t:    t,
		dir:  t.TempDir(),
		node: ports.AddrForTest(t),
		eu:   tooltest.InPostgres(t, manualTables),
		us:   tooltest.InPostgres(t, manualTables),
	}
	c.start("old")
	c.ids.Exec(sequences)
	return c
}

// localize replaces the addresses and paths of the manual. It also disables the estimate of a restore, which could
// hide a fault.
func (c *company) localize(text string) string {
	const reader = " options=-crole=pg_read_all_data"
	return strings.NewReplacer("host=/run/seqd port=5433 dbname=ids user=postgres", c.ids.DSN(),
		"host=pg1 dbname=shop user=watcher", c.eu.DSN()+reader, "host=pg2 dbname=shop user=watcher", c.us.DSN()+reader,
		"sudo ", "", "seqd health", "seqd health --node "+c.node, "/var/lib/seqd", "data --skip 1",
		"/var/backups/seqd", "backup --data-dir data --skip 1", "/etc/seqd/", "").Replace(text)
}

var (
	transcript = regexp.MustCompile("(?s)```\n *\\$ ([^\n]*)\n(.*?)```")
	varying    = regexp.MustCompile(`(?m)was \d+|\d{7,}|^ +`)
	spaces     = regexp.MustCompile(` +`)
)

// followTranscript runs the command that a section shows with a prompt, and compares its output except for
// large numbers.
func (c *company) followTranscript(page, heading string) {
	c.t.Helper()
	c.save("ids.yaml", c.localize(manual.Code(c.t, advancePage, "The file")[0]))
	shown := transcript.FindStringSubmatch(manual.Section(c.t, page, heading))

	normal := func(text string) string { return spaces.ReplaceAllString(varying.ReplaceAllString(text, ""), " ") }
	if out := c.run(c.localize(shown[1]) + " 2>progress"); normal(out) != normal(shown[2]) {
		c.t.Errorf("%s shows:\n%s\nbut the output is:\n%s", page, shown[2], out)
	}
}

// TestAdvancePage follows docs/advance.md.
func TestAdvancePage(t *testing.T) {
	t.Parallel()

	c := newShop(t, manualSequences+manualTickets)
	c.eu.Exec(`INSERT INTO orders VALUES (17); INSERT INTO archived_events VALUES (262283421412098049); INSERT INTO receipts VALUES (88);
		INSERT INTO tickets VALUES (5, 'acme'), (9, 'bolt'); INSERT INTO documents VALUES ('a', 'acme/2026', 1000), ('b', 'acme/2026', 1002)`)
	c.us.Exec("INSERT INTO orders VALUES (1000412); INSERT INTO tickets VALUES (6, 'acme'); INSERT INTO documents VALUES ('c', 'acme/2026', 1001)")
	c.run(c.localize(commandsOf(t, advancePage, "The file")[0]))
	tooltest.WantLine(t, c.run("if seqd advance ids.yaml; then exit 1; fi"),
		"ids.yaml: line", "customer_numbers has no queries")

	c.followTranscript(advancePage, "Advancing")
	c.followTranscript(advancePage, "Checking")
	metrics := c.run("seqd advance ids.yaml --check --prometheus-file seqd-advance.prom", "cat seqd-advance.prom")
	tooltest.WantLine(t, metrics, "seqd_advance_up 1")
	tooltest.WantLine(t, metrics, `seqd_advance_ahead{database="postgres",kind="plain",name="public.orders"} 0`)

	for call, want := range map[string]int64{
		"nextval('orders')":                     1000413,
		"nextval('tickets', 'acme')":            7,
		"nextval('tickets', 'bolt')":            10,
		"(SELECT last FROM counters)":           88,
		"nextval('invoices', 'acme/2026', 'c')": 1001,
		"nextval('invoices', 'acme/2026', 'd')": 1003,
	} {
		if got := c.ids.Number("SELECT " + call); got != want {
			t.Errorf("%s = %d, want %d", call, got, want)
		}
	}
}

// useShop stores n IDs of each kind. The tables reject duplicates.
func (c *company) useShop(n int) {
	c.t.Helper()
	series := fmt.Sprintf(" FROM generate_series(1, %d)", n)
	tooltest.Store(c.ids, c.us, "orders", "SELECT nextval('orders')"+series)
	tooltest.Store(c.ids, c.eu, "events", "SELECT nextval('events')"+series)
	tooltest.Store(c.ids, c.us, "customers", "SELECT nextval('customer_numbers')"+series)
	tooltest.Store(c.ids, c.eu, "tickets", "SELECT nextval('tickets', 'acme')")
	tooltest.Store(c.ids, c.eu, "receipts",
		"INSERT INTO counters VALUES ('invoice', 1) ON CONFLICT (name) DO UPDATE SET last = counters.last + 1 RETURNING last")
}

// TestRestoreProcedure runs the commands of the manual. After the data was saved, the old server created a sequence,
// and returned IDs of every kind.
func TestRestoreProcedure(t *testing.T) {
	t.Parallel()

	for _, command := range []string{"seqd restore", "seqd cluster recover"} {
		t.Run(command, func(t *testing.T) {
			t.Parallel()

			c := newShop(t, manualSequences)
			c.addDocuments("'acme/2026'", "sss")

			if command == "seqd restore" {
				c.run("seqd backup backup --node " + c.node)
			} else { // A copy of the data directory stands for a node that lags behind.
				must.OK(t, errors.Join(c.server.Stop(),
					os.CopyFS(filepath.Join(c.dir, "data"), os.DirFS(filepath.Join(c.dir, "old")))))
				c.start("old")
			}

			c.ids.Exec(manualTickets + "SELECT seqd.advance('events', nextval('events') + (3600000::bigint << 22))")
			c.save("lost-changes.sql", manualTickets)
			c.useShop(12000)
			c.addDocuments("'acme/2026'", "sassww")
			must.OK(t, c.server.Kill9())

			c.followProcedure(command)
			c.useShop(500)
			c.wantGapless()

			n := c.ids.Number("SELECT count(*) FROM snowflake_time WHERE to_timestamp(reserved / 1000) BETWEEN now() AND now() + '1 hour'")
			if n != 1024 {
				t.Errorf("%d worker numbers are reserved", n)
			}

			tooltest.WantLine(t, tooltest.Seqd(t, 0, "health", "--node", c.node), "healthy")

			// A key offset would make the following commands fail for a sequence that never had keys.
			if n := c.ids.Number("SELECT count(*) FROM seqd.stat_keys() WHERE key_offset > 0"); n != 0 {
				t.Errorf("%d sequences have a key offset", n)
			}

			tooltest.Sync(c.ids, tooltest.InSeqd(t, "CREATE SEQUENCE orders"), 0, "--only", "orders")
			c.run(`"${PSQL%psql}pg_dump" "$IDS" -t orders --no-comments --no-security-labels`)
		})
	}
}

// TestRehearsal restores a test copy while production stores IDs. The real step 3 must fail, and lead to the
// right steps.
func TestRehearsal(t *testing.T) {
	t.Parallel()

	const section = "Restoring a test copy"
	blocks := commandsOf(t, "docs/backup.md", section)

	c := newShop(t, manualSequences+manualTickets)
	c.useShop(3)
	c.addDocuments("'k'", "s")
	c.run("seqd backup seqd.backup --node " + c.node)

	stop := c.eu.Write("INSERT INTO tickets SELECT max(number) + 1 FROM tickets; SELECT pg_sleep(0.01)")
	defer stop()

	restore, start, _ := strings.Cut(blocks[0], "\n")
	tooltest.WantLine(t, c.run(restore), "leave production and its archive alone")
	c.node = ports.AddrForTest(t)
	args := strings.Fields(strings.TrimPrefix(strings.TrimSpace(start), "seqd --data-dir "))
	resume := strings.ReplaceAll(blocks[2], "-h 127.0.0.1 -p 5433 -U postgres -d ids", `"$IDS"`)

	// Without the copy's flags, the server stands for production during a real restore.
	c.start(args[0])
	c.run("set +e", resume, "true")
	c.wantHold(true)
	wantSuspended(c.ids, "nextval('orders')")
	must.OK(t, c.server.Stop())

	c.start(args[0], args[1:]...)
	c.save("copy.yaml", c.localize(manual.Code(t, advancePage, "The file")[0]))

	out := c.run("seqd advance copy.yaml --resume || test $? = 2")
	tooltest.WantLine(t, out, "error: tickets: ", "In a real restore, stop the applications", section)
	tooltest.WantLine(t, out, "has resumed nothing")

	tooltest.WantLine(t, c.run(blocks[1]), "A run would pass all stored IDs, resume the sequences, and end the hold.")
	c.run(resume)

	tooltest.WantLine(t, tooltest.Seqd(t, 0, "health", "--node", c.node), "healthy")
	c.ids.Exec("SELECT nextval('orders'), nextval('events'), nextval('customer_numbers'), nextval('tickets', 'acme')")
}

// After a restore that has lost nothing, the command has no key to load. seqd.resume rejects that, but the
// command must not.
func TestResumeOfCurrentKeysIsSilent(t *testing.T) {
	t.Parallel()

	c := newShop(t, manualSequences+manualTickets)
	c.useShop(3)
	c.addDocuments("'k'", "ss")
	c.run("seqd backup backup --node " + c.node)
	c.restore("")

	c.save("ids.yaml", c.localize(manual.Code(t, advancePage, "The file")[0]))
	out := c.run("seqd advance ids.yaml --resume --margin 0")
	if strings.Contains(out, "since the restore") || !strings.Contains(out, "The hold has ended") {
		t.Errorf("the command printed:\n%s", out)
	}
}

// TestRenumberADuplicate follows the hint for two documents with one number, during a hold. seqd knows only the
// document "b".
func TestRenumberADuplicate(t *testing.T) {
	t.Parallel()

	for renumbered, kept := range map[string]string{"b": "c", "c": "b"} {
		t.Run(renumbered, func(t *testing.T) {
			t.Parallel()

			c := newShop(t, manualSequences+manualTickets+
				"INSERT INTO sequence_requests VALUES ('invoices', 'k', 'a', 1000), ('invoices', 'k', 'b', 1001)")
			c.eu.Exec("INSERT INTO documents VALUES ('a', 'k', 1000), ('b', 'k', 1001)")
			c.us.Exec("INSERT INTO documents VALUES ('c', 'k', 1001)")
			c.useShop(3)
			c.run("seqd backup backup --node " + c.node)
			c.restore("")
			c.save("ids.yaml", c.localize(manual.Code(t, advancePage, "The file")[0]))
			tooltest.WantLine(t, c.run("if seqd advance ids.yaml --resume; then exit 1; fi"),
				"both have the number 1001", "to NULL", "from sequence_requests")

			for _, db := range []*tooltest.Database{c.eu, c.us} {
				db.Exec("UPDATE documents SET number = NULL WHERE id = '" + renumbered + "'")
			}

			c.ids.Exec("DELETE FROM sequence_requests WHERE sequence = 'invoices'::regclass AND key = 'k' AND request = '" + renumbered + "'")
			tooltest.WantLine(t, c.run("seqd advance ids.yaml --resume"), "The hold has ended")

			for document, want := range map[string]int64{kept: 1001, renumbered: 1002} {
				if got := c.ids.Number("SELECT nextval('invoices', 'k', '" + document + "')"); got != want {
					t.Errorf("document %s gets the number %d, want %d", document, got, want)
				}
			}
		})
	}
}

var otherSource = regexp.MustCompile(`--merge|--from-archive|--dry-run`)

// followProcedure runs the procedure with the given command in step 2. TestDebianPackage compares the output of that
// command, and runs the lines that control the service.
func (c *company) followProcedure(command string) {
	t := c.t
	out := ""
	for line := range strings.Lines(strings.Join(commandsOf(t, restorePage, restoreSection), "\n")) {
		if strings.HasPrefix(line, "sudo "+command) && !otherSource.MatchString(line) {
			out = c.run(c.localize(line))
		}
	}

	tooltest.WantLine(t, out, c.localize(transcript.FindStringSubmatch(manual.Section(t, restorePage, restoreSection))[1]))
	c.start("data")
	c.followChecks("Repeating the lost changes")

	c.ids.Exec(manual.Code(t, "docs/worker-ids.md", "After a restore")[0])
	c.followTranscript(restorePage, restoreSection)
	c.followChecks("3. Advance and resume the sequences")
}

// followChecks runs the indented commands of a section of the procedure, and compares their output.
func (c *company) followChecks(heading string) {
	for _, block := range manual.Blocks(manual.Section(c.t, restorePage, heading)) {
		for i, command := range block.Commands {
			if strings.HasPrefix(block.Shown[i], "degraded:") {
				command += " || test $? = 1"
			}
			must.OK(c.t, manual.CheckOutput(command, block.Shown[i], c.run(c.localize(command))))
		}
	}
}

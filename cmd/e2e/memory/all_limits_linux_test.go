package memory

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"seqd/cmd/e2e/harness/memorylimit"
	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/ports"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testskip"
)

// TestAllLimitsAtOnce checks the promise of docs/reference.md: a node keeps running when all of its limits are full,
// including their reserves, and every sequence has been used.
func TestAllLimitsAtOnce(t *testing.T) {
	testskip.FullRun(t)
	testskip.Slow(t, testskip.TakesLong)

	for name, c := range map[string]struct {
		memory int64
		flags  []string
	}{
		"1GiB":   {1 << 30, nil},
		"512MiB": {512 << 20, []string{"--table-memory=32MiB", "--max-message-size=32MiB"}},
	} {
		t.Run(name, func(t *testing.T) {
			dir := dirOnDisk(t)
			n := startCapped(t, c.memory, dir, c.flags)
			stopScraping := n.scrape()
			defer stopScraping()

			n.admin.Exec("CREATE EXTENSION seqd_keys; " +
				numbered("CREATE ROLE r#; CREATE SCHEMA AUTHORIZATION r#;", roles) +
				numbered("SET ROLE r#; CREATE SEQUENCE keyed; CREATE TABLE t (n int UNIQUE, v text UNIQUE);", roles) +
				"RESET ROLE")
			n.admin.Exec("CREATE DATABASE model")
			n.run("model", numbered("CREATE TABLE t# (id serial);", sequencesPerCopy))

			// The sequences come first, because full definitions would reject them, but not the other way around.
			// Dropped sequences must not keep their memory.
			n.fillSequences()
			n.useSequences()
			n.dropCopies()
			n.fillSequences()
			n.fillDefinitions()
			n.fillKeys()
			n.fillRows()
			n.useSequences()
			n.fillSessions()
			n.sendMessage(int(c.memory/16) - 1024)
			n.admin.Exec("CHECKPOINT")
			n.useSequences()
			n.report("a snapshot")

			stopScraping()
			must.OK(t, n.Kill9())

			copies := n.copies
			n = startCapped(t, c.memory, dir, c.flags)
			n.copies = copies
			n.useSequences()
		})
	}
}

const (
	// roles is the number of roles that fill each limit. The first takes the limit itself, and the others its reserve.
	roles            = 12
	sequencesPerCopy = 250
	// steps is the number of changes that fill a limit. Each is small enough for the reserve.
	steps = 256
)

// dirOnDisk returns a temporary directory for the data of a server under a memory limit. TMPDIR may be a file system in
// memory, whose files would count against that limit.
func dirOnDisk(t *testing.T) string {
	dir, err := os.MkdirTemp("/var/tmp", "seqd-test-")
	must.OK(t, err)
	t.Cleanup(func() { must.OK(t, os.RemoveAll(dir)) })
	return dir
}

// cappedNode is a server under a memory limit.
type cappedNode struct {
	*memorylimit.Server
	t      *testing.T
	web    string // Address of the admin port.
	admin  *sqltest.Conn
	copies []string // Names of the copies of the database model.
}

func startCapped(t *testing.T, memory int64, dir string, flags []string) *cappedNode {
	web := ports.AddrForTest(t)
	server, err := memorylimit.Start(memory, seqdserver.Options{
		DataDir: dir,
		Args:    append([]string{"--admin-listen", web, "--log-level=warn"}, flags...),
	})
	must.OK(t, err)
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("peak %d MiB\n%s", server.Peak()>>20, server.Tail())
		}
		must.OK(t, server.Close())
	})

	if server.NoCgroup != nil {
		fmt.Fprintf(os.Stderr, "\n*** NOTE: %s uses a watchdog instead of a cgroup: %v ***\n\n",
			t.Name(), server.NoCgroup)
	}

	return &cappedNode{Server: server, t: t, web: web, admin: sqltest.Connect(t, server.DSN())}
}

// run runs statements in a new session.
func (n *cappedNode) run(database, sql string) {
	n.t.Helper()
	conn := sqltest.Connect(n.t, n.DSN(), func(c *pgx.ConnConfig) { c.Database = database })
	defer conn.Close()
	conn.Exec(sql)
}

// get returns a page of the admin port.
func (n *cappedNode) get(path string) (string, error) {
	response, err := http.Get("http://" + n.web + path)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()

	if response.StatusCode != http.StatusOK {
		return "", fmt.Errorf("GET %s: %s", path, response.Status)
	}

	page, err := io.ReadAll(response.Body)
	return string(page), err
}

// scrape keeps fetching the metrics and the web console, until the returned function is called.
func (n *cappedNode) scrape() (stop func()) {
	done := make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() {
		for {
			for _, path := range []string{"/metrics", "/"} {
				if _, err := n.get(path); err != nil {
					n.t.Error(err)
					return
				}
			}

			select {
			case <-done:
				return
			case <-time.After(time.Second):
			}
		}
	})

	return sync.OnceFunc(func() {
		close(done)
		wg.Wait()
	})
}

func (n *cappedNode) metric(name string) int {
	n.t.Helper()
	page, err := n.get("/metrics")
	must.OK(n.t, err)

	_, rest, _ := strings.Cut(page, "\n"+name+" ")
	text, _, _ := strings.Cut(rest, "\n")
	value, err := strconv.ParseFloat(text, 64)
	must.OK(n.t, err)
	return int(value)
}

func (n *cappedNode) report(after string) {
	n.t.Helper()
	n.t.Logf("after %s: peak %d MiB, limit for sessions %d MiB",
		after, n.Peak()>>20, n.metric("seqd_session_memory_limit_bytes")>>20)
}

// fill lets each role repeat a change until it fails with the given message. The second argument of change is unique.
func (n *cappedNode) fill(message string, change func(role string, i int) error) {
	n.t.Helper()
	i := 0
	for r := range roles {
		var err error
		for ; err == nil; i++ {
			err = change(fmt.Sprint("r", r), i)
		}

		if sqltest.Code(err) != "53200" || !strings.Contains(err.Error(), message) {
			n.t.Fatalf("got %v, want 53200 with %q", err, message)
		}
	}

	n.report(strconv.Quote(message))
}

func (n *cappedNode) tryAs(role, sql string) error {
	return n.admin.TryExec("SET LOCAL ROLE " + role + "; " + sql)
}

func (n *cappedNode) fillSequences() {
	n.fill("sequences in all databases", func(role string, i int) error {
		name := fmt.Sprint("copy", i)
		err := n.admin.TryExec("CREATE DATABASE " + name + " TEMPLATE model OWNER " + role)
		if err == nil {
			n.copies = append(n.copies, name)
		}
		return err
	})
}

func (n *cappedNode) useSequences() {
	for _, name := range n.copies {
		n.run(name, "SELECT count(nextval(seqrelid)) FROM pg_sequence")
	}
	n.report(fmt.Sprintf("using %d sequences", len(n.copies)*sequencesPerCopy))
}

func (n *cappedNode) dropCopies() {
	for _, name := range n.copies {
		n.admin.Exec("DROP DATABASE " + name)
	}
	n.copies = nil
}

func (n *cappedNode) fillDefinitions() {
	const tableBytes = 2000
	count := n.metric("seqd_catalog_memory_limit_bytes") / steps / tableBytes
	columns := numbered("c# int, ", 9) + "name text"

	n.fill("object definitions", func(role string, i int) error {
		return n.tryAs(role, numbered(fmt.Sprintf("CREATE TABLE t%d_# (%s);", i, columns), count))
	})
}

func (n *cappedNode) fillKeys() {
	const keyBytes = 200
	count := n.metric("seqd_key_memory_limit_bytes") / steps / keyBytes

	n.fill("keys and requests", func(role string, _ int) error {
		return n.tryAs(role, fmt.Sprintf(
			"SELECT cardinality(nextvals('keyed', array_agg(rpad(gen_random_uuid()::text, %d)))) FROM generate_series(1, %d)",
			keyBytes, count))
	})
}

func (n *cappedNode) fillRows() {
	const rowBytes = 200
	count := n.metric("seqd_table_memory_limit_bytes") / steps / rowBytes

	n.fill("table memory", func(role string, i int) error {
		return n.tryAs(role, fmt.Sprintf("INSERT INTO t SELECT g, rpad(g::text, %d) FROM generate_series(%d, %d) g",
			rowBytes/2, i*count, (i+1)*count-1))
	})
}

// fillSessions opens sessions that keep about 10 MB each, until the server rejects or terminates one of them.
func (n *cappedNode) fillSessions() {
	for n.metric("seqd_memory_rejections_total")+n.metric("seqd_memory_victims_total") == 0 {
		if err := sqltest.Connect(n.t, n.DSN()).TryExec(heldCursors(100)); err != nil && sqltest.Code(err) != "53200" {
			n.t.Fatal(err)
		}
	}
	n.report("filling the sessions")
}

// sendMessage sends a large statement. The server may reject it for lack of memory.
func (n *cappedNode) sendMessage(bytes int) {
	err := query("SELECT 1 --"+strings.Repeat("x", bytes))(n.t, connect(n.t, n.Server.Server))
	if err != nil && sqltest.Code(err) != "53200" {
		n.t.Fatal(err)
	}
}

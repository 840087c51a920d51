package advance

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/manual"
	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/tooltest"
)

// oddKey needs quoting in SQL, in an array, in psql and in COPY.
const oddKey = `E'it''s "ü", \\.\n\t:ids $$'`

// company has two PostgreSQL databases that share the sequences of one seqd server.
type company struct {
	t           *testing.T
	dir, node   string
	server      *seqdserver.Server
	ids, eu, us *tooltest.Database
	documents   []*tooltest.Database // The database of each document, by ID.
}

func (c *company) start(dataDir string, flags ...string) {
	c.server = seqdserver.ForTest(c.t, seqdserver.Options{
		DataDir: filepath.Join(c.dir, dataDir),
		Args:    append([]string{"--cluster-listen", c.node}, flags...),
	})
	c.ids = tooltest.On(c.t, c.server, "postgres")
}

func (c *company) save(file, text string) {
	must.OK(c.t, os.WriteFile(filepath.Join(c.dir, file), []byte(text), 0o600))
}

// run runs commands with the variables of the procedure.
func (c *company) run(commands ...string) string {
	c.t.Helper()
	return tooltest.Shell(c.t, c.dir,
		append([]string{fmt.Sprintf("IDS='%s' EU='%s' US='%s'", c.ids.DSN(), c.eu.DSN(), c.us.DSN())}, commands...))
}

// commandsOf returns the blocks of shell commands in a section, without those in its scripts.
func commandsOf(t *testing.T, page, heading string) (blocks []string) {
	for _, b := range manual.Blocks(regexp.MustCompile("(?s)```.*?```").
		ReplaceAllString(manual.Section(t, page, heading), "")) {
		blocks = append(blocks, strings.TrimSpace(strings.Join(b.Commands, "\n")))
	}
	return blocks
}

// addDocuments creates a document for each letter, in the two databases in turn. A document is [w]aiting for its first
// call, has been [a]llocated a number that it has not stored, or has [s]tored it.
func (c *company) addDocuments(key, states string) {
	for _, state := range states {
		id := len(c.documents)
		db := []*tooltest.Database{c.eu, c.us}[len(c.documents)%2]
		c.documents = append(c.documents, db)
		db.Exec(fmt.Sprintf("INSERT INTO documents VALUES (%d, %s)", id, key))

		if state == 'w' {
			continue
		}
		if n := c.ids.Number(fmt.Sprintf("SELECT nextval('invoices', %s, '%d')", key, id)); state == 's' {
			db.Exec(fmt.Sprintf("UPDATE documents SET number = %d WHERE id = '%d'", n, id))
		}
	}
}

// wantGapless retries the request of every document.
func (c *company) wantGapless() {
	c.t.Helper()
	numbers := map[string][]int64{}
	for id, db := range c.documents {
		var key string
		var stored *int64
		must.OK(c.t, db.Conn.QueryRow(c.t.Context(), "SELECT number_key, number FROM documents WHERE id = $1",
			fmt.Sprint(id)).
			Scan(&key, &stored))
		n := c.ids.Number("SELECT nextval('invoices', $1, $2)", key, fmt.Sprint(id))
		numbers[key] = append(numbers[key], n)
		if stored != nil && *stored != n {
			c.t.Errorf("document %d has the number %d, but its retry returns %d", id, *stored, n)
		}
	}

	for key, list := range numbers {
		for i, n := range slices.Sorted(slices.Values(list)) {
			if n != int64(1000+i) {
				c.t.Fatalf("key %q has a gap or a duplicate: %v", key, list)
			}
		}
	}
}

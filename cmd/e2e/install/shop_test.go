package install

import (
	"fmt"
	"net"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/sqltest"
)

// shop is an application that stores the IDs of the sequences orders and jobs in PostgreSQL. To save a second server,
// its tables are in the archive's database.
type shop struct {
	t    *testing.T
	addr string // The address at which the nodes reach PostgreSQL.
	db   *sqltest.Conn
	seqd func(sql string) string // Runs a query on the cluster.
	last map[string]int          // The last ID of each sequence.
}

// burst is the number of IDs that one use takes from each sequence. It exceeds a restore's estimate plus the default
// margin, so only the stored IDs or the operator's N can prevent a duplicate.
const burst = 4_000_000

func newShop(t *testing.T, l net.Listener, seqd func(sql string) string) *shop {
	_, dsn := serveArchive(t, l)
	s := &shop{t: t, addr: l.Addr().String(), db: sqltest.Connect(t, dsn), seqd: seqd, last: map[string]int{}}
	s.db.Exec("CREATE TABLE orders (id bigint); CREATE TABLE jobs (id bigint); GRANT SELECT ON orders, jobs TO seqd")
	s.seqd("CREATE SEQUENCE IF NOT EXISTS orders; CREATE SEQUENCE jobs")
	return s
}

// file returns ids.yaml, with the line for seqd that a text of the manual shows for the given port.
func (s *shop) file(text, port string) string {
	server := regexp.MustCompile("seqd: host=\\S+ port=" + port + "[^`\n]*").FindString(text)
	return server + fmt.Sprintf(`
databases:
  shop: postgres://seqd:secret@%s/seqd
sequences:
  orders: {keys: none, queries: {shop: SELECT id FROM orders}}
  jobs: {keys: none, queries: {shop: SELECT id FROM jobs}}
`, s.addr)
}

// use checks that both sequences continue after their last IDs. It then takes many IDs, and stores the last one.
func (s *shop) use() {
	s.t.Helper()

	for _, name := range []string{"orders", "jobs"} {
		if id := s.number(fmt.Sprintf("SELECT nextval('%s')", name)); id <= s.last[name] {
			s.t.Errorf("%s returned %d after %d", name, id, s.last[name])
		}

		s.last[name] = s.number(fmt.Sprintf("SELECT last FROM seqd.nextval_range('%s', %d)", name, burst))
		s.db.Exec("INSERT INTO "+name+" VALUES ($1)", s.last[name])
	}
}

func (s *shop) number(sql string) int {
	s.t.Helper()
	n, err := strconv.Atoi(strings.TrimSpace(s.seqd(sql)))
	must.OK(s.t, err)
	return n
}

// finishJobs deletes all stored IDs of jobs, so that seqd advance cannot resume that sequence.
func (s *shop) finishJobs() { s.db.Exec("DELETE FROM jobs") }

func (s *shop) dropArchive() { s.db.Exec("DROP TABLE seqd_archive") }

var printedSteps = regexp.MustCompile(`(?s)\nIn database \w+, run:\n(.*)\nThen end the hold:\s+([^\n]+)\n`)

// nextSteps returns the statement that seqd advance has printed, with a number for N, and the command after it.
func (s *shop) nextSteps(output string) (statement, command string) {
	s.t.Helper()

	m := printedSteps.FindStringSubmatch(output)
	if m == nil {
		s.t.Fatalf("seqd advance has printed no statement:\n%s", output)
	}

	return strings.Replace(m[1], " N ", fmt.Sprintf(" %d ", 2*burst), 1), m[2]
}

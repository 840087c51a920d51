package e2e

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/ports"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/seqd/tools/proc"
)

// archivePassword must appear in no output of seqd.
const archivePassword = "hunter2"

// archiveSite is a PostgreSQL with one or more nodes, which can be running without being ready.
type archiveSite struct {
	t     *testing.T
	pg    *pgserver.Server
	url   string
	nodes []*archiveNode
	seen  map[string]bool // The IDs that allocate has received.
	calls int             // Number of calls of allocate.
}

type archiveNode struct {
	*proc.Process
	dir, sql, peer, admin string
	binary                string // The path of an earlier release. Empty means the build under test.
}

func newArchiveSite(t *testing.T, nodes int) *archiveSite {
	pgserver.Require(t)
	t.Parallel()

	s := &archiveSite{t: t, seen: map[string]bool{}}
	s.newPostgres()
	for range nodes {
		s.nodes = append(s.nodes, newArchiveNode(t))
	}

	return s
}

func newArchiveNode(t *testing.T) *archiveNode {
	return &archiveNode{
		dir:   filepath.Join(t.TempDir(), "data"),
		sql:   ports.AddrForTest(t),
		peer:  ports.AddrForTest(t),
		admin: ports.AddrForTest(t),
	}
}

// newPostgres starts a PostgreSQL, and prepares it as the manual of 0.6.0 did: with a schema instead of a database.
func (s *archiveSite) newPostgres() {
	s.pg = pgserver.ForTest(s.t, pgserver.Options{
		Fsync: true,
		Files: map[string]string{
			"data/pg_hba.conf": "host all,replication postgres all trust\nhost all all all scram-sha-256\n",
		},
	})
	s.postgres("CREATE ROLE seqd LOGIN PASSWORD '" + archivePassword + "'; CREATE SCHEMA seqd AUTHORIZATION seqd")
	s.url = "postgres://seqd:" + archivePassword + "@" + s.pg.Addr() + "/postgres?search_path=seqd"
}

// archiveDSN returns the URL for a superuser's session on a node, or on the PostgreSQL.
func archiveDSN(addr string) string {
	return "postgres://postgres:initial@" + addr + "/postgres?sslmode=disable"
}

// ask returns the values of the last statement separated by spaces, or the error.
func (s *archiveSite) ask(addr, sql string) string {
	ctx, cancel := context.WithTimeout(s.t.Context(), seqdserver.StartTimeout)
	defer cancel()

	rows, err := sqltest.TryRun(ctx, archiveDSN(addr), sql)
	if err != nil {
		return s.failure(err)
	}

	return s.public(rows.Text())
}

func (s *archiveSite) failure(err error) string {
	e := new(pgconn.PgError)
	errors.As(err, &e)
	return s.public(fmt.Sprintf("failed: %v %s %s", err, e.Detail, e.Hint))
}

// sql is like ask, but the statements must succeed.
func (s *archiveSite) sql(addr, sql string) string {
	s.t.Helper()
	got := s.ask(addr, sql)
	if strings.HasPrefix(got, "failed: ") {
		s.t.Fatalf("%s %s", sql, got)
	}
	return got
}

func (s *archiveSite) postgres(sql string) string {
	s.t.Helper()
	return s.sql(s.pg.Addr(), sql)
}

// public checks that an output does not contain the password, and returns it.
func (s *archiveSite) public(output string) string {
	if strings.Contains(output, archivePassword) {
		s.t.Errorf("this output shows the password:\n%s", output)
	}
	return output
}

// flagsOf returns all flags of a node.
func (s *archiveSite) flagsOf(n *archiveNode, flags []string) []string {
	args := append([]string{
		"--data-dir", n.dir, "--listen", n.sql, "--cluster-listen", n.peer, "--admin-listen", n.admin,
	}, flags...)
	if len(s.nodes) == 1 {
		return args
	}

	for _, other := range s.nodes {
		args = append(args, "--join", other.peer)
	}

	return args
}

// create creates a cluster, and starts its nodes without waiting for them.
func (s *archiveSite) create(flags ...string) {
	s.t.Helper()
	s.expect(`^0 .*created cluster`, s.run(nil, append([]string{"init"}, s.flagsOf(s.nodes[0], flags)...)...))
	s.restartAll(flags...)
}

// start starts a node without waiting for it.
func (s *archiveSite) start(n *archiveNode, flags ...string) {
	cmd := seqdserver.Cmd(s.t.Context(), s.flagsOf(n, flags)...)
	cmd.Path = cmp.Or(n.binary, cmd.Path)
	p, err := proc.Start(cmd, syscall.SIGKILL, func(line string) { s.public(line) })
	must.OK(s.t, err)
	n.Process = p

	s.t.Cleanup(func() {
		<-p.Done()
		if s.t.Failed() {
			s.t.Logf("server log of %s with %q:\n%s", n.sql, flags, p.Tail())
		}
	})
}

// stop stops a node if it is running, which must succeed.
func (s *archiveSite) stop(n *archiveNode) {
	s.t.Helper()
	if n.Process != nil {
		must.OK(s.t, n.Stop(syscall.SIGTERM, seqdserver.StopTimeout))
		if n.ExitCode() != 0 {
			s.t.Fatalf("exit status %d after SIGTERM", n.ExitCode())
		}
		n.Process = nil
	}
}

// restartAll restarts the nodes without waiting for them.
func (s *archiveSite) restartAll(flags ...string) {
	s.t.Helper()
	for _, n := range s.nodes {
		s.stop(n)
		s.start(n, flags...)
	}
}

// roll restarts one node at a time, and allocates IDs in between.
func (s *archiveSite) roll(flags ...string) {
	s.t.Helper()
	for _, n := range s.nodes {
		s.stop(n)
		s.start(n, flags...)
		s.allocate()
	}
}

func (s *archiveSite) kill(nodes ...*archiveNode) {
	for _, n := range nodes {
		must.OK(s.t, n.Stop(syscall.SIGKILL, seqdserver.StopTimeout))
		n.Process = nil
	}
}

// loseDisks kills the nodes, and deletes their data.
func (s *archiveSite) loseDisks() {
	s.kill(s.nodes...)
	for _, n := range s.nodes {
		must.OK(s.t, os.RemoveAll(n.dir))
	}
}

// seqd runs a command that has the archive's URL in its environment, as in a container.
func (s *archiveSite) seqd(args ...string) string {
	return s.run([]string{"SEQD_ARCHIVE=" + s.url}, args...)
}

// run runs a command of the first node's release with additional variables. It returns the exit status and the output,
// as in "0 healthy".
func (s *archiveSite) run(env []string, args ...string) string {
	ctx, cancel := context.WithTimeout(s.t.Context(), seqdserver.StartTimeout)
	defer cancel()
	cmd := seqdserver.Cmd(ctx, args...)
	if len(s.nodes) > 0 {
		cmd.Path = cmp.Or(s.nodes[0].binary, cmd.Path)
	}
	cmd.Env = append(cmd.Env, env...)
	out, _ := cmd.CombinedOutput()
	return s.public(fmt.Sprintf("%d %s", cmd.ProcessState.ExitCode(), out))
}

// get returns the status and the body of a page of the admin port, or the error.
func (s *archiveSite) get(n *archiveNode, path string) string {
	r, err := (&http.Client{Timeout: seqdserver.StartTimeout}).Get("http://" + n.admin + path)
	if err != nil {
		return err.Error()
	}
	defer r.Body.Close()

	body, _ := io.ReadAll(r.Body) // A truncated body fails the caller's check.
	return s.public(fmt.Sprintf("%d %s", r.StatusCode, body))
}

// expect checks that an output matches a pattern, and returns the pattern's last group.
func (s *archiveSite) expect(pattern, output string) string {
	s.t.Helper()
	m := regexp.MustCompile("(?s)" + pattern).FindStringSubmatch(output)
	if m == nil {
		s.t.Fatalf("want %s, got:\n%s", pattern, output)
	}
	return m[len(m)-1]
}

// await is like expect, but polls.
func (s *archiveSite) await(pattern string, output func() string) string {
	s.t.Helper()
	got := ""
	re := regexp.MustCompile("(?s)" + pattern)
	for range seqdserver.Attempts() {
		got = output()
		if re.MatchString(got) {
			break
		}
	}

	return s.expect(pattern, got)
}

// awaitCommand repeats a command for the first node until its result matches a pattern.
func (s *archiveSite) awaitCommand(pattern string, command ...string) string {
	s.t.Helper()
	return s.await(pattern, func() string { return s.seqd(append(command, "--node", s.nodes[0].peer)...) })
}

func (s *archiveSite) awaitAttached() {
	s.t.Helper()
	s.awaitCommand(`archive: +attached, postgres://`+s.pg.Addr(), "cluster", "status")
	s.awaitCommand(`^0 healthy`, "health")
}

// lead makes a node the leader.
func (s *archiveSite) lead(n *archiveNode) {
	s.t.Helper()
	id := s.await(`(?m)^(\S+) +`+regexp.QuoteMeta(n.peer)+`\s`, func() string {
		return s.seqd("cluster", "status", "--node", n.peer)
	})
	s.awaitCommand(`^0 `, "cluster", "transfer", id)
}

// awaitWaiting waits until a node is live but unready, and gives the reason to clients and health checks.
func (s *archiveSite) awaitWaiting(n *archiveNode, reason string) string {
	s.t.Helper()
	s.await(`^503 .*`+reason, func() string { return s.get(n, "/readyz") })
	s.expect(`^200 ok`, s.get(n, "/healthz"))
	s.await(`^failed: .*`+reason, func() string { return s.ask(n.sql, "SELECT nextval('plain')") })
	s.await(`^2 .*`+reason, func() string { return s.seqd("health", "--node", n.peer) })
	return s.await(reason, n.Tail)
}

// archiveRestoreHint matches the ID of the lost cluster.
const archiveRestoreHint = `--from-archive (\w{26})`

// restore loses all disks, starts the nodes, and restores the archive beside the first of them.
func (s *archiveSite) restore(flags ...string) {
	s.t.Helper()
	s.loseDisks()
	s.restartAll(flags...)
	id := ""
	for _, n := range s.nodes {
		id = s.awaitWaiting(n, archiveRestoreHint)
	}

	s.expect(`^0 .*restored cluster `+id, s.seqd("restore", "--data-dir", s.nodes[0].dir, "--from-archive", id))
	s.allocate()
	s.awaitAttached()
}

const archiveSchema = `CREATE EXTENSION seqd_keys; CREATE SEQUENCE plain; CREATE SEQUENCE invoices;
	CREATE SEQUENCE events WITH (values = time);`

// initFlag returns a flag that creates the sequences for allocate.
func (s *archiveSite) initFlag() string {
	path := filepath.Join(s.t.TempDir(), "init.sql")
	must.OK(s.t, os.WriteFile(path, []byte(archiveSchema), 0o600))
	return "--init=" + path
}

// allocate waits for each node, and checks that its IDs are new and that gapless numbers continue exactly.
func (s *archiveSite) allocate() {
	s.t.Helper()
	for _, n := range s.nodes {
		s.await(`^200`, func() string { return s.get(n, "/readyz") })
		s.calls++
		query := fmt.Sprintf("SELECT nextval('invoices', 'acme', 'doc-%d'), nextval('plain'), nextval('events')",
			s.calls)
		got := s.await(`^\d.*`, func() string { return s.ask(n.sql, query) })
		s.record(s.expect(fmt.Sprintf("^%d (.*)", s.calls), got))
	}
}

// record checks that IDs are new.
func (s *archiveSite) record(ids string) {
	s.t.Helper()
	for id := range strings.FieldsSeq(ids) {
		if s.seen[id] {
			s.t.Fatalf("%s was returned twice", id)
		}
		s.seen[id] = true
	}
}

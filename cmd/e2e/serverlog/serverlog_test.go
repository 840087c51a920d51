package serverlog

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/ports"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
)

func TestMain(m *testing.M) { seqdserver.Main(m) }

// server is a seqd process whose log is read only on request.
type server struct {
	*exec.Cmd
	t     *testing.T
	pipe  *os.File
	log   *bufio.Reader
	conn  *pgconn.PgConn
	admin string
}

// start starts a server, and reads its log up to the line that says that it is ready.
func start(t *testing.T) *server {
	seqdserver.BinaryForTest(t)
	ctx, cancel := context.WithTimeout(t.Context(), seqdserver.StartTimeout)
	t.Cleanup(cancel)

	pipe, stderr, err := os.Pipe()
	must.OK(t, err)
	defer stderr.Close()

	must.OK(t, pipe.SetReadDeadline(time.Now().Add(seqdserver.StartTimeout)))

	addr := ports.AddrForTest(t)
	s := &server{t: t, pipe: pipe, log: bufio.NewReader(pipe), admin: ports.AddrForTest(t)}
	s.Cmd = seqdserver.Cmd(ctx, "--ephemeral", "--listen", addr, "--admin-listen", s.admin,
		"--cluster-listen=off", "--socket-dir=off")
	s.Stderr = stderr
	must.OK(t, s.Start())
	t.Cleanup(func() {
		_ = s.Wait() // The end of the test has killed the server.
		_ = pipe.Close()
	})

	s.readUntil("ready:")
	s.conn, err = pgconn.Connect(ctx, "postgres://postgres@"+addr+"/postgres?sslmode=disable")
	must.OK(t, err)
	return s
}

// readUntil reads the log up to a line that contains text, and returns that line.
func (s *server) readUntil(text string) string {
	s.t.Helper()
	for {
		line, err := s.log.ReadString('\n')
		must.OK(s.t, err)
		if strings.Contains(line, text) {
			return line
		}
	}
}

func (s *server) run(sql string) {
	s.t.Helper()
	must.OK(s.t, s.conn.Exec(s.t.Context(), sql).Close()) // If the statement hangs, the server is killed.
}

// logMegabytes makes the server log statements of that total size.
func (s *server) logMegabytes(n int) {
	s.run("SET log_statement = 'all'")
	for range n * 10 {
		s.run("SELECT 1 -- " + strings.Repeat("x", 100<<10))
	}
}

var droppedMetric = regexp.MustCompile(`(?m)^seqd_server_log_dropped_lines_total (\d+)$`)

func (s *server) dropped() string {
	response, err := http.Get("http://" + s.admin + "/metrics")
	must.OK(s.t, err)
	defer response.Body.Close()

	body, err := io.ReadAll(response.Body)
	must.OK(s.t, err)
	return string(droppedMetric.FindSubmatch(body)[1])
}

func (s *server) stop() {
	must.OK(s.t, s.Process.Signal(syscall.SIGTERM))
	must.OK(s.t, s.Wait())
}

func TestUnreadLog(t *testing.T) {
	t.Parallel()

	s := start(t)
	s.logMegabytes(12)
	s.run("CREATE SEQUENCE orders; SELECT nextval('orders')")

	dropped := s.dropped()
	if dropped == "0" {
		t.Fatal("no lines were dropped")
	}

	s.readUntil(`msg=audit event=definition`)
	if line := s.readUntil("log lines were dropped"); !strings.Contains(line, fmt.Sprintf(" lines=%s ", dropped)) {
		t.Errorf("the metric is %s, but the log says %s", dropped, line)
	}

	s.logMegabytes(1)
	s.stop()
}

func TestShutdownWritesQueuedLines(t *testing.T) {
	t.Parallel()

	s := start(t)
	s.logMegabytes(4)
	s.run("CREATE SEQUENCE orders")

	must.OK(t, s.Process.Signal(syscall.SIGTERM))
	s.readUntil(`msg=audit event=definition`)
	must.OK(t, s.Wait())
}

func TestClosedLog(t *testing.T) {
	t.Parallel()

	s := start(t)
	must.OK(t, s.pipe.Close())

	s.run("CREATE SEQUENCE orders; SELECT nextval('orders')")
	sqltest.Eventually(t, "the lost line is counted", func() bool { return s.dropped() != "0" })
	s.stop()
}

// Package mysqlserver runs MariaDB for a test, or MySQL if SEQD_MYSQL_BIN names the directory of its mysqld.
package mysqlserver

import (
	"context"
	"database/sql"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/ports"
	_ "seqd/cmd/e2e/harness/testenv" // Hides MYSQL_PWD and the like.
	"seqd/cmd/e2e/harness/testskip"
	"seqd/cmd/seqd/tools/proc"
)

// Server is a running server, whose account root has no password.
type Server struct {
	Port      int
	Socket    string
	IsMariaDB bool
}

// ForTest defers the test to make check, and starts a new server with the given options. It stops when the test ends.
func ForTest(tb testing.TB, options ...string) *Server {
	tb.Helper()
	testskip.Slow(tb, testskip.NeedsProgram)

	dir := ports.SocketDir(tb)
	port, err := ports.Reserve()
	must.OK(tb, err)

	bin := os.Getenv("SEQD_MYSQL_BIN")
	s := &Server{Port: port, Socket: filepath.Join(dir, "socket"), IsMariaDB: bin == ""}
	common := append([]string{
		"--no-defaults", "--datadir=" + filepath.Join(dir, "data"), "--tmpdir=" + dir,
		"--innodb-flush-log-at-trx-commit=0", "--innodb-use-native-aio=0", "--sync-binlog=0",
	}, options...)

	program := filepath.Join(bin, "mysqld")
	install := exec.Command(program, append(common, "--initialize-insecure")...)
	own := "--mysqlx=off"
	if s.IsMariaDB {
		program = findMariaDB(tb)
		common = append(common, "--innodb-log-file-size=8M", "--debug-no-sync")
		install = exec.Command("mariadb-install-db",
			append(common, "--auth-root-authentication-method=normal", "--skip-test-db")...)
		own = "--skip-slave-start"
	}

	if out, err := install.CombinedOutput(); err != nil {
		tb.Fatalf("%s: %v\n%s", install, err, out)
	}

	args := append(common, own, "--bind-address=127.0.0.1", fmt.Sprint("--port=", port), "--socket="+s.Socket,
		fmt.Sprint("--server-id=", port))
	if os.Getuid() == 0 {
		args = append(args, "--user=root")
	}

	process, err := proc.StartListening(exec.Command(program, args...), port)
	must.OK(tb, err)
	tb.Cleanup(func() { _ = process.Stop(syscall.SIGKILL, 10*time.Second) })
	return s
}

// findMariaDB returns the path of the server program, or skips the test.
func findMariaDB(tb testing.TB) string {
	program, err := exec.LookPath("mariadbd")
	if err != nil {
		program, err = exec.LookPath("/usr/sbin/mariadbd") // Debian's users do not have that directory on their PATH.
	}
	if err == nil {
		_, err = exec.LookPath("mariadb-install-db")
	}
	if err != nil {
		testskip.Missing(tb, testskip.MariaDB, err)
	}

	return program
}

// Session is a connection of root, which accepts several statements at once. An error fails the test.
type Session struct {
	tb   testing.TB
	pool *sql.DB
	conn *sql.Conn
}

// Connect opens a session in a database, which can be "". It closes when the test ends.
func (s *Server) Connect(tb testing.TB, database string) *Session {
	tb.Helper()

	config := mysql.NewConfig()
	config.User = "root"
	config.Addr = fmt.Sprint("127.0.0.1:", s.Port)
	config.DBName = database
	config.MultiStatements = true

	connector, err := mysql.NewConnector(config)
	must.OK(tb, err)

	session := &Session{tb: tb, pool: sql.OpenDB(connector)}
	session.conn, err = session.pool.Conn(tb.Context())
	must.OK(tb, err)
	tb.Cleanup(session.Close)
	return session
}

// Close closes the connection. A second call does nothing.
func (s *Session) Close() {
	_ = s.conn.Close()
	_ = s.pool.Close()
}

// TryExec runs statements, and returns their error.
func (s *Session) TryExec(sql string) error {
	_, err := s.conn.ExecContext(context.Background(), sql)
	return err
}

// Exec runs statements. It also works in a cleanup function.
func (s *Session) Exec(sql string) {
	s.tb.Helper()
	if err := s.TryExec(sql); err != nil {
		s.tb.Fatalf("%s: %v", sql, err)
	}
}

// Value returns the only value of a query as text.
func (s *Session) Value(sql string) (value string) {
	s.tb.Helper()
	must.OK(s.tb, s.conn.QueryRowContext(s.tb.Context(), sql).Scan(&value))
	return value
}

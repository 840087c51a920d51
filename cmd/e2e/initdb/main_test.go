package initdb

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/ports"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/seqd/tools/proc"
)

func TestMain(m *testing.M) { seqdserver.Main(m) }

const password = "it's a Secret"

// files creates a directory with the given files, and returns its path. It compresses files whose names end in .gz.
func files(t *testing.T, contents map[string]string) string {
	t.Helper()

	dir := t.TempDir()
	for name, text := range contents {
		content := bytes.NewBufferString(text)
		if strings.HasSuffix(name, ".gz") {
			content.Reset()
			z := gzip.NewWriter(content)
			_, err := z.Write([]byte(text))
			must.OK(t, errors.Join(err, z.Close()))
		}
		must.OK(t, os.WriteFile(filepath.Join(dir, name), content.Bytes(), 0o600))
	}

	return dir
}

// server is a seqd process that may not be ready yet.
type server struct {
	*proc.Process
	t    *testing.T
	addr string
	mu   sync.Mutex
	log  strings.Builder
}

// start starts a server, or another command of seqd. If secret is not empty, it is the value of SEQD_PASSWORD.
func start(t *testing.T, secret string, args ...string) *server {
	t.Helper()
	return startIn(t, "", secret, args...)
}

// startIn is like start, but sets the working directory.
func startIn(t *testing.T, dir, secret string, args ...string) *server {
	t.Helper()

	addr := ports.AddrForTest(t)
	cmd := seqdserver.Cmd(context.Background(), args...)
	cmd.Dir = dir
	cmd.Env = append(cmd.Env, "SEQD_PASSWORD="+secret, "SEQD_LISTEN="+addr, "SEQD_CLUSTER_LISTEN=127.0.0.1:0",
		"SEQD_CONFIG="+os.DevNull) // seqd init must not read the settings of this machine's service.
	return launch(t, cmd, addr)
}

func launch(t *testing.T, cmd *exec.Cmd, addr string) *server {
	t.Helper()

	s := &server{t: t, addr: addr}
	var err error
	s.Process, err = proc.Start(cmd, syscall.SIGKILL, func(line string) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.log.WriteString(line + "\n")
	})

	must.OK(t, err)
	t.Cleanup(func() { _ = s.Stop(syscall.SIGKILL, seqdserver.StopTimeout) })
	return s
}

func (s *server) logged(text string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return strings.Contains(s.log.String(), text)
}

// await waits until the server has logged text.
func (s *server) await(text string) *server {
	s.t.Helper()
	for range seqdserver.Attempts() {
		if s.logged(text) {
			return s
		}
	}

	s.t.Fatalf("the server did not log %q:\n%s", text, s.Tail())
	return nil
}

// query returns the first value that sql returns, or the SQLSTATE of the error.
func (s *server) query(options, secret, sql string) string {
	s.t.Helper()

	value, rejection := s.try(options, secret, sql)
	if rejection != nil {
		return rejection.Code
	}
	return value
}

// try returns the first value that sql returns, or the server's error.
func (s *server) try(options, secret, sql string) (string, *pgconn.PgError) {
	s.t.Helper()
	host, port, _ := strings.Cut(s.addr, ":")
	dsn := fmt.Sprintf("host=%s port=%s user=postgres dbname=postgres sslmode=disable %s", host, port, options)

	var rows sqltest.Rows
	conn, err := sqltest.TryConnect(s.t, dsn, func(config *pgx.ConnConfig) { config.Password = secret })
	if err == nil {
		defer conn.Close()
		rows, err = conn.TryRows(sql)
	}
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		return "", e
	}

	must.OK(s.t, err)
	return rows[0][0], nil
}

func (s *server) expect(options, secret, sql, want string) {
	s.t.Helper()
	if got := s.query(options, secret, sql); got != want {
		s.t.Errorf("%s: %s: got %q, want %q\n%s", options, sql, got, want, s.Tail())
	}
}

// stop shuts the server down cleanly.
func (s *server) stop() {
	s.t.Helper()
	must.OK(s.t, s.Stop(syscall.SIGTERM, seqdserver.StopTimeout))
	s.exits(0)
}

func (s *server) kill() {
	s.t.Helper()
	must.OK(s.t, s.Stop(syscall.SIGKILL, seqdserver.StopTimeout))
}

// exits waits until the process has exited, and checks its status and its output.
func (s *server) exits(status int, texts ...string) *server {
	s.t.Helper()

	must.OK(s.t, s.Wait(seqdserver.StopTimeout))
	if s.ExitCode() != status {
		s.t.Fatalf("exit status %d, want %d:\n%s", s.ExitCode(), status, s.Tail())
	}

	wantText(s.t, s.Tail(), texts...)
	return s
}

// neverServed checks that a server has not become ready, and that it rejects clients.
func (s *server) neverServed() *server {
	s.t.Helper()
	s.expect("", "", "select 1", "57P03")
	if s.logged("ready:") {
		s.t.Errorf("the server has served:\n%s", s.Tail())
	}
	return s
}

// waitsIn returns when the server has begun to wait in a directory, which it logs only a second later.
func (s *server) waitsIn(dir string) *server {
	s.t.Helper()
	sqltest.Eventually(s.t, "the server waits in "+dir, func() bool { return exists(dir, "waiting") })
	return s
}

// remedy waits until the server has logged a remedy with the given text, and returns that remedy.
func (s *server) remedy(text string) string {
	s.t.Helper()

	for line := range strings.Lines(s.await(text).Tail()) {
		if _, quoted, ok := strings.Cut(strings.TrimSpace(line), " remedy="); ok && strings.Contains(quoted, text) {
			remedy, err := strconv.Unquote(quoted)
			must.OK(s.t, err)
			return remedy
		}
	}

	s.t.Fatalf("no remedy has %q:\n%s", text, s.Tail())
	return ""
}

// initialize runs seqd init, which must succeed.
func initialize(t *testing.T, secret string, args ...string) *server {
	t.Helper()
	return start(t, secret, append([]string{"init"}, args...)...).exits(0, "created cluster")
}

// startNew runs seqd init, and then starts a server with the same settings.
func startNew(t *testing.T, secret string, args ...string) *server {
	t.Helper()
	initialize(t, secret, args...)
	return start(t, secret, args...)
}

// paste runs a command line in a shell that has none of the server's surroundings.
func paste(t *testing.T, line string) *server {
	t.Helper()
	cmd := exec.Command("sh", "-c", line)
	cmd.Dir = t.TempDir()
	cmd.Env = proc.Environment()
	return launch(t, cmd, "")
}

// commandAfter returns the command at the end of a message, which follows the given text.
func commandAfter(t *testing.T, message, text string) string {
	t.Helper()
	_, command, found := strings.Cut(message, text)
	if !found {
		t.Fatalf("the message lacks %q:\n%s", text, message)
	}

	command, _, _ = strings.Cut(command, "\n")
	return command
}

func wantText(t *testing.T, output string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if !strings.Contains(output, text) {
			t.Errorf("the output lacks %q:\n%s", text, output)
		}
	}
}

func exists(path ...string) bool {
	_, err := os.Stat(filepath.Join(path...))
	return err == nil
}

// contents returns the names and contents of the files in a directory, without its subdirectories.
func contents(t *testing.T, dir string) string {
	t.Helper()

	entries, err := os.ReadDir(dir)
	must.OK(t, err)

	var all strings.Builder
	for _, e := range entries {
		if e.Name() != "lock" { // It names the last process that has opened the directory.
			text, _ := os.ReadFile(filepath.Join(dir, e.Name())) // This fails for a subdirectory.
			fmt.Fprintf(&all, "%s: %s\n", e.Name(), text)
		}
	}

	return all.String()
}

// orders returns the path of a script that creates the sequence "orders".
func orders(t *testing.T) string {
	return filepath.Join(files(t, map[string]string{"1.sql": "create sequence orders"}), "1.sql")
}

const nextOrder = "select nextval('orders')"

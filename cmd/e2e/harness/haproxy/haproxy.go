// Package haproxy runs HAProxy as one address for a server that can move.
package haproxy

import (
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/ports"
	"seqd/cmd/e2e/harness/testskip"
	"seqd/cmd/seqd/tools/proc"
)

// Proxy is a running HAProxy.
type Proxy struct {
	Port int

	socket string // Path of the socket of the runtime API.
}

const configuration = `global
  maxconn 200
  stats socket %s level admin
defaults
  mode tcp
  retries 0
  timeout connect 1m
  timeout client 1h
  timeout server 1h
listen postgres
  bind 127.0.0.1:%d
  server primary 127.0.0.1:%d
`

// ForTest defers the test to make check, and starts HAProxy in front of the server on the given port of 127.0.0.1. It
// stops when the test ends.
func ForTest(tb testing.TB, server int) *Proxy {
	tb.Helper()
	testskip.Slow(tb, testskip.NeedsProgram)

	if _, err := exec.LookPath("haproxy"); err != nil {
		testskip.Missing(tb, testskip.Clients, err)
	}

	dir := ports.SocketDir(tb)
	port, err := ports.Reserve()
	must.OK(tb, err)
	p := &Proxy{Port: port, socket: filepath.Join(dir, "socket")}
	file := filepath.Join(dir, "haproxy.cfg")
	must.OK(tb, os.WriteFile(file, fmt.Appendf(nil, configuration, p.socket, port, server), 0o644))

	process, err := proc.StartListening(exec.Command("haproxy", "-db", "-f", file), port)
	must.OK(tb, err)
	tb.Cleanup(func() { _ = process.Stop(syscall.SIGKILL, 10*time.Second) })
	return p
}

// Move sends new connections to another port. Open connections stay with their server.
func (p *Proxy) Move(server int) error {
	c, err := net.Dial("unix", p.socket)
	if err != nil {
		return err
	}
	defer c.Close()

	if _, err := fmt.Fprintf(c, "set server postgres/primary addr 127.0.0.1 port %d\n", server); err != nil {
		return err
	}

	reply, err := io.ReadAll(c)
	if err != nil {
		return err
	}

	text := string(reply)
	if !strings.Contains(text, "port changed") && !strings.Contains(text, "no need to change the port") {
		return fmt.Errorf("HAProxy has not moved: %s", text)
	}

	return nil
}

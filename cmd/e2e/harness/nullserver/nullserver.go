// Package nullserver provides servers that answer every query from a canned buffer. They show the minimum cost of a
// PostgreSQL server written in Go. Raw and Epoll handle the protocol by hand and do not allocate: Raw uses a goroutine
// per client, and Epoll uses one thread for all clients. Proto reads and writes with pgproto3. The servers do not parse
// SQL, so they are useful only for benchmarks.
package nullserver

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"

	"github.com/jackc/pgx/v5/pgproto3"
)

// Kind selects one of the server implementations.
type Kind string

// These are the server implementations; see the package comment.
const (
	Raw   Kind = "raw"
	Epoll Kind = "epoll"
	Proto Kind = "pgproto3"
)

// env is the environment variable that makes this binary run as a null server. Each server is a separate process, so
// that its CPU time can be measured separately from the client's.
const env = "SEQD_NULL_SERVER"

// RunIfAsked makes this process a null server if it was started as one. TestMain
// calls it first.
func RunIfAsked() {
	kind := Kind(os.Getenv(env))
	if kind == "" {
		return
	}

	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		fmt.Println(err)
		os.Exit(1)
	}

	fmt.Println("listening on", l.Addr())
	if kind == Epoll {
		fmt.Println(serveEpoll(l.(*net.TCPListener)))
		os.Exit(1)
	}

	for {
		conn, err := l.Accept()
		if err != nil {
			os.Exit(1)
		}

		if kind == Raw {
			go serveRaw(conn)
		} else {
			go serveProto(conn)
		}
	}
}

// Server is a null server that runs in a separate process.
type Server struct {
	cmd  *exec.Cmd
	addr string
}

// Start starts a null server of the given kind.
func Start(kind Kind) (*Server, error) {
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), env+"="+string(kind))

	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}

	line := make([]byte, 256)
	n, err := out.Read(line)
	addr, ok := strings.CutPrefix(strings.TrimSpace(string(line[:n])), "listening on ")
	if err != nil || !ok {
		_ = cmd.Process.Kill()
		return nil, fmt.Errorf("null server says %q: %v", line[:n], err)
	}

	return &Server{cmd: cmd, addr: addr}, nil
}

// Addr returns the address on which the server listens.
func (s *Server) Addr() string { return s.addr }

// PID returns the server's process ID.
func (s *Server) PID() int { return s.cmd.Process.Pid }

// Stop kills the server.
func (s *Server) Stop() {
	_ = s.cmd.Process.Kill()
	_ = s.cmd.Wait()
}

// seriesRows is the number of rows in the response to a generate_series query.
const seriesRows = 1000

// canned holds the encoded responses.
var canned = func() (a struct{ hello, parse, bind, describe, columns, execute, sync, query, series, done []byte }) {
	add := func(to *[]byte, msgs ...pgproto3.BackendMessage) {
		for _, m := range msgs {
			var err error
			if *to, err = m.Encode(*to); err != nil {
				panic(err)
			}
		}
	}

	columns := &pgproto3.RowDescription{Fields: []pgproto3.FieldDescription{
		{Name: []byte("nextval"), DataTypeOID: 20, DataTypeSize: 8, TypeModifier: -1}}}
	row := &pgproto3.DataRow{Values: [][]byte{[]byte("1234567")}}
	ready := &pgproto3.ReadyForQuery{TxStatus: 'I'}

	add(&a.hello, &pgproto3.AuthenticationOk{},
		&pgproto3.ParameterStatus{Name: "server_version", Value: "15.0"},
		&pgproto3.ParameterStatus{Name: "client_encoding", Value: "UTF8"},
		&pgproto3.ParameterStatus{Name: "standard_conforming_strings", Value: "on"},
		&pgproto3.BackendKeyData{ProcessID: 1, SecretKey: []byte{1, 2, 3, 4}}, ready)

	add(&a.parse, &pgproto3.ParseComplete{})
	add(&a.bind, &pgproto3.BindComplete{})
	add(&a.describe, &pgproto3.ParameterDescription{}, columns)
	add(&a.columns, columns)
	add(&a.execute, row, &pgproto3.CommandComplete{CommandTag: []byte("SELECT 1")})
	add(&a.sync, ready)
	add(&a.query, columns, row, &pgproto3.CommandComplete{CommandTag: []byte("SELECT 1")}, ready)
	add(&a.series, columns)

	for range seriesRows {
		add(&a.series, row)
	}

	add(&a.series, &pgproto3.CommandComplete{CommandTag: []byte("SELECT 1000")}, ready)
	add(&a.done, &pgproto3.CloseComplete{})
	return a
}()

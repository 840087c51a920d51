package invoices

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"seqd/cmd/e2e/harness/must"
)

// steps has the beginnings of the statements that change something, by their step in docs/gapless.md.
var steps = map[int]string{1: "INSERT INTO documents", 2: "SELECT nextval(", 3: "UPDATE documents"}

// point is a moment in the procedure. Before a step, the server has not received the statement. During a step, it has
// executed the statement, but the worker has not received the response.
type point struct {
	during bool
	step   int
}

func (p point) String() string {
	if p.during {
		return fmt.Sprint("during step ", p.step)
	}
	return fmt.Sprint("before step ", p.step)
}

// listen starts proxies for PostgreSQL and the seqd nodes, and returns the directory with their sockets. They call
// reach at each point, and close the connection if it returns false.
func listen(t *testing.T, postgres string, nodes []string, reach func(point) bool) string {
	sockets := shortTempDir(t)
	must.OK(t, writeFiles(sockets, map[string]string{"limit": "3600"}))
	servers := map[string]string{"db1/.s.PGSQL.5432": postgres}
	for i, node := range nodes {
		servers[fmt.Sprintf("ids%d/.s.PGSQL.5433", i+1)] = node
	}

	for socket, server := range servers {
		socket = filepath.Join(sockets, socket)
		must.OK(t, os.Mkdir(filepath.Dir(socket), 0o700))
		listener, err := net.Listen("unix", socket)
		must.OK(t, err)
		t.Cleanup(func() { _ = listener.Close() })

		go func() {
			for {
				client, err := listener.Accept()
				if err != nil {
					return
				}
				go serve(client, server, reach)
			}
		}()
	}

	return sockets
}

func serve(client net.Conn, address string, reach func(point) bool) {
	defer client.Close()

	server, err := net.Dial("tcp", address)
	if err != nil {
		return
	}
	defer server.Close()

	var running atomic.Int64 // Step whose response is awaited, or 0.
	go func() {
		defer server.Close()

		statements := map[string]string{}
		forward(server, client, true, func(kind byte, body []byte) bool {
			fields := strings.Split(string(body), "\x00")
			if kind == 'P' { // Parse: name, text
				statements[fields[0]] = fields[1]
			}

			for step, prefix := range steps {
				if kind == 'B' && strings.HasPrefix(statements[fields[1]], prefix) { // Bind: portal, name
					running.Store(int64(step))
					return reach(point{false, step})
				}
			}

			return true
		})
	}()

	forward(client, server, false, func(kind byte, _ []byte) bool {
		if kind != 'Z' { // ReadyForQuery
			return true
		}
		step := int(running.Swap(0))
		return step == 0 || reach(point{true, step})
	})
}

// forward copies messages until pass rejects one. It holds back a response until it is complete, so that the client
// then receives none of it.
func forward(to io.Writer, from io.Reader, fromClient bool, pass func(kind byte, body []byte) bool) {
	in := bufio.NewReader(from)
	var held []byte
	for startup := fromClient; ; startup = false {
		at := 1 // Offset of the length. The startup message has no type.
		if startup {
			at = 0
		}

		header, err := in.Peek(at + 4)
		if err != nil {
			return
		}

		message := make([]byte, at+int(binary.BigEndian.Uint32(header[at:])))
		if _, err := io.ReadFull(in, message); err != nil || (!startup && !pass(message[0], message[5:])) {
			return
		}

		held = append(held, message...)
		if (fromClient && in.Buffered() == 0) || (!fromClient && (message[0] == 'Z' || message[0] == 'E')) {
			if _, err := to.Write(held); err != nil {
				return
			}
			held = nil
		}
	}
}

package invoices

import (
	"bufio"
	"encoding/binary"
	"io"
	"net"
	"sync/atomic"
	"testing"

	"seqd/cmd/e2e/harness/must"
)

// dropEvery is the interval, in numbers, at which the proxies drop a response.
const dropEvery = 11

// proxies forwards connections to seqd nodes. It drops only responses that contain a row, so seqd has always
// allocated the number that the client does not receive.
type proxies struct{ rows, dropped atomic.Int64 }

// listen returns the address of a new proxy for a node.
func (p *proxies) listen(t *testing.T, node string) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must.OK(t, err)
	t.Cleanup(func() { _ = listener.Close() })
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			go p.serve(client, node)
		}
	}()
	return listener.Addr().String()
}

func (p *proxies) serve(client net.Conn, node string) {
	defer client.Close()
	server, err := net.Dial("tcp", node)
	if err != nil {
		return
	}
	defer server.Close()
	go func() {
		_, _ = io.Copy(server, client)
		_ = server.(*net.TCPConn).CloseWrite()
	}()
	in, out := bufio.NewReader(server), bufio.NewWriter(client)
	for {
		header, err := in.Peek(5)
		if err != nil {
			return
		}
		if header[0] == 'D' && p.rows.Add(1)%dropEvery == 0 {
			p.dropped.Add(1)
			return
		}
		if _, err := io.CopyN(out, in, 1+int64(binary.BigEndian.Uint32(header[1:]))); err != nil {
			return
		}
		if in.Buffered() == 0 && out.Flush() != nil {
			return
		}
	}
}

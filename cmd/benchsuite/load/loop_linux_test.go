package load

import (
	"bufio"
	"bytes"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// openFake opens a pool to a Redis server that calls reply with the number of each request, counting from 1. An empty
// reply closes the connection.
func openFake(t *testing.T, clients int, reply func(n int64) string) (*Pool, *atomic.Int64) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })

	var requests atomic.Int64
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			go func() {
				defer c.Close()

				for lines := bufio.NewScanner(c); lines.Scan(); {
					if !bytes.Equal(lines.Bytes(), []byte("INCR")) {
						continue
					}
					if n, _ := io.WriteString(c, reply(requests.Add(1))); n == 0 {
						return
					}
				}
			}()
		}
	}()

	p, err := Open(Redis{Addr: l.Addr().String(), Command: []string{"INCR"}, Argument: number}, clients)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Close)

	return p, &requests
}

func TestEveryCallIsCounted(t *testing.T) {
	succeed := func(int64) string { return ":1\r\n" }
	wide, wideRequests := openFake(t, 4, succeed)
	narrow, narrowRequests := openFake(t, 1, succeed) // Its calls form a backlog.

	var a, b Tally
	if err := wide.Run(time.Millisecond, &a); err != nil || a.Values < 4 {
		t.Fatalf("%d values, error %v", a.Values, err)
	}
	if err := RunAtRate([]*Pool{wide, narrow}, 100_000, 2*time.Millisecond, []*Tally{&a, &b}); err != nil {
		t.Fatal(err)
	}

	// The number of arrivals does not depend on the server's speed. Its mean is 200, and its standard deviation 14.
	if a.Values != wideRequests.Load() || b.Values != narrowRequests.Load() ||
		int(b.Values) != len(b.Latencies) || b.Values < 100 || b.Values > 300 {
		t.Errorf("counted %d of %d and %d of %d calls", a.Values, wideRequests.Load(), b.Values, narrowRequests.Load())
	}
}

func TestFailureIsNotCounted(t *testing.T) {
	for third, want := range map[string]string{"-ERR full\r\n": "ERR full", "": "connection"} {
		p, _ := openFake(t, 1, func(n int64) string {
			if n == 3 {
				return third
			}
			return ":1\r\n"
		})

		var tally Tally
		if err := p.Run(time.Minute, &tally); err == nil || !strings.Contains(err.Error(), want) || tally.Values != 2 {
			t.Errorf("reply %q: %d values, error %v", third, tally.Values, err)
		}
	}
}

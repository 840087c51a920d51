package e2e

import (
	"bufio"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/clientenv"
	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/ports"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/seqd/tools/proc"
)

// requestStore is a server that durably maps request IDs to the numbers 1, 2 and so on.
type requestStore interface {
	pid() int
	store(ids []string)
	lookUp(id string) int
	awaitIdle() // Waits until the server has finished its work in the background.
	restart()   // Kills the server, starts it, and waits until it has loaded its data.
}

// BenchmarkRequestIDs prints the figures for "Ten million request IDs" in docs/benchmarks.md. The servers take turns,
// and store the same IDs.
func BenchmarkRequestIDs(b *testing.B) {
	const batch, turns = 4000, 5
	program := clientenv.Valkey.Require(b, "bin/valkey-server")

	for _, count := range []int{1_000_000, 10_000_000} {
		b.Run(strconv.Itoa(count), func(b *testing.B) {
			servers := []struct {
				name   string
				format string // The format of a request ID.
				requestStore
			}{
				{"seqd, lowercase UUIDs", "%08x-%04x-%04x-%04x-%012x", startSeqdStore(b)},
				{"seqd, other IDs", "%08X-%04X-%04X-%04X-%012X", startSeqdStore(b)},
				{"Valkey", "%08x-%04x-%04x-%04x-%012x", startValkeyStore(b, program)},
			}

			id := func(format string, n int) string {
				r := rand.NewPCG(1, uint64(n))
				high, low := r.Uint64(), r.Uint64()
				return fmt.Sprintf(format, high>>32, uint16(high>>16), uint16(high), low>>48, low&(1<<48-1))
			}

			// Memory peaks when IDs arrive during a snapshot, so each turn must be long enough to overlap one.
			ids := make([]string, count/turns)
			for done := 0; done < count; done += len(ids) {
				for _, s := range servers {
					for i := range ids {
						ids[i] = id(s.format, done+i+1)
					}
					for part := range slices.Chunk(ids, batch) {
						s.store(part)
					}
				}
			}

			for _, s := range servers {
				s.awaitIdle()
			}

			fmt.Println("\n| | Peak memory, MB | Settled memory, MB | CPU to store them, s | Restart, s |")
			fmt.Println("|---|--:|--:|--:|--:|")
			for _, s := range servers {
				used := usageOf(b, s.pid())
				began := time.Now()
				s.restart()
				restart := time.Since(began)

				for _, n := range []int{1, count / 2, count} {
					if got := s.lookUp(id(s.format, n)); got != n {
						b.Fatalf("%s: request ID %d has the number %d after the restart", s.name, n, got)
					}
				}

				fmt.Printf("| %s | %d | %d | %.1f | %.1f |\n",
					s.name, used.peakMemory/1e6, used.ownMemory/1e6, used.cpu.Seconds(), restart.Seconds())
			}

			b.ReportMetric(0, "ns/op")
		})
	}
}

// seqdStore keeps the request IDs under one key.
type seqdStore struct {
	b      *testing.B
	server *seqdserver.Server
	conn   *sqltest.Conn
}

func startSeqdStore(b *testing.B) *seqdStore {
	s := seqdserver.ForTest(b, seqdserver.Options{DataDir: b.TempDir(), Args: []string{"--key-memory", "1GiB"}})
	sqltest.Run(b, s.DSN(), sizingSchema)
	return &seqdStore{b, s, sqltest.Connect(b, s.DSN())}
}

func (s *seqdStore) pid() int { return s.server.PID() }

func (s *seqdStore) store(ids []string) {
	s.conn.Exec("SELECT cardinality(nextvals('s', array_fill('acme/2026'::text, ARRAY[$1::int]), $2))", len(ids), ids)
}

func (s *seqdStore) lookUp(id string) int {
	return sqltest.Value[int](s.conn, "SELECT nextval('s', 'acme/2026', $1)", id)
}

// awaitIdle gives the server time to finish a snapshot, and to return unused memory afterward.
func (s *seqdStore) awaitIdle() { time.Sleep(10 * time.Second) }

func (s *seqdStore) restart() {
	must.OK(s.b, s.server.Kill9())
	must.OK(s.b, s.server.Restart())
	s.conn = sqltest.Connect(s.b, s.server.DSN())
}

// valkeyStore keeps the request IDs in one hash. The client computes their numbers.
type valkeyStore struct {
	b       *testing.B
	command []string
	port    int
	process *proc.Process
	conn    *bufio.ReadWriter
	stored  int
}

func startValkeyStore(b *testing.B, program string) *valkeyStore {
	port, err := ports.Reserve()
	must.OK(b, err)

	v := &valkeyStore{b: b, port: port, command: []string{program, "--port", strconv.Itoa(port), "--bind", "127.0.0.1",
		"--dir", b.TempDir(), "--save", "", "--appendonly", "yes", "--appendfsync", "always"}}
	v.start()
	b.Cleanup(v.kill)
	return v
}

func (v *valkeyStore) start() {
	var err error
	v.process, err = proc.StartListening(exec.Command(v.command[0], v.command[1:]...), v.port)
	must.OK(v.b, err)

	conn, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", v.port))
	must.OK(v.b, err)
	v.b.Cleanup(func() { _ = conn.Close() })
	v.conn = bufio.NewReadWriter(bufio.NewReader(conn), bufio.NewWriter(conn))

	for strings.HasPrefix(v.call("PING"), "-LOADING") {
		time.Sleep(20 * time.Millisecond)
	}
}

func (v *valkeyStore) kill() { must.OK(v.b, v.process.Stop(syscall.SIGKILL, time.Minute)) }

// call sends a command. It returns the contents of a bulk string, or the only line of any other reply.
func (v *valkeyStore) call(words ...string) string {
	fmt.Fprintf(v.conn, "*%d\r\n", len(words))
	for _, word := range words {
		fmt.Fprintf(v.conn, "$%d\r\n%s\r\n", len(word), word)
	}
	must.OK(v.b, v.conn.Flush())

	line, err := v.conn.ReadString('\n')
	must.OK(v.b, err)

	var length int
	if _, err := fmt.Sscanf(line, "$%d", &length); err != nil || length < 0 {
		return strings.TrimSpace(line)
	}

	bulk := make([]byte, length+len("\r\n"))
	_, err = io.ReadFull(v.conn, bulk)
	must.OK(v.b, err)
	return string(bulk[:length])
}

func (v *valkeyStore) pid() int { return v.process.PID() }

func (v *valkeyStore) store(ids []string) {
	words := []string{"HSET", "acme/2026"}
	for _, id := range ids {
		v.stored++
		words = append(words, id, strconv.Itoa(v.stored))
	}

	if reply := v.call(words...); reply != fmt.Sprint(":", len(ids)) {
		v.b.Fatalf("HSET returned %s", reply)
	}
}

func (v *valkeyStore) lookUp(id string) int {
	n, err := strconv.Atoi(v.call("HGET", "acme/2026", id))
	must.OK(v.b, err)
	return n
}

func (v *valkeyStore) awaitIdle() {
	for strings.Contains(v.call("INFO", "persistence"), "aof_rewrite_in_progress:1") {
		time.Sleep(time.Second)
	}
}

func (v *valkeyStore) restart() {
	v.kill()
	v.start()
}

package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"seqd/cmd/seqd/tools/bench/result"
)

// callTimeout limits the time of one call, so that a server that hangs fails the benchmark.
const callTimeout = time.Minute

// caller is a connection that runs one statement repeatedly, with a different argument each time.
type caller interface {
	call(argument []byte) error
	close()
}

// sqlCaller runs a prepared statement that returns one row. A nil argument means that it has no parameter.
type sqlCaller struct{ conn *pgconn.PgConn }

func dialSQL(dsn, statement string) (caller, error) {
	ctx, cancel := context.WithTimeout(context.Background(), callTimeout)
	defer cancel()
	conn, err := pgconn.Connect(ctx, dsn)
	if err != nil {
		return nil, err
	}
	if _, err := conn.Prepare(ctx, "call", statement, nil); err != nil {
		return nil, errors.Join(err, conn.Close(ctx))
	}
	return sqlCaller{conn}, nil
}

func (c sqlCaller) call(argument []byte) error {
	// A deadline costs the client less CPU time than a context.
	_ = c.conn.Conn().SetDeadline(time.Now().Add(callTimeout))
	parameters := [][]byte{argument}
	if argument == nil {
		parameters = nil
	}
	tag, err := c.conn.ExecPrepared(context.Background(), "call", parameters, nil, nil).Close()
	if err == nil && tag.RowsAffected() != 1 {
		err = fmt.Errorf("expected one row, but the command tag is %q", tag)
	}
	return err
}

func (c sqlCaller) close() { _ = c.conn.Close(context.Background()) }

// redisCaller runs a Redis command that returns an integer. The argument is the last word of the command.
type redisCaller struct {
	conn    net.Conn
	in      *bufio.Reader
	head    []byte // The encoded command, without its last word.
	message []byte
	reply   []byte // The last reply, valid until the next call.
}

func dialRedis(addr string, words ...string) (*redisCaller, error) {
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		return nil, err
	}
	head := fmt.Appendf(nil, "*%d\r\n", len(words)+1)
	for _, w := range words {
		head = appendRedisWord(head, []byte(w))
	}
	return &redisCaller{conn: conn, in: bufio.NewReader(conn), head: head}, nil
}

func appendRedisWord(b, word []byte) []byte {
	b = append(strconv.AppendInt(append(b, '$'), int64(len(word)), 10), "\r\n"...)
	return append(append(b, word...), "\r\n"...)
}

func (c *redisCaller) call(argument []byte) error { return c.pipeline([][]byte{argument}) }

// pipeline runs the command once for each argument, in one round trip.
func (c *redisCaller) pipeline(arguments [][]byte) error {
	c.message = c.message[:0]
	for _, a := range arguments {
		c.message = appendRedisWord(append(c.message, c.head...), a)
	}
	_ = c.conn.SetDeadline(time.Now().Add(callTimeout))
	if _, err := c.conn.Write(c.message); err != nil {
		return err
	}
	for range arguments {
		line, err := c.in.ReadSlice('\n')
		if err != nil {
			return err
		}
		if line[0] != ':' {
			return fmt.Errorf("expected an integer from Redis, but received %q", line)
		}
		c.reply = line
	}
	return nil
}

func (c *redisCaller) close() { _ = c.conn.Close() }

// sumRedisKeys returns the sum of the counters whose names appendKey has made.
func sumRedisKeys(v *server) (string, error) {
	const script = "local n = 0 for _, k in ipairs(redis.call('KEYS', ARGV[1])) do n = n + redis.call('GET', k) end return n"
	c, err := dialRedis(v.addr, "EVAL", script, "0")
	if err != nil {
		return "", err
	}
	defer c.close()
	err = c.call([]byte("[1-9]???????"))
	return strings.Trim(string(c.reply), ":\r\n"), err
}

// callLoad is a workload in which each client waits for a response before it makes its next call.
type callLoad struct {
	clients  int
	values   int // Number of values that one call returns.
	dial     func() (caller, error)
	argument func(b []byte, call int64) []byte // Appends the argument of a call. Calls are numbered from 0.
	calls    atomic.Int64                      // Number of calls in all measurements so far.
}

// measureCalls runs one measurement. It excludes the time to connect, and a warm-up.
func (s *suite) measureCalls(v *server, l *callLoad) (map[string]float64, error) {
	var callers []caller
	for range l.clients {
		c, err := l.dial()
		if err != nil {
			return nil, err
		}
		defer c.close()
		callers = append(callers, c)
	}
	if _, err := l.run(callers, s.warmUp()); err != nil {
		return nil, err
	}
	calls, used, began := l.calls.Load(), cpu(v.pids), time.Now()
	latency, err := l.run(callers, s.span)
	if err != nil {
		return nil, err
	}
	figures := costs(float64(l.calls.Load()-calls)*float64(l.values), time.Since(began).Seconds(), cpu(v.pids)-used)
	maps.Copy(figures, percentiles(latency))
	return figures, nil
}

// run makes calls for the given time, and at least one on each connection. It returns the first client's latencies.
func (l *callLoad) run(callers []caller, span time.Duration) (*result.Latency, error) {
	latency := result.NewLatency()
	until := time.Now().Add(span)
	errs := make([]error, len(callers))
	var wg sync.WaitGroup
	for i, c := range callers {
		wg.Go(func() {
			var argument []byte
			for sent := time.Now(); ; {
				argument = l.argument(argument[:0], l.calls.Add(1)-1)
				errs[i] = c.call(argument)
				now := time.Now()
				if i == 0 {
					latency.Record(now.Sub(sent), 1)
				}
				if sent = now; errs[i] != nil || !now.Before(until) {
					return
				}
			}
		})
	}
	wg.Wait()
	return latency, cmp.Or(errs...)
}

// appendKey appends the key with the given number. All keys below number 90 million are 8 bytes long.
func appendKey(b []byte, n int64) []byte { return strconv.AppendInt(b, firstKey+n, 10) }

const firstKey = 10_000_000

// appendKeyArray appends an array literal of perArray consecutive keys, starting with the given number.
func appendKeyArray(b []byte, first int64) []byte {
	b = append(b, '{')
	for i := range int64(perArray) {
		b = append(appendKey(b, first+i), ',')
	}
	b[len(b)-1] = '}'
	return b
}

// perArray is the number of keys in one call of nextvals, and in one pipeline that loads keys into Redis.
const perArray = 1000

// loadRedisKeys creates the first n keys, where n is a multiple of perArray.
func loadRedisKeys(v *server, n int64) error {
	c, err := dialRedis(v.addr, "INCR")
	if err != nil {
		return err
	}
	defer c.close()
	keys := make([][]byte, perArray)
	for first := int64(0); first < n; first += perArray {
		for i := range keys {
			keys[i] = appendKey(keys[i][:0], first+int64(i))
		}
		if err := c.pipeline(keys); err != nil {
			return err
		}
	}
	return nil
}

package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"seqd/cmd/benchsuite/load"
)

// This file has the connections that prepare and check a server, and the keys of the workloads.

// callTimeout limits the time of one call, so that a server that hangs fails the benchmark.
const callTimeout = time.Minute

// sqlCaller runs a prepared statement that returns one row.
type sqlCaller struct{ conn *pgconn.PgConn }

func dialSQL(dsn, statement string) (*sqlCaller, error) {
	ctx, cancel := context.WithTimeout(context.Background(), callTimeout)
	defer cancel()

	conn, err := pgconn.Connect(ctx, dsn)
	if err != nil {
		return nil, err
	}
	if _, err := conn.Prepare(ctx, "call", statement, nil); err != nil {
		return nil, errors.Join(err, conn.Close(ctx))
	}

	return &sqlCaller{conn}, nil
}

func (c *sqlCaller) call(argument []byte) error {
	// A deadline costs the client less CPU time than a context.
	_ = c.conn.Conn().SetDeadline(time.Now().Add(callTimeout))
	tag, err := c.conn.ExecPrepared(context.Background(), "call", [][]byte{argument}, nil, nil).Close()
	if err == nil && tag.RowsAffected() != 1 {
		err = fmt.Errorf("expected one row, but the command tag is %q", tag)
	}
	return err
}

func (c *sqlCaller) close() { _ = c.conn.Close(context.Background()) }

// redisCaller runs a Redis command that returns an integer. The argument is the last word of the command.
type redisCaller struct {
	conn    net.Conn
	in      *bufio.Reader
	words   []string // The command, without its last word.
	message []byte
	reply   []byte // The last reply, valid until the next call.
}

func dialRedis(addr string, words ...string) (*redisCaller, error) {
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		return nil, err
	}
	return &redisCaller{conn: conn, in: bufio.NewReader(conn), words: words}, nil
}

func (c *redisCaller) call(argument []byte) error { return c.pipeline([][]byte{argument}) }

// pipeline runs the command once for each argument, in one round trip.
func (c *redisCaller) pipeline(arguments [][]byte) error {
	c.message = c.message[:0]
	for _, a := range arguments {
		c.message = load.AppendRedisCommand(c.message, c.words, a)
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

// oneKey, newKey and randomKey are the arguments of keyed calls.
func oneKey(b []byte, _ load.Call) []byte    { return appendKey(b, 0) }
func newKey(b []byte, c load.Call) []byte    { return appendKey(b, c.Number) }
func randomKey(b []byte, _ load.Call) []byte { return appendKey(b, rand.Int64N(randomKeys)) }

// randomKeys is the number of keys from which randomKey chooses.
const randomKeys = 100_000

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

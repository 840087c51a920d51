package load

import (
	"bytes"
	"fmt"
	"net"
	"strconv"
)

// Redis is a workload of one Redis command that returns an integer.
type Redis struct {
	Addr     string
	Command  []string // The command, without its last word.
	Argument Argument // The last word.
	Depth    int      // Number of times that the command is sent in one pipeline; 0 means 1.
	Varied   bool     // Each command of a pipeline gets an argument of its own.
}

func (w Redis) values() int { return max(w.Depth, 1) }

func (w Redis) dial() (net.Conn, session, error) {
	c, err := net.Dial("tcp", w.Addr)
	return c, &redisSession{Redis: w}, err
}

type redisSession struct {
	Redis
	pending  int // Number of replies that the call still needs.
	argument []byte
}

// AppendRedisCommand appends the encoding of a command that consists of the words and then last.
func AppendRedisCommand(out []byte, words []string, last []byte) []byte {
	out = appendRedisLength(out, '*', len(words)+1)
	for _, w := range words {
		out = append(append(appendRedisLength(out, '$', len(w)), w...), "\r\n"...)
	}
	return append(append(appendRedisLength(out, '$', len(last)), last...), "\r\n"...)
}

func appendRedisLength(out []byte, kind byte, n int) []byte {
	return append(strconv.AppendInt(append(out, kind), int64(n), 10), "\r\n"...)
}

func (s *redisSession) begin(out []byte, c Call) []byte {
	s.pending = s.values()
	return appendPipeline(out, s.Depth, s.Varied, func(out []byte) []byte {
		s.argument = s.Argument(s.argument[:0], c)
		return AppendRedisCommand(out, s.Command, s.argument)
	})
}

func (s *redisSession) receive(in []byte, _ *[]byte) (rest []byte, done bool, err error) {
	for end := bytes.IndexByte(in, '\n'); end >= 0; end = bytes.IndexByte(in, '\n') {
		if in[0] != ':' {
			return nil, false, fmt.Errorf("expected an integer from Redis, but received %q", in[:end+1])
		}
		s.pending--
		in = in[end+1:]
		done = s.pending == 0
	}

	return in, done, nil
}

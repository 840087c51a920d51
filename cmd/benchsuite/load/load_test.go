package load

import (
	"strconv"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"

	_ "seqd/cmd/e2e/harness/testenv" // Hides the caller's environment.
)

func number(b []byte, c Call) []byte   { return strconv.AppendInt(b, c.Number, 10) }
func previous(b []byte, c Call) []byte { return append(b, c.Previous...) }

func encode(messages ...pgproto3.Message) string {
	var b []byte
	for _, m := range messages {
		b = must(m.Encode(b))
	}
	return string(b)
}

func frame(kind, flags byte, body string) string {
	return string(appendFrame(nil, kind, flags, 0, []byte(body)))
}

// TestSessions runs one call of each session. It delivers the replies whole, and then byte by byte.
func TestSessions(t *testing.T) {
	row := encode(&pgproto3.DataRow{Values: [][]byte{[]byte("42")}})
	ready := encode(&pgproto3.ReadyForQuery{TxStatus: 'I'})
	failure := encode(&pgproto3.ErrorResponse{Severity: "ERROR", Code: "2200H", Message: "exhausted"})
	execute := encode(&pgproto3.Describe{ObjectType: 'P'}, &pgproto3.Execute{})
	sync := encode(&pgproto3.Sync{})
	bind := encode(&pgproto3.Bind{PreparedStatement: "0", Parameters: [][]byte{[]byte("7")}})
	sql := func(w SQL) func() session { return func() session { return &sqlSession{SQL: w} } }
	pipeline := sql(SQL{Script: []Statement{{"SELECT $1", number}}, Depth: 2})

	redis := func() session {
		return &redisSession{Command: []string{"INCR"}, Argument: number, Depth: 2}
	}

	etcd := func() session { return &etcdSession{Key: number} }
	put := "\x00\x00\x42\x01\x04\x00\x00\x00\x01" + firstHeaders + "\x00\x00\x0d\x00\x01\x00\x00\x00\x01" +
		"\x00\x00\x00\x00\x08\x0a\x017\x12\x011\x20\x01"
	trailers := frame(headersFrame, endHeaders|endStream, "status")
	for _, c := range []struct {
		name               string
		session            func() session
		replies, sent, err string
	}{
		{"pipeline", pipeline, row + row + ready, bind + execute + bind + execute + sync, ""},
		{"SQL error", pipeline, row + failure + ready, "", "2200H"},
		{"missing row", pipeline, row + ready, "", "1 rows instead of 2"},
		{"script", sql(SQL{Script: []Statement{{"SELECT $1", number}, {"SET x = $1", previous}}, Mode: Simple}),
			row + ready + ready,
			encode(&pgproto3.Query{String: "SELECT 7"}, &pgproto3.Query{String: "SET x = 42"}), ""},
		{"Redis", redis, ":1\r\n:2\r\n", strings.Repeat("*2\r\n$4\r\nINCR\r\n$1\r\n7\r\n", 2), ""},
		{"Redis error", redis, ":1\r\n-ERR full\r\n", "", "ERR full"},
		{"etcd", etcd,
			frame(settingsFrame, 0, "") + frame(pingFrame, 0, "12345678") + frame(resetFrame, 0, "\x00\x00\x00\x00") +
				frame(headersFrame, endHeaders, "ok") + frame(dataFrame, 0, "response") + trailers,
			put + frame(settingsFrame, ack, "") + frame(pingFrame, ack, "12345678"), ""},
		{"etcd error", etcd, trailers, "", "rejected"},
		{"etcd reset", etcd, frame(resetFrame, 0, "\x00\x00\x00\x07"), "", "rejected"},
		{"etcd shutdown", etcd, frame(goAwayFrame, 0, "bye"), "", "rejected"},
	} {
		for _, step := range []int{len(c.replies), 1} {
			s := c.session()
			out := s.begin(nil, Call{Number: 7})
			var in []byte
			var done bool

			var err error
			left := c.replies
			for ; left != "" && !done && err == nil; left = left[step:] {
				in, done, err = s.receive(append(in, left[:step]...), &out)
			}

			if c.err != "" && (done || err == nil || !strings.Contains(err.Error(), c.err)) {
				t.Errorf("%s: done %v, error %v", c.name, done, err)
			}
			if c.err == "" && (!done || err != nil || left != "" || len(in) > 0 || string(out) != c.sent) {
				t.Errorf("%s: done %v, error %v, unread %q, sent\n%q, want\n%q",
					c.name, done, err, string(in)+left, out, c.sent)
			}
		}
	}
}

// A benchmark of many keys would measure one hot key if its pipelines repeated their first argument.
func TestVariedPipelines(t *testing.T) {
	var arguments int64
	next := func(b []byte, _ Call) []byte {
		arguments++
		return strconv.AppendInt(append(b, "key"...), arguments, 10)
	}

	for _, s := range []session{
		&sqlSession{Script: []Statement{{"SELECT $1", next}}, Depth: 3, Varied: true},
		&redisSession{Command: []string{"INCR"}, Argument: next, Depth: 3, Varied: true},
	} {
		arguments = 0
		sent := string(s.begin(nil, Call{}))
		for _, key := range []string{"key1", "key2", "key3"} {
			if strings.Count(sent, key) != 1 {
				t.Errorf("%T sent %q, want %s once", s, sent, key)
			}
		}
	}
}

package template

import (
	"bytes"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"
)

// decode returns the first message of the input according to pgproto3, and its size. It returns nil if the message is
// incomplete or invalid, or has bytes that pgproto3 ignores.
func decode(in []byte) (pgproto3.FrontendMessage, int) {
	backend := pgproto3.NewBackend(bytes.NewReader(in), nil)
	backend.SetMaxBodyLen(len(in) + 1)

	m, err := backend.Receive()
	if err != nil {
		return nil, 0
	}

	raw := encode(m)
	if len(raw) == 0 || !bytes.HasPrefix(in, raw) {
		return nil, 0
	}

	return m, len(raw)
}

// split returns the values of a Bind or Query, and the encoded message with empty values in their place.
func split(m pgproto3.FrontendMessage) (values [][]byte, rest []byte) {
	switch m := m.(type) {
	case *pgproto3.Bind:
		empty := *m
		empty.Parameters = slices.Repeat([][]byte{{}}, len(m.Parameters))
		return m.Parameters, encode(&empty)
	case *pgproto3.Query:
		parts := strings.Split(m.String, "'")
		for i := 1; i < len(parts); i += 2 {
			values = append(values, []byte(parts[i]))
			parts[i] = ""
		}
		return values, query(strings.Join(parts, "'"))
	}

	return nil, nil
}

// expectedMatch decodes the input with pgproto3, and returns the Match that a Matcher must find for the entry.
func expectedMatch(e *entry, in []byte) (want Match[*entry], values [][]byte, ok bool) {
	skip := func(message []byte) bool {
		found := bytes.HasPrefix(in[want.Size:], message)
		if found {
			want.Size += len(message)
		}
		return found
	}

	want.Entry, want.Parsed = e, skip(parse)
	m, n := decode(in[want.Size:])
	want.Message = in[want.Size:][:n]
	want.Size, want.Repeat = want.Size+n, bytes.Equal(want.Message, e.template.message)

	if e.template.Holes() > 0 {
		var rest []byte
		values, rest = split(m)
		original, _ := decode(e.template.message)
		_, fixed := split(original)
		ok = bytes.Equal(rest, fixed) && !slices.ContainsFunc(values, func(v []byte) bool { return v == nil })
	}

	ok = ok || want.Repeat
	_, want.Query = m.(*pgproto3.Query)
	if want.Query {
		want.Described = true
		want.Synced = true
		want.Final = true
		return want, values, ok && !want.Parsed
	}

	want.Described = skip(describe)
	ok = skip(execute) && ok
	want.Final = bytes.HasPrefix(in[want.Size:], []byte("S")) || bytes.HasPrefix(in[want.Size:], []byte("B"))
	want.Synced = skip(sync)

	return want, values, ok
}

// checkFields compares the methods of Message with pgproto3. They must also tolerate an invalid message.
func checkFields(t *testing.T, in []byte) {
	m := First(in)
	decoded, n := decode(in)
	if decoded != nil && len(m) != n {
		t.Fatalf("the first message has %d bytes, want %d", len(m), n)
	}
	if m == nil {
		return
	}

	sql, statement, same := string(m.SQL()), string(m.Statement()), true
	value, only := m.OnlyText()
	switch d := decoded.(type) {
	case *pgproto3.Query:
		same = sql == d.String
	case *pgproto3.Parse:
		same = sql == d.Query
	case *pgproto3.Bind:
		text := len(d.Parameters) == 1 && d.Parameters[0] != nil &&
			(len(d.ParameterFormatCodes) == 0 || d.ParameterFormatCodes[0] == 0)
		same = statement == d.PreparedStatement && only == text && (!only || bytes.Equal(value, d.Parameters[0]))
	}

	if !same {
		t.Fatalf("got SQL %q, statement %q and parameter %q for %+v", sql, statement, value, decoded)
	}
}

// FuzzMatcher checks that the input matches a learned message if and only if pgproto3 decodes the two alike, apart
// from the holes, and that both find the same values.
func FuzzMatcher(f *testing.F) {
	keyed := &pgproto3.Bind{
		PreparedStatement:    "p",
		ParameterFormatCodes: []int16{1, 0},
		Parameters:           [][]byte{{0, 0, 64, 0}, []byte("k")},
	}
	other := *keyed
	other.Parameters = [][]byte{{0, 0, 64, 1}, []byte("key")}
	f.Add(encode(keyed), slices.Concat(encode(&other), describe, execute, sync))
	f.Add(bind("", 0), slices.Concat(parse, bind("", 0), execute, bind("", 0)))
	f.Add(bind("p", 1, []byte("s")), slices.Concat(bind("p", 1, nil), execute, sync))
	f.Add(query("SELECT nextval('s')"), query("SELECT nextval('orders')"))
	f.Add(query("select nextval('s', 'k', 'r');"), query("select nextval('t', '', 'request');"))
	f.Add(query("BEGIN"), query("BEGIN"))

	f.Fuzz(func(t *testing.T, learned, in []byte) {
		checkFields(t, in)
		original, n := decode(learned)
		if _, rest := split(original); rest == nil {
			return
		}

		c := &client{prepared: map[string]*entry{}, planned: map[string]*entry{}}
		c.add("learned", learned[:n])
		e := c.prepared[string(Message(learned).Statement())]
		if b, ok := original.(*pgproto3.Bind); !ok {
			e = c.planned[string(Message(learned).SQL())]
		} else if codes := b.ParameterFormatCodes; len(codes) == e.template.Holes() {
			for i, code := range codes {
				if e.template.Binary(i) != (code != pgproto3.TextFormat) {
					t.Fatalf("parameter %d has the wrong format", i)
				}
			}
		}

		want, values, ok := expectedMatch(e, in)
		for range 2 { // The second round is predicted.
			var got Match[*entry]
			if c.Match(in, c, &got) != ok {
				t.Fatalf("got match=%v, want %v", !ok, ok)
			}
			want.values = got.values
			if ok && (!reflect.DeepEqual(got, want) ||
				!slices.EqualFunc(valuesOf(&e.template, &got.Filled), values, bytes.Equal)) {
				t.Fatalf("got %+v, want %+v with the values %q", got, want, values)
			}
		}
	})
}

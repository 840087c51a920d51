package template

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"
)

type entry struct {
	name     string
	template Template
}

func (e *entry) Template() *Template { return &e.template }

// client holds a Matcher and the statements that it looks up.
type client struct {
	Matcher[*entry]
	prepared, planned map[string]*entry
	lookups           int
}

func (c *client) Prepared(name []byte) *entry {
	c.lookups++
	return c.prepared[string(name)]
}

func (c *client) Planned(sql []byte) *entry {
	c.lookups++
	return c.planned[string(sql)]
}

func (c *client) UnnamedParse() []byte { return parse }

var (
	parse    = encode(&pgproto3.Parse{Query: "SELECT nextval('s')"})
	describe = encode(&pgproto3.Describe{ObjectType: 'P'})
	execute  = encode(&pgproto3.Execute{})
	sync     = encode(&pgproto3.Sync{})
)

// add stores a message as a server would. The template has holes if the message allows them.
func (c *client) add(name string, message []byte) {
	e := &entry{name, Exact(message)}
	if t, ok := withHoles(message); ok {
		e.template = t
	}

	if e.template.IsQuery() {
		c.planned[string(Message(message).SQL())] = e
	} else {
		c.prepared[string(Message(message).Statement())] = e
	}

	c.Learn(e)
}

func newClient() *client {
	c := &client{prepared: map[string]*entry{}, planned: map[string]*entry{}}
	c.add("unnamed", bind("", 0))
	c.add("p", bind("p", 0))
	c.add("param", bind("param", 0, []byte("s")))
	c.add("begin", query("BEGIN"))
	c.add("older", query("select nextval('s')"))
	c.add("named", query("SELECT nextval('s')"))
	c.add("keyed", query("SELECT nextval('s', 'k')"))

	return c
}

// scan describes the statements at the start of the input.
func (c *client) scan(in []byte) string {
	var words []string
	var m Match[*entry]
	for ; c.Match(in, c, &m); in = in[m.Size:] {
		word := m.Entry.name
		if !m.Repeat {
			word += fmt.Sprintf("%s", valuesOf(&m.Entry.template, &m.Filled))
		}

		for i, set := range []bool{m.Query, m.Parsed, m.Described, m.Synced, m.Final} {
			if set {
				word += "+" + "QPDSF"[i:i+1]
			}
		}

		words = append(words, word)
	}

	return strings.Join(words, " ")
}

func TestMatcher(t *testing.T) {
	p := bind("p", 0)
	for _, x := range []struct {
		in   [][]byte
		want string
	}{
		{[][]byte{p, execute, sync}, "p+S+F"},
		{[][]byte{p, describe, execute, p, execute}, "p+D+F p"},
		{[][]byte{p, execute, sync[:1]}, "p+F"},
		{[][]byte{p, execute, execute}, "p"},
		{[][]byte{p, encode(&pgproto3.Execute{MaxRows: 1}), sync}, ""},
		{[][]byte{p, encode(&pgproto3.Describe{ObjectType: 'S'}), execute, sync}, ""},
		{[][]byte{
			encode(&pgproto3.Bind{DestinationPortal: "c", PreparedStatement: "p", ResultFormatCodes: []int16{0}}),
			execute,
			sync,
		}, ""},
		{[][]byte{bind("p", 1), execute, sync}, ""},
		{[][]byte{bind("unknown", 0), execute, sync}, ""},
		{[][]byte{bind("param", 0, []byte("t")), execute, sync}, "param[t]+S+F"},
		{[][]byte{parse, bind("", 0), describe, execute, sync}, "unnamed+P+D+S+F"},
		{[][]byte{parse, query("BEGIN")}, ""},
		{[][]byte{encode(&pgproto3.Parse{Query: "SELECT 1"}), bind("", 0), execute, sync}, ""},
		{[][]byte{query("BEGIN"), query("SELECT nextval('t')"), query("SELECT nextval('t', 'u')"), query("COMMIT")},
			"begin+Q+D+S+F named[t]+Q+D+S+F keyed[t u]+Q+D+S+F"},
		{[][]byte{query("select nextval('s')")}, "older+Q+D+S+F"},
		{[][]byte{query("select nextval('t')")}, ""}, // Only the latest template is tried for an unknown text.
	} {
		c := newClient()
		in := slices.Concat(x.in...)
		for range 2 { // The second round is predicted.
			if got := c.scan(in); got != x.want {
				t.Errorf("%q: got %q, want %q", in, got, x.want)
			}
		}
	}
}

func TestParseWithHole(t *testing.T) {
	parseOf := func(sql string) []byte { return encode(&pgproto3.Parse{Query: sql}) }
	other := parseOf("SELECT nextval('a.b')")
	learned, ok := withHoles(parseOf("SELECT nextval('t')"))
	if !ok {
		t.Fatal("the Parse has no hole")
	}

	c := newClient()
	c.LearnParse(learned, c.prepared[""])
	for _, x := range []struct {
		parse, bind []byte
		want        string // The name, or "" if the statement is not replaced.
	}{
		{other, bind("", 0), "a.b"},
		{learned.message, bind("", 0), "t"},
		{parse, bind("", 0), ""}, // It is the unnamed statement already.
		{other, bind("", 1), ""},
		{other, bind("p", 0), ""},
		{other, query("BEGIN"), ""},
		{parseOf("SELECT nextval('a''b')"), bind("", 0), ""},
		{parseOf("SELECT nextval('t') AS id"), bind("", 0), ""},
		{encode(&pgproto3.Parse{Name: "p", Query: "SELECT nextval('t')"}), bind("", 0), ""},
		{encode(&pgproto3.Parse{Query: "SELECT nextval('t')", ParameterOIDs: []uint32{23}}), bind("", 0), ""},
	} {
		in := slices.Concat(x.parse, x.bind, describe, execute, sync)
		var m Match[*entry]
		got := ""
		if c.Match(in, c, &m) && m.Replaces && m.Parsed && m.Synced && m.Size == len(in) {
			got = string(m.Value(0))
		}
		if got != x.want {
			t.Errorf("%q: got %q, want %q", in, got, x.want)
		}

		for n := range len(in) - len(sync) {
			if c.Match(in[:n], c, &m) {
				t.Errorf("the incomplete statement %q matches", in[:n])
			}
		}
	}
}

func TestPrediction(t *testing.T) {
	c := newClient()
	in := slices.Concat(query("BEGIN"), bind("p", 0), execute, bind("param", 0, []byte("t")),
		execute, sync, query("SELECT nextval('s', 'u')"))
	want := c.scan(in)

	c.lookups = 0
	if got := c.scan(in); got != want || c.lookups > 0 {
		t.Errorf("a repeated pipeline gives %q after %d lookups, want %q after none", got, c.lookups, want)
	}

	var m Match[*entry]
	if n := testing.AllocsPerRun(10, func() {
		c.Reset()
		for rest := in; c.Match(rest, c, &m); rest = rest[m.Size:] {
		}
	}); n > 0 {
		t.Errorf("%v allocations", n)
	}

	delete(c.planned, "BEGIN")
	c.Reset()
	if c.scan(in) != "" {
		t.Error("a dropped statement matches after Reset")
	}
}

func TestOrderIsBounded(t *testing.T) {
	c := newClient()
	c.scan(query("BEGIN"))
	c.scan(bytes.Repeat(slices.Concat(bind("p", 0), execute), 2*maxOrder))
	if len(c.order) > maxOrder {
		t.Errorf("the order has %d entries", len(c.order))
	}
}

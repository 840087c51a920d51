package template

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"
)

func encode(messages ...pgproto3.FrontendMessage) (b []byte) {
	for _, m := range messages {
		b, _ = m.Encode(b)
	}
	return slices.Clip(b)
}

func query(sql string) []byte { return encode(&pgproto3.Query{String: sql}) }

func bind(statement string, resultFormat int16, values ...[]byte) []byte {
	return encode(&pgproto3.Bind{
		PreparedStatement: statement,
		Parameters:        values,
		ResultFormatCodes: []int16{resultFormat},
	})
}

func withHoles(message []byte) (Template, bool) {
	exact := Exact(message)
	return exact.WithHoles()
}

func valuesOf(t *Template, f *Filled) (values [][]byte) {
	for i := range t.Holes() {
		values = append(values, f.Value(i))
	}
	return values
}

func TestTemplate(t *testing.T) {
	a := []byte("a")
	long := []byte("long")
	q := query("SELECT nextval('s', 'k');")
	b := bind("p", 0, a, a)
	named := query(" select\nPG_CATALOG.nextval( 's'::regclass) AS id")
	for _, x := range []struct {
		learned, in []byte
		want        string // The values, or "" if there is no match.
	}{
		{q, q, `["s" "k"]`},
		{q, query("SELECT nextval('other', '');"), `["other" ""]`},
		{q, query(`SELECT nextval('s', 'a\');`), `["s" "a\\"]`},
		{q, query("SELECT nextval('s', 'it''s');"), ""},
		{q, query("SELECT nextval('s', 'a\x00b');"), ""},
		{q, query("SELECT nextval('s', 'k', 'r');"), ""},
		{q, query("SELECT nextval('s', 'k'); SELECT nextval('s', 'k');"), ""},
		{q, query("SELECT currval('s', 'k');"), ""},
		{q, b, ""},
		{named, query(" select\nPG_CATALOG.nextval( 'other'::regclass) AS id"), `["other"]`},
		{named, query(" select\nPG_CATALOG.nextval( 's'::regclass) AS no"), ""},
		{query("SELECT nextval('s')"), query("SELECT nextval('s'), nextval('t')"), ""},
		{b, bind("p", 0, long, []byte{}), `["long" ""]`},
		{b, bind("p", 0, a, nil), ""},
		{b, bind("p", 1, a, a), ""},
		{b, bind("q", 0, a, a), ""},
		{b, bind("p", 0, a), ""},
		{bind("p", 0), bind("p", 0), "[]"},
	} {
		var f Filled
		template, ok := withHoles(x.learned)
		if !ok {
			t.Fatalf("%q has no template", x.learned)
		}

		got := ""
		same := bytes.Equal(x.learned, x.in)
		if template.match(append(x.in, 'S'), &f) && bytes.Equal(f.Message, x.in) && f.Repeat == same {
			got = fmt.Sprintf("%q", valuesOf(&template, &f))
		}
		if got != x.want {
			t.Errorf("%q: got %s, want %s", x.in, got, x.want)
		}
		if exact := Exact(x.learned); exact.match(x.in, &f) != same {
			t.Errorf("%q: the template without holes must match only %q", x.in, x.learned)
		}

		for n := range x.in {
			if template.match(x.in[:n], &f) {
				t.Errorf("the incomplete message %q matches", x.in[:n])
			}
		}
	}
}

func TestMessagesWithoutHoles(t *testing.T) {
	for _, message := range [][]byte{
		query("SELECT nextval('s', E'k')"), query("SELECT nextval('s', 'a''b')"),
		query("SELECT nextval('s', 'k') -- 'c'"),
		query("SELECT nextval('s', 'abc'::varchar(2))"), query("SELECT nextval('s', 'a' || 'b')"),
		query("SELECT nextval('s', 'a'\n'b')"),
		query("SELECT nextval(key => 'k', sequence => 's')"), query("SELECT nextval(E's')"),
		query("SELECT nextval(1) -- 's'"),
		query("SELECT /* 's' */ nextval(1)"), query("SELECTnextval('s')"),
		query("SELECT nextval('s') -- '"), query("BEGIN"),
		bind("p", 0, nil), bind("p", 0, []byte{}, []byte{}, []byte{}, []byte{}),
	} {
		if _, ok := withHoles(message); ok {
			t.Errorf("%q has holes", message)
		}
	}
}

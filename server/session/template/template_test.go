package template

import (
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"
)

func query(sql string) []byte {
	b, _ := (&pgproto3.Query{String: sql}).Encode(nil)
	return b
}

func bind(statement string, resultFormat int16, values ...[]byte) []byte {
	b, _ := (&pgproto3.Bind{PreparedStatement: statement, Parameters: values, ResultFormatCodes: []int16{resultFormat}}).Encode(nil)
	return b
}

func TestMatch(t *testing.T) {
	a, long := []byte("a"), []byte("long")
	q, b := query("SELECT nextval('s', 'k');"), bind("p", 0, a, a)
	for _, x := range []struct {
		learned, in []byte
		want        string // The values, or "" if there is no match.
	}{
		{q, query("SELECT nextval('other', '');"), `["other" ""]`},
		{q, query(`SELECT nextval('s', 'a\');`), `["s" "a\\"]`},
		{q, query("SELECT nextval('s', 'it''s');"), ""},
		{q, query("SELECT nextval('s', 'k', 'r');"), ""},
		{q, query("SELECT nextval('s', 'k'); SELECT nextval('s', 'k');"), ""},
		{q, b, ""},
		{b, bind("p", 0, long, []byte{}), `["long" ""]`},
		{b, bind("p", 0, a, nil), ""},
		{b, bind("p", 1, a, a), ""},
		{b, bind("q", 0, a, a), ""},
		{b, bind("p", 0, a), ""},
		{bind("p", 0), bind("p", 0), "[]"},
	} {
		var values Values
		template, got := Of(x.learned), ""
		if n, ok := template.Match(append(x.in[:len(x.in):len(x.in)], 'S'), &values); ok && n == len(x.in) {
			got = fmt.Sprintf("%q", values[:template.Count()])
		}
		if got != x.want {
			t.Errorf("%q: got %s, want %s", x.in, got, x.want)
		}
		for n := range x.in {
			if _, ok := template.Match(x.in[:n], &values); ok {
				t.Errorf("the incomplete message %q matches", x.in[:n])
			}
		}
	}
}

func TestMessagesWithoutTemplate(t *testing.T) {
	for _, message := range [][]byte{
		query("SELECT nextval('s', E'k')"), query("SELECT nextval('s', 'a''b')"), query("SELECT nextval('s', 'k') -- 'c'"),
		query("SELECT nextval('s', 'abc'::varchar(2))"), query("SELECT nextval('s', 'a' || 'b')"), query("SELECT nextval('s', 'a'\n'b')"),
		query("SELECT nextval(key => 'k', sequence => 's')"), bind("p", 0, nil), bind("p", 0, []byte{}, []byte{}, []byte{}, []byte{}),
	} {
		if Of(message) != nil {
			t.Errorf("%q has a template", message)
		}
	}
}

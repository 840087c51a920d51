package keyext_test

import (
	"strings"
	"testing"
)

func TestInvisibleCharactersWarnOnce(t *testing.T) {
	c, _ := start(t)
	c.expect(setUp, "")
	const keys, requests = "COPY public.sequence_keys (key, sequence, last_value) FROM STDIN (FORMAT csv)",
		"COPY sequence_requests FROM STDIN (FORMAT csv)"
	for _, x := range []struct{ sql, rows, want string }{
		{keys, "\ufeffa,s,5\r\nb ,s,5\r\n", `key "\ufeffa" begins with a byte order mark (U+FEFF)`},
		{keys, "c,s,5\n d,s,5\n e,s,5\n", `key " d" begins with a space (U+0020)`},
		{keys, "acme corp,s,5\r\ncafé,s,5\r\n", ""},
		{requests, "s,f,q\u00a0,1\ns,f, r,2\n", `request ID "q\u00a0" ends with a no-break space (U+00A0)`},
		{requests, "s,g\u200bh,q,1\n", `key "g\u200bh" contains a zero-width space (U+200B)`},
		{requests, "s,i,order 1,1\n", ""},
		{`INSERT INTO sequence_keys SELECT 's', n || E'\r', 5 FROM generate_series(1, 3) n`,
			"", `key "1\r" ends with a carriage return (U+000D)`},
		{`WITH k AS (INSERT INTO sequence_keys VALUES ('s', 'j ', 1)) INSERT INTO sequence_requests VALUES ('s', 'j ', 'q', 1)`,
			"", `key "j " ends with a space (U+0020)`},
		{`SET check_function_bodies = off; INSERT INTO sequence_keys VALUES ('s', 'k ', 1)`,
			"", `key "k " ends with a space (U+0020)`},
		{dumpHeader, "", ""},
		{keys, "l ,public.s,5\n", ""},
		{`INSERT INTO public.sequence_keys VALUES ('public.s', 'm ', 1)`, "", ""},
	} {
		c.notices.Reset()
		if x.rows == "" {
			c.expect(x.sql, "")
		} else if _, err := c.conn.CopyFrom(t.Context(), strings.NewReader(x.rows), x.sql); err != nil {
			t.Fatal(err)
		}

		if got := strings.TrimSpace(c.notices.String()); got != x.want {
			t.Errorf("%s %q\n got notices: %s\nwant: %s", x.sql, x.rows, got, x.want)
		}
	}

	c.expect("SELECT public.nextval('public.s', ' d'), public.nextval('public.s', 'd')", "[[6 1]]")
}

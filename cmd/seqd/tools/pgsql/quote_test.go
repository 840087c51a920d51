package pgsql

import "testing"

func TestEscapes(t *testing.T) {
	for _, c := range []struct{ text, printable, identifier, literal string }{
		{"plain", "plain", "plain", "'plain'"},
		{"system_user", "system_user", `"system_user"`, "'system_user'"},
		{`é'"\`, `é'"\`, `"é'""\"`, `E'é''"\\'`},
		{"a\r\n\x1b\x7f", `a\r\n\x1b\x7f`, `U&"a\000d\000a\001b\007f"`, `E'a\u000d\u000a\u001b\u007f'`},
		{"\u009b\u061c\u200f\u2028\u2069", `\u009b\u061c\u200f\u2028\u2069`,
			`U&"\009b\061c\200f\2028\2069"`, `E'\u009b\u061c\u200f\u2028\u2069'`},
		{"\xe9\ufffd", "\\xe9\ufffd", "U&\"\\dce9\ufffd\"", "E'\\xe9\ufffd'"},
	} {
		want := [4]string{c.printable, c.printable, c.identifier, c.literal}
		got := [4]string{Printable(c.text), Printable(Printable(c.text)), identifier(c.text), literal(c.text)}
		if got != want {
			t.Errorf("%q: got %q, want %q", c.text, got, want)
		}
	}
}

func TestUnescapeNonASCII(t *testing.T) {
	const unchanged = `SELECT '\u0085', "\0085", E'\\u0085\u000a', U&"\\0085\000a", CASE'\u0085' /* it's */ -- it's` +
		"\n"
	got := UnescapeNonASCII(unchanged + `E'''\\\u0085', U&"""\202e\dce9"`)
	if want := unchanged + "E'''\\\\\u0085', U&\"\"\"\u202e\xe9\""; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

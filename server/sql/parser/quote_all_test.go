package parser

import "testing"

// TestQuoteAll covers the expressions that are shown as they were written, whose keywords can be in lower case. The
// scenario quote_all_identifiers compares printed SQL with that of PostgreSQL.
func TestQuoteAll(t *testing.T) {
	for text, want := range map[string]string{
		`at at time zone zone`:                 `"at" at time zone "zone"`,
		`escape like 'a' escape e`:             `"escape" like 'a' escape "e"`,
		`unknown is not unknown`:               `"unknown" is not unknown`,
		`normalize(a, nfd) is nfc normalized`:  `normalize("a", nfd) is nfc normalized`,
		`day + interval '1' day to hour`:       `"day" + interval '1' day to hour`,
		`operator operator(public.+) "b c"`:    `"operator" operator("public".+) "b c"`,
		`f('a.b'::regclass, 'a'::name, $$a$$)`: `"f"('"a"."b"'::"regclass", 'a'::"name", $$a$$)`,
		`'{a}'::regclass[] /* a */`:            `'{a}'::"regclass"[] /* a */`,
	} {
		got, err := QuoteAll(nil, text)
		if err != nil || got != want {
			t.Errorf("%s\ngot  %s (%v)\nwant %s", text, got, err, want)
		}
		if _, err := Parse("SELECT " + got); err != nil {
			t.Errorf("%s: %v", got, err)
		}
	}
}

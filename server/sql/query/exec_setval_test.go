package query

import (
	"strings"
	"testing"
)

// TestSetvalOfNextval checks which calls are offered to the session as a range. It shows the setval that would follow
// if nextval returned 1000.
func TestSetvalOfNextval(t *testing.T) {
	for call, want := range map[string]string{
		"setval('s', nextval('s') + 99)":                                   "1099 true",
		"setval('s', 99 + nextval('s'))":                                   "1099 true",
		"setval('s', nextval('s'))":                                        "1000 true",
		"setval('s', 100 + nextval('s') - 99)":                             "1001 true",
		"setval('s', nextval('s') + n - 1)":                                "1009 true",
		"setval('s', n + (nextval('s') - 1::int2) + 5::int8)":              "1014 true",
		"setval('s', nextval('s') + (n - 1) * 2)":                          "1018 true",
		"setval('s', nextval('s') + CASE WHEN n > 5 THEN 5 ELSE n END)":    "1005 true",
		"setval('s', nextval('s') + length(current_setting('seqd.x')))":    "1001 true",
		"setval('s', nextval('s') + count(*))":                             "1001 true",
		"setval('s', nextval('s')::int + n)":                               "1010 true",
		"setval('s', (nextval('s') + 99.0)::bigint)":                       "1099 true",
		"setval('s', (nextval('s')::numeric(19) + 9)::bigint)":             "1009 true",
		"setval('s', nextval('s') + n, false)":                             "1010 false",
		"setval('s', nextval('s') + n, n > 0)":                             "1010 true",
		"setval('public.s', nextval('S'::text || repeat('x', n - n)) + n)": "1010 true",

		"setval('s', 99)":                                         "",
		"setval('s', nextval('small') + 99)":                      "",
		"setval('s', 5000 - nextval('s'))":                        "",
		"setval('s', (nextval('s') + 99)::numeric(19, -2)::int8)": "",
		"setval('s', nextval('s') * 2)":                           "",
		"setval('s', greatest(nextval('s') + 99, 5))":             "",
		"setval('s', (nextval('s') + 99::float8)::bigint)":        "",
		"setval('s', nextval('s') + nextval('s'))":                "",
		"setval('s', nextval('s') + 100 - currval('s') % 10)":     "",
		"setval('s', nextval('s') + (random() * 9)::int)":         "",
		"setval('s', nextval('s') + (SELECT 99))":                 "",
		"setval('s', (SELECT nextval('s')) + 99)":                 "",
		"setval('s', nextval('s') + 99, currval('s') > 0)":        "",
		"setval('s', nextval('s') + nullif(n, n))":                "",
		"setval('s', nextval('s') + n, nullif(n, n) > 0)":         "",
		"setval(nullif('s', 's'), nextval('s') + n)":              "",
	} {
		f := newFakeSession()
		if err := runAll(f, "SELECT "+call+" FROM generate_series(10, 10) n GROUP BY n"); err != nil {
			t.Errorf("%s: %v", call, err)
		}
		if got := strings.Join(f.ranges, ", "); got != want {
			t.Errorf("%s: got %q, want %q", call, got, want)
		}
	}
}

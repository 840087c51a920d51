package phrase

import "testing"

func TestPhrases(t *testing.T) {
	for _, c := range []struct{ got, want string }{
		{Count(0, "client"), "0 clients"},
		{Count(1, "client"), "1 client"},
		{Count(2000, "client"), "2000 clients"},
		{GroupedCount(1, "client"), "1 client"},
		{GroupedCount(2000, "client"), "2,000 clients"},
		{List([]string{"a", "b", "c"}, " or "), "a or b or c"},
		{List([]string{"a", "b", "c", "d"}, " or "), "a, b, c and 1 more"},
		{ShellQuote("a"), "'a'"},
		{ShellQuote("it's"), `'it'\''s'`},
		{ShellName("app_1"), "app_1"},
		{ShellName("app\n"), "'app\n'"},
		{ShellPath("/srv/données"), "/srv/données"},
		{ShellPath("~/my data"), "'~/my data'"},
		{ShellPath(""), "''"},
		{ShellArgument("--cache=1,10"), "--cache=1,10"},
		{ShellArgument("$HOME"), "'$HOME'"},
	} {
		if c.got != c.want {
			t.Errorf("got %q, want %q", c.got, c.want)
		}
	}
}

package pgserver

import "testing"

func TestAsRelease(t *testing.T) {
	for _, c := range []struct{ text, from, to, want string }{
		{"15.20 (Debian 15.20-0+deb12u1)", "15.20", "15.18", "15.18 (Debian 15.18-0+deb12u1)"},
		{"150020 (15, 20) major=15, minor=0, micro=20", "15.20", "15.18", "150018 (15, 18) major=15, minor=0, micro=18"},
		{"150020", "15.20", "15.3", "150003"},
		{"150009 15.9", "15.9", "15.18", "150018 15.18"},
		{"15.20.0000)", "15.20", "15.18", "15.18.0000)"},
		{"115.20 15.201 15, 21 20", "15.20", "15.18", "115.20 15.201 15, 21 20"},
		{"a|{pg_attver=21005352}|{n_distinct=5}", "15.20", "15.20", "a||{n_distinct=5}"},
		{"{pg_database_owner=UC/pg_database_owner}", "15.20", "15.20", "{pg_database_owner=UC/pg_database_owner}"},
	} {
		if got := AsRelease(c.text, c.from, c.to); got != c.want {
			t.Errorf("%q of %s as of %s is %q, want %q", c.text, c.from, c.to, got, c.want)
		}
	}
}

func TestNewer(t *testing.T) {
	for version, want := range map[string]bool{"15.18": false, "15.20": false, "15.21": true, "15.100": true} {
		if newer(version) != want {
			t.Errorf("%s is newer than the tests: %v", version, !want)
		}
	}
}

package loopback

import "testing"

func TestAllUsersMapped(t *testing.T) {
	for users, want := range map[string]bool{
		"         0          0 4294967295\n": true,
		"         0     100000      65536\n": false,
		"0 1000 1\n1 100000 65536\n":         false,
		"":                                   false,
	} {
		if got := allUsersMapped(users); got != want {
			t.Errorf("%q: %v", users, got)
		}
	}
}

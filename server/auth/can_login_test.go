package auth

import (
	"testing"

	"seqd/protocol/loopback"
)

// TestCanLogIn checks the basis of the warning about rules that would lock out a role.
func TestCanLogIn(t *testing.T) {
	self := loopback.Self().String()
	for _, c := range []struct {
		rules, maps string
		password    bool
		want        bool
	}{
		{"", "", false, true},
		{"host all all 127.0.0.1/32 scram-sha-256", "", false, false},
		{"host all all 127.0.0.1/32 scram-sha-256", "", true, true},
		{"host all other 127.0.0.1/32 trust", "", true, false},
		{"local all all reject\nhost all all ::1/128 trust", "", false, true},
		{"local all all peer", "", true, false}, // there is no OS user with this name
		{"local all all peer map=m", "m " + self + " no-system-user", false, true},
	} {
		r := start(t, c.rules, c.maps, nil)
		role := Role{CanLogin: true}
		if c.password {
			role.Verifier = "SCRAM-SHA-256$…"
		}

		r.Authenticator.cfg.Roles = roles{"no-system-user": role}
		if got := r.Authenticator.CanLogIn("no-system-user", true); got != c.want {
			t.Errorf("%q, %q, with a password %v: %v", c.rules, c.maps, c.password, got)
		}
	}
}

// TestCanLogInWithoutSocket checks the warning about a server whose only way in without a password is missing.
func TestCanLogInWithoutSocket(t *testing.T) {
	r := startInMemory(t, "", "", nil)
	if !r.CanLogIn("empty", false) {
		t.Error("the server's user cannot log in over loopback")
	}

	r.Authenticator.cfg.OnNetwork = true
	if r.CanLogIn("empty", false) || !r.CanLogIn("empty", true) || !r.CanLogIn("joe", false) {
		t.Error("with a network address, a role must need either the socket or a password")
	}
}

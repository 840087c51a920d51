package auth

import (
	"net/netip"
	"strings"
	"testing"
)

// TestCheckPassword checks that a password entered in a browser is subject to the same rules as a client's, and is
// required even under a trust rule.
func TestCheckPassword(t *testing.T) {
	r := start(t, "host all all 192.0.2.9/32 trust\nhostnossl all all all trust\nhost all all 192.0.2.8/32 reject\nhostssl all all all scram-sha-256\n", "", nil)
	for _, tt := range []struct{ from, user, password, want string }{
		{"192.0.2.1", "joe", "secret", ""},
		{"192.0.2.1", "joe", "wrong", `password authentication failed for user "joe"`},
		{"192.0.2.1", "joe", "", `password authentication failed for user "joe"`},
		{"192.0.2.1", "nobody", "secret", `password authentication failed for user "nobody"`},
		{"192.0.2.8", "joe", "secret", "the authentication rules do not allow password login"},
		{"192.0.2.9", "joe", "secret", ""},
		{"192.0.2.9", "joe", "wrong", `password authentication failed for user "joe"`},
	} {
		err := r.CheckPassword(t.Context(), netip.MustParseAddr(tt.from), tt.user, tt.password, "d")
		if (err == nil) != (tt.want == "") || (err != nil && !strings.Contains(err.Error(), tt.want)) {
			t.Errorf("%+v: %v", tt, err)
		}
	}

	if log := r.logged(); strings.Count(log, "login refused") != 5 || strings.Contains(log, "secret") {
		t.Errorf("log:\n%s", log)
	}
}

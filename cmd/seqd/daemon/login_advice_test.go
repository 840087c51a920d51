package daemon

import (
	"log/slog"
	"net"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/seqd/config"
)

// TestPsqlCommandNamesDatabase checks that the suggested command wraps only the names that psql would misread.
func TestPsqlCommandNamesDatabase(t *testing.T) {
	for name, want := range map[string]string{
		"shop":         `shop`,
		"my shop":      `'my shop'`,
		"postgres:a":   `'postgres:a'`,
		"a=b":          `'dbname='\''a=b'\'''`,
		"postgres://a": `'dbname='\''postgres://a'\'''`,
	} {
		if got := (entrance{}).psql("h", "joe", name); !strings.HasSuffix(got, " -d "+want) {
			t.Errorf("database %q: got %s, want -d %s", name, got, want)
		}
	}
}

// TestOperatorPsql checks that the suggested command uses the socket exactly if TCP would refuse the operator.
func TestOperatorPsql(t *testing.T) {
	const tcp, socket = "psql -h 127.0.0.1 -p 5433 -U postgres", "psql -h '/a b' -p 5433 -U postgres"
	for name, c := range map[string]struct {
		listen string
		change func(*entrance)
		want   string
	}{
		"loopback":          {"localhost:5433", func(*entrance) {}, tcp},
		"a network address": {"*:5433", func(*entrance) {}, socket},
		"no socket":         {"*:5433", func(e *entrance) { e.socketDir = "" }, tcp},
		"a password":        {"*:5433", func(e *entrance) { e.cfg.Password = "p" }, tcp},
		"unauthenticated":   {"*:5433", func(e *entrance) { e.cfg.AllowUnauthenticated = true }, tcp},
		"the service":       {"127.0.0.1:5433", func(e *entrance) { e.service = true }, "sudo " + socket},
		"a container": {"127.0.0.1:5433", func(e *entrance) { e.cfg.ExecPrefix = "docker exec c" },
			"docker exec c " + socket + " -c 'SELECT current_user'"},
	} {
		e := newEntrance(&config.Serve{Listen: []string{c.listen}}, &net.TCPAddr{IP: net.IPv4zero, Port: 5433}, "/a b")
		c.change(&e)

		gate, err := openAccess(e.cfg, slog.New(slog.DiscardHandler))
		must.OK(t, err)

		gate.entrance = e
		if got := gate.operatorPsql(); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

package daemon

import (
	"net"
	"strings"
	"testing"

	"seqd/cmd/seqd/config"
	"seqd/server"
)

// TestPsqlCommandNamesDatabase checks that the suggested command wraps only the names that psql would misread.
func TestPsqlCommandNamesDatabase(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()

	for name, want := range map[string]string{
		"shop":         `shop`,
		"my shop":      `'my shop'`,
		"postgres:a":   `'postgres:a'`,
		"a=b":          `'dbname='\''a=b'\'''`,
		"postgres://a": `'dbname='\''postgres://a'\'''`,
	} {
		cfg := &config.Serve{}
		cfg.Database = name
		if got := psql(cfg, server.Listeners{listener}); !strings.HasSuffix(got, " -d "+want) {
			t.Errorf("database %q: got %s, want -d %s", name, got, want)
		}
	}
}

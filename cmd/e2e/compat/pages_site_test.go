package compat

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/manual"
	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/ports"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
)

// shopSchema creates a table that rejects some rows and reports their IDs in the error message.
const shopSchema = `
CREATE ROLE app LOGIN;
CREATE TABLE orders (id bigserial PRIMARY KEY, item text);
GRANT ALL ON orders, orders_id_seq TO app;
GRANT CREATE ON SCHEMA public TO app;
CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'refused %', NEW.id; END $$;
CREATE TRIGGER refuse AFTER INSERT ON orders FOR EACH ROW WHEN (NEW.item = 'refused') EXECUTE FUNCTION refuse();`

// These are sizes of the blocks that the programs cache.
const (
	ownBlocks   = 1000
	smallBlocks = 2 // The programs then need many blocks.
)

// site holds the servers that the examples use.
type site struct {
	seqd         *seqdserver.Server
	postgres     *pgserver.Server
	ids, shop    string            // The superuser's connection strings for seqd and PostgreSQL.
	placeholders *strings.Replacer // Adapts an example to the servers.
	blockSize    int
}

// startSite starts seqd, and prepares both servers as the manual says.
func startSite(t *testing.T, pg *pgserver.Server, blockSize int) *site {
	const rules = "host all +with_password 127.0.0.1/32 scram-sha-256\nhost all all 127.0.0.1/32 trust\n"
	hba := filepath.Join(t.TempDir(), "hba.conf")
	must.OK(t, os.WriteFile(hba, []byte(rules), 0o600))
	seqd := seqdserver.ForTest(t, seqdserver.Options{
		DataDir: t.TempDir(),
		Listen:  ports.AddrForTest(t),
		Args:    []string{"--cluster-listen", "off", "--hba-file", hba},
	})

	s := &site{seqd: seqd, postgres: pg, ids: "postgres://postgres@" + seqd.Addr() + "/ids", shop: pg.DSN("shop")}
	_, port := seqd.HostPort()
	s.route(port)
	s.blockSize = blockSize

	sqltest.Connect(t, seqd.DSN()).Exec("CREATE DATABASE ids")
	sqltest.Connect(t, seqd.DSN()).Exec("CREATE ROLE with_password")
	sqltest.Connect(t, s.ids).Exec(codeOf(t, "applications.md", "Preparing the sequence", s.placeholders)[0])
	// The checks recognize these IDs by their seven digits.
	sqltest.Connect(t, s.ids).Exec("SELECT seqd.advance('orders', 999999)")

	sqltest.Connect(t, pg.DSN("postgres")).Exec("CREATE DATABASE shop")
	sqltest.Connect(t, s.shop).Exec(shopSchema)
	sqltest.Connect(t, s.shop).
		Exec(s.placeholders.Replace(seqdserver.Sources(t, manual.Example(t, "column_default.sql"))))
	sqltest.Connect(t, s.shop).
		Exec(codeOf(t, "postgresql-tools.md", "Calling seqd from a column default", s.placeholders)[0])

	return s
}

// route makes the programs that start later connect to the given port instead of seqd's default.
func (s *site) route(port string) {
	host, _ := s.seqd.HostPort()
	s.placeholders = strings.NewReplacer("db1", s.postgres.Host(), "ids1", host, "ids2", host, "ids3", host, "5433", port)
}

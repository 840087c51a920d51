package advance

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/manual"
	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/mysqlserver"
	"seqd/cmd/e2e/harness/netlab"
	"seqd/cmd/e2e/harness/tooltest"
	"seqd/cmd/seqd/tools/advance"
)

// TestMoveFromMySQL follows the manual, and then tries other ways to connect to the same server. Its certificate is
// for 127.0.0.1.
func TestMoveFromMySQL(t *testing.T) {
	t.Parallel()

	dir := t.TempDir()
	authority, err := netlab.NewAuthority(dir)
	must.OK(t, err)
	_, err = authority.Flags("server", "127.0.0.1")
	must.OK(t, err)
	must.OK(t, os.Rename(filepath.Join(dir, "ca.pem"), filepath.Join(dir, "mysql-ca.pem")))
	certificate, err := os.ReadFile(filepath.Join(dir, "mysql-ca.pem"))
	must.OK(t, err)
	_, err = netlab.NewAuthority(dir) // ca.pem is now another CA's.
	must.OK(t, err)

	s := mysqlserver.ForTest(t, "--ssl-cert="+filepath.Join(dir, "server.pem"),
		"--ssl-key="+filepath.Join(dir, "server.key"))
	m := newMySQLShop(t, s, "CREATE SEQUENCE orders", "DROP USER watcher")
	address := fmt.Sprint("127.0.0.1:", s.Port)

	const page, heading = "docs/moving.md", "Moving from AUTO_INCREMENT"
	code := manual.Code(t, page, heading)
	m.db.Exec(code[0] + "INSERT INTO orders VALUES (480), (500); DELETE FROM orders WHERE id = 500")
	m.db.Exec(strings.ReplaceAll(code[1], "REPLICATION CLIENT", monitor(s)))

	c := &company{t: t, dir: dir, ids: m.ids, eu: m.ids, us: m.ids}
	file := strings.Replace(c.localize(code[2]), "db1:3306", address, 1)
	c.save("ids.yaml", file)
	c.save("mysql-ca.pem", "\ufeff"+string(certificate)+"\x00") // MySQL's own ca.pem ends with a NUL.
	c.save("mysql.password", "\ufeffchoose a password\r\n")

	head, _, _ := strings.Cut(file, "sequences:")
	c.save("named.yaml", head+manual.Code(t, advancePage, "MySQL and MariaDB")[0])
	tooltest.WantLine(t, tooltest.Seqd(t, 0, "advance", filepath.Join(dir, "named.yaml"), "--dry-run"),
		"would be at 500")

	shown := transcript.FindStringSubmatch(manual.Section(t, page, heading))
	must.OK(t, manual.CheckOutput(shown[1], shown[2], c.run(c.localize(shown[1])+" 2>progress")))

	m.db.Exec(code[3])
	m.want("nextval('orders')", "501")
	if out := c.run("seqd advance ids.yaml --check"); strings.Contains(out, "warning") {
		t.Errorf("after the move:\n%s", out)
	}

	const entry = "sequences: {orders: {keys: none, queries: {a: SELECT id FROM orders}}}"
	const withFile = "/shop?password-file=mysql.password"
	byName := fmt.Sprint("watcher@localhost:", s.Port, withFile, "&ssl-ca=")
	c.save("two-lines", "[client]\npassword=hunter2\n")

	for url, problem := range map[string]string{
		"watcher:choose%20a%20password@" + address + "/shop":          "",
		"watcher@localhost" + withFile + "&socket=" + s.Socket:        "",
		"watcher@" + address + withFile + "&ssl-mode=disabled":        "",
		"watcher@" + address + withFile + "&ssl-mode=REQUIRED":        "",
		byName + "mysql-ca.pem&ssl-mode=verify_ca":                    "",
		byName + "mysql-ca.pem":                                       "ssl-mode=verify_ca",
		byName + "ca.pem&ssl-mode=verify_ca":                          "ca.pem did not sign",
		"watcher@" + address + withFile + "&ssl-mode=verify_identity": "ssl-ca=FILE",
		"watcher:hunter2@" + address + "/shop":                        "Access denied",
		"watcher@" + address + "/shop?password-file=two-lines":        "must hold one line",
		"watcher@" + address + "/shop?password-file=absent":           "password-file: open " + dir,
	} {
		m.url = "mysql://" + url
		outcome := failed
		if problem == "" {
			outcome = clean
		}
		if out := m.run(advance.Options{Check: true, Dir: dir}, entry, outcome, problem); strings.Contains(out,
			"hunter2") {
			t.Errorf("the output has the password:\n%s", out)
		}
	}

	t.Run("other tools", func(t *testing.T) { testToolsNeedPostgres(t, c, s) })
}

func testToolsNeedPostgres(t *testing.T, c *company, s *mysqlserver.Server) {
	keywords := fmt.Sprintf("host=127.0.0.1 port=%d user=root password=hunter2", s.Port)
	for _, dsn := range []string{keywords, keywords + " sslmode=require",
		fmt.Sprintf("mysql://root:hunter2@127.0.0.1:%d/shop", s.Port)} {
		c.save("wrong.yaml", "seqd: "+dsn+"\nsequences: {s: {keys: none, queries: none}}")
		for _, command := range []string{
			"doctor %q", "sync --from %q --to %[1]q", "return --shard 1/1 --to %q", "bench %q", "advance --draft %q",
			"advance wrong.yaml #%q",
		} {
			out := c.run("! seqd " + fmt.Sprintf(command, dsn))
			if !strings.Contains(out,
				"MySQL or MariaDB, but this connection needs PostgreSQL") || strings.Contains(out, "hunter2") {
				t.Errorf("seqd %s, with %s:\n%s", command, dsn, out)
			}
		}
	}

	c.save("wrong.yaml",
		fmt.Sprintf("seqd: %s\ndatabases: {a: %s}\nsequences: {orders: {keys: none, queries: {a: SELECT 1}}}",
			c.ids.DSN(), keywords))
	tooltest.WantLine(t, c.run("! seqd advance wrong.yaml"), "the server is MySQL or MariaDB", "mysql://USER@HOST")
}

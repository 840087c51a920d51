package advance

import (
	"regexp"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/tooltest"
)

// TestSuperuser reads databases whose table belongs to an ordinary role. After a refusal, it follows the hint.
func TestSuperuser(t *testing.T) {
	t.Parallel()

	port := pgserver.ForTest(t, pgserver.Options{}).Port
	tooltest.NewDatabase(t, port, "CREATE ROLE app")

	const (
		asApp    = "GRANT CREATE ON SCHEMA public TO app; SET ROLE app; " + storeThree
		function = "CREATE FUNCTION f(bigint) RETURNS bigint IMMUTABLE LANGUAGE sql AS 'SELECT $1'; "
	)

	for name, c := range map[string]struct{ shop, query, culprit string }{
		"index":    {function + "CREATE INDEX ON t (f(id))", "SELECT id FROM t", "function public.f(bigint)"},
		"function": {function, "SELECT f(id) FROM t", "function public.f(bigint)"},
		"view":     {"CREATE VIEW v AS SELECT id FROM t", "TABLE v", "view public.v"},

		"builtins": {"CREATE INDEX ON t (lower(k)); ALTER TABLE t ADD CHECK (id > 0), ADD n serial",
			"SELECT id FROM t", ""},
		"trigger": {"CREATE FUNCTION g() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END'; " +
			"CREATE TRIGGER g BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION g()", "SELECT id FROM t", ""},
		"extension": {"RESET ROLE; CREATE EXTENSION citext; ALTER TABLE t ADD name citext UNIQUE",
			"SELECT id FROM t", ""},
		"trusted": {"RESET ROLE; " + function + "CREATE INDEX ON t (f(id))", "SELECT f(id) FROM t", ""},
	} {
		t.Run(name, func(t *testing.T) {
			shop := tooltest.NewDatabase(t, port, asApp+c.shop+"; RESET ROLE")
			ids := tooltest.InSeqd(t, "CREATE SEQUENCE s")
			file := advanceFile(ids, shop, shop, entryIn("none", c.query))

			if c.culprit != "" {
				tooltest.WantLine(t, tooltest.Seqd(t, 2, "advance", file, "--check"), "as a superuser", c.culprit)
				out := tooltest.Seqd(t, 2, "advance", file)
				tooltest.WantLine(t, out, "error: s: database a: ", c.culprit, "--print-grants ROLE", "seqd doctor")
				tooltest.WantLine(t, out, "Nothing was changed")

				role := "watcher_" + name
				shop.Exec(tooltest.Seqd(t, 0, "doctor", "--print-grants", role, shop.DSN()))
				asWatcher := regexp.MustCompile(`user=\w+`).ReplaceAllString(shop.DSN(), "user="+role)
				replaceInFile(t, file, shop.DSN()+" options=-crole=pg_read_all_data", asWatcher)
			}

			if out := tooltest.Seqd(t, 0, "advance", file); strings.Contains(out, "warning") {
				t.Errorf("false alarm:\n%s", out)
			}
			ids.WantNext(map[string]int64{"s": 4})
		})
	}
}

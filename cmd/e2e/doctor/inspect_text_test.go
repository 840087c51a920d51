package doctor

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/seqd/tools/pgclient"
	"seqd/cmd/seqd/tools/pginspect"
	"seqd/cmd/seqd/tools/pgsql"
)

// TestInspectText tests names and comments on the same versions of PostgreSQL as TestVersions. If only one version is
// installed, TestVersions reports that, so this test does not.
func TestInspectText(t *testing.T) {
	t.Parallel()

	versions := pgserver.OthersForTest(t)
	if len(versions) == 0 {
		versions["15"] = ""
	}

	for version, bin := range versions {
		t.Run(version, func(t *testing.T) {
			pg := pgserver.ForTest(t, pgserver.Options{Bin: bin})
			d := inspect(t, pg.DSN("postgres"))
			inspectKeywords(d)

			for encoding, name := range map[string]string{ // The names are in the database's encoding.
				"UTF8":      "é\u202e\u2066\u0085\x1b\n\\u0085'\"",
				"LATIN1":    "\xe9\x85\x1b\n\\0085'\"",
				"EUC_JP":    "\xc6\xfc\xcb\xdc\n",
				"SQL_ASCII": "\xe9\xff é\u202e\n",
			} {
				t.Run(encoding, func(t *testing.T) { inspectEncoding(newEncoded(t, pg, encoding), name) })
			}

			t.Run("WIN1252", func(t *testing.T) {
				d := newEncoded(t, pg, "WIN1252")
				d.admin.Exec("CREATE SEQUENCE a; CREATE SEQUENCE b; COMMENT ON SEQUENCE a IS '\x81'; COMMENT ON SEQUENCE b IS '\x80'")
				db := d.read()
				a, b := db.Sequences[0], db.Sequences[1]
				if a.Read || !b.Read || b.Comment != "€" || len(db.Unread) != 1 {
					t.Errorf("a comment that Unicode cannot represent must affect only its sequence: %+v, %+v, %v",
						a, b, db.Unread)
				}
			})

			d.admin.Exec("CREATE DATABASE \"a\nb\x1b\"")
			if out, exit := run(t, "doctor", "--print-grants", "r\n", pg.DSN("a%0Ab%1B")); exit != 0 ||
				!strings.HasPrefix(out, `-- Run as a superuser in a\nb\x1b on `) {
				t.Errorf("exit code %d:\n%s", exit, out)
			} else {
				d.admin.Exec(out)
			}
		})
	}
}

// inspectKeywords checks that Identifier quotes every keyword that the server quotes.
func inspectKeywords(d inspectedDatabase) {
	words := sqltest.Value[[]string](d.admin,
		"SELECT array_agg(word) FROM pg_get_keywords() WHERE quote_ident(word) <> word")

	for _, word := range words {
		if pgsql.Identifier(word).String() == word {
			d.Errorf("the keyword %s is not quoted", word)
		}
	}
}

// newEncoded creates a database in which the test's own connection uses the database's encoding.
func newEncoded(t *testing.T, pg *pgserver.Server, encoding string) inspectedDatabase {
	sqltest.Connect(t, pg.DSN("postgres")).
		Exec(fmt.Sprintf(`CREATE DATABASE "%s" ENCODING '%[1]s' TEMPLATE template0`, encoding))
	d := inspect(t, pg.DSN(encoding))
	d.admin.Exec("SET client_encoding = '" + encoding + "'")
	return d
}

// inspectEncoding uses name for a table, a column, a sequence and a comment. It reads them and writes the comment back.
func inspectEncoding(d inspectedDatabase, name string) {
	quoted := `"` + strings.ReplaceAll(name, `"`, `""`) + `"`
	literal := "'" + strings.ReplaceAll(name, "'", "''") + "'"
	sequence := `"s` + quoted[1:]
	d.admin.Exec(fmt.Sprintf(`CREATE TABLE %s (%[1]s int PRIMARY KEY); INSERT INTO %[1]s VALUES (5);
CREATE SEQUENCE %[2]s OWNED BY %[1]s.%[1]s; COMMENT ON SEQUENCE %[2]s IS %[3]s`, quoted, sequence, literal))
	db := d.read()

	found := d.ahead(db, 0)
	if len(found) != 1 || !strings.HasSuffix(found[0], "collides 5..5") || pgsql.Printable(found[0]) != found[0] {
		d.Fatalf("got %q, want one collision at 5..5, in printable characters", found)
	}

	s := db.Sequences[0]
	must.OK(d, d.conn.Transact(d.Context(), time.Second, func(tx pgclient.Tx) error {
		must.OK(d, tx.QueryRow(d.Context(), "SELECT setval("+s.Literal()+", 5)").Scan(new(int64)))
		return tx.DDL(d.Context(), pginspect.CommentSQL(s, s.Comment+"!"))
	}))

	if got := d.admin.Rows(fmt.Sprintf("SELECT obj_description(%d, 'pg_class')", s.OID)).First(); got != name+"!" {
		d.Errorf("the comment is %q, want %q", got, name+"!")
	}
}

package syscat_test

import (
	"fmt"
	"log/slog"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	_ "seqd/cmd/e2e/harness/testenv" // Hides the caller's environment.
	"seqd/engine"
	"seqd/server/session/sessiontest"
	"seqd/server/sql/builtin"
	"seqd/server/sql/syscat"
)

const schema = `CREATE SCHEMA other; CREATE EXTENSION citext; CREATE SEQUENCE s; CREATE ROLE reader;
	CREATE TYPE mood AS ENUM ('good', 'bad'); CREATE TYPE other.mood AS ENUM ('fine');
	CREATE DOMAIN positive AS int DEFAULT nextval('s') CHECK (VALUE > 0); CREATE DOMAIN small AS positive; CREATE DOMAIN moods AS mood[];
	CREATE TABLE parent (id serial PRIMARY KEY, up int REFERENCES parent, m mood, list mood[], name citext UNIQUE, n small);
	CREATE TABLE other.parent (id int GENERATED ALWAYS AS IDENTITY, up int REFERENCES parent, n int DEFAULT nextval('s') CHECK (n > 0));
	CREATE INDEX ON other.parent (up); CREATE VIEW v AS SELECT id, 'good'::mood, nextval('s') FROM parent;
	CREATE TABLE gone (id int PRIMARY KEY REFERENCES parent, m mood); DROP TABLE gone;
	ALTER TABLE parent ADD CONSTRAINT late CHECK (id > 0); COMMENT ON CONSTRAINT late ON parent IS 'x'; COMMENT ON COLUMN parent.m IS 'y';
	CREATE TABLE a23456789012345678901234567890123456789012345678901234567890123 ();
	CREATE SEQUENCE audited WITH (audit = blocks); CREATE SEQUENCE other.audited WITH (audit = blocks, values = time);
	CREATE SEQUENCE mixed WITH (values = shuffled); CREATE SEQUENCE own WITH (values = shuffled);
	ALTER SEQUENCE own OWNER TO reader; COMMENT ON SEQUENCE mixed IS 'z';
	CREATE TEMP SEQUENCE brief WITH (values = shuffled); CREATE TEMP TABLE scratch (id int)`

// userOIDs lists the OIDs of the objects in schema. Most of them have no row in a given catalog, or only a hidden one.
const userOIDs = `SELECT oid FROM (SELECT oid FROM pg_class UNION SELECT oid FROM pg_type
	UNION SELECT oid FROM pg_namespace UNION SELECT oid FROM pg_extension) o WHERE oid >= 16384`

// TestLookupsMatchScans checks that a lookup by any indexed column finds as many rows as a scan, for every value that
// the column has. Otherwise the result of a query would depend on its plan.
func TestLookupsMatchScans(t *testing.T) {
	server, err := sessiontest.Start(slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()

	conn, err := pgconn.Connect(t.Context(), "postgres://postgres@"+server.Addr()+"/postgres?sslmode=disable")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(t.Context())

	run := func(sql string) [][][]byte {
		results, err := conn.Exec(t.Context(), sql).ReadAll()
		if err != nil {
			t.Fatalf("%s: %v", sql, err)
		}
		return results[0].Rows
	}

	run(schema)

	for r := range builtin.Relations() {
		table, ok := syscat.ByOID(engine.OID(r.OID))
		if !ok {
			continue
		}

		var indexed []string
		for i, c := range r.Columns {
			if table.Indexed(i) {
				indexed = append(indexed, c.Name)
			}
		}

		if len(indexed) == len(r.Columns) { // The catalog has only built-in rows.
			continue
		}

		for _, column := range indexed {
			for _, row := range run(fmt.Sprintf(
				`SELECT * FROM (SELECT key, n, (SELECT count(*) FROM %[1]s WHERE %[2]s = key) AS found
				FROM (SELECT %[2]s AS key, count(*) AS n FROM %[1]s GROUP BY 1) g) c WHERE n <> found`,
				r.Name, column)) {
				t.Errorf("%s.%s = %s: a scan finds %s rows, but a lookup finds %s",
					r.Name, column, row[0], row[1], row[2])
			}
		}
	}

	// The contents of a label depend on the role and on the transaction. IS TRUE forces a scan.
	for _, change := range []string{
		"RESET ROLE",
		"SET ROLE reader",
		`RESET ROLE; BEGIN; ALTER SEQUENCE s SET (audit = blocks); SECURITY LABEL ON SEQUENCE audited IS NULL;
			DROP SEQUENCE mixed; CREATE SEQUENCE uncommitted WITH (values = time)`,
	} {
		run(change)
		for catalog, column := range map[string]string{"pg_seclabel": "objoid", "pg_class": "reltype"} {
			for _, key := range run(userOIDs) {
				query := fmt.Sprintf("SELECT * FROM %s WHERE (%s = '%s')", catalog, column, key[0])
				got := fmt.Sprintf("%s", run(query))
				if want := fmt.Sprintf("%s", run(query+" IS TRUE")); got != want {
					t.Errorf("after %s: %s: got %s, want %s", change, query, got, want)
				}
			}
		}
	}

	for _, test := range []string{
		"= 'S'", "= 'i'", "IN ('v', 'p')", "IN ('r', 'i', '')", "<> ALL ('{r,S}')", "<> 'r'",
	} {
		row := run(fmt.Sprintf(`SELECT count(*), (SELECT count(*) FROM pg_class WHERE (SELECT relkind) %[1]s) FROM pg_class WHERE relkind %[1]s`, test))[0]
		if string(row[0]) != string(row[1]) {
			t.Errorf("relkind %s: got %s rows, want %s", test, row[0], row[1])
		}
	}

	for _, pattern := range []string{
		"LIKE 'parent'", "LIKE 'par_nt%'", `LIKE 'pg\_a%'`, "~ '^(p.*)$'", "~ '^(v|p.*)$'", "~ '^(px?a.*)$'",
	} {
		row := run(fmt.Sprintf(`SELECT count(*), (SELECT count(*) FROM pg_class WHERE relname || '' %[1]s) FROM pg_class WHERE relname %[1]s`, pattern))[0]
		if string(row[0]) != string(row[1]) {
			t.Errorf("relname %s: got %s rows, want %s", pattern, row[0], row[1])
		}
	}
}

package doctor

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testskip"
	"seqd/cmd/seqd/tools/pgclient"
	"seqd/cmd/seqd/tools/pginspect"
)

// inspectedDatabase is a database with two connections: one for pginspect, and one for the test's own statements.
type inspectedDatabase struct {
	*testing.T
	dsn   string
	conn  *pgclient.Conn
	admin *sqltest.Conn
}

func inspect(t *testing.T, dsn string) inspectedDatabase {
	t.Helper()
	conn, err := pgclient.Connect(t.Context(), dsn)
	must.OK(t, err)
	t.Cleanup(conn.Close)
	return inspectedDatabase{t, dsn, conn, sqltest.Connect(t, dsn)}
}

func (d inspectedDatabase) read() *pginspect.Database {
	d.Helper()
	db, err := pginspect.Read(d.Context(), d.conn)
	must.OK(d, err)
	return db
}

// ahead describes the results of ReadValuesAhead, followed by db.Unread.
func (d inspectedDatabase) ahead(db *pginspect.Database, scan int64) (lines []string) {
	d.Helper()

	conflicts, err := db.ReadValuesAhead(d.Context(), d.conn, scan)
	must.OK(d, err)

	for _, c := range conflicts {
		line := fmt.Sprintf("%s furthest %d", c.Column.SQL(), c.Furthest)
		if c.Pooled {
			line += " pooled"
		}
		if c.Collides {
			line += fmt.Sprintf(" collides %d..%d", c.First, c.Last)
		}
		lines = append(lines, line)
	}

	for _, u := range db.Unread {
		lines = append(lines, u.String())
	}

	return lines
}

// expect compares lines, without the schema "public".
func (d inspectedDatabase) expect(got []string, want ...string) {
	d.Helper()
	if got, want := strings.ReplaceAll(strings.Join(got, "\n"), "public.", ""), strings.Join(want, "\n"); got != want {
		d.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
}

// inspectEach runs each test in a new database of the server.
func inspectEach(t *testing.T, dsn func(database string) string, tests map[string]func(inspectedDatabase)) {
	admin := sqltest.Connect(t, dsn("postgres"))
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			admin.For(t).Exec("CREATE DATABASE " + name)
			test(inspect(t, dsn(name)))
		})
	}
}

// TestInspect tests pginspect against PostgreSQL and against seqd.
func TestInspect(t *testing.T) {
	t.Parallel()

	everywhere := map[string]func(inspectedDatabase){
		"holders":    inspectHolders,
		"increments": inspectIncrements,
		"renames":    inspectRenames,
		"locked":     inspectLocked,
		"functions":  inspectFunctions,
		"gaps":       inspectRows,
		"retired":    inspectRetired,
		"trust":      inspectTrust,
		"moving":     inspectMoving,
	}

	t.Run("postgres", func(t *testing.T) {
		pg := pgserver.ForTest(t, pgserver.Options{Settings: map[string]string{
			"max_prepared_transactions": "1",
			"autovacuum":                "off",
		}})
		inspectEach(t, pg.DSN, everywhere)
		if strings.Contains(pg.Log(), "lock timeout") {
			t.Errorf("a query waited for a lock:\n%s", pg.Log())
		}

		inspectEach(t, pg.DSN, map[string]func(inspectedDatabase){
			"partitions": inspectPartitions, "blockers": inspectBlockers,
			"pooler": func(d inspectedDatabase) { inspectThroughPooler(d, pg.Port) },
		})
	})

	t.Run("seqd", func(t *testing.T) {
		server := seqdserver.ForTest(t, seqdserver.Options{DataDir: t.TempDir()})
		host, port := server.HostPort()
		inspectEach(t, func(database string) string {
			return fmt.Sprintf("host=%s port=%s user=postgres dbname=%s", host, port, database)
		}, testskip.NamedCases(t, []string{"holders", "gaps", "trust"}, everywhere))
	})
}

// holders describes, for each sequence, the columns that hold its values and its capacity.
func holders(db *pginspect.Database) (lines []string) {
	for _, s := range db.Sequences {
		line := s.Name + ":"
		for _, c := range slices.Concat(s.Columns, s.References) {
			if c.HoldsValues() {
				line += " " + c.String()
			}
		}

		if limit, by := s.Capacity(); by != nil {
			line += fmt.Sprintf(", %d in %s", limit, by.SQL())
		}

		lines = append(lines, line)
	}

	return lines
}

func inspectHolders(d inspectedDatabase) {
	d.admin.Exec(`
CREATE TABLE a (id bigserial PRIMARY KEY, parent bigint REFERENCES a);
CREATE TABLE a_child (a int, n smallint, PRIMARY KEY (n, a), FOREIGN KEY (a) REFERENCES a);
CREATE TABLE a_grandchild (a numeric(6), n smallint); ALTER TABLE a_grandchild ALTER a TYPE smallint;
ALTER TABLE a_grandchild ADD FOREIGN KEY (n, a) REFERENCES a_child;
CREATE SEQUENCE by_domain; CREATE DOMAIN key AS numeric(4) DEFAULT nextval('by_domain');
CREATE TABLE keyed (id key PRIMARY KEY, overridden key DEFAULT 0); INSERT INTO keyed VALUES (7);
CREATE TABLE owning (plain int PRIMARY KEY, other int DEFAULT 0, label text); INSERT INTO owning VALUES (3, 3, '3');
CREATE SEQUENCE owned_plain OWNED BY owning.plain; CREATE SEQUENCE owned_other OWNED BY owning.other;
CREATE SEQUENCE owned_label OWNED BY owning.label`)

	db := d.read()
	d.expect(holders(db),
		"a_id_seq: a.id a.parent a_child.a a_grandchild.a, 32767 in a_grandchild.a",
		"by_domain: keyed.id, 9999 in keyed.id",
		"owned_label:", "owned_other:", "owned_plain: owning.plain, 2147483647 in owning.plain")

	d.expect(d.ahead(db, 0), "keyed.id furthest 7 collides 7..7", "owning.plain furthest 3 collides 3..3")
}

func inspectIncrements(d inspectedDatabase) {
	for _, c := range []struct {
		name, options, rows string
		last                int // 0 for a sequence that was never used
	}{
		{"a_imported", "INCREMENT 50", "generate_series(1, 1037) i", 0},
		{"b_few", "INCREMENT 50", "generate_series(1, 20) i", 0},
		{"c_between", "INCREMENT 50", "generate_series(1052, 1090) i", 1001},
		{"d_pool_below", "INCREMENT 50", "generate_series(1, 1001) i", 1001},
		{"e_pool_above", "INCREMENT 50", "generate_series(1, 1037) i", 1001},
		{"f_two_sites", "INCREMENT 2", "generate_series(1, 200) i WHERE i % 2 = 0 OR i <= 11", 11},
		{"g_ten_sites", "INCREMENT 10", "generate_series(1, 200) i WHERE i % 10 <> 1 OR i <= 11", 11},
		{"h_three_sites", "INCREMENT 100", "generate_series(1, 900) i WHERE i % 100 IN (2, 3) OR i = 1", 1},
		{"i_site_behind", "INCREMENT 10", "generate_series(1, 200) i WHERE i % 10 = 2 OR i IN (21, 41)", 1},
		{"j_descending", "INCREMENT -50", "generate_series(-1037, -1) i", -51},
		{"k_at_limit", "INCREMENT 50 MAXVALUE 1040", "generate_series(1, 2000) i", 901},
	} {
		d.admin.Exec(fmt.Sprintf("CREATE TABLE %s (id bigint GENERATED BY DEFAULT AS IDENTITY (%s) PRIMARY KEY); INSERT INTO %[1]s SELECT i FROM %[3]s",
			c.name, c.options, c.rows))
		if c.last != 0 {
			d.admin.Exec(fmt.Sprintf("SELECT setval('%s_id_seq', %d)", c.name, c.last))
		}
	}

	d.expect(d.ahead(d.read(), 0),
		"a_imported.id furthest 1037 pooled collides 1..1051",
		"b_few.id furthest 20 pooled collides 1..51",
		"c_between.id furthest 1090 pooled collides 1101..1101",
		"e_pool_above.id furthest 1037 pooled",
		"f_two_sites.id furthest 200",
		"g_ten_sites.id furthest 200",
		"h_three_sites.id furthest 803",
		"i_site_behind.id furthest 192 collides 21..41",
		"j_descending.id furthest -1037 pooled collides -101..-1051",
		"k_at_limit.id furthest 1040 pooled collides 951..1001")
}

// inspectRenames changes the catalog after it has been read.
func inspectRenames(d inspectedDatabase) {
	d.admin.Exec(`
CREATE TABLE a (id serial PRIMARY KEY); CREATE TABLE b (id serial PRIMARY KEY); CREATE TABLE c (id serial PRIMARY KEY);
CREATE TABLE gone (id serial PRIMARY KEY);
INSERT INTO a VALUES (15); INSERT INTO b VALUES (25); INSERT INTO c VALUES (35); INSERT INTO gone VALUES (45);
SELECT setval('a_id_seq', 10), setval('b_id_seq', 20), setval('c_id_seq', 30)`)

	db := d.read()
	forConflicts := d.read()
	d.admin.Exec(`
ALTER SEQUENCE a_id_seq RENAME TO swap; ALTER SEQUENCE b_id_seq RENAME TO a_id_seq; ALTER SEQUENCE swap RENAME TO b_id_seq;
ALTER TABLE a RENAME TO swap; ALTER TABLE b RENAME TO a; ALTER TABLE swap RENAME TO b;
CREATE SCHEMA moved; ALTER TABLE c SET SCHEMA moved;
DROP TABLE gone; CREATE TABLE gone (id serial PRIMARY KEY); INSERT INTO gone VALUES (55)`)

	must.OK(d, db.ReadPositions(d.Context(), d.conn, db.Sequences))
	var got []string
	for _, s := range db.Sequences {
		if s.Read {
			got = append(got, fmt.Sprint(s.SQL(), " ", s.Last))
		}
	}

	d.expect(append(got, fmt.Sprint(db.Unread)),
		"b_id_seq 10", "a_id_seq 20", "moved.c_id_seq 30", "[gone_id_seq: the sequence was dropped by another session]")
	d.expect(d.ahead(forConflicts, 0),
		"b.id furthest 15 collides 15..15", "a.id furthest 25 collides 25..25",
		"moved.c.id furthest 35 collides 35..35")
}

// inspectMoving reads a sequence while another session moves it from one range of values to the next.
func inspectMoving(d inspectedDatabase) {
	d.admin.Exec("CREATE SEQUENCE s MAXVALUE 10")
	mover := sqltest.Connect(d.T, d.dsn)
	moved := make(chan error, 1)
	go func() {
		var err error
		for first := 11; first < 1000 && err == nil; first += 10 {
			err = mover.TryExec(fmt.Sprintf(
				"SELECT pg_sleep(0.002); ALTER SEQUENCE s MINVALUE %d MAXVALUE %d START %[1]d RESTART", first, first+9))
		}
		moved <- err
	}()

	for last := false; !last; {
		last = len(moved) > 0
		db, err := pginspect.Read(d.Context(), d.conn)
		must.OK(d, err)
		if s := db.Sequences[0]; (s.Read && s.Last != s.Start) || (!s.Read && (last || len(db.Unread) != 1)) {
			d.Errorf("the block %d to %d has the position %d; read: %t; unread: %v",
				s.Min, s.Max, s.Last, s.Read, db.Unread)
		}
	}

	must.OK(d, <-moved)
}

// inspectLocked reads while another session holds exclusive locks.
func inspectLocked(d inspectedDatabase) {
	d.admin.Exec(`
CREATE SEQUENCE a; CREATE TABLE b (id serial PRIMARY KEY); CREATE TABLE c (id serial PRIMARY KEY); CREATE VIEW v AS SELECT * FROM b;
INSERT INTO b VALUES (5); INSERT INTO c VALUES (5)`)

	d.admin.Exec("BEGIN; ALTER SEQUENCE a RENAME TO z; LOCK b")
	defer d.admin.Exec("ROLLBACK")

	db := d.read()
	_, err := db.ReadDenied(d.Context(), d.conn)
	must.OK(d, err)
	d.expect(d.ahead(db, 0), "c.id furthest 5 collides 5..5",
		"a: the sequence is locked by another session", "b.id: the table is locked by another session")
	_, err = d.conn.Blockers(d.Context())
	must.OK(d, err)
}

func inspectPartitions(d inspectedDatabase) {
	d.admin.Exec(`
CREATE TABLE t (id bigint GENERATED BY DEFAULT AS IDENTITY, day int) PARTITION BY LIST (day);
CREATE TABLE t1 PARTITION OF t FOR VALUES IN (1); CREATE TABLE t2 (day int, id bigint NOT NULL);
ALTER TABLE t ATTACH PARTITION t2 FOR VALUES IN (2); INSERT INTO t VALUES (5, 1), (9, 2);
CREATE TABLE u (id bigserial PRIMARY KEY) PARTITION BY HASH (id); CREATE TABLE u1 PARTITION OF u FOR VALUES WITH (MODULUS 1, REMAINDER 0);
CREATE TABLE declared (u int REFERENCES u) PARTITION BY LIST (u); CREATE TABLE declared1 PARTITION OF declared DEFAULT;
CREATE TABLE each (u smallint) PARTITION BY LIST (u);
CREATE TABLE each1 PARTITION OF each (FOREIGN KEY (u) REFERENCES u) FOR VALUES IN (1);
CREATE TABLE each2 PARTITION OF each (FOREIGN KEY (u) REFERENCES u) DEFAULT;
CREATE ROLE parent_only LOGIN; GRANT SELECT ON t, t_id_seq, u_id_seq TO parent_only`)

	d.expect(holders(d.read()), "t_id_seq: t.id", "u_id_seq: u.id declared.u each.u, 32767 in each.u")

	const page, conflict = 8192, "t.id furthest 9 collides 5..9"
	d.expect(d.ahead(d.read(), page),
		"t.id: no index starts with this column, and the table (0 MiB) is too large for a full scan; raise --scan to check it")
	d.expect(d.ahead(d.read(), 2*page), conflict)
	d.admin.Exec("CREATE INDEX ON t2 (id)") // Only the partitions without an index count.
	d.expect(d.ahead(d.read(), page), conflict)

	limited := inspect(d.T, strings.Replace(d.dsn, "postgres@", "parent_only@", 1))
	db := limited.read()
	d.expect(limited.ahead(db, page), conflict)

	if db.Sequences[0].Alterable || !d.read().Sequences[0].Alterable {
		d.Error("Alterable is wrong, want true for the sequence's owner and false for another role")
	}

	d.admin.Exec("BEGIN; REINDEX INDEX t2_id_idx")
	defer d.admin.Exec("ROLLBACK")
	d.expect(d.ahead(d.read(), page), "t.id furthest 5 collides 5..5",
		"t.id: partition t2: the table is locked by another session")
}

func inspectBlockers(d inspectedDatabase) {
	d.admin.Exec("CREATE SEQUENCE open; CREATE SEQUENCE prepared; CREATE SEQUENCE read")
	d.admin.Exec("BEGIN; SELECT nextval('prepared'); PREPARE TRANSACTION 'order 7'")
	d.admin.Exec("BEGIN; SET application_name = 'shop'; SELECT nextval('open') FROM read")
	blockers, err := d.conn.Blockers(d.Context())
	must.OK(d, err)

	var got []string
	for _, s := range d.read().Sequences {
		for _, b := range blockers[s.OID] {
			b.Age = 0
			got = append(got, s.Name+": "+b.String())
		}
	}

	d.expect(got, fmt.Sprintf(`open: process %d (role postgres, application "shop")`, d.admin.PgConn().PID()),
		"prepared: prepared transaction 'order 7' (role postgres)")
}

package session_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/testskip"
	"seqd/engine/sequence/idrange"
)

func startWithIDs(t *testing.T, mode idrange.Mode) testServer {
	s := startServer(t)
	s.Directory.IDs = mode
	s.Directory.Disposable = func() bool { return true }
	return s
}

func (c *client) number(sql string) int64 {
	c.t.Helper()
	fields := c.must(query(sql))
	n, err := strconv.ParseInt(fields[len(fields)-1], 10, 64)
	if err != nil {
		c.t.Fatal(err)
	}

	return n
}

// describeID returns the size of the range that contains an ID, and the number that it would be without --ids.
func describeID(id int64) string {
	switch {
	case id > 1<<53:
		return fmt.Sprint("large ", id%100)
	case id > 100_000 && id < math.MaxInt32/2:
		return fmt.Sprint("integer ", id%100)
	case id > 1000 && id < math.MaxInt16/2:
		return fmt.Sprint("smallint ", id%100)
	}

	return fmt.Sprint(id)
}

// TestIDRanges checks the next value of t_id_seq after a script, with --ids large.
func TestIDRanges(t *testing.T) {
	const (
		big, narrow = "CREATE TABLE t (id bigserial PRIMARY KEY); ", "CREATE TABLE t (id serial PRIMARY KEY); "
		bare, use   = "CREATE SEQUENCE t_id_seq; ", "SELECT nextval('t_id_seq'), nextval('t_id_seq'); "
		identity    = "CREATE TABLE t (id int GENERATED ALWAYS AS IDENTITY); "
		alter, next = "ALTER SEQUENCE t_id_seq ", " DEFAULT nextval('t_id_seq')"
	)

	c := logIn(t, startWithIDs(t, idrange.Large).Pipe())
	for script, want := range map[string]string{
		big:                                  "large 1",
		bare:                                 "large 1",
		narrow:                               "integer 1",
		identity:                             "integer 1",
		"CREATE TABLE t (id smallserial)":    "smallint 1",
		"CREATE TEMP TABLE t (id bigserial)": "large 1",
		"CREATE SEQUENCE t_id_seq START WITH 1 INCREMENT BY 1 NO MINVALUE NO MAXVALUE CACHE 1":                        "large 1",
		"CREATE TABLE t (id int GENERATED ALWAYS AS IDENTITY (MINVALUE 1 MAXVALUE 2147483647 START WITH 1))":          "integer 1",
		"CREATE TABLE t (id bigint NOT NULL); ALTER TABLE t ALTER id ADD GENERATED ALWAYS AS IDENTITY (START WITH 1)": "large 1",
		"CREATE TABLE u (id int GENERATED ALWAYS AS IDENTITY); CREATE TABLE t (LIKE u INCLUDING ALL)":                 "integer 1",
		"CREATE SEQUENCE t_id_seq INCREMENT 50; SELECT nextval('t_id_seq')":                                           "large 51",
		"CREATE SEQUENCE t_id_seq WITH (order = node)":                                                                "large 1",
		"CREATE TABLE t (n int); INSERT INTO t VALUES (1); ALTER TABLE t ADD id bigserial":                            "large 2",
		big + use + "TRUNCATE t RESTART IDENTITY":                                                                     "large 1",
		big + use + alter +
			"RESTART": "large 1",
		big + "SELECT setval('t_id_seq', 7); TRUNCATE t RESTART IDENTITY": "large 1",
		big + use + alter +
			"CACHE 1": "large 3",
		big + use + "SAVEPOINT a; " + alter + "START 5 RESTART; ROLLBACK TO a; " + alter +
			"RESTART": "large 1",

		// The sequence or the user asks for something else.
		"CREATE SEQUENCE t_id_seq START 5":                                   "5",
		"CREATE SEQUENCE t_id_seq MAXVALUE 999999":                           "1",
		"CREATE SEQUENCE t_id_seq MINVALUE 0":                                "0",
		"CREATE SEQUENCE t_id_seq INCREMENT -1":                              "-1",
		"CREATE SEQUENCE t_id_seq RESTART 9":                                 "9",
		big + "SELECT setval('t_id_seq', 1, false)":                          "1",
		big + "SELECT setval('t_id_seq', 7); " + alter + "AS int":            "8",
		big + alter + "RESTART WITH 1":                                       "1",
		big + alter + "START 500 RESTART":                                    "500",
		big + use + alter + "MAXVALUE 100":                                   "3",
		big + alter + "MAXVALUE 100; " + alter + "NO MAXVALUE RESTART":       "1",
		identity + "ALTER TABLE t ALTER id SET START 20 SET CACHE 1 RESTART": "20",

		// A used sequence keeps a position that still fits.
		big + use + alter +
			"START 5": "large 3",
		narrow + use + alter +
			"MAXVALUE 2000000000": "integer 3",
		narrow + use + alter +
			"MINVALUE 1000 START 1000": "integer 3",
		big + use + alter + "START 5; " + alter + "RESTART": "5",
		narrow + "SELECT setval('t_id_seq', nextval('t_id_seq') + 4, false); " + alter +
			"MAXVALUE 2000000000": "integer 5",
		narrow + "SELECT setval('t_id_seq', nextval('t_id_seq') + 4, false); " + alter +
			"INCREMENT 997": "integer 5",
		big + "CREATE ROLE joe; SET ROLE joe; CREATE TEMP TABLE u (id int" + next +
			"); RESET ROLE": "large 1",

		// Columns limit the range.
		"CREATE TABLE t (id serial, code text GENERATED ALWAYS AS (lpad(id::text, 6, '0')) STORED)":       "1",
		bare + "CREATE DOMAIN d AS int" + next:                                                            "integer 1",
		bare + "CREATE DOMAIN d AS text; ALTER DOMAIN d SET DEFAULT 'x' || nextval('t_id_seq')":           "1",
		bare + "CREATE TABLE t (id int" + next + ")":                                                      "integer 1",
		bare + "CREATE TABLE t (id int DEFAULT nextval('t_id_seq'::text))":                                "integer 1",
		bare + "CREATE TABLE t (id smallint); " + alter + "OWNED BY t.id":                                 "smallint 1",
		"CREATE TABLE t (id int); CREATE SEQUENCE t_id_seq OWNED BY t.id":                                 "integer 1",
		bare + "CREATE TABLE t (id numeric(3)" + next + ")":                                               "1",
		bare + "CREATE TABLE t (id varchar(12)" + next + ")":                                              "integer 1",
		bare + "CREATE TABLE t (id float8" + next + ")":                                                   "integer 1",
		bare + "CREATE TABLE t (id text" + next + ")":                                                     "large 1",
		bare + "CREATE TABLE t (id text DEFAULT lpad(nextval('t_id_seq')::text, 6, '0'))":                 "1",
		bare + "CREATE TABLE t (n int); INSERT INTO t VALUES (1); ALTER TABLE t ADD id int" + next:        "integer 2",
		bare + use + "CREATE TABLE t (id int" + next + "); TRUNCATE t; " + alter + "RESTART":              "integer 1",
		big + "CREATE TABLE u (t_id bigint REFERENCES t)":                                                 "large 1",
		big + "CREATE TABLE u (t_id int REFERENCES t)":                                                    "integer 1",
		narrow + "CREATE TABLE u (t_id smallint); ALTER TABLE u ADD FOREIGN KEY (t_id) REFERENCES t":      "smallint 1",
		big + "CREATE TABLE u (id bigint PRIMARY KEY REFERENCES t); CREATE TABLE v (id int REFERENCES u)": "integer 1",
		big + "ALTER TABLE t ALTER id TYPE int":                                                           "integer 1",
		big + use + alter + "AS int":                                                                      "integer 3",
		narrow + use + "ALTER TABLE t ALTER id TYPE bigint; " + alter + "AS bigint":                       "large 3",
		identity + "ALTER TABLE t ALTER id TYPE bigint":                                                   "large 1",
		big + "CREATE TABLE u (t_id int REFERENCES t); ALTER TABLE u ALTER t_id TYPE bigint":              "large 1",
	} {
		if r := c.ask(query("BEGIN; " + script)); r.code != "" {
			t.Errorf("%s: %s", script, r.message)
		} else if id := c.number("SELECT nextval('t_id_seq')"); describeID(id) != want {
			t.Errorf("%s: got %d, want %s", script, id, want)
		}
		c.exec("ROLLBACK")
	}
}

func TestIDRangesSpareOtherKindsOfValues(t *testing.T) {
	c := logIn(t, startWithIDs(t, idrange.Large).Pipe())
	r := c.ask(query(`CREATE SEQUENCE a WITH (values = shuffled); CREATE SEQUENCE b WITH (values = time);
		CREATE TABLE t (id bigint GENERATED ALWAYS AS IDENTITY); ALTER SEQUENCE t_id_seq SET (values = time); CREATE TABLE u (LIKE t INCLUDING ALL);
		SELECT last_value FROM a UNION SELECT last_value FROM b UNION SELECT last_value FROM t_id_seq UNION SELECT last_value FROM u_id_seq`))
	if !slices.Equal(r.fields, []string{"1"}) || strings.Contains(strings.Join(r.other, "\n"), "sequence \"") {
		t.Errorf("got the positions %v and the messages %q", r.fields, r.other)
	}
}

func TestSameSchemaGetsSameIDs(t *testing.T) {
	const tables = 120
	firstIDs := func(c *client) (ids []int64) {
		for i := range tables {
			ids = append(ids, c.number(fmt.Sprintf("INSERT INTO t%d DEFAULT VALUES RETURNING id", i)))
		}
		return ids
	}

	var want []int64
	for run := range 2 {
		s := startWithIDs(t, idrange.Distinct)
		admin := logIn(t, s.Pipe())
		// The OIDs differ between the runs.
		admin.exec(strings.Repeat("CREATE SEQUENCE other; DROP SEQUENCE other; ", run) + "SELECT")
		admin.exec("CREATE DATABASE base")

		c := logInTo(t, s.Pipe(), "base")
		for i := range tables {
			c.exec(fmt.Sprintf("CREATE TABLE t%d (id %s)", i, []string{"smallserial", "serial", "bigserial"}[i%3]))
		}

		c.exec("CREATE DATABASE copy TEMPLATE base")
		ids := firstIDs(c)
		if run == 0 {
			want = ids
		}

		copied := logInTo(t, s.Pipe(), "copy")
		inCopy := firstIDs(copied)
		for i := range tables {
			copied.exec(fmt.Sprintf("ALTER SEQUENCE t%d_id_seq RENAME TO s%[1]d; TRUNCATE t%[1]d RESTART IDENTITY", i))
		}

		if !slices.Equal(ids, want) || !slices.Equal(inCopy, want) || !slices.Equal(firstIDs(copied), want) {
			t.Errorf("run %d: the IDs of the template, its copy or the truncated copy differ from %v", run, want)
		}
	}

	slices.Sort(want)
	if len(slices.Compact(want)) != tables || want[tables-1] > math.MaxInt32/2 {
		t.Errorf("the first IDs are not distinct integers: %v", want)
	}
}

// TestIDRangesBreakNoSchema runs random migrations with and without --ids. Each statement must have the same outcome,
// the catalogs must be equal, and a sequence must not repeat a value.
func TestIDRangesBreakNoSchema(t *testing.T) {
	statements := []string{
		"ALTER SEQUENCE s AS TYPE", "ALTER SEQUENCE s INCREMENT 3", "ALTER SEQUENCE s MAXVALUE 30000",
		"ALTER SEQUENCE s NO MAXVALUE",
		"ALTER SEQUENCE s CACHE 2", "ALTER SEQUENCE s OWNED BY t.id", "ALTER SEQUENCE s OWNED BY NONE",
		"ALTER SEQUENCE s SET UNLOGGED",
		"ALTER TABLE t ALTER id TYPE TYPE", "ALTER TABLE u ALTER id TYPE TYPE",
		"ALTER TABLE u ADD CONSTRAINT k FOREIGN KEY (id) REFERENCES t",
		"ALTER TABLE u DROP CONSTRAINT k", "BEGIN", "COMMIT",
	}

	const (
		insert  = "INSERT INTO t DEFAULT VALUES; DELETE FROM t RETURNING id"
		catalog = "SELECT seqtypid, seqstart, seqincrement, seqmin, seqmax, (SELECT count(*) FROM pg_description WHERE objoid = seqrelid) FROM pg_sequence"
	)

	plain := logIn(t, startServer(t).Pipe())
	ranged := logIn(t, startWithIDs(t, idrange.Large).Pipe())
	for seed := range testskip.Seeds(t, testskip.Count(t, 30, 500)) {
		random := rand.New(rand.NewPCG(seed, 0))
		seen := map[string]bool{}
		history := ""
		run := func(sql string) response {
			history += sql + ";\n"
			want := plain.ask(query(sql))
			got := ranged.ask(query(sql))
			if got.code != want.code || (sql == catalog && !slices.Equal(got.fields, want.fields)) {
				t.Fatalf("seed %d: got %v, want %v, after\n%s", seed, got, want, history)
			}
			return got
		}

		run("CREATE SEQUENCE s; CREATE TABLE t (id bigint DEFAULT nextval('s') PRIMARY KEY); CREATE TABLE u (id bigint)")

		for range 25 {
			typ := []string{"smallint", "integer", "bigint", "bigint"}[random.IntN(4)]
			sql := statements[random.IntN(len(statements))]
			if before, found := strings.CutSuffix(sql, "TYPE"); found {
				sql = before + typ
			}
			if run(sql).code != "" {
				run("ROLLBACK")
				clear(seen) // A rollback of ALTER SEQUENCE also undoes allocations.
			}

			run(catalog)
			id := run(insert).fields[0]
			if seen[id] {
				t.Fatalf("seed %d: %s was returned twice, after\n%s", seed, id, history)
			}

			seen[id] = true
		}

		run("ROLLBACK")
		run("DROP TABLE t, u; DROP SEQUENCE IF EXISTS s")
	}
}

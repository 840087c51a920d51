package doctor

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testskip"
)

// tryInserts defines a function that inserts into a table as an application would, undoes everything, and returns the
// error, or an empty string. Only a duplicate counts for the two pooled styles, because they can also leave the
// sequence's range.
const tryInserts = `
CREATE FUNCTION try_inserts(tab text, style text) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
  seq regclass := tab || '_seq'; last bigint; called boolean; outcome text := ''; step bigint; low bigint; high bigint; v bigint;
BEGIN
  EXECUTE format('SELECT last_value, is_called FROM %s', seq) INTO last, called;
  SELECT seqincrement, seqmin, seqmax INTO step, low, high FROM pg_sequence WHERE seqrelid = seq;
  BEGIN
    FOR i IN 1..CASE WHEN style LIKE 'pooled%' THEN 8 ELSE 100 END LOOP
      IF style LIKE 'pooled%' THEN
        v := nextval(seq);
        EXECUTE format('INSERT INTO %I (id) SELECT id FROM (SELECT $1 + $2 * n AS id FROM generate_series(0, $3 - 1) n) pool WHERE id BETWEEN $4 AND $5', tab)
          USING v, (sign(step) * CASE style WHEN 'pooled' THEN -1 ELSE 1 END)::int, abs(step), low, high;
      ELSE
        EXECUTE format('INSERT INTO %I DEFAULT VALUES', tab);
        IF style = 'short sessions' THEN EXECUTE 'DISCARD SEQUENCES'; END IF;
      END IF;
    END LOOP;
    RAISE SQLSTATE 'UNDO0';
  EXCEPTION WHEN OTHERS THEN
    IF SQLSTATE <> 'UNDO0' AND (style NOT LIKE 'pooled%' OR SQLSTATE IN ('23505', '23P01')) THEN outcome := SQLERRM; END IF;
  END;
  EXECUTE 'DISCARD SEQUENCES';
  PERFORM setval(seq, last, called);
  RETURN outcome;
END $$;
CREATE FUNCTION try_insert(tab text, id text) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
  EXECUTE format('INSERT INTO %I (id) OVERRIDING SYSTEM VALUE VALUES (%L)', tab, id);
EXCEPTION WHEN integrity_constraint_violation OR data_exception THEN -- The table keeps the rows that it accepts.
END $$`

// randomTable is a table and its sequence in a random state.
type randomTable struct {
	name   string   // of the table; the sequence has the suffix _seq
	sql    string   // creates both
	styles []string // the ways in which an application could insert, for try_inserts
}

func pick[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

// mostly returns usual, or with a probability of one in n any of the other choices.
func mostly[T any](r *rand.Rand, n int, usual T, others ...T) T {
	if r.IntN(n) > 0 {
		return usual
	}
	return pick(r, others...)
}

func newRandomTable(r *rand.Rand, name string) randomTable {
	sign := mostly[int64](r, 6, 1, -1)
	step := sign * mostly[int64](r, 2, 1, 2, 3, 10, 10, 19, 20, 50)
	last := sign * mostly(r, 5, 1+r.Int64N(3000), 1, 32767-r.Int64N(300), 1<<31-1-r.Int64N(3000),
		-r.Int64N(200), -1<<31-r.Int64N(200))
	near := func() int64 { return last + step*(r.Int64N(160)-40) }
	start := mostly(r, 6, min(sign*last, 1)*sign, last)
	end := sign * mostly(r, 6, 1<<62, max(sign*near(), sign*last+1), sign*last+100_000)
	options := fmt.Sprintf("INCREMENT %d MINVALUE %d MAXVALUE %d START %d CACHE %d %s",
		step, min(start, end), max(start, end), start, mostly(r, 5, 1, 7, 50), mostly(r, 12, "", "CYCLE"))

	s := randomTable{name: name, styles: []string{"one session", "short sessions"}}
	kind := mostly(r, 3, "bigint", "int", "smallint", "numeric(4)", name+"_domain")
	value := fmt.Sprintf("nextval('%s_seq')", name)
	stored := "v"
	var column string
	switch form := mostly(r, 3, "plain", "always", "text", "tens"); form {
	case "always":
		column = fmt.Sprintf("bigint GENERATED ALWAYS AS IDENTITY (SEQUENCE NAME %s_seq %s)", name, options)
		kind = "bigint"
	case "text":
		kind = "text"
		value = "'N' || " + value
		stored = "'N' || v"
	case "tens":
		value += " * 10 + 1"
		stored = "v * 10 + 1"
	default:
		if step*sign > 1 {
			s.styles = append(s.styles, "pooled", "pooled-lo")
		}
	}

	sql := []string{fmt.Sprintf("CREATE DOMAIN %s_domain AS bigint CHECK (VALUE %s %d)",
		name, pick(r, "<", ">="), near())}
	var owned []string
	if column == "" {
		column = kind + " DEFAULT " + value
		sql = append(sql, fmt.Sprintf("CREATE SEQUENCE %s_seq %s", name, options))
		owned = []string{fmt.Sprintf("ALTER SEQUENCE %s_seq OWNED BY %[1]s.id", name)}
	}

	sql = slices.Concat(sql, tableSQL(r, name, column, kind != "text", near), owned)
	for range pick(r, 0, 1, 1, 2, 3) {
		from := near() + r.Int64N(7)
		every := pick(r, 1, 1, step*sign, step*sign, 7)
		if r.IntN(3) == 0 { // The rows end near the position, as after an import and a setval.
			from = last - sign*60 + step*(r.Int64N(3)-1)
		}
		to := from + sign*pick(r, 0, 3, 60, 60+r.Int64N(300))
		sql = append(sql,
			fmt.Sprintf("SELECT count(try_insert('%s', (%s)::text)) FROM generate_series(%d::bigint, %d, %d) v",
				name, stored, from, to, sign*every))
	}

	sql = append(sql, fmt.Sprintf("SELECT setval('%s_seq', %d, %t)", name, last, r.IntN(4) > 0))
	if r.IntN(4) == 0 && owned != nil { // A second fault, whose fix succeeds whatever else is wrong.
		sql = append(sql, fmt.Sprintf("GRANT INSERT ON %s TO clerk", name))
	}

	s.sql = strings.Join(sql, ";\n")
	return s
}

// tableSQL returns the statements that create a table with random constraints. The function near returns an ID that is
// close to the position of the sequence.
func tableSQL(r *rand.Rand, name, column string, numeric bool, near func() int64) []string {
	sql := []string{fmt.Sprintf("CREATE TABLE %s (id %s, open boolean DEFAULT true)", name, column)}
	key := mostly(r, 3, "ADD PRIMARY KEY (id)", "ADD UNIQUE (id, open)", "ADD UNIQUE (open, id)",
		"ADD EXCLUDE (id WITH =)", "partial", "expression")
	switch limit := mostly(r, 5, "", "check", "partitions"); {
	case !numeric:
	case limit == "check":
		sql = append(sql, fmt.Sprintf("ALTER TABLE %s ADD CHECK (id %s %d)",
			name, pick(r, "<", "<=", ">", ">="), near()))
	case limit == "partitions" && strings.HasPrefix(column, "bigint"):
		key = "ADD PRIMARY KEY (id)"
		sql[0] += " PARTITION BY RANGE (id)"
		sql = append(sql, fmt.Sprintf("CREATE TABLE %s_1 PARTITION OF %[1]s FOR VALUES "+
			pick(r, "FROM (MINVALUE) TO (%d)", "FROM (%d) TO (MAXVALUE)"), name, near()))
	}

	switch key {
	case "partial":
		return append(sql, fmt.Sprintf("CREATE UNIQUE INDEX ON %s (id) WHERE open", name))
	case "expression":
		return append(sql, fmt.Sprintf("CREATE UNIQUE INDEX ON %s (lower(id::text))", name))
	}

	return append(sql, fmt.Sprintf("ALTER TABLE %s %s", name, key))
}

// databaseForSeed returns a new database with the functions of tryInserts.
func databaseForSeed(t *testing.T, pg *pgserver.Server, admin *sqltest.Conn, seed uint64) testDatabase {
	database := fmt.Sprint("seed_", seed)
	admin.Exec("CREATE DATABASE " + database)
	p := testDatabase{t, pg.DSN(database), sqltest.Connect(t, pg.DSN(database))}
	p.conn.Exec(tryInserts)
	return p
}

// failure returns the error of the first of the given styles of inserts that fails, or "" if all succeed.
func (p testDatabase) failure(s randomTable, styles ...string) string {
	for _, style := range styles {
		if outcome := p.value(fmt.Sprintf("try_inserts('%s', '%s')", s.name, style)); outcome != "" {
			return style + ": " + outcome
		}
	}
	return ""
}

// finding holds the fields of a finding that the tests examine.
type finding struct {
	Kind, Level, Sequence, Text string
	Advisory                    bool
	SQL                         []string
}

// findings returns the findings for each sequence. It fails the test if anything was not checked.
func (p testDatabase) findings() map[string][]finding {
	p.Helper()

	var reports []struct {
		Findings           []finding
		Unread, Uncompared []string
	}

	out, _ := run(p.T, "doctor", "--json", p.dsn)
	must.OK(p, json.Unmarshal([]byte(out), &reports))
	if r := reports[0]; len(r.Unread)+len(r.Uncompared) > 0 {
		p.Fatalf("not checked: %q %q", r.Unread, r.Uncompared)
	}

	found := map[string][]finding{}
	for _, f := range reports[0].Findings {
		found[f.Sequence] = append(found[f.Sequence], f)
	}

	return found
}

// TestNextInsertsSucceed generates sequences and tables in any state, and lets PostgreSQL judge what seqd doctor says
// about them, both before and after its fixes:
//   - If doctor finds nothing about the next inserts, or says "fixed", they succeed however the application
//     gets its IDs.
//   - If doctor calls a duplicate or a rejected value critical, plain inserts fail.
//   - After the fixes of the first report, plain inserts succeed, unless the report has said that they would not.
func TestNextInsertsSucceed(t *testing.T) {
	t.Parallel()

	pg := pgserver.ForTest(t, pgserver.Options{})
	admin := sqltest.Connect(t, pg.DSN("postgres"))
	admin.Exec("CREATE ROLE clerk")
	verdicts := map[string]int{}
	for seed := range testskip.Seeds(t, max(1, testskip.Scaled(t, 1))) {
		p := databaseForSeed(t, pg, admin, seed)
		r := rand.New(rand.NewPCG(seed, 83))
		var all []randomTable
		for i := range 150 {
			all = append(all, newRandomTable(r, fmt.Sprint("t", i)))
			p.conn.Exec(all[i].sql)
		}

		p.judgeFindings(all, verdicts)
		p.judgePrintedFixes(all, verdicts)
		for _, flags := range [][]string{{}, {"--include", "behind,ends,pooled,interleaved,cycles"}} {
			out, _ := run(t, slices.Concat([]string{"doctor", "--fix", "--yes"}, flags, []string{p.dsn})...)
			p.judgeFixes(all, out, verdicts)
		}

		p.judgeFindings(all, verdicts)
	}

	t.Log(verdicts)
	want := []string{"applied", "critical", "fixed", "healthy", "printed"}
	if !slices.Equal(slices.Sorted(maps.Keys(verdicts)), want) {
		t.Errorf("the generator does not cover all of %q", want)
	}
}

func (p testDatabase) judgeFindings(all []randomTable, verdicts map[string]int) {
	found := p.findings()
	for _, s := range all {
		// These findings say nothing about the owner's next inserts, so they must not stand in for a missing one.
		own := slices.DeleteFunc(found["public."+s.name+"_seq"], func(f finding) bool {
			return slices.Contains([]string{"denied", "wider", "narrower", "cache", "sparse"}, f.Kind)
		})

		certain := slices.IndexFunc(own, func(f finding) bool {
			return f.Level == "critical" && (f.Kind == "rejected" || f.Kind == "behind")
		})
		if len(own) == 0 {
			verdicts["healthy"]++
			if failure := p.failure(s, s.styles...); failure != "" {
				p.Errorf("no findings, but inserts fail with %s\n%s", failure, s.sql)
			}
		} else if certain >= 0 && len(s.styles) == 2 { // With a large increment, doctor may infer a pooled allocator.
			verdicts["critical"]++
			if p.failure(s, "one session") == "" && !strings.Contains(own[certain].Text, "once the sequence reaches") {
				p.Errorf("inserts succeed despite the finding: %s\n%s", own[certain].Text, s.sql)
			}
		}
	}
}

func (p testDatabase) judgeFixes(all []randomTable, out string, verdicts map[string]int) {
	if strings.Contains(out, "\napplied: ") {
		verdicts["applied"]++
	}

	for _, s := range all {
		if line := regexp.MustCompile(`\nfixed: .*\bpublic\.` + s.name + `_seq\b.*`).FindString(out); line != "" {
			verdicts["fixed"]++
			if failure := p.failure(s, s.styles...); failure != "" {
				p.Errorf("%s\nbut inserts fail with %s\n%s", line, failure, s.sql)
			}
		}
	}
}

// judgePrintedFixes runs the SQL of each sequence's findings in their order, tries the inserts, and undoes everything.
func (p testDatabase) judgePrintedFixes(all []randomTable, verdicts map[string]int) {
	found := p.findings()
	for _, s := range all {
		var sql []string
		announced := false
		for _, f := range found["public."+s.name+"_seq"] {
			if slices.Contains([]string{"behind", "ends", "cycles", "rejected", "pooled", "interleaved"}, f.Kind) {
				sql = append(sql, f.SQL...)
				announced = announced || f.SQL == nil || strings.Contains(f.Text, "can still fail")
			}
		}

		if sql == nil || announced {
			continue
		}

		// Each fix begins with ALTER SEQUENCE or ALTER TABLE, after which a rollback also undoes setval.
		verdicts["printed"]++
		p.conn.Exec("BEGIN; " + strings.Join(sql, "; "))
		if failure := p.failure(s, "one session"); failure != "" {
			p.Errorf("after the fixes, inserts fail with %s\n%v\n%s", failure, found["public."+s.name+"_seq"], s.sql)
		}

		p.conn.Exec("ROLLBACK")
	}
}

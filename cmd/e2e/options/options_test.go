package options

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/server/sql/seqlabel"
)

func TestOptionsAreSetOneAtATime(t *testing.T) {
	newDatabase(t, "CREATE TABLE t (id bigint GENERATED ALWAYS AS IDENTITY); CREATE ROLE optionless").script(`
		CREATE SEQUENCE s WITH (values = time, epoch = 2020-01-01, shift = 20) START 5
		ALTER SEQUENCE s SET (audit = blocks)
		LABELOF s => audit=blocks values=time epoch=2020-01-01 shift=20
		ALTER SEQUENCE s RESET (shift), SET (epoch = '1288834974657')
		LABELOF s => audit=blocks values=time epoch=1288834974657 shift=22
		ALTER SEQUENCE s SET (order = node) => 22023
		ALTER SEQUENCE s RESET (values, secret)
		ALTER SEQUENCE s SET (ORDER = NODE, offline = 10min, retain = '2d')
		LABELOF s => order=node offline=10min audit=blocks retain=2d
		ALTER SEQUENCE s RESET (order) => 22023
		ALTER SEQUENCE s SET (values = shuffled) => 22023
		ALTER SEQUENCE s SET (retain = 1d)
		ALTER SEQUENCE s RESET (order, offline, audit)
		LABELOF s => none
		ALTER SEQUENCE s SET (audit) => 22023
		ALTER SEQUENCE s SET (audit = all) => 22023
		ALTER SEQUENCE s SET (shift = -8) => 22023
		ALTER SEQUENCE s SET (audit = 'blocks order=node') => 22023
		ALTER SEQUENCE s SET (audit = blocks), RESET (audit) => 22023
		ALTER SEQUENCE s RESET (audit = blocks) => 42601
		ALTER SEQUENCE s SET () => 42601
		ALTER SEQUENCE t SET (audit = blocks) => 42809
		ALTER SEQUENCE IF EXISTS missing SET (audit = blocks)
		CREATE SEQUENCE IF NOT EXISTS s WITH (audit = blocks)
		SET ROLE optionless; ALTER SEQUENCE s SET (audit = blocks) => 42501
		BEGIN READ ONLY; ALTER SEQUENCE s SET (audit = blocks) => 25006
		ROLLBACK
		LABELOF s => none
		CREATE SEQUENCE failed CYCLE WITH (values = time) => 22023
		SELECT to_regclass('failed') IS NULL => t
		CREATE TEMP SEQUENCE tmp WITH (order = node, offline = '30s') => 22023
		CREATE TEMP SEQUENCE tmp MINVALUE 100000000 MAXVALUE 999999999 WITH (values = shuffled, secret = $SECRET); SELECT nextval('tmp') => 397184439
		DO $$ BEGIN ALTER SEQUENCE t_id_seq SET (values = shuffled, secret = '$SECRET'); END $$
		ALTER SEQUENCE t_id_seq SET (order = node)
		ALTER SEQUENCE t_id_seq RESET (values) => 55000
		ALTER SEQUENCE t_id_seq RESET (secret) => 55000
		LABELOF t_id_seq => order=node values=shuffled secret=$SECRET`)
}

func TestRollbackOfOptionsRepeatsNoValue(t *testing.T) {
	db := newDatabase(t, "")
	for node := range nodes {
		db.on(node).script(`
			CREATE SEQUENCE s; CREATE TEMP SEQUENCE tmp
			BEGIN; SECURITY LABEL ON SEQUENCE s IS 'retain=7d'; SELECT nextval('s'); ROLLBACK => 1
			BEGIN; ALTER SEQUENCE s SET (order = node); SELECT nextval('s'); ROLLBACK => 2
			BEGIN; SAVEPOINT a; ALTER SEQUENCE s SET (retain = '7d'); SELECT last FROM seqd.nextval_range('s', 2); ROLLBACK TO a; COMMIT => 4
			DO $$ BEGIN ALTER SEQUENCE s SET (retain = '7d'); PERFORM nextval('s'); RAISE 'undo'; EXCEPTION WHEN raise_exception THEN END $$
			BEGIN; ALTER SEQUENCE s CACHE 1; SAVEPOINT a; ALTER SEQUENCE s SET (retain = '7d'); SELECT nextval('s'); ROLLBACK TO a; COMMIT => 6
			BEGIN; ALTER SEQUENCE s SET (retain = '7d'); SELECT nextval('s'); COMMIT => 7
			BEGIN; ALTER SEQUENCE s RESET (retain); SELECT nextval('s'); ALTER SEQUENCE s INCREMENT 2; SELECT nextval('s'); COMMIT => 8 10
			SELECT nextval('s') => 12
			BEGIN; ALTER SEQUENCE s SET (values = time); SELECT seqd.time_of('s', nextval('s')) > now() - interval '1 minute'; ROLLBACK => t
			SELECT currval('s') < nextval('s') => t
			BEGIN; ALTER SEQUENCE tmp SET (retain = '7d'); SELECT nextval('tmp'); ROLLBACK; SELECT nextval('tmp') => 1 2
			DROP SEQUENCE s, tmp`)
	}

	db.Exec("CREATE SEQUENCE s")
	lost := db.on(1)
	lost.script("BEGIN; ALTER SEQUENCE s SET (retain = '7d'); SELECT nextval('s') => 1")
	must.OK(t, lost.PgConn().Conn().Close())
	db.script("SELECT nextval('s') => 2")
}

// TestShuffleAndInsertInOneTransaction runs a migration that shuffles an unused sequence and then uses it. The manual's
// example has the first values for this secret and range.
func TestShuffleAndInsertInOneTransaction(t *testing.T) {
	const shuffle, next = "ALTER SEQUENCE s SET (values = shuffled, secret = '$SECRET'); ", "SELECT nextval('s')"
	db := newDatabase(t, "")
	for node, kind := range []string{"", "UNLOGGED", "TEMP"} {
		db.on(node).script("CREATE " + kind + ` SEQUENCE s MINVALUE 100000000 MAXVALUE 999999999
			BEGIN; ` + shuffle + next + `; ROLLBACK => 397184439
			SELECT is_called FROM s => f
			BEGIN; SAVEPOINT a; ` + shuffle + next + `; ROLLBACK TO a; SELECT is_called FROM s => 397184439 f
			` + shuffle + next + "; ALTER SEQUENCE s SET (order = strict); " + next + `; COMMIT => 397184439 496608521
			` + next + ` => 867690552
			DROP SEQUENCE s`)
	}

	db.script(`CREATE TABLE t (id serial PRIMARY KEY)
		BEGIN; SECURITY LABEL FOR seqd ON SEQUENCE t_id_seq IS 'values=shuffled'; INSERT INTO t DEFAULT VALUES; COMMIT`)
	db.on(1).script("INSERT INTO t DEFAULT VALUES RETURNING seqd.position_of('t_id_seq', id) => 2")
}

// TestHintsOfWarningsUndoTheChange runs the statement that a warning suggests.
func TestHintsOfWarningsUndoTheChange(t *testing.T) {
	var last pgconn.Notice
	s := connect(t, newDatabase(t, "").dsn(0), sqltest.OnNotice(func(n *pgconn.Notice) { last = *n }))

	// The nodes move the position of an offline sequence at any time.
	const state = `SELECT label, CASE WHEN label NOT LIKE '%offline%' THEN last_value + is_called::int END FROM pg_seclabel, "S"`
	for _, c := range []struct{ options, change, message string }{
		{"values = time, epoch = 1288834974657", `LABEL "S" 'audit=none'`,
			"removed: values=time epoch=1288834974657 shift=22"},
		{"values = time, shift = 20", `ALTER SEQUENCE "S" RESET (values)`, "removed: epoch=2025-01-01 shift=20"},
		{"order = node, offline = 30s, audit = blocks, retain = forever", `LABEL "S" NULL`,
			"removed: order=node offline=30s audit=blocks retain=forever"},
		{"values = shuffled", `ALTER SEQUENCE "S" RESTART WITH 9000000000`, "not its next value"},
	} {
		s.Exec(`CREATE SEQUENCE "S" WITH (` + c.options + `); SELECT nextval('"S"')`)
		before := s.Output(state)
		s.script(c.change)
		_, statement, _ := strings.Cut(last.Hint, "run: ")

		if last.Severity != "WARNING" || !strings.HasSuffix(last.Message, c.message) {
			t.Errorf("%s: the last notice is %+v", c.change, last)
		}

		s.Exec(statement)
		if after := s.Output(state); after != before {
			t.Errorf("%s: %q after the hint, want %q", c.change, after, before)
		}

		s.Exec(`DROP SEQUENCE "S"`)
	}
}

func TestUncalledOfflineSequenceCanBeShuffled(t *testing.T) {
	db := newDatabase(t, "CREATE SEQUENCE s WITH (order = node, offline = '30s'); CREATE SEQUENCE used WITH (order = node, offline = '30s')")
	sqltest.Eventually(t, "a node has cached values", func() bool {
		return db.Output("SELECT is_called FROM s") == "t"
	})
	cached := db.Output("SELECT last_value FROM s")
	db.on(2).Exec("SELECT nextval('used')")

	db.on(1).script(`
		ALTER SEQUENCE used SET (values = shuffled) => 55000
		ALTER SEQUENCE s SET (values = shuffled)
		SELECT min_value > ` + cached +
		`, seqd.position_of('s', nextval('s')) >= min_value FROM pg_sequences WHERE sequencename = 's' => t t`)
}

func TestErrorsOfOptionsHideTheSecret(t *testing.T) {
	db := newDatabase(t, "CREATE SEQUENCE s")
	for _, list := range []string{
		"secret '#'", "secret #", "secret = '#0'", "secert = '#'", `"#" = 1`, "values = '#'", "secret = '#",
	} {
		_, err := db.TryOutput("ALTER SEQUENCE s SET (" + strings.ReplaceAll(list, "#", vectorSecret) + ")")
		var pg *pgconn.PgError
		if !errors.As(err, &pg) || strings.Contains(pg.Message+pg.Detail+pg.Hint, vectorSecret) {
			t.Errorf("%s: %v", list, err)
		}
	}
}

// TestEveryOptionIsKept checks that each option survives a SET of every other one, and that the label which pg_dump
// reads restores it.
func TestEveryOptionIsKept(t *testing.T) {
	labels := []string{
		"order=node offline=90s audit=blocks keys=counters retain=2d",
		"keys=gapless retain=forever",
		"audit=blocks values=time epoch=2020-01-01 shift=20",
		"order=node offline=90s values=shuffled secret=$SECRET",
	}
	for _, option := range seqlabel.Options {
		if !strings.Contains(strings.Join(labels, " "), option.Name+"=") {
			t.Errorf("no label has the option %s", option.Name)
		}
	}

	db := newDatabase(t, "")
	for i, label := range labels {
		name := fmt.Sprint("s", i)
		check := fmt.Sprintf("\nLABELOF %s => %s", name, label)
		db.script(fmt.Sprintf("CREATE SEQUENCE %s; SECURITY LABEL FOR seqd ON SEQUENCE %[1]s IS '%s'", name, label) +
			check)

		for word := range strings.FieldsSeq(label) {
			option, value, _ := strings.Cut(word, "=")
			db.script(fmt.Sprintf("ALTER SEQUENCE %s SET (%s = '%s')", name, option, value) + check)
		}
	}
}

package options

import (
	"errors"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
)

func TestLabelSyntax(t *testing.T) {
	newDatabase(t, "CREATE SEQUENCE s").script(`
		LABEL s '' => 42602
		LABEL s 'value=time' => 42602
		LABEL s 'values=time values=time' => 42602
		LABEL s 'values' => 22023
		LABEL s 'values=random' => 22023
		LABEL s 'values=time epoch=yesterday' => 22023
		LABEL s 'values=time epoch=1969-12-31' => 22023
		LABEL s 'values=time epoch=9223372036854775807' => 22023
		LABEL s 'values=time epoch=20250101' => 22023
		LABEL s 'values=time epoch=1735689600' => 22023
		LABEL s 'values=time epoch=2025' => 22023
		LABEL s 'values=time shift=7' => 22023
		LABEL s 'values=time shift=264' => 22023
		LABEL s 'shift=12' => 22023
		LABEL s 'secret=$SECRET' => 22023
		LABEL s 'values=shuffled epoch=2025-01-01' => 22023
		LABEL s 'values=shuffled secret=00' => 22023
		LABEL s 'values=shuffled secret=$SECRET00' => 22023
		LABEL s 'values=shuffled secret=hidden' => 22023
		LABEL s 'values=shuffled retain=1d' => 22023
		LABEL s 'retain=0d' => 22023
		LABEL s 'retain=30' => 22023
		LABEL s 'retain=4000000000d' => 22023
		LABELOF s => none
		LABEL s 'retain  =  48h audit=blocks order=node'
		LABELOF s => order=node audit=blocks retain=2d
		LABEL s 'retain=90min'
		LABELOF s => retain=90min
		LABEL s 'retain=forever'
		LABELOF s => retain=forever
		LABEL s 'retain=1d values=plain'
		LABELOF s => none`)
}

func TestRulesOfTimeOrderedLabels(t *testing.T) {
	newDatabase(t,
		"CREATE SEQUENCE s; CREATE SEQUENCE js MAXVALUE 9007199254740991; CREATE TABLE t (id serial, n int)").script(`
		LABEL js 'values=time'
		LABELOF js => values=time epoch=2025-01-01 shift=12
		LABEL s 'values=time order=node' => 22023
		LABEL s 'values=time epoch=2999-01-01' => 22023
		LABEL t_id_seq 'values=time' => 22023
		LABEL s 'values=time epoch=1288834974657 shift=20'
		LABEL s 'values=time audit=blocks'
		LABELOF s => audit=blocks values=time epoch=1288834974657 shift=20
		ALTER SEQUENCE s CACHE 2 => 22023
		ALTER SEQUENCE s CYCLE => 22023
		ALTER SEQUENCE s INCREMENT -1 => 22023
		ALTER SEQUENCE s MAXVALUE 1000000 => 22023
		ALTER SEQUENCE s AS integer => 22023
		ALTER SEQUENCE s OWNED BY t.n => 22023
		ALTER TABLE t ALTER n SET DEFAULT nextval('s') => 22023
		ALTER TABLE t ALTER n SET DEFAULT nextval('s'::text) => 22023
		CREATE TABLE bad (id int DEFAULT nextval('public."s"'::varchar)) => 22023
		CREATE TABLE by_name (id int DEFAULT nextval('later'::text)); CREATE SEQUENCE later
		LABEL later 'values=time' => 22023
		ALTER TABLE by_name ALTER id TYPE bigint
		LABEL later 'values=time'
		ALTER TABLE by_name ALTER id TYPE int => 22023
		BEGIN; ALTER SEQUENCE s INCREMENT 5; SELECT nextval('s') >> 20 > 400000000000; ROLLBACK => t
		LABEL s NULL
		LABELOF s => none
		LABEL s 'values=time epoch=0'
		LABELOF s => values=time epoch=1970-01-01 shift=22
		LABEL s 'values=time epoch=1970-01-01 shift=32' => 22023
		SET check_function_bodies = off
		LABEL s 'values=time epoch=1970-01-01 shift=32'
		LABEL js 'values=time order=node' => 22023
		LABEL js 'values=time epoch=9223372036854775807' => 22023
		RESET check_function_bodies
		ALTER SEQUENCE s INCREMENT 2`)
}

// TestEveryNodeConfirmsItsClock covers followers, which compare clocks only when a sequence's position is private to a
// session or its transaction.
func TestEveryNodeConfirmsItsClock(t *testing.T) {
	db := newDatabase(t, "CREATE SEQUENCE s; SECURITY LABEL ON SEQUENCE s IS 'values=time'")
	for node := range nodes {
		db.on(node).script("ALTER SEQUENCE s RESTART; SELECT seqd.time_of('s', nextval('s')) > now() - interval '1 minute' => t")
	}
}

func TestRulesOfShuffledLabels(t *testing.T) {
	newDatabase(t, `CREATE SEQUENCE s MINVALUE 100000000 MAXVALUE 999999999; CREATE SEQUENCE small MAXVALUE 999999;
		CREATE SEQUENCE steps INCREMENT 2; CREATE SEQUENCE cycles CYCLE; CREATE SEQUENCE used; SELECT nextval('used');
		CREATE SEQUENCE wide; CREATE TABLE narrow (id int DEFAULT nextval('wide'), n smallint)`).script(`
		LABEL small 'values=shuffled' => 22023
		LABEL steps 'values=shuffled' => 22023
		LABEL cycles 'values=shuffled' => 22023
		LABEL wide 'values=shuffled' => 22023
		LABEL used 'values=shuffled' => 55000
		SELECT seqd.position_of('used', 1) => 55000
		SELECT seqd.position_of('narrow', 1) => 42809
		LABEL s 'values=shuffled secret=$SECRET'
		SELECT nextval('s'), currval('s'), lastval() => 397184439 397184439 397184439
		LABEL s 'order=node'
		LABELOF s => order=node values=shuffled secret=$SECRET
		LABEL s NULL
		LABEL s 'values=shuffled'
		LABELOF s => values=shuffled secret=$SECRET
		LABEL s 'values=plain' => 55000
		LABEL s 'values=time' => 55000
		LABEL s 'secret=ff0102030405060708090a0b0c0d0e0f' => 55000
		ALTER SEQUENCE s INCREMENT 2 => 22023
		ALTER SEQUENCE s CYCLE => 22023
		ALTER SEQUENCE s MAXVALUE 9999999999 => 55000
		ALTER SEQUENCE s MINVALUE 999999999 MAXVALUE 9999999999 START 999999999 RESTART => 55000
		ALTER SEQUENCE s OWNED BY narrow.n => 22023
		CREATE TABLE bad (id smallint DEFAULT nextval('s')) => 22023
		SELECT setval('s', 500000000) => 55000
		SELECT seqd.advance('s', 500000000) => 55000
		SELECT * FROM seqd.nextval_range('s', 10) => 0A000
		SELECT seqd.position_of('s', 5) => 22003
		SELECT nextval('s'), seqd.position_of('s', 496608521) => 496608521 100000001
		SELECT last_value FROM s => 100000001
		SET check_function_bodies = off
		SELECT setval('s', coalesce((SELECT max(id) FROM narrow), 500000000)) => 55000
		SELECT setval('s', 5) => 22003
		SELECT setval('s', 999999998), currval('s') => 999999998 496608521
		RESET check_function_bodies
		SELECT seqd.position_of('s', nextval('s')) => 999999999
		SELECT nextval('s') => 2200H
		ALTER SEQUENCE s RESTART
		SELECT nextval('s') => 397184439
		ALTER SEQUENCE s MINVALUE 1000000000 MAXVALUE 9999999999 START 1000000000 RESTART
		SELECT seqd.position_of('s', nextval('s')) => 1000000000`)
}

func TestColumnsOfShuffledSequences(t *testing.T) {
	newDatabase(t, `CREATE TABLE t (id int GENERATED ALWAYS AS IDENTITY); CREATE TABLE u (id bigserial)`).script(`
		LABEL t_id_seq 'values=shuffled secret=$SECRET'
		LABEL u_id_seq 'values=shuffled'
		ALTER TABLE u ALTER id TYPE int => 22023
		ALTER TABLE t ALTER id TYPE smallint => 22023
		ALTER TABLE t ALTER id SET INCREMENT 2 => 22023
		ALTER TABLE t ALTER id SET MAXVALUE 2000000000 => 55000
		ALTER SEQUENCE t_id_seq AS bigint => 55000
		INSERT INTO t DEFAULT VALUES
		ALTER TABLE t ALTER id TYPE bigint
		SELECT seqmin, seqmax FROM pg_sequence WHERE seqrelid = 't_id_seq'::regclass => 1 2147483647
		INSERT INTO t DEFAULT VALUES RETURNING seqd.position_of('t_id_seq', id) => 2
		TRUNCATE t RESTART IDENTITY
		INSERT INTO t DEFAULT VALUES RETURNING id > 1, seqd.position_of('t_id_seq', id) => t 1
		CREATE TABLE copy (LIKE t INCLUDING ALL)
		INSERT INTO copy DEFAULT VALUES RETURNING seqd.position_of('copy_id_seq', id) => 1
		SELECT count(*), count(DISTINCT label) FROM pg_seclabels WHERE label LIKE 'values=shuffled%' => 3 3`)
}

// TestPrivateSequences covers sequences whose position belongs to the session or its transaction.
func TestPrivateSequences(t *testing.T) {
	newDatabase(t, "CREATE SEQUENCE s MINVALUE 100000000 MAXVALUE 999999999 CACHE 10").script(`
		CREATE TEMP SEQUENCE tmp MINVALUE 100000000 MAXVALUE 999999999 CACHE 2
		LABEL tmp 'values=shuffled secret=$SECRET'
		SELECT nextval('tmp') FROM generate_series(1, 3) => 397184439 496608521 867690552
		SELECT * FROM seqd.nextval_range('tmp', 2) => 0A000
		SELECT setval('tmp', 100000000) => 55000
		BEGIN; SAVEPOINT a
		LABEL s 'values=shuffled secret=$SECRET'
		SELECT nextval('s') => 397184439
		ROLLBACK TO a; SELECT nextval('s'); ROLLBACK => 100000000
		DROP SEQUENCE s; CREATE SEQUENCE s MINVALUE 100000000 MAXVALUE 999999999 CACHE 10
		BEGIN; ALTER SEQUENCE s RESTART
		LABEL s 'values=shuffled secret=$SECRET'
		SELECT nextval('s'); SAVEPOINT a => 397184439
		ALTER SEQUENCE s MINVALUE 1000000000 MAXVALUE 9999999999 START 1000000000 RESTART; SELECT nextval('s') > 1000000000 => t
		ROLLBACK TO a; SELECT seqd.position_of('s', nextval('s')); COMMIT => 100000010
		SELECT seqd.position_of('s', nextval('s')) => 100000011`)
}

// TestRolledBackEpochIsNotAdopted checks that a new label takes effect after a transaction has altered and used the
// sequence and then rolled back. The label's epoch repeats the private epoch of that transaction.
func TestRolledBackEpochIsNotAdopted(t *testing.T) {
	newDatabase(t, "CREATE SEQUENCE s MINVALUE 100000000 MAXVALUE 999999999").script(`
		BEGIN; ALTER SEQUENCE s CACHE 1; SELECT nextval('s'); ROLLBACK => 100000000
		LABEL s 'values=shuffled secret=$SECRET'
		SELECT nextval('s') => 397184439`)
}

func TestAuditUsesValues(t *testing.T) {
	newDatabase(t, "CREATE SEQUENCE s MINVALUE 100000000 MAXVALUE 999999999").on(1).script(`
		LABEL s 'audit=blocks values=shuffled secret=$SECRET'
		SELECT nextval('s') FROM generate_series(1, 2) => 397184439 496608521
		SELECT outcome, first, last, pid = pg_backend_pid() FROM seqd.who('s', 496608521) => given 496608521 496608521 t
		SELECT outcome FROM seqd.who('s', 867690552) => not reached yet
		SELECT outcome FROM seqd.who('s', 100000001) => not reached yet
		ALTER SEQUENCE s MINVALUE 1000000000 MAXVALUE 9999999999 START 1000000000 RESTART
		SELECT outcome FROM seqd.who('s', 100000001) => not a value of the sequence`)
}

// TestHintsKeepOtherOptions runs the statements that hints suggest.
func TestHintsKeepOtherOptions(t *testing.T) {
	db := newDatabase(t, "")
	for _, c := range []struct{ label, call, want string }{
		{"values=time epoch=2020-01-01", "who", "audit=blocks values=time epoch=2020-01-01 shift=22"},
		{"order=node values=shuffled secret=$SECRET", "who", "order=node audit=blocks values=shuffled secret=$SECRET"},
		{"retain=7d", "who", "audit=blocks retain=7d"},
		{"audit=blocks", "time_of", "audit=blocks values=time epoch=2025-01-01 shift=22"},
	} {
		db.script("DROP SEQUENCE IF EXISTS s; CREATE SEQUENCE s\nLABEL s '" + c.label + "'")
		_, err := db.TryOutput("SELECT seqd." + c.call + "('s', 1)")
		var pg *pgconn.PgError
		if !errors.As(err, &pg) {
			t.Fatalf("%+v: %v", c, err)
		}
		_, statement, _ := strings.Cut(pg.Hint, "run: ")
		db.script(statement + "\nLABELOF s => " + c.want)
	}
}

func TestSequenceWithKeysCannotBeLabeled(t *testing.T) {
	newDatabase(t, "CREATE EXTENSION seqd_keys; CREATE SEQUENCE keyed; CREATE SEQUENCE s").script(`
		SELECT nextval('keyed', 'a') => 1
		LABEL keyed 'values=shuffled' => 55000
		LABEL keyed 'values=time' => 55000
		LABEL s 'values=shuffled'
		SELECT nextval('s', 'a') => 55000`)
}

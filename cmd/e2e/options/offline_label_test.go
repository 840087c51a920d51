package options

import (
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/pgserver"
)

func TestOfflineLabelSyntax(t *testing.T) {
	newDatabase(t, "CREATE SEQUENCE s").script(`
		LABEL s 'order=node offline' => 22023
		LABEL s 'order=node offline=30' => 22023
		LABEL s 'order=node offline=0s' => 22023
		LABEL s 'order=node offline=1s' => 22023
		LABEL s 'order=node offline=-5s' => 22023
		LABEL s 'order=node offline=2.5s' => 22023
		LABEL s 'order=node offline=5000ms' => 22023
		LABEL s 'order=node offline=3601s' => 22023
		LABEL s 'order=node offline=1d' => 22023
		LABEL s 'order=node offline=71582789min' => 22023
		LABEL s 'order=node offline=forever' => 22023
		LABEL s 'order=node offline=2s offline=2s' => 42602
		LABEL s 'retain=120s' => 22023
		LABELOF s => none
		LABEL s 'offline = 2s order=node'
		LABELOF s => order=node offline=2s
		LABEL s 'order=node offline=90s'
		LABELOF s => order=node offline=90s
		LABEL s 'retain=2d audit=blocks offline=120s order=node'
		LABELOF s => order=node offline=2min audit=blocks retain=2d
		LABEL s 'order=node offline=60m'
		LABELOF s => order=node offline=1h
		LABEL s 'order=node'
		LABELOF s => order=node`)
}

func TestRulesOfOfflineLabels(t *testing.T) {
	newDatabase(t, "CREATE SEQUENCE s CYCLE; CREATE TABLE t (id bigint GENERATED ALWAYS AS IDENTITY)").script(`
		LABEL s 'offline=30s' => 22023
		LABEL t_id_seq 'values=time offline=30s' => 22023
		LABEL t_id_seq 'values=time order=node offline=30s' => 22023
		CREATE TEMP SEQUENCE temporary
		LABEL temporary 'order=node offline=30s' => 22023
		LABEL s 'order=node offline=30s'
		LABEL s 'order=strict offline=30s' => 22023
		LABEL s 'offline=1min' => 22023
		ALTER SEQUENCE s CACHE 5; ALTER SEQUENCE s RENAME TO renamed
		BEGIN; SECURITY LABEL ON SEQUENCE renamed IS NULL; ROLLBACK
		LABELOF renamed => order=node offline=30s
		LABEL renamed NULL
		LABELOF renamed => none
		LABEL t_id_seq 'values=shuffled secret=$SECRET'
		INSERT INTO t DEFAULT VALUES
		LABEL t_id_seq 'order=node offline=30s'
		LABEL t_id_seq 'order=node offline=5s audit=blocks'
		LABELOF t_id_seq => order=node offline=5s audit=blocks values=shuffled secret=$SECRET
		LABEL t_id_seq 'order=node offline=5s values=plain' => 55000
		CREATE TABLE u (LIKE t INCLUDING ALL)
		SELECT count(*) FROM pg_seclabel WHERE label LIKE '%offline%' => 1
		LABEL t_id_seq NULL
		LABELOF t_id_seq => values=shuffled secret=$SECRET`)
}

func TestOfflineLabelIsDumped(t *testing.T) {
	pgserver.Require(t)
	const check = "LABELOF s => order=node offline=90s audit=blocks"
	db := newDatabase(t,
		"CREATE SEQUENCE s; SECURITY LABEL ON SEQUENCE s IS 'order=node offline=90s audit=blocks'; SELECT nextval('s')")
	last := db.Output("SELECT nextval('s')")
	dump := pgserver.Dump(t, db.dsn(1))
	restored := newDatabase(t, "")
	_, err := pgserver.Run(t, dump, "psql", "-X", "-v", "ON_ERROR_STOP=1", restored.dsn(2))
	must.OK(t, err)
	restored.script(check + "\nSELECT nextval('s') > " + last + " => t")
}

func TestOfflineLabelIsCopiedFromTemplate(t *testing.T) {
	db := newDatabase(t, "CREATE SEQUENCE s; SECURITY LABEL ON SEQUENCE s IS 'order=node offline=30s'")
	branch := &database{db.session, db.name + "_branch"}
	db.Exec("CREATE DATABASE " + branch.name + " TEMPLATE " + db.name)

	connect(t, branch.dsn(1)).script(`
		LABELOF s => order=node offline=30s
		SELECT nextval('s') > 0 => t
		LABEL s NULL`)

	db.script("LABELOF s => order=node offline=30s")
}

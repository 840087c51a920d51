package pgstore

import (
	"strings"
	"time"

	"seqd/cmd/e2e/harness/must"
	"seqd/protocol/conninfo"
	"seqd/raftfsm/archive"
)

const columns = "(number bigint PRIMARY KEY, checksum bytea, written timestamptz, data bytea)"

// follow runs the statement that a hint suggests.
func (f *fixture) follow(hint string) { f.exec(strings.TrimPrefix(hint, "Run: ")) }

// testInvisible checks that an archive that the role cannot see is not taken for an empty one.
func testInvisible(f *fixture) {
	f.fill(f.store, 1, 1)
	f.allFail(f.with("search_path=typo"), "schema typo does not exist")
	f.fails(f.tip(f.with("search_path=typo,public")), "schema typo does not exist")
	f.fails(f.tip(f.with("search_path=$user")), "no schema")
	f.fails(f.tip(f.with("dbname=typo")), `database "typo" does not exist`)
	hint := f.fails(f.tip(f.with("")), "s.seqd_archive is not in the search path")
	f.has(f.with(strings.Fields(hint)[1]), 1)
	f.has(f.with("search_path=public"))

	f.exec("REVOKE USAGE ON SCHEMA s FROM app; ALTER ROLE app SET search_path = public, s")
	f.follow(f.allFail(f.with(""), "permission denied for schema s"))
	f.exec("ALTER TABLE s.seqd_archive ENABLE ROW LEVEL SECURITY")
	f.has(f.store, 1) // The owner is exempt.
	f.exec("ALTER TABLE s.seqd_archive FORCE ROW LEVEL SECURITY")
	f.allFail(f.store, "row-level security")
}

func testUnrelated(f *fixture) {
	for _, c := range [][2]string{
		{"TABLE", "(id int)"},
		{"TABLE", strings.Replace(columns, "PRIMARY KEY", "", 1)},
		{"TABLE", strings.Replace(columns, "bigint", "int", 1)},
		{"TABLE", columns + " PARTITION BY RANGE (number)"},
		{"VIEW", "AS SELECT 1"},
	} {
		f.exec("SET ROLE app; CREATE " + c[0] + " s.seqd_archive " + c[1])
		f.fails(f.tip(f.store), "does not have the columns")
		f.exec("DROP " + c[0] + " s.seqd_archive")
	}
}

func testPrivileges(f *fixture) {
	f.exec("REVOKE CREATE ON SCHEMA s FROM app")
	f.fails(f.add(f.store, 1), "permission denied for schema s")
	f.exec("CREATE TABLE s.seqd_archive " + columns)
	f.allFail(f.store, "permission denied for table")
	f.exec("GRANT SELECT, INSERT, UPDATE, DELETE ON s.seqd_archive TO app")
	f.fill(f.store, 1, 2)
	must.OK(f, f.store.Prune(f.ctx, 2, row(2).Link))

	f.exec("ALTER ROLE app SET default_transaction_read_only = on")
	reader := f.with("search_path=s&target_session_attrs=read-write")
	f.fails(f.add(reader, 3), "read-only")
	f.exec("REVOKE INSERT, UPDATE, DELETE ON s.seqd_archive FROM app")
	f.has(reader, 2)
}

func testSearchPath(f *fixture) {
	f.fill(f.store, 1, 1)
	f.exec(`CREATE SCHEMA AUTHORIZATION app; CREATE SCHEMA "Ä ""b',c" AUTHORIZATION app`)
	f.has(f.with("search_path=missing,app,S"), 1)
	f.fill(f.with(""), 1, 2)
	f.has(f.with("search_path=app,s"), 1, 2)
	odd := f.with("search_path=" + conninfo.Escape(`"Ä ""b',c"`))
	f.fill(odd, 1, 3)
	f.has(f.open("%s&user=app", odd.Target()), 1, 2, 3)
}

// testPlans checks that no statement scans the table, although the statistics favor that.
func testPlans(f *fixture) {
	const statistics = " FROM pg_stat_user_tables WHERE relid = 's.seqd_archive'::regclass"
	f.fill(f.store, 1, 2)
	f.exec("ANALYZE s.seqd_archive")
	f.fill(f.store, 3, 3)
	f.has(f.store, 1, 2, 3)
	must.OK(f, f.store.Prune(f.ctx, 2, row(3).Link))
	f.store.Disconnect()
	f.await("n_tup_ins = 3 AND n_tup_del = 1" + statistics)

	if !f.holds("seq_tup_read = 0" + statistics) {
		f.Error("a statement used a sequential scan")
	}
}

// testLongRead reads more than the socket buffers hold, for longer than the role's timeouts allow.
func testLongRead(f *fixture) {
	f.fill(f.store, 1, 1)
	f.exec(`ALTER TABLE s.seqd_archive ALTER data SET STORAGE EXTENDED;
		INSERT INTO s.seqd_archive SELECT n, checksum, now(), repeat('x', 1000000)::bytea FROM s.seqd_archive, generate_series(2, 20) n;
		ALTER ROLE app SET statement_timeout = 200`)

	if f.holds("current_setting('transaction_timeout', true) IS NOT NULL") {
		f.exec("ALTER ROLE app SET transaction_timeout = 200")
	}

	reader := f.with("search_path=s")
	rows := 0
	var err error
	for rows == 0 && f.ctx.Err() == nil { // On a busy machine, even a trivial statement can time out.
		err = reader.Read(f.ctx, 1, 20, func(archive.Row) error {
			rows++
			if rows == 1 {
				f.exec("DELETE FROM s.seqd_archive")
				time.Sleep(250 * time.Millisecond)
			}
			return nil
		})
	}

	if rows != 20 || err != nil {
		f.Errorf("read %d rows: %v", rows, err)
	}
}

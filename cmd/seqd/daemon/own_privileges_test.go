package daemon

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"seqd/cmd/e2e/harness/sqltest"
	"seqd/server/sql/builtin"
)

// privilegeRoles are the columns of ownPrivileges. The roles in the middle have one privilege on every sequence, and
// the last role owns the sequences and the lease.
var privilegeRoles = [...]string{"stranger", "usage", "updater", "reader", "owner"}

const privilegeFixture = `
	CREATE ROLE stranger; CREATE ROLE usage; CREATE ROLE updater; CREATE ROLE reader; CREATE ROLE owner;
	CREATE EXTENSION seqd_keys; GRANT CREATE ON SCHEMA public TO owner; SET ROLE owner;
	CREATE SEQUENCE s WITH (audit = blocks); CREATE SEQUENCE timed WITH (values = time, shift = 8);
	CREATE SEQUENCE mixed WITH (values = shuffled); CREATE SEQUENCE lost;
	COMMENT ON SEQUENCE lost IS 'seqd_keys: keys=suspended';
	GRANT USAGE ON ALL SEQUENCES IN SCHEMA public TO usage; GRANT UPDATE ON ALL SEQUENCES IN SCHEMA public TO updater;
	GRANT SELECT ON ALL SEQUENCES IN SCHEMA public TO reader; SELECT 1`

// ownPrivileges has the statements that test each object, and their results for privilegeRoles. "denied" stands for
// 42501 (insufficient_privilege), and TOKEN for the token of the owner's lease.
var ownPrivileges = []struct{ object, sql, want string }{
	{"seqd.nextval_range", "SELECT last - first + 1 = 2^32 FROM seqd.nextval_range('s', 4294967296)",
		"denied t t denied t"},
	{"seqd.nextval_range", "SELECT last > 0 FROM seqd.nextval_range('s', 4294967297)", "denied t t denied t"},
	{"seqd.nextval_range", "SELECT last > 0 FROM seqd.nextval_range('s', 1::int8 << 54)", "denied denied t denied t"},
	{"seqd.nextval_range", "SELECT last > 0 FROM seqd.nextval_range('timed', 256 * 1000)", "denied t t denied t"},
	{"seqd.nextval_range", "SELECT last > 0 FROM seqd.nextval_range('timed', 256 * 61000)", "denied denied t denied t"},
	{"seqd.advance", "SELECT seqd.advance('s', 5) > 0", "denied denied t denied t"},
	{"seqd.time_of", "SELECT seqd.time_of('timed', 1) < now()", "denied t denied t t"},
	{"seqd.value_at", "SELECT seqd.value_at('timed', now()) > 0", "denied t denied t t"},
	{"seqd.position_of", "SELECT seqd.position_of('mixed', 1) > 0", "denied denied denied denied t"},
	{"seqd.advance_shuffled", "SELECT seqd.advance_shuffled('mixed', '{}') > 0", "denied denied denied denied t"},
	{"seqd.end_hold", "SELECT seqd.end_hold()", "denied denied denied denied denied"},
	{"seqd.who", "SELECT count(*) FROM seqd.who('s', 1)", "denied denied denied denied 1"},
	{"seqd.stat_sequences",
		"SELECT num_nonnulls(last_value, values_left, values_given) FROM seqd.stat_sequences() WHERE sequencename = 's'", "0 3 0 3 3"},
	// A superuser's session.
	{"seqd.stat_sequences",
		"SELECT num_nonnulls(last_role, last_address) FROM seqd.stat_sequences() WHERE sequencename = 'mixed'",
		"0 0 0 0 0"},
	{"seqd.stat_keys",
		"SELECT num_nonnulls(keys, requests, bytes, key_offset) FROM seqd.stat_keys() WHERE sequencename = 's'",
		"0 4 0 4 4"},
	// The view shows only what the public catalogs and the error of nextval show.
	{"seqd.suspended_sequences", "SELECT string_agg(sequencename, ',') FROM seqd.suspended_sequences",
		"lost lost lost lost lost"},
	{"seqd.suspended_sequences", "SELECT count(*) FROM seqd.suspended_sequences()", "1 1 1 1 1"},
	{"seqd.has_stale_keys", "SELECT seqd.has_stale_keys('s')", "f f f f f"},
	{"seqd.doubts", "SELECT seqd.doubts('lost') = ''", "t t t t t"},
	{"seqd.set_doubts", "SELECT seqd.set_doubts('lost', 'x')", "denied denied denied denied t"},
	{"seqd.resume", "SELECT seqd.resume('lost', 0)", "denied denied denied denied t"},
	{"seqd.resume_keys", "SELECT seqd.resume_keys('lost', 5)", "denied denied denied denied t"},
	{"seqd.remove_key_offset", "SELECT seqd.remove_key_offset('s')", "denied denied denied denied f"},
	{"seqd.on_hold", "SHOW seqd.on_hold", "off off off off off"},
	{"seqd.on_hold", "SELECT set_config('seqd.on_hold', 'on', true)", "55P02 55P02 55P02 55P02 55P02"},
	{"seqd.restored", "SHOW seqd.restored", "off off off off off"},
	{"seqd.restored", "SELECT set_config('seqd.restored', 'on', true)", "55P02 55P02 55P02 55P02 55P02"},

	{"seqd.leases", "SELECT num_nonnulls(token, address) || role FROM seqd.leases()",
		"0owner 0owner 0owner 0owner 2owner"},
	{"seqd.ended_leases", "SELECT count(*) FROM seqd.ended_leases()", "0 0 0 0 0"},
	{"seqd.free", "SELECT seqd.free('p', 0, TOKEN)", "denied denied denied denied denied"},
	{"seqd.lease", "SELECT number FROM seqd.lease('p', '1 hour')", "1 2 3 4 5"},
	{"seqd.renew", "SELECT seqd.renew('p', 0, TOKEN)", "denied denied denied denied t"},
	{"seqd.release", "SELECT seqd.release('p', 0, TOKEN)", "denied denied denied denied t"},

	{"seqd_keys.nextval", "SELECT nextval('s', 'k') > 0", "denied t t denied t"},
	{"seqd_keys.nextval_request", "SELECT nextval('s', 'k', 'r')", "denied 1 1 denied 1"},
	{"seqd_keys.nextvals", "SELECT cardinality(nextvals('s', '{k,k}'))", "denied 2 2 denied 2"},
	{"seqd_keys.nextvals", "SELECT cardinality(nextvals('s', '{}'))", "denied 0 0 denied 0"},
	{"seqd_keys.nextvals_requests", "SELECT cardinality(nextvals('s', '{k,k}', '{r,r}'))", "denied 2 2 denied 2"},
	{"sequence_keys", "SELECT count(*) FROM sequence_keys", "0 0 0 1 1"},
	{"sequence_keys", "INSERT INTO sequence_keys VALUES ('s', 'k', 1000000); SELECT 1", "denied denied 1 denied 1"},
	{"sequence_keys", "WITH d AS (DELETE FROM sequence_keys RETURNING 1) SELECT count(*) FROM d", "0 0 0 denied 1"},
	{"sequence_requests", "SELECT count(*) FROM sequence_requests", "0 0 0 1 1"},
	{"sequence_requests", "INSERT INTO sequence_requests VALUES ('s', 'k', 'q', 1000000); SELECT 1",
		"denied denied 1 denied 1"},
}

// TestOwnPrivileges runs every function, view and table of seqd and seqd_keys as each of privilegeRoles. It fails if
// one of them has no row in ownPrivileges.
func TestOwnPrivileges(t *testing.T) {
	s := startSQL(t)
	conn := s.connect("postgres")
	conn.Exec(privilegeFixture)
	token := conn.Rows("SELECT token, nextval('s'), nextval('mixed'), nextval('s', 'k', 'r') FROM seqd.lease('p', '1 hour')").First()

	// The load of a dump suspends the sequence.
	s.connect("postgres").Exec("SET check_function_bodies = off; SELECT pg_catalog.set_config('search_path', '', false); SELECT pg_catalog.setval('public.lost', 1, false)")

	tested := map[string]bool{}
	for _, row := range ownPrivileges {
		tested[row.object] = true
		want := strings.Fields(strings.ReplaceAll(row.want, "denied", "42501"))
		for i, role := range privilegeRoles {
			sql := fmt.Sprintf("BEGIN; SET LOCAL ROLE %s; %s", role, strings.ReplaceAll(row.sql, "TOKEN", token))
			answers(t, conn, []answer{{sql, want[i]}, {"ROLLBACK; SELECT 1", "1"}})
		}
	}

	declared := conn.Rows("SELECT relname FROM pg_class WHERE relnamespace = 'public'::regnamespace AND relkind IN ('r', 'v')").Values()
	for _, fn := range append(builtin.AllFunctions(), builtin.KeysFunctions()...) {
		if fn.Schema == builtin.OwnSchema || fn.Extension == "seqd_keys" {
			declared = append(declared, fn.Source) // Every view in the schema seqd is also a function.
		}
	}

	declared = append(declared, "seqd.restored", "seqd.on_hold")
	declared = slices.Compact(slices.Sorted(slices.Values(declared))) // Overloads share their rows.
	for _, object := range declared {
		if !tested[object] {
			t.Errorf("%s has no row in ownPrivileges", object)
		}
	}

	if len(tested) != len(declared) {
		t.Errorf("ownPrivileges tests %d objects, but %d are declared: %v", len(tested), len(declared), declared)
	}
}

// TestRangeNearTheClock checks the limit for time-ordered sequences where TestOwnPrivileges does not reach.
func TestRangeNearTheClock(t *testing.T) {
	answers(t, startSQL(t).connect("postgres"), []answer{
		{"CREATE ROLE joe; CREATE SEQUENCE e WITH (values = time, shift = 8); GRANT USAGE ON e TO joe; SELECT 1", "1"},
		{"BEGIN; ALTER SEQUENCE e RESTART; SET LOCAL ROLE joe; SELECT last > 0 FROM seqd.nextval_range('e', 5000)",
			"t"},
		{"SELECT seqd.nextval_range('e', 256 * 61000)", "42501"},
		// A sequence that is already far ahead still returns values and small ranges.
		{"ROLLBACK; SELECT seqd.advance('e', seqd.value_at('e', now() + interval '1 year')) > 0", "t"},
		{"SET ROLE joe; SELECT nextval('e') > 0, last - first FROM seqd.nextval_range('e', 1000)", "t 999"},
		{"SELECT seqd.nextval_range('e', 256 * 1001)", "42501"},
	})
}

// TestLargeRanges checks that a role without UPDATE can take large ranges, but cannot exhaust a sequence with them.
func TestLargeRanges(t *testing.T) {
	const take = "SELECT last - first + 1 FROM seqd.nextval_range"
	answers(t, startSQL(t).connect("postgres"), []answer{
		{`CREATE ROLE joe; CREATE SEQUENCE up; CREATE SEQUENCE down INCREMENT -2; CREATE SEQUENCE small MAXVALUE 100;
			CREATE SEQUENCE timed WITH (values = time); GRANT USAGE ON up, down, small, timed TO joe; SELECT 1`, "1"},
		{"SET ROLE joe; " + take + "('up', 1::int8 << 48)", "281474976710656"},
		{take + "('down', 1::int8 << 40)", "-2199023255549"},
		{take + "('small', 9223372036854775807)", "100"},
		{take + "('timed', 1::int8 << 33)", "8589934592"},
		{take + "('timed', 1::int8 << 40)", "42501"},
		{take + "('up', 9223372036854775807)", "42501"},
		{"SELECT nextval('up')", "281474976710657"},
		{"SELECT count(seqd.nextval_range('up', 1::int8 << 53)) FROM generate_series(1, 1000)", "42501"},
		{"SELECT nextval('up') >> 53, last - first + 1 FROM seqd.nextval_range('up', 4294967296)", "511 4294967296"},
		// A restart keeps the position in the transaction.
		{"RESET ROLE; SELECT 1", "1"},
		{"BEGIN; ALTER SEQUENCE up RESTART; SET LOCAL ROLE joe; " + take + "('up', 1::int8 << 40)", "1099511627776"},
		{take + "('up', 1::int8 << 60)", "42501"},
	})
}

// TestLeasesFollowTheirRole tests the statements that affect the owner of a lease.
func TestLeasesFollowTheirRole(t *testing.T) {
	s := startSQL(t)
	conn := s.connect("postgres")
	const owners = "RESET ROLE; SELECT string_agg(number || role, ',') FROM seqd.leases()"
	conn.Exec("CREATE ROLE a; CREATE ROLE b; CREATE ROLE c LOGIN; CREATE ROLE member IN ROLE a")

	lease := func(role string) string {
		token := conn.Rows("SET ROLE " + role +
			"; SELECT number || ', ' || token FROM seqd.lease('p', '1 hour')").First()
		return "SELECT seqd.renew('p', " + token + ")"
	}

	renewA := lease("a")
	renewC := lease("c")
	dropped := sqltest.Connect(t, "postgres://c@"+s.addr+"/postgres?sslmode=disable")
	defer dropped.Close()

	answers(t, conn, []answer{
		{"SET ROLE member; " + renewA, "t"},
		{"RESET ROLE; " + renewA, "t"},
		{"BEGIN; DROP OWNED BY a; ROLLBACK; ALTER ROLE a RENAME TO z; SELECT 1", "1"},
		{"SET ROLE z; " + renewA, "t"},
		{owners, "0z,1c"},
		{"REASSIGN OWNED BY z TO b; DROP OWNED BY z; SELECT 1", "1"},
		{owners, "0b,1c"},
		{"SET ROLE z; " + renewA, "t"},
		{"SET ROLE b; " + renewA, "t"},
		{"RESET ROLE; DROP OWNED BY b; SELECT 1", "1"},
		{"SET ROLE b; " + renewA, "t"},
		{"RESET ROLE; DROP ROLE c; SELECT 1", "1"},
		{owners, "0b,1c"},
	})

	answers(t, dropped, []answer{{renewC, "t"}, {"SELECT number FROM seqd.lease('q', '1 hour')", "42704"}})
}

// TestSuperuserRevokesALease takes a number away from a role and frees it, as the manual describes.
func TestSuperuserRevokesALease(t *testing.T) {
	conn := startSQL(t).connect("postgres")
	for i, retire := range []string{"SELECT", "DROP ROLE worker", "REASSIGN OWNED BY worker TO postgres",
		"GRANT worker TO postgres; REASSIGN OWNED BY worker TO postgres"} {
		pool := fmt.Sprintf("'p%d'", i)
		lease := " FROM seqd.lease(" + pool + ", '1 hour')"
		args := "(" + pool + ", 0, " +
			conn.Rows("DROP ROLE IF EXISTS worker; CREATE ROLE worker; SET ROLE worker; SELECT token"+lease).First() +
			")"

		answers(t, conn, []answer{
			{"RESET ROLE; " + retire + "; SELECT 1", "1"},
			{"SELECT seqd.free" + args, "55000"},
			{"SELECT seqd.release(pool, number, token) FROM seqd.leases() WHERE pool = " + pool, "t"},
			{"SELECT seqd.release" + args, "f"},
			{"SELECT seqd.renew" + args, "55000"},
			{"SELECT number, seqd.release(" + pool + ", number, token)" + lease, "1 t"},
			{"SELECT number" + lease, "1"},
			{"SELECT pool = " + pool +
				", number, duration, remaining > duration, address, revoked FROM seqd.ended_leases()",
				"t 0 01:00:00 t 127.0.0.1 t"},
			{"SET ROLE pg_signal_backend; SELECT number, num_nonnulls(token, address) FROM seqd.ended_leases()", "0 0"},
			{"RESET ROLE; BEGIN READ ONLY; SELECT seqd.free" + args, "25006"},
			{"ROLLBACK; RESET ROLE; SELECT seqd.free(pool, number, token) FROM seqd.ended_leases()", "t"},
			{"SELECT number" + lease, "0"},
			{"SELECT seqd.free" + args, "f"},
		})
	}
}

// TestLeaseSurvivesRotation takes a lease as the login blue, retires that login in several ways, and goes on as green.
func TestLeaseSurvivesRotation(t *testing.T) {
	const drop = "; DROP OWNED BY blue; DROP ROLE blue"
	conn := startSQL(t).connect("postgres")
	conn.Exec("CREATE ROLE app; CREATE ROLE other; CREATE ROLE green IN ROLE app; CREATE ROLE stranger IN ROLE other, pg_monitor; SELECT 1")

	for i, c := range []struct {
		retire   string
		stranger string // The result of a renewal by an unrelated role that has the token.
		next     string // The number that is leased after the release.
	}{
		{"SELECT", "42501", "0"},
		{"ALTER ROLE blue NOLOGIN NOINHERIT; ALTER ROLE blue RENAME TO retired", "42501", "0"},
		{"DROP OWNED BY blue", "42501", "0"},
		{"REASSIGN OWNED BY blue TO app" + drop, "42501", "0"},
		{"REASSIGN OWNED BY blue TO green" + drop, "42501", "0"},
		{"REVOKE app FROM blue; GRANT green TO blue", "42501", "0"},
		{"GRANT other TO blue", "t", "0"}, // The hint of 42501.
		// The groups of blue are lost, so the token is enough, but it cannot free the number.
		{"REASSIGN OWNED BY blue TO postgres", "t", "1"},
		{"REASSIGN OWNED BY blue TO postgres" + drop, "t", "1"},
		{"SELECT" + drop, "t", "1"},
	} {
		t.Run(c.retire, func(t *testing.T) {
			pool := fmt.Sprintf("'p%d'", i)
			lease := "FROM seqd.lease(" + pool + ", '1 hour')"
			where := " FROM seqd.leases() WHERE pool = " + pool
			args := "(" + pool + ", 0, " +
				conn.For(t).Rows("RESET ROLE; DROP ROLE IF EXISTS blue; CREATE ROLE blue IN ROLE app, pg_monitor; SET ROLE blue; SELECT token "+lease).First() + ")"

			answers(t, conn, []answer{
				{"RESET ROLE; " + c.retire + "; SELECT 1", "1"},
				{"SET ROLE stranger; SELECT count(*), count(token)" + where, "1 0"},
				{"SET ROLE stranger; SELECT seqd.renew" + args, c.stranger},
				{"SET ROLE green; SELECT seqd.renew" + args, "t"},
				{"SELECT seqd.release" + args + ", seqd.release" + args, "t f"},
				{"SELECT seqd.renew" + args, "55000"},
				{"SELECT count(*)" + where, "0"},
				{"SELECT number " + lease, c.next},
			})
		})
	}
}

// TestGrantOnOwnSchema checks that GRANT and REVOKE never claim to restrict seqd's own functions.
func TestGrantOnOwnSchema(t *testing.T) {
	s := startSQL(t)
	conn := s.connect("postgres")
	for _, target := range []string{
		"SCHEMA seqd",
		"SCHEMA public, seqd",
		"ALL FUNCTIONS IN SCHEMA seqd",
		"ALL TABLES IN SCHEMA seqd",
		"FUNCTION seqd.release(text, bigint, bigint)",
		"ROUTINE postgres.seqd.lease",
		"seqd.suspended_sequences",
	} {
		answers(t, conn, []answer{
			{"REVOKE ALL ON " + target + " FROM PUBLIC", "0A000"},
			{"GRANT ALL ON " + target + " TO PUBLIC", "0A000"},
		})
	}

	answers(t, conn, []answer{
		{"ALTER DEFAULT PRIVILEGES IN SCHEMA seqd REVOKE ALL ON FUNCTIONS FROM PUBLIC", "0A000"},
		// A user's schema of the same name has privileges, but they do not apply to the built-in functions.
		{"CREATE SCHEMA seqd; CREATE TABLE seqd.leases (); GRANT ALL ON seqd.leases TO PUBLIC; GRANT USAGE ON SCHEMA seqd TO PUBLIC; SELECT 1", "1"},
		{"REVOKE ALL ON FUNCTION seqd.release FROM PUBLIC", "0A000"},
		{"REVOKE ALL ON seqd.suspended_sequences FROM PUBLIC", "0A000"},
	})

	warning := ""
	conn = s.connect("postgres", sqltest.OnNotice(func(n *pgconn.Notice) { warning += n.Message }))

	conn.Exec("REVOKE USAGE ON SCHEMA seqd FROM PUBLIC")
	if !strings.Contains(warning, "no effect on the built-in functions") {
		t.Errorf("REVOKE on a user's schema seqd sent the warning %q", warning)
	}
}

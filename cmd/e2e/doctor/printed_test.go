package doctor

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"

	"seqd/cmd/e2e/harness/must"
)

// testPowerfulOwners checks that --print-grants gives no role a way to take control of the server.
func testPowerfulOwners(p testDatabase) {
	p.conn.Exec("CREATE ROLE admins IN ROLE postgres; CREATE ROLE managers CREATEROLE")
	powers := []string{"SUPERUSER", "NOINHERIT IN ROLE admins", "CREATEROLE", "IN ROLE managers", "REPLICATION",
		"IN ROLE pg_execute_server_program", "IN ROLE pg_read_server_files", "IN ROLE pg_write_server_files"}
	for i, options := range append(powers, "IN ROLE pg_monitor") {
		p.conn.Exec(fmt.Sprintf("CREATE ROLE owner%d %s; CREATE SEQUENCE s%[1]d; ALTER SEQUENCE s%[1]d OWNER TO owner%[1]d", i, options))
	}

	p.conn.Exec(`CREATE ROLE landlord; ALTER DATABASE powerful_owners OWNER TO landlord;
CREATE SEQUENCE s; ALTER SEQUENCE s OWNER TO pg_database_owner`)
	out := p.doctor(0, "--fix", "--print-grants", "mover")
	p.conn.Exec(out)
	p.expect("SELECT array_agg(roleid::regrole::text ORDER BY roleid::regrole::text) FROM pg_auth_members WHERE member = 'mover'::regrole",
		"{landlord,owner8,pg_read_all_data}")
	p.contains(out, "is a member of postgres, which is a superuser")

	if strings.Count(out, "-- Not granted: ") != len(powers) {
		p.Errorf("want a comment for each omitted owner:\n%s", out)
	}
}

var printedFix = regexp.MustCompile(`(?m)^ +(?:-- )?((?:BEGIN|ALTER|SELECT|DO|GRANT|COMMIT)\b.*;)$`)

// pasted returns the SQL in a text report, including the risky fixes.
func pasted(report string) (sql string) {
	for _, m := range printedFix.FindAllStringSubmatch(report, -1) {
		sql += m[1] + "\n"
	}
	return sql
}

// testGuardedSQL checks that printed SQL runs the owner's code only as the owner, even if psql continues after errors.
// The code counts a superuser's calls in a sequence, which a rollback does not reset.
func testGuardedSQL(p testDatabase) {
	p.conn.Exec(`CREATE ROLE author LOGIN; GRANT CREATE ON SCHEMA public TO author; SET ROLE author; CREATE SEQUENCE calls;
CREATE FUNCTION mark(bigint) RETURNS bool LANGUAGE plpgsql IMMUTABLE AS $$BEGIN
  IF current_user = 'postgres' THEN PERFORM nextval('public.calls'); END IF; RETURN true; END$$;
CREATE FUNCTION on_ddl() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN PERFORM public.mark(0); END';
CREATE TABLE checked (id serial CHECK (mark(id))); CREATE TABLE plain (id serial);
CREATE TABLE parent (id bigserial PRIMARY KEY); CREATE TABLE child (id int REFERENCES parent); CREATE INDEX ON child (mark(id));
SELECT setval('checked_id_seq', 2147483000), setval('plain_id_seq', 2147483000);
INSERT INTO checked DEFAULT VALUES; INSERT INTO parent DEFAULT VALUES; INSERT INTO child VALUES (1); RESET ROLE`)

	const widened = "SELECT array_agg(table_name::text ORDER BY table_name) FROM information_schema.columns WHERE column_name = 'id' AND data_type = 'bigint'"
	author := testDatabase{p.T, strings.Replace(p.dsn, "postgres@", "author@", 1), p.conn}

	refused := func(sql string) {
		p.Helper()
		out, _ := p.psql("\\set ON_ERROR_ROLLBACK on\n" + sql)
		p.contains(out, "do not run this SQL as a superuser")
		p.expect("SELECT is_called FROM calls", "false")
	}

	report := author.doctor(1)
	p.contains(report, "Run the SQL as the owner")
	refused(pasted(report))
	p.expect(widened, "{parent,plain}")
	var reports []struct{ Findings []struct{ SQL []string } }
	must.OK(p, json.Unmarshal([]byte(author.doctor(1, "--json")), &reports))
	refused(strings.Join(reports[0].Findings[0].SQL, ";"))
	out, err := author.psql(pasted(report))
	must.OK(p, err)
	p.expect(widened, "{checked,child,parent,plain}")

	if p.Failed() {
		p.Log(out)
	}

	p.conn.Exec(`INSERT INTO parent VALUES (2); CREATE ROLE typist; GRANT INSERT ON plain TO typist;
CREATE EVENT TRIGGER e ON ddl_command_start EXECUTE FUNCTION on_ddl()`)
	refused(pasted(author.doctor(1)))
	author.doctor(0, "--fix", "--yes", "--fail-on", "warning")
}

// testMany checks that similar findings share their explanation and their risk, and that their SQL still works.
func testMany(p testDatabase) {
	const each = 25
	for i := range each {
		p.conn.Exec(fmt.Sprintf(`CREATE TABLE near%d (id serial PRIMARY KEY); INSERT INTO near%[1]d VALUES (%[1]d + 2);
CREATE TABLE far%[1]d (id serial PRIMARY KEY); INSERT INTO far%[1]d VALUES (%[1]d + 5000)`, i))
	}

	if out := p.doctor(1); strings.Count(out, "and 5 more. To list them") != 2 {
		p.Errorf("want two shortened lists:\n%s", out)
	}

	out := p.doctor(1, "--notes")
	if strings.Count(out, "\n") > 12*each+12 || strings.Count(unwrapped(out), "inserts fail") != 2 ||
		strings.Count(out, "Risk:") != 1 || strings.Count(out, "-- BEGIN") != each {
		p.Errorf("want two explanations, one risk, and only the facts and the SQL of each finding:\n%s", out)
	}
	if long := regexp.MustCompile(`.{131}`).FindString(out); long != "" {
		p.Errorf("a line is too long: %s", long)
	}

	p.conn.Exec(pasted(out))
	p.doctor(0)
}

// testExitStatus checks the released precedence: a failed connection, then findings, then unchecked tables.
func testExitStatus(p testDatabase) {
	p.conn.Exec("CREATE TABLE t (id serial PRIMARY KEY); INSERT INTO t VALUES (1); CREATE TABLE big (id serial); INSERT INTO big SELECT FROM generate_series(1, 5000)")
	p.contains(p.doctor(1, "--scan", "64KiB"), "Not checked")
	p.doctor(2, "--scan", "64KiB", "--skip", "behind")
	p.doctor(2, "port=x")
}

package doctor

import "strings"

// testOtherOwners checks that a table whose owner has no privilege on a sequence can neither move it nor obtain it.
func testOtherOwners(p testDatabase) {
	p.conn.Exec(`CREATE ROLE analyst; CREATE TABLE invoices (id serial PRIMARY KEY, total int); CREATE SEQUENCE free AS int;
CREATE TABLE copy (LIKE invoices INCLUDING ALL); INSERT INTO copy VALUES (1), (9000);
CREATE TABLE scratch (n int PRIMARY KEY DEFAULT nextval('invoices_id_seq')); INSERT INTO scratch VALUES (1), (9000);
CREATE TABLE alone (n int PRIMARY KEY DEFAULT nextval('free')); INSERT INTO alone VALUES (1), (9000);
ALTER TABLE copy OWNER TO analyst; ALTER TABLE scratch OWNER TO analyst; ALTER TABLE alone OWNER TO analyst`)

	p.contains(p.doctor(1, "--notes", "--fix", "--yes", "--include", "behind,unowned"),
		"note      ignored: public.copy.id is treated as a copy",
		"warning   behind: public.invoices_id_seq", "critical  denied: analyst has INSERT on public.alone",
		"No fix is offered")
	p.expect("SELECT bool_or(has_sequence_privilege('analyst', seqrelid, 'USAGE')) FROM pg_sequence", "false")
	p.expect("nextval('invoices_id_seq') + nextval('free')", "2")
}

// testSetAside checks that the values and columns that do not count are reported, and that no fix follows them.
func testSetAside(p testDatabase) {
	p.conn.Exec(`CREATE TABLE holder (id serial PRIMARY KEY); INSERT INTO holder VALUES (1), (2), (1000000), (2147483647);
CREATE TABLE negative (id smallserial PRIMARY KEY); INSERT INTO negative VALUES (-5000), (1), (9);
ALTER SEQUENCE negative_id_seq MINVALUE -32768 RESTART -5000;
CREATE TABLE live (id bigserial); CREATE TABLE retired (id int DEFAULT nextval('live_id_seq')); SELECT setval('live_id_seq', 3000000000);
CREATE TABLE filling (id serial); SELECT setval('filling_id_seq', 1620000000);
CREATE SEQUENCE s; CREATE FUNCTION mixed() RETURNS bigint LANGUAGE sql AS $$ SELECT nextval('s') # 5 $$;
CREATE TABLE computed (id int DEFAULT mixed()); SELECT setval('s', 2147483000)`)

	p.contains(p.doctor(1), "note      ends: public.filling_id_seq has 527483647 of 2147483647 values left (75% used)")
	out := p.doctor(0, "--notes", "--fix", "--yes", "--include", "behind,ends", "--fail-on", "critical")
	p.contains(out, "looks like a placeholder", "used up the negative values",
		"warning   ignored: public.retired.id cannot store", "warning   ignored: public.computed.id")

	if strings.Contains(out, "failed:") {
		p.Error(out)
	}

	p.expect("ARRAY[nextval('holder_id_seq'), nextval('negative_id_seq')]", "{1000001,-4999}")
	p.expect("SELECT atttypid::regtype FROM pg_attribute WHERE attrelid = 'filling'::regclass AND attnum = 1",
		"integer")
	p.contains(p.doctor(2, "--widen", "live_id_seq"), "no smallint or integer column that is in use")

	p.conn.Exec("ALTER TABLE computed ENABLE ROW LEVEL SECURITY")
	// Only a function links the table to s.
	p.contains(p.doctor(0, "--print-grants", "checker"), "ALTER ROLE checker BYPASSRLS")
}

// testUncompared checks that a sequence whose values are in no known column is never presented as checked, and that it
// does not change the exit status.
func testUncompared(p testDatabase) {
	p.conn.Exec(`CREATE TABLE fine (id serial PRIMARY KEY); CREATE TABLE codes (code text); CREATE SEQUENCE owned OWNED BY codes.code`)
	p.contains(p.doctor(0),
		"Not checked for duplicates, because seqd cannot find their values in the tables: public.owned\n")
	p.conn.Exec("CREATE SEQUENCE loose; CREATE TABLE orders (id bigint PRIMARY KEY); INSERT INTO orders VALUES (1)")
	p.contains(p.doctor(0, "--fail-on", "warning"), "in the tables: public.loose, public.owned\n")
	p.contains(p.doctor(0, "--skip", "unowned", "--json"), `"uncompared": [`, `"public.loose"`)
	p.contains(p.doctor(1, "--notes"), "it was not checked for duplicates", "ALTER SEQUENCE public.loose OWNED BY")
	p.conn.Exec("ALTER SEQUENCE loose OWNED BY orders.id")
	p.contains(p.doctor(1), "behind: public.loose", "in the tables: public.owned\n")
	p.conn.Exec("CREATE TABLE links (code text PRIMARY KEY DEFAULT md5(nextval('fine_id_seq')::text))")
	p.contains(p.doctor(1), "in the tables: public.fine_id_seq, public.owned\n")
}

package doctor

import (
	"regexp"
	"slices"
	"strings"
)

// expectFindings compares the findings, each given as "LEVEL KIND SEQUENCE", in any order. The level of an advisory
// note is "advisory".
func (p testDatabase) expectFindings(want ...string) {
	p.Helper()

	var got []string
	for sequence, list := range p.findings() {
		for _, f := range list {
			if f.Advisory {
				f.Level = "advisory"
			}
			got = append(got, f.Level+" "+f.Kind+" "+strings.TrimPrefix(sequence, "public."))
		}
	}

	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		p.Errorf("got %q, want %q", got, want)
	}
}

// testSmallPools checks the IDs that a sequence skips. They are reported, but a healthy database must pass its checks.
func testSmallPools(p testDatabase) {
	p.conn.Exec(`
CREATE TABLE hilo (id bigint PRIMARY KEY); CREATE SEQUENCE hilo_seq INCREMENT 10 OWNED BY hilo.id;
INSERT INTO hilo SELECT g FROM generate_series(1, 98) g WHERE g <> 91; SELECT setval('hilo_seq', 81);
CREATE TABLE pooled (id bigint PRIMARY KEY); CREATE SEQUENCE pooled_seq INCREMENT 10 OWNED BY pooled.id;
INSERT INTO pooled SELECT generate_series(1, 95); SELECT setval('pooled_seq', 91);
CREATE TABLE below (id bigint PRIMARY KEY); CREATE SEQUENCE below_seq INCREMENT 10 OWNED BY below.id;
INSERT INTO below SELECT generate_series(1, 91); SELECT setval('below_seq', 91);
CREATE TABLE site (id bigint GENERATED ALWAYS AS IDENTITY (INCREMENT 2) PRIMARY KEY);
INSERT INTO site OVERRIDING SYSTEM VALUE SELECT generate_series(2, 200, 2)`)

	p.expectFindings("advisory interleaved hilo_seq", "advisory pooled pooled_seq")
	p.contains(p.doctor(0), "2 findings (2 advisory notes)", "advisory  interleaved: public.hilo_seq returns 91 next",
		"advisory  pooled: public.pooled_seq")
	out := p.doctor(0, "--prometheus")
	if !regexp.MustCompile(`advisory_notes.*} 2\n`).MatchString(out) ||
		regexp.MustCompile(`_findings.*} [^0]`).MatchString(out) {
		p.Errorf("want two advisory notes that do not count as findings:\n%s", out)
	}

	p.contains(p.doctor(0, "--skip", "pooled,interleaved"), "no findings")
	p.contains(p.doctor(0, "--fix", "--yes"), "--include pooled,interleaved")
	p.contains(p.doctor(0, "--fix", "--yes", "--include", "pooled,interleaved"), "Remaining: no findings")
	p.expect("ARRAY[nextval('hilo_seq'), nextval('pooled_seq')]", "{111,111}")

	// After an import, the safe fix clears the last pool too. It does not follow another database that is far ahead.
	p.conn.Exec(`SELECT setval('pooled_seq', 1); TRUNCATE hilo; SELECT setval('hilo_seq', 1);
INSERT INTO hilo SELECT generate_series(11, 91, 10) UNION SELECT generate_series(2, 9002, 10)`)
	p.contains(p.doctor(0, "--fix", "--yes"), "fixed: public.pooled_seq", "applied: public.hilo_seq")
	p.expect("ARRAY[nextval('hilo_seq'), nextval('pooled_seq')]", "{101,111}")
}

// testIncompleteFix checks that a fix that succeeds is not called "fixed" while another fault makes inserts fail.
func testIncompleteFix(p testDatabase) {
	p.conn.Exec(`CREATE TABLE t (id serial PRIMARY KEY CHECK (id <= 50)); INSERT INTO t SELECT generate_series(1, 50)`)
	out := p.doctor(0, "--fix", "--yes") // A table can be limited to 50 rows on purpose.
	p.contains(out, "After the fix, inserts can still fail, because CHECK constraint t_id_check",
		"\napplied: public.t_id_seq (behind). Inserts can still fail: public.t_id_seq returns 51 next")
	p.conn.Exec("SELECT setval('t_id_seq', 1)")

	out += p.doctor(0, "--fix", "--yes", "--skip", "rejected")
	if strings.Contains(out, "fixed:") {
		p.Error(out)
	}
}

// testHealthyLookalikes checks designs that resemble a fault. They must pass, and survive every fix.
func testHealthyLookalikes(p testDatabase) {
	p.conn.Exec(`
CREATE TABLE users (email text, shard smallint, label text); CREATE UNIQUE INDEX ON users (lower(email));
CREATE SEQUENCE shards AS smallint MAXVALUE 4 CYCLE OWNED BY users.shard; ALTER TABLE users ALTER shard SET DEFAULT nextval('shards');
CREATE SEQUENCE labels OWNED BY users.label; ALTER TABLE users ALTER label SET DEFAULT 'User ' || nextval('labels');
INSERT INTO users (label) VALUES ('User 9');
CREATE TABLE queue (ticket smallint, open boolean); CREATE UNIQUE INDEX ON queue (ticket) WHERE open;
CREATE SEQUENCE tickets AS smallint MAXVALUE 4 CYCLE OWNED BY queue.ticket; ALTER TABLE queue ALTER ticket SET DEFAULT nextval('tickets');
CREATE TABLE events (id bigserial CHECK (id < 1) NO INHERIT); CREATE TABLE new_events () INHERITS (events);
CREATE FUNCTION route() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO new_events VALUES (NEW.id); RETURN NULL; END';
CREATE TRIGGER route BEFORE INSERT ON events FOR EACH ROW EXECUTE FUNCTION route();
CREATE TABLE months (id serial PRIMARY KEY CHECK (id BETWEEN 1 AND 12)); INSERT INTO months SELECT FROM generate_series(1, 12);
CREATE TABLE cached (id int GENERATED ALWAYS AS IDENTITY (CACHE 20)); INSERT INTO cached DEFAULT VALUES;
CREATE ROLE lookalike LOGIN; GRANT SELECT ON ALL TABLES IN SCHEMA public TO lookalike; GRANT SELECT ON ALL SEQUENCES IN SCHEMA public TO lookalike;
REVOKE SELECT ON pg_stat_activity FROM PUBLIC`)

	p.expectFindings("advisory cycles tickets", "advisory rejected events_id_seq", "advisory rejected months_id_seq")
	p.doctor(0, "--fix", "--yes", "--include", "behind,ends,cycles,pooled,interleaved,cache")
	p.conn.Exec("INSERT INTO users SELECT FROM generate_series(1, 9); INSERT INTO queue SELECT FROM generate_series(1, 9); INSERT INTO events DEFAULT VALUES")
	p.dsn = strings.Replace(p.dsn, "postgres@", "lookalike@", 1)
	p.doctor(0)
}

func testRejected(p testDatabase) {
	p.conn.Exec(`
CREATE TABLE negative (id serial PRIMARY KEY CHECK (id > 0)); ALTER SEQUENCE negative_id_seq MINVALUE -9000 RESTART -9000;
CREATE DOMAIN positive AS bigint CHECK (VALUE > 0); CREATE DOMAIN key AS positive;
CREATE TABLE typed (id key); CREATE SEQUENCE typed_seq MINVALUE -9000 OWNED BY typed.id; ALTER TABLE typed ALTER id SET DEFAULT nextval('typed_seq');
CREATE TABLE full_parts (id bigserial) PARTITION BY RANGE (id); CREATE TABLE full_1 PARTITION OF full_parts FOR VALUES FROM (1) TO (1000);
CREATE TABLE late_parts (id bigserial) PARTITION BY RANGE (id); CREATE TABLE late_1 PARTITION OF late_parts FOR VALUES FROM (1) TO (1000);
CREATE TABLE roomy (id bigserial CHECK (id > 0)) PARTITION BY RANGE (id); CREATE TABLE roomy_1 PARTITION OF roomy FOR VALUES FROM (1) TO (1000);
SELECT setval('full_parts_id_seq', 999), setval('late_parts_id_seq', 990);
CREATE TABLE no_parts (id bigserial) PARTITION BY LIST (id);
CREATE TABLE half (id bigserial) PARTITION BY HASH (id); CREATE TABLE half_0 PARTITION OF half FOR VALUES WITH (MODULUS 2, REMAINDER 0);
CREATE TABLE thirds (id bigserial) PARTITION BY HASH (id); CREATE TABLE third_0 PARTITION OF thirds FOR VALUES WITH (MODULUS 3, REMAINDER 0);
CREATE TABLE third_1 PARTITION OF thirds FOR VALUES WITH (MODULUS 3, REMAINDER 1); CREATE TABLE third_2 PARTITION OF thirds FOR VALUES WITH (MODULUS 3, REMAINDER 2);
CREATE TABLE tiny (id int GENERATED ALWAYS AS IDENTITY (START 2147483600))`)

	p.contains(p.doctor(1), "advisory  rejected: public.typed_seq") // No insert has asked it for a value yet.
	if err := p.conn.TryExec("INSERT INTO typed DEFAULT VALUES"); err == nil {
		p.Fatal("the insert has succeeded")
	}

	p.expectFindings("critical rejected negative_id_seq", "critical rejected typed_seq",
		"critical rejected full_parts_id_seq",
		"advisory rejected late_parts_id_seq", "advisory ends tiny_id_seq",
		"advisory rejected no_parts_id_seq", "advisory rejected half_id_seq")
	p.contains(p.doctor(1), "because of CHECK constraint negative_id_check",
		"returns 1000 after as few as 9 more inserts")
	p.conn.Exec(`ALTER TABLE negative DROP CONSTRAINT negative_id_check; SELECT setval('typed_seq', 1);
CREATE TABLE full_2 PARTITION OF full_parts DEFAULT`)
	p.doctor(0)
	p.conn.Exec("CREATE TABLE rounded (id serial PRIMARY KEY); ALTER TABLE rounded ALTER id TYPE numeric(5, -1)")
	p.contains(p.doctor(1, "--notes"), "ignored: public.rounded.id")
}

// testWastefulCache simulates short sessions with DISCARD SEQUENCES. The other tables have gaps for other reasons.
func testWastefulCache(p testDatabase) {
	for _, name := range []string{"short", "long", "purged", "few"} {
		p.conn.Exec("CREATE TABLE " + name + " (id int GENERATED ALWAYS AS IDENTITY (CACHE 1000) PRIMARY KEY)")
	}

	p.conn.Exec(`DO $$ BEGIN FOR i IN 1..30 LOOP
  INSERT INTO short SELECT FROM generate_series(0, i % 3); INSERT INTO long SELECT FROM generate_series(1, 600 + i);
  IF i <= 3 THEN INSERT INTO few DEFAULT VALUES; END IF;
  DISCARD SEQUENCES;
END LOOP; END $$;
INSERT INTO purged SELECT FROM generate_series(1, 9000); DELETE FROM purged WHERE hashint4(id) % 50 <> 0`)

	p.expectFindings("advisory cache short_id_seq")
	p.contains(p.doctor(0),
		"advisory  cache: public.short_id_seq has CACHE 1000, but recent sessions stored only 2 values of each cache",
		"CACHE 1;")
	p.conn.Exec("SELECT setval('short_id_seq', 1700000000)")
	p.contains(p.doctor(1), "note      ends: public.short_id_seq", "advisory  cache: ")
	p.conn.Exec("INSERT INTO short OVERRIDING SYSTEM VALUE SELECT generate_series(500000001, 1700000000, 100000000)")
	p.contains(p.doctor(1), "A restart would gain little")
	p.doctor(1, "--fix", "--yes", "--include", "cache")
	p.expectFindings("note ends short_id_seq", "advisory sparse short_id_seq")
}

// testSparse checks that the restart which the note names works, and that no fix runs it.
func testSparse(p testDatabase) {
	p.conn.Exec(`
CREATE TABLE queue (id serial PRIMARY KEY); INSERT INTO queue VALUES (1), (2), (2147483000); SELECT setval('queue_id_seq', 2147483647);
CREATE TABLE log (id serial PRIMARY KEY); INSERT INTO log SELECT generate_series(2147473000, 2147483647); SELECT setval('log_id_seq', 2147483647);
CREATE TABLE odd (id smallint GENERATED BY DEFAULT AS IDENTITY (INCREMENT -2) PRIMARY KEY); INSERT INTO odd VALUES (-4); SELECT setval('odd_id_seq', -32767);
CREATE TABLE upserts (id smallserial PRIMARY KEY); INSERT INTO upserts SELECT generate_series(1, 32767, 200); SELECT setval('upserts_id_seq', 32767);
CREATE TABLE filled (id smallserial PRIMARY KEY); INSERT INTO filled SELECT FROM generate_series(1, 32767);
CREATE TABLE pruned (id serial PRIMARY KEY) PARTITION BY RANGE (id); CREATE TABLE pruned_1 PARTITION OF pruned FOR VALUES FROM (2000000000) TO (MAXVALUE);
SELECT setval('pruned_id_seq', 2100000000); INSERT INTO pruned DEFAULT VALUES;
CREATE TABLE young (id serial PRIMARY KEY); SELECT setval('young_id_seq', 1000000000)`)

	out := p.doctor(1, "--fix", "--yes", "--include", "behind,pooled,interleaved,cache")
	p.contains(out, "only 3 of them in public.queue.id", "which gives it 2147482997 values",
		"existing ID 2147483000", "a restart reuses IDs", "only 164 of them in public.upserts.id", "have to renumber")

	if n := strings.Count(out, "sparse: "); n != 5 || strings.Contains(out, "pruned_id_seq RESTART") {
		p.Errorf("%d notes, want 5, and no restart outside the partitions:\n%s", n, out)
	}

	p.expect("SELECT last_value FROM queue_id_seq", "2147483647")
	for _, restart := range regexp.MustCompile(`ALTER SEQUENCE \S+ RESTART WITH -?\d+`).
		FindAllString(unwrapped(out), -1) {
		p.conn.Exec(restart)
	}

	for table, want := range map[string]string{"queue": "3", "log": "1", "odd": "-7"} {
		p.conn.Exec("INSERT INTO " + table + " DEFAULT VALUES")
		p.expect("lastval()", want)
	}
}

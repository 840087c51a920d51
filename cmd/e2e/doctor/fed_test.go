package doctor

import "strings"

// testFed has a fed sequence that is behind its table. The command must neither move it nor call it healthy.
func testFed(p testDatabase) {
	p.conn.Exec(`CREATE TABLE t (id serial PRIMARY KEY); INSERT INTO t SELECT generate_series(1, 5);
ALTER SEQUENCE t_id_seq MAXVALUE 20000;
COMMENT ON SEQUENCE t_id_seq IS 'seqd feed: {"first":1,"last":20000,"start":1,"min":1,"max":2147483647}'`)
	p.contains(p.doctor(2), "1 sequence, ", "block: public.t_id_seq has 20000 values left",
		`public.t_id_seq: seqd feed has limited the sequence to a block of values, so only its remaining values were checked; the other checks need "seqd return --shard"`)
	p.doctor(2, "--skip", "block")
	p.doctor(2, "--fix", "--yes")
	p.expect("SELECT is_called FROM t_id_seq", "false")

	// The finding takes its place among those of other sequences.
	p.conn.Exec("SELECT setval('t_id_seq', 19000); CREATE TABLE u (id serial PRIMARY KEY); INSERT INTO u VALUES (1)")
	out := p.doctor(1)
	if _, rest, _ := strings.Cut(out, "critical  behind: public.u_id_seq"); !strings.Contains(rest, "warning   block:") {
		p.Errorf("want the critical finding, and then the warning:\n%s", out)
	}

	p.contains(p.doctor(1, "--prometheus"), "seqd_doctor_block_used_ratio{", `sequence="public.t_id_seq"} 0.95`)
	p.doctor(1, "--fix", "--yes")
	if out, exit := run(p.T, "return", "--shard", "1/1", "--to", p.dsn); exit != 0 {
		p.Fatalf("seqd return: exit code %d:\n%s", exit, out)
	}

	p.contains(p.doctor(0), "2 sequences, no findings")
}

// testFedNearLimit has a new block near the limit of an integer key, and follows the finding's advice.
func testFedNearLimit(p testDatabase) {
	p.conn.Exec(`CREATE TABLE t (id serial PRIMARY KEY);
ALTER SEQUENCE t_id_seq MINVALUE 2040000001 MAXVALUE 2040020000 START 2040000001 RESTART;
COMMENT ON SEQUENCE t_id_seq IS 'seqd feed: {"first":2040000001,"last":2040020000,"start":1,"min":1,"max":2147483647}'`)
	p.contains(p.doctor(1), "warning   block:", "94% of all its values", `widen the key with "seqd doctor --widen"`)
	p.contains(p.doctor(1, "--prometheus"), "seqd_doctor_sequence_used_ratio{", `sequence="public.t_id_seq"} 0.94`)

	if out, err := p.psql(p.doctor(0, "--widen", "t_id_seq")); err != nil {
		p.Fatalf("%v\n%s", err, out)
	}
	if out := p.doctor(2); strings.Contains(out, "of all its values") {
		p.Errorf("the key is still reported after it was widened:\n%s", out)
	}
}

// testFedPastRetiredColumn has a block beyond the limit of an integer column that no longer receives values.
func testFedPastRetiredColumn(p testDatabase) {
	p.conn.Exec(`CREATE TABLE t (id bigserial PRIMARY KEY); CREATE TABLE old (id integer PRIMARY KEY DEFAULT nextval('t_id_seq'));
INSERT INTO old DEFAULT VALUES;
ALTER SEQUENCE t_id_seq MINVALUE 3000000001 MAXVALUE 3001000000 START 3000000001 RESTART; INSERT INTO t DEFAULT VALUES;
COMMENT ON SEQUENCE t_id_seq IS 'seqd feed: {"first":3000000001,"last":3001000000,"start":1,"min":1,"max":9223372036854775807}'`)
	if out := p.doctor(2); strings.Contains(out, "of all its values") {
		p.Errorf("the retired column counts as the sequence's limit:\n%s", out)
	}
}

// testFedLookalikes has a sequence with bounds and a comment, but no block.
func testFedLookalikes(p testDatabase) {
	p.conn.Exec(`CREATE TABLE t (id serial PRIMARY KEY); INSERT INTO t VALUES (101);
ALTER SEQUENCE t_id_seq MINVALUE 101 MAXVALUE 20000 START 101 RESTART;
COMMENT ON SEQUENCE t_id_seq IS 'seqd feed: not used for this table'`)
	p.contains(p.doctor(0, "--fix", "--yes"), "fixed: public.t_id_seq (behind)", "Remaining: no findings")
}

package keyext_test

import "testing"

// TestOwnChanges checks that a statement sees the earlier changes of its transaction or fails, and that it does not
// fail for the rows that those changes leave alone.
func TestOwnChanges(t *testing.T) {
	const (
		keys     = "SELECT string_agg(key || last_value, ' ' ORDER BY key) FROM sequence_keys"
		requests = "SELECT string_agg(key || request, ' ' ORDER BY key, request) FROM sequence_requests"
		ofS      = " WHERE sequence = 's'::regclass"
		load     = "INSERT INTO sequence_keys VALUES ('s', 'a', 50); "
		request  = "INSERT INTO sequence_requests VALUES ('s', 'a', 'new', 50); "
		deleteA  = "DELETE FROM sequence_keys WHERE key = 'a'; "
		fails    = "55000 cannot read rows"
	)

	c, _ := start(t)
	c.expect(setUp+"; CREATE SEQUENCE other; CREATE SEQUENCE unused; CREATE ROLE app; GRANT SELECT ON other TO app", "")
	c.expect("CREATE VIEW v AS TABLE sequence_keys", "")
	c.expect("SELECT nextval('s', 'a', 'q'), nextval('s', 'a', 'r'), nextval('s', 'b', 'q'), nextval('other', 'c')", "")

	for _, x := range []struct{ script, want string }{
		{load + keys, fails},
		{load + keys + ofS + " AND key IN ('b', 'a')", fails},
		{load + "TABLE v", fails},
		{load + "COPY sequence_keys TO STDOUT", fails},
		{load + "DO 'BEGIN PERFORM FROM sequence_keys; END'", fails},
		{load + deleteA, fails},
		{"INSERT INTO sequence_keys VALUES ('unused', 'a', 1); " + keys, fails},
		{request + keys, fails},
		{request + requests, fails},
		{request + requests + " WHERE key = 'a'", fails},
		{request + requests + " WHERE key = 'a' AND request = 'new'", fails},
		{"SELECT seqd.resume_keys('s', skip => 5); " + keys + " WHERE key = 'b'", fails},
		{"INSERT INTO sequence_keys VALUES ('s', 'a', 1) RETURNING last_value", "0A000"},

		{deleteA + keys, "[[b1 c1]]"},
		{deleteA + requests, "[[bq]]"},
		{deleteA + "WITH d AS (DELETE FROM sequence_keys RETURNING key) SELECT count(*) FROM d", "[[2]]"},
		{"DELETE FROM sequence_requests WHERE request = 'r'; " + requests, "[[aq bq]]"},
		{"DELETE FROM sequence_requests; " + keys, "[[a2 b1 c1]]"},
		{"DROP EXTENSION seqd_keys CASCADE; CREATE EXTENSION seqd_keys; SELECT count(*) FROM sequence_keys", "[[0]]"},

		{load + keys + " WHERE key = 'b'", "[[b1]]"},
		{load + keys + " WHERE sequence = 'other'::regclass", "[[c1]]"},
		{load + "SET LOCAL ROLE app; " + keys, "[[c1]]"},
		{load + requests, "[[aq ar bq]]"},
		{request + requests + " WHERE key = 'a' AND request = 'r'", "[[ar]]"},
		{"SAVEPOINT p; " + deleteA + keys + "; " + load + "ROLLBACK TO p; " + keys, "[[a2 b1 c1]]"},
		{"DECLARE c CURSOR FOR " + keys + "; " + deleteA + keys + "; " + load + "FETCH c", "[[a2 b1 c1]]"},
		{"WITH d AS (DELETE FROM sequence_keys RETURNING key) " + keys + " JOIN d USING (key)", "[[a2 b1 c1]]"},
		{"INSERT INTO sequence_requests VALUES ('s', 'a', 'new', 50) RETURNING value", "[[50]]"},
		{load + "COMMIT; " + keys, "[[a50 b1 c1]]"},
	} {
		c.expect("BEGIN; "+x.script, x.want)
		c.expect("ROLLBACK", "")
	}
}

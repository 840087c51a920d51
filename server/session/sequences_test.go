package session_test

import (
	"strings"
	"testing"
)

// stateCases cover the functions that share a session's state with nextval. Each line is a query, followed by its
// values or its SQLSTATE after an arrow. A case starts as the superuser; the role joe has no privileges.
var stateCases = map[string]string{
	"privileges of setval, currval and lastval": `
		CREATE SEQUENCE s; SELECT nextval('s')                                -> 1
		SET ROLE joe
		SELECT setval('s', 5)                                                 -> 42501
		SELECT currval('s')                                                   -> 42501
		SELECT lastval()                                                      -> 42501
		RESET ROLE; GRANT USAGE ON s TO joe; SET ROLE joe
		SELECT setval('s', 5)                                                 -> 42501
		SELECT setval('s', 5, false)                                          -> 42501
		SELECT currval('s'), lastval()                                        -> 1 1
		RESET ROLE; REVOKE ALL ON s FROM joe; GRANT SELECT ON s TO joe; SET ROLE joe
		SELECT setval('s', 5)                                                 -> 42501
		SELECT currval('s'), lastval()                                        -> 1 1
		RESET ROLE; REVOKE ALL ON s FROM joe; GRANT UPDATE ON s TO joe; SET ROLE joe
		SELECT currval('s')                                                   -> 42501
		SELECT lastval()                                                      -> 42501
		SELECT nextval('s'), setval('s', 5), nextval('s')                     -> 2 5 6`,
	"setval in a read-only transaction": `
		CREATE SEQUENCE s; CREATE TEMP SEQUENCE mine
		SET default_transaction_read_only = on
		SELECT setval('s', 5)                                                 -> 25006
		SELECT setval('mine', 5)                                              -> 5`,
	"setval changes currval only if is_called is true": `
		CREATE SEQUENCE s
		SELECT setval('s', 10, false)                                         -> 10
		SELECT currval('s')                                                   -> 55000
		SELECT setval('s', 20), currval('s')                                  -> 20 20
		SELECT lastval()                                                      -> 55000
		SELECT nextval('s'), setval('s', 30, false), currval('s'), lastval()  -> 21 30 21 21
		SELECT nextval('s'), setval('s', 40), currval('s'), lastval()         -> 30 40 40 40`,
	"COMMIT keeps the cached values of the committed version": `
		CREATE SEQUENCE s CACHE 5
		BEGIN; ALTER SEQUENCE s RESTART 100; SELECT nextval('s'); COMMIT      -> 100
		SELECT nextval('s'), last_value FROM s                                -> 101 104`,
	"COMMIT discards the cached values of a version that was rolled back": `
		CREATE SEQUENCE s CACHE 5
		BEGIN; ALTER SEQUENCE s RESTART 100; SAVEPOINT p
		ALTER SEQUENCE s RESTART 200; SELECT nextval('s')                     -> 200
		ROLLBACK TO p; COMMIT
		SELECT nextval('s')                                                   -> 100`,
	"ROLLBACK discards the cached values of its version": `
		CREATE SEQUENCE s CACHE 5; SELECT nextval('s')                        -> 1
		BEGIN; ALTER SEQUENCE s RESTART 100; SELECT nextval('s'); ROLLBACK    -> 100
		SELECT nextval('s')                                                   -> 6`,
}

func runStateCase(t *testing.T, c *client, script string) {
	t.Helper()

	for line := range strings.Lines(strings.TrimSpace(script)) {
		sql, want, _ := strings.Cut(line, "->")
		r := c.ask(query(sql))
		if got, want := strings.Join(r.fields, " ")+r.code, strings.TrimSpace(want); got != want {
			t.Fatalf("%s: got %q %s, want %q", strings.TrimSpace(sql), got, r.message, want)
		}
	}
}

func TestSequenceState(t *testing.T) {
	for name, script := range stateCases {
		t.Run(name, func(t *testing.T) {
			c := logIn(t, startServer(t).Pipe())
			c.exec(createRoles)
			runStateCase(t, c, script)
		})
	}
}

// checkStateCasesOnPostgres is a part of TestNextvalRulesOnPostgres, whose server it shares.
func checkStateCasesOnPostgres(t *testing.T, addr string) {
	for name, script := range stateCases {
		t.Run(name, func(t *testing.T) {
			c := connect(t, addr)
			c.exec("DROP SEQUENCE IF EXISTS s")
			runStateCase(t, c, script)
		})
	}
}

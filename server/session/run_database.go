package session

import "seqd/protocol/dbname"

// This file lets the tests under seqd run create and drop the database that it has set up for them.

// IsTestServer implements ddl.Session.
func (x ddlSession) IsTestServer() bool { return x.s.session.isTestServer() }

// isTestServer implements sessionHooks.
func (s *Session) isTestServer() bool { return s.directory.TestServer }

// MayDropOwnDatabase implements ddl.Session.
func (x ddlSession) MayDropOwnDatabase(name string) bool { return x.s.session.mayDropOwnDatabase(name) }

// mayDropOwnDatabase implements sessionHooks. Tests that create dbname.Run through DATABASE_URL also drop it that way,
// although the URL then leads into it. The session closes at its next statement.
func (s *Session) mayDropOwnDatabase(name string) bool {
	// Frameworks recreate their test database from a session in "postgres", which fails if that is the test database.
	// They often hide the server's hint, so the remedy goes to the server log.
	if s.directory.TestServer && name == dbname.Default {
		s.log.Warn("a client tried to recreate the default database",
			"hint", "pass --database NAME, and let the tests use that database")
	}

	return s.directory.TestServer && name == dbname.Run
}

// ClaimRunDatabase implements ddl.Session.
func (x ddlSession) ClaimRunDatabase() bool { return x.s.session.claimRunDatabase() }

// claimRunDatabase implements sessionHooks.
func (s *Session) claimRunDatabase() bool { return !s.directory.runClaimed.Swap(true) }

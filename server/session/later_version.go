package session

import (
	"seqd/protocol/sqlstate"
	"seqd/server/session/settings"
	"seqd/server/sql/parser"
)

// This file holds what differs in a session that reports PostgreSQL 16 or later. See settings.VersionParameter.

// parseLaterSyntax is called if sql has failed to parse with the error err. It accepts the SQL/JSON that Django sends
// to a later version. The result is not cached, because sessions that report version 15 share the cache.
func (s *Session) parseLaterSyntax(sql string, literals parser.Strings, err error) ([]parser.RawStmt, error) {
	code := sqlstate.CodeOf(err)
	if (code != sqlstate.SyntaxError && code != sqlstate.FeatureNotSupported) || !s.settings.ReportsLaterVersion() {
		return nil, err
	}
	result, err := parser.ParseSQLJSON(s.parseMeter(sql), sql, literals)
	return result.Stmts, err
}

// errDumpOfLaterVersion returns the error for a dump. It would look for NOT NULL constraints and for the positions of
// sequences where the catalogs of version 15 do not have them.
func errDumpOfLaterVersion() error {
	return sqlstate.Errorf(sqlstate.FeatureNotSupported,
		"cannot dump in a session that reports a later version than PostgreSQL %d", settings.CatalogVersion).
		WithDetail("seqd has the system catalogs of PostgreSQL %d, so the dump would be incomplete.",
			settings.CatalogVersion).
		WithHint("Connect without a pooler, and set PGOPTIONS='-c %[1]s=%[2]d'. Or dump as a role that has ALTER ROLE ... SET %[1]s = %[2]d.",
			settings.VersionParameter, settings.CatalogVersion)
}

// Package ddl executes the statements that change the catalog: CREATE, ALTER, DROP, GRANT, COMMENT
// and their relatives. This includes CREATE, ALTER and DROP SEQUENCE. The functions that allocate
// values (nextval, setval) are in server/session.
//
// A statement checks names, options and privileges as PostgreSQL does, takes its locks, and writes
// objects into the transaction's private catalog (engine.Tx). The session replicates all changes of
// the transaction at COMMIT. CREATE DATABASE and DROP DATABASE are not transactional, and are
// proposed immediately.
//
// The package reaches the session only through the interfaces in session.go, so a DDL statement has
// no access to the client's connection, portals or cursors. dispatch.go maps each kind of statement
// to its implementation. The other files are named after the objects or statements they handle.
package ddl

import (
	"seqd/engine"
	"seqd/server/sql/parser"
	"seqd/server/sql/query"
)

// executor runs one statement for a session.
type executor struct {
	Session
	atStart *engine.Database // the database when the statement began
	copied  []engine.Object  // The tables that LIKE names, and their indexes.
	// shuffled lists the pairs of a table and a shuffled sequence that the statement may have connected.
	shuffled [][2]engine.OID
}

func newExecutor(s Session) *executor { return &executor{Session: s, atStart: s.Database()} }

// Run executes a DDL statement and returns its command tag.
func Run(s Session, stmt parser.Statement) (string, error) {
	x := newExecutor(s)
	tag, err := x.runDDL(stmt)
	if err != nil {
		return tag, err
	}
	if err := x.checkStoredIDs(); err != nil {
		return "", err
	}

	x.warnShuffledKeys()
	return tag, nil
}

// Vacuum executes VACUUM or ANALYZE and returns its command tag.
func Vacuum(s Session, stmt *parser.VacuumStmt) (string, error) { return newExecutor(s).vacuum(stmt) }

// SkipsTableAs reports whether IF NOT EXISTS skips a CREATE TABLE AS, and sends the notice. Without that clause, it
// fails if the name is taken. Call it before the query has written anything.
func SkipsTableAs(s Session, c *parser.CreateTableAsStmt) (bool, error) {
	return newExecutor(s).skipsAs(c)
}

// DeclareTableAs creates the table of CREATE TABLE AS. The caller inserts the rows. It fails if the name is taken, even
// with IF NOT EXISTS, because the query may already have deleted the rows that the table was to receive.
func DeclareTableAs(s Session, c *parser.CreateTableAsStmt, columns []query.Column) (*engine.Table, error) {
	return newExecutor(s).declareAs(c, columns)
}

package namespace

import (
	"seqd/engine"
	"seqd/protocol/dbname"
)

// FindDatabase resolves the name of a database, in a login or in a statement. After seqd run has renamed the default
// database, tests and tools still expect it under its old name, so that name works too.
func FindDatabase(c *engine.Catalog, name string) (*engine.Database, bool) {
	db, ok := c.Database(name)
	if !ok && name == dbname.Default && IsRenamedDefault(c, dbname.Run) {
		return c.Database(dbname.Run)
	}
	return db, ok
}

// IsRenamedDefault reports whether name is dbname.Run, and the default database has been renamed to that. A database
// that was created under this name is an ordinary one.
func IsRenamedDefault(c *engine.Catalog, name string) bool {
	db, ok := c.Database(name)
	return ok && name == dbname.Run && db.OID == engine.PostgresDatabase
}

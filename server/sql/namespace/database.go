package namespace

import (
	"seqd/engine"
	"seqd/protocol/dbname"
)

// FindDatabase resolves the name of a database, in a login or in a statement. After seqd run has renamed the default
// database, tests and tools still expect it under its old name, so that name works too.
func FindDatabase(c *engine.Catalog, name string) (*engine.Database, bool) {
	db, ok := c.Database(name)
	if !ok && name == dbname.Default {
		return c.Database(dbname.Run)
	}
	return db, ok
}

// IsRenamedDefault reports whether name is dbname.Run, and that database is also the default one.
func IsRenamedDefault(c *engine.Catalog, name string) bool {
	db, ok := FindDatabase(c, dbname.Default)
	return ok && name == dbname.Run && db.Name == dbname.Run
}

package namespace

import "seqd/engine"

// The command "seqd run" can rename the default database of its temporary server to RunDatabase, a name that no real
// server has. Tests and tools still expect the database under its old name, so that name then works too.
const (
	DefaultDatabase = "postgres"
	RunDatabase     = "seqd_run"
)

// FindDatabase resolves the name of a database, in a login or in a statement.
func FindDatabase(c *engine.Catalog, name string) (*engine.Database, bool) {
	db, ok := c.Database(name)
	if !ok && name == DefaultDatabase {
		return c.Database(RunDatabase)
	}
	return db, ok
}

// IsRenamedDefault reports whether name is RunDatabase, and that database is also the default one.
func IsRenamedDefault(c *engine.Catalog, name string) bool {
	db, ok := FindDatabase(c, DefaultDatabase)
	return ok && name == RunDatabase && db.Name == RunDatabase
}

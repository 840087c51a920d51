package namespace

import (
	"seqd/engine"
	"seqd/protocol/dbname"
	"seqd/server/sql/syscat"
)

// FindDatabase resolves the name of a database, in a login or in a statement. After seqd run has renamed the default
// database, tests and tools still expect it under its old name, so that name works too.
func FindDatabase(c *engine.Catalog, name string) (*engine.Database, bool) {
	if db, ok := c.Database(name); ok || name != dbname.Default {
		return db, ok
	}
	if db, ok := c.Database(dbname.Run); ok && syscat.IsRenamedDefault(db) {
		return db, true
	}
	return nil, false
}

// NamesDatabase reports whether the first part of a name such as postgres.public.t refers to db.
func NamesDatabase(name string, db *engine.Database) bool {
	return name == db.Name || (name == dbname.Default && syscat.IsRenamedDefault(db))
}

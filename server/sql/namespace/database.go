package namespace

import (
	"seqd/engine"
	"seqd/protocol/dbname"
)

// FindDatabase resolves the name of a database, in a login or in a statement. After seqd run has renamed the default
// database, tests and tools still expect it under its old name, so that name works too.
func FindDatabase(c *engine.Catalog, name string) (*engine.Database, bool) {
	if db, ok := c.Database(name); ok || name != dbname.Default {
		return db, ok
	}
	if db, ok := c.Database(dbname.Run); ok && IsRenamedDefault(db) {
		return db, true
	}
	return nil, false
}

// IsRenamedDefault reports whether db is the default database under the name dbname.Run. A database that was created
// under this name is an ordinary one.
func IsRenamedDefault(db *engine.Database) bool {
	return db.Name == dbname.Run && db.OID == engine.PostgresDatabase
}

// NamesDatabase reports whether the first part of a name such as postgres.public.t refers to db.
func NamesDatabase(name string, db *engine.Database) bool {
	return name == db.Name || (name == dbname.Default && IsRenamedDefault(db))
}

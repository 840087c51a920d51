package ddl

import (
	"reflect"
	"slices"

	"seqd/engine"
	"seqd/protocol/dbname"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/syscat"
)

// Tests often drop and create the database that their variables name, from a session in the default database. This file
// makes that work while the two are the same database. See namespace.FindDatabase.

// dropRenamedDefault only frees the name, and deletes nothing. Any role that could create the database again
// may do that.
func (s *executor) dropRenamedDefault(db *engine.Database, force bool) error {
	notOwner := s.mustOwn(db.Owner, "database", db.Name)
	if notOwner != nil && !s.CurrentRole().CreateDB {
		return notOwner
	}
	if force && notOwner == nil {
		s.TerminateOthers(db.OID)
	}

	return s.freeRunName(db)
}

// freeRunName gives the renamed default database its old name again.
func (s *executor) freeRunName(db *engine.Database) error {
	err := s.ProposeRenameDatabase(db.OID, dbname.Default)
	if err == nil || sqlstate.CodeOf(err) == sqlstate.SerializationFailure { // Another worker has done the same.
		return nil
	}
	return s.ClientError(err)
}

// isPlaceholder reports whether db is the renamed default database, with its initial objects, privileges and settings.
// CREATE DATABASE can then take its name. Otherwise the statement fails as usual, so that a command that ignores this
// error keeps what --init has set up.
func (s *executor) isPlaceholder(db *engine.Database) bool {
	c := s.Catalog()
	if !syscat.IsRenamedDefault(db) || db.Owner != engine.BootstrapSuperuser || db.ACL != nil {
		return false
	}

	for setting := range c.Settings {
		if setting.Database == db.OID {
			return false
		}
	}

	isTemporary := func(o engine.Object) bool { return engine.IsTemporary(o.Key().OID) }
	objects := slices.DeleteFunc(slices.Collect(db.Objects), isTemporary)

	empty, ok := c.DatabaseByOID(engine.Template0Database)
	return ok && reflect.DeepEqual(objects, slices.Collect(empty.Objects))
}

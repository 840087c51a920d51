package ddl

import (
	"reflect"
	"slices"

	"seqd/engine"
	"seqd/protocol/dbname"
	"seqd/protocol/sqlstate"
)

// Tests often drop and create the database that their variables name, from a session in the default database. This file
// makes that work while the two are the same database. See namespace.FindDatabase.

// checkRunName allows only a test server to rename the default database to dbname.Run. A login to its old name evades
// the authentication rules for the new one.
func (s *executor) checkRunName(info *engine.DatabaseInfo) error {
	if info.OID != engine.PostgresDatabase || info.Name != dbname.Run || s.IsTestServer() {
		return nil
	}
	return sqlstate.Errorf(sqlstate.ReservedName, "cannot rename the default database to \"%s\"", info.Name).
		WithDetail("That name is reserved for the default database of seqd run.").
		WithHint("Choose another name, or copy the database with CREATE DATABASE and its option TEMPLATE.")
}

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

// keepRenamedDefault answers a CREATE DATABASE that would hide what --init or the tests have set up. Some commands need
// the statement to succeed, and others ignore its error and need the contents. The first such statement therefore
// succeeds, and changes at most the owner. It fails if it asks for anything else that db lacks.
func (s *executor) keepRenamedDefault(db *engine.Database, want *engine.DatabaseInfo, template *engine.Database) error {
	sameLocale := want.Collate == db.Collate && want.Ctype == db.Ctype
	ordinary := want.AllowConnections && want.ConnectionLimit < 0 && !want.IsTemplate
	fits := sameLocale && ordinary && s.hasInitialObjects(template)
	if !fits || !s.Authority().Owns(s.CurrentRole().OID, db.Owner) || !s.ClaimRunDatabase() {
		return engine.ErrExists(engine.ClassDatabase, db.Name)
	}

	s.Notice(sqlstate.Noticef(sqlstate.SuccessfulCompletion, "database \"%s\" keeps its contents", db.Name).
		WithHint("To get an empty database, drop it first."))
	if s.Authority().Owns(want.Owner, db.Owner) {
		return nil
	}

	info := db.DatabaseInfo
	info.ACL = info.ACL.NewOwner(info.Owner, want.Owner)
	info.Owner = want.Owner
	return s.Changes().Put(&info)
}

// isPlaceholder reports whether the renamed default database has its initial objects, privileges and settings.
// CREATE DATABASE can then take its name.
func (s *executor) isPlaceholder(db *engine.Database) bool {
	for setting := range s.Catalog().Settings {
		if setting.Database == db.OID {
			return false
		}
	}

	return db.Owner == engine.BootstrapSuperuser && db.ACL == nil && s.hasInitialObjects(db)
}

// hasInitialObjects reports whether the permanent objects of db equal those of template0.
func (s *executor) hasInitialObjects(db *engine.Database) bool {
	isTemporary := func(o engine.Object) bool { return engine.IsTemporary(o.Key().OID) }
	objects := slices.DeleteFunc(slices.Collect(db.Objects), isTemporary)

	empty, ok := s.Catalog().DatabaseByOID(engine.Template0Database)
	return ok && reflect.DeepEqual(objects, slices.Collect(empty.Objects))
}

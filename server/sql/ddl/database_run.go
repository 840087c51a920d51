package ddl

import (
	"seqd/engine"
	"seqd/protocol/dbname"
)

// Tests often drop and create the database that their variables name, from a session in the default database. This file
// makes that work while the two are the same database. See namespace.FindDatabase.

// dropRenamedDefault frees the name dbname.Run. The default database remains, under its old name.
func (s *executor) dropRenamedDefault(db *engine.Database, force bool) error {
	if force {
		s.TerminateOthers(db.OID)
	}

	info := db.DatabaseInfo
	info.Name = dbname.Default
	return s.Changes().Put(&info)
}

// createRenamedDefault gives the default database the definition info, if it then equals a new copy of the template.
func (s *executor) createRenamedDefault(info engine.DatabaseInfo, template *engine.Database) error {
	db, _ := s.Catalog().Database(info.Name)
	sameLocale := info.Collate == db.Collate && info.Ctype == db.Ctype
	if !sameLocale || !isEmpty(db) || !isEmpty(template) {
		return engine.ErrExists(engine.ClassDatabase, info.Name).WithHint("seqd run has created this database. Drop it first.")
	}
	if err := s.mustOwn(db.Owner, "database", db.Name); err != nil {
		return err
	}

	info.OID = db.OID
	info.Version = db.Version
	return s.Changes().Put(&info)
}

// isEmpty reports whether a database has only built-in objects.
func isEmpty(db *engine.Database) bool {
	for o := range db.Objects {
		if o.Key().OID >= engine.FirstNormalObjectID {
			return false
		}
	}
	return true
}

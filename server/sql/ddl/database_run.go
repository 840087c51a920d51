package ddl

import (
	"fmt"

	"seqd/engine"
	"seqd/protocol/dbname"
	"seqd/server/sql/namespace"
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

// canCreateOver reports whether CREATE DATABASE accepts the name of an existing database. With tables or sequences,
// the renamed default database counts as created, so that a command does not lose the schema of --init.
func (s *executor) canCreateOver(db *engine.Database) bool {
	return namespace.IsRenamedDefault(s.Catalog(), db.Name) && db.TableCount() == 0 && db.SequenceCount() == 0
}

// createOver creates the database info, whose name the default database db has. If possible, db becomes that database,
// so that open sessions and both names still lead to it.
func (s *executor) createOver(db *engine.Database, info engine.DatabaseInfo, template *engine.Database) error {
	if isEmpty(template) && info.Collate == db.Collate && info.Ctype == db.Ctype {
		info.OID = db.OID
		info.Version = db.Version
		return s.Changes().Put(&info)
	}

	// A new database is committed at once, but the name becomes free only with the transaction.
	info.Name = fmt.Sprint(dbname.Run, "_", info.OID)
	if err := s.proposeDatabase(info, template); err != nil {
		return err
	}
	if err := s.dropRenamedDefault(db, false /* force */); err != nil {
		return err
	}

	_, err := s.changeDatabase(info.Name, func(created *engine.DatabaseInfo) error {
		created.Name = dbname.Run
		return nil
	})
	return err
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

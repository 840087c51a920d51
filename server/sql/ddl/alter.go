package ddl

import (
	"strings"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
	"seqd/server/sql/query"
)

// altered finds the relation that an ALTER names, as existing does, and checks that it is of the
// right kind (PostgreSQL's RangeVarCallbackForAlterRelation). ALTER TABLE works with every kind:
// see scenarios/relations.txt.
func (s *executor) altered(object parser.ObjectType, name parser.RangeVar, ifExists bool) (engine.Relation, error) {
	found, err := s.FindRelation(name, ifExists)
	if err != nil {
		return nil, err
	}

	if found == nil {
		if r, ok := query.SystemRelation(name.Schema, name.Name); ok {
			return nil, sqlstate.Errorf(sqlstate.InsufficientPrivilege,
				"permission denied: \"%s\" is a system catalog", r.Name)
		}
		if !ifExists {
			return nil, sqlstate.Errorf(sqlstate.UndefinedTable, "relation \"%s\" does not exist", name.Qualified())
		}
		s.Notice(sqlstate.Noticef(sqlstate.SuccessfulCompletion, "relation \"%s\" does not exist, skipping", name.Name))
		return nil, nil
	}

	if err := s.mustOwnRelation(found); err != nil {
		return nil, err
	}

	_, shown := found.Where()
	switch {
	case object == parser.ObjectSequence && found.Kind() != engine.KindSequence,
		object == parser.ObjectView && found.Kind() != engine.KindView:
		return nil, sqlstate.Errorf(sqlstate.WrongObjectType, "\"%s\" is not a %s", shown, object)
	}

	again, err := s.lockFound(found, engine.AccessExclusive)
	if again {
		return s.altered(object, name, ifExists)
	}

	return found, err
}

// toAlter begins an ALTER statement. It returns the command tag and the relation. The relation is nil if it does not
// exist and the statement has IF EXISTS.
func (s *executor) toAlter(
	object parser.ObjectType, name parser.RangeVar, ifExists bool,
) (tag string, found engine.Relation, err error) {
	tag = "ALTER " + strings.ToUpper(string(object))
	if err := s.CheckWritable(tag); err != nil {
		return "", nil, err
	}
	found, err = s.altered(object, name, ifExists)
	return tag, found, err
}

// replace changes a property of a relation. The property must not affect the values that a sequence returns. If the
// relation is a sequence, it is locked before it is passed to change.
func (s *executor) replace(
	object parser.ObjectType, name parser.RangeVar, ifExists bool, change func(engine.Relation) error,
) (string, error) {
	tag, found, err := s.toAlter(object, name, ifExists)
	if err != nil || found == nil {
		return tag, err
	}

	if seq, ok := found.(*engine.Sequence); ok {
		var again bool
		found, _, again, err = s.lockFoundSequence(name, seq, engine.AccessExclusive)
		if again {
			return s.replace(object, name, ifExists, change)
		} else if err != nil {
			return "", err
		}
	}

	return tag, change(found)
}

func (s *executor) rename(r *parser.RenameStmt) (string, error) {
	return s.replace(r.Object, r.Name, r.IfExists, func(found engine.Relation) error {
		schema, _ := found.Where()
		if err := s.CheckCreateInSchema(schema); err != nil {
			return err
		}
		if _, taken := s.Database().Relation(schema, r.NewName); taken {
			return engine.ErrRelationExists(r.NewName) // even if the new name is the relation's current name
		}
		if err := s.LockName(schema, r.NewName); err != nil {
			return err
		}

		switch x := found.(type) {
		case *engine.Sequence:
			next := *x
			next.Name = r.NewName
			return s.Changes().Put(&next)
		case *engine.Table:
			next := x.Clone()
			next.Name = r.NewName
			return s.Changes().Put(next)
		case *engine.Index:
			return s.renameIndex(x, r.NewName)
		}

		return nil
	})
}

func (s *executor) setSchema(a *parser.AlterObjectSchemaStmt) (string, error) {
	return s.replace(a.Object, a.Name, a.IfExists, func(found engine.Relation) error {
		if seq, ok := found.(*engine.Sequence); ok && seq.OwnedBy.Table != 0 {
			return s.linked("cannot move an owned sequence into another schema", seq)
		}
		if i, ok := found.(*engine.Index); ok {
			return sqlstate.Errorf(sqlstate.WrongObjectType, "cannot change schema of index \"%s\"", i.Name).
				WithHint("Change the schema of the table instead.")
		}
		if a.NewSchema == namespace.TempSchema {
			return namespace.ErrMoveTemporary()
		}

		schema, ok := s.FindSchema(a.NewSchema)
		if !ok {
			return namespace.NoSchema(a.NewSchema)
		}
		if err := s.CheckCreateInSchema(schema.OID); err != nil {
			return err
		}

		return s.moveRelation(found, schema)
	})
}

func (s *executor) setOwner(a *parser.AlterOwnerStmt) (string, error) {
	return s.replace(a.Object, a.Name, a.IfExists, func(found engine.Relation) error {
		if a.Object == parser.ObjectIndex && found.Kind() != engine.KindIndex {
			return notOf(found, a.Object)
		}
		if err := s.CheckTableNotInUse(found, "ALTER TABLE"); err != nil {
			return err
		}

		role, err := s.role(a.Owner)
		if err != nil {
			return err
		}

		return s.changeOwner(found, role)
	})
}

// setPersistence executes SET LOGGED and SET UNLOGGED.
func (s *executor) setPersistence(a *parser.AlterPersistenceStmt) (string, error) {
	tag, found, err := s.toAlter(a.Object, a.Name, a.IfExists)
	if err != nil || found == nil {
		return tag, err
	}

	seq, ok := found.(*engine.Sequence)
	if !ok {
		if err := s.CheckTableNotInUse(found, tag); err != nil {
			return "", err
		}

		t, _ := tableWithRows(found)
		err := s.setTablePersistence(found, t, engine.Persistence(a.Persistence))
		if err != nil || t.Persistence == engine.Persistence(a.Persistence) {
			return tag, err
		}
		if err := query.MoveRows(s.Evaluator(), t); err != nil {
			return "", err
		}

		return tag, s.rebuild(tag, t)
	}

	seq, pos, again, err := s.lockFoundSequence(a.Name, seq, engine.AccessExclusive)
	if again {
		return s.setPersistence(a)
	}
	if err != nil {
		return "", err
	}

	switch seq.Persistence {
	case engine.Temporary:
		return "", sqlstate.Errorf(sqlstate.InvalidTableDefinition,
			"cannot change logged status of table \"%s\" because it is temporary", seq.Name)
	case engine.Persistence(a.Persistence):
		return tag, nil
	}

	return tag, s.setSequencePersistence(seq, pos, engine.Persistence(a.Persistence))
}

// setSequencePersistence changes the persistence of a locked sequence. It invalidates cached values, because
// PostgreSQL rewrites the sequence. An unlogged sequence is as durable as any other.
func (s *executor) setSequencePersistence(seq *engine.Sequence, pos engine.Position, p engine.Persistence) error {
	next := *seq
	next.Persistence = p
	return s.redefine(seq, next, engine.Definition{Params: seq.Params, State: pos.State}, pos)
}

// lockFound locks a relation that was just looked up, if it is a table. It reports whether the
// previous lock holder changed, renamed or dropped the table, in which case the caller must look the
// name up again (RangeVarGetRelidExtended).
func (s *executor) lockFound(found engine.Relation, mode engine.LockModes) (again bool, err error) {
	t, ok := tableWithRows(found)
	if !ok || !s.TableIsShared(t.OID) {
		return false, nil
	}
	if err := s.LockTable(t.OID, mode); err != nil {
		return false, err
	}

	return s.TableChanged(t), nil
}

// lockFoundSequence is like lockFound, for a sequence. It also returns the results of LockSequence. The
// caller must look the name up again if the sequence was dropped, or has another name or owner.
func (s *executor) lockFoundSequence(name parser.RangeVar, seq *engine.Sequence, mode engine.LockModes) (
	now *engine.Sequence, pos engine.Position, again bool, err error) {
	if now, pos, err = s.LockSequence(name, seq, mode); err != nil {
		if db := s.Database(); db != nil && sqlstate.CodeOf(err) == sqlstate.UndefinedTable {
			_, exists := db.SequenceByOID(seq.OID)
			again = !exists
		}
		return nil, pos, again, err
	}

	return now, pos, now.Name != seq.Name || now.Schema != seq.Schema || now.Owner != seq.Owner, nil
}

package ddl

import (
	"strings"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/parser"
	"seqd/server/sql/query"
)

// ownerColumn finds the column that OWNED BY names (PostgreSQL's process_owned_by). A name with only one part means
// NONE, because the parser rejects any other such name.
func (s *executor) ownerColumn(names []string, owner, schema engine.OID) (engine.OwnedBy, error) {
	if len(names) < 2 {
		return engine.OwnedBy{}, nil
	}

	last := len(names) - 1
	name := parser.RangeVar{Name: names[last-1]}
	switch {
	case last == 2:
		name.Schema = names[0]
	case last == 3:
		name.Catalog = names[0]
		name.Schema = names[1]
	case last > 3:
		return engine.OwnedBy{}, sqlstate.Errorf(sqlstate.SyntaxError,
			"improper relation name (too many dotted names): %s", strings.Join(names[:last], "."))
	}

	found, err := s.FindRelation(name, false)
	if err != nil {
		return engine.OwnedBy{}, err
	}
	if r, ok := query.SystemRelation(name.Schema, name.Name); ok && found == nil {
		return engine.OwnedBy{}, ownedBySystem(r.Name, r.Kind, owner)
	}
	if found == nil {
		return engine.OwnedBy{}, sqlstate.Errorf(sqlstate.UndefinedTable, "relation \"%s\" does not exist",
			name.Qualified())
	}

	t, ok := found.(*engine.Table)
	if !ok {
		_, shown := found.Where()
		plural := map[engine.RelationKind]string{engine.KindSequence: "sequences", engine.KindIndex: "indexes"}
		return engine.OwnedBy{}, sqlstate.Errorf(sqlstate.WrongObjectType,
			"sequence cannot be owned by relation \"%s\"", shown).
			WithDetail("This operation is not supported for %s.", plural[found.Kind()])
	}

	switch {
	case t.Owner != owner:
		return engine.OwnedBy{}, sqlstate.New(sqlstate.ObjectNotInPrerequisiteState,
			"sequence must have same owner as table it is linked to")
	case t.Schema != schema:
		return engine.OwnedBy{}, sqlstate.New(sqlstate.ObjectNotInPrerequisiteState,
			"sequence must be in same schema as table it is linked to")
	}

	_, number := t.Column(names[last])
	switch {
	case number == 0 && isSystemColumn(names[last]):
		return engine.OwnedBy{}, sqlstate.Errorf(sqlstate.FeatureNotSupported,
			"seqd does not support sequences owned by system column \"%s\"", names[last]).
			WithHint("Specify a user-defined column.")
	case number == 0:
		return engine.OwnedBy{}, errNoColumn(names[last], t)
	}

	return engine.OwnedBy{Table: t.OID, Column: number}, nil
}

// ownedBySystem returns the error for an OWNED BY clause that names a system relation.
func ownedBySystem(name string, kind byte, owner engine.OID) error {
	switch {
	case kind == 'i', kind == 't':
		plural := map[byte]string{'i': "indexes", 't': "TOAST tables"}
		return sqlstate.Errorf(sqlstate.WrongObjectType, "sequence cannot be owned by relation \"%s\"", name).
			WithDetail("This operation is not supported for %s.", plural[kind])
	case owner != engine.BootstrapSuperuser:
		return sqlstate.New(sqlstate.ObjectNotInPrerequisiteState,
			"sequence must have same owner as table it is linked to")
	}

	return sqlstate.New(sqlstate.ObjectNotInPrerequisiteState,
		"sequence must be in same schema as table it is linked to")
}

func errNoColumn(column string, t *engine.Table) error {
	return sqlstate.Errorf(sqlstate.UndefinedColumn, "column \"%s\" of relation \"%s\" does not exist", column, t.Name)
}

// linked returns the error for changing a property that an owned sequence takes from its table.
func (s *executor) linked(message string, seq *engine.Sequence) error {
	t, _ := s.Database().TableByOID(seq.OwnedBy.Table)
	return sqlstate.New(sqlstate.FeatureNotSupported, message).
		WithDetail("Sequence \"%s\" is linked to table \"%s\".", seq.Name, t.Name)
}

// moveRelation executes SET SCHEMA. A table's indexes and owned sequences move with it.
func (s *executor) moveRelation(found engine.Relation, schema *engine.Schema) error {
	old, name := found.Where()
	if err := s.CheckSetSchema(old, schema); err != nil {
		return err
	}
	if other, taken := s.Database().Relation(schema.OID, name); taken && other.Key() != found.Key() {
		return sqlstate.Errorf(sqlstate.DuplicateTable, "relation \"%s\" already exists in schema \"%s\"",
			name, schema.Name)
	}
	if old == schema.OID {
		return nil
	}
	if err := s.LockName(schema.OID, name); err != nil {
		return err
	}

	switch x := found.(type) {
	case *engine.Sequence:
		next := *x
		next.Schema = schema.OID
		return s.Changes().Put(&next)
	case *engine.Index:
		next := *x
		next.Schema = schema.OID
		return s.Changes().Put(&next)
	case *engine.Table:
		next := x.Clone()
		next.Schema = schema.OID
		if err := s.Changes().Put(next); err != nil {
			return err
		}
		return s.eachPart(x.OID, func(part engine.Relation) error { return s.moveRelation(part, schema) })
	}

	return nil
}

// eachPart calls f for the indexes and owned sequences of a table. It locks the sequences first.
func (s *executor) eachPart(table engine.OID, f func(engine.Relation) error) error {
	var parts []engine.Relation
	s.Database().IndexesOf(table, func(i *engine.Index) bool {
		parts = append(parts, i)
		return true
	})

	s.Database().OwnedSequences(table, func(seq *engine.Sequence) bool {
		parts = append(parts, seq)
		return true
	})

	for _, part := range parts {
		if seq, ok := part.(*engine.Sequence); ok {
			locked, _, err := s.LockSequence(parser.RangeVar{Name: seq.Name}, seq, engine.AccessExclusive)
			if err != nil {
				return err
			}
			part = locked
		}

		if err := f(part); err != nil {
			return err
		}
	}

	return nil
}

// changeOwner executes OWNER TO. A table's owned sequences get the new owner too.
func (s *executor) changeOwner(found engine.Relation, to *engine.Role) error {
	owner := to.OID
	switch x := found.(type) {
	case *engine.Sequence:
		if x.Owner == owner {
			return nil
		}
		if x.OwnedBy.Table != 0 {
			return s.linkedOwner(x)
		}
		if err := s.mayGiveTo(to, x.Schema); err != nil {
			return err
		}

		return s.giveSequence(x, owner)

	case *engine.Index:
		t, _ := s.Database().TableByOID(x.Table)
		if t.Owner == owner {
			return nil
		}
		s.Notice(sqlstate.Warningf(sqlstate.WrongObjectType, "cannot change owner of index \"%s\"", x.Name).
			WithHint("Change the ownership of the index's table instead."))
		return nil

	case *engine.Table:
		if x.Owner == owner {
			return nil
		}
		if err := s.mayGiveTo(to, x.Schema); err != nil {
			return err
		}
		return s.giveTable(x, owner)
	}

	return nil
}

// giveTable changes the owner of a table and its sequences.
func (s *executor) giveTable(x *engine.Table, owner engine.OID) error {
	next := x.Clone()
	next.Owner, next.ACL = owner, x.ACL.NewOwner(x.Owner, owner)
	for i := range next.Columns {
		next.Columns[i].ACL = next.Columns[i].ACL.NewOwner(x.Owner, owner)
	}

	if err := s.Changes().Put(next); err != nil {
		return err
	}

	return s.eachPart(x.OID, func(part engine.Relation) error {
		if seq, ok := part.(*engine.Sequence); ok {
			return s.giveSequence(seq, owner)
		}
		return nil
	})
}

func (s *executor) linkedOwner(seq *engine.Sequence) error {
	return s.linked("cannot change owner of sequence \""+seq.Name+"\"", seq)
}

func (s *executor) giveSequence(seq *engine.Sequence, owner engine.OID) error {
	next := *seq
	next.Owner, next.ACL = owner, seq.ACL.NewOwner(seq.Owner, owner)
	return s.Changes().Put(&next)
}

package engine

import "seqd/protocol/sqlstate"

// errConcurrentUpdate refuses a transaction because another one has changed the same
// objects, or what they refer to.
func errConcurrentUpdate() *sqlstate.Error {
	return sqlstate.New(sqlstate.SerializationFailure, "could not serialize access due to concurrent update")
}

// ErrRelationExists is the error for a relation's name that is taken.
func ErrRelationExists(name string) *sqlstate.Error {
	return sqlstate.Errorf(sqlstate.DuplicateTable, "relation \"%s\" already exists", name)
}

// ErrExists is the error for the name of a role, schema, database or relation that
// is taken.
func ErrExists(class Class, name string) *sqlstate.Error {
	switch class {
	case ClassRole:
		return sqlstate.Errorf(sqlstate.DuplicateObject, "role \"%s\" already exists", name)
	case ClassSchema:
		return sqlstate.Errorf(sqlstate.DuplicateSchema, "schema \"%s\" already exists", name)
	case ClassType:
		return sqlstate.Errorf(sqlstate.DuplicateObject, "type \"%s\" already exists", name)
	case ClassDatabase:
		return sqlstate.Errorf(sqlstate.DuplicateDatabase, "database \"%s\" already exists", name)
	}
	return ErrRelationExists(name)
}

// Outdated reports whether o is a modified copy of an object that another transaction has changed or
// dropped since the copy was made. Putting it would silently undo that transaction.
func (t *Tx) Outdated(o Object) bool {
	if _, written := t.at[o.Key()]; written || o.version() == 0 {
		return false
	}
	now := t.Get(o.Key())
	return now == nil || now.version() != o.version()
}

// write takes a Write apart. o is the new object, nil if the write drops it. expect is the
// version that the old object must have, 0 if there must be no old one.
func write(w Write) (k Key, o Object, expect uint64) {
	switch w := w.(type) {
	case *PutSequence:
		return w.Sequence.Key(), &w.Sequence, w.Expect
	case *DropSequence:
		return RelationKey(w.OID), nil, w.Expect
	case *Put:
		return w.Object.Key(), w.Object, w.Expect
	case *Drop:
		return w.Key, nil, w.Expect
	}
	panic("engine: unknown write")
}

// SizeOf returns the approximate size in bytes of the object that w stores, or 0 if w drops one.
func SizeOf(w Write) int {
	if _, o, _ := write(w); o != nil {
		return o.size()
	}
	return 0
}

// apply executes writes, and returns the objects that they replaced or dropped, nil for a new
// one. It does not check versions. Tx uses it for the transaction's private view, Store for
// the commit, so that a transaction sees what will be committed. All changed objects give
// up their names before any gets a new one, so that a transaction may swap two names.
func (v *draft) apply(version uint64, writes ...Write) ([]Object, *sqlstate.Error) {
	before := make([]Object, len(writes))
	for i, w := range writes {
		k, o, _ := write(w)
		if before[i] = v.get(k); before[i] != nil && !keepsPlace(before[i], o) {
			v.remove(before[i])
		}
		if o == nil {
			v.detach(k)
		}
		if table, ok := before[i].(*Table); ok {
			now, _ := o.(*Table)
			v.detachParts(table, now)
		}
		if typ, ok := before[i].(*Type); ok {
			now, _ := o.(*Type)
			v.detachChecks(typ, now)
		}
	}
	// Schemas come back before what lies in them, because admit looks for its schema: the
	// loop above has removed it if it is changed, too.
	for _, within := range []bool{false, true} {
		for i, w := range writes {
			_, o, _ := write(w)
			if o == nil || inSchema(o) != within {
				continue
			}
			if keepsPlace(before[i], o) {
				v.replace(before[i].(*Sequence), o.at(version).(*Sequence))
				continue
			}
			if err := v.admit(o); err != nil {
				return nil, err
			}
			v.put(o.at(version))
		}
	}
	return before, nil
}

// inSchema tells whether an object has a name within a schema.
func inSchema(o Object) bool {
	switch o.(type) {
	case Relation, *Type:
		return true
	}
	return false
}

// keepsPlace tells whether a new definition of a sequence leaves the indexes as they are:
// schema, name and owning column are the same. (A definition that is too large is left to
// admit.) Then apply can skip the indexes, which pays because one statement may change a
// million sequences.
func keepsPlace(was, is Object) bool {
	old, ok := was.(*Sequence)
	if !ok {
		return false
	}
	now, ok := is.(*Sequence)
	return ok && now.Schema == old.Schema && now.Name == old.Name && now.OwnedBy == old.OwnedBy && now.size() <= maxObjectSize
}

// admit refuses an object whose name is taken, whose schema or database is gone, or that is
// too large.
func (v *draft) admit(o Object) *sqlstate.Error {
	taken, name := false, ""
	switch o := o.(type) {
	case *Role:
		name = o.Name
		_, taken = v.c.roleNames.get(name)
	case *DatabaseInfo:
		name = o.Name
		_, taken = v.c.databaseNames.get(name)
		if _, ok := v.c.databases.get(o.OID); !ok {
			return errConcurrentUpdate() // dropped by another session: a Put can't create a database
		}
	case *Schema:
		name = o.Name
		_, taken = v.d.schemaNames.get(name)
	case *Type:
		name = o.Name
		if _, ok := v.d.SchemaByOID(o.Schema); !ok {
			return errConcurrentUpdate()
		}
		_, taken = v.d.Type(o.Schema, name)
	case Relation:
		var schema OID
		schema, name = o.Where()
		if _, ok := v.d.SchemaByOID(schema); !ok {
			return errConcurrentUpdate()
		}
		_, taken = v.d.Relation(schema, name)
	}
	switch {
	case taken:
		return ErrExists(o.Key().Class, name)
	case o.size() > maxObjectSize:
		return sqlstate.Errorf(sqlstate.ProgramLimitExceeded, "the definition of an object is too large: %d bytes, the limit is %d", o.size(), maxObjectSize).
			WithHint("Shorten the definition, or keep long text in a table.")
	}
	return nil
}

// settled checks references after all writes were applied. It refuses the transaction if an
// object refers to something that is gone, or if something still refers to a dropped
// object. Both happen when another transaction commits first. before is what apply returned.
func (v *draft) settled(writes []Write, before []Object) *sqlstate.Error {
	for i, w := range writes {
		k, o, _ := write(w)
		switch {
		case o != nil:
			if err := v.sound(o); err != nil {
				return err
			}
		case v.used(k, before[i]):
			return errConcurrentUpdate()
		}
	}
	return nil
}

// used tells whether anything still refers to the dropped object was, whose key is k.
func (v *draft) used(k Key, was Object) (used bool) {
	if (k.Class == ClassRelation || k.Class == ClassType || k == extensionKey(k.OID)) && v.d.viewed.any(k.OID) {
		return true
	}
	switch k.Class {
	case ClassRole:
		v.c.Mentions(k.OID, func(OID, int) bool { used = true; return false })
	case ClassSchema:
		v.d.RelationsIn(k.OID, func(Relation) bool { used = true; return false })
		v.d.TypesIn(k.OID, func(*Type) bool { used = true; return false })
	case ClassType:
		used = v.d.typeUsed(k.OID)
	case ClassRelation:
		used = v.d.owned.any(k.OID) || v.d.defaults.any(k.OID) || v.d.indexed.any(k.OID) || v.d.references.any(k.OID)
		if i, ok := was.(*Index); ok {
			if t, ok := v.d.tables.get(i.Table); ok {
				used = used || t.usesIndex(i.OID)
			}
			v.d.Referencing(i.Table, func(t *Table) bool { used = used || t.usesIndex(i.OID); return !used })
		}
	}
	return used
}

// sound refuses an object that refers to something that does not exist.
func (v *draft) sound(o Object) *sqlstate.Error {
	if ownOID(o) >= FirstTemporaryOID {
		return sqlstate.New(sqlstate.InternalError, "a temporary object can't be committed")
	}
	for _, role := range rolesOf(o) {
		if _, ok := v.c.roles.get(role); !ok {
			return sqlstate.Errorf(sqlstate.UndefinedObject, "role %d was concurrently dropped", role)
		}
	}
	if !v.refersToWhatIs(o) {
		return errConcurrentUpdate()
	}
	// Two transactions may each grant one half of a circle of memberships.
	if m, ok := o.(*Membership); ok && (Access{Catalog: v.c}).IsMemberNotSuper(m.Role, m.Member) {
		return v.c.ErrCircle(m.Role, m.Member)
	}
	return nil
}

// ErrCircle is the error for granting a role to one that it is a member of.
func (c *Catalog) ErrCircle(role, member OID) *sqlstate.Error {
	name := func(oid OID) string {
		r, ok := c.RoleByOID(oid)
		if !ok {
			return ""
		}
		return r.Name
	}
	return sqlstate.Errorf(sqlstate.InvalidGrantOperation, "role \"%s\" is a member of role \"%s\"", name(role), name(member))
}

func (v *draft) refersToWhatIs(o Object) bool {
	role := func(oid OID) bool { _, ok := v.c.roles.get(oid); return ok }
	switch o := o.(type) {
	case *Membership:
		return role(o.Role) && role(o.Member)
	case *Setting:
		_, database := v.c.databases.get(o.Database)
		return (o.Role == 0 || role(o.Role)) && (o.Database == 0 || database)
	case *DefaultACL:
		_, schema := v.d.schemas.get(o.Schema)
		return role(o.Role) && (o.Schema == 0 || schema)
	case *Comment:
		return v.exists(o.Class, o.OID, o.Column)
	case *SecurityLabel:
		return v.exists(o.Class, o.OID, o.Column)
	case *Sequence:
		return o.OwnedBy.Table == 0 || v.exists(ClassRelation, o.OwnedBy.Table, int32(o.OwnedBy.Column))
	case *Index:
		_, ok := v.d.tables.get(o.Table)
		return ok
	case *Type:
		return o.Domain == nil || v.d.typesThere(o.Domain.Type, o.Domain.Over)
	case *Table:
		return v.tableSound(o)
	}
	return true
}

// tableSound tells whether everything exists that a table refers to, and whether the table
// still has all columns that own a sequence.
func (v *draft) tableSound(t *Table) bool {
	ok := v.d.viewsSound(t)
	t.uses(func(seq OID) {
		_, found := v.d.sequences.get(seq)
		ok = ok && found
	}, func(table OID) {
		_, found := v.d.tables.get(table)
		ok = ok && found
	})
	for i := range t.Columns {
		ok = ok && v.d.typesThere(t.Columns[i].Type, t.Columns[i].Domain)
	}
	for i := range t.Constraints {
		if c := &t.Constraints[i]; c.Index != 0 {
			_, found := v.d.indexes.get(c.Index)
			ok = ok && found
		}
	}
	v.d.OwnedSequences(t.OID, func(s *Sequence) bool {
		ok = ok && t.ColumnAt(s.OwnedBy.Column) != nil
		return ok
	})
	return ok
}

// exists tells whether the subject of a comment or label exists. Functions, built-in types and
// what initdb makes are not in our catalog. They can't be dropped, so they always exist.
func (v *draft) exists(class Class, oid OID, column int32) bool {
	if oid < FirstNormalObjectID {
		return true
	}
	switch class {
	case ClassRole, ClassDatabase, ClassSchema, ClassType:
		return v.get(Key{Class: class, OID: oid}) != nil
	case ClassRelation:
		r, ok := v.d.RelationByOID(oid)
		if t, table := r.(*Table); ok && table && column > 0 {
			return column <= 1<<15-1 && t.ColumnAt(int16(column)) != nil
		}
		return ok
	}
	return true
}

// fits tells whether a write suits the object o that it changes. Sequences need writes of
// their own, since they have positions. And a relation can't become one of another kind,
// though all kinds have the same class of key.
func fits(w Write, o Object) bool {
	_, isSequence := o.(*Sequence)
	switch w := w.(type) {
	case *PutSequence, *DropSequence:
		return isSequence
	case *Put:
		return relationKind(w.Object) == relationKind(o)
	}
	return !isSequence
}

// relationKind returns the kind of a relation, 0 for any other object.
func relationKind(o Object) RelationKind {
	if r, ok := o.(Relation); ok {
		return r.Kind()
	}
	return 0
}

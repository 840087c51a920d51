package engine

import "seqd/protocol/sqlstate"

// ErrConcurrentUpdate returns the error for a transaction that conflicts with a concurrent change to the same
// objects or to objects that they refer to.
func ErrConcurrentUpdate() *sqlstate.Error {
	return sqlstate.New(sqlstate.SerializationFailure, "could not serialize access due to concurrent update")
}

// ErrRelationExists returns the error for a duplicate relation name.
func ErrRelationExists(name string) *sqlstate.Error {
	return sqlstate.Errorf(sqlstate.DuplicateTable, "relation \"%s\" already exists", name)
}

// ErrExists returns the error for a duplicate role, schema, type, database or relation name.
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

// expects reports whether the object that w changes still has the version that w expects.
func (v *draft) expects(w Write) bool {
	k, next, expect := splitWrite(w)
	o := v.get(k)
	if o == nil {
		return expect == 0 && next != nil
	}
	return o.version() == expect && fits(w, o)
}

// splitWrite splits a Write into its components. The result o is the new object, or nil for a drop. The last result is
// the version that the existing object must have, or 0 if the object must not exist yet.
func splitWrite(w Write) (k Key, o Object, expect uint64) {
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

	panic("engine: unknown type of catalog write")
}

// SizeOf returns the approximate size in bytes of the object that w stores, or 0 if w drops one.
func SizeOf(w Write) int {
	if _, o, _ := splitWrite(w); o != nil {
		return o.size()
	}
	return 0
}

// keepVersion is the argument with which draft.apply leaves each object its own version.
const keepVersion = 0

// apply executes writes without checking versions. For each write, it returns the object that was replaced or
// dropped, or nil if the object is new. Both Tx and Store use it, so a transaction sees exactly the state that it
// will commit.
//
// All old names are released before any new name is claimed, so a transaction can swap two names.
func (v *draft) apply(version uint64, writes ...Write) ([]Object, *sqlstate.Error) {
	before := make([]Object, len(writes))
	for i, w := range writes {
		k, o, _ := splitWrite(w)
		before[i] = v.get(k)
		if before[i] != nil && !keepsIndexKeys(before[i], o) {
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

	// Insert schemas before their contents, because checkInsert requires an object's schema to exist. A schema that
	// is being changed does not exist at this point: the loop above removed it.
	for _, within := range []bool{false, true} {
		for i, w := range writes {
			_, o, _ := splitWrite(w)
			if o == nil || inSchema(o) != within {
				continue
			}
			if version != keepVersion {
				o = o.at(version)
			}
			if keepsIndexKeys(before[i], o) {
				v.replace(before[i].(*Sequence), o.(*Sequence))
				continue
			}
			if err := v.checkInsert(o); err != nil {
				return nil, err
			}

			v.put(o)
		}
	}

	return before, nil
}

// inSchema reports whether o is a relation, a type or a function, which belong to a schema.
func inSchema(o Object) bool {
	switch o.(type) {
	case Relation, *Type, *Function:
		return true
	}
	return false
}

// keepsIndexKeys reports whether two objects are versions of a sequence with the same schema, name and owning
// column. If so, draft.apply skips updating the lookup indexes. That saves much time when one statement changes a
// million sequences.
//
// The result is also false if the new definition is too large. The definition then reaches checkInsert, which
// rejects it.
func keepsIndexKeys(was, is Object) bool {
	old, ok := was.(*Sequence)
	if !ok {
		return false
	}
	now, ok := is.(*Sequence)
	return ok && now.Schema == old.Schema && now.Name == old.Name && now.OwnedBy == old.OwnedBy &&
		now.size() <= maxObjectSize
}

// checkInsert rejects an object if its name is already in use, its schema or database no longer exists, or it is
// too large.
func (v *draft) checkInsert(o Object) *sqlstate.Error {
	taken := false
	name := ""
	switch o := o.(type) {
	case *Role:
		name = o.Name
		_, taken = tableGet(v.c.roleNames, name)

	case *DatabaseInfo:
		name = o.Name
		_, taken = tableGet(v.c.databaseNames, name)
		if _, ok := denseGet(v.c.databases, o.OID); !ok {
			return ErrConcurrentUpdate() // another session dropped the database, and a Put cannot create one
		}

	case *Schema:
		name = o.Name
		_, taken = tableGet(v.d.schemaNames, name)

	case *Type:
		name = o.Name
		if _, ok := v.d.SchemaByOID(o.Schema); !ok {
			return ErrConcurrentUpdate()
		}
		_, taken = v.d.Type(o.Schema, name)

	case *Function:
		if _, ok := v.d.SchemaByOID(o.Schema); !ok {
			return ErrConcurrentUpdate()
		}
		if _, ok := v.d.Function(o.Schema, o.Name, o.InputTypes()); ok {
			return ErrFunctionExists(o.Name)
		}

	case Relation:
		var schema OID
		schema, name = o.Where()
		if _, ok := v.d.SchemaByOID(schema); !ok {
			return ErrConcurrentUpdate()
		}
		taken = v.d.relationNames.seek(v.d.RelationByOID, schema, name)
	}

	switch {
	case taken:
		return ErrExists(o.Key().Class, name)
	case o.size() > maxObjectSize:
		return sqlstate.Errorf(sqlstate.ProgramLimitExceeded,
			"the definition of an object is too large: %d bytes, the limit is %d", o.size(), maxObjectSize).
			WithHint("Shorten the definition, or keep long text in a table.")
	}

	return nil
}

// checkReferences checks referential integrity after all writes have been applied. It rejects the transaction if a
// written object refers to a missing object, or if a dropped object is still referenced. Either can happen when a
// concurrent transaction commits first. The last argument holds the previous versions of the written objects, as
// returned by draft.apply.
func (v *draft) checkReferences(writes []Write, before []Object) *sqlstate.Error {
	for i, w := range writes {
		k, o, _ := splitWrite(w)
		switch {
		case o != nil:
			if err := v.checkObject(o); err != nil {
				return err
			}
		case v.used(k, before[i]):
			return ErrConcurrentUpdate()
		}
	}

	return nil
}

// used reports whether anything still refers to a dropped object. The arguments are the dropped object's key and
// its last version.
func (v *draft) used(k Key, was Object) (used bool) {
	if (k.Class == ClassRelation || k.Class == ClassType || k.Class == ClassFunction || k == extensionKey(k.OID)) &&
		v.d.viewed.hasFirst(k.OID) {
		return true
	}
	if (k.Class == ClassSchema || inSchema(was) || k == extensionKey(k.OID)) && len(v.d.FunctionsUsing(k.OID)) > 0 {
		return true
	}

	switch k.Class {
	case ClassFunction:
		used = v.d.depends.users.hasFirst(k.OID)

	case ClassRole:
		v.c.Mentions(k.OID, func(OID, int) bool {
			used = true
			return false
		})

	case ClassSchema:
		v.d.RelationsIn(k.OID, func(Relation) bool {
			used = true
			return false
		})
		v.d.TypesIn(k.OID, func(*Type) bool {
			used = true
			return false
		})

	case ClassType:
		used = v.d.typeUsed(k.OID)

	case ClassRelation:
		used = v.d.owned.hasFirst(k.OID) || v.d.defaults.hasFirst(k.OID) || v.d.indexed.hasFirst(k.OID)
		used = used || v.d.references.hasFirst(k.OID) || v.d.rowTypeUsed(k.OID)
		if i, ok := was.(*Index); ok {
			if t, ok := denseGet(v.d.tables, i.Table); ok {
				used = used || t.usesIndex(i.OID)
			}
			v.d.Referencing(i.Table, func(t *Table) bool {
				used = used || t.usesIndex(i.OID)
				return !used
			})
		}
	}

	return used
}

// checkObject rejects an object that is temporary, has a dangling reference, or creates a circular role membership.
func (v *draft) checkObject(o Object) *sqlstate.Error {
	if ownOID(o) >= FirstTemporaryOID {
		return sqlstate.New(sqlstate.InternalError, "a temporary object cannot be committed")
	}

	for _, role := range rolesOf(o) {
		if _, ok := tableGet(v.c.roles, role); !ok {
			return sqlstate.Errorf(sqlstate.UndefinedObject, "role %d was concurrently dropped", role)
		}
	}

	if !v.refsExist(o) {
		return ErrConcurrentUpdate()
	}

	// Check for a membership cycle again at commit. One transaction may have granted role A to B while a concurrent
	// one granted B to A.
	if m, ok := o.(*Membership); ok && (Access{Catalog: v.c}).IsMemberNotSuper(m.Role, m.Member) {
		return v.c.ErrCircularMembership(m.Role, m.Member)
	}

	return nil
}

// ErrCircularMembership returns the error for a GRANT that would create a membership cycle, because the granted
// role already belongs to the grantee.
func (c *Catalog) ErrCircularMembership(role, member OID) *sqlstate.Error {
	name := func(oid OID) string {
		r, ok := c.RoleByOID(oid)
		if !ok {
			return ""
		}
		return r.Name
	}

	return sqlstate.Errorf(sqlstate.InvalidGrantOperation, "role \"%s\" is a member of role \"%s\"",
		name(role), name(member))
}

func (v *draft) refsExist(o Object) bool {
	role := func(oid OID) bool {
		_, ok := tableGet(v.c.roles, oid)
		return ok
	}
	switch o := o.(type) {
	case *Membership:
		return role(o.Role) && role(o.Member)
	case *Setting:
		_, database := denseGet(v.c.databases, o.Database)
		return (o.Role == 0 || role(o.Role)) && (o.Database == 0 || database)
	case *DefaultACL:
		_, schema := denseGet(v.d.schemas, o.Schema)
		return role(o.Role) && (o.Schema == 0 || schema)
	case *Comment:
		return v.exists(o.Class, o.OID, o.Column)
	case *SecurityLabel:
		return v.exists(o.Class, o.OID, o.Column)
	case *Sequence:
		return o.OwnedBy.Table == 0 || v.exists(ClassRelation, o.OwnedBy.Table, int32(o.OwnedBy.Column))
	case *Index:
		_, ok := denseGet(v.d.tables, o.Table)
		return ok
	case *Type:
		return o.Domain == nil || v.d.typesExist(o.Domain.Type, o.Domain.Over)
	case *Function:
		return v.d.functionRefsExist(o)
	case *Table:
		return v.tableRefsExist(o)
	}

	return true
}

// tableRefsExist reports whether all objects that t refers to exist. It also checks that t still has every column
// that owns a sequence.
func (v *draft) tableRefsExist(t *Table) bool {
	ok := v.d.viewRefsExist(t) && v.d.triggerRefsExist(t)
	t.eachDependency(func(seq OID) {
		_, found := denseGet(v.d.sequences, seq)
		ok = ok && found
	}, func(table OID) {
		_, found := denseGet(v.d.tables, table)
		ok = ok && found
	})

	for i := range t.Columns {
		ok = ok && v.d.typesExist(t.Columns[i].Type, t.Columns[i].Domain)
	}

	for i := range t.Constraints {
		if c := &t.Constraints[i]; c.Index != 0 {
			_, found := denseGet(v.d.indexes, c.Index)
			ok = ok && found
		}
	}

	v.d.OwnedSequences(t.OID, func(s *Sequence) bool {
		ok = ok && t.ColumnAt(s.OwnedBy.Column) != nil
		return ok
	})

	return ok
}

// exists reports whether the target of a comment or security label exists. Built-in
// objects are not stored in the catalog. They cannot be dropped, so they always exist.
func (v *draft) exists(class Class, oid OID, column int32) bool {
	if oid < FirstNormalObjectID {
		return true
	}

	switch class {
	case ClassRole, ClassDatabase, ClassSchema, ClassType, ClassFunction:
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

// fits reports whether w is the right kind of write for the existing object o. Sequences require PutSequence or
// DropSequence, because they have positions. A Put must not change a relation's kind, for example from table to
// index. Comparing keys would not catch that, because all relations have the same Key.Class.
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

// relationKind returns the kind of a relation, or 0 if o is not a relation.
func relationKind(o Object) RelationKind {
	if r, ok := o.(Relation); ok {
		return r.Kind()
	}
	return 0
}

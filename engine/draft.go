package engine

import (
	"slices"

	"seqd/engine/acl"
)

// draft is a catalog under construction: readers cannot see it yet, so it can still be modified. It also points to
// the database that the current command or transaction operates on.
type draft struct {
	c *Catalog
	d *Database
}

// open returns a writable copy of the catalog c for changes to the given database, or nil if the database does not
// exist.
func open(c *Catalog, database OID) *draft {
	d, ok := c.DatabaseByOID(database)
	if !ok {
		return nil
	}

	v := &draft{c.fork(), d.fork()}
	densePut(&v.c.databases, database, v.d)
	return v
}

// get returns the object with key k, or nil if there is none.
func (v *draft) get(k Key) (o Object) {
	switch k.Class {
	case ClassRole:
		o = found(tableGet(v.c.roles, k.OID))
	case ClassMembership:
		o = found(tableGet(v.c.memberships, pair(k.OID, k.Second)))
	case ClassSetting:
		o = found(tableGet(v.c.settings, pair(k.OID, k.Second)))
	case ClassDatabase:
		if d, ok := denseGet(v.c.databases, k.OID); ok {
			o = &d.DatabaseInfo
		}
	case ClassSharedComment, ClassSharedSecurityLabel:
		o = v.c.notes.find(k)
	case ClassSchema:
		o = found(denseGet(v.d.schemas, k.OID))
	case ClassRelation:
		if r, ok := v.d.RelationByOID(k.OID); ok {
			o = r
		}
	case ClassDefaultACL:
		o = found(v.d.defaultACL(k))
	case ClassType:
		o = found(denseGet(v.d.types, k.OID))
	case ClassFunction:
		o = found(denseGet(v.d.functions, k.OID))
	case ClassComment, ClassSecurityLabel:
		o = v.d.notes.find(k)
	}

	return o
}

// Object returns the object with key k, or nil if there is none. Objects that are not shared are looked up in d,
// which must be a database of c.
func (c *Catalog) Object(d *Database, k Key) Object { return (&draft{c, d}).get(k) }

// found converts the result of a map lookup to an Object. If ok is false, it returns a nil interface rather than an
// interface that holds a nil pointer.
func found[T Object](o T, ok bool) Object {
	if !ok {
		return nil
	}
	return o
}

// put stores an object. Its key and name must not be in use.
func (v *draft) put(o Object) {
	switch o := o.(type) {
	case *Role:
		tablePut(&v.c.roles, o.OID, o)
		tablePut(&v.c.roleNames, o.Name, o.OID)
	case *Membership:
		tablePut(&v.c.memberships, pair(o.Role, o.Member), o)
		v.c.memberOf.add(o.Member, o.Role)
	case *Setting:
		tablePut(&v.c.settings, pair(o.Database, o.Role), o)
	case *DatabaseInfo:
		d := v.database(o.OID)
		d.DatabaseInfo = *o
		tablePut(&v.c.databaseNames, o.Name, o.OID)
	case *Comment, *SecurityLabel:
		v.notes(o.Key()).add(o)
	case *Schema:
		densePut(&v.d.schemas, o.OID, o)
	case *DefaultACL:
		densePut(&v.d.defaultACLs, o.OID, o)
	case *Sequence:
		densePut(&v.d.sequences, o.OID, o)
	case *Table:
		densePut(&v.d.tables, o.OID, o)
	case *Index:
		densePut(&v.d.indexes, o.OID, o)
	case *Type:
		densePut(&v.d.types, o.OID, o)
	case *Function:
		densePut(&v.d.functions, o.OID, o)
	}

	v.c.countRoleBytes(o, +1)
	v.link(o)
}

// database returns a writable version of the database with the given OID. It adds an empty database if none exists.
func (v *draft) database(oid OID) *Database {
	if oid == v.d.OID {
		return v.d
	}

	d, ok := denseGet(v.c.databases, oid)
	if !ok {
		d = &Database{}
	}

	d = d.fork()
	densePut(&v.c.databases, oid, d)
	return d
}

func (v *draft) notes(k Key) *notes {
	if k.Class.Shared() {
		return &v.c.notes
	}
	return &v.d.notes
}

// link adds an object to the lookup indexes. The object must already be stored, because the name index reads names
// from the stored relations.
func (v *draft) link(o Object) {
	v.d.depends.update(o, +1)

	switch o := o.(type) {
	case *Schema:
		tablePut(&v.d.schemaNames, o.Name, o.OID)
	case *DefaultACL:
		tablePut(&v.d.defaultKeys, defaultKey(o.Key()), o.OID)
	case *Sequence:
		if o.OwnedBy.Table != 0 {
			v.d.owned.add(o.OwnedBy.Table, o.OID)
		}
		v.d.indexOffline(o.OID, 0, o.Offline())
	case *Table:
		o.eachDependency(func(relation OID) { v.d.defaults.add(relation, o.OID) }, func(table OID) {
			v.d.references.add(table, o.OID)
		})
		o.eachConditionRelation(func(relation OID) { v.d.defaults.add(relation, o.OID) })
		for _, u := range o.viewUses() {
			v.d.viewed.add(u.OID, o.OID)
		}
	case *Index:
		v.d.indexed.add(o.Table, o.OID)
	case *Type:
		tablePut(&v.d.typeNames, relationName(o.Schema, o.Name), o.OID)
	}

	if r, ok := o.(Relation); ok {
		v.d.relationNames.put(v.d.RelationByOID, r)
	}

	eachNamed(o, v.d.named.add)
	v.mention(o, +1)
	v.c.sawOID(ownOID(o))
}

// unlink removes an object from the lookup indexes. The object must still be stored, because the name index reads
// names from the stored relations.
func (v *draft) unlink(o Object) {
	eachNamed(o, v.d.named.remove)
	v.mention(o, -1)
	if r, ok := o.(Relation); ok {
		v.d.relationNames.delete(v.d.RelationByOID, r)
	}

	switch o := o.(type) {
	case *Schema:
		tableDelete(&v.d.schemaNames, o.Name)
	case *DefaultACL:
		tableDelete(&v.d.defaultKeys, defaultKey(o.Key()))
	case *Sequence:
		if o.OwnedBy.Table != 0 {
			v.d.owned.remove(o.OwnedBy.Table, o.OID)
		}
		v.d.indexOffline(o.OID, o.Offline(), 0)
	case *Table:
		o.eachDependency(func(relation OID) { v.d.defaults.remove(relation, o.OID) }, func(table OID) {
			v.d.references.remove(table, o.OID)
		})
		o.eachConditionRelation(func(relation OID) { v.d.defaults.remove(relation, o.OID) })
		for _, u := range o.viewUses() {
			v.d.viewed.remove(u.OID, o.OID)
		}
	case *Index:
		v.d.indexed.remove(o.Table, o.OID)
	case *Type:
		tableDelete(&v.d.typeNames, relationName(o.Schema, o.Name))
	}

	v.d.depends.update(o, -1)
}

// eachDependency reports the objects that the table depends on. It calls inDefault() for each sequence in a column
// default, and reference() for each table that a foreign key references.
func (t *Table) eachDependency(inDefault, reference func(OID)) {
	for i := range t.Columns {
		if d := t.Columns[i].Default; d != nil {
			for _, oid := range d.Sequences {
				inDefault(oid)
			}
		}
	}

	for i := range t.Constraints {
		if oid := t.Constraints[i].References; oid != 0 {
			reference(oid)
		}
	}
}

// remove removes an object. It leaves the object's comments and security labels in place; the method detach removes
// those.
func (v *draft) remove(o Object) {
	v.unlink(o)
	v.c.countRoleBytes(o, -1)

	switch o := o.(type) {
	case *Role:
		tableDelete(&v.c.roles, o.OID)
		tableDelete(&v.c.roleNames, o.Name)
	case *Membership:
		tableDelete(&v.c.memberships, pair(o.Role, o.Member))
		v.c.memberOf.remove(o.Member, o.Role)
	case *Setting:
		tableDelete(&v.c.settings, pair(o.Database, o.Role))
	case *DatabaseInfo:
		tableDelete(&v.c.databaseNames, o.Name) // the database's contents are kept
	case *Comment, *SecurityLabel:
		v.notes(o.Key()).remove(o.Key())
	case *Schema:
		denseDelete(&v.d.schemas, o.OID)
	case *DefaultACL:
		denseDelete(&v.d.defaultACLs, o.OID)
	case *Sequence:
		denseDelete(&v.d.sequences, o.OID)
	case *Table:
		denseDelete(&v.d.tables, o.OID)
	case *Index:
		denseDelete(&v.d.indexes, o.OID)
	case *Type:
		denseDelete(&v.d.types, o.OID)
	case *Function:
		denseDelete(&v.d.functions, o.OID)
	}
}

// replace stores a new definition of a sequence without updating the lookup indexes. It is faster than calling
// remove() and then put(). It is valid only if the indexed fields are unchanged (see keepsIndexKeys).
func (v *draft) replace(was, is *Sequence) {
	if was.Owner != is.Owner || !was.ACL.Equal(is.ACL) {
		v.mention(was, -1)
		v.mention(is, +1)
	}
	v.d.indexOffline(is.OID, was.Offline(), is.Offline())
	densePut(&v.d.sequences, is.OID, is)
}

// detach removes the objects that are attached to a dropped object, such as its comments. The type Drop has the
// full list.
func (v *draft) detach(k Key) {
	switch k.Class {
	case ClassRole:
		v.detachRole(k.OID)
	case ClassSchema:
		v.removeAll(func(yield func(Object) bool) {
			v.d.DefaultACLs(func(d *DefaultACL) bool { return d.Schema != k.OID || yield(d) })
		})
	case ClassDatabase:
		v.removeAll(func(yield func(Object) bool) {
			v.c.Settings(func(s *Setting) bool { return s.Database != k.OID || yield(s) })
		})
	}

	v.notes(k).removeAbout(k.Class, k.OID, 0)
}

func (v *draft) detachRole(role OID) {
	v.removeAll(func(yield func(Object) bool) {
		v.c.MembersOf(role, func(m *Membership) bool { return yield(m) })
		v.c.RolesOf(role, func(m *Membership) bool { return yield(m) })
		v.c.Settings(func(s *Setting) bool { return s.Role != role || yield(s) })
	})
}

// removeAll removes all objects that the given iterator yields. It collects them first, because a map must not be
// modified during iteration.
func (v *draft) removeAll(each func(yield func(Object) bool)) {
	var list []Object
	each(func(o Object) bool {
		list = append(list, o)
		return true
	})

	for _, o := range list {
		v.remove(o)
	}
}

// detachParts removes the comments and security labels on a table's dropped columns, constraints and triggers. It
// finds these by comparing the old and the new version of the table. The new version is nil if the table was dropped.
func (v *draft) detachParts(old, now *Table) {
	if now == nil {
		now = &Table{}
	}

	for i := range old.Columns {
		if number := int16(i + 1); old.ColumnAt(number) != nil && now.ColumnAt(number) == nil {
			v.d.notes.removeAbout(ClassRelation, old.OID, int32(number))
		}
	}

	for i := range old.Triggers {
		if oid := old.Triggers[i].OID; now.TriggerByOID(oid) == nil {
			v.d.notes.removeAbout(ClassTrigger, oid, 0)
		}
	}

	for i := range old.Constraints {
		c := &old.Constraints[i]
		if now.ConstraintByOID(c.OID) == nil {
			v.d.notes.removeAbout(ClassConstraint, c.OID, 0)
		}
	}
}

// detachChecks removes the comments on a domain's dropped constraints. It finds these by comparing the old and the
// new version of the domain. The new version is nil if the whole domain was dropped.
func (v *draft) detachChecks(old, now *Type) {
	if old.Domain == nil {
		return
	}

	for _, c := range old.Domain.Checks {
		if now == nil || !slices.ContainsFunc(now.Domain.Checks, func(k Constraint) bool { return k.OID == c.OID }) {
			v.d.notes.removeAbout(ClassConstraint, c.OID, 0)
		}
	}
}

// mention adds the given amount (+1 or -1) to the reference count of every role that owns the object o or appears
// in its ACLs.
func (v *draft) mention(o Object, by int) {
	counts := &v.d.mentions
	if _, ok := o.(*DatabaseInfo); ok {
		counts = &v.c.mentions
	}

	for _, role := range rolesOf(o) {
		n, _ := tableGet(*counts, role)
		n += by
		if n == 0 {
			tableDelete(counts, role)
		} else {
			tablePut(counts, role, n)
		}
	}
}

// rolesOf returns the owner of an object and the roles in its ACLs, with one element per reference. It omits
// built-in roles, which cannot be dropped.
func rolesOf(o Object) (list []OID) {
	add := func(oid OID) bool {
		if oid >= FirstNormalObjectID {
			list = append(list, oid)
		}
		return true
	}

	all := func(owner OID, a acl.ACL) {
		add(owner)
		a.Roles(add)
	}
	switch o := o.(type) {
	case *DatabaseInfo:
		all(o.Owner, o.ACL)
	case *Schema:
		all(o.Owner, o.ACL)
	case *Sequence:
		all(o.Owner, o.ACL)
	case *DefaultACL:
		all(o.Role, o.ACL)
	case *Type:
		all(o.Owner, o.ACL)
	case *Function:
		all(o.Owner, o.ACL)
	case *Table:
		all(o.Owner, o.ACL)
		for i := range o.Columns {
			o.Columns[i].ACL.Roles(add)
		}
	}

	return list
}

// ownOID returns the OID that an object received from the cluster's OID counter, or 0 if it received none. A table
// or type can have several OIDs, for example for its constraints. The result is then the highest one.
func ownOID(o Object) OID {
	switch o := o.(type) {
	case *Role:
		return o.OID
	case *DatabaseInfo:
		return o.OID
	case *Schema:
		return o.OID
	case *DefaultACL:
		return o.OID
	case *Function:
		return o.OID
	case *Table:
		return o.lastOID()
	case *Type:
		return o.lastOID()
	case Relation:
		return o.Key().OID
	}

	return InvalidOID
}

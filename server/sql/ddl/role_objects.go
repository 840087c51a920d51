package ddl

import (
	"cmp"
	"fmt"
	"slices"

	"seqd/engine"
	"seqd/engine/acl"
	"seqd/engine/bigslice"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
)

// belonging is an object of the session's database, or a database, with its owner and privileges.
type belonging struct {
	object engine.Object
	owner  engine.OID
	list   acl.ACL
	kind   acl.Kind
	column int16 // number of a table's column; 0 means the whole object
}

// belongings returns all objects that a role owns, or for which it has or has granted a privilege,
// in the order of their OIDs.
func (s *executor) belongings(role engine.OID) []belonging {
	var list []belonging
	add := func(b belonging) {
		named := b.owner == role
		for _, x := range b.list {
			named = named || x.Grantee == role || x.Grantor == role
		}
		if named {
			list = bigslice.Append(list, b)
		}
	}

	for d := range s.Catalog().DatabasesOf(role) {
		info := d.DatabaseInfo
		add(belonging{&info, info.Owner, info.ACL, acl.Database, 0})
	}

	objects := s.Database().Objects // The database does not count references to built-in roles.
	if role >= engine.FirstNormalObjectID {
		objects = slices.Values(s.Database().ObjectsOf(role))
	}

	objects(func(o engine.Object) bool {
		switch o := o.(type) {
		case *engine.Schema:
			add(belonging{o, o.Owner, o.ACL, acl.Schema, 0})
		case *engine.Table:
			add(belonging{o, o.Owner, o.ACL, acl.Relation, 0})
			if o.Owner != role { // For the owner, the table's entry covers the columns too.
				s.columnBelongings(o, add)
			}
		case *engine.Sequence:
			add(belonging{o, o.Owner, o.ACL, acl.Sequence, 0})
		case *engine.Type:
			add(belonging{o, o.Owner, o.ACL, acl.Type, 0})
		case *engine.Function:
			add(belonging{o, o.Owner, o.ACL, acl.Function, 0})
		case *engine.DefaultACL:
			add(belonging{o, o.Role, o.ACL, 0, 0})
		}

		return true
	})

	for x := range s.Database().Extensions {
		add(belonging{object: x.Object(), owner: x.Owner})
	}

	oid := func(b belonging) engine.OID {
		if d, ok := b.object.(*engine.DefaultACL); ok {
			return d.OID
		}
		return b.object.Key().OID
	}

	slices.SortStableFunc(list, func(a, b belonging) int { return cmp.Compare(oid(a), oid(b)) })
	return list
}

// columnBelongings adds the columns of a table that have privileges of their own. These entries have no owner, because
// only the table has one.
func (s *executor) columnBelongings(t *engine.Table, add func(belonging)) {
	for i := range t.Columns {
		if t.Columns[i].Dropped || t.Columns[i].ACL == nil {
			continue
		}
		add(belonging{object: t, list: t.Columns[i].ACL, column: int16(i + 1), kind: acl.Column})
	}
}

// described corresponds to PostgreSQL's getObjectDescription.
func (s *executor) described(b belonging) string {
	switch o := b.object.(type) {
	case *engine.DatabaseInfo:
		return "database " + o.Name

	case *engine.Schema:
		return "schema " + o.Name

	case *engine.Type:
		return s.objectName(engine.Ref{Class: engine.ClassType, OID: o.OID})

	case *engine.Function:
		return s.objectName(engine.FunctionRef(o.OID))

	case *engine.SecurityLabel:
		return s.objectName(engine.Ref{Class: engine.ClassExtension, OID: o.OID})

	case *engine.DefaultACL:
		words := map[byte]string{'r': "relations", 'S': "sequences", 'f': "functions", 'T': "types", 'n': "schemas"}
		name := ""
		if r, ok := s.Catalog().RoleByOID(o.Role); ok {
			name = r.Name
		}

		text := fmt.Sprintf("default privileges on new %s belonging to role %s", words[o.Kind], name)
		if schema, ok := s.Database().SchemaByOID(o.Schema); ok {
			text += " in schema " + schema.Name
		}

		return text
	}

	return s.objectName(engine.TableRef(b.object.Key().OID, b.column))
}

// rolesObjects returns the DETAIL lines that list the objects that prevent dropping a role (PostgreSQL's
// checkSharedDependencies). The lines name the objects in this database, and count the objects in other databases.
func (s *executor) rolesObjects(r *engine.Role) []string {
	var lines []string
	more := 0
	add := func(line string) {
		if len(lines) < maxReported {
			lines = append(lines, line)
		} else {
			more++
		}
	}

	for _, b := range s.belongings(r.OID) {
		if b.owner == r.OID {
			add("owner of " + s.described(b))
		} else {
			add("privileges for " + s.described(b))
		}
	}

	s.Catalog().Mentions(r.OID, func(database engine.OID, n int) bool {
		if database == engine.InvalidOID || database == s.DatabaseOID() {
			return true
		}

		db, ok := s.Catalog().DatabaseByOID(database)
		switch {
		case ok && n == 1:
			add("1 object in database " + db.Name)
		case ok:
			add(fmt.Sprintf("%d objects in database %s", n, db.Name))
		}

		return true
	})

	if more == 1 {
		lines = append(lines, "and 1 other object (see server log for list)")
	} else if more > 1 {
		lines = append(lines, fmt.Sprintf("and %d other objects (see server log for list)", more))
	}

	return lines
}

// ownersOf finds the roles of DROP OWNED and REASSIGN OWNED. The session's role must have their
// privileges.
func (s *executor) ownersOf(specs []parser.RoleSpec, what string) ([]*engine.Role, error) {
	roles := make([]*engine.Role, len(specs))
	for i, spec := range specs {
		var err error
		if roles[i], err = s.role(spec); err != nil {
			return nil, err
		}
	}

	for _, r := range roles {
		if !s.Authority().Owns(s.CurrentRole().OID, r.OID) {
			return nil, namespace.Denied("permission denied to %s objects", what)
		}
	}

	return roles, nil
}

func (s *executor) pinned(r *engine.Role, what string) error {
	if r.OID >= engine.FirstNormalObjectID {
		return nil
	}
	return sqlstate.Errorf(sqlstate.DependentObjectsStillExist,
		"cannot %s objects owned by role %s because they are required by the database system", what, r.Name)
}

// dropOwned executes DROP OWNED. It drops what the roles own in this database, and revokes the privileges that they
// have on other objects and on databases. It drops no database, and leaves worker ID leases alone.
func (s *executor) dropOwned(d *parser.DropOwnedStmt) (string, error) {
	const tag = "DROP OWNED"
	if err := s.CheckWritable(tag); err != nil {
		return "", err
	}

	roles, err := s.ownersOf(d.Roles, "drop")
	if err != nil {
		return "", err
	}

	for _, r := range roles {
		if err := s.pinned(r, "drop"); err != nil {
			return "", err
		}
	}

	roots, err := s.lockOwned(roles)
	if err != nil {
		return "", err
	}

	for _, r := range roles {
		for _, b := range s.belongings(r.OID) {
			if _, dropped := b.root(r.OID); dropped {
				continue
			}
			if err := s.withdraw(b, r.OID); err != nil {
				return "", err
			}
		}
	}

	return tag, s.dropAll(roots, d.Behavior)
}

// root reports whether DROP OWNED drops the object as one of a role's. The Ref is zero for an identity sequence, which
// is dropped with its column.
func (b belonging) root(role engine.OID) (r engine.Ref, dropped bool) {
	switch o := b.object.(type) {
	case *engine.DatabaseInfo, *engine.DefaultACL:
		return r, false
	case *engine.SecurityLabel:
		r = engine.Ref{Class: engine.ClassExtension, OID: o.OID}
	default:
		if seq, ok := o.(*engine.Sequence); !ok || !seq.OwnedBy.Identity {
			r = engine.Ref{Class: o.Key().Class, OID: o.Key().OID}
		}
	}

	return r, b.owner == role
}

// lockOwned locks and returns the objects that DROP OWNED drops. An object can get another owner while the statement
// waits for its lock, so the function repeats until the list is stable.
func (s *executor) lockOwned(roles []*engine.Role) (locked []engine.Ref, err error) {
	for {
		db := s.Database()
		var roots []engine.Ref
		for _, role := range roles {
			for _, b := range s.belongings(role.OID) {
				if r, dropped := b.root(role.OID); dropped && r != (engine.Ref{}) {
					roots = append(roots, r)
				}
			}
		}

		if slices.Equal(roots, locked) {
			return roots, nil
		}

		switch _, err := s.lockDropPlan(roots); {
		case err != nil && !s.rootDropped(roots, err):
			return nil, err
		case s.Database() == db:
			return roots, nil
		}

		locked = roots
	}
}

// withdraw revokes all privileges on an object that a role has, and those that it has granted.
func (s *executor) withdraw(b belonging, role engine.OID) error {
	if b.column != 0 {
		return s.withdrawColumn(b.object.Key().OID, b.column, role)
	}

	entry, isDefault := b.object.(*engine.DefaultACL)
	if isDefault && b.owner == role {
		return s.Changes().Drop(entry)
	}

	next, err := b.list.Without(s.Authority(), b.owner, role)
	switch {
	case err != nil:
		return err
	case isDefault && entry.Schema != engine.InvalidOID && len(next) == 0:
		return s.Changes().Drop(entry)
	}

	return s.Changes().Put(withACL(b.object, next))
}

// withdrawColumn is withdraw for a column. It reads the table again, because the statement may have changed it.
func (s *executor) withdrawColumn(table engine.OID, column int16, role engine.OID) (err error) {
	t, ok := s.Database().TableByOID(table)
	if !ok {
		return errConcurrentChange()
	}

	t = t.Clone()
	c := &t.Columns[column-1]
	if c.ACL, err = c.ACL.Without(s.Authority(), engine.InvalidOID, role); err != nil {
		return err
	}
	if len(c.ACL) == 0 {
		c.ACL = nil
	}

	return s.Changes().Put(t)
}

// reassignOwned executes REASSIGN OWNED. It changes the owner of the objects in this database, and of databases.
func (s *executor) reassignOwned(r *parser.ReassignOwnedStmt) (string, error) {
	const tag = "REASSIGN OWNED"
	if err := s.CheckWritable(tag); err != nil {
		return "", err
	}

	roles, err := s.ownersOf(r.Roles, "reassign")
	if err != nil {
		return "", err
	}

	to, err := s.ownersOf([]parser.RoleSpec{r.NewRole}, "reassign")
	if err != nil {
		return "", err
	}

	for _, role := range roles {
		if err := s.pinned(role, "reassign ownership of"); err != nil {
			return "", err
		}
		if err := s.reassignLeases(role.OID, to[0]); err != nil {
			return "", err
		}

		for _, b := range s.belongings(role.OID) {
			if b.owner != role.OID {
				continue
			}
			if err := s.reassign(b, to[0].OID); err != nil {
				return "", err
			}
		}
	}

	return tag, nil
}

func (s *executor) reassign(b belonging, owner engine.OID) error {
	switch o := b.object.(type) {
	case *engine.DatabaseInfo:
		next := *o
		next.Owner, next.ACL = owner, o.ACL.NewOwner(o.Owner, owner)
		return s.Changes().Put(&next)
	case *engine.Schema:
		next := *o
		next.Owner, next.ACL = owner, o.ACL.NewOwner(o.Owner, owner)
		return s.Changes().Put(&next)
	case *engine.SecurityLabel:
		next := *o.Extension()
		next.Owner = owner
		return s.Changes().Put(next.Object())
	case *engine.Type:
		return s.Changes().Put(ownedType(o, owner))
	case *engine.Function:
		return s.Changes().Put(withOwner(o, owner))
	case *engine.Table:
		return s.giveTable(o, owner)
	case *engine.Sequence:
		if o.OwnedBy.Table != 0 {
			return nil // It gets its new owner together with its table.
		}
		seq, _, err := s.LockSequence(parser.RangeVar{Name: o.Name}, o, engine.AccessExclusive)
		if err != nil || seq.Owner != o.Owner { // the owner may have changed during the wait
			return err
		}
		return s.giveSequence(seq, owner)
	}

	return nil // Default privileges cannot be reassigned to another role.
}

package ddl

import (
	"strings"

	"seqd/engine"
	"seqd/engine/acl"
	"seqd/engine/bigslice"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
	"seqd/server/sql/query"
)

// grant executes GRANT and REVOKE of privileges on objects.
func (s *executor) grant(g *parser.GrantStmt) (string, error) {
	tag := "GRANT"
	if g.Revoke {
		tag = "REVOKE"
	}
	if err := s.CheckWritable(tag); err != nil {
		return "", err
	}

	if g.GrantedBy != nil {
		by, err := s.role(*g.GrantedBy)
		if err != nil {
			return "", err
		}
		if by.OID != s.CurrentRole().OID {
			return "", sqlstate.New(sqlstate.FeatureNotSupported, "grantor must be current user")
		}
	}

	grantees, err := s.grantees(g.Grantees)
	if err != nil {
		return "", err
	}
	if _, supported := grantObjects[g.Object]; !supported {
		return tag, s.grantOnOther(g)
	}
	if err := s.checkGrantOnOwn(g); err != nil {
		return "", err
	}

	targets, err := s.grantTargets(g)
	if err != nil {
		return "", err
	}

	want, err := grantedPrivileges(g)
	if err != nil {
		return "", err
	}
	if g.Target == parser.GrantAllInSchema && g.Object == parser.ObjectSequence {
		return tag, s.grantOnMany(targets, g, want, grantees)
	}

	for _, o := range targets {
		// A statement can name an object twice, and must then see its own change.
		o = s.Changes().Get(o.Key())
		if o == nil {
			return "", errConcurrentChange()
		}

		t := targetOf(o)
		if err := s.grantOn(t, g, want, grantees); err != nil {
			return "", err
		}

		if g.Object == parser.ObjectTable || g.Object == parser.ObjectSequence {
			if err := s.grantOnColumns(t, g, want, grantees); err != nil {
				return "", err
			}
		}
	}

	return tag, nil
}

// grantees finds the roles to which a GRANT grants. PUBLIC counts as one.
func (s *executor) grantees(list []parser.RoleSpec) ([]engine.OID, error) {
	oids := make([]engine.OID, len(list))
	for i, spec := range list {
		if spec.Keyword == "public" {
			oids[i] = acl.Public
			continue
		}

		r, err := s.roleInGrant(spec)
		if err != nil {
			return nil, err
		}

		oids[i] = r.OID
	}

	return oids, nil
}

// grantTarget is an object whose privileges a GRANT or REVOKE changes.
type grantTarget struct {
	object engine.Object
	oid    engine.OID
	kind   acl.Kind
	name   string
	what   string // the kind of object, as messages name it
	owner  engine.OID
	list   acl.ACL
}

// targetOf describes an object that grantTargets has returned.
func targetOf(o engine.Object) grantTarget {
	switch o := o.(type) {
	case *engine.Sequence:
		return grantTarget{o, o.OID, acl.Sequence, o.Name, "sequence", o.Owner, o.ACL}
	case *engine.Table:
		return grantTarget{o, o.OID, acl.Relation, o.Name, "table", o.Owner, o.ACL}
	case *engine.Function:
		return grantTarget{o, o.OID, acl.Function, o.Name, "function", o.Owner, o.ACL}
	case *engine.Schema:
		return grantTarget{o, o.OID, acl.Schema, o.Name, "schema", o.Owner, o.ACL}
	case *engine.Type:
		return grantTarget{o, o.OID, acl.Type, o.Name, "type", o.Owner, o.ACL}
	}

	db := o.(*engine.DatabaseInfo)
	return grantTarget{db, db.OID, acl.Database, db.Name, "database", db.Owner, db.ACL}
}

// withACL returns a copy of an object that has privileges, with other privileges.
func withACL(o engine.Object, a acl.ACL) engine.Object {
	switch o := o.(type) {
	case *engine.Sequence:
		next := *o
		next.ACL = a
		return &next
	case *engine.Table:
		next := o.Clone()
		next.ACL = a
		return next
	case *engine.Function:
		next := *o
		next.ACL = a
		return &next
	case *engine.Schema:
		next := *o
		next.ACL = a
		return &next
	case *engine.Type:
		next := *o
		next.ACL = a
		return &next
	case *engine.DefaultACL:
		next := *o
		next.ACL = a
		return &next
	}

	next := *o.(*engine.DatabaseInfo)
	next.ACL = a
	return &next
}

// grantTargets finds the objects that a GRANT or REVOKE names.
func (s *executor) grantTargets(g *parser.GrantStmt) (list []engine.Object, err error) {
	switch g.Object {
	case parser.ObjectTable, parser.ObjectSequence:
		if g.Target == parser.GrantAllInSchema {
			return s.grantTargetsIn(g)
		}

		for _, name := range g.Objects {
			if system, ok := query.SystemRelation(name.Schema, name.Name); ok && s.isSystem(name) {
				return nil, sqlstate.Errorf(sqlstate.FeatureNotSupported,
					"seqd does not support GRANT and REVOKE on system catalogs").
					WithDetail("\"%s\" is a system catalog.", system.Name)
			}

			r, err := s.RequireRelation(name)
			if err != nil {
				return nil, err
			}
			if err := checkGrantable(r, g.Object); err != nil {
				return nil, err
			}

			list = append(list, r)
		}

		return list, nil

	case parser.ObjectFunction, parser.ObjectProcedure, parser.ObjectRoutine:
		return s.grantedFunctions(g)

	case parser.ObjectSchema:
		for _, name := range g.Objects {
			schema, err := s.schemaToChange(name.Name)
			if err != nil {
				return nil, err
			}
			list = append(list, schema)
		}
		return list, nil

	case parser.ObjectOfType, parser.ObjectDomain:
		for _, name := range g.Objects {
			t, err := s.typeNamed(name, g.Object)
			if err != nil {
				return nil, err
			}
			list = append(list, t)
		}
		return list, nil

	case parser.ObjectDatabase:
		for _, name := range g.Objects {
			db, err := s.existingDatabase(name.Name)
			if err != nil {
				return nil, err
			}
			list = append(list, &db.DatabaseInfo)
		}
		return list, nil
	}

	return nil, nil
}

// grantTargetsIn returns all sequences or tables of the schemas that a GRANT names.
func (s *executor) grantTargetsIn(g *parser.GrantStmt) (list []engine.Object, err error) {
	seen := map[engine.OID]bool{}
	for _, name := range g.Objects {
		schema, err := s.schemaToChange(name.Name)
		if err != nil {
			return nil, err
		}
		if seen[schema.OID] {
			continue
		}

		seen[schema.OID] = true
		s.Database().RelationsIn(schema.OID, func(r engine.Relation) bool {
			if isOf(r, g.Object) || (r.Kind() == engine.KindView && g.Object == parser.ObjectTable) {
				list = bigslice.Append(list, engine.Object(r))
			}
			return true
		})
	}

	return list, nil
}

// isSystem reports whether a name resolves to a system relation. The result is false if another relation with that name
// comes earlier in the search path.
func (s *executor) isSystem(name parser.RangeVar) bool {
	_, own := s.LookUpRelation(name)
	return !own
}

// checkGrantable returns an error unless a GRANT on the given type of object can name the relation.
func checkGrantable(r engine.Relation, object parser.ObjectType) error {
	switch r := r.(type) {
	case *engine.Index:
		return sqlstate.Errorf(sqlstate.WrongObjectType, "\"%s\" is an index", r.Name)
	case *engine.Table:
		if object == parser.ObjectSequence {
			return notOf(r, object)
		}
	}

	return nil
}

// grantObjects are the kinds of objects for which privileges are stored.
var grantObjects = map[parser.ObjectType]bool{
	parser.ObjectTable:     true,
	parser.ObjectSequence:  true,
	parser.ObjectSchema:    true,
	parser.ObjectDatabase:  true,
	parser.ObjectOfType:    true,
	parser.ObjectDomain:    true,
	parser.ObjectFunction:  true,
	parser.ObjectProcedure: true,
	parser.ObjectRoutine:   true,
}

var grantKinds = map[parser.ObjectType]acl.Kind{
	parser.ObjectTable:      acl.Relation,
	parser.ObjectSequence:   acl.Sequence,
	parser.ObjectSchema:     acl.Schema,
	parser.ObjectDatabase:   acl.Database,
	parser.ObjectFunction:   acl.Function,
	parser.ObjectProcedure:  acl.Function,
	parser.ObjectRoutine:    acl.Function,
	parser.ObjectOfType:     acl.Type,
	parser.ObjectDomain:     acl.Type,
	parser.ObjectLanguage:   acl.Language,
	parser.ObjectTablespace: acl.Space,
	parser.ObjectServer:     acl.Server,
	parser.ObjectWrapper:    acl.Wrapper,
	parser.ObjectLarge:      acl.Large,
	parser.ObjectParameter:  acl.Param,
}

// privilegeWords are the names of kinds of objects in messages about privileges.
var privilegeWords = map[parser.ObjectType]string{
	parser.ObjectTable:      "relation",
	parser.ObjectSequence:   "sequence",
	parser.ObjectSchema:     "schema",
	parser.ObjectDatabase:   "database",
	parser.ObjectFunction:   "function",
	parser.ObjectProcedure:  "procedure",
	parser.ObjectRoutine:    "routine",
	parser.ObjectOfType:     "type",
	parser.ObjectDomain:     "domain",
	parser.ObjectLanguage:   "language",
	parser.ObjectTablespace: "tablespace",
	parser.ObjectServer:     "foreign server",
	parser.ObjectWrapper:    "foreign-data wrapper",
	parser.ObjectLarge:      "large object",
	parser.ObjectParameter:  "parameter",
}

// wantedPrivileges are the privileges that a GRANT or REVOKE names.
type wantedPrivileges struct {
	all     bool // ALL PRIVILEGES
	revoke  bool
	set     acl.Privileges     // on whole objects
	columns []parser.Privilege // on columns
}

// on returns the wanted privileges that apply to a kind of object. REVOKE ALL includes MAINTAIN. GRANT ALL does not,
// so that its result is the same as in PostgreSQL 15.
func (w wantedPrivileges) on(kind acl.Kind) acl.Privileges {
	if w.all && w.revoke {
		return acl.Valid(kind)
	}
	if w.all {
		return acl.All(kind)
	}

	return w.set & acl.Valid(kind)
}

// grantedPrivileges parses the privileges that a GRANT or REVOKE names. ON TABLE also accepts sequence privileges,
// because it can name a sequence.
func grantedPrivileges(g *parser.GrantStmt) (w wantedPrivileges, err error) {
	may := acl.Valid(grantKinds[g.Object])
	if g.Object == parser.ObjectTable && g.Target != parser.GrantDefaults {
		may |= acl.All(acl.Sequence)
	}

	w.all = g.Privileges == nil
	w.revoke = g.Revoke

	for _, p := range g.Privileges {
		if p.Columns != nil {
			if g.Object != parser.ObjectTable {
				return w, sqlstate.New(sqlstate.InvalidGrantOperation, "column privileges are only valid for relations")
			}
			w.columns = append(w.columns, p)
			continue
		}

		one, ok := acl.ParsePrivilege(strings.ToUpper(p.Name))
		if !ok {
			return w, sqlstate.Errorf(sqlstate.SyntaxError, "unrecognized privilege type \"%s\"", p.Name)
		}
		if one&may == 0 {
			return w, sqlstate.Errorf(sqlstate.InvalidGrantOperation, "invalid privilege type %s for %s",
				one.Name(), privilegeWords[g.Object])
		}

		w.set |= one
	}

	return w, nil
}

// grantOn changes the privileges on one object.
func (s *executor) grantOn(t grantTarget, g *parser.GrantStmt, wanted wantedPrivileges, grantees []engine.OID) error {
	next, err := s.granted(t, g, wanted, grantees, s.Authority())
	if err != nil || next == nil {
		return err
	}
	return s.Changes().Put(next)
}

// grantOnMany changes the privileges on many objects in one step, since there may be a million
// sequences.
func (s *executor) grantOnMany(
	targets []engine.Object, g *parser.GrantStmt, wanted wantedPrivileges, grantees []engine.OID,
) error {
	var list []engine.Object
	authority := s.Authority()
	for _, o := range targets {
		next, err := s.granted(targetOf(o), g, wanted, grantees, authority)
		if err != nil {
			return err
		}
		if next != nil {
			list = bigslice.Append(list, next)
		}
	}

	if len(list) == 0 {
		return nil
	}

	return s.Changes().PutAll(list)
}

// granted returns an object with its new privileges, or nil if they are unchanged (see PostgreSQL's
// ExecGrant_Relation). Among the roles that the session can act as, the grantor is the role with the most grant
// options. If the grantor lacks some of the required grant options, granted sends a warning.
func (s *executor) granted(
	t grantTarget, g *parser.GrantStmt, wanted wantedPrivileges, grantees []engine.OID, authority engine.Access,
) (engine.Object, error) {
	if t.kind == acl.Sequence && wanted.set&^acl.All(acl.Sequence) != 0 {
		s.Notice(sqlstate.Warningf(sqlstate.InvalidGrantOperation,
			"sequence \"%s\" only supports USAGE, SELECT, and UPDATE privileges", t.name))
	}
	if t.kind == acl.Relation && wanted.set&^acl.Valid(acl.Relation) != 0 {
		return nil, sqlstate.New(sqlstate.InvalidGrantOperation, "invalid privilege type USAGE for table")
	}

	want := wanted.on(t.kind)
	if want == acl.None {
		return nil, nil
	}

	do := acl.Grant{
		Grantees:   grantees,
		Privileges: want,
		All:        wanted.all,
		Revoke:     g.Revoke,
		Option:     g.GrantOption,
		Cascade:    bool(g.Behavior),
	}
	next, outcome, err := t.list.Execute(authority, t.kind, t.owner, s.CurrentRole().OID, do)
	switch {
	case err != nil:
		return nil, err
	case outcome == acl.Denied:
		return nil, namespace.Denied("permission denied for %s %s", t.what, t.name)
	}

	if w := outcome.Warning(do, "\""+t.name+"\""); w != nil {
		s.Notice(w)
	}
	if next.Equal(t.list) && t.list != nil {
		return nil, nil
	}

	return withACL(t.object, next), nil
}

package function

import (
	"slices"
	"strings"

	"seqd/engine"
	"seqd/engine/acl"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/builtin"
	"seqd/server/sql/namespace"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/syscat"
)

// object is something with an owner and privileges, as has_…_privilege sees it.
type object struct {
	owner engine.OID
	list  acl.ACL
	ok    bool
}

// privilegeKind is one family of has_…_privilege functions.
type privilegeKind struct {
	name string // the middle part of the functions' names
	kind acl.Kind
	all  acl.Privileges
	// byName finds an object by its name, or returns an error if there is none.
	byName func(s Session, name string) (engine.OID, error)
	of     func(s Session, oid engine.OID) object
}

var privilegeKinds = []privilegeKind{
	{"table", acl.Relation, acl.Valid(acl.Relation),
		func(s Session, n string) (engine.OID, error) { return namespace.Relation(s, n) }, relationObject},
	{anyColumnKind, acl.Relation, acl.All(acl.Column),
		func(s Session, n string) (engine.OID, error) { return namespace.Relation(s, n) }, relationObject},
	{"sequence", acl.Sequence, acl.All(acl.Sequence), sequenceByName, relationObject},
	{"schema", acl.Schema, acl.All(acl.Schema), func(s Session, n string) (engine.OID, error) {
		oid, ok := namespace.Schema(s, n)
		if !ok {
			return 0, sqlstate.Errorf(sqlstate.InvalidSchemaName, `schema "%s" does not exist`, n)
		}
		return oid, nil
	}, func(s Session, oid engine.OID) object {
		n, ok := s.Database().SchemaByOID(oid)
		if !ok {
			return object{}
		}
		return object{n.Owner, n.ACL, true}
	}},
	{"database", acl.Database, acl.All(acl.Database), func(s Session, n string) (engine.OID, error) {
		d, ok := namespace.FindDatabase(s.Catalog(), n)
		if !ok {
			return 0, sqlstate.Errorf(sqlstate.InvalidCatalogName, `database "%s" does not exist`, n)
		}
		return d.OID, nil
	}, func(s Session, oid engine.OID) object {
		d, ok := syscat.ListedDatabase(s.Catalog(), oid)
		if !ok {
			return object{}
		}
		return object{d.Owner, d.ACL, true}
	}},
	{"function", acl.Function, acl.All(acl.Function), func(s Session, n string) (engine.OID, error) {
		oid, err := namespace.ResolveProcedure(s, n)
		return engine.OID(oid), err
	}, functionObject},
	{"language", acl.Language, acl.All(acl.Language), namedIn("pg_language", "language"),
		recordedObject("pg_language", "lanacl")},
	{"tablespace", acl.Space, acl.All(acl.Space), namedIn("pg_tablespace", "tablespace"),
		recordedObject("pg_tablespace", "spcacl")},
	{"type", acl.Type, acl.All(acl.Type), func(s Session, n string) (engine.OID, error) {
		oid, err := namespace.ParseType(s, n)
		return engine.OID(oid), err
	}, typeObject},
	{"server", acl.Server, acl.All(acl.Server), namedIn("pg_foreign_server", "server"),
		recordedObject("pg_foreign_server", "srvacl")},
	{"foreign_data_wrapper", acl.Wrapper, acl.All(acl.Wrapper),
		namedIn("pg_foreign_data_wrapper", "foreign-data wrapper"),
		recordedObject("pg_foreign_data_wrapper", "fdwacl")},
}

// anyColumnKind is the name of the family has_any_column_privilege, which checks a table and its columns.
const anyColumnKind = "any_column"

func init() {
	forms := map[string]Func{}
	for _, k := range privilegeKinds {
		// In this order: user by name or OID, object by name or OID.
		for _, form := range []string{"name_name", "name_id", "id_name", "id_id", "name", "id"} {
			forms["has_"+k.name+"_privilege_"+form] = k.function(form)
		}
	}

	for _, form := range []string{"name_name", "name_id", "id_name", "id_id", "name", "id"} {
		forms["pg_has_role_"+form] = hasRole(form)
	}

	for _, user := range []string{"name_", "id_", ""} {
		for _, form := range []string{"name_name", "name_attnum", "id_name", "id_attnum"} {
			forms["has_column_privilege_"+user+form] = columnPrivilege(user + form)
		}
	}

	forms["has_parameter_privilege_name"] = parameterPrivilege
	forms["has_parameter_privilege_name_name"] = parameterPrivilege
	forms["has_parameter_privilege_id_name"] = parameterPrivilege
	register(forms)
}

// CurrentRole returns the role whose privileges are checked when no role is specified (current_user).
func CurrentRole(s Session) engine.OID {
	oid, _ := namespace.Role(s, s.CurrentUser())
	return oid
}

// userArgument returns the role that an argument specifies by name or OID. The name "public" means PUBLIC.
func userArgument(s Session, byName bool, v Value) (engine.OID, error) {
	if !byName {
		return engine.OID(v.OID()), nil
	}
	if v.Text() == "public" {
		return acl.Public, nil
	}

	oid, ok := namespace.Role(s, v.Text())
	if !ok {
		return 0, sqlstate.Errorf(sqlstate.UndefinedObject, `role "%s" does not exist`, v.Text())
	}

	return oid, nil
}

// function returns the implementation of one form of the family, such as name_id.
func (k *privilegeKind) function(form string) Func {
	kind := *k
	return func(s Session, _ *Call, args []Value) (Value, error) {
		user := CurrentRole(s)
		rest := form
		if first, second, two := strings.Cut(form, "_"); two {
			var err error
			if user, err = userArgument(s, first == "name", args[0]); err != nil {
				return Value{}, err
			}
			rest = second
			args = args[1:]
		}

		oid := engine.OID(args[0].OID())
		if rest == "name" {
			var err error
			if oid, err = kind.byName(s, args[0].Text()); err != nil {
				return Value{}, err
			}
		}

		want, err := parsePrivileges(args[1].Text(), kind.all)
		if err != nil {
			return Value{}, err
		}

		o := kind.of(s, oid)
		if !o.ok {
			return Value{}, nil
		}

		if kind.kind == acl.Sequence {
			if _, ok := s.Database().SequenceByOID(oid); !ok {
				return Value{}, notSequence(s, oid)
			}
		}

		if kind.name == anyColumnKind {
			return pgtypes.NewBool(anyColumn(s, user, oid, o, want)), nil
		}

		return pgtypes.NewBool(hasOne(s, user, kind.kind, o, want)), nil
	}
}

// wanted is one of the privileges that a has_…_privilege function was asked about.
type wanted struct {
	privilege acl.Privileges
	option    bool
}

// parsePrivileges parses a list of privileges (convert_any_priv_string). A check succeeds if the role has any of them.
func parsePrivileges(text string, all acl.Privileges) ([]wanted, error) {
	var out []wanted
	for part := range strings.SplitSeq(text, ",") {
		part = strings.TrimSpace(part)
		name, option := strings.CutSuffix(strings.ToUpper(part), " WITH GRANT OPTION")
		p, ok := acl.ParsePrivilege(name)
		if name == "RULE" && all == acl.Valid(acl.Relation) {
			p, ok = acl.None, true // RULE is an obsolete privilege that no role has.
		}
		if !ok || p&^all != 0 {
			return nil, sqlstate.Errorf(sqlstate.InvalidParameterValue, `unrecognized privilege type: "%s"`, part)
		}

		out = append(out, wanted{p, option})
	}

	return out, nil
}

// hasOne reports whether a role has one of the privileges.
func hasOne(s Session, user engine.OID, kind acl.Kind, o object, want []wanted) bool {
	access := engine.Access{Catalog: s.Catalog(), Database: s.Database()}
	for _, w := range want {
		if !w.option {
			if access.Has(user, kind, o.owner, o.list, w.privilege) != 0 {
				return true
			}
			continue
		}

		if (access.Superuser(user) && w.privilege != 0) ||
			o.list.Or(kind, o.owner).Options(access, o.owner, user, w.privilege) != 0 {
			return true
		}
	}

	return false
}

// HasPrivilege reports whether the current role has a privilege on a relation, a function, or another kind of
// object listed in privilegeKinds.
func HasPrivilege(s Session, kind acl.Kind, oid engine.OID, p acl.Privileges) bool {
	for i := range privilegeKinds {
		if k := &privilegeKinds[i]; k.kind == kind {
			return hasOne(s, CurrentRole(s), kind, k.of(s, oid), []wanted{{privilege: p}})
		}
	}
	return false
}

// AllowRelation returns a permission error unless role has the privilege p on relation, which can be of any kind.
func AllowRelation(s Session, role, relation engine.OID, p acl.Privileges) error {
	if hasOne(s, role, acl.Relation, relationObject(s, relation), []wanted{{privilege: p}}) {
		return nil
	}
	_, name, _ := namespace.RelationByOID(s, relation)
	return sqlstate.Errorf(sqlstate.InsufficientPrivilege, "permission denied for %s %s",
		relationKind(s, relation), name)
}

// relationObject returns a relation's owner and ACL. For a system catalog, it returns those recorded from PostgreSQL.
func relationObject(s Session, oid engine.OID) object {
	if r, ok := s.Database().RelationByOID(oid); ok {
		switch r := r.(type) {
		case *engine.Sequence:
			return object{r.Owner, r.ACL.Or(acl.Sequence, r.Owner), true} // for has_table_privilege, too
		case *engine.Table:
			return object{r.Owner, r.ACL, true}
		case *engine.Index:
			if t, ok := s.Database().TableByOID(r.Table); ok {
				return object{t.Owner, nil, true}
			}
		}
	}

	return recordedObject("pg_class", "relacl")(s, oid)
}

func functionObject(s Session, oid engine.OID) object {
	if f, ok := s.Database().FunctionByOID(oid); ok {
		return object{f.Owner, f.ACL, true}
	}
	return recordedObject("pg_proc", "proacl")(s, oid)
}

// typeObject returns the privileges on a type. An array type has those of its elements.
func typeObject(s Session, oid engine.OID) object {
	if elem := pgtypes.ElemOf(pgtypes.OID(oid)); elem != 0 {
		oid = engine.OID(elem)
	}
	if t, ok := s.Database().TypeByOID(oid); ok {
		return object{t.Owner, t.ACL, true}
	}

	table, _ := engine.TypedTable(oid)
	if t, ok := s.Database().TableByOID(table); ok {
		return object{owner: t.Owner, ok: true}
	}

	return recordedObject("pg_type", "typacl")(s, oid)
}

func sequenceByName(s Session, name string) (engine.OID, error) {
	oid, err := namespace.Relation(s, name)
	if err != nil {
		return 0, err
	}
	if _, ok := s.Database().SequenceByOID(oid); !ok {
		return 0, notSequence(s, oid)
	}

	return oid, nil
}

func notSequence(s Session, oid engine.OID) error {
	_, bare, _ := namespace.RelationByOID(s, oid)
	return sqlstate.Errorf(sqlstate.WrongObjectType, `"%s" is not a sequence`, bare)
}

// namedIn returns a function that finds a built-in object by name in the given catalog.
func namedIn(catalog, what string) func(Session, string) (engine.OID, error) {
	return func(_ Session, name string) (engine.OID, error) {
		oid, ok := builtin.ObjectByName(catalog, name)
		if !ok {
			return 0, sqlstate.Errorf(sqlstate.UndefinedObject, `%s "%s" does not exist`, what, name)
		}
		return engine.OID(oid), nil
	}
}

// recordedObject returns a function that finds a built-in object by OID. The bootstrap superuser owns such objects.
func recordedObject(catalog, column string) func(Session, engine.OID) object {
	return func(s Session, oid engine.OID) object {
		r, row := builtin.Row(catalog, "oid", uint32(oid))
		if row == nil {
			fn, ok := namespace.FunctionByOID(s, uint32(oid))
			return object{owner: engine.BootstrapSuperuser, ok: ok && catalog == "pg_proc" && fn.Extension != ""}
		}

		o := object{owner: engine.BootstrapSuperuser, ok: true}
		if v := row[r.ColumnAt(column)]; !v.IsNull() {
			o.list = acl.ACL{}
			for _, e := range v.Array().Elems {
				if item, err := namespace.ParseACLItem(s, e.Text()); err == nil {
					o.list = append(o.list, item)
				}
			}
		}

		return o
	}
}

// hasRole implements pg_has_role. The privilege is MEMBER, USAGE or SET, optionally WITH ADMIN OPTION.
func hasRole(form string) Func {
	return func(s Session, _ *Call, args []Value) (Value, error) {
		member := CurrentRole(s)
		rest := form
		var err error
		if first, second, two := strings.Cut(form, "_"); two {
			if member, err = userArgument(s, first == "name", args[0]); err != nil {
				return Value{}, err
			}
			rest = second
			args = args[1:]
		}

		role, err := userArgument(s, rest == "name", args[0])
		if err != nil {
			return Value{}, err
		}

		access := engine.Access{Catalog: s.Catalog(), Database: s.Database()}
		for part := range strings.SplitSeq(args[1].Text(), ",") {
			part = strings.TrimSpace(part)
			switch strings.ToUpper(part) {
			case "USAGE":
				if access.Inherits(member, role) {
					return pgtypes.NewBool(true), nil
				}
			case "MEMBER":
				if access.IsMember(member, role) {
					return pgtypes.NewBool(true), nil
				}
			case "SET":
				if access.CanSetRole(member, role) {
					return pgtypes.NewBool(true), nil
				}
			case "SET WITH GRANT OPTION", "SET WITH ADMIN OPTION",
				"USAGE WITH GRANT OPTION", "USAGE WITH ADMIN OPTION", "MEMBER WITH GRANT OPTION",
				"MEMBER WITH ADMIN OPTION":
				if access.IsAdmin(member, role) {
					return pgtypes.NewBool(true), nil
				}
			default:
				return Value{}, sqlstate.Errorf(sqlstate.InvalidParameterValue,
					`unrecognized privilege type: "%s"`, part)
			}
		}

		return pgtypes.NewBool(false), nil
	}
}

// columnPrivilege implements has_column_privilege. The privilege can be held on the column or on its table.
func columnPrivilege(form string) Func {
	parts := strings.Split(form, "_")
	return func(s Session, _ *Call, args []Value) (Value, error) {
		user := CurrentRole(s)
		parts := parts
		var err error
		if len(parts) == 3 {
			if user, err = userArgument(s, parts[0] == "name", args[0]); err != nil {
				return Value{}, err
			}
			parts = parts[1:]
			args = args[1:]
		}

		oid := engine.OID(args[0].OID())
		if parts[0] == "name" {
			if oid, err = namespace.Relation(s, args[0].Text()); err != nil {
				return Value{}, err
			}
		}

		o := relationObject(s, oid)
		if !o.ok {
			return Value{}, nil
		}

		column, known := columnObject(s, oid, o.owner, args[1], parts[1] == "name")
		if !known {
			if parts[1] != "name" || droppedColumn(s, oid, args[1].Text()) {
				return Value{}, nil
			}
			_, name, _ := namespace.RelationByOID(s, oid)
			return Value{}, sqlstate.Errorf(sqlstate.UndefinedColumn, `column "%s" of relation "%s" does not exist`,
				args[1].Text(), name)
		}

		want, err := parsePrivileges(args[2].Text(), acl.All(acl.Column))
		if err != nil {
			return Value{}, err
		}

		ok := hasOne(s, user, acl.Relation, o, want) ||
			(column.list != nil && hasOne(s, user, acl.Column, column, want))
		return pgtypes.NewBool(ok), nil
	}
}

// droppedColumn reports whether a name belongs to a dropped column.
func droppedColumn(s Session, relation engine.OID, name string) bool {
	t, ok := s.Database().TableByOID(relation)
	return ok && slices.ContainsFunc(t.Columns, func(c engine.Column) bool { return c.Dropped && c.Name == name })
}

// columnObject finds a column by name or number.
func columnObject(s Session, relation, owner engine.OID, v Value, byName bool) (object, bool) {
	if slices.ContainsFunc(syscat.SystemColumns, func(c syscat.SystemColumn) bool {
		return (byName && c.Name == v.Text()) || (!byName && int64(c.Number) == v.Int())
	}) {
		return object{owner: owner, ok: true}, true
	}

	t, ok := s.Database().TableByOID(relation)
	if !ok {
		names := columnNames(s, relation)
		if byName {
			return object{owner: owner, ok: true}, slices.Contains(names, v.Text())
		}
		return object{owner: owner, ok: true}, v.Int() >= 1 && v.Int() <= int64(len(names))
	}

	c := t.ColumnAt(int16(v.Int()))
	if byName {
		c, _ = t.Column(v.Text())
	}
	if c == nil || c.Dropped {
		return object{}, false
	}

	return object{owner, c.ACL, true}, true
}

// columnNames returns the columns of a sequence or of a system catalog.
func columnNames(s Session, relation engine.OID) []string {
	var out []string
	if _, ok := s.Database().SequenceByOID(relation); ok {
		return []string{"last_value", "log_cnt", "is_called"}
	}

	if r, ok := builtin.RelationByOID(uint32(relation)); ok {
		for _, c := range r.Columns {
			out = append(out, c.Name)
		}
	}

	return out
}

// parameterPrivilege implements has_parameter_privilege. seqd has no grants on settings, so only superusers have
// privileges on them.
func parameterPrivilege(s Session, c *Call, args []Value) (Value, error) {
	user := CurrentRole(s)
	if len(args) == 3 {
		var err error
		if user, err = userArgument(s, c.Fn.Args[0] == pgtypes.Name, args[0]); err != nil {
			return Value{}, err
		}
		args = args[1:]
	}

	if _, err := parsePrivileges(args[1].Text(), acl.All(acl.Param)); err != nil {
		return Value{}, err
	}

	return pgtypes.NewBool(engine.Access{Catalog: s.Catalog()}.Superuser(user)), nil
}

// anyColumn implements has_any_column_privilege. The privilege can be held on the table or on any of its columns.
func anyColumn(s Session, user engine.OID, oid engine.OID, o object, want []wanted) bool {
	if hasOne(s, user, acl.Relation, o, want) {
		return true
	}

	t, ok := s.Database().TableByOID(oid)
	return ok && slices.ContainsFunc(t.Columns, func(c engine.Column) bool {
		return c.ACL != nil && !c.Dropped && hasOne(s, user, acl.Column, object{o.owner, c.ACL, true}, want)
	})
}

package ddl

import (
	"cmp"
	"slices"
	"strings"

	"seqd/engine"
	"seqd/engine/acl"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

// newType returns a new type that has no labels or domain definition yet. kind is engine.EnumTypes or DomainTypes.
func (s *executor) newType(name parser.RangeVar, kind engine.OID) (*engine.Type, error) {
	schema, persistence, err := s.CreationSchema(name, parser.Permanent)
	if err != nil {
		return nil, err
	}
	if persistence == engine.Temporary {
		return nil, sqlstate.New(sqlstate.FeatureNotSupported, "seqd does not support temporary types")
	}
	if schema == engine.PgCatalogNamespace {
		return nil, namespace.Denied("permission denied for schema pg_catalog")
	}
	if err := s.freeTypeName(schema, name.Name); err != nil {
		return nil, err
	}

	oid, err := s.NewOID(engine.Permanent)
	if err != nil {
		return nil, err
	}
	if oid > engine.MaxTypeOID {
		return nil, sqlstate.New(sqlstate.ProgramLimitExceeded, "cannot create type: type OIDs are exhausted")
	}

	t := &engine.Type{OID: kind + oid, Schema: schema, Name: name.Name, Owner: s.CurrentRole().OID}
	t.ACL, err = s.newACL(t.Owner, schema, acl.Type)
	return t, err
}

// freeTypeName rejects a name that another type or a table already has. Every table has a row type with the same name.
func (s *executor) freeTypeName(schema engine.OID, name string) error {
	_, taken := s.Database().Type(schema, name)
	r, ok := s.Database().Relation(schema, name)
	if ok && (r.Kind() == engine.KindTable || r.Kind() == engine.KindView) {
		taken = true
	}
	if taken || namespace.ExtensionTypeIn(s.Database(), schema, name) != engine.InvalidOID {
		return engine.ErrExists(engine.ClassType, name)
	}

	return nil
}

// createEnum executes CREATE TYPE … AS ENUM.
func (s *executor) createEnum(c *parser.CreateEnumStmt) (string, error) {
	const tag = "CREATE TYPE"
	if err := s.CheckWritable(tag); err != nil {
		return "", err
	}

	t, err := s.newType(c.Name, engine.EnumTypes)
	if err != nil {
		return "", err
	}

	for i, name := range c.Labels {
		if err := checkLabel(name); err != nil {
			return "", err
		}

		if labelAt(t, name) >= 0 {
			err := sqlstate.New(sqlstate.UniqueViolation,
				"duplicate key value violates unique constraint \"pg_enum_typid_label_index\"").
				WithDetail("Key (enumtypid, enumlabel)=(%d, %s) already exists.", t.OID, name).
				WithRoutine(sqlstate.CheckUnique)
			err.Schema = "pg_catalog"
			err.Table = "pg_enum"
			err.Constraint = "pg_enum_typid_label_index"
			return "", err
		}

		oid, err := s.NewOID(engine.Permanent)
		if err != nil {
			return "", err
		}

		t.Labels = append(t.Labels, engine.Label{OID: oid, Sort: float32(i + 1), Name: name})
	}

	s.EnumCreated(t.OID)
	return tag, s.Changes().Put(t)
}

func checkLabel(name string) error {
	if len(name) <= maxName {
		return nil
	}
	return sqlstate.Errorf(sqlstate.InvalidName, "invalid enum label \"%s\"", name).
		WithDetail("Labels must be %d bytes or less.", maxName)
}

func labelAt(t *engine.Type, name string) int {
	return slices.IndexFunc(t.Labels, func(l engine.Label) bool { return l.Name == name })
}

// typeNamed finds an enum or a domain. object is the kind of object that the statement names.
func (s *executor) typeNamed(name parser.RangeVar, object parser.ObjectType) (*engine.Type, error) {
	return namespace.WithRetry(s, func() (*engine.Type, error) {
		t := parser.TypeName{}
		for _, part := range []string{name.Catalog, name.Schema, name.Name} {
			if part != "" {
				t.Names = append(t.Names, part)
			}
		}

		d, err := namespace.Resolve(s.Evaluator(), &t)
		if err != nil {
			return nil, sqlstate.CopyAt(err, 0)
		}

		found, ok := s.Database().TypeByOID(engine.OID(cmp.Or(d.Domain, d.Type)))
		switch {
		case object == parser.ObjectDomain && (!ok || found.Domain == nil):
			return nil, sqlstate.Errorf(sqlstate.WrongObjectType, "%s is not a domain", pgtypes.Format(d.Type))
		case !ok:
			return nil, namespace.Denied("permission denied: \"%s\" is a built-in type", name.Name)
		}

		return found, nil
	})
}

// typeToChange finds and locks a type that the session's role may change.
func (s *executor) typeToChange(
	name parser.RangeVar, object parser.ObjectType, mode engine.LockModes,
) (tag string, t *engine.Type, err error) {
	tag = "ALTER " + strings.ToUpper(string(object))
	if err := s.CheckWritable(tag); err != nil {
		return "", nil, err
	}
	if t, err = s.typeNamed(name, object); err != nil {
		return "", nil, err
	}
	if err := s.mustOwn(t.Owner, "type", pgtypes.Mark(pgtypes.OID(t.OID))); err != nil {
		return "", nil, err
	}

	again, err := s.lockFoundType(t, mode)
	if again {
		return s.typeToChange(name, object, mode)
	}

	return tag, t, err
}

// alterEnum executes ALTER TYPE … ADD VALUE and RENAME VALUE.
func (s *executor) alterEnum(a *parser.AlterEnumStmt) (string, error) {
	mode := extendType
	if a.Rename {
		mode = redefineType
	}

	tag, t, err := s.typeToChange(a.Name, parser.ObjectOfType, mode)
	if err != nil {
		return "", err
	}
	if t.Domain != nil {
		return "", sqlstate.Errorf(sqlstate.WrongObjectType, "%s is not an enum", pgtypes.Format(pgtypes.OID(t.OID)))
	}
	if err := checkLabel(a.Label); err != nil {
		return "", err
	}

	next := t.Clone()
	at := labelAt(t, a.Label)
	if a.Rename {
		old := labelAt(t, a.OldLabel)
		switch {
		case old < 0:
			return "", noLabel(a.OldLabel)
		case at >= 0:
			return "", sqlstate.Errorf(sqlstate.DuplicateObject, "enum label \"%s\" already exists", a.Label)
		}

		next.Labels[old].Name = a.Label
		return tag, s.renameLabel(next, a.OldLabel, a.Label)
	}

	if at >= 0 && a.IfNotExists {
		s.Notice(sqlstate.Noticef(sqlstate.DuplicateObject, "enum label \"%s\" already exists, skipping", a.Label))
		return tag, nil
	}
	if at >= 0 {
		return "", sqlstate.Errorf(sqlstate.DuplicateObject, "enum label \"%s\" already exists", a.Label)
	}

	place := len(t.Labels)
	if a.Neighbor != "" {
		place = labelAt(t, a.Neighbor)
		if place < 0 {
			return "", noLabel(a.Neighbor)
		}
		if !a.Before {
			place++
		}
	}

	oid, err := s.NewOID(engine.Permanent)
	if err != nil {
		return "", err
	}

	next.Labels = slices.Insert(next.Labels, place, engine.Label{OID: oid, Name: a.Label})
	sortLabel(next.Labels, place)
	s.LabelAdded(t.OID, oid)
	return tag, s.Changes().Put(next)
}

func noLabel(name string) error {
	return sqlstate.Errorf(sqlstate.InvalidParameterValue, "\"%s\" is not an existing enum label", name)
}

// sortLabel gives the enum label at index at a sort order between those of its neighbors. If no such number exists, it
// renumbers all labels (AddEnumLabel).
func sortLabel(list []engine.Label, at int) {
	l := &list[at]
	switch {
	case len(list) == 1:
		l.Sort = 1
	case at == 0:
		l.Sort = list[1].Sort - 1
	case at == len(list)-1:
		l.Sort = list[at-1].Sort + 1
	default:
		l.Sort = (list[at-1].Sort + list[at+1].Sort) / 2
	}

	if (at == 0 || l.Sort > list[at-1].Sort) && (at == len(list)-1 || l.Sort < list[at+1].Sort) {
		return
	}

	for i := range list {
		list[i].Sort = float32(i + 1)
	}
}

func (s *executor) renameType(r *parser.RenameStmt) (string, error) {
	tag, t, err := s.typeToChange(r.Name, r.Object, extendType)
	if err == nil {
		err = s.freeTypeName(t.Schema, r.NewName)
	}
	if err != nil {
		return "", err
	}

	next := *t
	next.Name = r.NewName
	return tag, s.Changes().Put(&next)
}

func (s *executor) setTypeOwner(a *parser.AlterOwnerStmt) (string, error) {
	tag, t, err := s.typeToChange(a.Name, a.Object, extendType)
	if err != nil {
		return "", err
	}

	owner, err := s.role(a.Owner)
	if err != nil || t.Owner == owner.OID {
		return tag, err
	}
	if err := s.mustBeMember(owner); err != nil {
		return "", err
	}

	if !s.CurrentRole().Superuser {
		if err := s.CheckCreateInSchema(t.Schema); err != nil {
			return "", err
		}
	}

	return tag, s.Changes().Put(ownedType(t, owner.OID))
}

// ownedType returns a copy of a type with a different owner.
func ownedType(t *engine.Type, owner engine.OID) *engine.Type {
	next := *t
	next.Owner, next.ACL = owner, t.ACL.NewOwner(t.Owner, owner)
	return &next
}

func (s *executor) setTypeSchema(a *parser.AlterObjectSchemaStmt) (string, error) {
	tag, t, err := s.typeToChange(a.Name, a.Object, extendType)
	if err != nil {
		return "", err
	}

	schema, ok := s.FindSchema(a.NewSchema)
	if !ok {
		return "", namespace.NoSchema(a.NewSchema)
	}
	if err := s.CheckCreateInSchema(schema.OID); err != nil {
		return "", err
	}
	if err := s.CheckSetSchema(t.Schema, schema); err != nil || t.Schema == schema.OID {
		return tag, err
	}
	if s.freeTypeName(schema.OID, t.Name) != nil {
		return "", sqlstate.Errorf(sqlstate.DuplicateObject, "type \"%s\" already exists in schema \"%s\"",
			t.Name, schema.Name)
	}

	next := *t
	next.Schema = schema.OID
	return tag, s.Changes().Put(&next)
}

// dropTypes executes DROP TYPE and DROP DOMAIN.
func (s *executor) dropTypes(d *parser.DropOtherStmt, tag string) (string, error) {
	var roots []engine.Ref
	for i := range d.Targets {
		target := &d.Targets[i]
		declared, err := namespace.WithRetry(s, func() (namespace.Declared, error) {
			return namespace.Resolve(s.Evaluator(), &target.Types[0])
		})

		t, ok := s.Database().TypeByOID(engine.OID(cmp.Or(declared.Domain, declared.Type)))
		known, _ := pgtypes.TypeByOID(declared.Type)
		if err == nil && !ok && known != nil && known.Extension != "" && d.Kind == "type" {
			return "", errRequired("type "+known.Format, "extension "+known.Extension)
		}

		if err != nil || !ok {
			missing, err := s.missingObject(d, target)
			switch {
			case err != nil:
				return "", err
			case !d.IfExists:
				return "", missing
			}

			s.Notice(sqlstate.Noticef(sqlstate.SuccessfulCompletion, "%s, skipping", s.skipping(d, target, missing)))
			continue
		}

		if d.Kind == "domain" && t.Domain == nil {
			return "", sqlstate.Errorf(sqlstate.WrongObjectType, "\"%s\" is not a domain", &target.Types[0])
		}

		if !s.ownsSchema(t.Schema) {
			if err := s.mustOwn(t.Owner, "type", pgtypes.Mark(pgtypes.OID(t.OID))); err != nil {
				return "", err
			}
		}

		if again, err := s.lockFoundType(t, redefineType); err != nil {
			return "", err
		} else if again {
			return s.dropTypes(d, tag)
		}

		if r := (engine.Ref{Class: engine.ClassType, OID: t.OID}); !slices.Contains(roots, r) {
			roots = append(roots, r)
		}
	}

	return tag, s.dropAll(roots, d.Behavior)
}

// mayUseType returns an error unless the current role has the USAGE privilege on a type.
func (s *executor) mayUseType(oid engine.OID) error {
	t, ok := s.Database().TypeByOID(oid)
	if !ok || t.ACL == nil || s.Authority().Has(s.CurrentRole().OID, acl.Type, t.Owner, t.ACL, acl.Usage) != 0 {
		return nil
	}
	return namespace.Denied("permission denied for type %s", pgtypes.Mark(pgtypes.OID(t.OID)))
}

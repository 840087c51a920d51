package ddl

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"seqd/engine"
	"seqd/engine/acl"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/builtin"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/query"
)

// createExtension executes CREATE EXTENSION. The members of every extension are built into seqd (see
// builtin.Extension).
func (s *executor) createExtension(c *parser.CreateExtensionStmt) (string, error) {
	const tag = "CREATE EXTENSION"
	if err := s.CheckWritable(tag); err != nil {
		return "", err
	}
	if err := checkExtensionName(c.Name); err != nil {
		return "", err
	}
	if done, err := s.extensionThere(c); done || err != nil {
		return tag, err
	}

	options, err := extensionOptions(c.Options)
	if err != nil {
		return "", err
	}

	x, ok := builtin.FindExtension(c.Name)
	if !ok {
		return "", sqlstate.Errorf(sqlstate.FeatureNotSupported, "extension \"%s\" is not available", c.Name).
			WithDetail("Could not open extension control file \"/usr/share/postgresql/15/extension/%s.control\": No such file or directory.", c.Name).
			WithHint("The extension must first be installed on the system where PostgreSQL is running.")
	}

	version := x.Version
	if o := options["new_version"]; o != nil {
		version = o.Value
		if !slices.Contains(x.Versions, version) {
			return "", sqlstate.Errorf(sqlstate.InvalidParameterValue,
				"extension \"%s\" has no installation script nor update path for version \"%s\"", x.Name, version)
		}
	}

	schema, err := s.extensionSchema(x, options["schema"])
	if err != nil {
		return "", err
	}
	if !x.Supported() {
		return "", sqlstate.Errorf(sqlstate.FeatureNotSupported, "seqd does not support extension \"%s\"", x.Name).
			WithHint("pg_available_extensions lists the supported extensions.")
	}
	if err := s.mayCreateExtension(x); err != nil {
		return "", err
	}

	// A concurrent transaction that creates the same extension waits for this lock, and then finds that it exists.
	if err := s.LockName(engine.InvalidOID, x.Name); err != nil {
		return "", err
	}
	if done, err := s.extensionThere(c); done || err != nil {
		return tag, err
	}
	if err := s.freeExtensionTypeName(schema, x.Name); err != nil {
		return "", err
	}
	if f := s.duplicateOfExtension(schema, x.Name); f != nil && !s.RestoringDump() {
		return "", engine.ErrFunctionExists(f.Name)
	}

	if x.Name == engine.KeysExtension {
		if err := s.createKeyTables(schema); err != nil {
			return "", err
		}
	}

	made := &engine.Extension{
		OID:     engine.ExtensionOID(x.Name),
		Name:    x.Name,
		Version: version,
		Schema:  schema,
		Owner:   s.CurrentRole().OID,
	}
	if err := s.Changes().Put(made.Object()); err != nil {
		return "", err
	}

	if x.Name == engine.KeysExtension {
		if err := s.restoreKeptKeys(); err != nil {
			return "", err
		}
	}

	return tag, s.Changes().SetComment(&engine.Comment{Class: engine.ClassExtension, OID: made.OID, Text: x.Comment})
}

// freeExtensionTypeName fails if an extension provides a type whose name is already taken in the schema.
func (s *executor) freeExtensionTypeName(schema engine.OID, extension string) error {
	if s.Database().ExtensionType(extension) == engine.InvalidOID {
		return nil
	}
	return s.freeTypeName(schema, extension)
}

// checkExtensionName corresponds to PostgreSQL's check_valid_extension_name.
func checkExtensionName(name string) error {
	detail := ""
	switch {
	case name == "":
		detail = "Extension names must not be empty."
	case strings.Contains(name, "--"):
		detail = "Extension names must not contain \"--\"."
	case strings.HasPrefix(name, "-") || strings.HasSuffix(name, "-"):
		detail = "Extension names must not begin or end with \"-\"."
	case strings.Contains(name, "/"):
		detail = "Extension names must not contain directory separator characters."
	default:
		return nil
	}

	return sqlstate.Errorf(sqlstate.InvalidParameterValue, "invalid extension name: \"%s\"", name).
		WithDetail("%s", detail)
}

// extensionThere reports whether CREATE EXTENSION has nothing to do because the extension is already installed.
func (s *executor) extensionThere(c *parser.CreateExtensionStmt) (done bool, err error) {
	if _, ok := s.extension(c.Name); !ok {
		return false, nil
	}
	if !c.IfNotExists {
		return false, sqlstate.Errorf(sqlstate.DuplicateObject, "extension \"%s\" already exists", c.Name)
	}

	s.Notice(sqlstate.Noticef(sqlstate.DuplicateObject, "extension \"%s\" already exists, skipping", c.Name))
	return true, nil
}

func extensionOptions(list []parser.ExtensionOption) (map[string]*parser.ExtensionOption, error) {
	return optionsByName(list, func(o *parser.ExtensionOption) (string, parser.Pos) { return o.Name, o.Pos })
}

// extensionSchema finds the schema for a new extension. asked is the option SCHEMA, or nil.
func (s *executor) extensionSchema(x *builtin.Extension, asked *parser.ExtensionOption) (engine.OID, error) {
	name := x.Schema
	if asked != nil {
		schema, ok := s.FindSchema(asked.Value)
		switch {
		case !ok:
			return 0, namespace.NoSchema(asked.Value)
		case x.Schema == "":
			return schema.OID, nil
		case x.Schema != asked.Value:
			return 0, sqlstate.Errorf(sqlstate.FeatureNotSupported,
				"extension \"%s\" must be installed in schema \"%s\"", x.Name, x.Schema)
		}
	}

	if schema, ok := s.Database().Schema(name); ok {
		return schema.OID, nil
	}
	if schema := s.DefaultSchema(); schema != engine.InvalidOID {
		return schema, nil
	}

	return 0, sqlstate.New(sqlstate.InvalidSchemaName, "no schema has been selected to create in")
}

func (s *executor) mayCreateExtension(x *builtin.Extension) error {
	db := s.Database()
	switch {
	case s.CurrentRole().Superuser || !x.Superuser:
		return nil
	case x.Trusted && s.Authority().Has(s.CurrentRole().OID, acl.Database, db.Owner, db.ACL, acl.Create) != 0:
		return nil
	}

	hint := "Must be superuser to create this extension."
	if x.Trusted {
		hint = "Must have CREATE privilege on current database to create this extension."
	}

	return sqlstate.Errorf(sqlstate.InsufficientPrivilege, "permission denied to create extension \"%s\"", x.Name).
		WithHint("%s", hint)
}

// extension returns an installed extension. Every database has plpgsql, because initdb installs it.
func (s *executor) extension(name string) (*engine.Extension, bool) {
	if oid, ok := builtin.ObjectByName("pg_extension", name); ok {
		x, _ := builtin.FindExtension(name)
		return &engine.Extension{
			OID:     engine.OID(oid),
			Name:    name,
			Version: x.Version,
			Schema:  engine.PgCatalogNamespace,
			Owner:   engine.BootstrapSuperuser,
		}, true
	}
	return s.Database().Extension(name)
}

// extensionToChange finds an extension and checks that the current role has permission to change it.
func (s *executor) extensionToChange(name string) (*engine.Extension, error) {
	x, err := namespace.WithRetry(s, func() (*engine.Extension, error) {
		if x, ok := s.extension(name); ok {
			return x, nil
		}
		return nil, sqlstate.Errorf(sqlstate.UndefinedObject, "extension \"%s\" does not exist", name)
	})
	if err != nil {
		return nil, err
	}

	return x, s.mustOwn(x.Owner, "extension", name)
}

// alterExtension executes ALTER EXTENSION … UPDATE and SET SCHEMA.
func (s *executor) alterExtension(a *parser.AlterExtensionStmt) (string, error) {
	const tag = "ALTER EXTENSION"
	if err := s.CheckWritable(tag); err != nil {
		return "", err
	}

	x, err := s.extensionToChange(a.Name)
	if err != nil {
		return "", err
	}

	known, _ := builtin.FindExtension(a.Name)
	next := *x
	if a.NewSchema != "" {
		schema, err := s.schemaToChange(a.NewSchema)
		switch {
		case err != nil:
			return "", err
		case !s.HasSchemaPrivilege(schema, acl.Create):
			return "", namespace.DeniedSchema(schema.Name)
		case known != nil && !known.Relocatable:
			return "", sqlstate.Errorf(sqlstate.FeatureNotSupported,
				"extension \"%s\" does not support SET SCHEMA", a.Name)
		}

		if schema.OID != x.Schema {
			if f := s.duplicateOfExtension(schema.OID, x.Name); f != nil {
				return "", s.errFunctionInSchema(f)
			}
			if err := s.freeExtensionTypeName(schema.OID, x.Name); err != nil {
				return "", err
			}
		}

		next.Schema = schema.OID
		return tag, s.Changes().Put(next.Object())
	}

	options, err := extensionOptions(a.Options)
	if err != nil {
		return "", err
	}

	next.Version = known.Version
	if o := options["new_version"]; o != nil {
		next.Version = o.Value
	}

	switch {
	case next.Version == x.Version:
		s.Notice(sqlstate.Noticef(sqlstate.SuccessfulCompletion,
			"version \"%s\" of extension \"%s\" is already installed", x.Version, x.Name))
		return tag, nil
	case !slices.Contains(known.Versions, next.Version) || compareVersions(next.Version, x.Version) < 0:
		return "", sqlstate.Errorf(sqlstate.InvalidParameterValue,
			"extension \"%s\" has no update path from version \"%s\" to version \"%s\"",
			x.Name, x.Version, next.Version)
	}

	return tag, s.Changes().Put(next.Object())
}

// compareVersions compares two versions such as 1.9 and 1.10.
func compareVersions(a, b string) int {
	number := func(s string) int {
		n, _ := strconv.Atoi(s)
		return n
	}
	return slices.CompareFunc(strings.Split(a, "."), strings.Split(b, "."), func(x, y string) int {
		return cmp.Compare(number(x), number(y))
	})
}

// dropExtensions executes DROP EXTENSION.
func (s *executor) dropExtensions(d *parser.DropOtherStmt, tag string) (string, error) {
	var roots []engine.Ref
	for i := range d.Targets {
		name := d.Targets[i].Names[0]
		x, err := s.extensionToChange(name)
		switch {
		case d.IfExists && sqlstate.CodeOf(err) == sqlstate.UndefinedObject:
			s.Notice(sqlstate.Noticef(sqlstate.SuccessfulCompletion, "%s, skipping", sqlstate.From(err).Message))
			continue
		case err != nil:
			return "", err
		case x.OID < engine.FirstNormalObjectID:
			return "", sqlstate.Errorf(sqlstate.FeatureNotSupported, "seqd cannot drop extension \"%s\"", name).
				WithHint("This extension exists in every database and has no effect in seqd.")
		}

		if r := (engine.Ref{Class: engine.ClassExtension, OID: x.OID}); !slices.Contains(roots, r) {
			roots = append(roots, r)
		}
	}

	dependents := append(s.defaultsWith(roots), s.indexesWith(roots)...)
	if err := s.reportDependents(roots, dependents, d.Behavior); err != nil {
		return "", err
	}

	for _, x := range dependents {
		roots = append(roots, x.Ref)
	}

	return tag, s.dropAll(roots, d.Behavior)
}

// defaultsWith returns the defaults of columns that call functions of the extensions.
func (s *executor) defaultsWith(extensions []engine.Ref) (list []engine.Dropped) {
	for t := range s.Database().Tables {
		for i := range t.Columns {
			d := t.Columns[i].Default
			if d == nil {
				continue
			}

			used := engine.InvalidOID
			pgtypes.ReplaceMarks(strings.Join(d.Pieces, ""), func(oid pgtypes.OID) string {
				m, ok := builtin.ExtensionMemberByOID(oid)
				if ok && m.Args != "" && slices.Contains(extensions, engine.Ref{
					Class: engine.ClassExtension,
					OID:   engine.ExtensionOID(m.Extension),
				}) {
					used = engine.OID(oid)
				}
				return ""
			})

			if used != engine.InvalidOID {
				list = append(list, engine.Dropped{
					Ref:     engine.DefaultRef(t.OID, d.OID),
					Because: engine.FunctionRef(used),
				})
			}
		}
	}

	return list
}

// indexesWith returns the indexes that use operator classes of the extensions. It omits the classes for an extension's
// own type, because such an index is dropped with its column.
func (s *executor) indexesWith(extensions []engine.Ref) (list []engine.Dropped) {
	db := s.Database() // Each call can return a newer one.
	for ix := range db.Indexes {
		t, _ := db.TableByOID(ix.Table)
		for i := range ix.Columns {
			c := query.IndexOpClass(s.Evaluator(), t, ix, &ix.Columns[i])
			if c.Takes != 0 && slices.Contains(extensions, engine.Ref{
				Class: engine.ClassExtension,
				OID:   engine.ExtensionOID(c.Extension),
			}) {
				list = append(list, engine.Dropped{
					Ref:     engine.TableRef(ix.OID, 0),
					Because: engine.Ref{Class: opClassClass, OID: engine.OID(c.OID)},
				})
				break
			}
		}
	}

	return list
}

// opClassClass is the class of a reference to an operator class, which only messages use.
const opClassClass engine.Class = 2616

// commentedExtension finds the extension of COMMENT ON EXTENSION.
func (s *executor) commentedExtension(name string) (engine.Class, engine.OID, int32, error) {
	x, err := s.extensionToChange(name)
	if err != nil {
		return 0, 0, 0, err
	}
	return engine.ClassExtension, x.OID, 0, nil
}

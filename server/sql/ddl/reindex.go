package ddl

import (
	"slices"
	"strings"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/builtin"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/query"
)

// REINDEX and CLUSTER affect only the indexes that call user-defined functions. REFRESH MATERIALIZED VIEW and LOAD have
// no effect. All of them return the same command tags and errors as in PostgreSQL.

// reindex executes REINDEX. It checks in the order of PostgreSQL's ExecReindex.
func (s *executor) reindex(r *parser.ReindexStmt) (string, error) {
	const tag = "REINDEX"
	if err := s.reindexOptions(r); err != nil {
		return "", err
	}

	switch r.Kind {
	case "index", "table":
		return tag, s.reindexRelation(r)
	}

	if err := s.CheckNotInBlock(tag + " " + strings.ToUpper(r.Kind)); err != nil {
		return "", err
	}

	if r.Kind == "schema" {
		schema, err := s.schemaToChange(r.Name.Name)
		if err != nil {
			return "", err
		}
		if err := s.mustOwn(schema.Owner, "schema", schema.Name); err != nil {
			return "", err
		}
		return tag, s.rebuildTables(tag, func(t *engine.Table) bool { return t.Schema == schema.OID })
	}

	db := s.Database()
	switch {
	case r.Kind == "system" && r.Concurrently:
		return "", errReindexSystem()
	case r.Name.Name != "" && !namespace.NamesDatabase(r.Name.Name, db):
		return "", sqlstate.New(sqlstate.FeatureNotSupported, "can only reindex the currently open database")
	}

	if err := s.mustOwn(db.Owner, "database", db.Name); err != nil {
		return "", err
	}

	return tag, s.rebuildTables(tag, func(*engine.Table) bool { return r.Kind != "system" })
}

// functionIndexes returns the indexes of a table that call user-defined functions.
func (s *executor) functionIndexes(t *engine.Table) (list []*engine.Index) {
	s.Database().IndexesOf(t.OID, func(i *engine.Index) bool {
		if query.CallsFunction(i) {
			list = append(list, i)
		}
		return true
	})

	return list
}

// rebuildTables calls rebuild for the tables that match.
func (s *executor) rebuildTables(statement string, matches func(*engine.Table) bool) error {
	for _, t := range slices.Collect(s.Database().Tables) {
		if matches(t) {
			if err := s.rebuild(statement, t); err != nil {
				return err
			}
		}
	}

	return nil
}

// rebuild computes the keys of an index, or of a table's indexes, again. The functions run as the table's owner, but
// with this session's search path. rebuild therefore does nothing unless the current role has the owner's privileges.
func (s *executor) rebuild(statement string, r engine.Relation) error {
	oid := r.Key().OID
	only, isIndex := r.(*engine.Index)
	if isIndex {
		oid = only.Table
	}

	for {
		t, ok := s.Database().TableByOID(oid)
		if !ok || !s.Authority().Owns(s.CurrentRole().OID, t.Owner) {
			return nil
		}

		list := func() []*engine.Index {
			return slices.DeleteFunc(s.functionIndexes(t), func(i *engine.Index) bool {
				return isIndex && i.OID != only.OID
			})
		}
		if len(list()) == 0 {
			return nil
		}

		if again, err := s.lockFound(t, engine.ShareRowExclusive); err != nil {
			return err
		} else if again {
			continue
		}

		if err := s.CheckTableNotInUse(t, statement); err != nil {
			return err
		}

		return query.BuildIndexes(s.Evaluator(), t, list()...)
	}
}

func errReindexSystem() error {
	return sqlstate.New(sqlstate.FeatureNotSupported, "cannot reindex system catalogs concurrently")
}

func (s *executor) reindexOptions(r *parser.ReindexStmt) error {
	tablespace := ""
	for _, o := range r.Options {
		switch name := strings.ToLower(o.Name); name {
		case "verbose", "concurrently":
			on, ok := pgtypes.ParseBoolText(o.Value)
			if o.Value != "" && !ok {
				return sqlstate.Errorf(sqlstate.SyntaxError, "%s requires a Boolean value", name)
			}
			if name == "concurrently" {
				r.Concurrently = on || o.Value == ""
			}
		case "tablespace":
			tablespace = o.Value
			if tablespace == "" {
				return sqlstate.New(sqlstate.SyntaxError, "tablespace requires a parameter")
			}
		default:
			return sqlstate.Errorf(sqlstate.SyntaxError, "unrecognized REINDEX option \"%s\"", o.Name).At(int(o.Pos))
		}
	}

	if r.Concurrently {
		if err := s.CheckNotInBlock("REINDEX CONCURRENTLY"); err != nil {
			return err
		}
	}

	if tablespace != "" && !builtinHas("pg_tablespace", "spcname", tablespace) {
		return sqlstate.Errorf(sqlstate.UndefinedObject, "tablespace \"%s\" does not exist", tablespace)
	}

	return nil
}

// reindexRelation executes REINDEX INDEX and TABLE.
func (s *executor) reindexRelation(r *parser.ReindexStmt) error {
	found, err := s.maintained(r.Name)
	switch {
	case err != nil:
		return err
	case found == nil && r.Concurrently:
		return errReindexSystem()
	case found == nil:
		return nil
	case r.Kind == "index" && found.Kind() != engine.KindIndex:
		return notOf(found, parser.ObjectIndex)
	case r.Kind == "table" && found.Kind() != engine.KindTable:
		return errNoTable(found)
	}

	if err := s.mustMaintain(found); err != nil {
		return err
	}

	return s.rebuild("REINDEX INDEX", found)
}

// maintained finds a relation that REINDEX or CLUSTER names. It returns nil for a system catalog that the current role
// owns.
func (s *executor) maintained(name parser.RangeVar) (engine.Relation, error) {
	if r, ok := query.SystemRelation(name.Schema, name.Name); ok {
		return nil, s.mustOwn(engine.BootstrapSuperuser, "table", r.Name)
	}
	if _, ok := s.Database().Schema(name.Schema); name.Schema != "" && !ok {
		return nil, namespace.NoSchema(name.Schema)
	}

	return s.vacuumed(name)
}

func errNoTable(r engine.Relation) error {
	_, name := r.Where()
	return sqlstate.Errorf(sqlstate.WrongObjectType, "\"%s\" is not a table or materialized view", name)
}

// cluster executes CLUSTER. seqd does not record the index on which a table was clustered, so it never reports that
// there is no such index.
func (s *executor) cluster(c *parser.ClusterStmt) (string, error) {
	const tag = "CLUSTER"
	for _, o := range c.Options {
		if o.Name != "verbose" {
			return "", sqlstate.Errorf(sqlstate.SyntaxError, "unrecognized CLUSTER option \"%s\"", o.Name).
				At(int(o.Pos))
		}
	}

	if c.Relation == nil {
		return tag, s.CheckNotInBlock(tag)
	}

	found, err := s.maintained(*c.Relation)
	if err != nil || found == nil {
		return tag, err
	}

	t, ok := tableWithRows(found)
	if !ok {
		return "", errNoTable(found)
	}
	if err := s.mustMaintain(t); err != nil {
		return "", err
	}
	if c.Index == "" {
		return tag, s.rebuild(tag, t)
	}

	r, _ := s.Database().Relation(t.Schema, c.Index)
	switch i, ok := r.(*engine.Index); {
	case r == nil:
		return "", sqlstate.Errorf(sqlstate.UndefinedObject, "index \"%s\" for table \"%s\" does not exist",
			c.Index, t.Name)
	case !ok || i.Table != t.OID:
		return "", sqlstate.Errorf(sqlstate.WrongObjectType, "\"%s\" is not an index for table \"%s\"", c.Index, t.Name)
	case i.Method != "btree" && i.Method != "gist":
		return "", sqlstate.Errorf(sqlstate.FeatureNotSupported,
			"cannot cluster on index \"%s\" because access method does not support clustering", i.Name)
	case i.Predicate != "":
		return "", sqlstate.Errorf(sqlstate.FeatureNotSupported, "cannot cluster on partial index \"%s\"", i.Name)
	}

	return tag, s.rebuild(tag, t)
}

// refreshMatView executes REFRESH MATERIALIZED VIEW. seqd has no materialized views.
func (s *executor) refreshMatView(r *parser.RefreshMatViewStmt) (string, error) {
	if err := s.CheckWritable("REFRESH MATERIALIZED VIEW"); err != nil {
		return "", err
	}

	found, err := s.maintained(r.Name)
	if err != nil {
		return "", err
	}

	name := r.Name.Name
	if found != nil {
		if found.Kind() != engine.KindTable {
			return "", errNoTable(found)
		}
		if err := s.mustOwnRelation(found); err != nil {
			return "", err
		}
	}

	return "", sqlstate.Errorf(sqlstate.FeatureNotSupported, "\"%s\" is not a materialized view", name)
}

// load executes LOAD. It accepts the libraries of the known extensions and auto_explain, but loads nothing.
func (s *executor) load(l *parser.LoadStmt) (string, error) {
	const plugins = "$libdir/plugins/"
	rest, ok := strings.CutPrefix(l.File, plugins)
	if !s.CurrentRole().Superuser && (!ok || strings.Contains(rest, "/")) {
		return "", namespace.Denied("access to library \"%s\" is not allowed", l.File)
	}

	name := strings.TrimSuffix(strings.TrimPrefix(l.File, "$libdir/"), ".so")
	if _, ok := builtin.FindExtension(name); !ok && name != "auto_explain" {
		return "", sqlstate.Errorf(sqlstate.UndefinedFile,
			"could not access file \"%s\": No such file or directory", l.File)
	}

	return "LOAD", nil
}

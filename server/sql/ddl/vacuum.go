package ddl

import (
	"slices"
	"strconv"
	"strings"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/query"
)

// vacuum executes VACUUM and ANALYZE. seqd has nothing to clean up and gathers no statistics, so these statements only
// return the same command tags, warnings and errors as in PostgreSQL. VACUUM FULL also does the work of REINDEX.
func (s *executor) vacuum(stmt *parser.VacuumStmt) (string, error) {
	tag := "VACUUM"
	if stmt.Analyze {
		tag = "ANALYZE"
	}

	options, err := vacuumOptions(stmt, tag)
	if err != nil {
		return "", err
	}

	for _, r := range stmt.Relations {
		if r.Columns != nil && !stmt.Analyze && !options["analyze"] {
			return "", sqlstate.New(sqlstate.FeatureNotSupported,
				"ANALYZE option must be specified when a column list is provided")
		}
	}

	if !stmt.Analyze {
		if err := s.CheckNotInBlock(tag); err != nil {
			return "", err
		}
	}

	if options["full"] && options["disable_page_skipping"] {
		return "", sqlstate.New(sqlstate.FeatureNotSupported,
			"VACUUM option DISABLE_PAGE_SKIPPING cannot be used with FULL")
	}
	if process, given := options["process_toast"]; options["full"] && given && !process {
		return "", sqlstate.New(sqlstate.FeatureNotSupported, "PROCESS_TOAST required with VACUUM FULL")
	}
	if options["only_database_stats"] && len(stmt.Relations) > 0 {
		return "", sqlstate.New(sqlstate.FeatureNotSupported,
			"ONLY_DATABASE_STATS cannot be specified with a list of tables")
	}

	var found []engine.Relation
	for _, r := range stmt.Relations {
		relation, err := s.vacuumed(r.Name)
		if err != nil {
			return "", err
		}
		found = append(found, relation)
	}

	for i, relation := range found {
		if relation == nil {
			continue
		}
		if err := s.vacuumOne(relation, stmt.Relations[i].Columns, strings.ToLower(tag)); err != nil {
			return "", err
		}
	}

	if !options["full"] {
		return tag, nil
	}

	return tag, s.rebuildTables(tag, func(t *engine.Table) bool {
		return found == nil ||
			slices.ContainsFunc(found, func(r engine.Relation) bool { return r != nil && r.Key() == t.Key() })
	})
}

// vacuumed returns the relation that VACUUM or ANALYZE names, or nil for a system catalog.
func (s *executor) vacuumed(name parser.RangeVar) (engine.Relation, error) {
	if _, ok := query.SystemRelation(name.Schema, name.Name); ok {
		return nil, nil
	}

	found, err := s.FindRelation(name, false)
	if err == nil && found == nil {
		err = sqlstate.Errorf(sqlstate.UndefinedTable, "relation \"%s\" does not exist", name.Qualified())
	}

	return found, err
}

// vacuumOne warns of a relation that PostgreSQL would skip, and checks the names of columns. what is
// "vacuum" or "analyze".
func (s *executor) vacuumOne(r engine.Relation, columns []string, what string) error {
	_, name := r.Where()
	skip := func(format string) { s.Notice(sqlstate.Warningf(sqlstate.Warning, format, name, what)) }
	if !s.mayMaintain(r) {
		if db := s.Database(); !s.Authority().Owns(s.CurrentRole().OID, db.Owner) {
			skip("skipping \"%s\" --- only table or database owner can %s it")
			return nil
		}
	}

	t, ok := tableWithRows(r)
	if !ok {
		skip("skipping \"%s\" --- cannot %s non-tables or special system tables")
		return nil
	}

	seen := map[string]bool{}
	for _, column := range columns {
		if c, _ := t.Column(column); c == nil {
			return sqlstate.Errorf(sqlstate.UndefinedColumn,
				"column \"%s\" of relation \"%s\" does not exist", column, name)
		}
		if seen[column] {
			return sqlstate.Errorf(sqlstate.DuplicateColumn,
				"column \"%s\" of relation \"%s\" appears more than once", column, name)
		}
		seen[column] = true
	}

	return nil
}

// maxParallelWorkers is PostgreSQL's MAX_PARALLEL_WORKER_LIMIT.
const maxParallelWorkers = 1024

// vacuumOptions reads the options (PostgreSQL's ExecVacuum).
func vacuumOptions(stmt *parser.VacuumStmt, tag string) (map[string]bool, error) {
	options := map[string]bool{}
	parallel := 0
	for _, o := range stmt.Options {
		name := strings.ToLower(o.Name)
		switch name {
		case "verbose", "skip_locked":
		case "buffer_usage_limit":
			if o.Value == "" {
				return nil, sqlstate.New(sqlstate.SyntaxError, "buffer_usage_limit requires a parameter")
			}
			continue
		case "analyze", "freeze", "full", "disable_page_skipping", "index_cleanup",
			"process_toast", "truncate", "parallel",
			"process_main", "skip_database_stats", "only_database_stats":
			if !stmt.Analyze {
				break
			}
			fallthrough
		default:
			return nil, sqlstate.Errorf(sqlstate.SyntaxError, "unrecognized %s option \"%s\"", tag, name).At(int(o.Pos))
		}

		if name == "parallel" {
			if o.Value == "" {
				return nil, sqlstate.Errorf(sqlstate.SyntaxError, "parallel option requires a value between 0 and %d",
					maxParallelWorkers).At(int(o.Pos))
			}

			var err error
			if parallel, err = strconv.Atoi(o.Value); err != nil {
				return nil, sqlstate.New(sqlstate.SyntaxError, "parallel requires an integer value")
			}
			if parallel < 0 || parallel > maxParallelWorkers {
				return nil, sqlstate.Errorf(sqlstate.SyntaxError,
					"parallel workers for vacuum must be between 0 and %d", maxParallelWorkers).At(int(o.Pos))
			}

			continue
		}

		on := true
		ok := true
		if o.Value != "" && (name != "index_cleanup" || !strings.EqualFold(o.Value, "auto")) {
			on, ok = pgtypes.ParseBoolText(o.Value)
		}
		if !ok {
			return nil, sqlstate.Errorf(sqlstate.SyntaxError, "%s requires a Boolean value", name)
		}

		options[name] = on
	}

	if options["full"] && parallel > 0 {
		return nil, sqlstate.New(sqlstate.FeatureNotSupported, "VACUUM FULL cannot be performed in parallel")
	}

	return options, nil
}

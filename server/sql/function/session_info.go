package function

import (
	"slices"
	"strings"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/meter"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/syscat"
)

func init() {
	register(map[string]Func{
		"pgsql_version": func(s Session, _ *Call, _ []Value) (Value, error) {
			v, _ := s.Setting("server_version")
			return pgtypes.NewText("PostgreSQL " + v + " (seqd)"), nil
		},
		"current_schema":  func(s Session, _ *Call, _ []Value) (Value, error) { return currentSchema(s) },
		"current_schemas": currentSchemas,
		"current_database": func(s Session, _ *Call, _ []Value) (Value, error) {
			return pgtypes.NewText(syscat.CurrentDatabaseName(s)), nil
		},
		"current_user": func(s Session, _ *Call, _ []Value) (Value, error) {
			return pgtypes.NewText(s.CurrentUser()), nil
		},
		"session_user": func(s Session, _ *Call, _ []Value) (Value, error) {
			return pgtypes.NewText(s.SessionUser()), nil
		},
		"pg_backend_pid": func(s Session, _ *Call, _ []Value) (Value, error) {
			return pgtypes.NewInt(int64(s.BackendPID())), nil
		},
		"pg_reload_conf": func(s Session, _ *Call, _ []Value) (Value, error) {
			ok, err := s.ReloadConf()
			return pgtypes.NewBool(ok), err
		},
		"show_config_by_name": func(s Session, _ *Call, a []Value) (Value, error) {
			return setting(s, a[0].Text(), false)
		},
		"show_config_by_name_missing_ok": func(s Session, _ *Call, a []Value) (Value, error) {
			return setting(s, a[0].Text(), a[1].Bool())
		},
		"pg_sleep":          sleep,
		"pg_is_in_recovery": inRecovery,
		"now": func(s Session, _ *Call, _ []Value) (Value, error) {
			return pgtypes.FromUnixMicros(s.TransactionTime()), nil
		},
		"statement_timestamp": func(s Session, _ *Call, _ []Value) (Value, error) {
			return pgtypes.FromUnixMicros(s.StatementTime()), nil
		},
		"clock_timestamp": func(s Session, _ *Call, _ []Value) (Value, error) {
			return pgtypes.FromUnixMicros(s.ClockTime()), nil
		},
		"system_user": func(s Session, _ *Call, _ []Value) (Value, error) { return SQLValue(s, "system_user", -1) },
		"format_type": formatType,
		"to_regclass": func(s Session, _ *Call, a []Value) (Value, error) {
			return orNull(namespace.InputReg(s, pgtypes.Regclass, a[0].Text()))
		},
		"to_regtype": func(s Session, _ *Call, a []Value) (Value, error) {
			return orNull(namespace.InputReg(s, pgtypes.Regtype, a[0].Text()))
		},
		"to_regproc":      toReg(pgtypes.Regproc),
		"to_regprocedure": toReg(pgtypes.Regprocedure),
		"to_regoper":      toReg(pgtypes.Regoper),
		"to_regoperator":  toReg(pgtypes.Regoperator),
		"to_regcollation": toReg(pgtypes.Regcollation),
		"to_regnamespace": func(s Session, _ *Call, a []Value) (Value, error) {
			return orNull(namespace.InputReg(s, pgtypes.Regnamespace, a[0].Text()))
		},
		"to_regrole": func(s Session, _ *Call, a []Value) (Value, error) {
			return orNull(namespace.InputReg(s, pgtypes.Regrole, a[0].Text()))
		},
		"text_regclass": func(s Session, _ *Call, a []Value) (Value, error) {
			oid, err := namespace.Relation(s, a[0].Text())
			if err != nil {
				return Value{}, err
			}
			return namespace.RegValue(s, pgtypes.Regclass, uint32(oid)), nil
		},
	})

	registerAnySize(map[string]Func{
		"pg_typeof": func(s Session, c *Call, _ []Value) (Value, error) {
			return namespace.RegValue(s, pgtypes.Regtype, c.Args[0]), nil
		},
		"set_config_by_name": setConfig,
	})
}

// inRecovery reports whether another node is the leader, so that a follower looks like a PostgreSQL standby. Every node
// accepts changes, but clients that search for the primary should find just one.
//
// pg_dump omits the data of a standby's unlogged sequences and tables, which a follower has. It therefore
// receives false.
func inRecovery(s Session, _ *Call, _ []Value) (Value, error) {
	standby, _ := s.Setting("in_hot_standby")
	return pgtypes.NewBool(standby == "on" && !s.IsPgDump()), nil
}

// toReg implements to_regclass and the other to_reg… functions. They return NULL for an unknown name.
func toReg(typ pgtypes.OID) Func {
	return func(s Session, _ *Call, a []Value) (Value, error) {
		return orNull(namespace.InputReg(s, typ, a[0].Text()))
	}
}

// orNull converts the error for an unknown or ambiguous name to NULL.
func orNull(v Value, err error) (Value, error) {
	switch sqlstate.CodeOf(err) {
	case sqlstate.AmbiguousFunction, sqlstate.UndefinedTable, sqlstate.UndefinedObject,
		sqlstate.InvalidSchemaName, sqlstate.UndefinedFunction:
		return Value{}, nil
	}
	return v, err
}

// currentSchema returns the first schema of the search path. It skips pg_catalog unless search_path names it.
func currentSchema(s Session) (Value, error) {
	path, err := namedPath(s)
	if err != nil {
		return Value{}, err
	}

	for _, oid := range path {
		if sch, ok := s.Database().SchemaByOID(oid); ok {
			return pgtypes.NewText(sch.Name), nil
		}
	}

	return Value{}, nil
}

// namedPath returns the search path without its implicit schemas. These are pg_catalog and the temporary schema, unless
// search_path names them.
func namedPath(s Session) (path []engine.OID, err error) {
	setting, _ := s.Setting("search_path")
	named, _ := parser.SplitIdentifierList(setting) // checked when it was set
	all, err := s.FetchSearchPath()
	for _, oid := range all {
		switch {
		case oid == engine.PgCatalogNamespace && !slices.Contains(named, "pg_catalog"):
		case engine.IsTemporary(oid) &&
			!slices.ContainsFunc(named, func(n string) bool { return strings.HasPrefix(n, "pg_temp") }):
		default:
			path = append(path, oid)
		}
	}

	return path, err
}

// currentSchemas implements current_schemas. It includes the implicit schemas only if its argument is true.
func currentSchemas(s Session, _ *Call, a []Value) (Value, error) {
	find := namedPath
	if a[0].Bool() {
		find = Session.FetchSearchPath
	}

	path, err := find(s)
	if err != nil {
		return Value{}, err
	}

	var names []Value
	for _, oid := range path {
		if sch, ok := s.Database().SchemaByOID(oid); ok {
			names = append(names, pgtypes.NewText(sch.Name))
		}
	}

	return pgtypes.List(pgtypes.Name, names), nil
}

func setting(s Session, name string, missingOK bool) (Value, error) {
	v, err := s.Setting(name)
	switch {
	case missingOK && sqlstate.CodeOf(err) == sqlstate.UndefinedObject &&
		!(s.Isolated() && strings.Contains(name, ".")):
		return Value{}, nil
	case err != nil:
		return Value{}, err
	}

	return pgtypes.NewText(v), nil
}

func setConfig(s Session, _ *Call, a []Value) (Value, error) {
	if name := meter.Bounded(a[0].Text()); !strings.Contains(name, ".") ||
		strings.HasPrefix(strings.ToLower(name), "seqd.") {
		meter.Bounded(a[1].Text()) // Only the values of custom settings are not parsed.
	}
	if a[0].IsNull() {
		return Value{}, sqlstate.New(sqlstate.NullValueNotAllowed, "SET requires parameter name")
	}

	name := a[0].Text()
	local := !a[2].IsNull() && a[2].Bool()
	var v string
	var err error
	if a[1].IsNull() {
		v, err = s.ResetSetting(name, local)
	} else {
		v, err = s.SetSetting(name, a[1].Text(), local)
	}

	if err != nil {
		return Value{}, err
	}

	return pgtypes.NewText(v), nil
}

func sleep(s Session, _ *Call, a []Value) (Value, error) {
	if err := s.Sleep(a[0].Float()); err != nil {
		return Value{}, err
	}
	return pgtypes.NewText(""), nil
}

func formatType(s Session, _ *Call, a []Value) (Value, error) {
	if a[0].IsNull() {
		return Value{}, nil
	}
	if name := namespace.TableTypeName(s, a[0].OID()); name != "" {
		return pgtypes.NewText(name), nil
	}
	if a[1].IsNull() {
		return pgtypes.NewText(namespace.NameTypes(s, pgtypes.Format(a[0].OID()))), nil
	}

	return pgtypes.NewText(namespace.NameTypes(s, pgtypes.FormatTypmod(a[0].OID(), int32(a[1].Int())))), nil
}

// roundMicros rounds a time to precision fractional digits of a second. A precision of -1 keeps all six.
func roundMicros(us int64, precision int32) int64 {
	if precision < 0 || precision >= 6 {
		return us
	}

	unit := int64(1)
	for range 6 - precision {
		unit *= 10
	}

	if us >= 0 {
		return (us + unit/2) / unit * unit
	}

	return -((-us + unit/2) / unit * unit)
}

// SQLValue evaluates a function that SQL writes without parentheses, such as current_user or current_timestamp.
// precision is the requested number of fractional digits of a second, or -1.
func SQLValue(s Session, name string, precision int32) (Value, error) {
	switch name {
	case "current_user", "current_role", "user":
		return pgtypes.NewText(s.CurrentUser()), nil
	case "session_user":
		return pgtypes.NewText(s.SessionUser()), nil
	case "system_user":
		if user := s.SystemUser(); user != "" {
			return pgtypes.NewText(user), nil
		}
		return Value{}, nil
	case "current_catalog":
		return pgtypes.NewText(syscat.CurrentDatabaseName(s)), nil
	case "current_schema":
		return currentSchema(s)
	}

	us := roundMicros(pgtypes.FromUnixMicros(s.TransactionTime()).Int(), precision)
	local := s.Style().ToLocal(us)
	days, clock := pgtypes.SplitTimestamp(local)
	switch name {
	case "current_date":
		return pgtypes.NewInt(days), nil
	case "current_time":
		return pgtypes.NewTimetz(pgtypes.TimetzValue{
			Micros: clock,
			Zone:   int32((us - local) / pgtypes.MicrosPerSecond),
		}), nil
	case "localtime":
		return pgtypes.NewInt(clock), nil
	case "localtimestamp":
		return pgtypes.NewInt(local), nil
	}

	return pgtypes.NewInt(us), nil
}

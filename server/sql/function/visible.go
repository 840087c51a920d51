package function

import (
	"seqd/engine"
	"seqd/server/sql/builtin"
	"seqd/server/sql/namespace"
	"seqd/server/sql/pgtypes"
)

func init() {
	register(map[string]Func{
		"pg_table_is_visible":    tableIsVisible,
		"pg_type_is_visible":     visible(typeIsVisible),
		"pg_function_is_visible": visible(functionIsVisible),
		"pg_operator_is_visible": visible(func(_ Session, oid uint32) (bool, bool) {
			_, ok := builtin.OperatorByOID(oid)
			return ok, ok
		}),
		"pg_opclass_is_visible":        visible(opClassIn("pg_opclass")),
		"pg_opfamily_is_visible":       visible(opClassIn("pg_opfamily")),
		"pg_collation_is_visible":      visible(recordedIn("pg_collation")),
		"pg_conversion_is_visible":     visible(recordedIn("pg_conversion")),
		"pg_ts_config_is_visible":      visible(recordedIn("pg_ts_config")),
		"pg_ts_dict_is_visible":        visible(recordedIn("pg_ts_dict")),
		"pg_ts_parser_is_visible":      visible(recordedIn("pg_ts_parser")),
		"pg_ts_template_is_visible":    visible(recordedIn("pg_ts_template")),
		"pg_statistics_obj_is_visible": visible(recordedIn("pg_statistic_ext")),
		"pg_is_other_temp_schema": func(Session, *Call, []Value) (Value, error) {
			return pgtypes.NewBool(false), nil
		},
		"pg_my_temp_schema": func(Session, *Call, []Value) (Value, error) { return pgtypes.NewInt(0), nil },
		"pg_get_userbyid": func(s Session, _ *Call, a []Value) (Value, error) {
			if name, ok := namespace.RoleName(s, engine.OID(a[0].OID())); ok {
				return pgtypes.NewText(name), nil
			}
			return pgtypes.NewText("unknown (OID=" + pgtypes.TextOf(pgtypes.Oid, a[0]) + ")"), nil
		},
	})
}

// tableIsVisible reports whether the search path finds the relation by its bare name.
func tableIsVisible(s Session, _ *Call, a []Value) (Value, error) {
	oid := engine.OID(a[0].OID())
	schema, name, ok := namespace.RelationByOID(s, oid)
	if !ok {
		return Value{}, nil
	}
	return pgtypes.NewBool(namespace.RelationVisible(s, oid, schema, name)), nil
}

// visible converts a test to a Func. The test reports whether an object is visible and whether it exists. The Func
// returns NULL if the object does not exist.
func visible(test func(s Session, oid uint32) (is, exists bool)) Func {
	return func(s Session, _ *Call, a []Value) (Value, error) {
		is, exists := test(s, a[0].OID())
		if !exists {
			return Value{}, nil
		}
		return pgtypes.NewBool(is), nil
	}
}

func typeIsVisible(s Session, oid uint32) (is, exists bool) {
	if made, ok := s.Database().TypeByOID(engine.OID(oid)); ok {
		return namespace.TypeVisible(s, pgtypes.OID(made.OID)), true
	}

	t, ok := pgtypes.TypeByOID(oid)
	if ok && t.Extension != "" {
		_, ok = s.Database().Extension(t.Extension)
		return namespace.ExtensionTypeVisible(s, t.Name), ok
	}

	return ok && inPath(s, t.Schema), ok
}

func functionIsVisible(s Session, oid uint32) (is, exists bool) {
	if f, ok := s.Database().FunctionByOID(engine.OID(oid)); ok {
		return namespace.FunctionVisible(s, f), true
	}
	f, ok := namespace.FunctionByOID(s, oid)
	return ok && inPath(s, f.Schema), ok
}

// inPath reports whether the search path contains the given built-in schema.
func inPath(s Session, schema string) bool {
	if schema == "pg_catalog" {
		return true
	}

	oid, ok := namespace.Schema(s, schema)
	for _, in := range s.SearchPath() {
		if ok && in == oid {
			return true
		}
	}

	return false
}

// recordedIn returns the test for catalogs whose objects are all in pg_catalog.
func recordedIn(catalog string) func(Session, uint32) (is, exists bool) {
	return func(_ Session, oid uint32) (bool, bool) {
		ok := builtin.ObjectName(catalog, oid) != ""
		return ok, ok
	}
}

// opClassIn returns the test for pg_opclass or pg_opfamily, to which extensions add rows.
func opClassIn(catalog string) func(Session, uint32) (is, exists bool) {
	return func(s Session, oid uint32) (bool, bool) {
		if builtin.ObjectName(catalog, oid) != "" {
			return true, true
		}
		return namespace.OpClassVisible(s, oid)
	}
}

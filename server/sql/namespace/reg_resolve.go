package namespace

import (
	"slices"
	"strings"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/builtin"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

func resolveProc(s Session, text string) (uint32, error) {
	names, err := parser.ParseNameList(text)
	if err != nil {
		return 0, err
	}

	defined, err := FunctionsByName(s, names)
	if err != nil {
		return 0, err
	}
	if len(defined) == 1 && len(BuiltinsByName(s, names, defined)) == 0 {
		return uint32(defined[0].OID), nil
	}

	switch list := builtin.WithoutLaterOverloads(functionsNamed(names)); {
	case len(defined) > 0: // The name is ambiguous.
	case len(list) == 0:
		return 0, sqlstate.Errorf(sqlstate.UndefinedFunction, `function "%s" does not exist`, text)
	case len(list) == 1:
		return list[0].OID, nil
	}

	return 0, sqlstate.Errorf(sqlstate.AmbiguousFunction, `more than one function named "%s"`, text)
}

// functionsNamed returns the functions that a possibly qualified name can refer to.
func functionsNamed(names []string) []*builtin.Function {
	switch len(names) {
	case 1:
		return builtin.Functions(names[0])
	case 2:
		return builtin.FunctionsIn(names[0], names[1])
	}

	return nil
}

// ResolveProcedure resolves a function name with argument types (regprocedurein).
func ResolveProcedure(s Session, text string) (uint32, error) {
	names, args, err := parseSignature(s, text, false)
	if err != nil {
		return 0, err
	}

	defined, err := FunctionsByName(s, names)
	if err != nil {
		return 0, err
	}

	for _, f := range defined {
		if HasArguments(&builtin.Function{Args: args}, f.InputTypes()) {
			return uint32(f.OID), nil
		}
	}

	for _, f := range slices.Concat(functionsNamed(names), listedFunctions(s, names)) {
		if slices.Equal(f.Args, args) {
			return f.OID, nil
		}
	}

	return 0, sqlstate.Errorf(sqlstate.UndefinedFunction, `function "%s" does not exist`, text)
}

// resolveOperator implements regoperin and regoperatorin.
func resolveOperator(s Session, typ pgtypes.OID, text string) (uint32, error) {
	if typ == pgtypes.Regoperator {
		return resolveOperatorWithArgs(s, text)
	}

	names, err := parser.ParseNameList(text)
	if err != nil {
		return 0, err
	}
	if err := checkSchema(s, names); err != nil {
		return 0, err
	}

	switch list := operatorsNamed(names); len(list) {
	case 0:
		return 0, sqlstate.Errorf(sqlstate.UndefinedFunction, "operator does not exist: %s", text)
	case 1:
		return list[0].OID, nil
	}

	return 0, sqlstate.Errorf(sqlstate.AmbiguousFunction, "more than one operator named %s", text)
}

func resolveOperatorWithArgs(s Session, text string) (uint32, error) {
	names, args, err := parseSignature(s, text, true)
	if err != nil {
		return 0, err
	}

	switch len(args) {
	case 2:
	case 1:
		return 0, sqlstate.New(sqlstate.UndefinedParameter, "missing argument").
			WithHint("Use NONE to denote the missing argument of a unary operator.")
	default:
		return 0, sqlstate.New(sqlstate.TooManyArguments, "too many arguments").
			WithHint("Provide two argument types for operator.")
	}

	for _, o := range operatorsNamed(names) {
		if o.Left == args[0] && o.Right == args[1] {
			return o.OID, nil
		}
	}

	return 0, sqlstate.Errorf(sqlstate.UndefinedFunction, "operator does not exist: %s", text)
}

// operatorsNamed returns the operators that a possibly qualified name can refer to.
func operatorsNamed(names []string) []*builtin.Operator {
	if len(names) == 1 || (len(names) == 2 && names[0] == "pg_catalog") {
		return builtin.Operators(names[len(names)-1])
	}
	return nil
}

// resolveSimple finds a text search configuration or dictionary, or a collation.
func resolveSimple(s Session, typ pgtypes.OID, text string) (uint32, error) {
	names, err := parser.ParseNameList(text)
	if err != nil {
		return 0, err
	}
	if err := checkSchema(s, names); err != nil {
		return 0, err
	}

	if len(names) == 1 || (len(names) == 2 && names[0] == "pg_catalog") {
		if oid, ok := builtin.ObjectByName(regCatalogs[typ], names[len(names)-1]); ok {
			return oid, nil
		}
	}

	switch typ {
	case pgtypes.Regconfig:
		return 0, sqlstate.Errorf(sqlstate.UndefinedObject, `text search configuration "%s" does not exist`,
			strings.Join(names, "."))
	case pgtypes.Regdictionary:
		return 0, sqlstate.Errorf(sqlstate.UndefinedObject, `text search dictionary "%s" does not exist`,
			strings.Join(names, "."))
	}

	return 0, sqlstate.Errorf(sqlstate.UndefinedObject, `collation "%s" for encoding "UTF8" does not exist`,
		strings.Join(names, "."))
}

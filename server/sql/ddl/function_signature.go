package ddl

import (
	"slices"
	"strings"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/query"
)

// maxInputs is the maximum number of a function's input parameters (FUNC_MAX_ARGS).
const maxInputs = 100

// setSignature sets the parameters and the result type of a new function.
func (s *executor) setSignature(f *engine.Function, c *parser.CreateFunctionStmt) error {
	if len(c.Params) > maxInputs+maxColumns {
		return errTooManyInputs()
	}

	var outputs []engine.OID
	for i := range c.Params {
		p, err := s.functionParam(f, &c.Params[i])
		if err != nil {
			return err
		}
		f.Params = append(f.Params, p)
		if p.IsOutput() {
			outputs = append(outputs, p.Type)
		}
	}

	required := engine.InvalidOID
	if len(outputs) > 1 || (len(outputs) == 1 && f.Procedure) {
		required = engine.OID(pgtypes.Record)
	} else if len(outputs) == 1 {
		required = outputs[0]
	}

	switch {
	case c.Returns != nil:
		var err error
		if f.Result, err = s.signatureType(c.Returns); err != nil {
			return err
		}
		f.ReturnsSet = c.Returns.SetOf
		if required != engine.InvalidOID && f.Result != required {
			return errDefinition("function result type must be %s because of OUT parameters", s.typeName(required))
		}
	case required != engine.InvalidOID:
		f.Result = required
		f.ReturnsSet = c.Table
	case f.Procedure:
		f.Result = engine.OID(pgtypes.Void)
	default:
		return errDefinition("function result type must be specified")
	}

	if len(f.InputTypes()) > maxInputs {
		return errTooManyInputs()
	}

	return s.checkResultDetermined(f, append(outputs, f.Result))
}

func errTooManyInputs() error {
	return sqlstate.Errorf(sqlstate.TooManyArguments, "functions cannot have more than %d arguments", maxInputs)
}

func (s *executor) typeName(typ engine.OID) string {
	return namespace.DeclaredTypeName(s.Evaluator(), typ)
}

// declaredType resolves a type in a signature. As in PostgreSQL, its errors have no position.
func (s *executor) declaredType(t *parser.TypeName) (engine.OID, error) {
	typ, err := namespace.WithRetry(s, func() (engine.OID, error) { return namespace.DeclaredType(s.Evaluator(), t) })
	if err != nil {
		return 0, sqlstate.CopyAt(err, 0)
	}
	return typ, nil
}

// signatureType is like declaredType, but also requires the USAGE privilege.
func (s *executor) signatureType(t *parser.TypeName) (engine.OID, error) {
	typ, err := s.declaredType(t)
	if err != nil {
		return 0, err
	}
	return typ, s.mayUseType(typ)
}

// functionParam checks the next parameter of f against the earlier ones (interpret_function_parameter_list).
func (s *executor) functionParam(
	f *engine.Function, written *parser.FunctionParam,
) (p engine.FunctionParam, err error) {
	p.Name = written.Name
	p.Mode = written.Mode
	if p.Mode == 0 {
		p.Mode = 'i'
	}

	p.Type, err = s.signatureType(&written.Type)
	if sqlstate.CodeOf(err) == sqlstate.UndefinedObject {
		return p, sqlstate.Errorf(sqlstate.UndefinedObject, "type %s does not exist", written.Type)
	} else if err != nil {
		return p, err
	}

	earlier := func(match func(engine.FunctionParam) bool) bool { return slices.ContainsFunc(f.Params, match) }
	afterVariadic := earlier(func(q engine.FunctionParam) bool { return q.Mode == 'v' })
	afterDefault := earlier(func(q engine.FunctionParam) bool { return q.Default != "" })
	switch {
	case written.Type.SetOf:
		return p, errDefinition("%ss cannot accept set arguments", f.Noun())
	case afterVariadic && p.IsInput():
		return p, errDefinition("VARIADIC parameter must be the last input parameter")
	case afterVariadic && f.Procedure:
		return p, errDefinition("VARIADIC parameter must be the last parameter")
	case p.Mode == 'v' && namespace.VariadicElement(p.Type) == engine.InvalidOID:
		return p, errDefinition("VARIADIC parameter must be an array")
	case p.Name != "" && earlier(func(q engine.FunctionParam) bool {
		return q.Name == p.Name && ((q.IsInput() && p.IsInput()) || (q.IsOutput() && p.IsOutput()))
	}):
		return p, errDefinition("parameter name \"%s\" used more than once", p.Name)
	case written.Default != nil && !p.IsInput():
		return p, errDefinition("only input parameters can have default values")
	case written.Default != nil:
		p.Default, err = s.parameterDefault(written, p.Type)
	case afterDefault && p.IsInput():
		return p, errDefinition("input parameters after one with a default value must also have defaults")
	case afterDefault && f.Procedure:
		return p, errDefinition("procedure OUT parameters cannot appear after one with a default value")
	}

	return p, err
}

// parameterDefault checks the default of a parameter and returns its stored form.
func (s *executor) parameterDefault(p *parser.FunctionParam, declared engine.OID) (string, error) {
	ev := s.Evaluator()
	want := namespace.ResolveOID(ev, pgtypes.OID(declared)).Type
	checked := want
	if table, _ := engine.TypedTable(declared); table != engine.InvalidOID || pgtypes.IsPseudo(pgtypes.OID(declared)) {
		want, checked = 0, pgtypes.Text // The default keeps its own type until the function is called.
	}

	if _, err := query.CheckDefault(p.Default, ev, "", checked, -1); err != nil {
		e := sqlstate.From(err)
		if _, actual, mismatch := strings.Cut(e.Message, " but default expression is of type "); mismatch {
			return "", sqlstate.Errorf(e.Code, "argument of DEFAULT must be type %s, not type %s",
				s.typeName(declared), actual).
				At(int(p.Default.Location()))
		}
		return "", err
	}

	if text, ok := query.CanonicalText(p.Default, ev, nil, want, -1); ok {
		return text, nil
	}

	return query.StoredAsWritten(ev, p.DefaultText, nil)
}

// Families of polymorphic types, and their range types. The order is that of PostgreSQL's messages.
var (
	anyTypes = []pgtypes.OID{pgtypes.AnyElement, pgtypes.AnyArray, pgtypes.AnyNonArray,
		pgtypes.AnyEnum, pgtypes.AnyRange, pgtypes.AnyMultirange}
	compatibleTypes = []pgtypes.OID{
		pgtypes.AnyCompatible,
		pgtypes.AnyCompatibleArray,
		pgtypes.AnyCompatibleNonArray,
		pgtypes.AnyCompatibleRange,
		pgtypes.AnyCompatibleMultirange,
	}
	anyRanges        = anyTypes[4:]
	compatibleRanges = compatibleTypes[3:]
)

func isPolymorphic(typ engine.OID) bool {
	return slices.Contains(anyTypes, pgtypes.OID(typ)) || slices.Contains(compatibleTypes, pgtypes.OID(typ))
}

// checkResultDetermined rejects a polymorphic result that the inputs do not determine.
func (s *executor) checkResultDetermined(f *engine.Function, results []engine.OID) error {
	inputs := f.InputTypes()
	for _, result := range results {
		if internal := engine.OID(pgtypes.Internal); result == internal && !slices.Contains(inputs, internal) {
			return errDefinition("unsafe use of pseudo-type \"internal\"").
				WithDetail("A result of type internal requires at least one input of type internal.")
		}

		for _, family := range [][]pgtypes.OID{anyRanges, compatibleRanges, anyTypes, compatibleTypes} {
			member := func(typ engine.OID) bool { return slices.Contains(family, pgtypes.OID(typ)) }
			if !member(result) || slices.ContainsFunc(inputs, member) {
				continue
			}

			names := make([]string, len(family))
			for i, typ := range family {
				names[i] = pgtypes.Format(typ)
			}

			list := strings.Join(names, " or ")
			if last := len(names) - 1; last > 1 {
				list = strings.Join(names[:last], ", ") + ", or " + names[last]
			}

			return errDefinition("cannot determine result data type").
				WithDetail("A result of type %s requires at least one input of type %s.", s.typeName(result), list)
		}
	}

	return nil
}

// checkPseudoTypes rejects the pseudo-types that a function's language cannot accept or return.
func (s *executor) checkPseudoTypes(f *engine.Function) error {
	rejected := func(typ engine.OID, allowed ...string) bool {
		return pgtypes.IsPseudo(pgtypes.OID(typ)) && !isPolymorphic(typ) && !slices.Contains(allowed, s.typeName(typ))
	}
	switch f.Language {
	case engine.LanguageSQL:
		if rejected(f.Result, "record", "void") {
			return errDefinition("SQL functions cannot return type %s", s.typeName(f.Result))
		}
		for _, typ := range f.InputTypes() {
			if rejected(typ) {
				return errDefinition("SQL functions cannot have arguments of type %s", s.typeName(typ))
			}
		}

	case engine.LanguagePLpgSQL:
		if rejected(f.Result, "record", "void", "trigger", "event_trigger") {
			return sqlstate.Errorf(sqlstate.FeatureNotSupported, "PL/pgSQL functions cannot return type %s",
				s.typeName(f.Result))
		}
		for _, p := range f.Params {
			if rejected(p.Type, "record") {
				return sqlstate.Errorf(sqlstate.FeatureNotSupported, "PL/pgSQL functions cannot accept type %s",
					s.typeName(p.Type))
			}
		}
	}

	return nil
}

package namespace

import (
	"slices"
	"strings"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/builtin"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

// noObject is the text of a reg… value whose OID is 0.
const noObject = "-"

func InputReg(s Session, typ pgtypes.OID, text string) (value, error) {
	if text == noObject {
		return pgtypes.NewReg(0, ""), nil
	}

	if pgtypes.IsRegNumber(text) {
		v, err := pgtypes.ParseReg(typ, text)
		if err != nil {
			return v, err
		}
		return RegValue(s, typ, v.OID()), nil
	}

	var oid uint32
	var err error
	switch typ {
	case pgtypes.Regclass:
		var o engine.OID
		o, err = Relation(s, text)
		oid = uint32(o)
	case pgtypes.Regtype:
		oid, err = ParseType(s, text)
	case pgtypes.Regnamespace:
		oid, err = WithRetry(s, func() (uint32, error) { return resolveNamespace(s, text) })
	case pgtypes.Regrole:
		oid, err = WithRetry(s, func() (uint32, error) { return resolveRole(s, text) })
	case pgtypes.Regproc:
		oid, err = resolveProc(s, text)
	case pgtypes.Regprocedure:
		oid, err = ResolveProcedure(s, text)
	case pgtypes.Regoper, pgtypes.Regoperator:
		oid, err = resolveOperator(s, typ, text)
	case pgtypes.Regconfig, pgtypes.Regdictionary, pgtypes.Regcollation:
		oid, err = resolveSimple(s, typ, text)
	default:
		err = sqlstate.Errorf(sqlstate.FeatureNotSupported, "input of type %s is not supported", pgtypes.Format(typ))
	}

	if err != nil {
		return value{}, err
	}

	return RegValue(s, typ, oid), nil
}

// RegValue returns a value of a reg… type, with the name that the type's output function would currently display.
func RegValue(s Session, typ pgtypes.OID, oid uint32) value {
	name := ""
	switch typ {
	case pgtypes.Regclass:
		name = RelationName(s, engine.OID(oid))
	case pgtypes.Regtype:
		if t, ok := pgtypes.TypeByOID(oid); ok {
			name = NameTypes(s, t.Format)
		} else {
			name = TableTypeName(s, oid)
		}
	case pgtypes.Regnamespace:
		if n, ok := SchemaName(s, engine.OID(oid)); ok {
			name = parser.QuoteIdent(n)
		}
	case pgtypes.Regrole:
		if r, ok := RoleName(s, engine.OID(oid)); ok {
			name = parser.QuoteIdent(r)
		}
	case pgtypes.Regproc:
		if f, ok := s.Database().FunctionByOID(engine.OID(oid)); ok {
			name = regprocName(s, f)
		} else if f, ok := FunctionByOID(s, oid); ok {
			name = f.DisplayName()
		}
	case pgtypes.Regprocedure:
		if f, ok := s.Database().FunctionByOID(engine.OID(oid)); ok {
			name = FunctionSignature(s, f)
		} else if f, ok := FunctionByOID(s, oid); ok {
			name = ProcedureName(s, f)
		}
	case pgtypes.Regoper, pgtypes.Regoperator:
		if o, ok := builtin.OperatorByOID(oid); ok {
			name = OperatorName(typ, o)
		}
	case pgtypes.Regconfig, pgtypes.Regdictionary, pgtypes.Regcollation:
		name = builtin.ObjectName(regCatalogs[typ], oid)
	}

	return pgtypes.NewReg(oid, name)
}

// WithNames is like RegValue for a value of a reg… type or of an array of one. v must not be NULL.
func WithNames(s Session, typ pgtypes.OID, v value) value {
	return mapReg(typ, v, func(typ pgtypes.OID, oid uint32) value { return RegValue(s, typ, oid) })
}

// WithoutNames is like WithNames, but the result is displayed with OIDs.
func WithoutNames(typ pgtypes.OID, v value) value {
	return mapReg(typ, v, func(_ pgtypes.OID, oid uint32) value { return pgtypes.NewReg(oid, "") })
}

func mapReg(typ pgtypes.OID, v value, f func(typ pgtypes.OID, oid uint32) value) value {
	if pgtypes.IsReg(typ) {
		return f(typ, v.OID())
	}

	a := *v.Array()
	a.Elems = slices.Clone(a.Elems)
	for i, e := range a.Elems {
		if !e.IsNull() {
			a.Elems[i] = f(a.Elem, e.OID())
		}
	}

	return pgtypes.NewArray(&a)
}

// regCatalogs maps a reg… type to its catalog, for the types whose output is just the catalog's name column.
var regCatalogs = map[pgtypes.OID]string{
	pgtypes.Regconfig: "pg_ts_config", pgtypes.Regdictionary: "pg_ts_dict", pgtypes.Regcollation: "pg_collation",
}

// ProcedureName returns a function's name and argument types, as regprocedure displays them.
func ProcedureName(s Session, f *builtin.Function) string {
	if m, ok := builtin.ExtensionMemberByOID(f.OID); ok {
		return memberName(s, m, f.OID) + m.Args
	}

	args := make([]string, len(f.Args))
	for i, t := range f.Args {
		args[i] = pgtypes.Format(t)
	}

	name := parser.QuoteIdent(f.Name)
	if f.Schema != "pg_catalog" {
		name = f.Schema + "." + name
	}

	return name + "(" + strings.Join(args, ",") + ")"
}

func OperatorName(typ pgtypes.OID, o *builtin.Operator) string {
	if typ == pgtypes.Regoper {
		if len(builtin.Operators(o.Name)) > 1 {
			return "pg_catalog." + o.Name
		}
		return o.Name
	}

	left := "NONE"
	if o.Left != 0 {
		left = pgtypes.Format(o.Left)
	}

	return o.Name + "(" + left + "," + pgtypes.Format(o.Right) + ")"
}

package query

import (
	"slices"
	"strings"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/builtin"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

// lookupOperator chooses the operator that matches the operand types (oper, left_oper). left is 0 for a prefix
// operator. The second result is the number of candidates. If it is greater than 1, the operator is ambiguous and the
// first result is nil.
func lookupOperator(named []*builtin.Operator, left, right pgtypes.OID) (*builtin.Operator, int) {
	// If only one operand has an unknown type, first assume that it has the other operand's type.
	exactLeft := left
	exactRight := right
	if left == pgtypes.Unknown {
		exactLeft = right
	} else if left != 0 && right == pgtypes.Unknown {
		exactRight = left
	}

	for _, op := range named {
		if op.Left == exactLeft && op.Right == exactRight {
			return op, 1
		}
	}

	inputs := []pgtypes.OID{left, right}
	if left == 0 {
		inputs = inputs[1:]
	}

	var list []candidate
	for _, op := range named {
		if (op.Left == 0) != (left == 0) {
			continue
		}
		args := []pgtypes.OID{op.Right}
		if left != 0 {
			args = []pgtypes.OID{op.Left, op.Right}
		}
		list = append(list, candidate{op: op, args: args})
	}

	list = matching(list, inputs)
	switch len(list) {
	case 0:
		return nil, 0
	case 1:
		return list[0].op, 1
	}

	c, ok := choose(list, inputs)
	if !ok {
		return nil, len(list)
	}

	return c.op, 1
}

// findOperator resolves a possibly qualified operator name for the types of its operands. left is 0 for a prefix
// operator.
func (s *scope) findOperator(op []string, left, right pgtypes.OID, at parser.Pos) (*builtin.Operator, error) {
	name := op[len(op)-1]
	var named []*builtin.Operator
	if len(op) == 1 || (op[0] == "pg_catalog" && len(op) == 2) {
		named = builtin.Operators(name)
	} else if _, ok := s.a.s.Database().Schema(op[0]); !ok && len(op) == 2 {
		return nil, sqlstate.Errorf(sqlstate.InvalidSchemaName, `schema "%s" does not exist`, op[0]).At(int(at))
	}

	// The operators of hstore are not declared, and || must not resolve to string concatenation.
	if (left == pgtypes.Hstore || right == pgtypes.Hstore) && (name != "||" || !concatenates(left, right)) {
		return nil, pgtypes.OpaqueError("operator "+name, pgtypes.Hstore).At(int(at))
	}

	switch citext := pgtypes.IsCitext(left) || pgtypes.IsCitext(right); {
	case citext && len(op) == 1 && (s.a.stored || s.a.value != nil):
		// A constraint must mean the same for every search path, but NULLIF, CASE and IS DISTINCT FROM have no
		// syntax for the schema of their operator.
		named = slices.Concat(named, builtin.ExtensionOperators(name))
	case citext || named == nil:
		named = slices.Concat(named, namespace.ExtensionOperators(s.a.s, op))
	}

	found, n := lookupOperator(named, left, right)
	if found == nil {
		typ := rangeAmong(left, right)
		if typ != 0 && slices.ContainsFunc(named, func(o *builtin.Operator) bool { return takesRange(o.Func) }) {
			return nil, pgtypes.OpaqueError("operator "+name, typ).At(int(at))
		}

		if s.isTrigramOperator(op, left, right) {
			err := sqlstate.Errorf(sqlstate.FeatureNotSupported,
				"seqd does not support the operator %s of extension \"pg_trgm\"", name).
				WithHint("Use the function similarity.").At(int(at))
			err.Cause = namespace.ErrUndeclared
			return nil, err
		}

		return nil, noOperator(op, left, right, n, at)
	}

	return found, nil
}

// trigramOperators lists the operators of pg_trgm, which are not declared. Each takes two strings.
var trigramOperators = []string{"%", "<%", "%>", "<<%", "%>>", "<->", "<<->", "<->>", "<<<->", "<->>>"}

// isTrigramOperator reports whether PostgreSQL would resolve an operator to one of pg_trgm.
func (s *scope) isTrigramOperator(op []string, left, right pgtypes.OID) bool {
	isString := func(t pgtypes.OID) bool { return t == pgtypes.Unknown || (t != 0 && category(t) == 'S') }
	schema := op[:len(op)-1]
	name := op[len(op)-1]
	// The operators are visible wherever the extension's functions are.
	return slices.Contains(trigramOperators, name) && isString(left) && isString(right) &&
		namespace.ExtensionFunctions(s.a.s, append(slices.Clip(schema), "show_trgm")) != nil
}

// concatenates reports whether the operator || joins strings or arrays, given that one operand is an hstore.
func concatenates(left, right pgtypes.OID) bool {
	return strings.ContainsAny("SA", string([]byte{category(left), category(right)}))
}

// operator builds an operator call from analyzed operands (make_op). left is nil for a prefix operator.
func (s *scope) operator(op []string, left, right expr, at parser.Pos) (*callExpr, error) {
	lt := pgtypes.OID(0)
	if left != nil {
		lt = left.typ()
	}

	found, err := s.findOperator(op, lt, right.typ(), at)
	if err != nil {
		return nil, err
	}
	if found.Func == nil {
		return nil, sqlstate.Errorf(sqlstate.UndefinedFunction, "operator is only a shell: %s",
			operatorSignature(op, lt, right.typ())).At(int(at))
	}

	return s.a.operatorCall(found, left, right, at)
}

// operatorCall coerces the operands and builds the call.
func (a *analyzer) operatorCall(op *builtin.Operator, left, right expr, at parser.Pos) (*callExpr, error) {
	args := []expr{right}
	declared := []pgtypes.OID{op.Right}
	if left != nil {
		args = []expr{left, right}
		declared = []pgtypes.OID{op.Left, op.Right}
	}

	actual, result, err := bindPolymorphic(typesOf(args), declared, op.Result)
	if err != nil {
		return nil, err
	}

	loc := at
	for i := range args {
		loc = leftmost(loc, args[i].pos())
		if args[i], err = a.coerce(args[i], actual[i], -1, coerceImplicit, 0); err != nil {
			return nil, err
		}
	}

	c := &callExpr{info: typed(result, loc), Fn: op.Func, args: args, op: op.Name}
	if err := a.bind(c); err != nil {
		return nil, sqlstate.CopyAt(err, int(at))
	}

	return c, nil
}

func operatorSignature(op []string, left, right pgtypes.OID) string {
	s := strings.Join(op, ".") + " " + pgtypes.Format(right)
	if left != 0 {
		s = pgtypes.Format(left) + " " + s
	}
	return s
}

func noOperator(op []string, left, right pgtypes.OID, candidates int, at parser.Pos) error {
	sig := operatorSignature(op, left, right)
	if candidates > 1 {
		return sqlstate.Errorf(sqlstate.AmbiguousFunction, "operator is not unique: %s", sig).
			WithHint("Could not choose a best candidate operator. You might need to add explicit type casts.").
			At(int(at))
	}

	e := sqlstate.Errorf(sqlstate.UndefinedFunction, "operator does not exist: %s", sig).At(int(at))
	if left == 0 {
		return e.WithHint("No operator matches the given name and argument type. You might need to add an explicit type cast.")
	}

	return e.WithHint("No operator matches the given name and argument types. You might need to add explicit type casts.")
}

// arrayOperator builds left op ANY (right) or left op ALL (right) (make_scalar_array_op).
func (s *scope) arrayOperator(op []string, all bool, left, right expr, at parser.Pos) (expr, error) {
	rt := right.typ()
	elem := pgtypes.OID(pgtypes.Unknown)
	if rt != pgtypes.Unknown {
		elem = pgtypes.ElemOf(rt)
		if elem == 0 {
			return nil, sqlstate.New(sqlstate.WrongObjectType,
				"op ANY/ALL (array) requires array on right side").At(int(at))
		}
	}

	found, err := s.findOperator(op, left.typ(), elem, at)
	if err != nil {
		return nil, err
	}
	if found.Result != pgtypes.Bool {
		return nil, sqlstate.New(sqlstate.WrongObjectType,
			"op ANY/ALL (array) requires operator to yield boolean").At(int(at))
	}

	actual, _, err := bindPolymorphic([]pgtypes.OID{left.typ(), elem},
		[]pgtypes.OID{found.Left, found.Right}, found.Result)
	if err != nil {
		return nil, err
	}
	if left, err = s.a.coerce(left, actual[0], -1, coerceImplicit, 0); err != nil {
		return nil, err
	}

	// The operator takes an element, so derive the array type from the resolved element type.
	want := pgtypes.ArrayOf(actual[1])
	if want == 0 {
		return nil, sqlstate.Errorf(sqlstate.UndefinedObject, "could not find array type for data type %s",
			pgtypes.Format(actual[1])).At(int(at))
	}
	if right, err = s.a.coerce(right, want, -1, coerceImplicit, 0); err != nil {
		return nil, err
	}

	cell := &cellExpr{info: typed(actual[1], right.pos()), slot: s.a.newCell(), from: provenanceOf(right)}
	cell.collation = s.a.collationOf(right)
	c := &callExpr{
		info: typed(pgtypes.Bool, at),
		Fn:   found.Func,
		args: []expr{left, cell},
		op:   found.Name,
	}
	if err := s.a.bind(c); err != nil {
		return nil, sqlstate.CopyAt(err, int(at))
	}

	return &arrayOpExpr{
		info: typed(pgtypes.Bool, leftmost(at, left.pos())),
		call: c,
		cell: cell,
		arr:  right,
		all:  all,
	}, nil
}

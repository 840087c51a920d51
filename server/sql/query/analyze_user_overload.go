package query

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/builtin"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

// This file chooses among the overloads of a name that a user-defined function has. Built-in functions of the same
// name take part in the choice.

// overload is a function that a call can mean.
type overload struct {
	fn   *builtin.Function // Signature, with base types instead of domains.
	user *engine.Function  // nil for a built-in function.
	// declared has the declared types of fn.Args.
	declared []pgtypes.OID
	path     int // Position of the function's schema in the search path.
}

// match is an overload whose parameters fit the number and the names of a call's arguments.
type match struct {
	overload
	places    []int         // Index in fn.Args for each argument of the call.
	wanted    []pgtypes.OID // Declared type for each argument of the call.
	variadic  bool          // The last arguments become the elements of the variadic parameter.
	ambiguous bool          // Another function of the same schema fits equally well.
}

// userOverloads returns the user-defined functions that a name can refer to. In CALL, a procedure also takes
// arguments for its output parameters.
func (s *scope) userOverloads(c *parser.FuncCall, procedure bool) (list []overload, err error) {
	db := s.a.s.Database()
	name := c.Name[len(c.Name)-1]
	if db.FunctionsNamed(engine.InvalidOID, name) == nil || len(c.Name) > 3 ||
		(len(c.Name) == 3 && !namespace.NamesDatabase(c.Name[0], db)) {
		return nil, nil
	}

	path := s.a.s.SearchPath()
	if len(c.Name) > 1 {
		written := c.Name[len(c.Name)-2]
		schema, ok := namespace.Schema(s.a.s, written)
		if !ok {
			return nil, nil
		}
		if !engine.IsTemporary(schema) && !s.a.s.MayUse(schema) {
			return nil, namespace.DeniedSchema(written).At(int(c.Pos))
		}

		path = []engine.OID{schema}
	}

	for i, schema := range path {
		if len(c.Name) == 1 && engine.IsTemporary(schema) {
			continue // As in PostgreSQL, a temporary function cannot capture an unqualified call.
		}
		for _, f := range db.FunctionsNamed(schema, name) {
			if namespace.ExtensionWithFunction(s.a.s, f) == "" {
				list = append(list, s.a.overloadOf(f, i, procedure))
			}
		}
	}

	return list, nil
}

// takesOnlyUserOverloads reports whether a call with the name of an aggregate has an argument count that only
// user-defined functions accept.
func (s *scope) takesOnlyUserOverloads(c *parser.FuncCall) bool {
	if s.a.s.Database().FunctionCount() == 0 || c.WithinGroup {
		return false
	}
	return strings.HasPrefix(c.Name[0], boundPrefix) ||
		(s.a.s.Database().FunctionsNamed(engine.InvalidOID, c.Name[len(c.Name)-1]) != nil &&
			functionCandidates(s.functionsNamed(c.Name), len(c.Args), !c.Variadic) == nil)
}

// checkArgumentNames rejects a repeated name, and a positional argument after a named one.
func checkArgumentNames(c *parser.FuncCall) error {
	for i, name := range c.ArgNames {
		switch at := int(c.Args[i].Location()); {
		case name == "" && i > 0 && c.ArgNames[i-1] != "":
			return sqlstate.New(sqlstate.SyntaxError, "positional argument cannot follow named argument").At(at)
		case name != "" && slices.Contains(c.ArgNames[:i], name):
			return sqlstate.Errorf(sqlstate.SyntaxError, `argument name "%s" used more than once`, name).At(at)
		}
	}

	return nil
}

// overloadOf describes a user-defined function in the form that the analyzer uses for built-in functions.
func (a *analyzer) overloadOf(f *engine.Function, path int, withOutputs bool) overload {
	base := func(typ engine.OID) pgtypes.OID { return namespace.ResolveOID(a.s, pgtypes.OID(typ)).Type }
	fn := &builtin.Function{
		OID:        uint32(f.OID),
		Name:       f.Name,
		Kind:       'f',
		Volatility: f.Volatility,
		Strict:     f.Strict,
		Set:        f.ReturnsSet,
		Result:     base(f.Result),
	}
	o := overload{fn: fn, user: f, path: path}

	if f.Procedure {
		fn.Kind = 'p'
	}

	for i := range f.Params {
		p := &f.Params[i]
		if p.IsOutput() {
			fn.Out = append(fn.Out, builtin.OutArg{Name: p.Name, Type: base(p.Type)})
		}
		if !p.IsInput() && !withOutputs {
			continue
		}

		fn.Args = append(fn.Args, base(p.Type))
		fn.ArgNames = append(fn.ArgNames, p.Name)
		o.declared = append(o.declared, pgtypes.OID(p.Type))
		if p.Default != "" {
			fn.Defaults++
		}
		if p.Mode == 'v' {
			fn.Variadic = variadicElement(base(p.Type))
		}
	}

	return o
}

// variadicElement returns the type of each argument for a variadic parameter.
func variadicElement(array pgtypes.OID) pgtypes.OID {
	switch array {
	case pgtypes.AnyArray:
		return pgtypes.AnyElement
	case pgtypes.AnyCompatibleArray:
		return pgtypes.AnyCompatible
	}

	return cmp.Or(pgtypes.ElemOf(array), array)
}

// builtinOverloads returns the built-in functions that a name can refer to.
func (s *scope) builtinOverloads(names []string) (list []overload) {
	for _, fn := range s.functionsNamed(names) {
		schema := engine.PgCatalogNamespace
		if x, ok := s.a.s.Database().Extension(fn.Extension); ok {
			schema = x.Schema
		}

		o := overload{fn: fn, declared: fn.Args}
		switch {
		case fn.YieldsToUsers():
			o.path = len(s.a.s.SearchPath())
		case len(names) == 1:
			o.path = slices.Index(s.a.s.SearchPath(), schema)
		}

		list = append(list, o)
	}

	return list
}

// fit matches the n arguments of a call with the parameters of a function.
func (o overload) fit(c *parser.FuncCall, n int) (m match, ok bool) {
	params := len(o.declared)
	m = match{overload: o, variadic: o.fn.Variadic != 0 && !c.Variadic && c.ArgNames == nil && n >= params}
	if (n > params && !m.variadic) || (c.ArgNames != nil && o.fn.Variadic != 0 && !c.Variadic) {
		return m, false
	}

	for i := range n {
		place := min(i, params-1)
		if i < len(c.ArgNames) && c.ArgNames[i] != "" {
			place = slices.Index(o.fn.ArgNames, c.ArgNames[i])
			if place < 0 || place >= params || slices.Contains(m.places, place) {
				return m, false
			}
		}

		wanted := o.declared[place]
		if m.variadic && place == params-1 {
			wanted = variadicElement(wanted)
		}

		m.places = append(m.places, place)
		m.wanted = append(m.wanted, wanted)
	}

	for place := range params - o.fn.Defaults {
		if !slices.Contains(m.places, place) {
			return m, false
		}
	}

	return m, true
}

// addMatch adds m to list. If two functions take the same types, the one earlier in the search path wins, and then
// the one that is not variadic.
func addMatch(list []match, m match) []match {
	i := slices.IndexFunc(list, func(other match) bool { return slices.Equal(other.wanted, m.wanted) })
	switch {
	case i < 0:
		return append(list, m)
	case m.path < list[i].path, m.path == list[i].path && list[i].variadic && !m.variadic:
		list[i] = m
	case m.path == list[i].path && list[i].variadic == m.variadic:
		list[i].ambiguous = true
	}

	return list
}

// bestMatch chooses the function that a call means. It returns nil if no function fits.
func (s *scope) bestMatch(c *parser.FuncCall, overloads []overload, args []expr, noun string) (*match, error) {
	var list []match
	for _, o := range overloads {
		if err := s.a.growBy(1+len(list)/16, 0); err != nil {
			return nil, err
		}
		if m, ok := o.fit(c, len(args)); ok {
			list = addMatch(list, m)
		}
	}

	declared := s.a.declaredTypes(args)
	i := slices.IndexFunc(list, func(m match) bool { return slices.Equal(m.wanted, declared) })
	if i < 0 {
		i = slices.IndexFunc(list, func(m match) bool { return slices.Equal(m.wanted, typesOf(args)) })
	}

	if i < 0 {
		candidates := make([]candidate, len(list))
		for k, m := range list {
			candidates[k] = candidate{fn: m.fn, args: s.a.baseTypes(m.wanted)}
		}

		found, _, n := nearFunction(candidates, typesOf(args))
		if n == 0 {
			return nil, nil
		}

		i = slices.IndexFunc(list, func(m match) bool { return m.fn == found.fn })
	}

	if i < 0 || list[i].ambiguous {
		return nil, sqlstate.Errorf(sqlstate.AmbiguousFunction, "%s %s is not unique",
			noun, signature(c.Name, c.ArgNames, declared)).
			WithHint("Could not choose a best candidate %s. You might need to add explicit type casts.", noun).
			At(int(c.Pos))
	}

	return &list[i], nil
}

func (a *analyzer) baseTypes(declared []pgtypes.OID) []pgtypes.OID {
	list := make([]pgtypes.OID, len(declared))
	for i, typ := range declared {
		list[i] = namespace.ResolveOID(a.s, typ).Type
	}
	return list
}

// declaredTypes is like typesOf, but returns the domain of an expression that is known to have one.
func (a *analyzer) declaredTypes(args []expr) []pgtypes.OID {
	list := typesOf(args)
	for i, e := range args {
		list[i] = cmp.Or(a.domainOf(e), list[i])
	}
	return list
}

// boundPrefix starts the schema part of a function name that stands for an OID. SQL text cannot contain it.
const boundPrefix = "\x00"

// resolveUserCall returns the function that a call means if a user-defined function has the call's name. The result
// can be a built-in function. It is nil if only built-in functions need to be considered.
func (s *scope) resolveUserCall(c *parser.FuncCall, args []expr) (*match, error) {
	if number, ok := strings.CutPrefix(c.Name[0], boundPrefix); ok {
		oid, _ := strconv.ParseUint(number, 10, 32) // bindFunctions wrote the number.
		return s.boundMatch(c, engine.OID(oid), len(args))
	}
	if c.SQLSyntax || c.WithinGroup || s.a.s.Database().FunctionCount() == 0 {
		return nil, nil
	}
	if _, stored := s.a.s.(catalogSession); stored {
		return nil, nil // A later overload must not capture a stored call of an extension's function.
	}

	view := s.a.viewing()
	var x engine.Binding
	if view != nil {
		x = engine.Binding{
			Kind: engine.BindFunction,
			Written: namespace.Written("", fmt.Sprintf("%q %q %d %t", c.Name, c.ArgNames,
				s.a.declaredTypes(args), c.Variadic)),
		}
		if view.bound.Find(&x) {
			return s.boundMatch(c, x.OID, len(args))
		}
		if !view.bound.Recording {
			return nil, nil
		}
	}

	overloads, err := s.userOverloads(c, false)
	if overloads == nil || err != nil {
		return nil, err
	}

	m, err := s.bestMatch(c, append(s.builtinOverloads(c.Name), overloads...), args, "function")
	if view != nil && m != nil && m.user != nil {
		x.OID = m.user.OID
		view.bound.Add(x)
		view.bound.Use(engine.FunctionRef(x.OID), 0)
	}

	return m, err
}

// boundMatch matches a call in a view or a stored expression with the function that it was bound to.
func (s *scope) boundMatch(c *parser.FuncCall, oid engine.OID, args int) (*match, error) {
	if f, ok := s.a.s.Database().FunctionByOID(oid); ok {
		if m, ok := s.a.overloadOf(f, 0, false).fit(c, args); ok {
			return &m, nil
		}
	}
	return nil, errDroppedFunction(oid)
}

func errDroppedFunction(oid engine.OID) error {
	return sqlstate.Errorf(sqlstate.UndefinedFunction, "function with OID %d does not exist", oid)
}

package namespace

import (
	"slices"
	"strconv"
	"strings"

	"seqd/engine"
	"seqd/server/sql/builtin"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

// Bindings maps the names and literals in a view's query to their resolved meanings. They are recorded when the
// view is created, and are used instead of the search path afterward.
type Bindings struct {
	View      *engine.View
	Recording bool
	places    map[bindingKey]int // Index of each binding in View.Bindings.
}

type bindingKey struct {
	kind    engine.BindingKind
	written string
	typ     engine.OID // the type, if the binding is for a literal
}

// bindingsOf returns the bindings of the view whose query s is resolving, or nil if s is not resolving a view's query.
func bindingsOf(s Session) *Bindings {
	if in, ok := s.(interface{ Bindings() *Bindings }); ok {
		return in.Bindings()
	}
	return nil
}

// NewBindings returns the bindings of a view.
func NewBindings(v *engine.View) *Bindings {
	b := &Bindings{View: v, places: make(map[bindingKey]int, len(v.Bindings))}
	for i := range v.Bindings {
		b.places[keyOf(&v.Bindings[i])] = i
	}
	return b
}

func keyOf(x *engine.Binding) bindingKey {
	if x.Kind == engine.BindLiteral {
		return bindingKey{x.Kind, x.Written, x.OID}
	}
	return bindingKey{x.Kind, x.Written, 0}
}

// Written joins the parts of a qualified name into the form that a binding stores.
func Written(names ...string) string { return strings.Join(names, "\x00") }

// Find looks up the binding that matches the source text in x, and copies it to x. It returns false if there is
// none.
func (b *Bindings) Find(x *engine.Binding) bool {
	i, ok := b.places[keyOf(x)]
	if ok {
		*x = b.View.Bindings[i]
	}
	return ok
}

// Add records a binding. It does nothing unless the view is being created.
func (b *Bindings) Add(x engine.Binding) {
	if b.Recording && !b.Find(&x) {
		b.places[keyOf(&x)] = len(b.View.Bindings)
		b.View.Bindings = append(b.View.Bindings, x)
	}
}

// Use records a dependency. It does nothing unless the view is being created. Built-in objects cannot be dropped,
// so dependencies on them are not recorded.
func (b *Bindings) Use(r engine.Ref, typ engine.OID) {
	u := engine.Use{Ref: r, Type: typ}
	if b.Recording && r.OID >= engine.FirstNormalObjectID && !slices.Contains(b.View.Uses, u) {
		b.View.Uses = append(b.View.Uses, u)
	}
}

func (b *Bindings) useType(typ pgtypes.OID) {
	if table, _ := engine.TypedTable(engine.OID(typ)); table != engine.InvalidOID {
		b.Use(engine.TableRef(table, 0), 0)
		return
	}
	if engine.IsExtensionType(engine.OID(typ)) {
		b.Use(engine.Ref{Class: engine.ClassType, OID: engine.OID(typ) &^ engine.ArrayTypes}, 0)
		return
	}

	b.Use(engine.Ref{Class: engine.ClassType, OID: engine.DefinedType(engine.OID(typ))}, 0)
}

// unbound is a session without its bindings.
type unbound struct{ Session }

func (b *Bindings) lookupType(s Session, t *parser.TypeName) (*pgtypes.Type, error) {
	x := engine.Binding{Kind: engine.BindType, Written: Written(t.Names...)}
	if b.Find(&x) {
		if typ, ok := pgtypes.TypeByOID(pgtypes.OID(x.OID)); ok {
			return typ, nil
		}
	}

	typ, err := lookupType(unbound{s}, t)
	if err == nil {
		x.OID = engine.OID(typ.OID)
		b.Add(x)
		b.useType(typ.OID)
	}

	return typ, err
}

func (b *Bindings) memberVisible(s Session, names []string, oid uint32) bool {
	m, _ := builtin.ExtensionMemberByOID(oid)
	x := engine.Binding{Kind: engine.BindFunction, Written: Written(m.Extension, Written(names...))}
	if b.Recording && memberVisible(unbound{s}, names, oid) {
		b.Add(x)
	}
	return b.Find(&x)
}

// changeable reports whether the meaning of a literal of the given type can change later. It can if the literal
// contains a name, or if its value depends on the settings or the current time.
func changeable(typ pgtypes.OID) bool {
	t, ok := pgtypes.TypeByOID(typ)
	return pgtypes.IsReg(typ) || pgtypes.IsEnum(typ) || (ok && t.Category == 'D')
}

// input reads a literal of a changeable type.
func (b *Bindings) input(s Session, typ pgtypes.OID, text string) (value, error) {
	x := engine.Binding{Kind: engine.BindLiteral, Written: text, OID: engine.OID(typ)}
	named := pgtypes.IsReg(typ) || pgtypes.IsEnum(typ)
	if b.Find(&x) {
		if !named {
			return pgtypes.ParseText(typ, x.Value)
		}
		oid, err := strconv.ParseUint(x.Value, 10, 32)
		if enum, ok := s.Database().TypeByOID(x.OID); ok {
			return StoredEnum(enum, pgtypes.OID(oid)), err
		}
		return RegValue(unbound{s}, typ, uint32(oid)), err
	}

	v, err := InputText(unbound{s}, typ, text)
	if err != nil {
		return v, err
	}

	x.Value = pgtypes.TextOf(typ, v)
	if named {
		x.Value = strconv.FormatUint(uint64(v.OID()), 10)
	}

	b.Add(x)
	b.useType(typ)
	return v, nil
}

// useNamed records the dependency on the object that a constant names. As in PostgreSQL, the elements of an array
// create none.
func (b *Bindings) useNamed(s Session, typ pgtypes.OID, v value) {
	switch typ {
	case pgtypes.Regclass:
		if r, ok := s.Database().RelationByOID(engine.OID(v.OID())); ok {
			b.Use(engine.TableRef(r.Key().OID, 0), 0)
		}
	case pgtypes.Regtype:
		table, _ := engine.TypedTable(engine.OID(v.OID()))
		_, isRow := s.Database().TableByOID(table)
		if _, ok := s.Database().TypeByOID(engine.DefinedType(engine.OID(v.OID()))); ok || isRow {
			b.useType(v.OID())
		}
	case pgtypes.Regproc, pgtypes.Regprocedure:
		if f, ok := s.Database().FunctionByOID(engine.OID(v.OID())); ok {
			b.Use(engine.FunctionRef(f.OID), 0)
		}
	}
}

package engine

import "slices"

// View holds the definition of a view, which is a kind of Table. The query is stored as written. The objects that
// the query names are resolved once, when the view is created, and are stored too. The view is therefore not
// affected by renames or by search_path.
type View struct {
	Rule  OID // OID of the view's row in pg_rewrite
	Query string
	// Escapes is set if backslashes in the string literals of Query are escape characters, because
	// standard_conforming_strings was off.
	Escapes  bool
	Bindings []Binding
	Uses     []Use
	Options  []Parameter // pg_class.reloptions
}

// BindingKind identifies what a Binding describes.
type BindingKind byte

// Kinds of bindings.
const (
	BindRelation BindingKind = 'r'
	BindType     BindingKind = 't'
	BindFunction BindingKind = 'f' // a function of an extension
	BindLiteral  BindingKind = 'l'
	BindSetting  BindingKind = 's' // a setting that affects how literals are parsed

	// These kinds occur only in Function.Standard.
	BindOwnName    BindingKind = 'n' // the function's name, which can qualify its parameters
	BindConstraint BindingKind = 'c' // the constraint of ON CONFLICT
)

// Binding records what a name or literal in a view's query resolved to when the view was created.
type Binding struct {
	Kind    BindingKind
	Written string
	OID     OID // OID of the relation or type; for a literal, the OID of its type
	// Value depends on the Kind. For a relation, it is the schema name at the time the view was created. For a
	// literal, it is a canonical text that does not depend on names, settings or the current time.
	Value string
	// Columns holds the column names of the referenced relation at the time the view was created. They are in
	// column number order. Dropped columns are "".
	Columns []string
}

// Use is a dependency of a view on a relation, column, type, function, primary key or extension.
type Use struct {
	Ref
	Type OID // set if the view depends on a column: the column's type, which must not change
}

// Option returns the value of a view option, such as security_barrier, or "" if the option is not set.
func (v *View) Option(name string) string {
	for _, o := range v.Options {
		if o.Name == name {
			return o.Value
		}
	}
	return ""
}

// Needs reports whether the view depends on r or on one of r's columns.
func (v *View) Needs(r Ref) bool {
	return slices.ContainsFunc(v.Uses, func(u Use) bool {
		return u.Class == r.Class && u.OID == r.OID && (r.Sub == 0 || u.Sub == r.Sub)
	})
}

func (v *View) size() int {
	if v == nil {
		return 0
	}

	n := len(v.Query) + 32*(len(v.Uses)+len(v.Options))
	for _, b := range v.Bindings {
		n += 16 + len(b.Written) + len(b.Value)
		for _, name := range b.Columns {
			n += 2 + len(name)
		}
	}

	return n
}

// viewUses returns the dependencies of a view, or nil for an ordinary table.
func (t *Table) viewUses() []Use {
	if t.View == nil {
		return nil
	}
	return t.View.Uses
}

// ViewsOn yields the views that depend on an object or on one of its columns.
func (d *Database) ViewsOn(oid OID, yield func(*Table) bool) {
	d.viewed.eachSecond(oid, func(view OID) bool {
		t, _ := denseGet(d.tables, view)
		return yield(t)
	})
}

// dependentViews returns the views that depend directly on r.
func (d *Database) dependentViews(r Ref) (list []dependent) {
	d.ViewsOn(r.OID, func(t *Table) bool {
		if t.View.Needs(r) {
			list = append(list, dependent{Ref: TableRef(t.OID, 0)})
		}
		return true
	})

	return list
}

// HasAll reports whether all objects that a view depends on exist. Only a temporary view can lose such an object.
// Other sessions cannot see the view, so nothing stops them from dropping the object.
func (d *Database) HasAll(v *View) bool {
	return !slices.ContainsFunc(v.Uses, func(u Use) bool { return !d.has(u) })
}

func (d *Database) has(u Use) (ok bool) {
	switch {
	case u.Class == ClassType:
		return d.typesExist(u.OID)
	case u.Class == ClassFunction:
		_, ok = denseGet(d.functions, u.OID)
	case u.Class == ClassExtension:
		_, ok = d.ExtensionByOID(u.OID)
	case u.Class == ClassConstraint:
		t, ok := denseGet(d.tables, u.Table)
		return ok && t.ConstraintByOID(u.OID) != nil
	case u.Sub > 0:
		t, ok := denseGet(d.tables, u.OID)
		return ok && t.ColumnAt(int16(u.Sub)) != nil && t.ColumnAt(int16(u.Sub)).Type == u.Type
	default:
		_, ok = d.RelationByOID(u.OID)
	}

	return ok
}

// viewRefsExist reports whether the views and functions that depend on t still have all the objects that they use.
// If t is itself a view, it is checked too.
func (d *Database) viewRefsExist(t *Table) bool {
	ok := t.View == nil || d.HasAll(t.View)
	d.ViewsOn(t.OID, func(above *Table) bool {
		ok = ok && d.HasAll(above.View)
		return ok
	})
	return ok && !slices.ContainsFunc(d.FunctionsUsing(t.OID), func(f *Function) bool { return !d.bodyRefsExist(f) })
}

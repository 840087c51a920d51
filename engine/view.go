package engine

import "slices"

// View makes a Table a view: it has no rows of its own, but those of a query. The query is kept as it was
// written, together with what its names meant then. So it means the same after a rename, and under any
// search_path.
type View struct {
	Rule  OID // of its row in pg_rewrite
	Query string
	// Escapes tells that backslashes in the literals of Query are escapes: standard_conforming_strings was off.
	Escapes  bool
	Bindings []Binding
	Uses     []Use
	Options  []Parameter // pg_class.reloptions
}

// BindingKind is what a Binding is about.
type BindingKind byte

// Kinds of bindings.
const (
	BindRelation BindingKind = 'r'
	BindType     BindingKind = 't'
	BindFunction BindingKind = 'f' // of an extension
	BindLiteral  BindingKind = 'l'
	BindSetting  BindingKind = 's' // by which literals are read
)

// Binding is what a name or a literal in a view's query meant when the view was made.
type Binding struct {
	Kind    BindingKind
	Written string
	OID     OID // the relation or the type, or the type of a literal
	// Value is the name that the schema of a relation had. For a literal it is a text that depends on no
	// name, setting or clock.
	Value string
	// Columns are the names that the columns of a table or view had, by their numbers: "" for a dropped one.
	Columns []string
}

// Use is something that a view depends on: a relation, a column, a type, a primary key or an extension.
type Use struct {
	Ref
	Type OID // that a column must keep
}

// Option returns the value of an option, "" if it is not set.
func (v *View) Option(name string) string {
	for _, o := range v.Options {
		if o.Name == name {
			return o.Value
		}
	}
	return ""
}

// Needs tells whether the view depends on r, or on a column of it.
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

// viewUses returns what a view depends on, and nothing for a table.
func (t *Table) viewUses() []Use {
	if t.View == nil {
		return nil
	}
	return t.View.Uses
}

// ViewsOn yields the views that depend on an object, or on a column of it.
func (d *Database) ViewsOn(oid OID, yield func(*Table) bool) {
	d.viewed.of(oid, func(view OID) bool {
		t, _ := d.tables.get(view)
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

// HasAll tells whether all is there that a view depends on. Only a temporary view can lose something, since
// other sessions don't know of it.
func (d *Database) HasAll(v *View) bool {
	return !slices.ContainsFunc(v.Uses, func(u Use) bool { return !d.has(u) })
}

func (d *Database) has(u Use) (ok bool) {
	switch {
	case u.Class == ClassType:
		return d.typesThere(u.OID)
	case u.Class == ClassExtension:
		_, ok = d.ExtensionByOID(u.OID)
	case u.Class == ClassConstraint:
		t, ok := d.tables.get(u.Table)
		return ok && t.ConstraintByOID(u.OID) != nil
	case u.Sub > 0:
		t, ok := d.tables.get(u.OID)
		return ok && t.ColumnAt(int16(u.Sub)) != nil && t.ColumnAt(int16(u.Sub)).Type == u.Type
	default:
		_, ok = d.RelationByOID(u.OID)
	}
	return ok
}

// viewsSound tells whether the views on a relation have all that they need, and so has the relation if it
// is a view.
func (d *Database) viewsSound(t *Table) bool {
	ok := t.View == nil || d.HasAll(t.View)
	d.ViewsOn(t.OID, func(above *Table) bool {
		ok = ok && d.HasAll(above.View)
		return ok
	})
	return ok
}

package engine

import (
	"slices"
	"strconv"
)

// FunctionMark returns the placeholder for the name of a user-defined function in a stored expression. It has the
// form of pgtypes.Mark, so pgtypes.ReplaceMarks finds it, and IsFunctionOID distinguishes it from the mark of a type.
func FunctionMark(oid OID) string { return "\x03" + strconv.FormatUint(uint64(oid), 10) + "\x03" }

// IsFunctionOID reports whether the OID in a mark can only be that of a user-defined function.
func IsFunctionOID(oid OID) bool {
	return (oid >= FirstNormalObjectID && oid <= MaxFunctionOID) || IsTemporary(oid)
}

// MaxFunctionOID is the highest OID of a permanent function.
const MaxFunctionOID = rowArrays - 1

// FunctionsIn returns the distinct user-defined functions that the stored expressions call.
func FunctionsIn(texts ...string) (list []OID) {
	for _, text := range texts {
		eachTypeIn(text, func(oid OID) {
			if IsFunctionOID(oid) && !slices.Contains(list, oid) {
				list = append(list, oid)
			}
		})
	}

	return list
}

// FunctionRef returns the Ref of a function.
func FunctionRef(oid OID) Ref { return Ref{Class: ClassFunction, OID: oid} }

// Types returns the declared types of the result and of all parameters.
func (f *Function) Types() []OID {
	list := []OID{f.Result}
	for i := range f.Params {
		list = append(list, f.Params[i].Type)
	}
	return list
}

// eachUse calls visit for the function's schema, and for the types, functions and sequences that its signature and
// its defaults name. As in PostgreSQL, a body creates dependencies only if it is a SQL-standard body.
func (f *Function) eachUse(visit func(OID)) {
	visit(f.Schema)
	for _, u := range f.BodyUses() {
		visit(u.OID)
	}

	for _, typ := range f.Types() {
		if element := droppableElement(typ); element != InvalidOID {
			visit(element)
		}
	}

	for i := range f.Params {
		eachTypeIn(f.Params[i].Default, visit)
		for _, sequence := range RelationsNamed(f.Params[i].Default) {
			visit(sequence)
		}
	}
}

// BodyUses returns the dependencies of a SQL-standard body, or nil for any other body.
func (f *Function) BodyUses() []Use {
	if f.Standard == nil {
		return nil
	}
	return f.Standard.Uses
}

// bodyRefsExist reports whether all objects that the function's body depends on exist.
func (d *Database) bodyRefsExist(f *Function) bool { return f.Standard == nil || d.HasAll(f.Standard) }

// FunctionsUsing returns the functions that depend directly on an object or on one of its columns, in OID order.
func (d *Database) FunctionsUsing(oid OID) (list []*Function) {
	if d.functions.root == nil {
		return nil
	}

	d.depends.users.eachSecond(oid, func(user OID) bool {
		if f, ok := denseGet(d.functions, user); ok {
			list = append(list, f)
		}
		return true
	})

	return list
}

// FunctionsOn is like FunctionsUsing, but includes the dependencies that a commit does not check (see ConstantUses).
func (d *Database) FunctionsOn(oid OID) (list []*Function) {
	for _, user := range d.depends.usersOf(oid) {
		if f, ok := denseGet(d.functions, user); ok {
			list = append(list, f)
		}
	}
	return list
}

// dependentFunctions returns the functions that depend directly on r.
func (d *Database) dependentFunctions(r Ref) (list []dependent) {
	for _, f := range d.FunctionsOn(r.OID) {
		if r.Sub != 0 && (f.Standard == nil || !f.Standard.Needs(r)) {
			continue
		}

		x := dependent{Ref: FunctionRef(f.OID)}
		if types := f.Types(); r.Class == ClassType && !slices.Contains(types, r.OID) {
			if i := slices.IndexFunc(types, func(typ OID) bool { return droppableElement(typ) == r.OID }); i >= 0 {
				x.via = types[i] ^ r.OID
			}
		}

		list = append(list, x)
	}

	return list
}

// rowTypeUsed reports whether any object depends on the row type of a table.
func (d *Database) rowTypeUsed(table OID) bool {
	typ := RowType(table)
	return typ != InvalidOID && (len(d.FunctionsUsing(typ)) > 0 || d.viewed.hasFirst(typ))
}

// functionRefsExist reports whether the types in a function's signature and the objects in its defaults and its
// body exist.
func (d *Database) functionRefsExist(f *Function) bool {
	ok := d.typesExist(f.Types()...) && d.bodyRefsExist(f)
	for _, typ := range f.Types() {
		if table, _ := TypedTable(typ); table != InvalidOID {
			_, found := denseGet(d.tables, table)
			ok = ok && found
		}
	}

	for i := range f.Params {
		for _, oid := range FunctionsIn(f.Params[i].Default) {
			_, found := denseGet(d.functions, oid)
			ok = ok && found
		}
	}

	return ok
}

// dropDomainCheck removes a constraint from a domain, unless the domain has been dropped.
func (t *Tx) dropDomainCheck(r Ref) error {
	domain, ok := t.Database().TypeByOID(r.Table)
	if !ok {
		return nil
	}

	next := domain.Clone()
	next.Domain.Checks = slices.DeleteFunc(next.Domain.Checks, func(c Constraint) bool { return c.OID == r.OID })
	return t.Put(next)
}

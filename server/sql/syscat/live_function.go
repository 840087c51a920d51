package syscat

import (
	"slices"
	"strings"
	"sync"

	"seqd/engine"
	"seqd/server/sql/builtin"
	"seqd/server/sql/pgtypes"
)

// This file describes user-defined functions and procedures.

// languageCatalog is the OID of pg_language.
const languageCatalog = 2612

// languageOID returns the OID of a language. The second result is false for a language that PostgreSQL does not
// include. A dump can contain functions in such a language, and pg_dump needs its row to write them again.
func languageOID(name string) (engine.OID, bool) {
	if oid, ok := builtin.ObjectByName("pg_language", name); ok {
		return engine.OID(oid), true
	}
	return engine.ExtensionOID("language " + name), false
}

// languageRows yields a row of pg_language for each missing language that a function is written in.
func languageRows(env Env) Rows {
	var names []string
	for f := range env.Database().Functions {
		if f.Language != engine.LanguageSQL && f.Language != engine.LanguagePLpgSQL &&
			!slices.Contains(names, f.Language) {
			if _, included := languageOID(f.Language); !included {
				names = append(names, f.Language)
			}
		}
	}

	return each(names, func(row []value, name string) {
		language, _ := languageOID(name)
		copy(row, []value{oid(language), text(name), oid(engine.BootstrapSuperuser),
			flag(false), flag(false), oid(0), oid(0), oid(0), null})
	})
}

func languageByOID(env Env, key value) Rows {
	if keyOID(key) < engine.FirstNormalObjectID {
		return noRows
	}
	return withOID(languageRows(env), 0, keyOID(key))
}

// emptyVector returns an oidvector without elements.
var emptyVector = sync.OnceValue(func() value {
	const nowOID = 1299
	r, now := builtin.Row("pg_proc", "oid", nowOID)
	return now[r.ColumnAt("proargtypes")]
})

func oidVector(list []engine.OID) value {
	if len(list) == 0 {
		return emptyVector()
	}
	vector := *emptyVector().Array()
	vector.Elems = oidValues(list)
	vector.Dims = []pgtypes.Dim{{Len: int32(len(list))}}
	return pgtypes.NewArray(&vector)
}

func oidValues(list []engine.OID) []value {
	values := make([]value, len(list))
	for i, x := range list {
		values[i] = oid(x)
	}
	return values
}

// VariadicElement returns the type of the arguments that a variadic parameter of type typ collects, or InvalidOID if
// a variadic parameter cannot have that type.
func VariadicElement(typ engine.OID) engine.OID {
	if table, array := engine.TypedTable(typ); array {
		return engine.RowType(table)
	}

	switch pgtypes.OID(typ) {
	case pgtypes.Any:
		return typ
	case pgtypes.AnyArray:
		return engine.OID(pgtypes.AnyElement)
	case pgtypes.AnyCompatibleArray:
		return engine.OID(pgtypes.AnyCompatible)
	}

	return engine.OID(pgtypes.ElemOf(pgtypes.OID(typ)))
}

// definedFunctions yields the rows of pg_proc for user-defined functions.
func definedFunctions(env Env, list []*engine.Function) Rows {
	return each(list, func(row []value, f *engine.Function) {
		var modes, names, settings []value
		var defaults []string
		variadic := engine.InvalidOID
		named := false
		inputs := f.InputTypes()
		for _, p := range f.Params {
			modes = append(modes, char(p.Mode))
			names = append(names, text(p.Name))
			named = named || p.Name != ""
			if p.Default != "" {
				defaults = append(defaults, p.Default)
			}
			if p.Mode == 'v' {
				variadic = VariadicElement(p.Type)
			}
		}

		for _, p := range f.Settings {
			settings = append(settings, text(p.Name+"="+p.Value))
		}

		hasModes := slices.ContainsFunc(f.Params, func(p engine.FunctionParam) bool { return p.Mode != 'i' })
		language, _ := languageOID(f.Language)
		copy(row, []value{
			oid(f.OID), text(f.Name), oid(f.Schema), oid(f.Owner), oid(language),
			float(float64(f.Cost)), float(float64(f.Rows)),
			oid(variadic), pgtypes.NewReg(0, ""), char(f.Noun()[0]), flag(f.SecurityDefiner),
			flag(f.Leakproof), flag(f.Strict),
			flag(f.ReturnsSet), char(f.Volatility), char(f.Parallel), num(int64(len(inputs))),
			num(int64(len(defaults))), oid(f.Result),
			oidVector(inputs), nullUnless(hasModes, pgtypes.List(pgtypes.Oid, oidValues(f.Types()[1:]))),
			nullUnless(hasModes, pgtypes.List(pgtypes.Char, modes)),
			nullUnless(named, pgtypes.List(pgtypes.Text, names)),
			nullUnless(defaults != nil, text(strings.Join(defaults, listMark))), null, // protrftypes
			text(f.Body), nullUnless(f.Binary != "", text(f.Binary)), standardBody(f),
			nullUnless(settings != nil, pgtypes.List(pgtypes.Text, settings)), ACL(env.Catalog(), f.ACL),
		})
	})
}

// standardBody returns prosqlbody. PostgreSQL shows its syntax tree there, and seqd shows the source text.
func standardBody(f *engine.Function) value {
	if f.Standard == nil {
		return null
	}
	return text(f.Standard.Query)
}

func nullUnless(present bool, v value) value {
	if !present {
		return null
	}
	return v
}

// procRows yields the rows of the extension's functions, followed by those of the given user-defined functions.
func procRows(env Env, extension Rows, list []*engine.Function) Rows {
	if len(list) == 0 {
		return extension
	}
	return chain(extension, func() Rows { return definedFunctions(env, list) })
}

// expressionDependencies returns the dependencies of an object on the objects that its expressions call or name.
func expressionDependencies(class, object engine.OID, texts ...string) (list []dependency) {
	for _, function := range engine.FunctionsIn(texts...) {
		list = append(list, dependency{class: class, object: object, refClass: procCatalog, ref: function, kind: 'n'})
	}
	for _, relation := range engine.RelationsNamed(texts...) {
		list = append(list, dependency{class: class, object: object, refClass: classCatalog, ref: relation, kind: 'n'})
	}
	for _, r := range engine.ConstantUses(texts...) {
		d := dependency{class: class, object: object, refClass: engine.OID(r.Class), ref: r.OID, kind: 'n'}
		if !slices.Contains(list, d) {
			list = append(list, d)
		}
	}

	return list
}

// functionDependencies returns the dependencies of a function.
func functionDependencies(f *engine.Function) (list []dependency) {
	add := func(class, ref engine.OID) {
		d := (dependency{class: procCatalog, object: f.OID, refClass: class, ref: ref, kind: 'n'})
		if !slices.Contains(list, d) {
			list = append(list, d)
		}
	}

	add(namespaceCatalog, f.Schema)
	if language, _ := languageOID(f.Language); f.Language == engine.LanguagePLpgSQL {
		add(languageCatalog, language)
	}

	for _, typ := range f.Types() {
		if droppableType(typ) || typedTable(typ) != engine.InvalidOID {
			add(typeCatalog, typ)
		}
	}

	for _, p := range f.Params {
		pgtypes.ReplaceMarks(p.Default, func(mark pgtypes.OID) string {
			if ref := engine.OID(mark); engine.IsFunctionOID(ref) {
				add(procCatalog, ref)
			} else if droppableType(ref) {
				add(typeCatalog, ref)
			}
			return ""
		})

		for _, sequence := range engine.RelationsNamed(p.Default) {
			add(classCatalog, sequence)
		}
		for _, r := range engine.ConstantUses(p.Default) {
			add(engine.OID(r.Class), r.OID)
		}
	}

	for _, u := range f.BodyUses() {
		if u.Sub == 0 {
			add(engine.OID(u.Class), u.OID)
		} else {
			list = append(list, dependency{
				class:     procCatalog,
				object:    f.OID,
				refClass:  classCatalog,
				ref:       u.OID,
				refColumn: int16(u.Sub),
				kind:      'n',
			})
		}
	}

	return list
}

// withFunctions adds the wanted dependencies of the given functions to rows.
func withFunctions(rows Rows, functions []*engine.Function, want func(*dependency) bool) Rows {
	if len(functions) == 0 {
		return rows
	}
	return chain(rows, func() Rows {
		return each(slices.DeleteFunc(flat(functions, functionDependencies),
			func(d dependency) bool { return !want(&d) }), dependRow)
	})
}

// functionsOn returns the functions that may depend on an object.
func functionsOn(db *engine.Database, ref engine.OID) []*engine.Function {
	switch language, _ := languageOID(engine.LanguagePLpgSQL); {
	case ref == language:
		return collect(db.Functions)
	case typedTable(ref) != engine.InvalidOID:
		ref = engine.RowType(typedTable(ref))
	case droppableType(ref):
		ref &^= engine.ArrayTypes
	}

	return db.FunctionsOn(ref)
}

// userTriggerDependencies returns the dependencies of a table's user-defined triggers.
func userTriggerDependencies(t *engine.Table) (list []dependency) {
	const class = engine.OID(engine.ClassTrigger)
	for i := range t.Triggers {
		x := &t.Triggers[i]
		if x.Function >= engine.FirstNormalObjectID {
			list = append(list, dependency{
				class:    class,
				object:   x.OID,
				refClass: procCatalog,
				ref:      x.Function,
				kind:     'n',
			})
		}

		list = append(list, dependency{class: class, object: x.OID, refClass: classCatalog, ref: t.OID, kind: 'a'})
		for _, n := range slices.Concat(x.Columns, x.WhenColumns) {
			list = append(list, dependency{
				class:     class,
				object:    x.OID,
				refClass:  classCatalog,
				ref:       t.OID,
				refColumn: n,
				kind:      'n',
			})
		}

		list = append(list, expressionDependencies(class, x.OID, x.When)...)
	}

	return list
}

package builtin

import (
	"maps"
	"slices"
	"strings"
	"sync"

	"seqd/engine"
	"seqd/server/sql/pgtypes"
)

// Extension is an extension that comes with PostgreSQL 15 or seqd, as its control file describes it.
type Extension struct {
	Name     string
	Version  string   // Default version, which CREATE EXTENSION installs.
	Versions []string // All installable versions, sorted as strings.
	// Superuser means that only a superuser can create the extension, unless it is also Trusted.
	Superuser, Trusted, Relocatable bool
	Schema                          string // Required schema; "" if any schema is allowed.
	Requires                        string
	Comment                         string
}

// supportedExtensions lists the extensions that can be created. Those without functions or types only affect how rows
// are stored, indexed or counted, so they have no effect in seqd.
var supportedExtensions = map[string]bool{
	"plpgsql": true, "btree_gin": true, "btree_gist": true, "pg_prewarm": true,
	"pg_stat_statements": true, "pg_trgm": true,
	"pgcrypto": true, "uuid-ossp": true, "citext": true, "hstore": true, engine.KeysExtension: true,
}

// Supported reports whether the extension can be created in seqd.
func (x *Extension) Supported() bool { return supportedExtensions[x.Name] }

type extensionTables struct {
	list      []*Extension
	byName    map[string]*Extension
	functions map[string][]*Function
	operators map[string][]*Operator
	casts     map[castKey]*Cast
	members   map[uint32]ExtensionMember
	opClasses []OpClass
	keys      []*Function // The functions of seqd_keys.
}

// ExtensionMember is a function, operator, operator class or type that belongs to an extension.
type ExtensionMember struct {
	Extension, Name string
	Args            string // Argument types, such as "(text,text)"; "" if the member is not a function.
	Operator        bool
}

// OID returns the OID of an operator class, or the OID that stands for an operator's name in stored expressions.
func (m ExtensionMember) OID() uint32 { return uint32(engine.ExtensionOID(m.Extension + "." + m.Name)) }

var extensions = sync.OnceValue(func() *extensionTables {
	t := &extensionTables{
		byName:    map[string]*Extension{},
		functions: map[string][]*Function{},
		members:   map[uint32]ExtensionMember{},
		operators: map[string][]*Operator{},
		casts:     map[castKey]*Cast{},
	}
	lines("extensions", func(f []string) {
		x := t.byName[f[0]]
		if x == nil {
			x = &Extension{
				Name:        f[0],
				Version:     f[2],
				Superuser:   f[3] == "t",
				Trusted:     f[4] == "t",
				Relocatable: f[5] == "t",
				Schema:      strings.Trim(f[6], null),
				Requires:    arrayText(f[7]),
				Comment:     f[8],
			}
			t.byName[x.Name] = x
			t.list = append(t.list, x)
		}
		x.Versions = append(x.Versions, f[1])
	})

	lines("extension_functions", func(f []string) {
		fn := &Function{
			Extension:  f[0],
			Name:       f[1],
			Source:     f[2],
			Kind:       'f',
			Args:       nums(f[3]),
			Result:     num(f[4]),
			Volatility: f[5][0],
			Strict:     f[6] == "t",
		}
		fn.OID = uint32(engine.ExtensionOID(f[0] + "." + f[1] + "(" + f[3] + ")"))
		fn.names(nil, "", quotedNames(f[7]))
		t.addFunction(fn)
	})

	lines("extension_opclasses", t.addOpClass)
	t.addCitext(pgtypes.Citext)
	t.addCitext(pgtypes.CitextUnicode)
	t.addHstore()
	t.addKeys()

	return t
})

func (t *extensionTables) addFunction(fn *Function) {
	t.functions[fn.Name] = append(t.functions[fn.Name], fn)
	args := make([]string, len(fn.Args))
	for i, typ := range fn.Args {
		args[i] = pgtypes.Format(typ)
	}
	t.members[fn.OID] = ExtensionMember{
		Extension: fn.Extension,
		Name:      fn.Name,
		Args:      "(" + strings.Join(args, ",") + ")",
	}
}

// Extensions returns all extensions, sorted by name. The caller must not modify the slice.
func Extensions() []*Extension { return extensions().list }

// FindExtension returns the extension with the given name.
func FindExtension(name string) (*Extension, bool) {
	x, ok := extensions().byName[name]
	return x, ok
}

// ExtensionFunctions returns the functions with the given name from all extensions.
func ExtensionFunctions(name string) []*Function { return extensions().functions[name] }

// ExtensionMemberByOID returns the extension member with the given OID.
func ExtensionMemberByOID(oid uint32) (ExtensionMember, bool) {
	m, ok := extensions().members[oid]
	return m, ok
}

// ExtensionOperators returns the operators with the given name from all extensions.
func ExtensionOperators(name string) []*Operator { return extensions().operators[name] }

// AllExtensionFunctions returns the functions of all extensions, in no particular order.
func AllExtensionFunctions() []*Function {
	return slices.Concat(slices.Collect(maps.Values(extensions().functions))...)
}

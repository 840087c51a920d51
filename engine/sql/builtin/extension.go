package builtin

import (
	"strings"
	"sync"

	"seqd/engine"
	"seqd/engine/sql/pgtypes"
)

// Extension is an extension that comes with PostgreSQL 15, as its control file describes it.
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

// supportedExtensions lists the extensions that can be created. Those without functions only affect how rows are
// stored, indexed or counted, so they have no effect in seqd.
var supportedExtensions = map[string]bool{
	"plpgsql": true, "btree_gin": true, "btree_gist": true, "pg_prewarm": true, "pg_stat_statements": true, "pg_trgm": true,
	"pgcrypto": true, "uuid-ossp": true,
}

// Supported reports whether the extension can be created in seqd.
func (x *Extension) Supported() bool { return supportedExtensions[x.Name] }

type extensionTables struct {
	list      []*Extension
	byName    map[string]*Extension
	functions map[string][]*Function
	members   map[uint32]ExtensionMember
}

// ExtensionMember is a function or an operator class that belongs to an extension.
type ExtensionMember struct {
	Extension, Name string
	Args            string // Argument types, such as "(text,text)"; "" for an operator class.
}

// opClasses are the operator classes for text of extensions, by method and name.
var opClasses = map[[2]string]ExtensionMember{
	{"gin", "gin_trgm_ops"}: {"pg_trgm", "gin_trgm_ops", ""}, {"gist", "gist_trgm_ops"}: {"pg_trgm", "gist_trgm_ops", ""},
}

func (m ExtensionMember) oid() uint32 { return uint32(engine.ExtensionOID(m.Extension + "." + m.Name)) }

var extensions = sync.OnceValue(func() *extensionTables {
	t := &extensionTables{byName: map[string]*Extension{}, functions: map[string][]*Function{}, members: map[uint32]ExtensionMember{}}
	lines("extensions", func(f []string) {
		x := t.byName[f[0]]
		if x == nil {
			x = &Extension{Name: f[0], Version: f[2], Superuser: f[3] == "t", Trusted: f[4] == "t", Relocatable: f[5] == "t",
				Schema: strings.Trim(f[6], null), Requires: arrayText(f[7]), Comment: f[8]}
			t.byName[x.Name], t.list = x, append(t.list, x)
		}
		x.Versions = append(x.Versions, f[1])
	})
	lines("extension_functions", func(f []string) {
		fn := &Function{
			Extension: f[0], Name: f[1], Source: f[2], Kind: 'f', Args: nums(f[3]), Result: num(f[4]), Volatility: f[5][0], Strict: f[6] == "t",
		}
		fn.OID = uint32(engine.ExtensionOID(f[0] + "." + f[1] + "(" + f[3] + ")"))
		fn.names(nil, "", quotedNames(f[7]))
		t.functions[fn.Name] = append(t.functions[fn.Name], fn)
		args := make([]string, len(fn.Args))
		for i, typ := range fn.Args {
			args[i] = pgtypes.Format(typ)
		}
		t.members[fn.OID] = ExtensionMember{fn.Extension, fn.Name, "(" + strings.Join(args, ",") + ")"}
	})
	for _, m := range opClasses {
		t.members[m.oid()] = m
	}
	return t
})

// Extensions returns all extensions, sorted by name. The caller must not modify the slice.
func Extensions() []*Extension { return extensions().list }

// FindExtension returns the extension with the given name.
func FindExtension(name string) (*Extension, bool) {
	x, ok := extensions().byName[name]
	return x, ok
}

// ExtensionFunctions returns the functions with the given name from all extensions.
func ExtensionFunctions(name string) []*Function { return extensions().functions[name] }

// ExtensionMemberByOID returns the extension function or operator class with the given OID.
func ExtensionMemberByOID(oid uint32) (ExtensionMember, bool) {
	m, ok := extensions().members[oid]
	return m, ok
}

// ExtensionOpClass returns the OID of the named operator class that an extension provides for an index method.
func ExtensionOpClass(method, name string) (oid uint32, ok bool) {
	m, ok := opClasses[[2]string{method, name}]
	return m.oid(), ok
}

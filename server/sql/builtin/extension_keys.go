package builtin

import (
	"fmt"
	"slices"
	"strings"

	"seqd/engine"
	"seqd/server/sql/pgtypes"
)

// addKeys declares seqd's own extension seqd_keys (see package keyext). Every function is available, whichever
// version of the extension is installed. None is strict, because the sequence option "keys" makes NULL an error.
func (t *extensionTables) addKeys() {
	x := &Extension{
		Name:      engine.KeysExtension,
		Version:   "1.1",
		Versions:  []string{"1.0", "1.1"},
		Superuser: true,
		Trusted:   true,
		Comment:   "counters per key and idempotent requests for sequences",
	}
	t.byName[x.Name] = x
	t.list = append(t.list, x)
	slices.SortFunc(t.list, func(a, b *Extension) int { return strings.Compare(a.Name, b.Name) })

	declare := func(name, source string, result pgtypes.OID, names string, args ...pgtypes.OID) *Function {
		fn := &Function{
			Extension:  x.Name,
			Name:       name,
			Source:     x.Name + "." + source,
			Kind:       'f',
			Volatility: 'v',
			Result:     result,
			Args:       args,
			OID:        uint32(engine.ExtensionOID(fmt.Sprint(x.Name, ".", name, args))),
		}
		fn.names(nil, "", strings.Fields(names))
		t.addFunction(fn)
		t.keys = append(t.keys, fn)
		return fn
	}

	declare("nextval", "nextval", pgtypes.Int8, "sequence key", pgtypes.Regclass, pgtypes.Text)
	declare("nextval", "nextval_request", pgtypes.Int8, "sequence key request",
		pgtypes.Regclass, pgtypes.Text, pgtypes.Text)
	declare("nextvals", "nextvals", pgtypes.ArrayOf(pgtypes.Int8), "sequence keys", pgtypes.Regclass, pgtypes.TextArray)

	// There must be no variant with a single key. It would capture calls with untyped arrays, because text is a
	// preferred type, and would use the text of the whole array as the key.
	declare("nextvals", "nextvals_requests", pgtypes.ArrayOf(pgtypes.Int8), "sequence keys requests",
		pgtypes.Regclass, pgtypes.TextArray, pgtypes.TextArray).Origin = KeysUpdate
}

// KeysFunctions returns the functions of the extension seqd_keys. Unlike the functions of other extensions, they
// are listed in pg_proc. The caller must not modify the slice.
func KeysFunctions() []*Function { return extensions().keys }

// KeysFunctionByOID returns the function of seqd_keys with the given OID.
func KeysFunctionByOID(oid uint32) (*Function, bool) {
	for _, fn := range KeysFunctions() {
		if fn.OID == oid {
			return fn, true
		}
	}
	return nil, false
}

// withDefault gives the last input parameter of a function a default value.
func withDefault(fn *Function, expression string) *Function {
	fn.Defaults = 1
	fn.DefaultText = expression
	return fn
}

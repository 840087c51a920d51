package builtin

import (
	"iter"
	"sync"

	"seqd/engine"
	"seqd/server/sql/pgtypes"
)

// BTree is the OID of the btree access method.
const BTree = 403

// equalStrategy is the number of = in B-tree operator families (BTEqualStrategyNumber).
const equalStrategy = 3

// BinaryCoercible reports whether values of type source can be used as type target without conversion
// (IsBinaryCoercible).
func BinaryCoercible(source, target pgtypes.OID) bool {
	t, _ := pgtypes.TypeByOID(source)
	switch {
	case source == target, target == pgtypes.Any:
		return true
	case t == nil:
		return false
	}

	switch target {
	case pgtypes.AnyArray:
		return t.Elem != 0 && t.Len == -1
	case pgtypes.AnyEnum:
		return t.Kind == 'e'
	case pgtypes.AnyRange:
		return t.Kind == 'r'
	case pgtypes.AnyMultirange:
		return t.Kind == 'm'
	case pgtypes.Record:
		return t.Kind == 'c'
	}

	c, ok := FindCast(source, target)
	return ok && c.Method == 'b' && c.Context == 'i'
}

// OpClass is an operator class that is built in or belongs to an extension.
type OpClass struct {
	OID, Method, Family uint32
	Name                string
	Extension           string      // "" if the class is built in.
	Takes               pgtypes.OID // Input type; 0 for the type that the extension provides.
	Stores              pgtypes.OID // Type of the index entries; 0 if it is the input type, or unknown to seqd.
	Default             bool
}

// addOpClass adds a recorded operator class of an extension. Each of them has a family of the same name.
func (t *extensionTables) addOpClass(f []string) {
	m := ExtensionMember{Extension: f[0], Name: f[1]}
	id := f[0] + "." + f[1] + " using " + f[2]
	c := OpClass{
		OID:       m.OID(),
		Method:    num(f[2]),
		Family:    uint32(engine.ExtensionOID(id + " family")),
		Name:      m.Name,
		Extension: m.Extension,
		Takes:     num(f[3]),
		Stores:    num(f[4]),
		Default:   f[5] == "t",
	}
	if _, taken := t.members[c.OID]; taken { // Another method has a class of the same name.
		c.OID = uint32(engine.ExtensionOID(id))
	}

	t.members[c.OID] = m
	t.opClasses = append(t.opClasses, c)
}

// opClasses lists the built-in operator classes, followed by those of all extensions.
var opClasses = sync.OnceValue(func() (list []OpClass) {
	r, _ := FindRelation("", "pg_opclass")
	for _, row := range r.Rows() {
		get := func(column string) pgtypes.Value { return row[r.ColumnAt(column)] }
		list = append(list, OpClass{
			OID:     get("oid").OID(),
			Method:  get("opcmethod").OID(),
			Family:  get("opcfamily").OID(),
			Name:    get("opcname").Text(),
			Takes:   get("opcintype").OID(),
			Stores:  get("opckeytype").OID(),
			Default: get("opcdefault").Bool(),
		})
	}
	return append(list, extensions().opClasses...)
})

// OpClassesOf returns the operator classes of an extension.
func OpClassesOf(extension string) iter.Seq[*OpClass] {
	return func(yield func(*OpClass) bool) {
		list := extensions().opClasses
		for i := range list {
			if list[i].Extension == extension && !yield(&list[i]) {
				return
			}
		}
	}
}

// FindOpClass returns an access method's operator class with the given name. Its extension need not be installed.
func FindOpClass(method uint32, name string) (OpClass, bool) {
	for _, c := range opClasses() {
		if c.Method == method && c.Name == name {
			return c, true
		}
	}
	return OpClass{}, false
}

// IsFor reports whether typ is exactly the input type of the class.
func (c *OpClass) IsFor(typ pgtypes.OID) bool {
	if c.Takes != 0 {
		return c.Takes == typ
	}
	t, ok := pgtypes.TypeByOID(typ)
	return ok && t.Extension == c.Extension && !t.IsArray
}

// DefaultOpClass returns an access method's default operator class for a type (GetDefaultOpClass). Its extension need
// not be installed. Its OID is 0 if there is no such class.
func DefaultOpClass(method uint32, typ pgtypes.OID) OpClass {
	return defaultOpClasses.get(method, typ, findDefaultOpClass)
}

func findDefaultOpClass(method uint32, typ pgtypes.OID) (class OpClass) {
	for _, c := range opClasses() {
		if c.Method != method || !c.Default {
			continue
		}
		if c.IsFor(typ) {
			return c
		}
		if t, ok := pgtypes.TypeByOID(c.Takes); ok && BinaryCoercible(typ, c.Takes) && (class.OID == 0 || t.Preferred) {
			class = c
		}
	}

	return class
}

// KeyOperators holds the equality operators of a foreign key column, as stored in pg_constraint. Mixed compares the
// referenced type with the referencing type, Key compares two referenced values, and Foreign compares two
// referencing values.
//
// Mixed and Foreign are 0 if the operator family of the referenced type does not support the referencing type. The
// referencing values must then be converted to Takes, and Key is used for all comparisons.
type KeyOperators struct {
	Takes               pgtypes.OID // Input type of the referenced key's operator class.
	Mixed, Key, Foreign uint32
}

// FindKeyOperators returns the operators for a foreign key of type foreign that references a column of type key.
func FindKeyOperators(key, foreign pgtypes.OID) KeyOperators {
	return keyOperators.get(key, foreign, findKeyOperators)
}

func findKeyOperators(key, foreign pgtypes.OID) (k KeyOperators) {
	if pgtypes.IsCitext(key) || key == pgtypes.Hstore {
		return KeyOperators{
			Takes: key,
			Key:   ExtensionMember{Extension: extensions().members[key].Extension, Name: "="}.OID(),
		}
	}

	class := DefaultOpClass(BTree, key)
	if class.OID == 0 {
		return k
	}

	family := class.Family
	k.Takes = class.Takes
	k.Key = equality(family, k.Takes, k.Takes)

	if mixed, own := equality(family, k.Takes, foreign), equality(family, foreign, foreign); mixed != 0 && own != 0 {
		k.Mixed = mixed
		k.Foreign = own
	}

	return k
}

// equality returns the = operator of a B-tree operator family for two types, or 0 if the family has none.
func equality(family uint32, left, right pgtypes.OID) uint32 {
	r, _ := FindRelation("", "pg_amop")
	of := r.ColumnAt("amopfamily")
	l := r.ColumnAt("amoplefttype")
	rt := r.ColumnAt("amoprighttype")
	strategy := r.ColumnAt("amopstrategy")
	op := r.ColumnAt("amopopr")
	for _, row := range r.Rows() {
		if row[of].OID() == family && row[strategy].Int() == equalStrategy &&
			row[l].OID() == left && row[rt].OID() == right {
			return row[op].OID()
		}
	}

	return 0
}

// pairCache stores the results of a search through the recorded catalogs, by a pair of OIDs. Every row of pg_index
// and every foreign key in pg_constraint needs such a result.
type pairCache[V any] struct{ results sync.Map }

var (
	defaultOpClasses pairCache[OpClass]
	keyOperators     pairCache[KeyOperators]
)

// get returns find(a, b). It stores only the results for built-in objects, which bounds the size of the cache.
func (c *pairCache[V]) get(a, b uint32, find func(a, b uint32) V) V {
	const firstUserOID = 16384
	key := uint64(a)<<32 | uint64(b)
	if v, ok := c.results.Load(key); ok {
		return v.(V)
	}

	v := find(a, b)
	if max(a, b) < firstUserOID {
		c.results.Store(key, v)
	}

	return v
}

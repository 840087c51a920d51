package query

import (
	"slices"

	"seqd/engine"
	"seqd/server/sql/builtin"
	"seqd/server/sql/keyext"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

// keysRelation is a virtual table of the extension seqd_keys.
type keysRelation struct {
	definition *heapRelation
	table      keyext.Table
}

// virtualRelation returns r itself, or a keysRelation if r is a table of seqd_keys.
func (a *analyzer) virtualRelation(r Relation) Relation {
	if heap, ok := r.(*heapRelation); ok {
		if table := keyext.TableOf(a.s.Database(), heap.t); table != "" {
			a.tables = append(a.tables, heap.t.OID) // The statement then has a snapshot, which holds its keyext.Reader.
			a.readsKeys = true
			return &keysRelation{heap, table}
		}
	}

	return r
}

// assumedKeys is the size that the planner assumes. It is large, so that a join looks keys up instead of copying
// them into a hash table.
const assumedKeys = 1_000_000

func (r *keysRelation) OID() engine.OID           { return r.definition.OID() }
func (r *keysRelation) Schema() engine.OID        { return r.definition.Schema() }
func (r *keysRelation) Columns() []RelationColumn { return r.definition.Columns() }
func (r *keysRelation) RowType() pgtypes.OID      { return r.definition.RowType() }
func (r *keysRelation) Size(Session) int          { return assumedKeys }
func (r *keysRelation) Indexed(column int) bool   { return column < len(r.Columns())-1 }

func (r *keysRelation) Scan(s Session) (Scan, error) {
	return r.scan(s, keyext.Filter{}, s.Interrupted)
}

func (r *keysRelation) Lookup(s Session, column int, key value) (Scan, error) {
	var filter keyext.Filter
	filter[column] = []value{key}
	return r.scan(s, filter, s.Interrupted)
}

func (r *keysRelation) scan(s Session, filter keyext.Filter, tick func() error) (Scan, error) {
	var reader *keyext.Reader
	if statement, ok := s.(*snapshot); ok {
		reader = &statement.keys
	} else {
		reader = &keyext.Reader{Own: s.OwnKeyChanges()}
	}

	scan, err := reader.Scan(s, r.table, filter, tick)
	if err == nil && s.DumpProgress() != nil {
		scan.ForDump()
	}

	return scan, err
}

// lookUpAll is like Lookup, but also uses the conditions of src on the other columns of the primary key. The
// iterator still checks those conditions.
func (r *keysRelation) lookUpAll(f *frame, src *relationSource, key value) (Scan, error) {
	var filter keyext.Filter
	filter[src.key.column] = []value{key}
	own := ownSlots(src)
	for _, c := range src.filter {
		k := src.keyOf(c, own)
		if k == nil || filter[k.column] != nil || f.joins.suspends(c) || isVolatile(c) {
			continue
		}

		v, err := k.e.eval(f)
		switch {
		case err != nil:
			return nil, err
		case v.IsNull():
			filter[k.column] = []value{}
		case k.any:
			filter[k.column] = append([]value{}, distinctKeys(k.e.typ(), v.Array().Elems)...)
		default:
			filter[k.column] = []value{v}
		}
	}

	// A lookup takes one step without a row for each column of the filter. Any further steps are wasted.
	steps := 0
	return r.scan(f.Session, filter, func() error {
		steps++
		if steps > len(filter) {
			f.joins.visited++ // A join replaces wasteful lookups with a hash table.
		}
		return f.tick()
	})
}

// keysHint returns the hint for a call that matches no function, if the call looks like one of seqd_keys. Otherwise
// it returns "".
func (s *scope) keysHint(c *parser.FuncCall, inputs []pgtypes.OID) string {
	name := c.Name[len(c.Name)-1]
	at := slices.IndexFunc(builtin.KeysFunctions(), func(fn *builtin.Function) bool {
		return fn.Name == name && len(fn.Args) == len(inputs)
	})
	if at < 0 {
		return ""
	}

	db := s.a.s.Database()
	fn := builtin.KeysFunctions()[at]
	x, installed := db.Extension(keyext.Name)
	switch {
	case !installed && matching([]candidate{{fn: fn, args: fn.Args}}, inputs) == nil:
		return ""
	case !installed:
		return "To use counters per key, run CREATE EXTENSION seqd_keys in this database."
	case !slices.Contains(s.functionsNamed(c.Name), fn):
		schema, _ := db.SchemaByOID(x.Schema)
		return "Extension seqd_keys is in schema \"" + schema.Name +
			"\". Qualify the function's name, or add that schema to search_path."
	case matching([]candidate{{fn: fn, args: fn.Args[:1]}}, inputs[:1]) == nil || c.ArgNames != nil:
		return ""
	case name == "nextvals" && len(inputs) == 3:
		return "The keys and the request IDs must be two arrays of type text[] that have the same length. Add an explicit cast, as in ARRAY[1, 2]::text[]."
	case name == "nextvals":
		return "The keys must be an array of type text[]. Add an explicit cast, as in ARRAY[1, 2]::text[]."
	}

	return "Keys and request IDs have type text. Add an explicit cast, as in tenant_id::text."
}

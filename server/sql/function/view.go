package function

import (
	"slices"

	"seqd/engine"
	"seqd/server/sql/pgtypes"
)

func init() {
	register(map[string]Func{"pg_relation_is_updatable": relationUpdatable, "pg_column_is_updatable": columnUpdatable})
}

// userView returns the user-defined view with the given OID.
func userView(s Session, oid uint32) (*engine.Table, bool) {
	t, ok := s.Database().TableByOID(engine.OID(oid))
	return t, ok && t.View != nil
}

// viewOfRule returns the view that a row of pg_rewrite defines, or nil.
func viewOfRule(s Session, rule uint32) *engine.Table {
	for t := range s.Database().TablesNaming(engine.OID(rule)) {
		if t.View != nil && t.View.Rule == engine.OID(rule) {
			return t
		}
	}
	return nil
}

// relationUpdatable implements pg_relation_is_updatable. The result has a bit for each kind of statement that can
// change the relation.
func relationUpdatable(s Session, _ *Call, a []Value) (Value, error) {
	const updates, inserts, deletes = 4, 8, 16
	rows := relationKind(s, engine.OID(a[0].OID())) == "table"
	values := rows
	if t, ok := userView(s, a[0].OID()); ok {
		var columns []int16
		rows, columns = s.Updatable(t)
		values = len(columns) > 0
	}

	switch {
	case values:
		return pgtypes.NewInt(updates | inserts | deletes), nil
	case rows:
		return pgtypes.NewInt(deletes), nil
	}

	return pgtypes.NewInt(0), nil
}

func columnUpdatable(s Session, _ *Call, a []Value) (Value, error) {
	if t, ok := userView(s, a[0].OID()); ok {
		_, columns := s.Updatable(t)
		return pgtypes.NewBool(slices.Contains(columns, int16(a[1].Int()))), nil
	}
	return pgtypes.NewBool(a[1].Int() > 0 && relationKind(s, engine.OID(a[0].OID())) == "table"), nil
}

// fileNode implements pg_relation_filenode. A view has no file.
func fileNode(s Session, _ *Call, a []Value) (Value, error) {
	if kind := relationKind(s, engine.OID(a[0].OID())); kind == "view" || kind == "" {
		return Value{}, nil
	}
	return a[0], nil
}

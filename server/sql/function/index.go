package function

import (
	"slices"
	"strings"

	"seqd/engine"
	"seqd/server/sql/builtin"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

func init() {
	register(map[string]Func{
		"pg_indexam_has_property": func(_ Session, _ *Call, a []Value) (Value, error) {
			return methodProperty(methodOf(a[0].OID()), strings.ToLower(a[1].Text())), nil
		},
		"pg_index_has_property": func(s Session, _ *Call, a []Value) (Value, error) {
			ix := indexShapeOf(s, a[0].OID())
			return indexProperty(ix.method, strings.ToLower(a[1].Text())), nil
		},
		"pg_index_column_has_property": func(s Session, _ *Call, a []Value) (Value, error) {
			return indexShapeOf(s, a[0].OID()).columnProperty(a[1].Int(), strings.ToLower(a[2].Text())), nil
		},
	})

	registerSets(map[string]SetFunc{"pg_get_keywords": keywords})
}

// accessMethods lists the built-in index access methods.
var accessMethods = []string{"btree", "hash", "gist", "gin", "spgist", "brin"}

func methodOf(oid uint32) string {
	if _, row := builtin.Row("pg_am", "oid", oid); row != nil && slices.Contains(accessMethods, row[1].Text()) {
		return row[1].Text()
	}
	return ""
}

// methodsWith reports whether an access method has a property. lists maps each property to the methods that have it.
// The result is NULL for a property that is not in lists.
func methodsWith(method, property string, lists map[string]string) Value {
	list, ok := lists[property]
	if !ok || method == "" {
		return Value{}
	}
	return pgtypes.NewBool(slices.Contains(strings.Fields(list), method))
}

func methodProperty(method, property string) Value {
	return methodsWith(method, property, map[string]string{
		"can_order": "btree", "can_unique": "btree", "can_multi_col": "btree gist gin brin",
		"can_exclude": "btree hash gist spgist", "can_include": "btree gist spgist",
	})
}

func indexProperty(method, property string) Value {
	return methodsWith(method, property, map[string]string{
		"clusterable": "btree gist", "index_scan": "btree hash gist spgist",
		"bitmap_scan": "btree hash gist gin spgist brin", "backward_scan": "btree hash",
	})
}

// indexShape holds the facts about an index that determine the properties of its columns.
type indexShape struct {
	method  string
	keys    []engine.IndexColumn
	columns int // number of columns, including INCLUDE columns
}

func indexShapeOf(s Session, oid uint32) indexShape {
	if ix, ok := s.Database().IndexByOID(engine.OID(oid)); ok {
		return indexShape{method: ix.Method, keys: ix.Columns, columns: len(ix.Columns) + len(ix.Include)}
	}

	r, row := builtin.Row("pg_index", "indexrelid", oid)
	if row == nil {
		return indexShape{}
	}

	n := len(row[r.ColumnAt("indkey")].Array().Elems)
	return indexShape{method: "btree", keys: make([]engine.IndexColumn, n), columns: n}
}

// columnProperty returns a property of an index column, as PostgreSQL's indexam_property does. For gist and spgist, the
// true result depends on the operator class, which columnProperty ignores.
func (ix indexShape) columnProperty(column int64, property string) Value {
	if column <= 0 || column > int64(ix.columns) {
		return Value{}
	}

	key := column <= int64(len(ix.keys))
	switch property {
	case "returnable":
		return pgtypes.NewBool(ix.method == "btree")
	case "orderable":
		return pgtypes.NewBool(key && ix.method == "btree")
	case "distance_orderable":
		return pgtypes.NewBool(false)
	}

	if !key {
		return Value{}
	}

	c := ix.keys[column-1]
	ordered := map[string]bool{"asc": !c.Desc, "desc": c.Desc, "nulls_first": c.NullsFirst, "nulls_last": !c.NullsFirst}
	if is, ok := ordered[property]; ok {
		return pgtypes.NewBool(is && ix.method == "btree")
	}

	return methodsWith(ix.method, property, map[string]string{
		"search_array": "btree",
		"search_nulls": "btree gist spgist brin",
	})
}

// keywords implements pg_get_keywords.
func keywords(_ Session, c *Call, _ []Value) (Set, error) {
	var rows []Value
	for _, k := range parser.Keywords() {
		bare := "can be bare label"
		if !k.BareLabel {
			bare = "requires AS"
		}
		rows = append(rows, RecordOf(c.Out, []Value{pgtypes.NewText(k.Word), pgtypes.NewText(string(k.Class)),
			pgtypes.NewBool(k.BareLabel), pgtypes.NewText(keywordClasses[k.Class]), pgtypes.NewText(bare)}))
	}

	return fromList(rows, nil)
}

var keywordClasses = map[byte]string{
	'U': "unreserved", 'C': "unreserved (cannot be function or type name)",
	'T': "reserved (can be function or type name)", 'R': "reserved",
}

package function

import (
	"strconv"
	"strings"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/budget"
	"seqd/server/sql/jsontree"
	"seqd/server/sql/meter"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/scalar"
)

// These functions extract parts of json and jsonb values. An extracted part keeps its original text.
func init() {
	for _, kind := range []string{"json", "jsonb"} {
		registerMetered(map[string]scalar.MeteredFunc{
			kind + "_object_field":       getJSON(false, byKey),
			kind + "_object_field_text":  getJSON(true, byKey),
			kind + "_array_element":      getJSON(false, byIndex),
			kind + "_array_element_text": getJSON(true, byIndex),
			kind + "_extract_path":       getJSON(false, byPath),
			kind + "_extract_path_text":  getJSON(true, byPath),
			kind + "_typeof": func(m *meter.Meter, a []Value) (Value, error) {
				n, err := tree(m, a[0])
				if err != nil {
					return Value{}, err
				}
				return pgtypes.NewText(n.TypeName()), nil
			},
			kind + "_array_length": jsonLength,
			kind + "_strip_nulls":  stripNulls(kind == "jsonb"),
		})
	}

	for name, typ := range map[string]pgtypes.OID{
		"bool":    pgtypes.Bool,
		"numeric": pgtypes.Numeric,
		"int2":    pgtypes.Int2,
		"int4":    pgtypes.Int4,
		"int8":    pgtypes.Int8,
		"float4":  pgtypes.Float4,
		"float8":  pgtypes.Float8,
	} {
		registerMetered(map[string]scalar.MeteredFunc{"jsonb_" + name: castJSONB(typ)})
	}
}

// tree parses a json or jsonb argument for a caller that needs the contents of its strings.
func tree(m *meter.Meter, v Value) (*jsontree.Node, error) { return jsontree.Parse(m, v.Text(), true) }

func byKey(m *meter.Meter, n *jsontree.Node, key Value) *jsontree.Node { return n.Field(m, key.Text()) }

func byIndex(_ *meter.Meter, n *jsontree.Node, i Value) *jsontree.Node { return n.Element(i.Int()) }

func byPath(m *meter.Meter, n *jsontree.Node, path Value) *jsontree.Node {
	for _, step := range path.Array().Elems {
		if step.IsNull() || n == nil {
			return nil
		}

		if n.Kind == jsontree.Array {
			i, err := strconv.ParseInt(strings.TrimSpace(meter.Excerpt(step.Text())), 10, 32)
			if err != nil {
				return nil
			}
			n = n.Element(i)
			continue
		}

		n = n.Field(m, step.Text())
	}

	return n
}

func getJSON(text bool, get func(*meter.Meter, *jsontree.Node, Value) *jsontree.Node) scalar.MeteredFunc {
	return func(m *meter.Meter, a []Value) (Value, error) {
		n, err := tree(m, a[0])
		if err != nil {
			return Value{}, err
		}

		part := get(m, n, a[1])
		if part == nil {
			return Value{}, nil
		}

		return jsonPart(part, text), nil
	}
}

// jsonPart returns a part of a value, as JSON or as text.
func jsonPart(n *jsontree.Node, text bool) Value {
	switch {
	case text && n.Kind == jsontree.Null:
		return Value{}
	case text && n.Kind == jsontree.String:
		return pgtypes.NewText(detached(n.Text))
	}

	return pgtypes.NewText(detached(n.Raw))
}

// detached copies a short part of a document, so that the part does not keep the whole document in memory.
func detached(part string) string {
	if len(part) < budget.Long {
		return strings.Clone(part)
	}
	return part
}

func invalidJSON(format string, args ...any) error {
	return sqlstate.Errorf(sqlstate.InvalidParameterValue, format, args...)
}

func jsonLength(m *meter.Meter, a []Value) (Value, error) {
	n, err := tree(m, a[0])
	switch {
	case err != nil:
		return Value{}, err
	case n.Kind == jsontree.Object:
		return Value{}, invalidJSON("cannot get array length of a non-array")
	case n.Kind != jsontree.Array:
		return Value{}, invalidJSON("cannot get array length of a scalar")
	}

	return pgtypes.NewInt(int64(len(n.Items))), nil
}

func stripNulls(jsonb bool) scalar.MeteredFunc {
	return func(m *meter.Meter, a []Value) (Value, error) {
		n, err := tree(m, a[0])
		if err != nil {
			return Value{}, err
		}

		text := meter.String(n.AppendCompact(m, nil, true))
		if jsonb {
			return pgtypes.ParseJSONB(m, text)
		}

		return pgtypes.NewText(text), nil
	}
}

// castJSONB implements the casts from jsonb to scalar types, such as jsonb::integer.
func castJSONB(typ pgtypes.OID) scalar.MeteredFunc {
	names := [...]string{"null", "boolean", "numeric", "string", "array", "object"}
	return func(m *meter.Meter, a []Value) (Value, error) {
		n, err := tree(m, a[0])
		switch {
		case err != nil:
			return Value{}, err
		case typ == pgtypes.Bool && n.Kind == jsontree.Bool:
			return pgtypes.NewBool(n.Text == "true"), nil
		case typ == pgtypes.Bool || n.Kind != jsontree.Number:
			return Value{}, invalidJSON("cannot cast jsonb %s to type %s", names[n.Kind], pgtypes.Format(typ))
		}

		v, err := pgtypes.ParseText(pgtypes.Numeric, n.Text)
		if err != nil || typ == pgtypes.Numeric {
			return v, err
		}

		return scalar.Functions["numeric_"+pgName(typ)]([]Value{v})
	}
}

func pgName(typ pgtypes.OID) string {
	t, _ := pgtypes.TypeByOID(typ)
	return t.Name
}

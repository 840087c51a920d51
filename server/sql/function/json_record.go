package function

import (
	"strconv"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/jsontree"
	"seqd/server/sql/meter"
	"seqd/server/sql/namespace"
	"seqd/server/sql/pgtypes"
)

// These functions convert JSON to rows whose columns come from a column definition list.
func init() {
	for _, kind := range []string{"json", "jsonb"} {
		registerAnySize(map[string]Func{kind + "_to_record": func(s Session, c *Call, a []Value) (Value, error) {
			n, err := recordTree(s.Meter(), c, a)
			if err != nil {
				return Value{}, err
			}
			if n.Kind != jsontree.Object {
				return Value{}, invalidJSON("cannot call populate_composite on %s", notObject(n))
			}
			return populate(s, c, n, Value{})
		}})

		registerAnySizeSets(map[string]SetFunc{
			kind + "_to_recordset": func(s Session, c *Call, a []Value) (Set, error) {
				n, err := recordTree(s.Meter(), c, a)
				if err != nil || n == nil {
					return fromList(nil, err)
				}
				return recordSet(s, c, n, kind == "jsonb", Value{})
			},
		})
	}
}

// PopulateRecord implements json_populate_record and jsonb_populate_record. c.Out and c.Record describe the row type.
func PopulateRecord(s Session, c *Call, base, document Value) (Value, error) {
	if document.IsNull() {
		return base, nil
	}

	n, err := tree(s.Meter(), document)
	if err != nil {
		return Value{}, err
	}
	if n.Kind != jsontree.Object {
		return Value{}, invalidJSON("cannot call populate_composite on %s", notObject(n))
	}

	return populate(s, c, n, base)
}

// PopulateRecordSet is like PopulateRecord, for json_populate_recordset and jsonb_populate_recordset.
func PopulateRecordSet(s Session, c *Call, base, document Value) (Set, error) {
	n, err := recordTree(s.Meter(), c, []Value{document})
	if err != nil || n == nil {
		return fromList(nil, err)
	}
	return recordSet(s, c, n, c.Args[1] == pgtypes.JSONB, base)
}

func recordTree(m *meter.Meter, c *Call, a []Value) (*jsontree.Node, error) {
	if len(c.Record) == 0 {
		return nil, sqlstate.Errorf(sqlstate.FeatureNotSupported,
			"could not determine row type for result of %s", c.Fn.Name).
			WithHint("Provide a non-null record argument, or call the function in the FROM clause using a column definition list.")
	}
	if a[0].IsNull() {
		return nil, nil // json_to_recordset is not strict
	}

	return tree(m, a[0])
}

func notObject(n *jsontree.Node) string {
	if n.Kind == jsontree.Array {
		return "an array"
	}
	return "a scalar"
}

func recordSet(s Session, c *Call, n *jsontree.Node, jsonb bool, base Value) (Set, error) {
	switch {
	case n.Kind == jsontree.Object && !jsonb:
		return nil, invalidJSON("cannot call %s on an object", c.Fn.Name)
	case n.Kind != jsontree.Array && !jsonb:
		return nil, invalidJSON("cannot call %s on a scalar", c.Fn.Name)
	case n.Kind != jsontree.Array:
		return nil, invalidJSON("cannot call %s on a non-array", c.Fn.Name)
	}

	var rows []Value
	for _, item := range n.Items {
		if item.Kind != jsontree.Object {
			return nil, invalidJSON("argument of %s must be an array of objects", c.Fn.Name)
		}
		row, err := populate(s, c, item, base)
		if err != nil {
			return nil, err
		}
		rows = appendRow(s.Meter(), rows, row)
	}

	return fromNewList(s, rows)
}

// populate converts a JSON object to a row. It matches members to columns by name, and ignores other members. A column
// without a member keeps its value from the row base, which can be NULL.
func populate(s Session, c *Call, n *jsontree.Node, base Value) (Value, error) {
	row := make([]Value, len(c.Out))
	if r := base.Record(); r != nil {
		copy(row, r.Fields)
	}

	for i := range c.Record {
		var err error
		if item := n.Field(s.Meter(), c.Out[i].Name); item != nil {
			row[i], err = c.Record[i].populate(s, item, c.Out[i].Name)
		} else if !base.IsNull() {
			continue // The values of base are not checked again.
		}

		if check := c.Record[i].Check; check != nil && err == nil {
			row[i], err = check(s, row[i])
		}
		if err != nil {
			return Value{}, err
		}
	}

	return RecordOf(c.Out, row), nil
}

// read parses text as a value of the column's type.
func (c *RecordColumn) read(s Session, text string) (Value, error) {
	v, err := namespace.InputText(s, c.Type, text)
	if err != nil || v.IsNull() {
		return v, err
	}

	v, err = c.fitted(s, v)
	if v.Size() > len(text) {
		s.Meter().Grow(v.Size())
	}

	return v, err
}

func (c *RecordColumn) fitted(s Session, v Value) (Value, error) {
	if c.Fit == nil {
		return v, nil
	}
	return c.Fit(s, v)
}

// populate corresponds to PostgreSQL's populate_record_field, for types other than row types.
func (c *RecordColumn) populate(s Session, n *jsontree.Node, key string) (Value, error) {
	elem := pgtypes.ElemOf(c.Type)
	switch {
	case c.Type == pgtypes.JSON || c.Type == pgtypes.JSONB:
		if n.Kind == jsontree.Null {
			return Value{}, nil
		}
		return c.read(s, n.Raw)
	case elem == 0 || n.Kind == jsontree.Null || n.Kind == jsontree.String:
		text := jsonPart(n, true)
		if text.IsNull() {
			return Value{}, nil
		}
		return c.read(s, text.Text())
	case n.Kind != jsontree.Array:
		return Value{}, sqlstate.New(sqlstate.InvalidTextRepresentation, "expected JSON array").
			WithHint(`See the value of key "%s".`, key)
	}

	b := arrayBuilder{s: s, key: key, of: &RecordColumn{Type: elem}, out: &pgtypes.Array{Elem: elem}}
	if err := b.level(n, ""); err != nil {
		return Value{}, err
	}
	if len(b.out.Elems) == 0 {
		b.out.Dims = nil
	}

	return c.fitted(s, pgtypes.NewArray(b.out))
}

// arrayBuilder corresponds to PostgreSQL's populate_array. Nested JSON arrays become dimensions.
type arrayBuilder struct {
	s    Session
	key  string
	of   *RecordColumn
	out  *pgtypes.Array
	deep bool // the number of dimensions is known
}

func (b *arrayBuilder) level(n *jsontree.Node, path string) error {
	b.s.Meter().Grow(len(path))
	depth := 0
	for _, c := range path {
		if c == '[' {
			depth++
		}
	}

	switch {
	case depth < len(b.out.Dims):
		if int(b.out.Dims[depth].Len) != len(n.Items) {
			return sqlstate.New(sqlstate.InvalidTextRepresentation, "malformed JSON array").
				WithDetail("Multidimensional arrays must have sub-arrays with matching dimensions.")
		}
	default:
		b.out.Dims = append(b.out.Dims, pgtypes.Dim{Len: int32(len(n.Items)), Lower: 1})
	}

	for i, item := range n.Items {
		b.s.Meter().Tick(meter.Step + len(path))
		at := path + "[" + strconv.Itoa(i) + "]"
		if item.Kind == jsontree.Array && (!b.deep || depth+1 < len(b.out.Dims)) {
			if err := b.level(item, at); err != nil {
				return err
			}
			continue
		}

		if !b.deep {
			b.deep = true
		} else if depth+1 < len(b.out.Dims) {
			return b.expected(at)
		}

		v, err := b.of.populate(b.s, item, b.key)
		if err != nil {
			return err
		}

		b.out.Elems = meter.Append(b.s.Meter(), b.out.Elems, v)
	}

	return nil
}

func (b *arrayBuilder) expected(at string) error {
	return sqlstate.New(sqlstate.InvalidTextRepresentation, "expected JSON array").
		WithHint(`See the array element %s of key "%s".`, at, b.key)
}

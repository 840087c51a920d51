package function

import (
	"slices"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/jsontree"
	"seqd/server/sql/meter"
	"seqd/server/sql/pgtypes"
)

func init() { registerAnySize(map[string]Func{"pg_column_size": columnSize}) }

// Sizes in bytes of the headers that PostgreSQL puts before a variable-length value. In a table row, a short value has
// a short header.
const (
	longHeader  = 4
	shortHeader = 1
	shortMost   = 127 // maximum size of a short value, including its header
)

// columnSize returns the number of bytes that a value takes in PostgreSQL, before TOAST compression.
func columnSize(s Session, c *Call, a []Value) (Value, error) {
	typ := c.Args[0]
	switch {
	case a[0].IsNull():
		return Value{}, nil
	case typ == pgtypes.Unknown:
		return pgtypes.NewInt(int64(len(a[0].Text()) + 1)), nil
	}

	size, err := valueSize(s.Meter(), typ, a[0])
	if err != nil {
		return Value{}, err
	}
	if c.Column && a[0].Record() == nil {
		size = packed(typ, size)
	}

	return pgtypes.NewInt(int64(size)), nil
}

// packed returns the size of a value in a table row, given its size with a long header.
func packed(typ pgtypes.OID, size int) int {
	t, _ := pgtypes.TypeByOID(typ)
	if short := size - longHeader + shortHeader; t.Len < 0 && t.Storage != 'p' && short <= shortMost {
		return short
	}
	return size
}

// valueSize returns the size of a value that is not NULL, with a long header if its length varies.
func valueSize(m *meter.Meter, typ pgtypes.OID, v Value) (int, error) {
	m.Tick(meter.Step + len(v.Text()))
	defer m.Release(m.Mark())

	t, ok := pgtypes.TypeByOID(typ)
	switch {
	case v.Record() != nil:
		return recordSize(m, v.Record())
	case ok && t.Len > 0:
		return int(t.Len), nil
	case ok && t.IsArray && v.Array() != nil:
		return arraySize(m, t.Elem, v.Array())
	case typ == pgtypes.JSONB:
		return jsonbSize(m, treeB(m, v), longHeader, true), nil
	case !ok || t.Category == 'P':
		return 0, sqlstate.Errorf(sqlstate.FeatureNotSupported, "seqd does not support pg_column_size for type %s",
			pgtypes.Format(typ))
	}

	switch typ {
	case pgtypes.Bit, pgtypes.Varbit:
		return longHeader + 4 + (len(v.Text())+7)/8, nil
	case pgtypes.Text, pgtypes.Varchar, pgtypes.BPChar, pgtypes.Bytea, pgtypes.JSON:
		return longHeader + len(v.Text()), nil
	}

	m.Tick(v.Size())
	b, err := pgtypes.AppendStored(m, nil, typ, v)
	if err != nil {
		return 0, err
	}

	size := len(b)
	switch typ {
	case pgtypes.Numeric:
		size = numericSize(b)
	case pgtypes.Inet, pgtypes.Cidr:
		size -= 2 // The binary format has two bytes that are not stored: the type and the length.
	}

	return size + longHeader, nil
}

// aligned rounds the offset at up to the alignment that the typalign code align requires.
func aligned(at int, align byte) int {
	unit := map[byte]int{'s': 2, 'i': 4, 'd': 8}[align]
	if unit == 0 {
		return at
	}
	return (at + unit - 1) / unit * unit
}

// arraySize returns the size of an array: a header with the dimensions, a bitmap if an element is NULL, and the aligned
// elements.
func arraySize(m *meter.Meter, elem pgtypes.OID, a *pgtypes.Array) (int, error) {
	const header, dimension = 16, 8
	size := header + dimension*len(a.Dims)
	if slices.ContainsFunc(a.Elems, Value.IsNull) {
		size += (len(a.Elems) + 7) / 8
	}

	size = aligned(size, 'd')
	t, _ := pgtypes.TypeByOID(elem)
	for _, v := range a.Elems {
		if v.IsNull() {
			continue
		}
		n, err := valueSize(m, elem, v)
		if err != nil {
			return 0, err
		}
		size = aligned(size+n, t.Align)
	}

	return size, nil
}

// recordSize returns the size of a row: a header, a bitmap if a field is NULL, and the fields. Short fields are not
// aligned.
func recordSize(m *meter.Meter, r *pgtypes.RecordValue) (int, error) {
	const header = 23
	start := header
	if slices.ContainsFunc(r.Fields, Value.IsNull) {
		start += (len(r.Fields) + 7) / 8
	}

	start = aligned(start, 'd')
	size := 0
	for i, v := range r.Fields {
		if v.IsNull() {
			continue
		}

		n, err := valueSize(m, r.Types[i], v)
		if err != nil {
			return 0, err
		}

		t, _ := pgtypes.TypeByOID(r.Types[i])
		if short := packed(r.Types[i], n); short < n {
			size += short
		} else {
			size = aligned(size, t.Align) + n
		}
	}

	return start + size, nil
}

// jsonbSize returns the end offset of a jsonb value that starts at offset at. A container consists of a header, an
// entry for each key and value, and then the keys and values themselves. whole is true if n is the top-level value.
func jsonbSize(m *meter.Meter, n *jsontree.Node, at int, whole bool) int {
	const header, entry = 4, 4
	switch n.Kind {
	case jsontree.Array, jsontree.Object:
		at = aligned(at, 'i') + header + entry*(len(n.Keys)+len(n.Items))
		for _, key := range n.Keys {
			at += len(key)
		}
		for _, item := range n.Items {
			at = jsonbSize(m, item, at, false)
		}
		return at
	}

	if whole { // A top-level scalar is stored as an array of one element.
		at += header + entry
	}

	switch n.Kind {
	case jsontree.String:
		at += len(n.Text)
	case jsontree.Number:
		if v, err := pgtypes.ParseText(pgtypes.Numeric, n.Text); err == nil {
			size, _ := valueSize(m, pgtypes.Numeric, v)
			at = aligned(at, 'i') + size
		}
	}

	return at
}

// numericSize computes the stored size of a numeric from its binary format. A numeric takes two bytes for every four
// digits, plus a header. The header has a short form for small scales and weights.
func numericSize(binary []byte) int {
	const short, long = 2, 4
	weight := int16(uint16(binary[2])<<8 | uint16(binary[3]))
	scale := uint16(binary[6])<<8 | uint16(binary[7])
	digits := len(binary) - 8
	if scale > 63 || weight < -64 || weight > 63 {
		return digits + long
	}

	return digits + short
}

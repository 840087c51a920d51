package function

import (
	"strconv"
	"strings"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/jsontree"
	"seqd/server/sql/meter"
	"seqd/server/sql/pgtypes"
)

// These functions build json and jsonb from other values.
func init() {
	registerAnySize(map[string]Func{
		"to_json": func(s Session, c *Call, a []Value) (Value, error) {
			return toJSON(s, c, a, false)
		},
		"to_jsonb": toJSONB,
		"row_to_json": func(s Session, c *Call, a []Value) (Value, error) {
			return toJSON(s, c, a, false)
		},
		"row_to_json_pretty": func(s Session, c *Call, a []Value) (Value, error) {
			return toJSON(s, c, a, a[1].Bool())
		},
		"array_to_json": func(s Session, c *Call, a []Value) (Value, error) {
			return toJSON(s, c, a, false)
		},
		"array_to_json_pretty": func(s Session, c *Call, a []Value) (Value, error) {
			return toJSON(s, c, a, a[1].Bool())
		},
		"json_build_object":         buildObject(false),
		"jsonb_build_object":        buildObject(true),
		"json_build_array":          buildArray(false),
		"jsonb_build_array":         buildArray(true),
		"json_object":               objectOf(false),
		"jsonb_object":              objectOf(true),
		"json_object_two_arg":       objectOf(false),
		"jsonb_object_two_arg":      objectOf(true),
		"jsonb_build_object_noargs": constantText("{}"), "json_build_object_noargs": constantText("{}"),
		"jsonb_build_array_noargs": constantText("[]"), "json_build_array_noargs": constantText("[]"),
	})
}

func constantText(s string) Func {
	return func(Session, *Call, []Value) (Value, error) { return pgtypes.NewText(s), nil }
}

// jsonWriter writes values as JSON.
type jsonWriter struct {
	st  *pgtypes.Style
	m   *meter.Meter
	dst []byte
}

func (w *jsonWriter) write(s string) { w.dst = w.m.Write(w.dst, s) }
func (w *jsonWriter) quote(s string) { w.dst = jsontree.AppendString(w.m, w.dst, s) }

func writerOf(s Session) *jsonWriter {
	st := *s.Style()
	return &jsonWriter{st: &st, m: s.Meter()}
}

// value appends a value of any type (datum_to_json). If pretty is set, it puts line breaks between the elements of an
// array or the fields of a row.
func (w *jsonWriter) value(typ pgtypes.OID, v Value, pretty bool) {
	w.m.Tick(meter.Step)

	switch {
	case v.IsNull():
		w.write("null")
		return
	case v.Array() != nil && typ != pgtypes.Int2Vector && typ != pgtypes.OidVector:
		w.array(v.Array(), pretty)
		return
	case v.Array() != nil: // a vector is an array here
		w.array(v.Array(), pretty)
		return
	case v.Record() != nil:
		w.record(v.Record(), pretty)
		return
	}

	switch typ {
	case pgtypes.Hstore: // PostgreSQL converts it to a JSON object.
		pgtypes.ThrowOpaque("conversion to JSON", typ)
	case pgtypes.Bool:
		if v.Bool() {
			w.write("true")
		} else {
			w.write("false")
		}
	case pgtypes.Int2, pgtypes.Int4, pgtypes.Int8, pgtypes.Float4, pgtypes.Float8, pgtypes.Numeric:
		text := w.st.TextOf(typ, v)
		if strings.Trim(text, "-+.eE0123456789") != "" { // NaN, Infinity
			w.quote(text)
		} else {
			w.write(text)
		}
	case pgtypes.JSON, pgtypes.JSONB:
		w.write(v.Text())
	case pgtypes.Date, pgtypes.Timestamp, pgtypes.Timestamptz:
		w.quote(w.st.XMLSchema(typ, v))
	default:
		w.quote(w.st.TextOf(typ, v))
	}
}

func (w *jsonWriter) array(a *pgtypes.Array, pretty bool) {
	if len(a.Elems) == 0 {
		w.write("[]")
		return
	}
	at := 0
	w.dimension(a, a.Dims, &at, pretty)
}

func (w *jsonWriter) dimension(a *pgtypes.Array, dims []pgtypes.Dim, at *int, pretty bool) {
	sep := ","
	if pretty {
		sep = ",\n "
	}

	w.write("[")
	for i := range int(dims[0].Len) {
		if i > 0 {
			w.write(sep)
		}
		if len(dims) > 1 {
			w.dimension(a, dims[1:], at, false)
			continue
		}

		w.value(a.Elem, a.Elems[*at], false)
		*at++
	}

	w.write("]")
}

func (w *jsonWriter) record(r *pgtypes.RecordValue, pretty bool) {
	sep := ","
	if pretty {
		sep = ",\n "
	}

	w.write("{")
	for i, v := range r.Fields {
		if i > 0 {
			w.write(sep)
		}

		name := "f" + strconv.Itoa(i+1)
		if r.Names != nil {
			name = r.Names[i]
		}

		w.quote(name)
		w.write(":")
		w.value(r.Types[i], v, false)
	}

	w.write("}")
}

// key appends the text of a scalar value as an object key.
func (w *jsonWriter) key(typ pgtypes.OID, v Value) error {
	if v.Array() != nil || v.Record() != nil || typ == pgtypes.JSON || typ == pgtypes.JSONB {
		return sqlstate.New(sqlstate.InvalidParameterValue, "key value must be scalar, not array, composite, or json")
	}

	text := w.st.TextOf(typ, v)
	switch typ {
	case pgtypes.Bool:
		text = map[bool]string{true: "true", false: "false"}[v.Bool()]
	case pgtypes.Date, pgtypes.Timestamp, pgtypes.Timestamptz:
		text = w.st.XMLSchema(typ, v)
	}

	w.quote(text)
	return nil
}

// result returns what was written, as json or as jsonb.
func (w *jsonWriter) result(jsonb bool) (Value, error) {
	if jsonb {
		return pgtypes.ParseJSONB(w.m, meter.String(w.dst))
	}
	return pgtypes.NewText(meter.String(w.dst)), nil
}

func toJSON(s Session, c *Call, a []Value, pretty bool) (Value, error) {
	w := writerOf(s)
	w.value(c.Args[0], a[0], pretty)
	return w.result(false)
}

func toJSONB(s Session, c *Call, a []Value) (Value, error) {
	w := writerOf(s)
	w.value(c.Args[0], a[0], false)
	return w.result(true)
}

// typedArg is an argument of a VARIADIC "any" function.
type typedArg struct {
	typ pgtypes.OID
	v   Value
}

// anyArgs returns the arguments, or the elements of a VARIADIC array. null is true if the array itself is NULL.
func anyArgs(m *meter.Meter, c *Call, a []Value) (out []typedArg, null bool) {
	if c.Variadic {
		if a[0].IsNull() {
			return nil, true
		}
		arr := a[0].Array()
		for _, v := range arr.Elems {
			out = meter.Append(m, out, typedArg{arr.Elem, v})
		}
		return out, false
	}

	for i := range a {
		out = append(out, typedArg{c.Args[i], a[i]})
	}

	return out, false
}

func buildObject(jsonb bool) Func {
	return func(s Session, c *Call, a []Value) (Value, error) {
		args, null := anyArgs(s.Meter(), c, a)
		if null {
			return Value{}, nil
		}
		if len(args)%2 != 0 {
			return Value{}, sqlstate.New(sqlstate.InvalidParameterValue,
				"argument list must have even number of elements").
				WithHint("The arguments of %s must consist of alternating keys and values.", c.Fn.Name+"()")
		}

		w := writerOf(s)
		w.write("{")

		for i := 0; i < len(args); i += 2 {
			if args[i].v.IsNull() {
				e := sqlstate.Errorf(sqlstate.InvalidParameterValue, "argument %d cannot be null", i+1)
				if jsonb {
					return Value{}, sqlstate.Errorf(sqlstate.InvalidParameterValue,
						"argument %d: key must not be null", i+1)
				}
				return Value{}, e.WithHint("Object keys should be text.")
			}

			if i > 0 {
				w.write(", ")
			}
			if err := w.key(args[i].typ, args[i].v); err != nil {
				return Value{}, err
			}

			w.write(" : ")
			w.value(args[i+1].typ, args[i+1].v, false)
		}

		w.write("}")
		return w.result(jsonb)
	}
}

func buildArray(jsonb bool) Func {
	return func(s Session, c *Call, a []Value) (Value, error) {
		args, null := anyArgs(s.Meter(), c, a)
		if null {
			return Value{}, nil
		}

		w := writerOf(s)
		w.write("[")

		for i, arg := range args {
			if i > 0 {
				w.write(", ")
			}
			w.value(arg.typ, arg.v, false)
		}

		w.write("]")
		return w.result(jsonb)
	}
}

// objectOf implements json_object. The keys and values come from one flat array, an array of pairs, or two arrays.
func objectOf(jsonb bool) Func {
	return func(s Session, c *Call, a []Value) (Value, error) {
		keys, err := pairsOf(s.Meter(), a)
		if err != nil {
			return Value{}, err
		}

		w := writerOf(s)
		w.write("{")

		for i := 0; i < len(keys); i += 2 {
			if keys[i].IsNull() {
				return Value{}, sqlstate.New(sqlstate.NullValueNotAllowed, "null value not allowed for object key")
			}
			if i > 0 {
				w.write(", ")
			}

			w.quote(keys[i].Text())
			w.write(" : ")
			w.value(pgtypes.Text, keys[i+1], false)
		}

		w.write("}")
		return w.result(jsonb)
	}
}

func pairsOf(m *meter.Meter, a []Value) ([]Value, error) {
	dims := func(i int) int { return len(a[i].Array().Dims) }
	wrong := func(text string) ([]Value, error) { return nil, sqlstate.New(sqlstate.ArraySubscriptError, text) }
	first := a[0].Array()
	if len(a) == 2 {
		second := a[1].Array()
		switch {
		case dims(0) > 1 || dims(0) != dims(1):
			return wrong("wrong number of array subscripts")
		case len(first.Elems) != len(second.Elems):
			return wrong("mismatched array dimensions")
		}

		out := meter.Reserve[Value](m, nil, 2*len(first.Elems))
		for i := range first.Elems {
			out = append(out, first.Elems[i], second.Elems[i])
		}

		return out, nil
	}

	switch {
	case dims(0) == 1 && len(first.Elems)%2 != 0:
		return wrong("array must have even number of elements")
	case dims(0) == 2 && first.Dims[1].Len != 2:
		return wrong("array must have two columns")
	case dims(0) > 2:
		return wrong("wrong number of array subscripts")
	}

	return first.Elems, nil
}

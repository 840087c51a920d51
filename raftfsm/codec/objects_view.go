package codec

import (
	"slices"

	"seqd/engine"
)

// viewsFormat is the first format that supports views, both in entries and in snapshots.
const viewsFormat = 5

// hasViews reports whether an entry creates or alters a view.
func hasViews(e Entry) bool {
	if c, ok := e.Command.(*engine.Commit); ok {
		return slices.ContainsFunc(c.Writes, putsView)
	}
	return e.Chunk != nil && slices.ContainsFunc(e.Chunk.Writes, putsView)
}

func putsView(w engine.Write) bool {
	put, ok := w.(*engine.Put)
	if !ok {
		return false
	}
	t, ok := put.Object.(*engine.Table)
	return ok && t.View != nil
}

func appendView(b []byte, v *engine.View) []byte {
	b = appendUint(b, 1, uint64(v.Rule))
	b = appendString(b, 2, v.Query)
	b = appendBool(b, 3, v.Escapes)
	b = appendAll(b, 4, v.Bindings, appendBinding)
	b = appendAll(b, 5, v.Uses, appendUse)
	return appendAll(b, 6, v.Options, appendParameter)
}

func decodeView(b []byte, v *engine.View) error {
	return eachField(b, func(x field) error {
		switch x.number {
		case 1:
			return into(x, &v.Rule)
		case 2:
			return x.string(&v.Query)
		case 3:
			return x.bool(&v.Escapes)
		case 4:
			return repeated(x, &v.Bindings, decodeBinding)
		case 5:
			return repeated(x, &v.Uses, decodeUse)
		case 6:
			return repeated(x, &v.Options, decodeParameter)
		}
		return errUnknownField
	})
}

// appendBinding encodes a Binding. It keeps the empty names of dropped columns, because columns are identified by
// their position in the list.
func appendBinding(b []byte, o *engine.Binding) []byte {
	b = appendUint(b, 1, uint64(o.Kind))
	b = appendString(b, 2, o.Written)
	b = appendUint(b, 3, uint64(o.OID))
	b = appendString(b, 4, o.Value)
	return appendAll(b, 5, o.Columns, func(b []byte, name *string) []byte { return append(b, *name...) })
}

func decodeBinding(b []byte, o *engine.Binding) error {
	return eachField(b, func(x field) error {
		switch x.number {
		case 1:
			return into(x, &o.Kind)
		case 2:
			return x.string(&o.Written)
		case 3:
			return into(x, &o.OID)
		case 4:
			return x.string(&o.Value)
		case 5:
			o.Columns = append(o.Columns, "")
			return x.string(&o.Columns[len(o.Columns)-1])
		}
		return errUnknownField
	})
}

func appendUse(b []byte, u *engine.Use) []byte {
	b = appendUint(b, 1, uint64(u.Class))
	b = appendUint(b, 2, uint64(u.OID))
	b = appendSint(b, 3, int64(u.Sub))
	b = appendUint(b, 4, uint64(u.Table))
	return appendUint(b, 5, uint64(u.Type))
}

func decodeUse(b []byte, u *engine.Use) error {
	return eachField(b, func(x field) error {
		switch x.number {
		case 1:
			return into(x, &u.Class)
		case 2:
			return into(x, &u.OID)
		case 3:
			return intoSigned(x, &u.Sub)
		case 4:
			return into(x, &u.Table)
		case 5:
			return into(x, &u.Type)
		}
		return errUnknownField
	})
}

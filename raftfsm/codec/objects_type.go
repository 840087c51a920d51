package codec

import (
	"math"

	"seqd/engine"
)

// typesFormat is the first format that supports enums, domains and generated columns.
const typesFormat = 4

// hasTypes reports whether o requires typesFormat.
func hasTypes(o engine.Object) bool {
	switch o := o.(type) {
	case *engine.Type:
		return true
	case *engine.Table:
		for i := range o.Columns {
			if c := &o.Columns[i]; c.Generated || engine.IsDefinedType(c.Type) || c.Domain != 0 {
				return true
			}
		}
	}
	return false
}

func appendType(b []byte, o *engine.Type) []byte {
	b = appendUint(b, 1, uint64(o.OID))
	b = appendUint(b, 2, uint64(o.Schema))
	b = appendString(b, 3, o.Name)
	b = appendUint(b, 4, uint64(o.Owner))
	b = appendACL(b, 5, o.ACL)
	b = appendAll(b, 6, o.Labels, func(b []byte, l *engine.Label) []byte {
		b = appendUint(b, 1, uint64(l.OID))
		b = appendUint(b, 2, uint64(math.Float32bits(l.Sort)))
		return appendString(b, 3, l.Name)
	})
	if o.Domain != nil {
		b = appendMessage(b, 7, func(b []byte) []byte { return appendDomain(b, o.Domain) })
	}
	return appendUint(b, 8, o.Version)
}

func decodeType(b []byte, o *engine.Type) error {
	return eachField(b, func(x field) error {
		switch x.number {
		case 1:
			return into(x, &o.OID)
		case 2:
			return into(x, &o.Schema)
		case 3:
			return x.string(&o.Name)
		case 4:
			return into(x, &o.Owner)
		case 5:
			return readACL(x, &o.ACL)
		case 6:
			return repeated(x, &o.Labels, decodeEnumLabel)
		case 7:
			o.Domain = &engine.Domain{}
			return embedded(x, func(b []byte) error { return decodeDomain(b, o.Domain) })
		case 8:
			return x.uint(&o.Version)
		}
		return errUnknownField
	})
}

func decodeEnumLabel(b []byte, l *engine.Label) error {
	return eachField(b, func(x field) error {
		switch x.number {
		case 1:
			return into(x, &l.OID)
		case 2:
			var bits uint32
			err := into(x, &bits)
			l.Sort = math.Float32frombits(bits)
			return err
		case 3:
			return x.string(&l.Name)
		}
		return errUnknownField
	})
}

func appendDomain(b []byte, d *engine.Domain) []byte {
	b = appendUint(b, 1, uint64(d.Type))
	b = appendSint(b, 2, int64(d.Typmod))
	b = appendSint(b, 3, int64(d.Dims))
	b = appendUint(b, 4, uint64(d.Over))
	b = appendUint(b, 5, uint64(d.Collation))
	b = appendBool(b, 6, d.NotNull)
	b = appendString(b, 7, d.Default)
	return appendAll(b, 8, d.Checks, appendConstraint)
}

func decodeDomain(b []byte, d *engine.Domain) error {
	return eachField(b, func(x field) error {
		switch x.number {
		case 1:
			return into(x, &d.Type)
		case 2:
			return intoSigned(x, &d.Typmod)
		case 3:
			return intoSigned(x, &d.Dims)
		case 4:
			return into(x, &d.Over)
		case 5:
			return into(x, &d.Collation)
		case 6:
			return x.bool(&d.NotNull)
		case 7:
			return x.string(&d.Default)
		case 8:
			return repeated(x, &d.Checks, decodeConstraint)
		}
		return errUnknownField
	})
}

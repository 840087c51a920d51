package scalar

import (
	"seqd/protocol/sqlstate"
	"seqd/server/sql/meter"
	"seqd/server/sql/pgtypes"
)

// Tests maps the name of a comparison operator to a function that converts the result of a three-way comparison to
// the operator's result.
var Tests = map[string]func(c int) bool{
	"eq": func(c int) bool { return c == 0 },
	"ne": func(c int) bool { return c != 0 },
	"lt": func(c int) bool { return c < 0 },
	"le": func(c int) bool { return c <= 0 },
	"gt": func(c int) bool { return c > 0 },
	"ge": func(c int) bool { return c >= 0 },
}

// compared lists the families of comparison functions. Each has the prefix of its C names (including any underscore),
// and the type whose ordering it uses.
var compared = []struct {
	prefix string
	typ    pgtypes.OID
}{
	{"int2", pgtypes.Int8}, {"int4", pgtypes.Int8}, {"int8", pgtypes.Int8},
	{"int24", pgtypes.Int8}, {"int42", pgtypes.Int8}, {"int28", pgtypes.Int8},
	{"int82", pgtypes.Int8}, {"int48", pgtypes.Int8}, {"int84", pgtypes.Int8},
	{"oid", pgtypes.Oid}, {"bool", pgtypes.Bool},
	{"float4", pgtypes.Float8}, {"float8", pgtypes.Float8}, {"float48", pgtypes.Float8}, {"float84", pgtypes.Float8},
	{"numeric_", pgtypes.Numeric}, {"text", pgtypes.Text}, {"text_", pgtypes.Text}, {"name", pgtypes.Text},
	{"bytea", pgtypes.Bytea}, {"char", pgtypes.Char}, {"bpchar", pgtypes.BPChar}, {"uuid_", pgtypes.UUID},
	{"date_", pgtypes.Date}, {"time_", pgtypes.Time}, {"timetz_", pgtypes.Timetz},
	{"timestamp_", pgtypes.Timestamp}, {"interval_", pgtypes.Interval},
	{"xid", pgtypes.Oid}, {"xid8", pgtypes.XID8}, {"pg_lsn_", pgtypes.PgLSN}, {"tid", pgtypes.TID},
	{"oidvector", pgtypes.OidVector}, {"cid", pgtypes.Oid}, {"network_", pgtypes.Inet}, {"bit", pgtypes.Varbit},
	{"enum_", pgtypes.AnyEnum},
}

func init() {
	for _, f := range compared {
		for name, test := range Tests {
			if f.typ == pgtypes.BPChar || f.typ == pgtypes.OidVector {
				addMetered(map[string]MeteredFunc{f.prefix + name: MeteredComparison(f.typ, test)})
			} else {
				addAnySize(map[string]Func{f.prefix + name: comparison(f.typ, test)})
			}
		}
	}

	for name, test := range Tests {
		addMetered(map[string]MeteredFunc{
			"record_" + name: recordComparison(test),
			"array_" + name:  arrayComparison(test),
		})
		addAnySize(map[string]Func{
			"name" + name + "text": comparison(pgtypes.Text, test),
			"text" + name + "name": comparison(pgtypes.Text, test),
			// Dates become timestamps at midnight.
			"date_" + name + "_timestamp": mixed(test, true, false),
			"timestamp_" + name + "_date": mixed(test, false, true),
		})
	}

	add(map[string]Func{
		"xideqint4":  comparison(pgtypes.Int8, Tests["eq"]),
		"xidneqint4": comparison(pgtypes.Int8, Tests["ne"]),
		"xidneq":     comparison(pgtypes.Oid, Tests["ne"]),
		"xid8toxid":  func(a []Value) (Value, error) { return pgtypes.NewInt(int64(uint32(a[0].Int()))), nil },
	})
}

func comparison(typ pgtypes.OID, test func(int) bool) Func {
	return func(a []Value) (Value, error) { return boolean(test(pgtypes.Compare(typ, a[0], a[1]))) }
}

// MeteredComparison returns a comparison operator for a type whose values can be slow to compare.
func MeteredComparison(typ pgtypes.OID, test func(int) bool) MeteredFunc {
	return func(m *meter.Meter, a []Value) (Value, error) {
		return boolean(test(pgtypes.CompareMetered(m, typ, a[0], a[1])))
	}
}

// recordComparison compares rows up to the first fields that differ. Whether the fields are comparable can be checked
// only at run time.
func recordComparison(test func(int) bool) MeteredFunc {
	return func(m *meter.Meter, a []Value) (Value, error) {
		order, err := compareFields(m, a[0].Record(), a[1].Record())
		return pgtypes.NewBool(test(order)), err
	}
}

// arrayComparison compares arrays. Elements that are rows get the same checks as in recordComparison.
func arrayComparison(test func(int) bool) MeteredFunc {
	return func(m *meter.Meter, a []Value) (Value, error) {
		x, y := a[0].Array(), a[1].Array()
		for i := 0; x.Elem == pgtypes.Record && i < min(len(x.Elems), len(y.Elems)); i++ {
			l, r := x.Elems[i], y.Elems[i]
			if l.IsNull() != r.IsNull() {
				break
			}
			if l.IsNull() {
				continue
			}
			if order, err := compareFields(m, l.Record(), r.Record()); order != 0 || err != nil {
				return pgtypes.NewBool(test(order)), err
			}
		}

		return boolean(test(pgtypes.CompareMetered(m, pgtypes.AnyArray, a[0], a[1])))
	}
}

func compareFields(m *meter.Meter, x, y *pgtypes.RecordValue) (order int, err error) {
	for i := range min(len(x.Fields), len(y.Fields)) {
		m.Tick(meter.Step)

		switch a, b := x.Fields[i], y.Fields[i]; {
		case x.Types[i] != y.Types[i]:
			err = sqlstate.Errorf(sqlstate.DatatypeMismatch,
				"cannot compare dissimilar column types %s and %s at record column %d",
				pgtypes.Format(x.Types[i]), pgtypes.Format(y.Types[i]), i+1)
		case a.IsNull() && b.IsNull():
		case a.IsNull():
			order = 1
		case b.IsNull():
			order = -1
		case a.Record() != nil:
			order, err = compareFields(m, a.Record(), b.Record())
		default:
			order = pgtypes.CompareMetered(m, x.Types[i], a, b)
		}

		if order != 0 || err != nil {
			return order, err
		}
	}

	if len(x.Fields) != len(y.Fields) {
		err = sqlstate.New(sqlstate.DatatypeMismatch, "cannot compare record types with different numbers of columns")
	}

	return 0, err
}

func mixed(test func(int) bool, leftDate, rightDate bool) Func {
	return func(a []Value) (Value, error) {
		l, r := a[0], a[1]
		if leftDate {
			l = Midnight(l)
		}
		if rightDate {
			r = Midnight(r)
		}
		return boolean(test(pgtypes.Compare(pgtypes.Timestamp, l, r)))
	}
}

// Midnight converts a date to a timestamp. A date beyond the range of timestamps becomes infinity.
func Midnight(d Value) Value {
	switch n := d.Int(); {
	case n == pgtypes.DateInfinity:
		return pgtypes.NewInt(pgtypes.TimestampInfinity)
	case n == pgtypes.DateNegInfinity:
		return pgtypes.NewInt(pgtypes.TimestampNegInfinity)
	case n > pgtypes.TimestampInfinity/pgtypes.MicrosPerDay:
		return pgtypes.NewInt(pgtypes.TimestampInfinity)
	default:
		return pgtypes.NewInt(n * pgtypes.MicrosPerDay)
	}
}

package function

import (
	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/namespace"
	"seqd/server/sql/pgtypes"
)

func init() {
	register(map[string]Func{
		"enum_first":        enumEnd(func(list []Value) Value { return list[0] }),
		"enum_last":         enumEnd(func(list []Value) Value { return list[len(list)-1] }),
		"enum_range_all":    enumRange,
		"enum_range_bounds": enumRange,
	})
}

// enumValues returns all values of the argument's enum type. It uses only the type, because the argument itself is
// often NULL.
func enumValues(s Session, c *Call) ([]Value, error) {
	t, ok := s.Database().TypeByOID(engine.OID(c.Args[0]))
	if !ok {
		return nil, sqlstate.New(sqlstate.FeatureNotSupported, "could not determine actual enum type")
	}

	list := make([]Value, len(t.Labels))
	for i := range t.Labels {
		list[i] = namespace.EnumValue(&t.Labels[i])
	}

	return list, nil
}

func enumEnd(which func([]Value) Value) Func {
	return func(s Session, c *Call, _ []Value) (Value, error) {
		list, err := enumValues(s, c)
		if err == nil && len(list) == 0 {
			err = sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState, "enum %s contains no values",
				pgtypes.Format(c.Args[0]))
		}
		if err != nil {
			return Value{}, err
		}
		return which(list), useLabels(s, c, which(list))
	}
}

// useLabels calls Session.UseLabel for the values that a function returns.
func useLabels(s Session, c *Call, values ...Value) error {
	t, _ := s.Database().TypeByOID(engine.OID(c.Args[0]))
	for _, v := range values {
		if err := s.UseLabel(t, &engine.Label{OID: engine.OID(v.OID()), Name: v.Text()}); err != nil {
			return err
		}
	}

	return nil
}

// enumRange implements enum_range, with or without bounds. A NULL bound leaves that end of the range open.
func enumRange(s Session, c *Call, a []Value) (Value, error) {
	list, err := enumValues(s, c)
	if err != nil {
		return Value{}, err
	}

	var within []Value
	for _, v := range list {
		if len(a) == 2 && ((!a[0].IsNull() && pgtypes.Compare(pgtypes.AnyEnum, v, a[0]) < 0) ||
			(!a[1].IsNull() && pgtypes.Compare(pgtypes.AnyEnum, v, a[1]) > 0)) {
			continue
		}
		within = append(within, v)
	}

	return pgtypes.List(c.Args[0], within), useLabels(s, c, within...)
}

package function

import (
	"seqd/server/sql/jsontree"
	"seqd/server/sql/meter"
	"seqd/server/sql/pgtypes"
)

func init() {
	for _, kind := range []string{"json", "jsonb"} {
		registerAnySizeSets(map[string]SetFunc{
			kind + "_array_elements":      jsonElements(kind == "jsonb", false),
			kind + "_array_elements_text": jsonElements(kind == "jsonb", true),
			kind + "_each":                jsonEach(kind == "jsonb", false),
			kind + "_each_text":           jsonEach(kind == "jsonb", true),
			kind + "_object_keys":         jsonKeys,
		})
	}
}

func jsonElements(jsonb, text bool) SetFunc {
	return func(s Session, c *Call, a []Value) (Set, error) {
		n, err := tree(s.Meter(), a[0])
		switch {
		case err != nil:
			return nil, err
		case n.Kind == jsontree.Object && jsonb:
			return nil, invalidJSON("cannot extract elements from an object")
		case n.Kind == jsontree.Object:
			return nil, invalidJSON("cannot call %s on a non-array", c.Fn.Name)
		case n.Kind != jsontree.Array && jsonb:
			return nil, invalidJSON("cannot extract elements from a scalar")
		case n.Kind != jsontree.Array:
			return nil, invalidJSON("cannot call %s on a scalar", c.Fn.Name)
		}

		var out []Value
		for _, item := range n.Items {
			out = meter.Append(s.Meter(), out, jsonPart(item, text))
		}

		return fromNewList(s, out)
	}
}

func jsonEach(jsonb, text bool) SetFunc {
	return func(s Session, c *Call, a []Value) (Set, error) {
		n, err := tree(s.Meter(), a[0])
		switch {
		case err != nil:
			return nil, err
		case n.Kind != jsontree.Object && jsonb:
			return nil, invalidJSON("cannot call %s on a non-object", c.Fn.Name)
		case n.Kind == jsontree.Array:
			return nil, invalidJSON("cannot deconstruct an array as an object")
		case n.Kind != jsontree.Object:
			return nil, invalidJSON("cannot deconstruct a scalar")
		}

		var rows []Value
		for i, item := range n.Items {
			rows = appendRow(s.Meter(), rows, RecordOf(c.Out, []Value{
				pgtypes.NewText(detached(n.Keys[i])),
				jsonPart(item, text),
			}))
		}

		return fromNewList(s, rows)
	}
}

func jsonKeys(s Session, c *Call, a []Value) (Set, error) {
	n, err := tree(s.Meter(), a[0])
	switch {
	case err != nil:
		return nil, err
	case n.Kind == jsontree.Array:
		return nil, invalidJSON("cannot call %s on an array", c.Fn.Name)
	case n.Kind != jsontree.Object:
		return nil, invalidJSON("cannot call %s on a scalar", c.Fn.Name)
	}

	var out []Value
	for _, k := range n.Keys {
		out = meter.Append(s.Meter(), out, pgtypes.NewText(detached(k)))
	}

	return fromNewList(s, out)
}

package function

import (
	"slices"
	"strconv"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/jsontree"
	"seqd/server/sql/meter"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/scalar"
)

// These operators and functions exist only for jsonb, not for json.
func init() {
	registerMetered(map[string]scalar.MeteredFunc{
		"jsonb_pretty": func(m *meter.Meter, a []Value) (Value, error) {
			return pgtypes.NewText(meter.String(treeB(m, a[0]).AppendPretty(m, nil, 0))), nil
		},
		"jsonb_concat":       concatJSONB,
		"jsonb_delete":       deleteKeys(func(a []Value) []Value { return a[1:] }),
		"jsonb_delete_array": deleteKeys(func(a []Value) []Value { return a[1].Array().Elems }),
		"jsonb_delete_idx":   deleteIndex,
		"jsonb_contains": func(m *meter.Meter, a []Value) (Value, error) {
			return boolValue(containsJSON(m, treeB(m, a[0]), treeB(m, a[1]), true))
		},
		"jsonb_contained": func(m *meter.Meter, a []Value) (Value, error) {
			return boolValue(containsJSON(m, treeB(m, a[1]), treeB(m, a[0]), true))
		},
		"jsonb_exists": func(m *meter.Meter, a []Value) (Value, error) {
			return boolValue(hasKey(m, treeB(m, a[0]), a[1]))
		},
		"jsonb_exists_any": func(m *meter.Meter, a []Value) (Value, error) {
			n := treeB(m, a[0])
			return boolValue(slices.ContainsFunc(a[1].Array().Elems, func(k Value) bool { return hasKey(m, n, k) }))
		},
		"jsonb_exists_all": func(m *meter.Meter, a []Value) (Value, error) {
			n := treeB(m, a[0])
			return boolValue(!slices.ContainsFunc(a[1].Array().Elems, func(k Value) bool {
				return !k.IsNull() && !hasKey(m, n, k)
			}))
		},
		"jsonb_set": func(m *meter.Meter, a []Value) (Value, error) {
			return setPath(m, a, a[3].Bool(), false, false)
		},
		"jsonb_insert": func(m *meter.Meter, a []Value) (Value, error) {
			return setPath(m, a, true, true, a[3].Bool())
		},
		"jsonb_delete_path": func(m *meter.Meter, a []Value) (Value, error) {
			return setPath(m, []Value{a[0], a[1], {}}, false, false, false)
		},
	})

	for name, holds := range scalar.Tests {
		registerMetered(map[string]scalar.MeteredFunc{"jsonb_" + name: scalar.MeteredComparison(pgtypes.JSONB, holds)})
	}
}

// treeB parses a jsonb value. It cannot fail on syntax, because the value was validated when it was created.
func treeB(m *meter.Meter, v Value) *jsontree.Node { return pgtypes.JSONTree(m, v.Text()) }

func isScalar(n *jsontree.Node) bool { return n.Kind != jsontree.Array && n.Kind != jsontree.Object }

// concatJSONB merges objects, and appends to arrays.
func concatJSONB(m *meter.Meter, a []Value) (Value, error) {
	x, y := treeB(m, a[0]), treeB(m, a[1])
	if x.Kind == jsontree.Object && y.Kind == jsontree.Object {
		return pgtypes.NewJSONB(m, &jsontree.Node{
			Kind:  jsontree.Object,
			Keys:  meter.Concat(m, x.Keys, y.Keys),
			Items: meter.Concat(m, x.Items, y.Items),
		})
	}

	list := func(n *jsontree.Node) []*jsontree.Node {
		if n.Kind == jsontree.Array {
			return n.Items
		}
		return []*jsontree.Node{n}
	}

	return pgtypes.NewJSONB(m, &jsontree.Node{Kind: jsontree.Array, Items: meter.Concat(m, list(x), list(y))})
}

func deleteKeys(keysOf func([]Value) []Value) scalar.MeteredFunc {
	return func(m *meter.Meter, a []Value) (Value, error) {
		n := treeB(m, a[0])
		if isScalar(n) {
			return Value{}, invalidJSON("cannot delete from scalar")
		}

		out := &jsontree.Node{Kind: n.Kind}
		for i, item := range n.Items {
			m.Tick(meter.Step)
			gone := slices.ContainsFunc(keysOf(a), func(k Value) bool {
				m.Tick(8 + len(k.Text()))
				return !k.IsNull() && ((n.Kind == jsontree.Object && n.Keys[i] == k.Text()) ||
					(n.Kind == jsontree.Array && item.Kind == jsontree.String && item.Text == k.Text()))
			})
			if gone {
				continue
			}

			out.Items = append(out.Items, item)
			if n.Kind == jsontree.Object {
				out.Keys = append(out.Keys, n.Keys[i])
			}
		}

		return pgtypes.NewJSONB(m, out)
	}
}

func deleteIndex(m *meter.Meter, a []Value) (Value, error) {
	n := treeB(m, a[0])
	i := a[1].Int()
	switch {
	case isScalar(n):
		return Value{}, invalidJSON("cannot delete from scalar")
	case n.Kind == jsontree.Object:
		return Value{}, invalidJSON("cannot delete from object using integer index")
	}

	if i < 0 {
		i += int64(len(n.Items))
	}
	if i >= 0 && i < int64(len(n.Items)) {
		n.Items = slices.Delete(n.Items, int(i), int(i)+1)
	}

	return pgtypes.NewJSONB(m, n)
}

// containsJSON implements @>. At the top level, an array also contains a scalar that is one of its elements.
func containsJSON(m *meter.Meter, n, what *jsontree.Node, top bool) bool {
	m.Tick(8)
	if top && n.Kind == jsontree.Array && isScalar(what) {
		return slices.ContainsFunc(n.Items, func(x *jsontree.Node) bool {
			return isScalar(x) && pgtypes.EqualJSON(m, x, what)
		})
	}
	if n.Kind != what.Kind {
		return false
	}

	switch n.Kind {
	case jsontree.Object:
		for i, k := range what.Keys {
			if item := n.Field(m, k); item == nil || !containsJSON(m, item, what.Items[i], false) {
				return false
			}
		}
		return true

	case jsontree.Array:
		for _, w := range what.Items {
			if !slices.ContainsFunc(n.Items, func(x *jsontree.Node) bool { return containsJSON(m, x, w, false) }) {
				return false
			}
		}
		return true
	}

	return pgtypes.EqualJSON(m, n, what)
}

func hasKey(m *meter.Meter, n *jsontree.Node, key Value) bool {
	m.Tick(meter.Step + len(n.Items) + len(n.Raw))
	switch {
	case key.IsNull():
		return false
	case n.Kind == jsontree.Object:
		return n.Field(m, key.Text()) != nil
	case n.Kind == jsontree.Array:
		return slices.ContainsFunc(n.Items, func(x *jsontree.Node) bool {
			return x.Kind == jsontree.String && x.Text == key.Text()
		})
	}

	return n.Kind == jsontree.String && n.Text == key.Text()
}

// setPath implements jsonb_set, jsonb_insert and #-. a[2] is the new value, or NULL to delete.
func setPath(m *meter.Meter, a []Value, create, insert, after bool) (Value, error) {
	n := treeB(m, a[0])
	path := a[1].Array()
	switch {
	case len(path.Dims) > 1:
		return Value{}, sqlstate.New(sqlstate.ArraySubscriptError, "wrong number of array subscripts")
	case isScalar(n) && a[2].IsNull():
		return Value{}, invalidJSON("cannot delete path in scalar")
	case isScalar(n):
		return Value{}, invalidJSON("cannot set path in scalar")
	case len(path.Elems) == 0 || (len(n.Items) == 0 && !create):
		return a[0], nil
	}

	s := pathSetter{path: path.Elems, create: create, insert: insert, after: after}
	if !a[2].IsNull() {
		s.new = treeB(m, a[2])
	}
	if err := s.set(n, 0); err != nil {
		return Value{}, err
	}

	return pgtypes.NewJSONB(m, n)
}

type pathSetter struct {
	path                  []Value
	new                   *jsontree.Node // nil: delete
	create, insert, after bool
}

func (s *pathSetter) set(n *jsontree.Node, depth int) error {
	step := s.path[depth]
	if step.IsNull() {
		return sqlstate.Errorf(sqlstate.NullValueNotAllowed, "path element at position %d is null", depth+1)
	}

	last := depth == len(s.path)-1
	switch n.Kind {
	case jsontree.Object:
		return s.inObject(n, step.Text(), depth, last)
	case jsontree.Array:
		return s.inArray(n, step.Text(), depth, last)
	}

	return nil
}

func (s *pathSetter) inObject(n *jsontree.Node, key string, depth int, last bool) error {
	i := slices.Index(n.Keys, key)
	switch {
	case i < 0 && last && s.create && s.new != nil:
		n.Keys = append(n.Keys, key)
		n.Items = append(n.Items, s.new)
	case i < 0:
	case !last:
		return s.set(n.Items[i], depth+1)
	case s.insert:
		return sqlstate.New(sqlstate.InvalidParameterValue, "cannot replace existing key").
			WithHint("Try using the function jsonb_set to replace key value.")
	case s.new == nil:
		n.Keys, n.Items = slices.Delete(n.Keys, i, i+1), slices.Delete(n.Items, i, i+1)
	default:
		n.Items[i] = s.new
	}

	return nil
}

func (s *pathSetter) inArray(n *jsontree.Node, step string, depth int, last bool) error {
	at, err := strconv.ParseInt(meter.Excerpt(step), 10, 32)
	if err != nil {
		return sqlstate.Errorf(sqlstate.InvalidTextRepresentation,
			`path element at position %d is not an integer: "%s"`, depth+1, meter.Excerpt(step))
	}

	size := int64(len(n.Items))
	i := at
	if i < 0 {
		i += size
	}

	inside := i >= 0 && i < size
	switch {
	case !inside && last && s.create && s.new != nil:
		if i < 0 {
			n.Items = slices.Insert(n.Items, 0, s.new)
		} else {
			n.Items = append(n.Items, s.new)
		}
	case !inside:
	case !last:
		return s.set(n.Items[i], depth+1)
	case s.new == nil:
		n.Items = slices.Delete(n.Items, int(i), int(i)+1)
	case s.insert && s.after:
		n.Items = slices.Insert(n.Items, int(i)+1, s.new)
	case s.insert:
		n.Items = slices.Insert(n.Items, int(i), s.new)
	default:
		n.Items[i] = s.new
	}

	return nil
}

package query

import (
	"seqd/protocol/sqlstate"
	"seqd/server/sql/budget"
	"seqd/server/sql/pgtypes"
)

// arraySet is the state that an execution keeps for x = ANY (array) or x <> ALL (array) over a long array. When the
// same array is searched repeatedly, a hash table replaces the linear search.
type arraySet struct {
	array    value
	constant bool // The array is the same throughout the execution, so it is computed only once.
	searches int
	keys     map[string]struct{} // It is nil until the hash table is built, and if memory is short.
	hasNull  bool
	key      []byte
	share    budget.Share
}

// searchesBeforeHash is the number of linear searches that cost about as much as building the hash table.
const searchesBeforeHash = 4

// array returns the right operand. It also returns the operand's set if the array is long.
func (e *arrayOpExpr) array(f *frame) (value, *arraySet, error) {
	set := f.sets[e]
	if set != nil && set.constant {
		return set.array, set, nil
	}

	v, err := e.arr.eval(f)
	if err != nil || v.IsNull() || len(v.Array().Elems) <= hashFrom {
		return v, nil, err
	}

	if set == nil {
		if f.sets == nil {
			f.sets = map[*arrayOpExpr]*arraySet{}
		}
		set = &arraySet{share: f.memory.Share()}
		set.constant = isRunConstant(e.arr) && set.share.Row([]value{v}) == nil
		f.sets[e] = set
	} else if set.array.Array() != v.Array() {
		set.share.Free()
		set.searches = 0
		set.keys = nil
	}

	set.array = v
	return v, set, nil
}

// isRunConstant reports whether an expression has the same value throughout an execution.
func isRunConstant(e expr) bool {
	switch n := e.(type) {
	case *constExpr, *paramExpr:
		return true
	case *sublinkExpr:
		return n.q.outerLevels == 0 && !n.q.volatile && n.compare == nil
	case *arrayCastExpr:
		return isRunConstant(n.arg) && !isVolatile(n.elem)
	case *callExpr:
		// A stable function, such as current_setting, can change its result within a statement.
		if n.Fn.Volatility != 'i' && !n.cast {
			return false
		}
	case *arrayExpr, *relabelExpr, *ioCastExpr, *coalesceExpr:
	default:
		return false
	}

	constant := true
	visitChildren(e, func(c *expr) { constant = constant && isRunConstant(*c) })
	return constant
}

// search computes the result of e for a value x that is not NULL. It returns false if the caller must search the
// array linearly.
func (set *arraySet) search(f *frame, e *arrayOpExpr, x value) (result value, ok bool, err error) {
	set.searches++
	if set.searches == searchesBeforeHash+1 && ((e.call.op == "=" && !e.all) || (e.call.op == "<>" && e.all)) {
		if err := set.build(f, comparisonFamily(e.call)); err != nil && sqlstate.CodeOf(err) != sqlstate.OutOfMemory {
			return value{}, false, err
		}
	}

	if set.keys == nil {
		return value{}, false, nil
	}
	if set.key, err = f.appendKey(set.key[:0], comparisonFamily(e.call), x, appendKeyValue); err != nil {
		return value{}, false, err
	}

	_, found := set.keys[string(set.key)]
	if !found && set.hasNull {
		return value{}, true, nil
	}

	return pgtypes.NewBool(found != e.all), true, nil
}

func (set *arraySet) build(f *frame, family pgtypes.OID) error {
	if family == 0 {
		return nil
	}

	elems := set.array.Array().Elems
	taken := keySize * len(elems)
	if err := set.share.Take(taken); err != nil {
		return err
	}

	keys := make(map[string]struct{}, len(elems))
	set.hasNull = false
	for _, v := range elems {
		if v.IsNull() {
			set.hasNull = true
			continue
		}

		var err error
		if set.key, err = f.appendKey(set.key[:0], family, v, appendKeyValue); err == nil {
			err = set.share.Take(len(set.key))
		}
		if err != nil {
			set.share.Release(taken)
			return err
		}

		taken += len(set.key)
		keys[string(set.key)] = struct{}{}
		if err := f.tick(); err != nil {
			return err
		}
	}

	set.keys = keys
	return nil
}

package query

import (
	"seqd/engine"
	"seqd/server/sql/pgtypes"
)

// KeyedCall is a call of nextval with a key.
type KeyedCall struct {
	// Args holds the sequence, the key and, if Arity is 3, the request ID.
	Args  [3]KeyedArg
	Arity int
}

// KeyedArg is a parameter or a constant that is not NULL.
type KeyedArg struct {
	// Param is the zero-based index of the parameter, or -1 if the argument is the constant Value.
	Param int
	Value pgtypes.Value
}

// KeyedCall returns the call in a plan of the form SELECT nextval(sequence, key) or SELECT nextval(sequence, key,
// request). The second result is false for any other plan.
func (p *Plan) KeyedCall() (call KeyedCall, ok bool) {
	q := p.root
	if q == nil || p.change != nil || p.err != nil || len(p.calls) > 0 || len(q.targets) != 1 || !q.isSingle() {
		return call, false
	}

	c, ok := q.targets[0].(*callExpr)
	if !ok || (c.Fn.Source != engine.KeysExtension+".nextval" &&
		c.Fn.Source != engine.KeysExtension+".nextval_request") {
		return call, false
	}

	for i, arg := range c.args {
		if r, ok := arg.(*relabelExpr); ok && i > 0 { // JDBC declares strings as varchar.
			arg = r.arg
		}

		switch arg := arg.(type) {
		case *constExpr:
			call.Args[i], ok = KeyedArg{Param: -1, Value: arg.v}, !arg.v.IsNull()
		case *paramExpr:
			call.Args[i] = KeyedArg{Param: arg.n}
		default:
			ok = false
		}

		if !ok {
			return KeyedCall{}, false
		}
	}

	call.Arity = len(c.args)
	return call, true
}

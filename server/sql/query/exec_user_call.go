package query

import (
	"slices"

	"seqd/engine"
	"seqd/engine/acl"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/budget"
	"seqd/server/sql/function"
	"seqd/server/sql/spi"
)

// userImplementation marks a callExpr whose function is user-defined. Its statements limit their own work.
var userImplementation = &function.Implementation{AnySize: true}

// userState is the state of an execution that calls user-defined functions.
type userState struct {
	calls map[*userCall]*callState
	types Types
}

// callState is the state of one call site during an execution.
type callState struct {
	fn    *engine.Function
	known bool  // value is the result of a constant call.
	value value // See known.
	rows  budget.Share
	lazySet
}

func (r *execution) userState() *userState {
	if r.user == nil {
		r.user = &userState{calls: map[*userCall]*callState{}, types: Types{s: r.Session, depth: r.castDepth}}
	}
	return r.user
}

func (r *execution) types() *Types { return &r.userState().types }

// state returns the state of the call site. The first call in an execution checks the EXECUTE privilege, so that
// the check also covers the expressions that are not part of a plan.
func (u *userCall) state(r *execution) (*callState, error) {
	calls := r.userState().calls
	if st := calls[u]; st != nil {
		return st, nil
	}

	fn, ok := r.Database().FunctionByOID(u.fn.OID)
	if !ok {
		return nil, errDroppedFunction(u.fn.OID)
	}
	if err := mayCall(r, fn); err != nil {
		return nil, err
	}

	calls[u] = &callState{fn: fn, rows: r.memory.Share()}
	return calls[u], nil
}

// mayCall returns an error unless the current role has the EXECUTE privilege on a user-defined function.
func mayCall(s function.Session, fn *engine.Function) error {
	access := engine.Access{Catalog: s.Catalog(), Database: s.Database()}
	if access.Has(function.CurrentRole(s), acl.Function, fn.Owner, fn.ACL, acl.Execute) == 0 {
		return sqlstate.Errorf(sqlstate.InsufficientPrivilege, "permission denied for %s %s", fn.Noun(), fn.Name)
	}
	return nil
}

// invoke runs the function's body.
func (u *userCall) invoke(f *frame, st *callState, args []value, emit func(value) error) (v value, err error) {
	args = slices.Clone(args) // The callee may assign to its parameters.
	next := 0
	for i := range u.params {
		if u.fn.Params[i].IsInput() {
			if args[next], err = f.conform(args[next], &u.params[i]); err != nil {
				return value{}, err
			}
			next++
		}
	}

	if err := f.tick(); err != nil {
		return value{}, err
	}

	return st.run(f, &spi.Call{
		Function: st.fn,
		Args:     args,
		Params:   u.params,
		Result:   u.result,
		Emit:     emit,
		IndexKey: u.index,
	})
}

// conform gives a row the fields of its type. A whole row can have other names, through column aliases.
func (r *execution) conform(v value, typ *spi.Type) (value, error) {
	if row := v.Record(); row == nil || typ.Fields == nil || hasFields(row, typ.Fields) {
		return v, nil
	}
	return r.types().Cast(v, *typ, *typ)
}

// call returns the result of a function that does not return a set.
func (u *userCall) call(f *frame, args []value) (value, error) {
	st, err := u.state(f.execution)
	if err != nil {
		return value{}, err
	}
	if st.known {
		return st.value, nil
	}

	v, err := u.invoke(f, st, args, nil)
	if err == nil {
		v, err = f.conform(v, &u.result)
	}
	if err == nil {
		err = f.checkExpanded(v)
	}
	if err == nil && u.constant {
		st.known = true
		st.value = v
		err = st.rows.Take(v.Size())
	}

	return v, err
}

// open starts a set-returning function. It runs to completion, unless it returns its rows through a cursor.
func (u *userCall) open(f *frame, args []value) (function.Set, error) {
	st, err := u.state(f.execution)
	if err != nil {
		return nil, err
	}

	st.rows.Free() // The previous set of this call site was abandoned, or has been read.
	st.restart(u.lazy)
	var rows []value

	_, err = u.invoke(f, st, args, func(v value) (err error) {
		if v, err = f.conform(v, &u.result); err != nil {
			return err
		}
		rows = append(rows, v)
		return st.rows.Take(2*budget.ValueSize + v.Size()) // The slice can have twice the capacity that it needs.
	})

	return func() (v value, ok bool, err error) {
		if len(rows) == 0 {
			if err := st.fetch(f); err != nil {
				return value{}, false, err
			}
		}

		if len(rows) == 0 {
			rows = nil
			st.rows.Free()
			return value{}, false, nil
		}

		v = rows[0]
		rows = rows[1:]
		return v, true, nil
	}, err
}

// isConstantCall reports whether e is a constant, or a call of an immutable user-defined function on constants.
func isConstantCall(e expr) bool {
	c, ok := e.(*callExpr)
	return isConst(e) || (ok && c.user != nil && c.user.constant)
}

// bindToIndex marks the calls in the expressions of an index.
func (k *indexKey) bindToIndex(db *engine.Database, calls []*callExpr) {
	for _, c := range calls {
		c.user.index = true
		k.functions = append(k.functions, c.user.fn)
		k.database = db.OID
	}
}

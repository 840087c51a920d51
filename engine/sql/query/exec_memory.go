package query

import (
	"cmp"
	"slices"
	"strings"

	"seqd/engine/sql/budget"
	"seqd/engine/sql/function"
	"seqd/engine/sql/namespace"
	"seqd/engine/sql/pgtypes"
	"seqd/protocol/sqlstate"
)

// The memory of what functions make is counted here: after the call, and before it if a function
// can make much of little. Arguments are not counted, because others hold them.

// isLong reports whether a value is so long that its memory is counted by itself. A function of
// such values may take long, too.
func isLong(v value) bool {
	if len(v.Text()) >= budget.Long {
		return true
	}
	if !v.Refers() {
		return false
	}
	a := v.Array()
	return a != nil && len(a.Elems)*budget.ValueSize >= budget.Long
}

// made counts a value that was computed.
func (r *execution) made(v value, err error) (value, error) {
	if err == nil && isLong(v) {
		err = r.memory.Made(v)
	}
	if err != nil {
		return value{}, err
	}
	return v, nil
}

// applyLong is apply for a call that may take much time or memory.
func (e *callExpr) applyLong(f *frame, args []value) (value, error) {
	if heavy, err := e.admit(f, args); err != nil {
		return value{}, err
	} else if !heavy {
		return f.made(e.run(f, args))
	}
	v, err := e.runLong(f, args)
	if err == nil && isLong(v) && !isAny(v, args) {
		err = f.memory.Made(v)
	}
	if err == nil {
		err = f.Interrupted()
	}
	if err != nil {
		return value{}, err
	}
	return v, nil
}

// veryLong is how many bytes of arguments can keep a function running for longer than a cancelled
// statement may take to end.
const veryLong = 256 << 10

// runLong runs the function. If the statement is cancelled meanwhile, it returns at once, and the
// function ends by itself.
func (e *callExpr) runLong(f *frame, args []value) (v value, err error) {
	if e.impl.Pure == nil || function.ArgumentSize(args) < veryLong {
		return e.run(f, args)
	}
	own := slices.Clone(args) // the caller reuses args, which may be before the function has ended
	var result struct {
		v   value
		err error
	}
	if !f.timeSlice.Do(func() { result.v, result.err = e.impl.Pure(own) }) {
		return value{}, cmp.Or(f.Interrupted(), errStopped)
	}
	return result.v, result.err
}

var errStopped error = sqlstate.New(sqlstate.QueryCanceled, "canceling statement due to user request")

// admit rejects a call that needs more memory than is available. A call that may be slow first waits for a slot for
// long-running statements, and sets heavy.
func (e *callExpr) admit(f *frame, args []value) (heavy bool, err error) {
	in := function.ArgumentSize(args)
	need := int64(0)
	if e.impl.Size != nil && in >= veryLong { // Size reads all arguments, which may take as long as the call
		own := slices.Clone(args)
		sized := make(chan int64, 1)
		if !f.timeSlice.Do(func() { sized <- e.impl.Size(own) }) {
			return true, cmp.Or(f.Interrupted(), errStopped)
		}
		need = <-sized
	} else if e.impl.Size != nil {
		need = e.impl.Size(args)
	} else if strings.HasPrefix(e.Fn.Source, "json") {
		need = jsonTree * in
	}
	if max(in, need) < budget.Long {
		return false, nil
	}
	f.timeSlice.Enter()
	if err := f.Interrupted(); err != nil {
		return true, err
	}
	return true, f.memory.Room(need)
}

// isAny reports whether a function has returned an argument as it was.
func isAny(v value, args []value) bool {
	for _, a := range args {
		if v.Array() != nil && v.Array() == a.Array() || v.Text() != "" && budget.Same(v, a) {
			return true
		}
	}
	return false
}

// converted converts a value to another type through its text.
func (f *frame) converted(to, from pgtypes.OID, v value) (value, error) {
	text := f.Style().TextOf(from, v)
	if len(text) < budget.Long {
		return namespace.InputText(f.Session, to, text)
	}
	f.timeSlice.Enter()
	need := int64(len(text))
	switch {
	case pgtypes.ElemOf(to) != 0:
		need += function.ElementsSize(text, ",")
	case to == pgtypes.JSONB:
		need *= jsonTree
	}
	if err := f.memory.Room(need); err != nil {
		return value{}, err
	}
	return f.made(namespace.InputText(f.Session, to, text))
}

// jsonTree is how much memory a JSON value takes while it is read, as a multiple of its text.
const jsonTree = 24

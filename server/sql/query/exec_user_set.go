package query

import "seqd/server/sql/spi"

// Outside of FROM, PostgreSQL computes each row of a set-returning SQL function only when the query needs it. A LIMIT
// therefore also limits the function's nextval calls. PL/pgSQL functions run to completion, and so do SQL functions in
// FROM unless they are inlined.

// isInlined reports whether PostgreSQL replaces a call in FROM by the function's query (inline_set_returning_function).
func isInlined(c *callExpr) bool {
	return !isVolatile(c) && !c.Fn.Strict && !c.user.fn.SecurityDefiner && len(c.user.fn.Settings) == 0
}

// lazySet is the state of a call site whose function can return its rows one at a time.
type lazySet struct {
	cursor *spi.Cursor // nil if the function must run to completion
	call   *spi.Call   // The call that has received cursor.
}

// restart abandons the previous set, and prepares for another call.
func (s *lazySet) restart(lazy bool) {
	if s.cursor != nil && s.cursor.Close != nil {
		s.cursor.Close()
	}

	*s = (lazySet{})
	if lazy {
		s.cursor = new(spi.Cursor)
	}
}

// run calls the function.
func (s *lazySet) run(f *frame, call *spi.Call) (value, error) {
	if s.cursor != nil {
		s.call = call
		call.Cursor = s.cursor
	}
	return f.CallFunction(call)
}

// fetch makes a function that uses its cursor emit the next row, if there is one.
func (st *callState) fetch(f *frame) error {
	if st.cursor == nil || st.cursor.Fetch == nil {
		return nil
	}
	st.rows.Free()
	_, err := f.CallFunction(st.call)
	return err
}

// closeSets abandons all sets. It is called when the execution ends.
func (r *execution) closeSets() {
	if r.user != nil {
		for _, st := range r.user.calls {
			st.restart(false)
		}
	}
}

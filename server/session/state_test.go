package session

import (
	"reflect"
	"testing"
)

// allowedIndirections lists the interface and function fields that are reachable from a state, each with a
// description of what it gives access to.
var allowedIndirections = map[string]string{
	"state.session": "the hooks into the session",
	"state.backend": "the replicated engine",
	"state.audit":   "the audit log",
}

// reach collects the types of this package that are reachable from t, and the reachable fields that are interfaces
// or functions. It does not descend into other packages, because imported packages cannot refer to this package's
// types.
func reach(t reflect.Type, field string, types map[reflect.Type]bool, out map[string]bool) {
	if t.Kind() == reflect.Interface || t.Kind() == reflect.Func {
		out[field] = true
	}
	if types[t] {
		return
	}

	ours := t.PkgPath() == reflect.TypeFor[state]().PkgPath()
	types[t] = ours

	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Chan:
		reach(t.Elem(), field, types, out)
	case reflect.Map:
		reach(t.Key(), field, types, out)
		reach(t.Elem(), field, types, out)
	case reflect.Func:
		for in := range t.Ins() {
			reach(in, field, types, out)
		}
		for out0 := range t.Outs() {
			reach(out0, field, types, out)
		}
	case reflect.Interface:
		for i := 0; ours && i < t.NumMethod(); i++ {
			reach(t.Method(i).Type, field, types, out)
		}
	case reflect.Struct:
		for i := 0; ours && i < t.NumField(); i++ {
			reach(t.Field(i).Type, t.Name()+"."+t.Field(i).Name, types, out)
		}
	}
}

// TestStateIsIsolated checks that a state gives no access to the client's connection, to portals, plans and
// cursors, or to other sessions. DDL runs on a state and must not use any of these.
func TestStateIsIsolated(t *testing.T) {
	ofState := map[reflect.Type]bool{}
	ofSession := map[reflect.Type]bool{}
	out := map[string]bool{}
	reach(reflect.TypeFor[state](), "", ofState, out)
	reach(reflect.TypeFor[Session](), "", ofSession, map[string]bool{})

	for _, closed := range []reflect.Type{
		reflect.TypeFor[Session](),
		reflect.TypeFor[Conn](),
		reflect.TypeFor[Directory](),
		reflect.TypeFor[StatementCache](),
		reflect.TypeFor[portal](),
		reflect.TypeFor[prepared](),
		reflect.TypeFor[declaredCursor](),
		reflect.TypeFor[fastEntry](),
	} {
		if ofState[closed] {
			t.Errorf("%s is reachable from state", closed)
		}
		if !ofSession[closed] {
			t.Errorf("%s is not reachable from Session; update the list of types in this test", closed)
		}
	}

	for field := range out {
		if allowedIndirections[field] == "" {
			t.Errorf("%s is an interface or function reachable from state; add it to allowedIndirections, or pass plain data", field)
		}
	}

	for field := range allowedIndirections {
		if !out[field] {
			t.Errorf("%s is in allowedIndirections but is not reachable from state", field)
		}
	}
}

package session

import (
	"reflect"
	"testing"
)

// waysOut lists the fields by which a view gets at more than data, and says what stands behind
// each: an interface or a function.
var waysOut = map[string]string{
	"state.session":        "what a view may ask of its session",
	"state.backend":        "the replicated engine",
	"state.audit":          "the audit log",
	"sequenceEntry.handle": "a sequence of the backend",
	"deferredCheck.run":    "the check of a constraint, which the query package made",
	"interrupt.onWait":     "writes finished answers before a statement waits",
}

// reach collects the types of this package that t leads to, and the fields that are interfaces
// or functions. It looks into no other package: those below can't know the types of this one.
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
		for i := range t.NumIn() {
			reach(t.In(i), field, types, out)
		}
		for i := range t.NumOut() {
			reach(t.Out(i), field, types, out)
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

// DDL statements run on a view, so a view must not reach the client's connection, at portals,
// plans and cursors, or at other sessions.
func TestStateIsIsolated(t *testing.T) {
	ofView, ofSession, out := map[reflect.Type]bool{}, map[reflect.Type]bool{}, map[string]bool{}
	reach(reflect.TypeFor[state](), "", ofView, out)
	reach(reflect.TypeFor[Session](), "", ofSession, map[string]bool{})
	for _, closed := range []reflect.Type{
		reflect.TypeFor[Session](), reflect.TypeFor[Conn](), reflect.TypeFor[Directory](), reflect.TypeFor[StatementCache](),
		reflect.TypeFor[portal](), reflect.TypeFor[prepared](), reflect.TypeFor[cursor](), reflect.TypeFor[fastEntry](),
	} {
		if ofView[closed] {
			t.Errorf("a view leads to %s", closed)
		}
		if !ofSession[closed] {
			t.Errorf("a Session does not lead to %s: this test looks for the wrong types", closed)
		}
	}
	for field := range out {
		if waysOut[field] == "" {
			t.Errorf("%s leads out of the view: say in waysOut what stands behind it, or hand over data", field)
		}
	}
	for field := range waysOut {
		if !out[field] {
			t.Errorf("%s, which waysOut lists, is no way out", field)
		}
	}
}

package query

import (
	"seqd/engine"
	"seqd/server/sql/namespace"
)

// Drivers declare the types of their parameters as they please, so an argument that would be a constant as a literal
// often arrives inside a cast. This file computes such arguments before the statement runs.

// isFixed reports whether e depends on nothing but the statement's parameters, and has no side effects.
func isFixed(e expr) bool {
	return !anyExpr(e, func(e expr) bool {
		switch n := e.(type) {
		case *constExpr, *paramExpr, *relabelExpr, *coalesceExpr, *minMaxExpr:
			return false
		case *callExpr:
			return n.impl.Pure == nil || n.Fn.Volatility != 'i'
		}

		return true
	})
}

// fixedValue computes an expression that satisfies isFixed. ok is false if that fails, or if args lacks a parameter.
func fixedValue(s Session, e expr, args []value) (v value, ok bool) {
	isUnbound := func(e expr) bool {
		param, ok := e.(*paramExpr)
		return ok && param.n >= len(args)
	}
	if anyExpr(e, isUnbound) {
		return value{}, false
	}

	switch n := e.(type) { // The usual cases need no frame.
	case *constExpr:
		return n.v, true
	case *paramExpr:
		return args[n.n], true
	case *relabelExpr:
		return fixedValue(s, n.arg, args)
	}

	r := &execution{Session: s, args: args, memory: foldMemory.Open(), timeSlice: s.TimeSlice()}
	defer r.memory.Close()

	err := catchOpaque(func() (err error) {
		v, err = e.eval(&frame{execution: r})
		return err
	})

	return v, err == nil
}

// nameIn returns x if e is a cast of the text x to regclass, and otherwise nil.
func nameIn(e expr) expr {
	if call, ok := e.(*callExpr); ok && call.Fn.Source == "text_regclass" {
		return call.args[0]
	}
	return nil
}

// namesOneSequence reports whether an argument of nextval is a fixed OID or a fixed name.
func namesOneSequence(e expr) bool {
	if name := nameIn(e); name != nil {
		return isFixed(name)
	}
	return isFixed(e)
}

// knownSequence computes an argument that satisfies namesOneSequence. It never waits for a newer catalog.
func knownSequence(s Session, e expr, args []value) (oid engine.OID, ok bool) {
	name := nameIn(e)
	if name != nil {
		e = name
	}

	v, ok := fixedValue(s, e, args)
	switch {
	case !ok || v.IsNull():
		return engine.InvalidOID, false
	case name == nil:
		return engine.OID(v.OID()), true
	}

	oid, err := namespace.KnownRelation(s, v.Text())
	return oid, err == nil
}

package setvals

import (
	"slices"

	"seqd/engine"
	"seqd/server/sql/meter"
	"seqd/server/sql/parser"
)

// Finder finds the calls in the user-defined code of one version of a database. It belongs to one session.
type Finder struct {
	DB    *engine.Database
	known map[engine.OID]Code
}

// Code describes a body, and all functions that it may call.
type Code struct {
	Calls []Call
	// SetsPosition is set if the code can call setval or seqd.advance, restart a sequence, or choose where one starts.
	SetsPosition bool
}

// These constants limit the memory of a Finder. Beyond maxCalls, code counts as setting any sequence. So does a
// call with a longer name than maxName.
const (
	maxCalls = 16
	maxName  = 200
	maxKnown = 256
)

// InFunction describes a function.
func (f *Finder) InFunction(m *meter.Meter, oid engine.OID) Code {
	code, known := f.known[oid]
	if known {
		return code
	}

	if fn, ok := f.DB.FunctionByOID(oid); ok {
		var err error
		code, err = f.search(m, bodyOf(fn))
		if err != nil {
			return code // The statement may only have been canceled.
		}
	}

	if f.known == nil || len(f.known) == maxKnown {
		f.known = map[engine.OID]Code{}
	}

	f.known[oid] = code
	return code
}

func bodyOf(fn *engine.Function) string {
	if fn.Standard != nil {
		return fn.Standard.Query
	}
	return fn.Body
}

// InBody is like InFunction, for the body of a DO block.
func (f *Finder) InBody(m *meter.Meter, text string) Code {
	code, _ := f.search(m, text) // The statement reports the error itself.
	return code
}

// search describes a body. If it cannot tell, it returns a call that may set any sequence.
func (f *Finder) search(m *meter.Meter, text string) (Code, error) {
	s := search{db: f.DB, visited: map[callee]bool{}, bodies: []body{{text: text}}}
	for i := 0; i < len(s.bodies); i++ {
		s.setter.beginBody()
		r := reader{search: &s, conditional: s.bodies[i].conditional}
		err := parser.Scan(m, s.bodies[i].text, parser.Strings{}, r.read)
		if r.executes && r.quoted != nil {
			r.own = append(r.own, *r.quoted)
		}
		for _, c := range r.own {
			if !slices.Contains(s.calls, c) {
				s.calls = append(s.calls, c)
			}
		}

		if err != nil || len(r.own) > maxCalls || len(s.calls) > maxCalls {
			return Code{Calls: []Call{{Conditional: true}}, SetsPosition: true}, err
		}
	}

	return Code{Calls: s.calls, SetsPosition: s.setter.result()}, nil
}

// search is the state of Finder.search.
type search struct {
	db      *engine.Database
	visited map[callee]bool // The functions whose bodies are listed.
	bodies  []body
	calls   []Call
	setter  setterReader
}

// callee and body are a function's name and its text. If the call of the function is conditional, so are its own calls.
type (
	callee struct {
		name        string
		conditional bool
	}
	body struct {
		text        string
		conditional bool
	}
)

// visit adds the bodies of the functions with a name, in any schema.
func (s *search) visit(c callee) {
	if s.visited[c] {
		return
	}

	for _, fn := range s.db.FunctionsNamed(engine.InvalidOID, c.name) {
		s.visited[c] = true
		s.bodies = append(s.bodies, body{bodyOf(fn), c.conditional})
	}
}

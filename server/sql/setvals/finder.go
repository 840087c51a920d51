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
	known map[engine.OID][]Call
}

// These constants limit the memory of a Finder. Beyond maxCalls, code counts as setting any sequence. So does a
// call with a longer name than maxName.
const (
	maxCalls = 16
	maxName  = 200
	maxKnown = 256
)

// InFunction returns the calls in a function, and in all functions that it may call.
func (f *Finder) InFunction(m *meter.Meter, oid engine.OID) []Call {
	calls, known := f.known[oid]
	if known {
		return calls
	}

	if fn, ok := f.DB.FunctionByOID(oid); ok {
		var err error
		calls, err = f.search(m, bodyOf(fn))
		if err != nil {
			return calls // The statement may only have been canceled.
		}
	}

	if f.known == nil || len(f.known) == maxKnown {
		f.known = map[engine.OID][]Call{}
	}

	f.known[oid] = calls
	return calls
}

func bodyOf(fn *engine.Function) string {
	if fn.Standard != nil {
		return fn.Standard.Query
	}
	return fn.Body
}

// InBody is like InFunction, for the body of a DO block.
func (f *Finder) InBody(m *meter.Meter, text string) []Call {
	calls, _ := f.search(m, text) // The statement reports the error itself.
	return calls
}

// search returns the calls in a body and its functions. If it cannot tell, it returns one that may set any sequence.
func (f *Finder) search(m *meter.Meter, text string) ([]Call, error) {
	s := search{db: f.DB, visited: map[callee]bool{}, bodies: []body{{text: text}}}
	for i := 0; i < len(s.bodies); i++ {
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
			return []Call{{Conditional: true}}, err
		}
	}

	return s.calls, nil
}

// search is the state of Finder.search.
type search struct {
	db      *engine.Database
	visited map[callee]bool // The functions whose bodies are listed.
	bodies  []body
	calls   []Call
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

package setvals

import (
	"slices"
	"strconv"
	"strings"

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
		calls = f.InBody(m, bodyOf(fn))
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

// InBody is like InFunction, for the body of a DO block. If the text is invalid or the statement is canceled, the
// result is a call that can set any sequence.
func (f *Finder) InBody(m *meter.Meter, body string) []Call {
	s := search{db: f.DB, visited: map[string]bool{}, bodies: []string{body}}
	for i := 0; i < len(s.bodies); i++ {
		r := reader{search: &s}
		err := parser.Scan(m, s.bodies[i], parser.Strings{}, r.read)
		if err != nil || (r.executes && r.quotesSetval) || len(s.calls) > maxCalls {
			return []Call{{}}
		}
	}

	return s.calls
}

// search is the state of InBody.
type search struct {
	db      *engine.Database
	visited map[string]bool // The names of the functions whose bodies are listed.
	bodies  []string
	calls   []Call
}

// visit adds the bodies of the functions with a name, in any schema.
func (s *search) visit(name string) {
	if s.visited[name] {
		return
	}

	for _, fn := range s.db.FunctionsNamed(engine.InvalidOID, name) {
		s.visited[name] = true
		s.bodies = append(s.bodies, bodyOf(fn))
	}
}

// reader reads the tokens of one body.
type reader struct {
	*search
	word  string // The previous token, if it is a word.
	depth int    // Number of open parentheses.
	open  []openCall

	// If both are set, dynamic SQL may call setval.
	executes, quotesSetval bool
}

// openCall is a call of setval whose closing parenthesis has not been read.
type openCall struct {
	depth      int
	arguments  [][]parser.Token // The first few tokens of each argument.
	hasNextval bool
}

// maxTokens is more than the number of tokens in any argument that an openCall understands.
const maxTokens = 4

func (r *reader) read(t parser.Token) error {
	isPunctuation := func(text string) bool { return t.Class == parser.TokenOther && t.Text == text }

	if n := len(r.open); n > 0 {
		c := &r.open[n-1]
		switch last := &c.arguments[len(c.arguments)-1]; {
		case r.depth == c.depth && isPunctuation(")"):
			if call := c.call(); !c.hasNextval && len(r.calls) <= maxCalls && !slices.Contains(r.calls, call) {
				r.calls = append(r.calls, call)
			}
			r.open = r.open[:n-1]
		case r.depth == c.depth && isPunctuation(",") && len(c.arguments) < 3:
			c.arguments = append(c.arguments, nil)
		case len(*last) < maxTokens:
			*last = append(*last, t)
		}
	}

	switch {
	case isPunctuation("("):
		r.depth++
		r.readCall(r.word)
	case isPunctuation(")"):
		r.depth--
	case t.Class == parser.TokenString:
		r.quotesSetval = r.quotesSetval || strings.Contains(strings.ToLower(t.Text), "setval")
	}

	r.word = ""
	if t.Class == parser.TokenWord || t.Class == parser.TokenQuotedWord {
		r.word = t.Text
		r.executes = r.executes || t.Text == "execute"
	}

	return nil
}

// readCall handles the word before an opening parenthesis.
func (r *reader) readCall(name string) {
	switch {
	case name == "setval" && len(r.open) < maxCalls:
		r.open = append(r.open, openCall{depth: r.depth, arguments: make([][]parser.Token, 1)})
	case name == "nextval" && len(r.open) > 0:
		r.open[len(r.open)-1].hasNextval = true
	case name != "":
		r.visit(name)
	}
}

// call returns what the arguments say about the call.
func (c *openCall) call() (call Call) {
	if len(c.arguments) < 2 {
		return call
	}

	name := c.arguments[0]
	isCast := len(name) == 3 && name[1].Text == "::"
	if (len(name) == 1 || isCast) && name[0].Class == parser.TokenString && len(name[0].Text) <= maxName {
		call.Name = strings.Clone(name[0].Text)
	}

	var number string
	for _, t := range c.arguments[1] {
		number += t.Text
	}
	if value, err := strconv.ParseInt(number, 10, 64); err == nil && len(c.arguments[1]) <= 2 {
		call.Constant = true
		call.Value = value
	}

	return call
}

package setvals

import (
	"slices"
	"strconv"
	"strings"

	"seqd/server/sql/parser"
)

// reader reads the tokens of one body.
type reader struct {
	*search
	word      string // The previous token, if it is a word.
	depth     int    // Number of open parentheses.
	open      []openCall
	own       []Call // The calls in this body.
	statement int    // Index in own of the first call in the current statement.
	allocates bool   // The body has called nextval outside of a setval.

	conditional bool // The call of the body is conditional.
	branched    bool // The code can branch between the latest nextval, or its start, and the current token.
	returning   bool // The current statement is RETURN.

	// quoted stands for the strings that contain "setval". It counts as a call if the body has EXECUTE.
	quoted   *Call
	executes bool
}

// branches lists the keywords of PL/pgSQL after which a statement may not run.
var branches = []string{"then", "else", "exit", "continue"}

// openCall is a call of setval whose closing parenthesis has not been read.
type openCall struct {
	depth       int
	arguments   [][]parser.Token // The first few tokens of each argument.
	hasNextval  bool
	conditional bool
}

// maxTokens is more than the number of tokens in any argument that an openCall understands.
const maxTokens = 4

func (r *reader) read(t parser.Token) error {
	isPunctuation := func(text string) bool { return t.Class == parser.TokenOther && t.Text == text }

	if n := len(r.open); n > 0 {
		c := &r.open[n-1]
		switch last := &c.arguments[len(c.arguments)-1]; {
		case r.depth == c.depth && isPunctuation(")"):
			if !c.hasNextval && len(r.own) <= maxCalls {
				r.own = append(r.own, c.call())
			}
			r.open = r.open[:n-1]
		case r.depth == c.depth && isPunctuation(",") && len(c.arguments) < 3:
			c.arguments = append(c.arguments, nil)
		case len(*last) < maxTokens:
			*last = append(*last, t)
		}
	}

	r.setter.read(r.db, t)
	switch {
	case isPunctuation("("):
		r.depth++
		r.readCall(r.word)
	case isPunctuation(")"):
		r.depth--
	case isPunctuation(";"):
		r.branched = r.branched || r.returning
		r.returning = false
		r.statement = len(r.own)
	case t.Class == parser.TokenString && strings.Contains(strings.ToLower(t.Text), "setval"):
		r.quoted = &Call{Conditional: r.isConditional() && (r.quoted == nil || r.quoted.Conditional)}
	case t.Class == parser.TokenWord:
		r.executes = r.executes || t.Text == "execute"
		r.returning = r.returning || t.Text == "return"
		r.branched = r.branched || slices.Contains(branches, t.Text)
		if t.Text == "where" && r.depth == 0 {
			MakeConditional(r.own[r.statement:])
		}
	}

	r.word = ""
	if t.Class == parser.TokenWord || t.Class == parser.TokenQuotedWord {
		r.word = t.Text
	}

	return nil
}

func (r *reader) isConditional() bool { return r.conditional || r.branched }

// readCall handles the word before an opening parenthesis.
func (r *reader) readCall(name string) {
	switch {
	case name == "setval" && len(r.open) < maxCalls:
		c := openCall{depth: r.depth, arguments: make([][]parser.Token, 1), conditional: r.isConditional()}
		r.open = append(r.open, c)
	case name == "nextval" && len(r.open) > 0:
		r.open[len(r.open)-1].hasNextval = true
	case name == "nextval":
		if !r.allocates {
			MakeConditional(r.own) // These calls precede the nextval, unless they are in a loop.
		}
		r.allocates = true
		r.branched = false
	case name != "":
		r.visit(callee{name, r.isConditional()})
	}
}

// call returns what the arguments say about the call.
func (c *openCall) call() Call {
	call := Call{Conditional: c.conditional}
	if len(c.arguments) < 2 {
		return call
	}

	name := c.arguments[0]
	isCast := len(name) == 3 && name[1].Text == "::"
	if (len(name) == 1 || isCast) && name[0].Class == parser.TokenString && len(name[0].Text) <= maxName {
		call.Name = strings.Clone(name[0].Text)
	}

	var number strings.Builder
	for _, t := range c.arguments[1] {
		number.WriteString(t.Text)
	}
	if value, err := strconv.ParseInt(number.String(), 10, 64); err == nil && len(c.arguments[1]) <= 2 {
		call.Constant = true
		call.Value = value
	}

	return call
}

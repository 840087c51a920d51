package parser

import (
	"regexp"
	"strings"
)

// SeqParameter is an element of WITH (…), SET (…) or RESET (…) on a sequence. These clauses are an extension of
// PostgreSQL's syntax, and set the same options as the sequence's security label.
type SeqParameter struct {
	Name  string
	Value string // "" if not given
	Reset bool
}

// startsSeqParameters reports whether the current token starts SET (…) or RESET (…).
func (p *parser) startsSeqParameters() bool {
	return (p.tok.kind == kwSet || p.tok.kind == kwReset) && p.peek() == '('
}

// seqParameters parses WITH, SET or RESET and the list that follows it.
func (p *parser) seqParameters() (list []SeqParameter) {
	defer hideSecretInError()

	reset := p.tok.kind == kwReset
	p.advance()
	p.want('(')

	p.list(func() {
		o := SeqParameter{Name: p.colLabel(), Reset: reset}
		if !reset && p.tok.kind == '=' {
			o.Value = p.seqParameterValue()
		}
		list = append(list, o)
	})

	p.want(')')
	return list
}

// unquotedValue matches a value that starts with a digit, such as 22, 10min or 2025-01-01.
var unquotedValue = regexp.MustCompile(`^\s*[0-9]\w*(?:-[0-9]+)*`)

// maxUnquotedValue is the number of bytes that are searched for an unquotedValue.
const maxUnquotedValue = 256

// seqParameterValue parses an equals sign and the value after it. Durations and dates are not tokens of SQL, so it
// reads them from the source text. A function or a DO block must quote them, because its body is split into
// tokens first.
func (p *parser) seqParameterValue() string {
	rest := p.src[p.off:min(p.off+maxUnquotedValue, len(p.src))]
	if value := unquotedValue.FindString(rest); value != "" && !p.peeked && !p.hasAhead {
		p.off += len(value)
		p.tok.end = p.off
		p.advance()
		return strings.Clone(strings.TrimSpace(value))
	}

	p.advance()
	switch {
	case p.tok.kind == tokString:
		return p.sconst()
	case p.startsNumber():
		value, _ := p.signedNumber()
		return value
	}

	return p.colLabel()
}

var longHexNumber = regexp.MustCompile(`(?i)[0-9a-f]{16,}`)

// hideSecretInError removes a possible secret from a syntax error, which quotes the offending token and goes to the
// server log. It must be deferred.
func hideSecretInError() {
	r := recover()
	if b, ok := r.(bailout); ok {
		b.err.Message = longHexNumber.ReplaceAllString(b.err.Message, "***")
	}
	if r != nil {
		panic(r)
	}
}

package spi

import (
	"slices"
	"strings"
	"unicode/utf8"

	"seqd/protocol/sqlstate"
)

// Frame is a running function.
type Frame interface {
	// Context returns the lines that the function contributes to the CONTEXT of a message.
	Context() string
}

// Stack holds the functions that are running in a session, outermost first. It provides the CONTEXT of notices and
// of GET DIAGNOSTICS. An error does not use it: each function adds its lines while the error propagates.
type Stack struct{ frames []Frame }

// Push adds a function that has started.
func (s *Stack) Push(f Frame) { s.frames = append(s.frames, f) }

// Pop removes the innermost function. An empty stack holds no memory.
func (s *Stack) Pop() {
	last := len(s.frames) - 1
	s.frames[last] = nil
	s.frames = s.frames[:last]
	if last == 0 {
		s.frames = nil
	}
}

// Context returns the lines of all functions except the skip innermost ones, innermost first.
func (s *Stack) Context(skip int) string {
	var lines []string
	size := 0
	for _, f := range slices.Backward(s.frames[:max(len(s.frames)-skip, 0)]) {
		if size > sqlstate.MaxQuoted {
			break
		}
		if context := f.Context(); context != "" {
			lines = append(lines, context)
			size += len(context)
		}
	}

	return strings.Join(lines, "\n")
}

// WithContext returns a copy of err with lines appended to its CONTEXT. The context stops growing at
// sqlstate.MaxQuoted bytes, which only deep recursion reaches.
func WithContext(err error, lines string) *sqlstate.Error {
	e := *sqlstate.From(err)
	switch {
	case e.Where == "":
		e.Where = lines
	case lines != "" && len(e.Where) <= sqlstate.MaxQuoted:
		e.Where += "\n" + lines
	}

	return &e
}

// InQuery returns a copy of err whose position refers to an internal query instead of the client's query. offset is
// the number of characters that preceded query in the text that was parsed.
func InQuery(err error, query string, offset int) *sqlstate.Error {
	e := *sqlstate.From(err)
	if e.Position > 0 {
		e.InternalQuery = sqlstate.Clip(query)
		e.InternalPosition = max(e.Position-offset, 1)
		e.Position = 0
	}
	return &e
}

// InDefinition converts the position of an error in a function's body, which InQuery has set, to a position in the
// client's query. It reports false and changes nothing unless the body occurs exactly once in that query.
func InDefinition(e *sqlstate.Error, body, query string) bool {
	if e.InternalPosition == 0 {
		return false
	}

	before := body
	count := 0
	for offset := range body {
		count++
		if count == e.InternalPosition {
			before = body[:offset]
			break
		}
	}

	literal := "$" + body + "$"
	if !strings.Contains(query, literal) {
		literal = "'" + strings.ReplaceAll(body, "'", "''") + "'"
		before = strings.ReplaceAll(before, "'", "''")
	}

	start := strings.Index(query, literal)
	if start < 0 || strings.Contains(query[start+1:], literal) {
		return false
	}

	e.Position = utf8.RuneCountInString(query[:start+1+len(before)]) + 1
	e.InternalQuery = ""
	e.InternalPosition = 0
	return true
}

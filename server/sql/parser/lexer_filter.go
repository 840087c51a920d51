package parser

import "seqd/protocol/sqlstate"

// filter corresponds to base_yylex. It converts NOT, NULLS and WITH to special tokens if the next word determines the
// grammar rule, and it decodes U&'…' and U&"…".
type filter struct {
	lexer
	ahead    token
	hasAhead bool
}

// token stores the next token for the grammar in t.
func (f *filter) token(t *token) (err *sqlstate.Error) {
	if f.hasAhead {
		*t = f.ahead
		f.hasAhead = false
	} else if err = f.lexer.next(t); err != nil {
		return err
	}

	switch t.kind {
	case kwNot, kwNulls, kwWith:
		if err = f.look(); err == nil {
			t.kind = lookaheadKind(t.kind, f.ahead.kind)
		}
	case tokString, tokIdent:
		if t.unicode {
			err = f.finishUnicode(t)
		}
	}

	return err
}

// look reads one token ahead. A lexical error there is reported at once, as
// PostgreSQL does.
func (f *filter) look() *sqlstate.Error {
	err := f.lexer.next(&f.ahead)
	f.hasAhead = err == nil
	return err
}

func lookaheadKind(k, next kind) kind {
	switch k {
	case kwNot:
		switch next {
		case kwBetween, kwIn, kwLike, kwIlike, kwSimilar:
			return tokNotLA
		}
	case kwNulls:
		if next == kwFirst || next == kwLast {
			return tokNullsLA
		}
	case kwWith:
		if next == kwTime || next == kwOrdinality {
			return tokWithLA
		}
	}

	return k
}

// finishUnicode consumes an optional UESCAPE clause, and resolves the escapes.
func (f *filter) finishUnicode(t *token) *sqlstate.Error {
	if err := f.look(); err != nil {
		return err
	}

	escape := byte('\\')
	if f.ahead.kind == kwUescape {
		f.hasAhead = false
		var s token
		if err := f.lexer.next(&s); err != nil {
			return err
		}
		if s.kind != tokString || s.unicode {
			return f.errorAt("UESCAPE must be followed by a simple string literal", s.start, s.end)
		}
		if len(s.text) != 1 || !isEscapeChar(s.text[0]) {
			return f.errorAt("invalid Unicode escape character", s.start, s.end)
		}

		escape = s.text[0]
		t.end = s.end
	}

	return f.resolveUnicode(t, escape)
}

// isEscapeChar reports whether UESCAPE may name a character (check_uescapechar).
func isEscapeChar(c byte) bool {
	return !isHex(c) && c != '+' && c != '\'' && c != '"' && !isSpace(c)
}

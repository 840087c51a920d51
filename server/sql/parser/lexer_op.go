package parser

import "seqd/protocol/sqlstate"

// maxOperatorLen is the maximum length of an operator (NAMEDATALEN-1).
const maxOperatorLen = 63

// opRun describes a run of operator characters, which ends at any other character or at the start of a comment. Whether
// a trailing + or - belongs to an operator depends on lastSpecial and lastOther. They are computed once per run, so
// "+-+-+-…" takes linear time.
type opRun struct {
	end         int // offset after the run; valid while the token starts before it
	lastSpecial int // offset of the last of ~ ! @ # ^ & | ` ? %
	lastOther   int // offset of the last character other than + and -
}

// punctuation scans an operator or a single character.
func (l *lexer) punctuation(t *token) *sqlstate.Error {
	c := l.src[t.start]
	next := l.at(t.start + 1)
	switch {
	case c == ':' && next == ':':
		return l.fixed(t, tokTypecast, 2)
	case c == ':' && next == '=':
		return l.fixed(t, tokColonEquals, 2)
	case c == '.' && next == '.':
		return l.fixed(t, tokDotDot, 2)
	case isOpChar(c):
		return l.operator(t)
	}

	return l.fixed(t, kind(c), 1)
}

func (l *lexer) fixed(t *token, k kind, n int) *sqlstate.Error {
	t.kind = k
	t.end = t.start + n
	t.text = l.src[t.start:t.end]
	return nil
}

func (l *lexer) operator(t *token) *sqlstate.Error {
	if t.start >= l.run.end {
		l.scanRun(t.start)
	}

	end := l.run.end

	// An operator may end in + or - only if it contains a character that no SQL-standard operator has. Otherwise "a=-1"
	// would be parsed with the operator "=-".
	if c := l.src[end-1]; (c == '+' || c == '-') && l.run.lastSpecial < t.start {
		end = max(t.start+1, l.run.lastOther+1)
	}

	n := end - t.start
	if n == 1 && isSelfChar(l.src[t.start]) {
		return l.fixed(t, kind(l.src[t.start]), 1)
	}

	if n == 2 {
		switch l.src[t.start:end] {
		case "=>":
			return l.fixed(t, tokEqualsGreater, 2)
		case ">=":
			return l.fixed(t, tokGreaterEquals, 2)
		case "<=":
			return l.fixed(t, tokLessEquals, 2)
		case "<>", "!=":
			l.fixed(t, tokNotEquals, 2)
			t.text = "<>"
			return nil
		}
	}

	if n > maxOperatorLen {
		return l.errorAt("operator too long", t.start, end)
	}

	return l.fixed(t, tokOp, n)
}

// scanRun finds the run of operator characters at start.
func (l *lexer) scanRun(start int) {
	r := opRun{lastSpecial: -1, lastOther: -1}
	i := start
	for ; i < len(l.src) && isOpChar(l.src[i]); i++ {
		l.meter.Tick(2)
		c := l.src[i]
		if next := l.at(i + 1); i > start && ((c == '/' && next == '*') || (c == '-' && next == '-')) {
			break
		}

		switch c {
		case '+', '-':
		case '~', '!', '@', '#', '^', '&', '|', '`', '?', '%':
			r.lastSpecial = i
			r.lastOther = i
		default:
			r.lastOther = i
		}
	}

	r.end = i
	l.run = r
}

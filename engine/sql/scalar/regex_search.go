package scalar

import (
	"iter"
	"regexp"
	"sync/atomic"
	"unicode/utf8"

	"seqd/engine/sql/meter"
)

// regex is a compiled pattern whose searches can be interrupted. It is safe for concurrent use.
type regex struct {
	source       string // The pattern in the syntax of package regexp.
	instructions int
	size         int  // Approximate memory in bytes.
	longest      bool // Whether the longest match wins, as POSIX requires. It is false for a pattern with a lazy quantifier.
	looksBack    bool // Whether a match can depend on the preceding character.
	first        *regexp.Regexp
	// later matches one character and then the pattern, as group 1. It is needed if looksBack is set, because
	// package regexp cannot start a search in the middle of a text. It is compiled on first use.
	later atomic.Pointer[regexp.Regexp]
}

// maxDirectWork limits the product of text length and program size for a search that is not interrupted. Longer
// searches read the text through a Meter, which is slower.
const maxDirectWork = 1 << 20

// matches reports whether s contains a match.
func (re *regex) matches(m *meter.Meter, s string) bool {
	if work := len(s) * re.instructions; work <= maxDirectWork {
		m.Tick(work)
		return re.first.MatchString(s)
	}
	return re.find(m, s, 0) != nil
}

// find returns the offsets of the first match that starts at or after from, and of its groups. It returns nil if
// there is no match.
func (re *regex) find(m *meter.Meter, s string, from int) []int {
	// Each instruction can have two threads, and each thread has a copy of the groups' offsets.
	groups := re.first.NumSubexp() + 1
	defer m.Release(m.Mark())
	m.Grow(2 * re.instructions * groups * 16)
	cost := re.instructions * (1 + groups/8)
	direct := len(s)-from <= maxDirectWork/cost
	if prefix, _ := re.first.LiteralPrefix(); !direct && prefix != "" {
		skip := m.Index(s[from:], prefix)
		if skip < 0 {
			return nil
		}
		from += skip
	}
	program := re.first
	if from > 0 && re.looksBack {
		_, size := utf8.DecodeLastRuneInString(s[:from])
		program, from = re.laterProgram(), from-size
	}
	var match []int
	if direct {
		m.Tick((len(s) - from + 1) * cost)
		match = program.FindStringSubmatchIndex(s[from:])
	} else {
		match = program.FindReaderSubmatchIndex(m.Reader(s[from:], 4*cost))
	}
	if match != nil && program != re.first {
		match = match[2:]
	}
	for i := range match {
		if match[i] >= 0 {
			match[i] += from
		}
	}
	return match
}

func (re *regex) laterProgram() *regexp.Regexp {
	program := re.later.Load()
	if program == nil {
		var err error
		if program, err = re.build(`(?s:.)(` + re.source + `)`); err != nil {
			meter.Throw(err)
		}
		re.later.Store(program)
	}
	return program
}

// all yields the successive matches in s. It ignores an empty match directly after another match.
func (re *regex) all(m *meter.Meter, s string) iter.Seq[[]int] {
	return func(yield func([]int) bool) {
		for from, previous := 0, -1; from <= len(s); {
			match := re.find(m, s, from)
			if match == nil {
				return
			}
			end := match[1]
			if end != previous && !yield(match) {
				return
			}
			if previous = end; end > from {
				from = end
			} else {
				_, size := utf8.DecodeRuneInString(s[from:])
				from += max(size, 1)
			}
		}
	}
}

// replace replaces the n-th match in s[from:], or all matches if n is 0.
func (re *regex) replace(m *meter.Meter, s string, from int, with string, n int64) string {
	b, at := m.Write(meter.Reserve[byte](m, nil, len(s)), s[:from]), 0
	s = s[from:]
	for match := range re.all(m, s) {
		if n--; n > 0 {
			continue
		}
		b, at = expand(m, m.Write(b, s[at:match[0]]), with, s, match), match[1]
		if n == 0 {
			break
		}
	}
	return meter.String(m.Write(b, s[at:]))
}

package scalar

import (
	"math/bits"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"seqd/server/sql/meter"
)

// charClass is a set of character classes, with one bit for each.
type charClass uint16

const (
	classAlpha charClass = 1 << iota
	classUpper
	classLower
	classDigit
	classXdigit
	classSpace
	classBlank
	classPunct
	classGraph
	classPrint
	classControl
	classASCII
	classWord
	classAlnum
)

var classNames = map[string]charClass{
	"alpha": classAlpha, "upper": classUpper, "lower": classLower, "digit": classDigit, "xdigit": classXdigit,
	"alnum": classAlnum, "space": classSpace, "blank": classBlank, "punct": classPunct, "graph": classGraph,
	"print": classPrint, "cntrl": classControl, "ascii": classASCII, "word": classWord,
}

// has reports whether c belongs to one of the classes. Unless all is set, they follow the locale C.
func (set charClass) has(c rune, all bool) bool {
	for ; set != 0; set &= set - 1 {
		class := charClass(1) << bits.TrailingZeros16(uint16(set))
		if (all || c < utf8.RuneSelf || class == classControl) && class.test(c) {
			return true
		}
	}
	return false
}

// test reports whether c belongs to a single class.
func (set charClass) test(c rune) bool {
	switch set {
	case classAlpha:
		return unicode.IsLetter(c) ||
			(c >= utf8.RuneSelf && unicode.In(c, unicode.Nl, unicode.Nd, unicode.Other_Alphabetic))
	case classUpper:
		return unicode.IsUpper(c) || unicode.ToLower(c) != c
	case classLower:
		return unicode.IsLower(c) || unicode.ToUpper(c) != c || unicode.Is(unicode.Other_Lowercase, c)
	case classDigit:
		return '0' <= c && c <= '9'
	case classXdigit:
		return unicode.Is(unicode.ASCII_Hex_Digit, c)
	case classSpace:
		return unicode.IsSpace(c) && !strings.ContainsRune("\u0085\u00a0\u2007\u202f", c)
	case classBlank:
		return c == ' ' || c == '\t'
	case classPunct:
		return classGraph.test(c) && !classAlpha.test(c) && !classDigit.test(c)
	case classGraph:
		return classPrint.test(c) && !classSpace.test(c)
	case classPrint:
		return unicode.IsGraphic(c) || unicode.In(c, unicode.Cf, unicode.Co)
	case classControl:
		return unicode.IsControl(c)
	case classWord:
		return c == '_' || classAlnum.test(c)
	case classAlnum:
		return classAlpha.test(c) || classDigit.test(c)
	}

	return c < utf8.RuneSelf
}

// charSet is a bracket expression, or another atom that matches one of several characters.
type charSet struct {
	ranges  [][2]rune
	classes charClass
	outside charClass // The set contains the complement of each of these classes.
	negated bool
	options regexOptions
	ascii   [2]uint64 // The result of test for each ASCII character.
}

// finish prepares the set for has.
func (s *charSet) finish(o regexOptions) {
	s.options = o
	if o.fold && s.classes&(classUpper|classLower) != 0 {
		s.classes |= classAlpha
	}
	if cased := classUpper | classLower; o.fold && s.outside&cased != 0 {
		s.outside = s.outside&^cased | classAlpha
	}
	if s.negated && o.lineStop {
		s.ranges = append(s.ranges, [2]rune{'\n', '\n'})
	}

	for c := range rune(utf8.RuneSelf) {
		if s.test(c) {
			s.ascii[c/64] |= 1 << (c % 64)
		}
	}
}

func (s *charSet) has(m *meter.Meter, c rune) bool {
	if c < utf8.RuneSelf {
		return s.ascii[c/64]&(1<<(c%64)) != 0
	}
	m.Tick(meter.Step + 4*len(s.ranges))
	return s.test(c)
}

func (s *charSet) test(c rune) bool {
	all := s.options.unicode
	found := s.lists(c) || s.classes.has(c, all)
	for rest := s.outside; rest != 0 && !found; rest &= rest - 1 {
		found = !(rest & -rest).has(c, all)
	}

	all = all || s.options.goSyntax
	if s.options.fold && (all || c < utf8.RuneSelf) {
		for other := unicode.SimpleFold(c); other != c && !found; other = unicode.SimpleFold(other) {
			found = (all || other < utf8.RuneSelf) && (unicode.ToLower(other) == c || unicode.ToUpper(other) == c) &&
				s.lists(other)
		}
	}

	return found != s.negated
}

func (s *charSet) lists(c rune) bool {
	return slices.ContainsFunc(s.ranges, func(r [2]rune) bool { return r[0] <= c && c <= r[1] })
}

const (
	badBracket = "brackets [] not balanced"
	badRange   = "invalid character range"
	badEscape  = `invalid escape \ sequence`
)

// bracket parses what follows the opening bracket of a bracket expression.
func (p *regexParser) bracket() *charSet {
	set := &charSet{negated: p.got("^")}
	dash := func() bool { return strings.HasPrefix(p.rest, "-") && !strings.HasPrefix(p.rest, "-]") }
	for first := true; first || !p.got("]"); first = false {
		if !first && dash() && !p.goSyntax {
			failRegex(badRange)
		}

		low, ok := p.member(set)
		if !ok {
			continue
		}

		high := low
		if dash() {
			p.next()
			if high, ok = p.member(set); !ok || high < low {
				failRegex(badRange)
			}
		}

		set.ranges = append(set.ranges, [2]rune{low, high})
	}

	return set
}

// member parses an element of a bracket expression. It either returns a character that can be the bound of a range, or
// adds the element to set.
func (p *regexParser) member(set *charSet) (c rune, ok bool) {
	if p.rest == "" {
		failRegex(badBracket)
	}
	if p.got(`\`) {
		return p.escape(set)
	}

	c = p.next()
	if c != '[' || p.rest == "" || strings.IndexByte(":.=", p.rest[0]) < 0 ||
		(p.goSyntax && !goElement.MatchString(p.rest)) {
		return c, true
	}

	kind := p.next()
	var name string
	if name, p.rest, ok = strings.Cut(p.rest, string(kind)+"]"); !ok {
		failRegex(badBracket)
	}

	c, size := utf8.DecodeRuneInString(name)
	switch {
	case kind == ':' && p.goSyntax && c == '^' && classNames[name[1:]] != 0:
		set.outside |= classNames[name[1:]]
	case kind == ':' && classNames[name] == 0:
		failRegex("invalid character class")
	case kind == ':':
		set.classes |= classNames[name]
	case name == "":
		failRegex("invalid collating element")
	case size < len(name):
		meter.Throw(unsupportedRegex("a named collating element"))
	case kind == '=':
		set.ranges = append(set.ranges, [2]rune{c, c})
	}

	return c, kind == '.'
}

var (
	charEscapes = map[rune]rune{
		'a': '\a', 'b': '\b', 'B': '\\', 'e': 0x1b, 'f': '\f', 'n': '\n', 'r': '\r', 't': '\t', 'v': '\v',
	}
	classEscapes = map[rune]charClass{'d': classDigit, 's': classSpace, 'w': classWord}
)

// escape parses what follows a backslash, except for assertions. It either returns a character, or adds a class to set.
func (p *regexParser) escape(set *charSet) (c rune, ok bool) {
	if p.rest == "" {
		failRegex(badEscape)
	}
	if p.gotProperty(set) {
		return 0, false
	}

	start := p.rest
	c = p.next()
	switch {
	case !classAlnum.has(c, false):
		return c, true
	case charEscapes[c] != 0:
		return charEscapes[c], true
	case classEscapes[c] != 0:
		set.classes |= classEscapes[c]
	case classEscapes[unicode.ToLower(c)] != 0:
		set.outside |= classEscapes[unicode.ToLower(c)]
	case c == 'c' && p.rest != "":
		return p.next() & 0x1f, true
	case c == 'u':
		return p.code(16, 4, 4), true
	case c == 'U':
		return p.code(16, 8, 8), true
	case c == 'x' && p.goSyntax:
		return p.goHex(), true
	case c == 'x':
		return p.code(16, 1, 255), true

	case classDigit.test(c):
		digits := len(start) - len(strings.TrimLeft(start, "0123456789"))
		if n, err := strconv.Atoi(start[:digits]); c != '0' && (digits == 1 || (err == nil && n <= p.groups)) {
			meter.Throw(unsupportedRegex("a back reference"))
		}

		p.rest = start
		if c > '3' { // Three digits would not fit in a byte.
			return p.code(8, 1, 2), true
		}

		return p.code(8, 1, 3), true

	default:
		failRegex(badEscape)
	}

	return 0, false
}

// code parses the digits of a character code.
func (p *regexParser) code(base, least, most int) rune {
	n := 0
	for n < min(most, len(p.rest)) && classXdigit.test(rune(p.rest[n])) && (base == 16 || p.rest[n] < '8') {
		n++
	}

	c, err := strconv.ParseInt(p.rest[:n], base, 32)
	if n < least || err != nil {
		failRegex(badEscape)
	}

	p.rest = p.rest[n:]
	return rune(c)
}

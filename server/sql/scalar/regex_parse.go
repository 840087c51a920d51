package scalar

import (
	"regexp"
	"strings"
	"unicode/utf8"

	"seqd/server/sql/meter"
)

// This file parses PostgreSQL's advanced regular expressions (regcomp.c). The shape of the tree and the traits of its
// nodes follow PostgreSQL, because they decide which part of a match each group captures.

// regexOp is the kind of a regexNode.
type regexOp byte

const (
	opChar regexOp = iota
	opSet
	opAssert
	opConcat
	opAlternate
	opRepeat
	opCapture
)

// traits describes a part of a pattern. At most one of the preferences longer and shorter is set.
type traits byte

const (
	longer      traits = 1 << iota // The part prefers the longest match.
	shorter                        // The part prefers the shortest match.
	conflicting                    // It contains both preferences.
	captures                       // It contains a group.

	preference = longer | shorter
)

// then returns the traits of t followed by next. The first preference wins.
func (t traits) then(next traits) traits {
	both := t | next
	if both&preference == preference {
		return both&^preference | conflicting | t&preference
	}
	return both
}

// regexNode is a node of the syntax tree.
type regexNode struct {
	op       regexOp
	traits   traits
	solid    bool // The node cannot match an empty text. The compiler sets this field for searchInOrder.
	char     rune // The character of opChar, or the assertion of opAssert.
	set      *charSet
	min, max int // Bounds of opRepeat; max is -1 if there is none.
	group    int // Number of the group of opCapture.
	parts    []*regexNode
	// entry is the first instruction of the node, and exit is the instruction that follows it.
	entry, exit int32
}

// regexOptions holds the flags of a function, and the options that are embedded in a pattern.
type regexOptions struct {
	fold       bool // Matching ignores case.
	lineStop   bool // A dot and a negated bracket expression do not match a newline.
	lineAnchor bool // ^ and $ also match at a newline.
	expanded   bool // White space and comments in the pattern are ignored.
	literal    bool // The pattern has no special characters.
	posix      bool // The pattern has the basic or the extended syntax of POSIX.
	unicode    bool // Character classes and case cover all of Unicode.
	goSyntax   bool // The pattern can also have the syntax of package regexp (see regex_go.go).
	dotStop    bool // A dot does not match a newline. Only goSyntax has this option and the next.
	ungreedy   bool // Greedy and lazy quantifiers are swapped.
}

// set applies an option letter, and reports whether it is valid.
func (o *regexOptions) set(letter rune) bool {
	switch letter {
	case 'i', 'c':
		o.fold = letter == 'i'
	case 'n', 'm', 's':
		o.lineStop = letter != 's'
		o.lineAnchor = letter != 's'
	case 'p', 'w':
		o.lineStop = letter == 'p'
		o.lineAnchor = letter == 'w'
	case 'x', 't':
		o.expanded = letter == 'x'
	case 'q', 'b', 'e':
		o.literal = letter == 'q'
		o.posix = letter != 'q'
	default:
		return false
	}

	return true
}

// regexParser reports errors with meter.Throw.
type regexParser struct {
	regexOptions
	m             *meter.Meter
	rest          string
	groups, depth int
	classRanges   int  // See maxClassRanges.
	ordered       bool // The tree is for searchInOrder.
}

func failRegex(what string) { meter.Throw(invalidRegex(what)) }

const (
	badQuantifier = "quantifier operand invalid"
	badCount      = "invalid repetition count(s)"
	maxCount      = 255
)

func (p *regexParser) got(prefix string) (ok bool) {
	p.rest, ok = strings.CutPrefix(p.rest, prefix)
	return ok
}

func (p *regexParser) next() rune {
	c, size := utf8.DecodeRuneInString(p.rest)
	p.rest = p.rest[size:]
	return c
}

// everySyntax matches patterns that mean the same as basic, extended and advanced regular expressions.
var everySyntax = regexp.MustCompile(`^\^?(([^\\^$*+?|(){}[]|\\[\\^$*+?|.[\]/-]|\[\^?(\[:\w+:\]|[^\\[\]])+\])\*?)*\$?$`)

// parse parses the whole pattern.
func (p *regexParser) parse() (_ *regexNode, err error) {
	defer meter.Catch(&err)

	p.prefixes()
	if p.posix && (p.expanded || p.goSyntax || !everySyntax.MatchString(p.rest)) {
		meter.Throw(unsupportedRegex("the option b or e"))
	}

	if p.literal {
		n := &regexNode{op: opConcat}
		for p.rest != "" {
			n.parts = append(n.parts, p.character(p.next()))
		}
		return n, nil
	}

	n := p.alternatives()
	if p.rest != "" {
		failRegex("parentheses () not balanced")
	}

	return n, nil
}

// prefixes reads a director such as ***= and the embedded options.
func (p *regexParser) prefixes() {
	switch {
	case p.literal && (p.expanded || p.lineStop || p.lineAnchor):
		failRegex("invalid argument to regex function")
	case p.literal:
		return
	case p.got("***="):
		p.literal = true
		p.posix = false
		return
	case p.got("***?"):
		failRegex("invalid regexp (reg version 0.8)")
	case p.got("***:"):
		p.posix = false
	}

	letter := func(s string) bool { return s != "" && 'a' <= s[0]|0x20 && s[0]|0x20 <= 'z' }
	if p.posix || p.goSyntax || !strings.HasPrefix(p.rest, "(?") || !letter(p.rest[2:]) {
		return
	}

	for p.got("(?"); !p.got(")"); {
		if !p.set(p.next()) {
			failRegex("invalid embedded option")
		}
	}
}

// skipSpace skips white space and comments if the syntax is expanded.
func (p *regexParser) skipSpace() {
	for p.expanded && p.rest != "" {
		c, _ := utf8.DecodeRuneInString(p.rest)
		switch {
		case c == '#':
			_, p.rest, _ = strings.Cut(p.rest, "\n")
		case classSpace.has(c, p.unicode):
			p.next()
		default:
			return
		}
	}
}

// skip skips everything that can stand between two tokens.
func (p *regexParser) skip() {
	if p.goSyntax {
		p.skipGo()
		return
	}

	for p.skipSpace(); p.got("(?#"); p.skipSpace() {
		_, p.rest, _ = strings.Cut(p.rest, ")")
	}
}

func (p *regexParser) alternatives() *regexNode {
	n := &regexNode{op: opAlternate, traits: longer}
	for more := true; more; more = p.got("|") {
		branch := p.branch()
		n.parts, n.traits = append(n.parts, branch), n.traits.then(branch.traits)
	}

	if len(n.parts) == 1 {
		return n.parts[0]
	}

	return n
}

// branch parses a concatenation. Adjacent pieces without groups or conflicting preferences become one part, which
// matches as much or as little as possible as a whole.
func (p *regexParser) branch() *regexNode {
	n := &regexNode{op: opConcat}
	var run *regexNode
	for p.skip(); p.rest != "" && p.rest[0] != '|' && p.rest[0] != ')'; p.skip() {
		p.m.Tick(instructionSize)
		piece := p.piece()
		if piece == nil {
			continue
		}

		n.traits = n.traits.then(piece.traits)
		if piece.traits&(conflicting|captures) != 0 || (run != nil && run.traits.then(piece.traits)&conflicting != 0) {
			n.parts = append(n.parts, piece)
			run = nil
			continue
		}
		if run == nil {
			run = &regexNode{op: opConcat}
			n.parts = append(n.parts, run)
		}

		run.parts, run.traits = append(run.parts, piece), run.traits.then(piece.traits)
	}

	return n
}

// piece parses an assertion, or an atom with its quantifier. It returns nil for an atom that is repeated 0 times.
func (p *regexParser) piece() *regexNode {
	if _, ok := p.quantifier(); ok {
		failRegex(badQuantifier)
	}

	atom := p.atom()
	if atom.op == opAssert && !p.goSyntax {
		return atom
	}

	p.skip()
	n, ok := p.quantifier()
	switch {
	case !ok:
		return atom
	case n.max == 0:
		return nil
	}

	n.traits = n.traits.then(atom.traits)
	n.parts = []*regexNode{atom}
	if n.min == 0 || atom.traits&captures == 0 || p.ordered {
		return n
	}

	// Only the last repetition captures.
	before := &regexNode{
		op:     opRepeat,
		traits: n.traits & preference,
		min:    n.min - 1,
		max:    max(n.max-1, -1),
		parts:  n.parts,
	}
	return &regexNode{op: opConcat, traits: n.traits, parts: []*regexNode{before, atom}}
}

// quantifier parses a quantifier, if there is one, into an opRepeat without parts.
func (p *regexParser) quantifier() (n *regexNode, ok bool) {
	low := 0
	high := -1
	prefers := true
	switch start := p.rest; {
	case p.got("*"):

	case p.got("+"):
		low = 1

	case p.got("?"):
		high = 1

	case (!p.goSyntax || goBounds.MatchString(p.rest)) && p.got("{"):
		if low, ok = p.count(); !ok {
			p.rest = start // An ordinary character.
			return nil, false
		}

		prefers = p.got(",")
		if !prefers {
			high = low
		} else if limit, ok := p.count(); ok {
			high = limit
		}

		if p.rest == "" {
			failRegex("braces {} not balanced")
		}
		if !p.got("}") || (high >= 0 && low > high) {
			failRegex(badCount)
		}

	default:
		return nil, false
	}

	n = &regexNode{op: opRepeat, min: low, max: high}
	if lazy := p.got("?") != p.ungreedy; prefers && lazy {
		n.traits = shorter
	} else if prefers {
		n.traits = longer
	}

	return n, true
}

// count parses a bound of a quantifier.
func (p *regexParser) count() (n int, ok bool) {
	for p.skipSpace(); p.rest != "" && '0' <= p.rest[0] && p.rest[0] <= '9'; p.skipSpace() {
		n = 10*n + int(p.next()-'0')
		ok = true
		if n > maxGoCount || (n > maxCount && !p.goSyntax) {
			failRegex(badCount)
		}
	}

	return n, ok
}

// The assertions are named after their escapes, except for these.
const (
	atLineStart = '^'
	atLineEnd   = '$'
)

func (p *regexParser) atom() *regexNode {
	assert := func(what rune) *regexNode { return &regexNode{op: opAssert, char: what} }
	switch c := p.next(); {
	case c == '(':
		return p.parenthesized()
	case (c == atLineStart || c == atLineEnd) && p.lineAnchor:
		return assert(c)
	case c == '^':
		return assert('A')
	case c == '$':
		return assert('Z')
	case c == '.' && p.dotStop:
		return p.setNode(&charSet{negated: true, ranges: [][2]rune{{'\n', '\n'}}})
	case c == '.':
		return p.setNode(&charSet{negated: true})
	case c == '[' && p.got("[:<:]]"):
		return assert('m')
	case c == '[' && p.got("[:>:]]"):
		return assert('M')
	case c == '[':
		return p.setNode(p.bracket())
	case c != '\\':
		return p.character(c)
	case p.rest != "" && strings.IndexByte("AZmMyY", p.rest[0]) >= 0:
		return assert(p.next())
	case p.goSyntax && p.got("b"):
		return assert('y')
	case p.goSyntax && p.got("z"):
		return assert('Z')
	}

	set := &charSet{}
	if c, ok := p.escape(set); ok {
		return p.character(c)
	}

	return p.setNode(set)
}

// parenthesized parses what follows an opening parenthesis.
func (p *regexParser) parenthesized() *regexNode {
	group := 0
	outer := p.regexOptions
	switch {
	case p.got("?:"), p.gotGoFlags(goFlagGroup):
	case p.got("?="), p.got("?!"), p.got("?<="), p.got("?<!"):
		meter.Throw(unsupportedRegex("look-around"))
	case p.gotGo(goGroupName) == nil && p.got("?"):
		failRegex(badQuantifier)
	default:
		p.groups++
		group = p.groups
	}

	p.depth++
	if p.depth > maxNesting {
		meter.Throw(errTooComplex())
	}

	n := p.alternatives()
	p.depth--
	p.regexOptions = outer
	if !p.got(")") {
		failRegex("parentheses () not balanced")
	}
	if group == 0 {
		return n
	}

	return &regexNode{op: opCapture, traits: n.traits | captures, group: group, parts: []*regexNode{n}}
}

func (p *regexParser) character(c rune) *regexNode {
	if p.fold {
		return p.setNode(&charSet{ranges: [][2]rune{{c, c}}})
	}
	return &regexNode{op: opChar, char: c}
}

func (p *regexParser) setNode(set *charSet) *regexNode {
	set.finish(p.regexOptions)
	p.m.Tick(utf8.RuneSelf * (1 + len(set.ranges)))
	return &regexNode{op: opSet, set: set}
}

package scalar

import (
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"
	"unicode/utf8"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/meter"
)

// Stored definitions can contain patterns in the syntax of package regexp, which releases up to 1.1.0 accept. A pattern
// that PostgreSQL rejects is therefore parsed again with the option goSyntax, and keeps the meaning that it has in
// those releases: \b is a word boundary, and package regexp's rules select the match and its groups. Character classes
// and PostgreSQL's own escapes mean the same in both syntaxes. Outside a stored definition, such a pattern is an error.

// storedPrefix begins a pattern that may have Go's syntax. SQL strings cannot contain this byte.
const storedPrefix = "\xff"

// StoredPattern returns a copy of the arguments of a regular expression function. In the copy, the pattern may have
// Go's syntax. It must be applied before UnicodePattern.
func StoredPattern(a []Value) []Value { return withPrefix(storedPrefix, a) }

// RejectGoSyntax returns PostgreSQL's error if a pattern is valid only in Go's syntax. It returns nil for a pattern
// that is invalid in both.
func RejectGoSyntax(m *meter.Meter, pattern string) error {
	defer m.Release(m.Mark())

	switch re, err := compileAnySyntax(m, pattern, regexOptions{}); {
	case isRejected(err):
		return nil
	case err != nil:
		return err
	case re.rejection != nil:
		return errGoSyntax(re)
	}

	return nil
}

func errGoSyntax(re *regex) error {
	return sqlstate.New(re.rejection.Code, re.rejection.Message).
		WithHint(`The pattern has Go's syntax. Use PostgreSQL's, such as [[:alpha:]] for \p{L}, \Z for \z, and counts up to 255.`)
}

const (
	maxGoCount     = 1000    // Largest bound of a quantifier.
	maxClassRanges = 1 << 20 // Ranges in all of a pattern's classes such as \p{L}.
	classRangeSize = 16      // Memory for one of those ranges, in bytes.
)

var (
	goFlags     = regexp.MustCompile(`^\(\?([imsU]*(?:-[imsU]+)?)\)`)
	goFlagGroup = regexp.MustCompile(`^\?([imsU]*(?:-[imsU]+)?):`)
	goGroupName = regexp.MustCompile(`^\?P<\w+>`)
	goBounds    = regexp.MustCompile(`^\{\d+(,\d*)?\}`)
	goProperty  = regexp.MustCompile(`^[pP](\{[^}]*\}|.)`)
	// goElement matches what follows the [ of [:alpha:], [.a.] or [=a=], or of a misspelled class. Any other [ in a
	// bracket expression is an ordinary character.
	goElement = regexp.MustCompile(`^(?s::\^?(\w{4}|\w*:\])|\.(.|[\w-]*)\.\]|=(.|[\w-]*)=\])`)
	// goLazy matches a pattern in which the first alternative wins instead of the longest. Like 0.4.0, it examines only
	// the text.
	goLazy = regexp.MustCompile(`[*+?}]\?|\(\?[ims]*U`)
)

// gotGo consumes the match of one of the patterns above, and returns its groups. It returns nil if there is no match,
// and always in PostgreSQL's syntax.
func (p *regexParser) gotGo(token *regexp.Regexp) (groups []string) {
	if p.goSyntax {
		groups = token.FindStringSubmatch(p.rest)
		if groups != nil {
			p.rest = p.rest[len(groups[0]):]
		}
	}

	return groups
}

// skipGo applies (?flags), and replaces \Q…\E with escaped characters.
func (p *regexParser) skipGo() {
	for p.goSyntax {
		if p.got(`\Q`) {
			p.m.Tick(len(p.rest))
			quoted, rest, _ := strings.Cut(p.rest, `\E`)
			p.rest = regexp.QuoteMeta(quoted) + rest
		} else if !p.gotGoFlags(goFlags) {
			return
		}
	}
}

// gotGoFlags applies the flags in token, and reports whether the token was there.
func (p *regexParser) gotGoFlags(token *regexp.Regexp) bool {
	groups := p.gotGo(token)
	on := true
	if groups == nil {
		return false
	}

	for _, flag := range groups[1] {
		switch flag {
		case '-':
			on = false
		case 'i':
			p.fold = on
		case 'm':
			p.lineAnchor = on
		case 's':
			p.dotStop = !on
			p.lineStop = p.lineStop && !on
		case 'U':
			p.ungreedy = on
		}
	}

	return true
}

// gotProperty adds a class such as \p{L} to set, and reports whether it was there. The backslash has been read.
func (p *regexParser) gotProperty(set *charSet) bool {
	groups := p.gotGo(goProperty)
	flags := syntax.Perl
	if groups == nil {
		return false
	}
	if p.fold {
		flags |= syntax.FoldCase
	}

	// With two more characters, the result is always a list of ranges. Surrogates cannot occur in a text.
	class, err := syntax.Parse(`[\`+groups[0]+`\x{d800}\x{d802}]`, flags)
	if err != nil {
		failRegex(badEscape)
	}
	if class.Op == syntax.OpAnyChar {
		class.Rune = []rune{0, utf8.MaxRune}
	}

	p.classRanges += len(class.Rune) / 2
	if p.classRanges > maxClassRanges {
		meter.Throw(errTooComplex())
	}

	p.m.Grow(classRangeSize * len(class.Rune) / 2)
	p.m.Tick(meter.Step * len(class.Rune))
	for bounds := range slices.Chunk(class.Rune, 2) {
		set.ranges = append(set.ranges, [2]rune(bounds))
	}

	return true
}

// goHex parses what follows \x: two digits, or any number of digits in braces.
func (p *regexParser) goHex() rune {
	if !p.got("{") {
		return p.code(16, 2, 2)
	}

	c := p.code(16, 1, 255)
	if !p.got("}") || c > utf8.MaxRune {
		failRegex(badEscape)
	}

	return c
}

// noteSolid sets n.solid from the parts of n.
func (n *regexNode) noteSolid() {
	switch n.op {
	case opChar, opSet:
		n.solid = true
	case opAlternate:
		n.solid = !slices.ContainsFunc(n.parts, func(part *regexNode) bool { return !part.solid })
	default:
		n.solid = (n.op != opRepeat || n.min > 0) &&
			slices.ContainsFunc(n.parts, func(part *regexNode) bool { return part.solid })
	}
}

// path is a thread together with the offsets of its match and groups. Paths share their offsets, and never change them.
type path struct {
	at      int32
	offsets []int
}

// searchInOrder stores the first match at or after from in x.match, and reports whether there is one. It follows
// package regexp: among the paths to the same instruction, the one that has taken the earlier branch wins.
func (x *matcher) searchInOrder(from int) bool {
	defer x.m.Release(x.m.Mark())

	x.m.Grow(2 * len(x.program) * (matcherSize + 8*len(x.match)))
	x.restart()
	var now, next []path

	var best []int
	end := -1
	for position := from; ; {
		if best == nil {
			if len(next) == 0 {
				position = x.skip(position)
				x.step++
				if position < 0 {
					break
				}
			}

			offsets := slices.Repeat([]int{-1}, len(x.match))
			offsets[0] = position
			next = x.extend(next, path{x.tree.entry, offsets}, position)
		}

		c, size := utf8.DecodeRuneInString(x.text[position:])
		now, next, x.step = next, now[:0], x.step+1
		x.m.Tick(8 + 8*len(now))

		for _, p := range now {
			if best != nil && p.offsets[0] > best[0] {
				break
			}

			if i := &x.program[p.at]; p.at == 0 {
				best = p.offsets
				end = position
				if x.firstWins {
					break
				}
			} else if size > 0 && i.node.accepts(x.m, c) {
				next = x.extend(next, path{i.next, p.offsets}, position+size)
			}
		}

		position += size
		if size == 0 || (best != nil && len(next) == 0) {
			break
		}
	}

	copy(x.match, best)
	x.match[1] = end
	return best != nil
}

// extend appends the paths that p becomes at a position without reading a character, in the order of their priority.
func (x *matcher) extend(paths []path, p path, position int) []path {
	for x.paths = append(x.paths[:0], p); len(x.paths) > 0; {
		p = x.paths[len(x.paths)-1]
		x.paths = x.paths[:len(x.paths)-1]
		if x.visited[p.at] == x.step {
			continue
		}

		x.visited[p.at] = x.step
		x.m.Tick(8 + len(p.offsets))

		switch i := &x.program[p.at]; {
		case p.at == 0 || (i.node != nil && i.node.op != opAssert):
			paths = append(paths, p)
		case i.node == nil:
			if i.save > 0 && int(i.save) < len(p.offsets) {
				p.offsets = slices.Clone(p.offsets)
				p.offsets[i.save] = position
			}
			x.paths = append(x.paths, path{i.other, p.offsets}, path{i.next, p.offsets})
		case x.holds(i.node.char, position):
			x.paths = append(x.paths, path{i.next, p.offsets})
		}
	}

	return paths
}

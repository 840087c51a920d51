package scalar

import (
	"regexp"
	"regexp/syntax"
	"strconv"
	"strings"
	"sync"
	"unicode/utf8"

	"seqd/engine/sql/meter"
)

// Package regexp cannot be interrupted while it compiles a pattern, so these limits keep that time below about 50 ms.
const (
	maxPattern      = 64 << 10  // Bytes.
	maxInstructions = 100 << 10 // Size of the compiled program.
	maxClassWork    = 1 << 20   // See classWork.
)

// Approximate memory of a compiled pattern, in bytes.
const (
	instructionSize = 200
	cacheSize       = 16 << 20 // All cached patterns together.
)

// cache holds compiled patterns, because catalog queries match one pattern against thousands of names.
var cache struct {
	sync.Mutex
	patterns map[regexKey]*regex
	size     int
}

type regexKey struct{ pattern, flags string }

func errTooComplex() error { return invalidRegex("regular expression is too complex") }

// compile returns the compiled form of one of PostgreSQL's advanced regular expressions.
func compile(m *meter.Meter, pattern, flags string) (*regex, error) {
	if len(pattern) > maxPattern {
		return nil, errTooComplex()
	}
	cache.Lock()
	re, ok := cache.patterns[regexKey{pattern, flags}]
	cache.Unlock()
	if ok {
		return re, nil
	}
	re, err := newRegex(m, pattern, flags)
	if err != nil {
		return nil, err
	}
	cache.Lock()
	defer cache.Unlock()
	if cache.size += re.size; cache.patterns == nil || cache.size > cacheSize {
		cache.patterns, cache.size = map[regexKey]*regex{}, re.size
	}
	cache.patterns[regexKey{strings.Clone(pattern), strings.Clone(flags)}] = re // They may be parts of a large value.
	return re, nil
}

func newRegex(m *meter.Meter, pattern, flags string) (*regex, error) {
	source, err := goSyntax(pattern, flags)
	if err != nil {
		return nil, err
	}
	work := classWork(source)
	if work > maxClassWork {
		return nil, errTooComplex()
	}
	size := 4<<10 + instructionSize*len(pattern) + 8*work
	m.Grow(size)
	tree, err := syntax.Parse(source, syntax.Perl)
	if err != nil {
		return nil, regexError(err)
	}
	if strings.Contains(flags, behind) {
		source = removeStart(tree)
	}
	re := &regex{source: source, longest: true}
	if re.instructions = re.inspect(tree); re.instructions > maxInstructions {
		return nil, errTooComplex()
	}
	for _, lazy := range []string{"*?", "+?", "??", "}?"} {
		re.longest = re.longest && !strings.Contains(pattern, lazy)
	}
	re.size = size + instructionSize*re.instructions
	m.Grow(instructionSize * re.instructions)
	m.Tick(re.size)
	re.first, err = re.build(source)
	return re, err
}

// goSyntax translates a pattern and its flags to the syntax of package regexp.
func goSyntax(pattern, flags string) (string, error) {
	pattern, unicode := strings.CutPrefix(pattern, unicodePrefix)
	if before, rest, ok := strings.Cut(strings.TrimPrefix(pattern, "^(?:"), beforePart); ok {
		pattern = "^(?U:" + before + ")(" + rest // Go sets laziness per repetition, and PostgreSQL per group.
	}
	translated, err := translateRegex(pattern, unicode)
	mode := "s" // A dot also matches a newline.
	if strings.ContainsAny(flags, "nm") {
		mode = "m"
	}
	if strings.Contains(flags, "i") {
		mode += "i"
	}
	return "(?" + mode + ")" + translated, err
}

// foldFlag matches a group that can make a pattern case-insensitive.
var foldFlag = regexp.MustCompile(`\(\?[msU-]*i`)

// classWork estimates how many characters package regexp visits when it parses the character classes of a pattern.
// It copies the table of a Unicode class. In a case-insensitive pattern, it visits every character of a range.
func classWork(source string) int {
	const table = 1 << 10
	work := table * (strings.Count(source, `\p`) + strings.Count(source, `\P`))
	if !foldFlag.MatchString(source) {
		return work
	}
	work *= 4
	for before, after, ok := strings.Cut(source, "-"); ok; before, after, ok = strings.Cut(after, "-") {
		low, _ := utf8.DecodeLastRuneInString(before)
		high, _ := utf8.DecodeRuneInString(after)
		if digits, ok := strings.CutPrefix(after, `\x{`); ok {
			digits, _, _ = strings.Cut(digits, "}")
			n, _ := strconv.ParseInt(digits, 16, 32)
			high = rune(n)
		}
		if before == "" {
			low = 0
		}
		work += int(max(0, min(high, 128<<10)-low)) // No later character has a case.
	}
	return work
}

// inspect returns about how many instructions a part of the pattern compiles to, and sets re.looksBack.
func (re *regex) inspect(part *syntax.Regexp) int {
	n := 1
	switch part.Op {
	case syntax.OpLiteral:
		n = len(part.Rune)
	case syntax.OpBeginLine, syntax.OpBeginText, syntax.OpWordBoundary, syntax.OpNoWordBoundary:
		re.looksBack = true
	}
	for _, sub := range part.Sub {
		n += re.inspect(sub)
	}
	if part.Op == syntax.OpRepeat {
		n *= max(part.Min, part.Max, 1)
	}
	return min(n, maxInstructions+1)
}

func (re *regex) build(source string) (*regexp.Regexp, error) {
	compiled, err := regexp.Compile(source)
	if err != nil {
		return nil, regexError(err)
	}
	if re.longest {
		compiled.Longest()
	}
	return compiled, nil
}

package scalar

import (
	"slices"
	"strings"
	"sync"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/meter"
)

// Limits of a pattern.
const (
	maxPattern      = 64 << 10  // Bytes.
	maxInstructions = 100 << 10 // Size of the compiled program.
	maxNesting      = 1000      // Depth of parentheses.
)

// Approximate memory of a compiled pattern, in bytes.
const (
	instructionSize = 100
	patternByteSize = 300      // The syntax tree for one byte of the pattern.
	cacheSize       = 16 << 20 // All cached patterns together.
)

// cache holds compiled patterns, because catalog queries match one pattern against thousands of names.
var cache struct {
	sync.Mutex
	patterns map[regexKey]*regex
	size     int
}

type regexKey struct {
	pattern string
	options regexOptions
}

// regex is a compiled pattern. It is safe for concurrent use.
//
// Package regexp cannot replace it: PostgreSQL has other rules for the length of a match and for the text
// of its groups.
type regex struct {
	tree    *regexNode
	program []instruction // A nondeterministic automaton. Instruction 0 is the exit of tree.
	table   *regexTable   // It is nil for a large program.
	groups  int
	unicode bool
	size    int // Approximate memory in bytes.
	// ordered is set if searchInOrder selects the match. If firstWins is set too, the match need not be the longest.
	ordered, firstWins bool
	// rejection is PostgreSQL's error for a pattern that is valid only in Go's syntax, and otherwise nil.
	rejection *sqlstate.Error
}

// instruction is a state of the automaton. With a node, it tests a character or an assertion and continues at next.
// Without one, it continues at both next and other.
type instruction struct {
	node        *regexNode
	next, other int32
	save        int32 // If it is not 0, the index in matcher.match at which searchInOrder records the position.
}

func errTooComplex() error { return invalidRegex("regular expression is too complex") }

// compile returns the compiled form of one of PostgreSQL's advanced regular expressions.
func compile(m *meter.Meter, pattern string, o regexOptions) (*regex, error) {
	pattern, o.unicode = strings.CutPrefix(pattern, unicodePrefix)
	pattern, stored := strings.CutPrefix(pattern, storedPrefix)
	re, err := compileAnySyntax(m, pattern, o)
	if err == nil && re.rejection != nil && !stored {
		return nil, errGoSyntax(re)
	}

	return re, err
}

// compileAnySyntax is like compile, but also accepts Go's syntax.
func compileAnySyntax(m *meter.Meter, pattern string, o regexOptions) (*regex, error) {
	if len(pattern) > maxPattern {
		return nil, errTooComplex()
	}

	cache.Lock()
	re, ok := cache.patterns[regexKey{pattern, o}]
	cache.Unlock()

	if ok {
		return re, nil
	}

	re, err := newRegex(m, pattern, o)
	if err != nil {
		return nil, err
	}

	cache.Lock()
	defer cache.Unlock()

	cache.size += re.size
	if cache.patterns == nil || cache.size > cacheSize {
		cache.patterns = map[regexKey]*regex{}
		cache.size = re.size
	}

	cache.patterns[regexKey{strings.Clone(pattern), o}] = re // The pattern may be part of a large value.
	return re, nil
}

func newRegex(m *meter.Meter, pattern string, o regexOptions) (_ *regex, err error) {
	defer meter.Catch(&err)

	re := &regex{program: make([]instruction, 1), unicode: o.unicode, size: 1<<10 + patternByteSize*len(pattern)}
	m.Grow(re.size)
	p := &regexParser{regexOptions: o, m: m, rest: pattern}

	re.tree, err = p.parse()
	if isRejected(err) && !o.expanded {
		re.rejection = sqlstate.From(err)
		// SUBSTRING … SIMILAR relies on PostgreSQL's rules for groups.
		re.ordered, re.firstWins, o.goSyntax = !strings.Contains(pattern, beforePart), goLazy.MatchString(pattern), true
		p = &regexParser{regexOptions: o, m: m, rest: pattern, ordered: re.ordered}
		re.tree, err = p.parse()
		if isRejected(err) {
			err = re.rejection
		}
	}

	if err != nil {
		return nil, err
	}

	c := &regexCompiler{regex: re, m: m}
	c.node(re.tree, 0, true)
	re.groups = p.groups
	re.size = re.size + instructionSize*len(re.program) + classRangeSize*p.classRanges

	if len(re.program) <= maxStates {
		re.tabulate(m, c.exits)
	}

	return re, nil
}

// isRejected reports whether err is about the pattern, as opposed to a cancellation or a lack of memory.
func isRejected(err error) bool {
	return err != nil &&
		(sqlstate.CodeOf(err) == sqlstate.InvalidRegularExpression ||
			sqlstate.CodeOf(err) == sqlstate.FeatureNotSupported)
}

// regexCompiler builds the program from its end to its beginning.
type regexCompiler struct {
	*regex
	m     *meter.Meter
	nodes int      // Number of compiled nodes. Some of them need no instruction.
	exits stateSet // The exits of the recorded nodes, if the program is small.
}

func (c *regexCompiler) add(i instruction) int32 {
	c.m.Grow(instructionSize)
	c.program = append(c.program, i)
	return int32(len(c.program) - 1)
}

// node compiles a copy of n that continues at exit, and returns its entry. If record is set, this copy is the one that
// serves to find the groups.
func (c *regexCompiler) node(n *regexNode, exit int32, record bool) (entry int32) {
	c.m.Tick(meter.Step)
	c.nodes++
	if len(c.program) > maxInstructions || c.nodes > 8*maxInstructions {
		meter.Throw(errTooComplex())
	}

	inner := record && n.traits&captures != 0
	switch n.op {
	case opCapture:
		entry = c.save(2*n.group, c.node(n.parts[0], c.save(2*n.group+1, exit), inner))
	case opConcat:
		entry = exit
		for _, v := range slices.Backward(n.parts) {
			entry = c.node(v, entry, inner)
		}
	case opAlternate:
		entry = c.node(n.parts[0], exit, inner)
		for _, part := range n.parts[1:] {
			entry = c.add(instruction{next: entry, other: c.node(part, exit, inner)})
		}
	case opRepeat:
		entry = c.repeat(n, exit, inner)
	default:
		entry = c.add(instruction{node: n, next: exit})
	}

	if c.ordered {
		n.noteSolid()
	}
	if record {
		n.entry = entry
		n.exit = exit
		c.exits |= 1 << exit
	}

	return entry
}

// save returns an instruction that records a bound of a group and continues at next. Only searchInOrder needs one.
func (c *regexCompiler) save(index int, next int32) int32 {
	if !c.ordered {
		return next
	}
	return c.add(instruction{next: next, other: next, save: int32(index)})
}

func (c *regexCompiler) repeat(n *regexNode, exit int32, record bool) (entry int32) {
	entry = exit
	atom := n.parts[0]
	required := n.min
	optional := func(body int32) instruction {
		if n.traits&shorter != 0 {
			return instruction{next: exit, other: body}
		}
		return instruction{next: body, other: exit}
	}

	if n.max < 0 {
		loop := c.add(instruction{})
		body := c.node(atom, loop, record)
		c.program[loop] = optional(body)
		entry = loop
		if required > 0 {
			entry = body
			required--
		} else if c.ordered && !atom.solid { // A separate entry lets the first repetition be empty.
			entry = c.add(optional(body))
		}
	}

	for range n.max - n.min {
		entry = c.add(optional(c.node(atom, entry, record)))
	}

	for range required {
		entry = c.node(atom, entry, record)
	}

	return entry
}

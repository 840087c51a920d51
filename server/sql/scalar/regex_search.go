package scalar

import (
	"iter"
	"slices"
	"unicode/utf8"

	"seqd/server/sql/meter"
)

// matcher runs a program on one text. All positions are byte offsets.
type matcher struct {
	*regex
	m    *meter.Meter
	text string
	// visited holds for each instruction the number of the last step that has reached it.
	visited   []int
	step      int
	now, next []thread
	stack     []int32
	paths     []path // The stack of extend.
	match     []int  // The start and end of the match and of each group; -1 for a group that did not take part.
}

// thread is an instruction that waits for a character, and the position at which its match has started.
type thread struct {
	at    int32
	start int
}

// matcherSize is the memory in bytes that a matcher can need for each instruction.
const matcherSize = 64

// restart discards all threads. Their memory is allocated on first use, because a table often makes them unnecessary.
func (x *matcher) restart() {
	if n := len(x.program); x.visited == nil {
		x.m.Tick(matcherSize * n)
		threads := make([]thread, 2*n)
		x.visited = make([]int, n)
		x.now = threads[:0:n]
		x.next = threads[n:n]
	}

	x.next = x.next[:0]
	x.step++
}

func (re *regex) matcher(m *meter.Meter, text string) matcher {
	m.Grow(matcherSize * len(re.program))
	return matcher{regex: re, m: m, text: text}
}

// accepts reports whether a node matches the character c.
func (n *regexNode) accepts(m *meter.Meter, c rune) bool {
	return (n.op == opChar && n.char == c) || (n.op == opSet && n.set.has(m, c))
}

// follow adds to x.next the threads that t becomes at a position without reading a character. It reports whether it has
// reached exit. An instruction belongs to the first thread that reaches it in a step.
func (x *matcher) follow(t thread, exit int32, position int) (done bool) {
	work := 0
	for x.stack = append(x.stack[:0], t.at); len(x.stack) > 0; work++ {
		at := x.stack[len(x.stack)-1]
		x.stack = x.stack[:len(x.stack)-1]
		if x.visited[at] == x.step {
			continue
		}

		x.visited[at] = x.step
		switch i := &x.program[at]; {
		case at == exit:
			done = true
		case i.node == nil:
			x.stack = append(x.stack, i.next, i.other)
		case i.node.op != opAssert:
			x.next = append(x.next, thread{at, t.start})
		case x.holds(i.node.char, position):
			x.stack = append(x.stack, i.next)
		}
	}

	x.m.Tick(8 * work)
	return done
}

// holds reports whether an assertion is true at a position.
func (x *matcher) holds(assertion rune, position int) bool {
	switch assertion {
	case 'A', atLineStart:
		return position == 0 || (assertion == atLineStart && x.text[position-1] == '\n')
	case 'Z', atLineEnd:
		return position == len(x.text) || (assertion == atLineEnd && x.text[position] == '\n')
	}

	previous, _ := utf8.DecodeLastRuneInString(x.text[:position])
	following, _ := utf8.DecodeRuneInString(x.text[position:])
	before := classWord.has(previous, x.unicode)
	after := classWord.has(following, x.unicode)
	switch assertion {
	case 'm':
		return !before && after
	case 'M':
		return before && !after
	}

	return (before != after) == (assertion == 'y')
}

// advance reads the character at a position, and returns the next position. If a thread reaches exit, start is where
// the first such thread has started. Otherwise it is -1.
func (x *matcher) advance(exit int32, position int) (next, start int) {
	c, size := utf8.DecodeRuneInString(x.text[position:])
	x.now, x.next, start = x.next, x.now[:0], -1
	x.step++
	x.m.Tick(8 + 8*len(x.now))

	for _, t := range x.now {
		i := &x.program[t.at]
		if i.node.accepts(x.m, c) && x.follow(thread{i.next, t.start}, exit, position+size) {
			start = t.start
		}
	}

	return position + size, start
}

// anchored reports whether a match can start only at the beginning of the text.
func (re *regex) anchored() bool {
	first := re.program[re.tree.entry].node
	return first != nil && first.op == opAssert && first.char == 'A'
}

// skip passes over text at which no match can start. It returns -1 if there is no match at or after position.
func (x *matcher) skip(position int) int {
	switch first := x.program[x.tree.entry].node; {
	case position > 0 && x.anchored():
		return -1
	case first != nil && first.op == opChar && utf8.ValidRune(first.char):
		n := x.m.Index(x.text[position:], string(first.char))
		if n < 0 {
			return -1
		}
		return position + n
	case x.table != nil && x.table.first != 0:
		for ; position < len(x.text); position++ {
			if c := x.text[position]; c >= utf8.RuneSelf || x.table.ascii[c]&x.table.first != 0 {
				return position
			}
			x.m.Tick(1)
		}
		return -1
	}

	return position
}

// search returns the bounds of the first match at or after from, or a start of -1. If any is set, it returns the bounds
// of any match.
func (x *matcher) search(from int, any bool) (start, end int) {
	if x.table == nil {
		return x.searchByThreads(from, any)
	}

	// The table tries only the first possible start, because trying every start would take quadratic time.
	start, end = x.skip(from), -1
	if start < 0 {
		return -1, 0
	}

	longest := !any && x.tree.traits&shorter == 0
	x.endsByTable(x.tree.entry, 0, start, len(x.text), func(e int) bool {
		end = e
		return longest
	})

	switch {
	case end >= 0:
		return start, end
	case x.anchored():
		return -1, 0
	}

	return x.searchByThreads(start, any)
}

// searchByThreads implements search in one pass. Threads are ordered by their start, so the leftmost match wins.
func (x *matcher) searchByThreads(from int, any bool) (start, end int) {
	start = -1
	x.restart()

	for position, found := from, -1; ; position, found = x.advance(0, position) {
		if found < 0 && start < 0 && len(x.next) == 0 {
			position = x.skip(position)
			if position < 0 {
				return -1, 0
			}
		}

		if found < 0 && start < 0 && x.follow(thread{x.tree.entry, position}, 0, position) {
			found = position
		}

		if found >= 0 {
			// Only an earlier start, or a longer match that the pattern prefers, can replace this match.
			start, end = found, position
			x.next = slices.DeleteFunc(x.next, func(t thread) bool {
				return any || t.start > start || (t.start == start && x.tree.traits&shorter != 0)
			})
		}

		if position == len(x.text) || (start >= 0 && len(x.next) == 0) {
			return start, end
		}
	}
}

// ends calls yield with each position up to limit at which the instructions from entry to exit can end, in ascending
// order. yield must not use the matcher.
func (x *matcher) ends(entry, exit int32, from, limit int, yield func(end int) bool) {
	if x.table != nil {
		x.endsByTable(entry, exit, from, limit, yield)
		return
	}

	x.restart()
	for position, found := from, x.follow(thread{entry, from}, exit, from); (!found || yield(position)) &&
		position < limit && len(x.next) > 0; {
		var start int
		position, start = x.advance(exit, position)
		found = start >= 0
	}
}

// spans reports whether the instructions from entry to exit match exactly the text between two positions.
func (x *matcher) spans(entry, exit int32, from, to int) (ok bool) {
	x.ends(entry, exit, from, to, func(end int) bool {
		ok = end == to
		return true
	})
	return ok
}

// dissect sets the groups in n, which matches exactly the text between two positions (cdissect).
func (x *matcher) dissect(n *regexNode, from, to int) {
	if n.traits&captures == 0 {
		return
	}

	switch n.op {
	case opCapture:
		x.match[2*n.group] = from
		x.match[2*n.group+1] = to
		x.dissect(n.parts[0], from, to)
	case opAlternate:
		i := slices.IndexFunc(n.parts, func(part *regexNode) bool { return x.spans(part.entry, part.exit, from, to) })
		x.dissect(n.parts[i], from, to)
	case opConcat:
		last := len(n.parts) - 1
		for _, part := range n.parts[:last] {
			middle := x.split(part, n.exit, from, to)
			x.dissect(part, from, middle)
			from = middle
		}
		x.dissect(n.parts[last], from, to)
	case opRepeat:
		if atom := n.parts[0]; from < to {
			x.dissect(atom, x.lastRepetition(n, from, to), to)
		} else if atom.traits&shorter == 0 && x.spans(atom.entry, atom.exit, from, to) {
			x.dissect(atom, from, to)
		}
	}
}

// split returns the end that a part of a concatenation prefers, among those from which the other parts reach to.
func (x *matcher) split(part *regexNode, exit int32, from, to int) int {
	defer x.m.Release(x.m.Mark())

	ends := make([]int, 0, 32)
	x.ends(part.entry, part.exit, from, to, func(end int) bool {
		ends = meter.Append(x.m, ends, end)
		return true
	})

	if part.traits&shorter == 0 {
		slices.Reverse(ends)
	}

	last := len(ends) - 1
	for _, end := range ends[:last] {
		if x.spans(part.exit, exit, end, to) {
			return end
		}
	}

	return ends[last] // The concatenation matches, so the only remaining end needs no test.
}

// lastRepetition divides a text that is not empty among the repetitions of n, and returns the start of the last one.
// Each repetition is as long or as short as its atom prefers, but not empty (citerdissect).
func (x *matcher) lastRepetition(n *regexNode, from, to int) int {
	if n.max == 1 {
		return from
	}
	defer x.m.Release(x.m.Mark())

	atom := n.parts[0]
	lazy := n.parts[0].traits&shorter != 0
	failed := map[int]int{} // The smallest number of repetitions with which each position has led nowhere.
	starts := []int{from}
	tried := -1
	for {
		count := len(starts)
		start := starts[len(starts)-1]
		end := -1
		x.ends(atom.entry, atom.exit, start, to, func(e int) bool {
			least, known := failed[e]
			usable := e == to || (e > start && count != n.max && !(known && (n.max < 0 || least <= count)))
			if usable && (tried < 0 || (lazy && e > tried) || (!lazy && e < tried)) {
				end = e
			}
			return !lazy || end < 0
		})

		switch {
		case end == to:
			return start
		case end >= 0:
			starts = meter.Append(x.m, starts, end)
			tried = -1
		default:
			x.m.Grow(matcherSize)
			failed[start] = count - 1
			starts = starts[:count-1]
			tried = start
		}
	}
}

// matches reports whether s contains a match.
func (re *regex) matches(m *meter.Meter, s string) bool {
	defer m.Release(m.Mark())
	x := re.matcher(m, s)
	start, _ := x.search(0, true)
	return start >= 0
}

// first returns the offsets of the first match and of its groups, or nil if there is no match.
func (re *regex) first(m *meter.Meter, s string) []int {
	for match := range re.all(m, s, 0, true) {
		return match
	}
	return nil
}

// find stores the first match at or after from in x.match, and reports whether there is one.
func (x *matcher) find(from int) bool {
	if x.ordered {
		return x.searchInOrder(from)
	}

	start, end := x.search(from, false)
	if start < 0 {
		return false
	}

	x.m.Tick(len(x.match))
	for i := range x.match {
		x.match[i] = -1
	}

	x.match[0] = start
	x.match[1] = end
	if len(x.match) > 2 {
		x.dissect(x.tree, start, end)
	}

	return true
}

// all yields the successive matches that start at or after from. An empty match can directly follow another match,
// unless the pattern is ordered. The slice is reused. It includes the groups only if withGroups is set, because finding
// them takes several more passes.
func (re *regex) all(m *meter.Meter, s string, from int, withGroups bool) iter.Seq[[]int] {
	return func(yield func([]int) bool) {
		x := re.matcher(m, s)
		size := 2
		if withGroups {
			size += 2 * re.groups
		}

		x.match = make([]int, size)
		for previous := -1; from <= len(s) && x.find(from); {
			start, end := x.match[0], x.match[1]
			if (end != previous || !re.ordered) && !yield(x.match) {
				return
			}

			from = end
			previous = end
			if start == end {
				_, size := utf8.DecodeRuneInString(s[end:])
				from += max(size, 1)
			}
		}
	}
}

// replace replaces the n-th match at or after from, or all matches if n is 0.
func (re *regex) replace(m *meter.Meter, s string, from int, with string, n int64) string {
	b := meter.Reserve[byte](m, nil, len(s))
	at := 0
	for match := range re.all(m, s, from, m.Index(with, `\`) >= 0) {
		n--
		if n > 0 {
			continue
		}
		b = expand(m, m.Write(b, s[at:match[0]]), with, s, match)
		at = match[1]
		if n == 0 {
			break
		}
	}

	return meter.String(m.Write(b, s[at:]))
}

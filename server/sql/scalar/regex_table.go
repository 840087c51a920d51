package scalar

import (
	"math/bits"
	"unicode/utf8"

	"seqd/server/sql/meter"
)

// stateSet is a set of instructions, with one bit for each.
type stateSet uint64

// maxStates is the size of the largest program that has a regexTable.
const maxStates = 64

func (s stateSet) lowest() int { return bits.TrailingZeros64(uint64(s)) }

// regexTable lets a small program advance all of its threads at once, if they have the same start.
type regexTable struct {
	ascii      [utf8.RuneSelf]stateSet // The instructions that accept each character.
	assertions stateSet
	// reach[exit][at] is what instruction at becomes without reading a character, testing an assertion or passing
	// exit. There is a row for the exit of each node that matcher.dissect can visit.
	reach [][]stateSet
	// first holds the instructions that can read the first character of a match. It is empty if a match can begin
	// with an assertion or be empty.
	first stateSet
}

// tabulate builds the table of a small program, with a row for each of exits.
func (re *regex) tabulate(m *meter.Meter, exits stateSet) {
	n := len(re.program)
	size := 8 * (utf8.RuneSelf + n*(3+bits.OnesCount64(uint64(exits))))
	m.Grow(size)
	m.Tick(n * size / 8)

	t := &regexTable{reach: make([][]stateSet, n)}
	for at, i := range re.program {
		switch {
		case i.node == nil:
		case i.node.op == opAssert:
			t.assertions |= 1 << at
		default:
			for c := range rune(utf8.RuneSelf) {
				if i.node.accepts(m, c) {
					t.ascii[c] |= 1 << at
				}
			}
		}
	}

	for ; exits != 0; exits &= exits - 1 {
		row := make([]stateSet, n)
		for at := range row {
			row[at] = re.reach(0, int32(at), int32(exits.lowest()))
		}
		t.reach[exits.lowest()] = row
	}

	if first := t.reach[0][re.tree.entry]; first&(t.assertions|1) == 0 {
		t.first = first
	}

	re.table = t
	re.size += size
}

// reach adds an instruction to seen, together with the branches that it leads to before exit.
func (re *regex) reach(seen stateSet, at, exit int32) stateSet {
	i := re.program[at]
	if seen&(1<<at) != 0 || at == exit || at == 0 || i.node != nil {
		return seen | 1<<at
	}
	return re.reach(re.reach(seen|1<<at, i.next, exit), i.other, exit)
}

// endsByTable implements ends for a program that has a table.
func (x *matcher) endsByTable(entry, exit int32, position, limit int, yield func(end int) bool) {
	t := x.table
	program := x.program
	done := stateSet(1) << exit
	reach := t.reach[exit]
	for states := reach[entry]; states != 0; {
		work := 4
		for untested := t.assertions &^ done; states&untested != 0; work += 4 {
			at := (states & untested).lowest()
			untested &^= 1 << at
			if x.holds(program[at].node.char, position) {
				states |= reach[program[at].next]
			}
		}

		if (states&done != 0 && !yield(position)) || position >= limit {
			return
		}

		accepting := states &^ done
		if c := x.text[position]; c < utf8.RuneSelf {
			accepting &= t.ascii[c]
			position++
		} else {
			c, size := utf8.DecodeRuneInString(x.text[position:])
			accepting = x.accepting(accepting, c)
			position += size
		}

		for states = 0; accepting != 0; accepting &= accepting - 1 {
			states |= reach[program[accepting.lowest()].next]
			work++
		}

		x.m.Tick(work)
	}
}

// accepting returns the instructions among states that accept c.
func (x *matcher) accepting(states stateSet, c rune) (found stateSet) {
	for ; states != 0; states &= states - 1 {
		x.m.Tick(4)
		if at := states.lowest(); x.program[at].node != nil && x.program[at].node.accepts(x.m, c) {
			found |= 1 << at
		}
	}

	return found
}

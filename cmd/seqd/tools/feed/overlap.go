package feed

import (
	"fmt"
	"iter"
	"slices"
	"strings"
)

// overlap describes a range of values that a sequence and another database could both return.
type overlap struct {
	detail   string
	ofBlocks bool // Whether the sequence's own block is affected, although it was assigned to this sequence.
	unused   bool // Whether the sequence is a copy that has not returned any of the values.
}

// findNamesakes sets member.namesakes.
func findNamesakes(members []*member) {
	byName := map[string][]*member{}
	for _, m := range members {
		for _, name := range m.names {
			byName[name] = append(byName[name], m)
		}
	}

	for _, m := range members {
		for _, name := range m.names {
			m.namesakes = append(m.namesakes, byName[name])
		}
	}
}

// peers returns the sequences of the other databases that have the name of m or fill one of its columns. A sequence can
// appear more than once.
func (m *member) peers() iter.Seq[*member] {
	return func(yield func(*member) bool) {
		for _, all := range m.namesakes {
			for _, other := range all {
				if other.db != m.db && !yield(other) {
					return
				}
			}
		}
	}
}

func (m *member) sharesName(other *member) bool {
	return slices.ContainsFunc(m.names, func(name string) bool { return slices.Contains(other.names, name) })
}

// findOverlap checks whether m could return the same values as another database of its group. In every such case, m
// needs a new block. A sequence that is merely new is not reported, because every new table starts that way.
func (m *member) findOverlap() *overlap {
	g, n, own := m.group, m.s.Note, bounds(m.s)
	if m.direction() != g.direction || !m.s.Read {
		return nil
	}

	describe := func(cause string, other any, both span) *overlap {
		return &overlap{detail: fmt.Sprintf("%s and %s could both return the values %s, because %s",
			m, other, g.direction.format(both), cause)}
	}

	wasFed := m.db.fed || slices.ContainsFunc(g.records, func(r record) bool { return r.belongsTo(m.db) })
	for _, other := range g.members {
		if other.db == m.db || other.s.Note == nil || other.direction() != g.direction {
			continue
		}

		var o *overlap
		switch both := own.intersect(g.direction.span(other.s.Note.Block)); {
		case n == nil:
			if wasFed && m.s.Called && !both.empty() && m.sharesName(other) && m.names[0] != other.names[0] {
				o = describe("a new sequence fills the same column", other, both)
			}
		case !n.Limits(m.s):
			if !both.empty() {
				o = describe("the bounds of the first were altered", other, both)
			}
		case n.Server == other.db.server ||
			(!both.empty() && !m.ownsBlock() && (n.Server != "" || m.sharesName(other))):
			o = describe("one is a copy of the other", other, own)
			o.unused = position(m.s) < g.direction.convert(m.s.Start)
		case !both.empty() && m.ownsBlock() && other.ownsBlock():
			o = describe("their blocks overlap", other, both)
			o.ofBlocks = true
		case g.merged && position(m.s) < g.floor && m.sharesName(other) && m.key != other.key:
			o = describe("they took their blocks from different counters", other, own.intersect(span{nowhere, g.floor}))
		}

		if o != nil {
			return o
		}
	}

	for _, r := range g.records { // These include the databases that are down, or that another feeder manages.
		if both := own.intersect(g.direction.span(r.block)); m.ownsBlock() && !r.belongsTo(m.db) && !both.empty() {
			o := describe("seqd has recorded an overlapping block", "another database", both)
			o.ofBlocks = true
			return o
		}
	}

	if g.merged && m.incomplete && n != nil && position(m.s) < g.floor {
		return describe("two counters have allocated them", "a database that is unavailable",
			own.intersect(span{nowhere, g.floor}))
	}

	return nil
}

// isUsedCopy reports whether m has returned values of a block that belongs to another database. Unlike a restart, a
// copy has a live original, or differs in the database's OID or the server's system identifier.
func (m *member) isUsedCopy() bool {
	_, then, noted := strings.Cut(m.s.Note.Server, "/")
	_, now, _ := strings.Cut(m.db.server, "/")
	return position(m.s) >= m.direction().convert(m.s.Start) && (m.overlap != nil || (noted && then != now))
}

// conflict returns the values that m can return in future, and that the managed sequence "other" can return or has
// returned from its blocks. The result is in plain values, because the two may count in opposite directions.
func (m *member) conflict(other *member) span {
	values := func(m *member, after int64) span {
		if limit := m.notedLimit(); after < limit {
			lowest, highest := m.direction().block(span{after + 1, limit}).Bounds()
			return span{lowest, highest}
		}
		return noBlock
	}

	since := max(other.notedFloor(), max(used(other).first, nowhere+1)-1)
	return values(m, position(m.s)).intersect(values(other, min(since, position(other.s))))
}

// refuseIfInseparable withholds new blocks from m if it could return the same values as a peer whose counter it cannot
// share. That is the case if they count in opposite directions, or if that counter has passed the limit of m.
func (m *member) refuseIfInseparable() {
	if !m.passed() {
		return
	}

	for peer := range m.peers() {
		if peer.group == m.group || peer.s.Note == nil {
			continue
		}

		if both := m.conflict(peer); !both.empty() {
			m.overlap = &overlap{detail: fmt.Sprintf(
				"%s and %s have the same name or fill the same column, and could both return the values %s",
				m, peer, ascending.format(both))}
			m.problem = fmt.Errorf("%s. They cannot get separate ranges, because their limits or directions differ, so the first gets no new block; "+
				"give both sequences the same direction, and change them and their columns to bigint", m.overlap.detail)
			return
		}
	}
}

// unmanagedOverlap returns an error if a sequence that seqd feed leaves alone could return the same values as a managed
// peer.
func (m *member) unmanagedOverlap() error {
	for peer := range m.peers() {
		if peer.s.Note == nil || !m.s.Read {
			continue
		}
		if both := m.conflict(peer); !both.empty() {
			return fmt.Errorf("the sequence could return the same values (%s) as %s, but it is not managed: %s. Manage both sequences, or detach both with seqd return",
				ascending.format(both), peer, m.leftAlone)
		}
	}

	return nil
}

package feed

import (
	"fmt"
	"slices"
)

// group is the set of target sequences that take their values from the same counter, which is a sequence in seqd.
// All positions are forward coordinates.
type group struct {
	counter   string
	direction direction
	members   []*member
	records   []record // seqd's records for the counter, including those of databases that this process does not feed
	exists    bool     // Whether the counter exists in seqd.
	// reached is the furthest value that is known to be allocated. If seqd has lost data, this is ahead of the
	// sequence in seqd.
	reached int64
	floor   int64
	merged  bool // Whether this poll has merged two counters, which may have allocated the same values.
}

// link is a new alias in seqd. It makes the name "from" refer to the seqd sequence named "into".
type link struct {
	member     *member // The sequence that requires the alias.
	from, into string
	column     bool // Whether "from" is the name of a column.
	direction  direction
}

// linkNames makes sequences share a counter if they have the same name or fill the same column, now or at any earlier
// time. To that end, the current name of a sequence and the names of its columns become aliases of its counter.
// linkNames updates src, and returns the aliases that must be stored in seqd.
//
// Managed sequences come first, so that a new sequence joins their counter. Its aliases are stored only when it has a
// block, unless it merges two counters.
func linkNames(members []*member, src *sourceState) (links []link) {
	for _, managed := range []bool{true, false} {
		for _, m := range members {
			if managed != (m.s.Note != nil) {
				continue
			}

			for i, name := range m.names {
				l := link{member: m, from: src.resolve(name), into: src.resolve(m.key), direction: m.direction()}
				l.column = i > 0 && l.from == name
				if !managed && !l.column && src.counters[l.into] == nil {
					l.from, l.into = l.into, l.from
				}
				if l.from == l.into || (!l.column && !l.possible(members, src)) {
					continue
				}

				src.merge(l)
				if managed || src.counters[l.from] != nil {
					links = append(links, l)
				}
			}
		}
	}

	for _, m := range members {
		if m.s.Note == nil {
			m.key = src.resolve(m.key)
		}
	}

	return links
}

// merge applies l to the state, as source.link does in seqd.
func (k *sourceState) merge(l link) {
	k.aliases[l.from] = l.into
	if l.column {
		return
	}

	for name, counter := range k.aliases {
		if counter == l.from {
			k.aliases[name] = l.into
		}
	}

	if from, into := k.counters[l.from], k.counters[l.into]; from != nil && into != nil {
		k.merged[l.into] = min(position(from), position(into))
	}
}

// possible reports whether the two seqd sequences of l can be merged. The merged sequence continues from the
// further of their positions, which must fit every target sequence that uses them. For example, an integer sequence
// cannot take the name of a bigint sequence that has passed 2^31.
func (l link) possible(members []*member, src *sourceState) bool {
	furthest := int64(nowhere)
	for _, name := range []string{l.from, l.into} {
		if c, ok := src.counters[name]; ok {
			if directionOf(c) != l.direction {
				return false
			}
			furthest = max(furthest, position(c))
		}
	}

	return !slices.ContainsFunc(members, func(m *member) bool {
		counter := src.resolve(m.key)
		return (counter == l.from || counter == l.into) && (m.direction() != l.direction || m.notedLimit() <= furthest)
	})
}

// formGroups assigns each member to its group, and returns the groups in the order of their first members.
func formGroups(members []*member, src *sourceState) []*group {
	var groups []*group
	byCounter := map[string]*group{}
	for _, m := range members {
		name := src.resolve(m.key)
		g := byCounter[name]
		if g == nil {
			g = &group{counter: name, direction: m.direction(), reached: nowhere, floor: nowhere}
			if c, ok := src.counters[name]; ok {
				g.direction, g.exists, g.reached = directionOf(c), true, position(c)
			}
			if both, ok := src.merged[name]; ok {
				g.merged = true
				g.floor = both
			}
			byCounter[name] = g
			groups = append(groups, g)
		}

		m.group = g
		g.members = append(g.members, m)
		if n := m.s.Note; n != nil && m.direction() == g.direction {
			g.reached = max(g.reached, g.direction.span(n.Block).last)
			if n.Floor != nil {
				g.floor = max(g.floor, g.direction.convert(*n.Floor))
			}
		}
	}

	for _, r := range src.records {
		if g := byCounter[src.resolve(r.counter)]; g != nil {
			g.records = append(g.records, r)
			g.reached = max(g.reached, g.direction.span(r.block).last)
			g.floor = max(g.floor, g.direction.convert(r.floor))
		}
	}

	for _, m := range members {
		m.recreated = m.ownsBlock() && m.wasRecreated(src)
		if r, ok := src.byHolder[m.holder()]; ok && r.counter == m.group.counter {
			m.reserved = m.unapplied(m.direction().span(r.block))
		}

		// If m was copied from another sequence, skip all values that were allocated for that sequence. The same
		// copy may exist in another database and still be using those values.
		for _, key := range m.copyOf {
			if c, ok := src.counters[src.resolve(key)]; ok && directionOf(c) == m.group.direction {
				m.group.reached = max(m.group.reached, position(c))
			}
		}
	}

	return groups
}

// duplicates describes the values that m and a sequence in another database may both have returned. It is called
// only if m may have returned values that were not assigned to it.
func (g *group) duplicates(m *member) (found []string) {
	mine := used(m)
	// Only the current block is checked, because no other database shared the earlier ones.
	if n := m.s.Note; n != nil {
		mine.first = g.direction.span(n.Block).first
		if n.Server != "" && !n.Limits(m.s) { // The user widened the bounds, so check only the values past the block.
			mine.first = min(g.direction.span(n.Block).last, mine.last) + 1
		}
	}

	for _, other := range g.members {
		if other.db == m.db || (!m.sharesName(other) && other.key != m.key) || other.direction() != m.direction() {
			continue
		}

		theirs := used(other)
		switch n := other.s.Note; {
		case m.ownsBlock() && other.ownsBlock():
			theirs.first = bounds(other.s).first
		case m.s.Note != nil && n != nil && m.s.Note.Block == n.Block: // One is a copy of the other.
		case m.db.fed: // seqd feed already manages this database, so all values of m were meant to be unique.
		case n == nil:
			continue // seqd feed has managed neither database yet, so their old IDs are expected to overlap.
		case n.Floor != nil: // Old IDs are expected to overlap, so check only the values that seqd feed assigned.
			theirs.first = max(theirs.first, g.direction.convert(*n.Floor)+1)
		}

		if both := mine.intersect(theirs); !both.empty() {
			found = append(found, fmt.Sprintf("%s and %s may both have returned the values %s",
				m, other, g.direction.format(both)))
		}
	}

	return found
}

// blocksElsewhere returns the values that m has already used but that seqd has assigned to a database not listed in
// --to. That database can generate duplicates of them until its own seqd feed gives it a new block of values.
func (g *group) blocksElsewhere(m *member) (found []span) {
	for _, r := range g.records {
		known := slices.ContainsFunc(g.members, func(other *member) bool {
			return r.belongsTo(other.db) || (other.s.Note != nil && other.s.Note.Block == r.block)
		})
		if both := used(m).intersect(g.direction.span(r.block)); m.s.Note == nil && !known && !both.empty() {
			found = append(found, both)
		}
	}

	return found
}

// used returns the range of values that the sequence may have returned so far.
func used(m *member) span {
	d := m.direction()
	s := span{min(d.convert(m.s.Unfed().Start), d.convert(m.s.Last)), position(m.s)}
	if n := m.s.Note; n != nil && n.Since != nil {
		s.first = d.convert(*n.Since)
	}
	return s
}

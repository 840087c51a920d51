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
}

// link is a new alias in seqd. It makes the name "from" refer to the seqd sequence named "into".
type link struct {
	renamed    *member // The sequence whose rename requires the alias.
	from, into string
	direction  direction
}

// linkRenamed handles renamed sequences. Such a sequence keeps its counter, the sequence in seqd that supplies its
// values. Its new name becomes an alias of that counter. A sequence with the new name in another database then
// shares the counter. linkRenamed updates src.aliases, and returns the aliases that must be stored in seqd.
func linkRenamed(members []*member, src *sourceState) (links []link) {
	for _, m := range members {
		l := link{renamed: m, from: src.resolve(counterName(m.s)), into: src.resolve(m.key), direction: m.direction()}
		if l.from == l.into || !l.possible(members, src) {
			continue
		}
		for name, counter := range src.aliases {
			if counter == l.from {
				src.aliases[name] = l.into
			}
		}
		src.aliases[l.from] = l.into
		links = append(links, l)
	}
	return links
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
		return (counter == l.from || counter == l.into) && (m.direction() != l.direction || bounds(m.s.Unfed()).last <= furthest)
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
			byCounter[name], groups = g, append(groups, g)
		}
		m.group, g.members = g, append(g.members, m)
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

// overlapsOthers reports whether the block of values of m overlaps a block of another database. This happens only
// if seqd has lost data, or after a rename has merged two groups.
func (g *group) overlapsOthers(m *member) bool {
	own := bounds(m.s)
	for _, other := range g.members {
		if other.db != m.db && other.ownsBlock() && !own.intersect(bounds(other.s)).empty() {
			return true
		}
	}
	return slices.ContainsFunc(g.records, func(r record) bool {
		return !r.belongsTo(m.db) && !own.intersect(g.direction.span(r.block)).empty()
	})
}

// duplicates describes the values that m and a sequence in another database may both have returned. It is called
// only if m may have returned values that were not assigned to it.
func (g *group) duplicates(m *member) (found []string) {
	mine := used(m)
	if n := m.s.Note; n != nil { // Only the current block is checked, because no other database shared the earlier ones.
		mine.first = g.direction.span(n.Block).first
		if n.Server != "" && !n.Limits(m.s) { // The user widened the bounds, so check only the values past the block.
			mine.first = min(g.direction.span(n.Block).last, mine.last) + 1
		}
	}
	for _, other := range g.members {
		if other.db == m.db || other.s.SQL() != m.s.SQL() && other.key != m.key || other.direction() != m.direction() {
			continue
		}
		theirs := used(other)
		switch n := other.s.Note; {
		case m.ownsBlock() && other.ownsBlock():
			theirs.first = bounds(other.s).first
		case m.db.fed: // seqd feed already manages this database, so all values of m were meant to be unique.
		case n == nil:
			continue // seqd feed has managed neither database yet, so their old IDs are expected to overlap.
		case n.Floor != nil: // Old IDs are expected to overlap, so check only the values that seqd feed assigned.
			theirs.first = max(theirs.first, g.direction.convert(*n.Floor)+1)
		}
		if both := mine.intersect(theirs); !both.empty() {
			found = append(found, fmt.Sprintf("%s and %s may both have returned the values %s", m, other, g.direction.format(both)))
		}
	}
	return found
}

// blocksElsewhere returns the values that m has already used but that seqd has assigned to a database not listed in
// --to. That database can generate duplicates of them until its own seqd feed gives it a new block of values.
func (g *group) blocksElsewhere(m *member) (found []span) {
	for _, r := range g.records {
		known := slices.ContainsFunc(g.members, func(other *member) bool {
			return r.belongsTo(other.db) || other.s.Note != nil && other.s.Note.Block == r.block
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

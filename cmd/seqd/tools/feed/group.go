package feed

import (
	"fmt"
	"slices"
)

// group is the set of members that share a counter. All positions are forward coordinates.
type group struct {
	counter   string
	direction direction
	members   []*member
	records   []record // seqd's records for the counter, including those of databases that this process does not feed
	exists    bool     // Whether the counter exists in seqd.
	// reached is the furthest value that is known to be allocated. It is ahead of the counter if seqd has lost data.
	reached int64
	floor   int64
}

// link makes a counter's name, or a name without a counter, an alias of another counter.
type link struct {
	from, into string
	direction  direction
}

// linkRenamed makes the current name of each renamed member an alias of the member's counter. A sequence that has
// or later gets that name in another database then shares the counter. linkRenamed updates src.aliases, and returns
// the changes that must be stored in seqd.
func linkRenamed(members []*member, src *sourceState) (links []link) {
	for _, m := range members {
		l := link{from: src.resolve(counterName(m.s)), into: src.resolve(m.key), direction: m.direction()}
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

// possible reports whether the members of both counters can continue after the further of the two. That is not the
// case if, for example, an integer sequence takes the name of a bigint sequence that has passed 2^31.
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
		for _, key := range m.copyOf { // Copies in other databases use the blocks of their originals until they are fed.
			if c, ok := src.counters[src.resolve(key)]; ok && directionOf(c) == m.group.direction {
				m.group.reached = max(m.group.reached, position(c))
			}
		}
	}
	return groups
}

// overlapsOthers reports whether the block of m overlaps a block of another database. This happens only if seqd has
// lost data, or after two groups were linked.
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
// for a member that has used values outside of its own blocks.
func (g *group) duplicates(m *member) (found []string) {
	mine := used(m)
	if n := m.s.Note; n != nil { // The values before its current block came from blocks that were exclusive.
		mine.first = g.direction.span(n.Block).first
		if n.Server != "" && !n.Limits(m.s) { // The user widened the bounds, so only the excess is suspect.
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
		case m.db.fed: // The table is new in a fed database, so all of its values were meant to be unique.
		case n == nil:
			continue // Neither database was fed before, so the user expects their old IDs to overlap.
		case n.Floor != nil: // For the same reason, only the values from the other sequence's blocks count.
			theirs.first = max(theirs.first, g.direction.convert(*n.Floor)+1)
		}
		if both := mine.intersect(theirs); !both.empty() {
			found = append(found, fmt.Sprintf("%s and %s may both have returned the values %s", m, other, g.direction.format(both)))
		}
	}
	return found
}

// blocksElsewhere returns the parts of m's used values that lie in the blocks of databases that this process does
// not feed. Such a database can return those values until a feeder replaces its block.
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

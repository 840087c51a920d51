package detach

import (
	"fmt"
	"slices"
	"strings"

	"seqd/cmd/seqd/tools/pginspect"
	"seqd/cmd/seqd/tools/pgsql"
)

// member is one sequence of the database.
type member struct {
	db *database
	// s is the sequence. If its comment has lost the Note, the function recognize may have reconstructed s.Note.
	s        *pginspect.Sequence
	original *pginspect.Sequence // The result of s.Unfed.
	key      string              // Name or alias of its counter in seqd.
	limit    int64               // Forward coordinate at which the detached sequence ends.
	rows     int64               // Forward coordinate of the furthest value in its columns, or nowhere.
	asides   []string            // Warnings about columns and rows that do not count.
}

func (m *member) String() string { return m.s.String() + " in " + m.db.Server }

func (m *member) direction() direction { return directionOf(m.s) }

// block returns the block of values that the sequence's Note records.
func (m *member) block() span { return m.direction().span(m.s.Note.Block) }

func (m *member) setAside(asides []pginspect.Aside) {
	for _, a := range asides {
		m.asides = append(m.asides, a.String())
	}
}

// counterName returns the name that represents s in seqd. An unprintable character becomes the literal text of its
// escape sequence, because regclass does not accept the U&"…" syntax.
func counterName(s *pginspect.Sequence) string {
	return strings.TrimPrefix(pgsql.Identifier(s.Schema).String(), "U&") + "." +
		strings.TrimPrefix(pgsql.Identifier(s.Name).String(), "U&")
}

// holderOf returns the text that identifies a sequence in version 2 of the table seqd_feed.blocks.
func holderOf(id identity, s *pginspect.Sequence) string { return fmt.Sprint(id, "/", s.OID) }

// recognize returns a member for each sequence of db, and determines each member's key. It also reconstructs the
// Note of a sequence whose comment has lost it.
func recognize(db *database, src *sourceState) []*member {
	members := make([]*member, len(db.Sequences))
	names := map[string]bool{}
	for _, s := range db.Sequences {
		names[s.String()] = true
	}

	// This index finds the original of a copied sequence by its bounds. It includes each sequence's previous block
	// of values, because the original may have moved on since it was copied.
	byBlock := map[pginspect.Block][]*member{}
	for i, s := range db.Sequences {
		m := &member{db: db, s: s, key: counterName(s), rows: nowhere}
		members[i] = m

		if n := s.Note; n != nil {
			m.key = keyOf(s, src, names)
			byBlock[n.Block] = append(byBlock[n.Block], m)
			if n.Previous != nil {
				byBlock[*n.Previous] = append(byBlock[*n.Previous], m)
			}
		}
	}

	for _, m := range members {
		isIdentity := slices.ContainsFunc(m.s.Columns, func(c *pginspect.Column) bool { return c.Identity })
		if m.s.Note == nil && !m.recoverNote(src) && isIdentity {
			m.inheritNote(byBlock[m.direction().block(bounds(m.s))], src, len(byBlock) > 0)
		}
	}

	return members
}

// keyOf returns the name that s had when seqd feed began to manage it. Version 1 of the Note format does not store
// that name, so keyOf then looks for it in seqd's records. The argument names holds the names of all sequences in
// the database of s.
func keyOf(s *pginspect.Sequence, src *sourceState, names map[string]bool) string {
	n := s.Note
	if n.Key != "" {
		return n.Key
	}
	if r, ok := src.byHolder[holderOf(identity(n.Server), s)]; ok {
		return r.counter
	}

	var renamed []string
	for _, r := range src.byBlock[n.Block] {
		switch {
		case r.holder != n.Server:
		case r.counter == s.String():
			return r.counter
		case !names[r.counter]:
			renamed = append(renamed, r.counter)
		}
	}

	if len(renamed) == 1 {
		return renamed[0]
	}

	return counterName(s)
}

// recoverNote reconstructs the Note of a sequence whose comment was replaced or was omitted from a dump. It reports
// whether it did. Such a sequence is still limited to a block of values. Without a Note, those bounds would be
// mistaken for limits that the user has chosen.
func (m *member) recoverNote(src *sourceState) bool {
	for _, r := range src.byBlock[m.direction().block(bounds(m.s))] {
		if strings.TrimSuffix(r.holder, previousSuffix) == holderOf(m.db.identity, m.s) ||
			src.resolve(r.counter) == src.resolve(counterName(m.s)) {
			m.adopt(defaultNote(m.s), r.counter, r.database())
			return true
		}
	}

	return false
}

// inheritNote constructs a Note for a copied identity sequence. CREATE TABLE … (LIKE … INCLUDING IDENTITY)
// copies a sequence's bounds, but not its comment.
//
// The argument originals lists the managed sequences that have or had the same bounds as the copy. If the original
// has been dropped, it is looked up in seqd's records. Those of other databases count only if fed is true, which means
// that some sequence of this database has a Note. If there is only one possible original, the copy shares its counter.
func (m *member) inheritNote(originals []*member, src *sourceState, fed bool) {
	var keys []string
	note := defaultNote(m.s)
	holder := m.db.identity
	originals = slices.DeleteFunc(slices.Clone(originals), func(o *member) bool {
		return o.s.Increment != m.s.Increment
	})
	for _, o := range originals {
		keys = append(keys, o.key)
	}

	if len(originals) > 0 {
		first := originals[0].s.Note
		holder = identity(first.Server)
		if !slices.ContainsFunc(originals, func(o *member) bool {
			return o.s.Note.Min != first.Min || o.s.Note.Max != first.Max || o.s.Note.Start != first.Start
		}) {
			note = *first
		}
	}

	for _, r := range src.byBlock[m.direction().block(bounds(m.s))] {
		if len(originals) == 0 && (fed || r.database() == m.db.identity) {
			keys = append(keys, r.counter)
			holder = r.database()
		}
	}

	slices.Sort(keys)
	keys = slices.Compact(keys)
	switch len(keys) {
	case 0:
	case 1:
		m.adopt(note, keys[0], holder)
	default:
		m.adopt(note, m.key, holder)
	}
}

// adopt uses n as the sequence's Note, in memory only. The argument holder is the database that received the block.
func (m *member) adopt(n pginspect.Note, key string, holder identity) {
	n.Block = m.direction().block(bounds(m.s))
	n.Server = string(holder)
	n.Floor = nil
	n.Previous = nil
	m.s.Note = &n
	m.key = key
}

// defaultNote returns a Note for a sequence whose original bounds are unknown. It assumes the defaults of CREATE
// SEQUENCE.
func defaultNote(s *pginspect.Sequence) pginspect.Note {
	lowest, highest := s.Type.Bounds()
	if s.Ascending() {
		start := min(1, s.Min)
		return pginspect.Note{Start: start, Min: start, Max: highest, Type: s.Type.String()}
	}

	start := max(-1, s.Max)
	return pginspect.Note{Start: start, Min: lowest, Max: start, Type: s.Type.String()}
}

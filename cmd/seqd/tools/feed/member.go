package feed

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"seqd/cmd/seqd/tools/pginspect"
	"seqd/cmd/seqd/tools/pgsql"
)

// database is what one poll has read from a target. It does not change afterwards.
type database struct {
	target    *target
	name      string // Display name, such as "shop on db1:5432".
	server    string // Identity of the running server and the database; see identityQuery.
	sequences []*pginspect.Sequence
	readAt    time.Time // When the positions of the sequences were read.
	layout
	unchecked   error           // Why the layout may be out of date.
	alive       context.Context // See target.alive.
	connections int64           // The setting max_connections.
	dumping     bool            // Whether pg_dump is connected.
	fed         bool            // Whether seqd feed manages any of the sequences.
}

// history is what a running feeder remembers about a sequence between polls. Only the polling goroutine uses it.
type history struct {
	rate     usageRate
	note     *pginspect.Note // The sequence's Note in the previous poll.
	detached bool            // Whether seqd return has detached the sequence while this process was running.

	block   int64  // The first value of the block to which "reached" refers.
	reached *int64 // The furthest position that was seen in that block, or nil.

	verdict verdict   // Outcome of the last task that handled the sequence.
	checked time.Time // When that task ended.
	// unverified is the field member.incomplete of that task, whose outcome can depend on it.
	unverified bool
	retry      bool // Whether the sequence passed its checks in that task, so that a failure may be temporary.

	overlap  string // The last overlap that was logged, without its numbers.
	asides   string // The last warnings about columns and rows that were logged, without their numbers.
	short    bool   // Whether the last poll found that the block ends too soon.
	logged   string // The last problem that was logged, without its numbers.
	loggedAt time.Time
}

// observe records the position of s at the given time.
func (h *history) observe(now time.Time, s *pginspect.Sequence) {
	h.rate.measure(now, s)
	switch at := position(s); {
	case s.Note == nil:
		h.reached = nil
	case h.reached == nil || h.block != s.Note.First || *h.reached < at:
		h.block = s.Note.First
		h.reached = &at
	}
}

// verdict says why a sequence does not get a block of values. At most one field is set.
type verdict struct {
	leftAlone string // Why seqd feed deliberately does not manage the sequence.
	problem   error  // Why the sequence cannot get a block that it needs.
}

func (v verdict) passed() bool { return v.leftAlone == "" && v.problem == nil }

// member is one sequence of one database during a poll. Tasks work on copies, and never use the field history.
type member struct {
	db *database
	// s is the sequence. If its comment has lost the Note, the function recognize may have reconstructed s.Note.
	s       *pginspect.Sequence
	history *history
	rate    usageRate
	key     string
	names   []string // The sequence's name in seqd, followed by the names of its columns.
	// namesakes lists, for each of the names, the members of all databases that have it.
	namesakes [][]*member
	// copyOf lists the keys of the sequences from which s may have been copied, if there are several candidates.
	copyOf []string
	group  *group
	// recreated is true if the block was assigned to another sequence of this database, as after pg_restore --clean.
	recreated bool
	// incomplete is true if some database could not be read.
	incomplete bool

	verdict
	need need
	// foreign is true if the sequence may have returned values that seqd feed did not assign to it.
	foreign bool
	size    uint64 // Number of values that its next block should have.
	limit   int64  // Forward coordinate of the last value that fits the sequence and its columns.
	rows    int64  // Forward coordinate of the furthest value in its columns, or nowhere.
	// untrusted is the first value that the next block could contain in an untrusted column, or nil.
	untrusted *pginspect.Row
	reach     int64 // Forward coordinate at which the blocks of its job are expected to end.
	// outerLimit is set if limit precedes a value that later blocks will pass. It is the limit without that value.
	outerLimit *int64
	// reserved is a block that seqd has allocated for the sequence, but that was not applied yet. It may be empty.
	reserved span
	// constraints lists the CHECK constraints and partition bounds of its columns.
	constraints []pginspect.Constraint

	overlap   *overlap // Set if the sequence's range overlaps that of another database.
	unchecked error    // Why an overlap could go unnoticed.
	asides    []string // Warnings about columns and rows that do not count.

	attempted bool        // Whether a task has tried to assign a block.
	assigned  *assignment // The block that the member got in this poll, or nil.
}

// pending reports whether the sequence needs a block of values, and no reason is known why it cannot get one.
func (m *member) pending() bool { return m.need != needNothing && m.passed() }

func (m *member) String() string { return m.s.String() + " in " + m.db.name }

func (m *member) direction() direction { return directionOf(m.s) }

// counterName returns the name that represents s in seqd. An unprintable character becomes the literal text of its
// escape sequence, because regclass does not accept the U&"…" syntax.
func counterName(s *pginspect.Sequence) string {
	return strings.TrimPrefix(pgsql.Identifier(s.Schema).String(), "U&") + "." +
		strings.TrimPrefix(pgsql.Identifier(s.Name).String(), "U&")
}

// holder returns the string that identifies the sequence in the table seqd_feed.blocks. It consists of the server's
// identity and the sequence's OID, so a rename does not change it.
func (m *member) holder() string { return holderOf(m.db.server, m.s) }

func holderOf(server string, s *pginspect.Sequence) string { return fmt.Sprint(server, "/", s.OID) }

// ownsBlock reports whether the sequence is limited to a block of values that was assigned to its own PostgreSQL
// server. It is false in a clone or a restored backup. It is also false after PostgreSQL restarts, because a
// restart cannot be distinguished from a clone.
func (m *member) ownsBlock() bool {
	n := m.s.Note
	return n != nil && n.Server == m.db.server && n.Limits(m.s) && !m.recreated
}

// wasRecreated reports whether seqd has assigned the sequence's block, or a later one, to another sequence of the same
// database, and none to this one. Restoring a dump into its own database keeps the Note but changes the OID.
func (m *member) wasRecreated(src *sourceState) bool {
	covers := func(r record) bool { return m.direction().span(r.block).last >= bounds(m.s).last }
	if r, ok := src.byHolder[m.holder()]; ok && covers(r) {
		return false
	}

	return slices.ContainsFunc(m.group.records, func(r record) bool {
		// In version 1 of the format, a holder has no OID.
		return r.belongsTo(m.db) && r.holder != m.db.server && covers(r)
	})
}

// left returns the number of values that the sequence can return before it reaches its MAXVALUE, or its MINVALUE if
// it descends.
func (m *member) left() uint64 { return m.s.Left(m.s.Limit(nil)) }

func (m *member) timeLeft() time.Duration { return m.rate.lasts(m.left()) }

// recognize returns a member for each sequence of db, and determines each member's key. It also reconstructs the
// Note of a sequence whose comment has lost it.
func recognize(db *database, src *sourceState, histories map[uint32]*history) []*member {
	members := make([]*member, len(db.sequences))
	names := map[string]bool{}
	for _, s := range db.sequences {
		names[s.String()] = true
	}

	// This index finds the original of a copied sequence by its bounds. It includes each sequence's previous block
	// of values, because the original may have moved on since it was copied.
	byBlock := map[pginspect.Block][]*member{}
	for i, s := range db.sequences {
		m := &member{
			db:        db,
			s:         s,
			history:   histories[s.OID],
			key:       counterName(s),
			rows:      nowhere,
			reserved:  noBlock,
			unchecked: db.unchecked,
		}
		m.rate = m.history.rate
		m.names = append([]string{m.key}, db.columns[s.OID]...)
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
		if m.s.Note == nil && !m.recoverNote(src) && db.identity[m.s.OID] {
			m.inheritNote(byBlock[m.direction().block(bounds(m.s))], src)
		}
		if m.s.Note != nil {
			m.history.note = m.s.Note
			m.history.detached = false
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
	if r, ok := src.byHolder[holderOf(n.Server, s)]; ok {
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
	block := m.direction().block(bounds(m.s))
	if n := m.history.note; n != nil && n.Server == m.db.server {
		if n.Block == block {
			m.adopt(*n, n.Key)
			return true
		}
		m.history.detached = true
	}

	for _, r := range src.byBlock[block] {
		if r.holder == m.holder() || r.holder == m.holder()+previousSuffix ||
			src.resolve(r.counter) == src.resolve(counterName(m.s)) {
			m.adopt(defaultNote(m.s), r.counter)
			return true
		}
	}

	return false
}

// inheritNote constructs a Note for a copied identity sequence. CREATE TABLE … (LIKE … INCLUDING IDENTITY)
// copies a sequence's bounds, but not its comment.
//
// The argument originals lists the managed sequences that have or had the same bounds as the copy. If the original
// has been dropped, it is looked up in seqd's records. If there is only one possible original, the copy takes its
// values from the same sequence in seqd.
func (m *member) inheritNote(originals []*member, src *sourceState) {
	var keys []string
	note := defaultNote(m.s)
	originals = slices.DeleteFunc(slices.Clone(originals), func(o *member) bool {
		return o.s.Increment != m.s.Increment
	})
	for _, o := range originals {
		keys = append(keys, o.key)
	}

	if len(originals) > 0 {
		first := originals[0].s.Note
		if !slices.ContainsFunc(originals, func(o *member) bool {
			return o.s.Note.Min != first.Min || o.s.Note.Max != first.Max || o.s.Note.Start != first.Start
		}) {
			note = *first
		}
	}

	for _, r := range src.byBlock[m.direction().block(bounds(m.s))] {
		if len(originals) == 0 && (m.db.fed || r.belongsTo(m.db)) {
			keys = append(keys, r.counter)
		}
	}

	slices.Sort(keys)
	note.Since = &m.s.Start
	note.Floor = nil
	keys = slices.Compact(keys)
	switch len(keys) {
	case 0:
	case 1:
		m.adopt(note, keys[0])
	default:
		m.copyOf = keys
		m.adopt(note, m.key)
	}
}

// adopt uses n as the sequence's Note, in memory only. It clears n.Server, so that the sequence does not appear to
// own its block of values and gets a new one. The Note is written to the database together with that new block.
func (m *member) adopt(n pginspect.Note, key string) {
	if key != "" {
		m.key = key
	}

	n.Block = m.direction().block(bounds(m.s))
	n.Server = ""
	n.Key = m.key
	n.Previous = nil
	s := *m.s
	s.Note = &n
	m.s = &s
}

// defaultNote returns a Note for a sequence whose original bounds are unknown. It assumes the defaults of CREATE
// SEQUENCE.
func defaultNote(s *pginspect.Sequence) pginspect.Note {
	lowest, highest := s.Type.Bounds()
	if s.Ascending() {
		start := min(1, s.Min)
		return pginspect.Note{Start: start, Min: start, Max: highest, Ends: highest, Type: s.Type.String()}
	}

	start := max(-1, s.Max)
	return pginspect.Note{Start: start, Min: lowest, Max: start, Ends: lowest, Type: s.Type.String()}
}

package session

import (
	"bytes"
	"fmt"
	"slices"
	"sync"

	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/engine"
	"seqd/engine/sequence"
)

// fastEntry is the fast path's cached response to one Query or Bind message.
//
// Clients send the same SELECT nextval('s'), possibly with FROM generate_series, millions of times, either as Query
// or as Bind, Describe and Execute. The slow path handles the first occurrence and creates an entry. While later
// messages are byte-for-byte identical and nothing that the response depends on has changed, the fast path answers
// them without decoding, and fills in only the values. All other messages take the slow path. The replay fast path
// (fastpath_replay.go) builds on this one and matches whole requests.
//
// The fast path gives the same responses as the slow path for these reasons:
//   - Entire messages are compared, so parameters, formats and names are the same.
//   - An entry belongs to the statement that currently has the message's name or text.
//   - The plan is still valid, because the catalog and resolution fields are compared.
//   - Values come from nextvals, which performs the usual checks.
//   - fastPathAllowed guarantees that the slow path would do nothing more.
type fastEntry struct {
	message []byte // The raw Bind or Query message.
	// message[nameFrom:nameTo] is the sequence name. Both are 0 if the entry cannot be reused for other sequence
	// names. See fastpath_named.go.
	nameFrom, nameTo int
	text             string       // SQL text, for pg_stat_activity.
	oids             []engine.OID // Sequence of each result column.
	single           engine.OID   // The sequence if the result is a single value, otherwise 0.
	series           *seriesRows  // Rows of a statement with FROM generate_series, otherwise nil.
	answer           []byte       // Encoded response to Query, or to Bind and Describe, up to the first row.
	portal           portal       // State of the unnamed portal after the statement has run.
	// catalog and resolution are the values that the plan was built with. They are copied here because the
	// statement's own fields change when it is replanned.
	catalog    *engine.Catalog
	resolution string
	complete   []byte // Encoded CommandComplete for a series or a transaction control statement.
	control    txControl
}

// fastPath holds a session's fast-path state, apart from the fastEntry of each statement.
type fastPath struct {
	order           fastOrder
	outside, inside replayEntries // Replay entries for use outside and inside a transaction block.
	portal          *portal       // See leavePortal.
	named           namedSequences
	byName          *fastEntry // The latest Query entry that can be reused for other sequence names, or nil.
	// taken holds values that were allocated together for several units, and left is the number not yet sent.
	taken  sequence.Block
	left   uint64
	values []int64 // Current row of a statement with several columns.
}

// maxFastMessage is the size in bytes of the largest message that the fast path caches.
const maxFastMessage = 1 << 10

// These protocol messages never vary. They are constants, so that the compiler inlines comparisons with them.
const (
	describeUnnamed = "D\x00\x00\x00\x06P\x00"
	parseComplete   = "1\x00\x00\x00\x04"
	executeUnnamed  = "E\x00\x00\x00\x09\x00\x00\x00\x00\x00" // No row limit.
	syncMessage     = "S\x00\x00\x00\x04"
	bindComplete    = "2\x00\x00\x00\x04"
	selectOne       = "C\x00\x00\x00\x0dSELECT 1\x00"
)

// learnFast creates a fastEntry for the message that the slow path has just handled, if the message is eligible for
// the fast path.
func (s *Session) learnFast(p *portal, text string) {
	message := s.conn.Message()
	control := controlOf(p.stmt.stmt)
	if p.name != "" || p.single.session == nil && p.series == nil && control == noControl || len(message) == 0 || len(message) > maxFastMessage {
		return
	}
	for _, f := range p.formats {
		if f != pgproto3.TextFormat && f != pgproto3.BinaryFormat {
			return
		}
	}
	var answer []byte
	if message[0] == 'B' {
		answer = append(answer, bindComplete...)
	}
	if control != noControl {
		s.learnControl(p, text, control, answer)
		return
	}
	description, err := s.rowDescription(p.stmt.columns, p.format)
	if err == nil {
		answer, err = description.Encode(answer)
	}
	if err != nil {
		return
	}
	h := &fastEntry{
		message: bytes.Clone(message), text: text, answer: answer,
		oids:    slices.Clone(p.single.oids), // Copy the slice, so that the entry does not keep the portal alive.
		portal:  portal{stmt: p.stmt, formats: p.formats, started: true, done: true, tag: "SELECT", counted: true},
		catalog: p.stmt.catalog, resolution: p.stmt.resolution,
	}
	switch {
	case p.series != nil:
		h.series = &seriesRows{session: s, oid: p.series.oid, count: p.series.count}
		h.complete, err = (&pgproto3.CommandComplete{CommandTag: fmt.Appendf(nil, "SELECT %d", h.series.count)}).Encode(nil)
	case len(h.oids) == 1:
		h.single = h.oids[0]
	}
	if err != nil {
		return
	}
	p.stmt.fast = h
	if s.fast == nil {
		s.fast = new(fastPath)
	}
	s.findName(h, p)
}

// match reports whether in starts with the entry's message, or with a message that differs only in the sequence
// name. n is the length of the matched message. name is its sequence name, or nil if the message is identical.
func (h *fastEntry) match(in []byte) (n int, name []byte, ok bool) {
	switch {
	case bytes.HasPrefix(in, h.message):
		return len(h.message), nil, true
	case h.nameFrom > 0:
		return h.matchNamed(in)
	}
	return 0, nil, false
}

// fastUnit is a group of messages that executes one statement on the fast path. It is either a Query, or a Bind, an
// optional Describe and an Execute. The Bind may be preceded by a Parse of the unnamed statement, and the Execute
// may be followed by Sync.
type fastUnit struct {
	*fastEntry
	single    engine.OID // Like fastEntry.single, but for the sequence that this unit names.
	text      string     // Like fastEntry.text, but with this unit's sequence name.
	end       int        // Offset in the input where the unit ends.
	parsed    bool       // The unit starts with Parse.
	query     bool       // The unit is a Query message.
	described bool       // The response includes a RowDescription.
	synced    bool       // The response ends with ReadyForQuery.
}

// appendHead appends the part of the response that precedes the first row.
func (u *fastUnit) appendHead(out []byte) []byte {
	if u.parsed {
		out = append(out, parseComplete...)
	}
	if u.described {
		return append(out, u.answer...)
	}
	return append(out, bindComplete...)
}

// maxFastUnits is the maximum number of units that are answered in one batch.
const maxFastUnits = 256

type fastUnits [maxFastUnits]fastUnit

var fastUnitsPool = sync.Pool{New: func() any { return new(fastUnits) }}

// fastReady reports whether the session's current state permits the fast path.
func (s *Session) fastReady() bool {
	return !s.skipToSync && s.fastPathAllowed() && s.isCurrent()
}

// scanFast splits the start of in into units. It stops at the first message that the fast path cannot handle.
func (s *Session) scanFast(in []byte, units *fastUnits) []fastUnit {
	catalog, resolution := s.catalog(), s.cachedSettings().resolution
	block := s.tx.state == txBlock
	open := s.tx.state == txStarted // Messages without Sync have started a transaction, which a Query would commit.
	queries := false
	n, done := 0, 0
	for ; n < len(units); n++ {
		u := &units[n]
		switch rest := in[done:]; {
		case len(rest) == 0:
			return units[:n]
		case rest[0] == 'B':
			s.scanBind(u, rest)
		case rest[0] == 'P':
			s.scanParse(u, rest)
		case rest[0] == 'Q' && !open:
			s.scanQuery(u, rest)
		default:
			return units[:n]
		}
		if u.fastEntry == nil || u.catalog != catalog || u.resolution != resolution ||
			queries && !u.query && (u.parsed || u.unnamed()) { // An earlier Query in this batch drops the unnamed statement.
			u.fastEntry = nil
			return units[:n]
		}
		queries = queries || u.query
		done += u.end
		u.end = done
		if u.control != noControl {
			// Leave it to the slow path, which sends a warning for a misplaced BEGIN or COMMIT.
			if open || block != u.control.endsBlock() {
				u.fastEntry = nil
				return units[:n]
			}
			// Stop at the end of a transaction block: undoing SET LOCAL can change the meaning of later messages.
			if block = !block; !block {
				return units[:n+1]
			}
		}
		open = !u.synced && !block
	}
	return units[:n]
}

// bindNames is the offset of the portal name in a Bind message. The statement name follows it, and both are
// NUL-terminated.
const bindNames = 5

// unnamed reports whether the entry's message, which must be a Bind, refers to the unnamed statement.
func (h *fastEntry) unnamed() bool { return h.message[bindNames+1] == 0 }

// scanParse fills in u from a Parse message and the Bind that follows it. The Parse must be identical to the one
// that created the current unnamed statement, so that it has no effect.
func (s *Session) scanParse(u *fastUnit, in []byte) {
	p := s.prepared[""]
	if p == nil || len(p.message) == 0 || !bytes.HasPrefix(in, p.message) {
		return
	}
	n := len(p.message)
	if n == len(in) || in[n] != 'B' {
		return
	}
	s.scanBind(u, in[n:])
	u.parsed, u.end = true, n+u.end
}

// scanBind fills in u from a Bind, an optional Describe, and an Execute without a row limit. The next message must
// already have arrived and must be Sync or another Bind. Any other message could refer to the unnamed portal, which
// the fast path does not keep.
func (s *Session) scanBind(u *fastUnit, in []byte) {
	h, n, name := s.fast.order.expected(in)
	if h == nil {
		if len(in) <= bindNames+1 || in[bindNames] != 0 {
			return
		}
		statement, _, ok := bytes.Cut(in[bindNames+1:], []byte{0})
		if !ok {
			return
		}
		if h, n, name = matchStatement(s.prepared[string(statement)], in); h == nil {
			return
		}
		s.fast.order.learn(h)
	}
	rest := in[n:]
	described := len(rest) >= len(describeUnnamed) && string(rest[:len(describeUnnamed)]) == describeUnnamed
	if described {
		rest = rest[len(describeUnnamed):]
	}
	if len(rest) <= len(executeUnnamed) || string(rest[:len(executeUnnamed)]) != executeUnnamed {
		return
	}
	rest = rest[len(executeUnnamed):]
	if rest[0] != 'S' && rest[0] != 'B' {
		return
	}
	synced := len(rest) >= len(syncMessage) && string(rest[:len(syncMessage)]) == syncMessage
	if synced {
		rest = rest[len(syncMessage):]
	}
	*u = fastUnit{single: h.single, text: h.text, described: described, synced: synced, end: len(in) - len(rest)}
	s.resolveUnit(u, h, in, name)
}

// resolveUnit assigns an entry to u. If name is not nil, the unit uses that sequence instead of the entry's own. If
// the name cannot be resolved, u is left without an entry.
func (s *Session) resolveUnit(u *fastUnit, h *fastEntry, in, name []byte) {
	if name == nil {
		u.fastEntry = h
	} else if found := s.sequenceNamed(name); found != nil {
		u.fastEntry, u.single = h, found.oid
		if !u.query {
			return
		}
		if found.entry != h {
			found.entry, found.text = h, string(in[queryText:u.end-1])
		}
		u.text = found.text
	}
}

// queryText is the offset of the NUL-terminated SQL text in a Query message.
const queryText = 5

// scanQuery fills in u from a Query message.
func (s *Session) scanQuery(u *fastUnit, in []byte) {
	h, n, name := s.fast.order.expected(in)
	if h == nil {
		if len(in) <= queryText {
			return
		}
		sql, _, ok := bytes.Cut(in[queryText:], []byte{0})
		if !ok {
			return
		}
		if h, n, name = matchStatement(s.plans[string(sql)], in); h == nil {
			if h = s.fast.byName; h == nil {
				return
			}
			if n, name, ok = h.match(in); !ok {
				return
			}
		}
		s.fast.order.learn(h)
	}
	*u = fastUnit{single: h.single, text: h.text, query: true, described: true, synced: true, end: n}
	s.resolveUnit(u, h, in, name)
}

// matchStatement returns the fastEntry of p if it matches the start of in, and nil otherwise. See fastEntry.match
// for n and name.
func matchStatement(p *prepared, in []byte) (h *fastEntry, n int, name []byte) {
	if p == nil || p.fast == nil {
		return nil, 0, nil
	}
	n, name, ok := p.fast.match(in)
	if !ok {
		return nil, 0, nil
	}
	return p.fast, n, name
}

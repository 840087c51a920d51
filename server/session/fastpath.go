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
// Clients send the same SELECT nextval('s') millions of times, sometimes with FROM generate_series. The first
// occurrence takes the slow path, which decodes and executes the message and creates an entry. The fast path
// answers later identical messages without decoding them. It copies the cached response and fills in only the new
// values. The replay fast path (fastpath_replay.go) goes one step further and caches the responses to whole
// pipelines.
//
// The fast path gives the same responses as the slow path for these reasons:
//   - Entire messages are compared, so parameters, formats and names are the same.
//   - An entry is stored with its prepared statement, so it is discarded when that statement is replaced.
//   - An entry is used only while the catalog and the settings that affect name resolution are unchanged.
//   - Values come from the nextvals method, which performs the usual checks.
//   - fastPathAllowed disables the fast path whenever the slow path would have additional work to do.
type fastEntry struct {
	message []byte // The raw Bind or Query message.
	// message[nameFrom:nameTo] is the sequence name. Both are 0 if the entry cannot be reused for other sequence
	// names. See fastpath_named.go.
	nameFrom, nameTo int
	text             string       // SQL text, for pg_stat_activity.
	oids             []engine.OID // For each result column, the sequence that supplies its value.
	single           engine.OID   // OID of the sequence if the result is one row with one column, otherwise 0.
	series           *seriesRows  // Rows of a statement with FROM generate_series, otherwise nil.
	answer           []byte       // The encoded messages that precede the first row of the response.
	portal           portal       // State of the unnamed portal after the statement has run.
	// The catalog and the name resolution settings that the plan was built with. They are copied from the prepared
	// statement, because replanning overwrites them there.
	catalog    *engine.Catalog
	resolution string
	complete   []byte // Encoded CommandComplete; set only for generate_series and for transaction control statements.
	control    txControl
	keyed      *keyedEntry // Set for a call of nextval with a key. See fastpath_keyed.go.
}

// fastPath holds a session's fast-path state, apart from the fastEntry of each statement.
type fastPath struct {
	order           fastOrder
	outside, inside replayEntries // Cached responses to whole requests, for use outside and inside a transaction block respectively.
	portal          *portal       // The unnamed portal left open by the last Bind, or nil. See leavePortal.
	named           namedSequences
	byName          *fastEntry // The latest cached Query response that can be reused for other sequence names, or nil.
	// The values for several pipelined nextval statements are allocated in one call. The field "taken" holds those
	// values, and the field "left" counts the ones that have not been sent yet.
	taken  sequence.Block
	left   uint64
	values []int64    // Current row of a statement with several columns, or with a key.
	keyed  *keyedPath // Nil until a keyed call is eligible for the fast path.

	parking parking
}

// setTaken stores the values for the next statements, unless their allocation has failed. It returns err.
func (f *fastPath) setTaken(block sequence.Block, err error) error {
	if err == nil {
		f.taken, f.left = block, block.Count()
	}
	return err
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
	if p.name != "" || len(message) == 0 || len(message) > maxFastMessage {
		return
	}
	var keyed *keyedEntry
	if p.single.session == nil && p.series == nil && control == noControl {
		if keyed = keyedEntryOf(p.stmt, message); keyed == nil {
			return
		}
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
		message: bytes.Clone(message), text: text, answer: answer, keyed: keyed,
		oids:    slices.Clone(p.single.oids), // The original slice points into the portal and would prevent its garbage collection.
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
		s.fast = s.newFastPath()
	}
	if keyed != nil {
		s.learnKeyed(h)
	}
	s.findName(h, p)
}

// match reports whether the input starts with h.message, the Query or Bind message whose response h caches. If h
// can be reused for other sequences, the input may name a different sequence. The result n is the length of the
// message in the input. The result "name" is its sequence name, or nil if the two messages are identical.
func (h *fastEntry) match(in []byte) (n int, name []byte, ok bool) {
	switch {
	case bytes.HasPrefix(in, h.message):
		return len(h.message), nil, true
	case h.nameFrom > 0:
		return h.matchNamed(in)
	}
	return 0, nil, false
}

// fastUnit is a group of messages that executes one statement on the fast path. It is either a single Query
// message, or these messages in order:
//   - Parse of the unnamed statement (optional)
//   - Bind
//   - Describe (optional)
//   - Execute
//   - Sync (optional)
type fastUnit struct {
	*fastEntry
	single    engine.OID // Overrides fastEntry.single, because this message may name a different sequence.
	text      string     // Overrides fastEntry.text, because this message may name a different sequence.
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

// maxFastUnits is the maximum number of pipelined statements that the fast path answers in one batch.
const maxFastUnits = 256

type fastUnits [maxFastUnits]fastUnit

var fastUnitsPool = sync.Pool{New: func() any { return new(fastUnits) }}

// fastReady reports whether the session's current state permits the fast path.
func (s *Session) fastReady() bool {
	return !s.skipToSync && s.fastPathAllowed()
}

// scanFast splits the input into fastUnits, one per statement. It stops at the first message that the fast path
// cannot handle.
func (s *Session) scanFast(in []byte, units *fastUnits) []fastUnit {
	catalog, resolution := s.catalog(), s.cachedSettings().resolution
	block := s.tx.state == txBlock
	// Track whether an implicit transaction is open and waiting for Sync. A Query message would have to commit that
	// transaction, which only the slow path can do.
	open := s.tx.state == txStarted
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
		// Stop if there is no valid cached response. Also stop at a Bind of the unnamed statement that follows a
		// Query, because a Query drops the unnamed statement.
		if u.fastEntry == nil || u.catalog != catalog || u.resolution != resolution ||
			queries && !u.query && (u.parsed || u.unnamed()) {
			u.fastEntry = nil
			return units[:n]
		}
		queries = queries || u.query
		done += u.end
		u.end = done
		if u.control != noControl {
			// A misplaced BEGIN or COMMIT needs a warning, which only the slow path sends.
			if open || block != u.control.endsBlock() {
				u.fastEntry = nil
				return units[:n]
			}
			// End the batch at COMMIT or ROLLBACK. They undo SET LOCAL, which can change how later messages must be
			// interpreted.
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

// unnamed reports whether the Bind message in h.message refers to the unnamed prepared statement.
func (h *fastEntry) unnamed() bool { return h.message[bindNames+1] == 0 }

// scanParse fills in u from a Parse message and the Bind that follows it. It accepts the Parse only if an identical
// message created the current unnamed statement. Parsing again would then change nothing and can be skipped.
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

// scanBind fills in u from a Bind, an optional Describe, and an Execute without a row limit. The message after the
// Execute must already have arrived, and must be Sync or another Bind. Any other message could refer to the unnamed
// portal, which the fast path does not create.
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

// resolveUnit makes h the cached response for the statement u. If a sequence name is given, that sequence replaces
// the one in h. If the name cannot be resolved, u.fastEntry stays nil, and the statement takes the slow path.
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

// matchStatement returns the prepared statement's cached response if that response answers the first message of the
// input, and nil otherwise. It also returns the message's length. If the message names a different sequence than
// the cached one, that name is returned too.
func matchStatement(p *prepared, in []byte) (h *fastEntry, n int, name []byte) {
	if p == nil || p.fast == nil || p.fast.keyed != nil {
		return nil, 0, nil
	}
	n, name, ok := p.fast.match(in)
	if !ok {
		return nil, 0, nil
	}
	return p.fast, n, name
}

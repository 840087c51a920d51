package session

import (
	"fmt"
	"slices"
	"sync"

	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/server/session/template"
	"seqd/server/session/values"
	"seqd/server/sql/query"
)

// fastEntry is the fast path's cached response to one Query or Bind message.
//
// Clients send the same SELECT nextval('s') millions of times, sometimes with FROM generate_series. The first
// occurrence takes the slow path, which decodes and executes the message and creates an entry. The fast path
// answers later messages that match the entry's template, without decoding them. It copies the cached response and
// fills in only the new values. The replay fast path (fastpath_replay.go) goes one step further and caches the
// responses to whole pipelines.
//
// The fast path gives the same responses as the slow path for these reasons:
//   - Entire messages are compared, so parameters, formats and names are the same. The exceptions are the holes of
//     the template: a sequence name (fastpath_named.go), or the arguments of a keyed call (fastpath_keyed.go).
//   - An entry is stored with its prepared statement, so it is discarded when that statement is replaced. If the name
//     is a literal, the entry also serves the same text with other names, and needs no prepared statement for that.
//   - An entry is used only while the catalog and the settings that affect name resolution are unchanged.
//   - Values come from package values, which performs the same checks for every path.
//   - fastPathAllowed disables the fast path whenever the slow path would have additional work to do.
type fastEntry struct {
	template template.Template // The Bind or Query message.
	text     string            // SQL text, for pg_stat_activity.
	oids     []engine.OID      // For each result column, the sequence that supplies its value.
	single   engine.OID        // OID of the sequence if the result is one row with one column, otherwise 0.
	series   *seriesRows       // Rows of a statement with FROM generate_series, otherwise nil.
	answer   []byte            // The encoded messages that precede the first row of the response.
	portal   portal            // State of the unnamed portal after the statement has run.

	// The catalog and the name resolution settings that the plan was built with. They are copied from the prepared
	// statement, because replanning overwrites them there.
	catalog    *engine.Catalog
	resolution string

	complete []byte           // Encoded CommandComplete; set only for generate_series and transaction control.
	control  txControl        // The kind of transaction control statement, or noControl.
	keyed    *query.KeyedCall // Set for nextval with a key. The Param of each argument is a hole of the template.
	literal  *literalName     // Set if the sequence name is a literal that can vary.
}

// Template implements template.Entry.
func (h *fastEntry) Template() *template.Template { return &h.template }

// plannedWith reports whether the entry was planned with the given catalog and name resolution settings.
func (h *fastEntry) plannedWith(catalog *engine.Catalog, resolution string) bool {
	return h.catalog == catalog && h.resolution == resolution
}

// fastPath holds a session's fast-path state, apart from the fastEntry of each statement.
type fastPath struct {
	matcher  template.Matcher[*fastEntry]
	outside  replayEntries // Cached responses to whole requests that start outside a transaction block.
	inside   replayEntries // The same for requests that start inside one.
	portal   *portal       // The unnamed portal left open by the last Bind, or nil. See leavePortal.
	named    namedSequences
	previous engine.OID   // The sequence of the last request that could be replayed; see switches.
	literal  *literalName // The latest fastEntry.literal, or nil. The shared cache stores names with its text.

	// The values for several pipelined nextval statements are allocated in one call.
	taken sequence.Block // The allocated values, starting with the next one to send.
	left  uint64         // Number of values in taken that have not been sent yet.

	values []int64 // Current row of a statement with several columns, or with a key.
	keyed  keyedPath

	call    values.Call     // The latest allocation, which is open while it is parked or has results left.
	parking *values.Parking // Nil if the connection cannot be suspended.
	parked  []fastUnit      // The parked statement, followed by the rest of its batch; empty if nothing is parked.
	// learning receives the response to the parked batch, or is nil. On a follower, for example, every request waits.
	learning *replayEntries
}

// fastState returns the session's fast-path state, which it creates if necessary.
func (s *Session) fastState() *fastPath {
	if s.fast == nil {
		s.fast = s.newFastPath()
	}
	return s.fast
}

// maxFastMessage is the size in bytes of the largest message that the fast path caches.
const maxFastMessage = 1 << 10

// These responses never vary.
const (
	parseComplete = "1\x00\x00\x00\x04"
	bindComplete  = "2\x00\x00\x00\x04"
	selectOne     = "C\x00\x00\x00\x0dSELECT 1\x00"
)

// learnFast creates a fastEntry for the message that the slow path has just handled, if the message is eligible for
// the fast path.
func (s *Session) learnFast(p *portal, text string) {
	message := s.conn.Message()
	control := controlOf(p.stmt.stmt)
	if p.name != "" || len(message) == 0 || len(message) > maxFastMessage {
		return
	}

	var t template.Template
	var keyed *query.KeyedCall
	isFixedSeries := p.series != nil && p.series.name == "" // A name is resolved for each block, which can wait.
	isPlainNextval := p.single.session != nil || isFixedSeries
	if isPlainNextval || control != noControl {
		t = template.Exact(message)
	} else {
		t, keyed = keyedTemplate(p.stmt, message)
		if keyed == nil {
			return
		}
	}

	if p.formats.Check() != nil {
		return
	}

	var answer []byte
	if !t.IsQuery() {
		answer = append(answer, bindComplete...)
	}

	if control != noControl {
		s.learnControl(p, t, text, control, answer)
	} else {
		s.learnNextval(p, t, text, keyed, answer)
	}
}

// learnNextval caches the response to a statement that calls nextval, unless the response cannot be encoded. The
// parameter "answer" is as for learnControl.
func (s *Session) learnNextval(p *portal, t template.Template, text string, keyed *query.KeyedCall, answer []byte) {
	layout := s.layout(p.stmt.columns, p.formats)
	description, err := layout.Description()
	if err != nil {
		return
	}
	answer, err = description.Encode(answer)
	if err != nil {
		return
	}

	h := &fastEntry{
		template:   t,
		text:       text,
		answer:     answer,
		keyed:      keyed,
		oids:       slices.Clone(p.single.oids), // The original points into the portal, and would keep it in memory.
		portal:     portal{stmt: p.stmt, formats: p.formats, started: true, done: true, tag: "SELECT", counted: true},
		catalog:    p.stmt.catalog,
		resolution: p.stmt.resolution,
	}

	switch {
	case p.series != nil:
		h.series = &seriesRows{session: s, oid: p.series.oid, count: p.series.count}
		complete := pgproto3.CommandComplete{CommandTag: fmt.Appendf(nil, "SELECT %d", h.series.count)}
		h.complete, err = complete.Encode(nil)
		if err != nil {
			return
		}
	case len(h.oids) == 1:
		h.single = h.oids[0]
	}

	p.stmt.fast = h
	f := s.fastState()
	s.openName(h, p)
	f.matcher.Learn(h)
}

// resetFastPath forgets what the session has learned about the client's repeated requests: the cached responses to
// whole requests (replayEntry) and the usual order of statements. It is called before any message is handled on the
// slow path, because such a message can invalidate both, for example by dropping a prepared statement.
func (s *Session) resetFastPath() {
	f := s.fast
	if f == nil {
		return
	}

	f.matcher.Reset()
	f.previous = engine.InvalidOID
	for _, q := range [...]*replayEntry{f.outside.values, f.outside.control, f.inside.values, f.inside.control} {
		if q != nil {
			q.catalog = nil
			q.request = q.request[:0]
		}
	}

	s.tx.bare = false
	s.tx.onlyFast = false
	if f.portal != nil {
		s.keepPortal(f.portal)
		f.portal = nil
	}
}

// fastStatements implements template.Statements.
type fastStatements struct{ s *Session }

// Prepared implements template.Statements.
func (f fastStatements) Prepared(name []byte) *fastEntry {
	if p := f.s.prepared[string(name)]; p != nil {
		return p.fast
	}
	return nil
}

// Planned implements template.Statements. It leaves a keyed call to the latest template, whose plan may be newer.
func (f fastStatements) Planned(sql []byte) *fastEntry {
	if p := f.s.plans[string(sql)]; p != nil && p.fast != nil && p.fast.keyed == nil {
		return p.fast
	}
	return nil
}

// UnnamedParse implements template.Statements.
func (f fastStatements) UnnamedParse() []byte {
	if p := f.s.prepared[""]; p != nil {
		return p.message
	}
	return nil
}

// fastMatch is a statement in the input that has a cached response.
type fastMatch = template.Match[*fastEntry]

// fastUnit is a fastMatch that has been accepted into a batch.
type fastUnit struct {
	*fastEntry
	single    engine.OID // Overrides fastEntry.single, because this message may name a different sequence.
	text      string     // Overrides fastEntry.text, because this message may name a different sequence.
	end       int        // Offset in the input where the unit ends.
	parsed    bool       // The unit starts with Parse.
	replaces  bool       // That Parse creates another unnamed statement. See replaceUnnamed.
	query     bool       // The unit is a Query message.
	described bool       // The response includes a RowDescription.
	synced    bool       // The response ends with ReadyForQuery.
}

// set makes u the statement m, which starts at the given offset in the input.
func (u *fastUnit) set(m *fastMatch, offset int) {
	u.fastEntry = m.Entry
	u.single = m.Entry.single
	u.text = m.Entry.text
	u.end = offset + m.Size
	u.parsed = m.Parsed
	u.replaces = m.Replaces
	u.query = m.Query
	u.described = m.Described
	u.synced = m.Synced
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

// fastReady reports whether the session's current state permits the fast path. A statement_timeout that an earlier
// message has started needs the slow path.
func (s *Session) fastReady() bool {
	return !s.skipToSync && s.deadline.IsZero() && s.fastPathAllowed()
}

// scanFast splits the input into a batch of fastUnits, one per statement. It stops at the first message that the fast
// path cannot handle. A batch has either only keyed calls or none.
func (s *Session) scanFast(in []byte, units *fastUnits) []fastUnit {
	catalog := s.catalog()
	resolution := s.cachedSettings().resolution

	// These variables describe the session as it will be after the statements that have been accepted so far.
	inBlock := s.tx.state == txBlock
	awaitsSync := s.tx.state == txStarted // An implicit transaction is open.
	unnamedGone := false                  // The unnamed statement has been dropped or replaced.

	var m fastMatch
	var n, offset int
	for n < len(units) && s.fast.matcher.Match(in[offset:], fastStatements{s}, &m) {
		h := m.Entry
		if h.keyed != nil && n == 0 {
			return s.scanKeyed(in, &m, units)
		}

		if h.keyed != nil || !h.plannedWith(catalog, resolution) {
			break
		}
		if !m.Final {
			break // A later message could refer to the unnamed portal, which the fast path does not create.
		}
		if m.Query && awaitsSync {
			break // The Query would have to commit the implicit transaction, which only the slow path can do.
		}
		if unnamedGone && !m.Query && !m.Replaces && (m.Parsed || len(m.Message.Statement()) == 0) {
			break // The message was matched with the previous unnamed statement.
		}
		if h.control != noControl && (awaitsSync || inBlock != h.control.endsBlock()) {
			break // A misplaced BEGIN or COMMIT needs a warning, which only the slow path sends.
		}

		u := &units[n]
		u.set(&m, offset)
		if !m.Repeat && !s.resolveUnit(u, &m) {
			*u = fastUnit{}
			break
		}

		n++
		offset = u.end
		if h.control.endsBlock() {
			break // COMMIT and ROLLBACK undo SET LOCAL, which can change how later messages must be interpreted.
		}

		inBlock = inBlock || h.control == begins
		awaitsSync = !m.Synced && !inBlock
		unnamedGone = unnamedGone || m.Query || m.Replaces
	}

	return units[:n]
}

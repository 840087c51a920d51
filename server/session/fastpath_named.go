package session

import (
	"bytes"
	"encoding/binary"
	"weak"

	"seqd/engine"
	"seqd/engine/sql/namespace"
	"seqd/protocol/charset"
)

// An application with many sequences sends statements that differ only in the sequence name. The name is either the
// parameter of SELECT nextval($1) or a literal, as in SELECT nextval('orders'). One cached response (fastEntry) can
// serve all of these statements if the name is looked up each time. This file locates the name in a message and
// resolves it.

// maxNamed is the maximum number of sequence names that a session caches. A session that uses more
// names switches to sharedNames.
const maxNamed = 128

// namedSequences caches the resolution of sequence names to OIDs. The cache is valid until the catalog or a setting
// that affects name resolution changes.
type namedSequences struct {
	catalog    *engine.Catalog
	resolution string
	known      map[string]*namedSequence
	scope      uint64        // The session's scope in sharedNames; 0 until it is needed.
	last       namedSequence // The latest result that is not in the map "known".
	// announced is the number of upcoming statements that expectPipeline has already announced.
	announced int
}

// namedSequence is the result of resolving a sequence name.
type namedSequence struct {
	oid engine.OID
	// The field "text" caches the SQL of the last Query message that used this sequence name, so that
	// pg_stat_activity can show it. The field "entry" is the cached response that answered that message. The text
	// is valid only for messages that get the same cached response.
	text  string
	entry *fastEntry
}

// plainNameMax is NAMEDATALEN - 1. Longer names are truncated with a notice, which only the slow path sends.
const plainNameMax = 63

// plainName reports whether text is an unqualified name that regclass uses verbatim. Such a name needs no case
// folding or unquoting, and is not a number.
func plainName(text []byte) bool {
	for i, c := range text {
		if (c < 'a' || c > 'z') && c != '_' && (c < '0' || c > '9' || i == 0) {
			return false
		}
	}
	return len(text) > 0 && len(text) <= plainNameMax
}

// sequenceNamed resolves a sequence name as a cast to regclass would. It returns nil if the sequence does not exist
// or if the lookup needs the slow path. The result is valid until the next call.
func (s *Session) sequenceNamed(name []byte) *namedSequence {
	if s.temp != nil {
		return nil
	}
	n := &s.fast.named
	if catalog, resolution := s.catalog(), s.cachedSettings().resolution; n.catalog != catalog || n.resolution != resolution {
		*n = namedSequences{catalog: catalog, resolution: resolution, known: map[string]*namedSequence{}, announced: n.announced}
	}
	if len(n.known) >= maxNamed && s.tx.overlay == nil {
		return s.sharedNamed(name)
	}
	if found := n.known[string(name)]; found != nil {
		return found
	}
	oid, ok := s.resolvePlainName(name)
	if !ok {
		return nil
	}
	found := &namedSequence{oid: oid}
	if len(n.known) < maxNamed {
		n.known[string(name)] = found
	}
	return found
}

func (s *Session) resolvePlainName(name []byte) (engine.OID, bool) {
	if !plainName(name) {
		return engine.InvalidOID, false
	}
	return namespace.SequenceNamed(evaluator{s}, string(name))
}

// sharedNamed is the part of sequenceNamed that uses the cache of all sessions.
func (s *Session) sharedNamed(name []byte) *namedSequence {
	n, shared := &s.fast.named, s.cache.names
	if n.scope == 0 {
		n.scope = shared.number(nameScope{weak.Make(n.catalog), s.database, n.resolution})
	}
	var head, tail []byte // The SQL text around the name in the session's Query messages.
	h := s.fast.byName
	if h != nil {
		head, tail = h.message[queryText:h.nameFrom], h.message[h.nameTo:len(h.message)-1]
	}
	if e := shared.get(n.scope, name); e != nil {
		if n.last = (namedSequence{oid: e.oid}); e.text[:e.from] == string(head) && e.text[e.to:] == string(tail) {
			n.last.text, n.last.entry = e.text, h
		}
		return &n.last
	}
	oid, ok := s.resolvePlainName(name)
	if !ok {
		return nil
	}
	if s.catalog() == n.catalog { // Otherwise the name may have been resolved in a newer catalog.
		shared.add(n.scope, oid, head, name, tail)
	}
	n.last = namedSequence{oid: oid}
	return &n.last
}

// lengthOf returns the total length of the first message in the input, according to its header. It returns 0 if the
// header is incomplete.
func lengthOf(in []byte) int {
	if len(in) < 5 {
		return 0
	}
	return 1 + int(binary.BigEndian.Uint32(in[1:]))
}

// matchNamed reports whether the first message of the input equals h.message in everything but the sequence name.
// It also returns the length of that first message and the sequence name in it.
func (h *fastEntry) matchNamed(in []byte) (n int, name []byte, ok bool) {
	n = lengthOf(in)
	from, tail := h.nameFrom, h.message[h.nameTo:]
	to := n - len(tail)
	if n > len(in) || n > maxFastMessage || to <= from || in[0] != h.message[0] || !bytes.Equal(in[to:n], tail) {
		return 0, nil, false
	}
	head := from
	if h.message[0] == 'B' { // In Bind, the name is preceded by its 4-byte length.
		if head -= 4; int(binary.BigEndian.Uint32(in[head:])) != to-from {
			return 0, nil, false
		}
	}
	return n, in[from:to], bytes.Equal(in[5:head], h.message[5:head])
}

// findName locates the sequence name in h.message, a Query or Bind message, and stores its byte range in h.nameFrom
// and h.nameTo. It does nothing unless the statement returns a single value and the name needs no case folding or
// unquoting.
func (s *Session) findName(h *fastEntry, p *portal) {
	if h.single == 0 || s.cachedSettings().encoding != nil && !charset.IsASCII(h.text) {
		return // Non-ASCII SQL text would need an encoding conversion for each new name.
	}
	from, to := nameInQuery(h.message)
	if h.message[0] == 'B' {
		from, to = nameInBind(h.message)
		if calls := p.stmt.plan.Nextvals(); len(calls) != 1 || calls[0].Param != 0 {
			return
		}
	}
	if from == 0 || !plainName(h.message[from:to]) {
		return
	}
	if found := s.sequenceNamed(h.message[from:to]); found != nil && found.oid == h.single {
		h.nameFrom, h.nameTo = from, to
		if h.message[0] == 'Q' {
			s.fast.byName = h
		}
	}
}

// nameInBind returns the byte range of the parameter in a Bind message. It returns zeros unless there is exactly
// one parameter and it is in text format.
func nameInBind(message []byte) (from, to int) {
	rest := message[5:]
	for range 2 { // Skip the portal name and the statement name.
		_, after, ok := bytes.Cut(rest, []byte{0})
		if !ok {
			return 0, 0
		}
		rest = after
	}
	const (
		noFormats = "\x00\x00\x00\x01"         // No format codes (which means text), and one parameter.
		asText    = "\x00\x01\x00\x00\x00\x01" // One format code (text), and one parameter.
	)
	switch {
	case bytes.HasPrefix(rest, []byte(noFormats)):
		rest = rest[len(noFormats):]
	case bytes.HasPrefix(rest, []byte(asText)):
		rest = rest[len(asText):]
	default:
		return 0, 0
	}
	if len(rest) < 4 {
		return 0, 0
	}
	size := binary.BigEndian.Uint32(rest)
	if rest = rest[4:]; uint64(size) > uint64(len(rest)) { // This also catches the length -1, which means NULL.
		return 0, 0
	}
	from = len(message) - len(rest)
	return from, from + int(size)
}

// nameInQuery returns the byte range of the string literal in a Query that starts with SELECT nextval('…'. It
// returns zeros for any other Query, or if there is more than one string literal.
func nameInQuery(message []byte) (from, to int) {
	const quote = '\''
	from, to = bytes.IndexByte(message, quote)+1, bytes.LastIndexByte(message, quote)
	if from == 0 || to <= from || bytes.IndexByte(message[from:to], quote) >= 0 {
		return 0, 0
	}
	head := bytes.Join(bytes.Fields(message[queryText:from-1]), []byte(" "))
	if !bytes.EqualFold(head, []byte("select nextval(")) && !bytes.EqualFold(head, []byte("select pg_catalog.nextval(")) {
		return 0, 0
	}
	return from, to
}

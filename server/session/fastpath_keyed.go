package session

import (
	"encoding/binary"
	"slices"

	"seqd/engine"
	"seqd/protocol/charset"
	"seqd/server/session/template"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/query"
)

// This file extends the fast path to SELECT nextval(sequence, key) and SELECT nextval(sequence, key, request). These
// messages rarely repeat exactly, so all their parameters or literals are holes in the template.
//
// Invariant: a value is allocated only for a statement that will be answered. The consecutive keyed statements of a
// pipeline share one command, which stops at the first call that fails. The messages after that statement stay in the
// input, where the protocol's usual rules decide whether they run.

// keyedPath holds a session's fast-path state for keyed calls.
type keyedPath struct {
	calls []engine.KeyCall // One call for each statement of the current batch.
	keys  []string         // The memory for the Keys of these calls.
}

// keyedTemplate returns the template of the message that ran a statement, and the call that the holes belong to. The
// call is nil if the statement is not eligible.
func keyedTemplate(p *prepared, message []byte) (t template.Template, _ *query.KeyedCall) {
	if p.plan == nil {
		return t, nil
	}

	call, ok := p.plan.KeyedCall()
	if !ok || slices.ContainsFunc(p.declared, pgtypes.IsDomain) {
		return t, nil
	}

	t = template.Exact(message)
	t, ok = t.WithHoles()
	if !ok || (t.IsQuery() && t.Holes() != call.Arity) {
		return t, nil
	}

	if t.IsQuery() {
		for i := range call.Args {
			call.Args[i] = query.KeyedArg{Param: i}
		}
	}

	// The slow path validates every parameter, so each must be an argument whose type keyedCall can validate.
	for i, typ := range p.params {
		position := slices.IndexFunc(call.Args[:call.Arity], func(a query.KeyedArg) bool { return a.Param == i })
		isSequence := position == 0 && typ == pgtypes.Regclass
		isText := position > 0 && (typ == pgtypes.Text || typ == pgtypes.Varchar)
		if !isSequence && !isText {
			return t, nil
		}
	}

	return t, new(call)
}

// scanKeyed is the part of scanFast for a batch that starts with the keyed statement m. It stores the calls in
// s.fast.keyed.
func (s *Session) scanKeyed(in []byte, m *fastMatch, units *fastUnits) []fastUnit {
	batch := &s.fast.keyed
	batch.calls = batch.calls[:0]
	batch.keys = batch.keys[:0]

	catalog := s.catalog()
	resolution := s.cachedSettings().resolution
	awaitsSync := s.tx.state == txStarted // An implicit transaction is open.
	firstIsQuery := m.Query

	var n, offset int
	lastIsFinal := true
	for {
		if m.Entry.keyed == nil || !m.Entry.plannedWith(catalog, resolution) {
			break
		}
		if m.Query && awaitsSync {
			break // The Query would have to commit the implicit transaction, which only the slow path can do.
		}
		if m.Query != firstIsQuery {
			break // A batch does not mix the simple and the extended query protocol.
		}

		call, ok := s.keyedCall(m)
		if !ok {
			break
		}

		u := &units[n]
		u.set(m, offset)
		if m.Query {
			u.text = string(m.Message.SQL())
		}

		batch.calls = append(batch.calls, call)
		n++
		offset = u.end
		lastIsFinal = m.Final

		if awaitsSync && m.Synced {
			break // The Sync commits earlier statements. The commit can fail, and it undoes SET LOCAL.
		}
		if n == len(units) || !s.fast.matcher.Match(in[offset:], fastStatements{s}, m) {
			break
		}
	}

	if !lastIsFinal { // The next message could refer to the unnamed portal of the last statement.
		n--
		units[n] = fastUnit{}
		batch.calls = batch.calls[:n]
	}

	return units[:n]
}

// keyedCall builds a call from the values of a message. It fails if a value needs the slow path, for example because
// it is invalid or must be converted from the client encoding.
func (s *Session) keyedCall(m *fastMatch) (call engine.KeyCall, ok bool) {
	k := m.Entry.keyed
	call.ID.Database = s.database
	call.ID.Sequence, ok = s.keyedSequence(m)
	if !ok {
		return call, false
	}

	var text [2]string // The key and the request ID.
	for i, arg := range k.Args[1:k.Arity] {
		if arg.Param < 0 {
			text[i] = arg.Value.Text()
			continue
		}

		raw := m.Value(arg.Param)
		if len(raw) > maxFastMessage || charset.InvalidUTF8(raw) != nil {
			return call, false
		}
		if s.cachedSettings().encoding != nil && !charset.IsASCII(raw) {
			return call, false
		}

		text[i] = string(raw)
	}

	batch := &s.fast.keyed
	batch.keys = append(batch.keys, text[0])
	call.Keys = batch.keys[len(batch.keys)-1:]
	call.Request = text[1]
	call.Idempotent = k.Arity == 3

	return call, true
}

// keyedSequence returns the first argument of a keyed call, which is a constant, an OID in binary format or a name. It
// fails if the argument needs the slow path.
func (s *Session) keyedSequence(m *fastMatch) (engine.OID, bool) {
	arg := &m.Entry.keyed.Args[0]
	if arg.Param < 0 {
		return engine.OID(arg.Value.OID()), true
	}

	raw := m.Value(arg.Param)
	if m.Entry.template.Binary(arg.Param) {
		if len(raw) != 4 {
			return engine.InvalidOID, false
		}
		return engine.OID(binary.BigEndian.Uint32(raw)), true
	}

	found := s.sequenceNamed(raw)
	if found == nil {
		return engine.InvalidOID, false
	}

	return found.oid, true
}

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
		switch at := slices.IndexFunc(call.Args[:call.Arity], func(a query.KeyedArg) bool { return a.Param == i }); {
		case at == 0 && typ == pgtypes.Regclass:
		case at > 0 && (typ == pgtypes.Text || typ == pgtypes.Varchar):
		default:
			return t, nil
		}
	}

	return t, new(call)
}

// scanKeyed is the part of scanFast for a batch that starts with the keyed statement m. It stores the calls in
// s.fast.keyed.
func (s *Session) scanKeyed(in []byte, m *fastMatch, units *fastUnits) []fastUnit {
	k := &s.fast.keyed
	k.calls, k.keys = k.calls[:0], k.keys[:0]
	catalog, resolution := s.catalog(), s.cachedSettings().resolution

	open, queries := s.tx.state == txStarted, m.Query
	n, done, final := 0, 0, true
	for {
		h := m.Entry
		if h.keyed == nil || h.catalog != catalog || h.resolution != resolution || (m.Query && open) || m.Query != queries {
			break
		}

		call, ok := s.keyedCall(m)
		if !ok {
			break
		}

		u := &units[n]
		u.set(m, done)
		if m.Query {
			u.text = string(m.Message.SQL())
		}

		n, done, final, k.calls = n+1, u.end, m.Final, append(k.calls, call)
		// Stop at a Sync that commits earlier statements. The commit can fail, and it undoes SET LOCAL.
		if (open && m.Synced) || n == len(units) || !s.fast.matcher.Match(in[done:], fastStatements{s}, m) {
			break
		}
	}

	if !final { // The next message could refer to the unnamed portal of the last statement.
		n--
		units[n], k.calls = fastUnit{}, k.calls[:n]
	}

	return units[:n]
}

// keyedCall builds a call from the values of a message. It fails if a value needs the slow path, for example because
// it is invalid or must be converted from the client encoding.
func (s *Session) keyedCall(m *fastMatch) (call engine.KeyCall, ok bool) {
	k := m.Entry.keyed
	call.ID.Database = s.database

	switch at := k.Args[0].Param; {
	case at < 0:
		call.ID.Sequence = engine.OID(k.Args[0].Value.OID())
	case m.Entry.template.Binary(at):
		if len(m.Value(at)) != 4 {
			return call, false
		}
		call.ID.Sequence = engine.OID(binary.BigEndian.Uint32(m.Value(at)))
	default:
		found := s.sequenceNamed(m.Value(at))
		if found == nil {
			return call, false
		}
		call.ID.Sequence = found.oid
	}

	var text [2]string
	for i, arg := range k.Args[1:k.Arity] {
		if arg.Param < 0 {
			text[i] = arg.Value.Text()
			continue
		}

		raw := m.Value(arg.Param)
		if len(raw) > maxFastMessage || charset.InvalidUTF8(raw) != nil || (s.cachedSettings().encoding != nil && !charset.IsASCII(raw)) {
			return call, false
		}

		text[i] = string(raw)
	}

	batch := &s.fast.keyed
	batch.keys = append(batch.keys, text[0])
	call.Keys = batch.keys[len(batch.keys)-1:]
	call.Request, call.Idempotent = text[1], k.Arity == 3

	return call, true
}

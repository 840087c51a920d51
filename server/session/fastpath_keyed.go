package session

import (
	"bytes"
	"encoding/binary"
	"slices"

	"seqd/engine"
	"seqd/engine/sql/pgtypes"
	"seqd/engine/sql/query"
	"seqd/protocol/charset"
	"seqd/server/session/template"
)

// This file extends the fast path to SELECT nextval(sequence, key) and SELECT nextval(sequence, key, request). These
// messages never repeat exactly, so they have a scanner of their own, which runs only if scanFast found nothing.
//
// Invariant: a value is allocated only for a statement that will be answered. The consecutive keyed statements of a
// pipeline share one command, which stops at the first call that fails. The messages after that statement stay in the
// input, where the protocol's usual rules decide whether they run.

// keyedEntry is the part of a fastEntry that describes a keyed call. The Param of each argument is an index into the
// values of the template.
type keyedEntry struct {
	*template.Template
	query.KeyedCall
}

// keyedPath holds a session's fast-path state for keyed calls.
type keyedPath struct {
	queries [2]*fastEntry      // The entries for Query messages without and with a request ID.
	calls   []engine.KeyCall   // One call for each statement of the current batch.
	results []engine.KeyResult // The results that have not been sent yet.
}

// keyedEntryOf returns the keyedEntry for the message that ran a statement, or nil if the statement is not eligible.
func keyedEntryOf(p *prepared, message []byte) *keyedEntry {
	if p.plan == nil {
		return nil
	}
	call, ok := p.plan.KeyedCall()
	if !ok || slices.ContainsFunc(p.declared, pgtypes.IsDomain) {
		return nil
	}
	k := &keyedEntry{template.Of(bytes.Clone(message)), call}
	if k.Template == nil {
		return nil
	}
	if message[0] == 'Q' {
		for i := range k.Args {
			k.Args[i] = query.KeyedArg{Param: i}
		}
		return k
	}
	// The slow path validates every parameter, so each must be an argument whose type the scanner can validate.
	for i, typ := range p.params {
		switch at := slices.IndexFunc(k.Args[:call.Arity], func(a query.KeyedArg) bool { return a.Param == i }); {
		case at == 0 && typ == pgtypes.Regclass:
		case at > 0 && (typ == pgtypes.Text || typ == pgtypes.Varchar):
		default:
			return nil
		}
	}
	return k
}

// learnKeyed makes the scanner use the entry h.
func (s *Session) learnKeyed(h *fastEntry) {
	if s.fast.keyed == nil {
		s.fast.keyed = new(keyedPath)
	}
	if h.message[0] == 'Q' {
		s.fast.keyed.queries[h.keyed.Arity-2] = h
	}
}

// scanKeyed is like scanFast for keyed statements. It also stores their calls in s.fast.keyed.
func (s *Session) scanKeyed(in []byte, units *fastUnits) []fastUnit {
	k := s.fast.keyed
	k.calls, k.results = k.calls[:0], nil
	catalog, resolution := s.catalog(), s.cachedSettings().resolution
	open := s.tx.state == txStarted
	n, done := 0, 0
	for n < len(units) {
		u, call, ok := s.scanKeyedUnit(in[done:])
		if !ok || u.catalog != catalog || u.resolution != resolution || u.query && open || n > 0 && u.query != units[0].query {
			break
		}
		done += u.end
		u.end = done
		units[n], k.calls = u, append(k.calls, call)
		n++
		if open && u.synced {
			break // The commit of the earlier statements can fail, and it undoes SET LOCAL.
		}
	}
	// As in scanBind, the next message must not be able to refer to the unnamed portal.
	if n > 0 && !units[n-1].synced && (done == len(in) || in[done] != 'B') {
		n--
		units[n], k.calls = fastUnit{}, k.calls[:n]
	}
	return units[:n]
}

// scanKeyedUnit returns the statement at the start of the input, and its call.
func (s *Session) scanKeyedUnit(in []byte) (u fastUnit, call engine.KeyCall, ok bool) {
	var values template.Values
	if len(in) > 0 && in[0] == 'Q' {
		for _, h := range s.fast.keyed.queries {
			if h == nil {
				continue
			}
			if n, ok := h.keyed.Match(in, &values); ok {
				call, ok = s.keyedCall(h.keyed, &values)
				return fastUnit{fastEntry: h, text: string(in[queryText : n-1]), end: n, query: true, described: true, synced: true}, call, ok
			}
		}
		return u, call, false
	}
	rest := in
	if p := s.prepared[""]; p != nil && len(p.message) > 0 {
		rest, u.parsed = bytes.CutPrefix(rest, p.message)
	}
	if len(rest) <= bindNames+1 || rest[0] != 'B' {
		return u, call, false
	}
	name, _, _ := bytes.Cut(rest[bindNames+1:], []byte{0})
	p := s.prepared[string(name)]
	if p == nil || p.fast == nil || p.fast.keyed == nil {
		return u, call, false
	}
	n, ok := p.fast.keyed.Match(rest, &values)
	if !ok {
		return u, call, false
	}
	rest, u.described = bytes.CutPrefix(rest[n:], []byte(describeUnnamed))
	if rest, ok = bytes.CutPrefix(rest, []byte(executeUnnamed)); !ok {
		return u, call, false
	}
	rest, u.synced = bytes.CutPrefix(rest, []byte(syncMessage))
	u.fastEntry, u.text, u.end = p.fast, p.fast.text, len(in)-len(rest)
	call, ok = s.keyedCall(p.fast.keyed, &values)
	return u, call, ok
}

// keyedCall builds a call from the values of a message. It fails if a value needs the slow path, for example because
// it is invalid or must be converted from the client encoding.
func (s *Session) keyedCall(k *keyedEntry, values *template.Values) (call engine.KeyCall, ok bool) {
	call.ID.Database = s.database
	switch at := k.Args[0].Param; {
	case at < 0:
		call.ID.Sequence = engine.OID(k.Args[0].Value.OID())
	case k.Binary(at):
		if len(values[at]) != 4 {
			return call, false
		}
		call.ID.Sequence = engine.OID(binary.BigEndian.Uint32(values[at]))
	default:
		found := s.sequenceNamed(values[at])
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
		raw := values[arg.Param]
		if len(raw) > maxFastMessage || charset.InvalidUTF8(raw) != nil || s.cachedSettings().encoding != nil && !charset.IsASCII(raw) {
			return call, false
		}
		text[i] = string(raw)
	}
	call.Keys, call.Request, call.Idempotent = []string{text[0]}, text[1], k.Arity == 3
	return call, true
}

// allocateKeyedUnit stores the value of the first statement in s.fast.values. The argument is the number of statements
// in the batch that have not been answered. The first call allocates the values of all of them.
func (s *Session) allocateKeyedUnit(remaining int) (err error) {
	k := s.fast.keyed
	calls := k.calls[len(k.calls)-remaining:]
	if len(k.results) == 0 {
		if k.results, err = s.allocateKeys(calls, s.fast.parkingIfAllowed()); err != nil {
			return err
		}
	}
	result := k.results[0]
	if k.results = k.results[1:]; result.Err != nil || len(k.results) == 0 {
		k.results = nil
	}
	values, err := s.takeKeyed(&calls[0], result)
	s.fast.values = append(s.fast.values[:0], values...)
	return err
}

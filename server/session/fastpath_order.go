package session

// fastOrder predicts which statement a client will send next. Clients send the same pipeline repeatedly, so the
// next statement is usually the one that followed last time, or else the first one of the pipeline. Trying these
// two candidates is faster than looking up the statement by name.
//
// The recorded order is cleared whenever a message takes the slow path, because that message might drop a prepared
// statement.
type fastOrder struct {
	list []*fastEntry
	at   int // Index of the entry that is expected next.
}

// expected returns the cached response for the first message of the input, or nil. It tries two candidates: the
// response that came next last time, and the first one of the pipeline. Like fastEntry.match, it also returns the
// message's length and any differing sequence name.
func (o *fastOrder) expected(in []byte) (h *fastEntry, n int, name []byte) {
	for _, at := range [...]int{o.at, 0} {
		if at >= len(o.list) {
			continue
		}
		if n, name, ok := o.list[at].match(in); ok {
			o.at = at + 1
			return o.list[at], n, name
		}
	}
	return nil, 0, nil
}

// learn records an entry at the current position, and discards the recorded entries after it.
func (o *fastOrder) learn(h *fastEntry) {
	if o.at >= maxFastUnits {
		o.at = 0
	}
	o.list = append(o.list[:o.at], h)
	o.at++
}

// resetFastPath clears the replay fast path's responses and the recorded order of the client's statements (see
// fastOrder). It is called before every slow-path message. Such a message can invalidate both, for example by
// dropping a prepared statement.
func (s *Session) resetFastPath() {
	w := s.fast
	if w == nil {
		return
	}
	w.order.forget()
	for _, q := range [...]*replayEntry{w.outside.values, w.outside.control, w.inside.values, w.inside.control} {
		if q != nil {
			q.catalog, q.request = nil, q.request[:0]
		}
	}
	s.tx.bare = false
	if w.portal != nil {
		s.keepPortal(w.portal)
		w.portal = nil
	}
}

func (o *fastOrder) forget() {
	clear(o.list)
	o.list, o.at = o.list[:0], 0
}

package session

// fastOrder predicts which statement a client will send next. Clients send the same pipeline repeatedly, so the
// next statement is usually the one that followed last time, or else the first one of the pipeline. Trying these
// two candidates is faster than looking up the statement by name.
//
// The recorded order is cleared whenever a message takes the slow path, because that message might drop a prepared
// statement.
type fastOrder struct {
	list []*fastEntry
	at   int // Index in the list of the cached response that the client is expected to need next.
}

// expected returns the cached response that answers the first message of the input, or nil. It tries only two
// candidates from the client's previous pipeline: the next response in order, and the first one. The results n and
// "name" are those of fastEntry.match.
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

// learn records that the client's pipeline used the cached response h at the current position. It forgets the order
// that was recorded for later positions.
func (o *fastOrder) learn(h *fastEntry) {
	if o.at >= maxFastUnits {
		o.at = 0
	}
	o.list = append(o.list[:o.at], h)
	o.at++
}

// resetFastPath forgets what the session has learned about the client's repeated requests: the cached responses to
// whole requests (replayEntry) and the usual order of statements (fastOrder). It is called before any message is
// handled on the slow path, because such a message can invalidate both, for example by dropping a prepared
// statement.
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

package session

// fastOrder records the order in which statements arrived on the fast path. Clients send the same pipeline
// repeatedly, so the next message is usually either the one that came at this position last time, or the first of
// the pipeline. Trying these two is faster than looking up the statement by name.
//
// Every message that takes the slow path clears the order, because it might drop a statement.
type fastOrder struct {
	list []*fastEntry
	at   int // Index of the entry that is expected next.
}

// expected tries the next and the first recorded entries, and returns the one that matches the start of in, or nil.
// See fastEntry.match for n and name.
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

// resetFastPath clears the recorded statement order and the replay entries. It is called before every slow-path
// message, because such a message can drop a statement or change any other state that the fast paths depend on.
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

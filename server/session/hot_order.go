package session

// hotOrder remembers the order in which statements went the short way. Clients send the same
// pipeline again and again, so the next message mostly is the one that came at this place before,
// or the first of the pipeline. To try these two is quicker than to look the statement up by its
// name.
//
// Every message that goes the general way forgets the order, since it may drop a statement.
type hotOrder struct {
	list []*hot
	at   int // index of the one that is expected next
}

// expected returns the remembered statement whose message in starts with, or nil. See match for n
// and name.
func (o *hotOrder) expected(in []byte) (h *hot, n int, name []byte) {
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

// learn remembers that h came at this place.
func (o *hotOrder) learn(h *hot) {
	if o.at >= hotUnitsMax {
		o.at = 0
	}
	o.list = append(o.list[:o.at], h)
	o.at++
}

// forgetHot is called for every message that goes the general way. It may drop a statement, or
// change anything else that the short way relies on.
func (s *Session) forgetHot() {
	w := s.short
	if w == nil {
		return
	}
	w.order.forget()
	for _, q := range [...]*quick{w.outside.values, w.outside.control, w.inside.values, w.inside.control} {
		if q != nil {
			q.catalog, q.request = nil, q.request[:0]
		}
	}
	if s.tx.bare = false; w.portal != nil {
		s.keepPortal(w.portal)
		w.portal = nil
	}
}

func (o *hotOrder) forget() {
	clear(o.list)
	o.list, o.at = o.list[:0], 0
}

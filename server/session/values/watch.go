package values

import "seqd/engine"

// watch holds what the running statement of the client has seen. That includes its functions and triggers.
type watch struct {
	first     reading // Most statements use only one sequence.
	more      map[engine.OID]*reading
	arguments []*Argument // The calls of setval whose arguments are being evaluated, outermost first.
	turns     []*reading  // The readings that have a turn, oldest first.
	scan      scan        // See scan.go.
}

// find returns the reading of a sequence, or nil. w may be nil.
func (w *watch) find(oid engine.OID) *reading {
	switch {
	case w == nil || w.first.entry == nil:
		return nil
	case w.first.entry.oid == oid:
		return &w.first
	}

	return w.more[oid]
}

// watching returns the statement's watch, which it creates on first use.
func (t *State) watching() *watch {
	if t.watch == nil {
		t.watch = new(watch)
	}
	return t.watch
}

// readingOf returns the reading of a sequence, which it creates on first use.
func (t *State) readingOf(e *entry) *reading {
	w := t.watching()
	r := w.find(e.oid)
	switch {
	case r != nil:
	case w.first.entry == nil:
		r = &w.first
	default:
		if w.more == nil {
			w.more = map[engine.OID]*reading{}
		}
		r = new(reading)
		w.more[e.oid] = r
	}

	r.entry = e
	return r
}

// EndStatement must be called when a statement of the client has ended, or is suspended. It ends the statement's turns
// and its scan. A setval in a later statement compares nothing.
func (t *State) EndStatement(pid uint32) {
	w := t.watch
	if w == nil {
		return
	}

	w.scan = scan{}
	if w.first.entry != nil {
		t.EndTurns(pid)
		w.first = reading{}
		w.more = nil
	}
}

// forget discards the reading and the turn of a sequence, which the session is about to move regardless of them.
func (t *State) forget(pid uint32, oid engine.OID) {
	if r := t.watch.find(oid); r != nil {
		t.endTurn(pid, r)
		*r = reading{entry: r.entry}
	}
}

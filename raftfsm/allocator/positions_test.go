package allocator

import (
	"errors"
	"testing"

	"seqd/engine"
)

func TestPositions(t *testing.T) {
	l := newFakeLog(t, DefaultPrelogMax, nil)
	used := l.create("used", nil)
	id := l.create("idle", nil).ID()
	value(t, l.a.Sequence(id), 1)

	l.crash()
	l.lead(DefaultPrelogMax) // The new allocator has no handles.
	used = l.a.Sequence(used.ID())
	value(t, used, 1)

	const missing = 1
	oids := []engine.OID{id.Sequence, used.ID().Sequence, missing, id.Sequence}
	got, err := l.a.Positions(bounded(t), id.Database, oids)
	if l.a.handle(id) != nil {
		t.Error("the read has created a handle")
	}
	if err != nil || len(got) != 2 || got[0].State != exact(t, l.a.Sequence(id)) || got[1].State != exact(t, used) {
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestPositionsNeedLeadership(t *testing.T) {
	l, s := newLeased(t)
	read := func() error {
		_, err := l.a.Positions(bounded(t), s.ID().Database, []engine.OID{s.ID().Sequence, s.ID().Sequence})
		return err
	}

	l.holds.Store(false)
	before := l.entries.Load()
	if err := read(); err != nil || l.entries.Load() != before+1 {
		t.Errorf("without the lease: %v after %d log entries, want one", err, l.entries.Load()-before)
	}

	l.a.lease = func() bool {
		l.a.term.Add(1) // The node is deposed and elected again.
		return true
	}
	if err := read(); !errors.Is(err, ErrNotServing) {
		t.Errorf("in another term: %v", err)
	}
}

// pausingSource calls a function before each read.
type pausingSource struct {
	Source
	pause func()
}

func (p pausingSource) Sequence(id engine.SequenceID) (*engine.Sequence, engine.Position, bool) {
	p.pause()
	return p.Source.Sequence(id)
}

// TestPositionsProveLeadershipAfterReading loses the lease just before it reads a replicated position, which another
// leader could then have changed.
func TestPositionsProveLeadershipAfterReading(t *testing.T) {
	l, _ := newLeased(t)
	unused := l.create("unused", nil).ID()
	delete(l.a.sequences, unused)
	l.a.source = pausingSource{l.a.source, func() {
		l.holds.Store(false)
		l.fail.Store(ErrNotServing)
	}}

	_, err := l.a.Positions(bounded(t), unused.Database, []engine.OID{unused.Sequence})
	if !errors.Is(err, ErrNotServing) {
		t.Errorf("got the error %v", err)
	}
}

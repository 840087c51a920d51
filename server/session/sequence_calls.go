package session

import (
	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/server/session/setguard"
	"seqd/server/session/values"
)

// sequenceCalls makes the sequence calls of one statement. It implements query.Sequences; see that interface for the
// documentation of the methods.
//
// Invariant: every function that sets a position goes through the method set.
type sequenceCalls struct {
	s      *Session
	scope  *statementScope // Nil if the statement has none. The other fields are then unused.
	guard  setguard.Guard
	series *seriesBlock // Nil unless the statement is an executedSeries.
}

func (c *sequenceCalls) NextVal(oid engine.OID) (int64, error) {
	if c.series != nil {
		return c.series.next(c.s, oid)
	}
	return c.next(values.Plain, oid)
}

func (c *sequenceCalls) IdentityValue(oid engine.OID) (int64, error) {
	return c.next(values.Identity, oid)
}

// next allocates one value.
func (c *sequenceCalls) next(kind values.Kind, oid engine.OID) (int64, error) {
	block, err := c.s.nextvals(kind, oid, 1)
	if err == nil {
		c.guard.Allocated(guardSession{c.s}, oid, block.First)
	}
	return block.First, err
}

func (c *sequenceCalls) NextValRange(oid engine.OID, n int64) (first, last int64, err error) {
	block, err := c.s.caller().NextRange(oid, n)
	return block.First, block.Last, err
}

func (c *sequenceCalls) CurrVal(oid engine.OID) (int64, error) {
	c.s.sequenceReads++
	value, err := c.s.caller().Currval(oid)
	if err == nil {
		c.s.excuseStaleness(oid)
	}
	return value, err
}

func (c *sequenceCalls) LastVal() (int64, error) {
	c.s.sequenceReads++
	value, oid, err := c.s.caller().Lastval()
	c.s.excuseStaleness(oid)
	return value, err
}

func (c *sequenceCalls) State(oid engine.OID) (sequence.State, error) { return c.s.sequenceState(oid) }

// sequenceState returns the position of a sequence. The statement's output then waits until that is archived.
func (s *Session) sequenceState(oid engine.OID) (sequence.State, error) {
	s.sequenceReads++
	at, err := s.caller().Position(oid)
	s.noteRead(s.positionIndex(oid, at.Epoch))
	return at.State, err
}

func (c *sequenceCalls) Reads() uint32 { return c.s.sequenceReads }

func (c *sequenceCalls) SetVal(oid engine.OID, value int64, isCalled bool) (int64, error) {
	s := c.s
	to := sequence.State{LastValue: value, IsCalled: isCalled}
	return value, c.set(oid, setguard.Change{Operation: "setval", To: to}, func() error {
		if err := s.caller().Setval(valuesHost{&s.state}, oid, to); err != nil {
			return err
		}
		if err := s.finishSet(oid); err != nil || !s.loadsPosition() {
			return err
		}
		return s.loadState().keys.PositionLoaded(s.loader(), oid)
	})
}

func (c *sequenceCalls) SetValAsRange(
	oid engine.OID, value engine.SetvalArgument, isCalled bool,
) (result int64, ok bool, err error) {
	if _, err := c.check(oid, setguard.Change{Operation: "setval", Forward: true}); err != nil {
		return 0, false, nil // SetVal reports the error.
	}

	result, ok, err = c.s.caller().SetvalAsRange(oid, value, isCalled)
	if ok && c.scope != nil {
		c.scope.forgetRecentReads()
	}
	return result, ok, err
}

func (c *sequenceCalls) Advance(oid engine.OID, value int64) (last int64, err error) {
	s := c.s
	err = c.set(oid, setguard.Change{Operation: "seqd.advance", Forward: true}, func() error {
		last, err = s.caller().Advance(valuesHost{&s.state}, oid, value)
		if err != nil {
			return err
		}
		return s.finishSet(oid)
	})

	return last, err
}

// finishSet is called after setval or seqd.advance has moved a sequence.
func (s *Session) finishSet(oid engine.OID) error {
	if err := s.tx.overlay.NoteAdvance(oid); err != nil {
		return err
	}
	return s.awaitOffline() // An offline lease expires only once, so later calls in the statement do not wait again.
}

func (c *sequenceCalls) Skip(
	function string, oid engine.OID, count engine.SkipCount, atCommit bool,
) (last int64, err error) {
	err = c.set(oid, setguard.Change{Operation: function, Forward: true}, func() error {
		tx, err := c.s.evaluator().CatalogChanges(function)
		if err != nil {
			return err
		}
		if err := tx.NoteAdvance(oid); err != nil {
			return err
		}

		last, err = c.s.caller().Skip(oid, count, atCommit)
		return err
	})

	return last, err
}

// set calls run, which changes the position of a sequence, unless the setval guard rejects that change.
func (c *sequenceCalls) set(oid engine.OID, change setguard.Change, run func() error) error {
	done, err := c.check(oid, change)
	if err != nil {
		return err
	}
	if err := run(); err != nil {
		return err
	}

	done()
	return nil
}

// check is the part of set before the change. The caller calls done once it has made the change.
func (c *sequenceCalls) check(oid engine.OID, change setguard.Change) (done func(), err error) {
	var g *setguard.Guard
	if c.scope != nil {
		g = c.scope.guardFor(oid)
	}
	if g == nil {
		return func() {}, nil
	}

	record, err := g.Check(guardSession{c.s}, oid, change)
	return func() {
		record()
		c.scope.forgetRecentReads()
	}, err
}

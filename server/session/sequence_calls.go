package session

import (
	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
	"seqd/server/session/setguard"
	"seqd/server/session/values"
	"seqd/server/sql/function"
)

// sequenceCalls makes the sequence calls of one statement. It implements query.Sequences; see that interface for the
// documentation of the methods.
//
// Invariant: every function that sets a position goes through the method set.
type sequenceCalls struct {
	s      *Session
	scope  *statementScope // Nil if the statement has none. The next two fields are then unused.
	guard  setguard.Guard
	series *seriesBlock // Nil unless the statement is an executedSeries.

	unwatched bool // No setval can follow, so reads need not be noted.
}

func (c *sequenceCalls) NextVal(oid engine.OID) (int64, error) {
	switch {
	case c.series != nil:
		return c.series.next(c.s, oid)
	case c.unwatched: // The statement changes no rows either, so the guard has nothing to record.
		block, err := c.s.nextvals(oid, 1)
		return block.First, err
	}

	return c.next(values.Plain, oid)
}

func (c *sequenceCalls) IdentityValue(oid engine.OID) (int64, error) {
	return c.next(values.Identity, oid)
}

// next allocates one value.
func (c *sequenceCalls) next(kind values.Kind, oid engine.OID) (int64, error) {
	block, err := c.allocate(kind, oid, 1)
	if err == nil {
		c.guard.Allocated(guardSession{c.s}, oid, block.First)
	}
	return block.First, err
}

// allocate allocates between 1 and n values, and notes them for a later setval of the statement.
func (c *sequenceCalls) allocate(kind values.Kind, oid engine.OID, n uint64) (sequence.Block, error) {
	call := values.Call{Kind: kind, Sequence: oid, Count: n}
	err := c.reader(new(values.Caller), oid).RunWatched(&call)
	return call.Block, err
}

// nextvalsOfQuery allocates between 1 and n values for a query that bypasses the executor. No setval can follow, unless
// the query is part of a function.
func (s *Session) nextvalsOfQuery(oid engine.OID, n uint64) (sequence.Block, error) {
	if s.tx.frame != nil {
		return s.account().calls.allocate(values.Plain, oid, n)
	}
	return s.nextvals(oid, n)
}

func (c *sequenceCalls) NextValRange(oid engine.OID, n int64) (first, last int64, err error) {
	block, err := c.s.caller().NextRange(oid, n)
	return block.First, block.Last, err
}

func (c *sequenceCalls) CurrVal(oid engine.OID) (int64, error) {
	value, err := c.s.caller().Currval(oid)
	if err == nil {
		c.s.excuseStaleness(oid)
	}
	return value, err
}

func (c *sequenceCalls) LastVal() (int64, error) {
	value, oid, err := c.s.caller().Lastval()
	c.s.excuseStaleness(oid)
	return value, err
}

func (c *sequenceCalls) State(oid engine.OID) (sequence.State, error) {
	if c.unwatched {
		return c.s.sequenceState(oid)
	}

	at, err := c.reader(new(values.Caller), oid).Read(oid)
	return c.s.reveal(oid, at), err
}

func (c *sequenceCalls) ScanState(oid engine.OID) (sequence.State, error) {
	if c.unwatched {
		at, err := c.s.caller().ScanPosition(oid)
		return c.s.reveal(oid, at), err
	}

	at, err := c.reader(new(values.Caller), oid).ScanRead(oid)
	return c.s.reveal(oid, at), err
}

func (c *sequenceCalls) Saw(oid engine.OID, at sequence.State) {
	c.reader(new(values.Caller), oid).Saw(oid, at)
}

// reader initializes a Caller for a read of a sequence. The argument lets it stay on the stack.
func (c *sequenceCalls) reader(caller *values.Caller, oid engine.OID) *values.Caller {
	caller.Outlook = c.outlook(oid)
	return c.s.initCaller(caller)
}

// sequenceState returns the position of a sequence, and does not note it for a setval.
func (s *Session) sequenceState(oid engine.OID) (sequence.State, error) {
	at, err := s.caller().Position(oid)
	return s.reveal(oid, at), err
}

// reveal returns a position that the statement has read. Its output then waits until that position is archived.
func (s *Session) reveal(oid engine.OID, at engine.Position) sequence.State {
	s.noteRead(s.positionIndex(oid, at.Epoch))
	return at.State
}

func (c *sequenceCalls) BeginSetval(call function.Setval) {
	c.s.sequences.BeginSetval(
		&values.Argument{Sequence: call.Sequence, Repeatable: call.Repeatable, Constant: call.Constant})
}

func (c *sequenceCalls) EndSetval() { c.s.sequences.EndSetval() }

func (c *sequenceCalls) SetVal(oid engine.OID, value int64, isCalled bool) (int64, error) {
	s := c.s
	to := sequence.State{LastValue: value, IsCalled: isCalled}
	return value, c.set(oid, setguard.Change{Operation: "setval", To: to}, func() error {
		if err := s.caller().Setval(c.setter(), oid, to); err != nil {
			return err
		}
		if err := s.finishSet(oid); err != nil || !s.loadsPosition() {
			return err
		}

		s.partialTables().Positioned(oid)
		return s.loadState().keys.PositionLoaded(s.loader(), oid)
	})
}

func (c *sequenceCalls) Advance(oid engine.OID, value int64) (last int64, err error) {
	s := c.s
	err = c.set(oid, setguard.Change{Operation: "seqd.advance", Forward: true}, func() error {
		last, err = c.reader(new(values.Caller), oid).Advance(c.setter(), oid, value)
		if err != nil {
			return err
		}
		return s.finishSet(oid)
	})

	return last, err
}

// setter implements values.Setter.
type setter struct {
	valuesHost
	c *sequenceCalls
}

func (c *sequenceCalls) setter() setter { return setter{valuesHost{&c.s.state}, c} }

func (x setter) HasReadTables() bool { return x.c.scope != nil && x.c.scope.hasReadTables() }

func (x setter) Reveal(oid engine.OID, epoch uint64) {
	x.c.s.reveal(oid, engine.Position{Epoch: epoch})
}

func (x setter) Warn(n *sqlstate.Error) { x.c.s.notice(n) }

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
	c.s.sequences.DiscardPositions()

	var g *setguard.Guard
	if c.scope != nil {
		g = c.scope.guardFor(oid)
	}
	if g == nil {
		return run()
	}

	record, err := g.Check(guardSession{c.s}, oid, change)
	if err != nil {
		return err
	}
	if err := run(); err != nil {
		return err
	}

	record()
	c.scope.forgetRecentReads()
	return nil
}

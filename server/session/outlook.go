package session

import (
	"seqd/engine"
	"seqd/server/session/values"
	"seqd/server/sql/query"
	"seqd/server/sql/setvals"
)

// outlook returns whether a setval may follow a read of a sequence. The innermost function that may call one decides,
// or else the client's statement.
func (c *sequenceCalls) outlook(oid engine.OID) values.Outlook {
	s := c.s
	var plan *query.Plan
	if c.scope != nil {
		plan = c.scope.plan
	}

	frame := s.tx.frame
	if frame == nil && !mayCallSetval(plan) {
		return values.Outlook{}
	}

	// A turn needs the leader, and the setval may never come.
	seq, err := s.sequenceByOID(oid)
	if err != nil || s.inOutage() {
		return values.Outlook{}
	}

	for {
		effect := s.effectOfPlan(plan, seq)
		scope := uint64(1)
		if frame != nil {
			effect = max(effect, setvals.EffectOn(seq, s.setvalsOf(frame)))
			scope += frame.number
		}

		if effect != setvals.None {
			return values.Outlook{Scope: scope, Computed: effect == setvals.Computed}
		}
		if frame == nil {
			return values.Outlook{}
		}

		plan, frame = frame.caller.plan, frame.outer
	}
}

// mayCallSetval reports whether a plan, which may be nil, calls setval or runs user-defined code.
func mayCallSetval(plan *query.Plan) bool {
	if plan == nil {
		return false
	}

	calls, functions := plan.Setvals()
	return len(calls) > 0 || len(functions) > 0
}

// effectOfPlan returns what a plan, which may be nil, and its functions can do to a sequence.
func (s *Session) effectOfPlan(plan *query.Plan, seq *engine.Sequence) setvals.Effect {
	if plan == nil {
		return setvals.None
	}

	calls, functions := plan.Setvals()
	effect := setvals.EffectOn(seq, calls)
	for _, oid := range functions {
		effect = max(effect, setvals.EffectOn(seq, s.setvalFinder().InFunction(s.Meter(), oid)))
	}

	return effect
}

// setvalsOf returns the calls of setval that a running function or DO block can make.
func (s *Session) setvalsOf(f *callFrame) []setvals.Call {
	if f.function != engine.InvalidOID {
		return s.setvalFinder().InFunction(s.Meter(), f.function)
	}

	if f.setvals == nil {
		f.setvals = new(s.setvalFinder().InBody(s.Meter(), f.body))
	}
	return *f.setvals
}

// setvalFinder returns the Finder for the session's current catalog.
func (s *Session) setvalFinder() *setvals.Finder {
	a := s.account()
	if db := s.db(); a.setvals.DB != db {
		a.setvals = setvals.Finder{DB: db}
	}
	return &a.setvals
}

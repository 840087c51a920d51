package session

import (
	"seqd/engine"
	"seqd/server/session/values"
	"seqd/server/sql/query"
	"seqd/server/sql/setvals"
)

// statementNumber is the values.Outlook.Scope of the client's statement. Calls of functions have higher numbers.
const statementNumber = 1

// scope returns the values.Outlook.Scope of a call, or that of the statement if f is nil.
func (f *callFrame) scope() uint64 {
	if f == nil {
		return statementNumber
	}
	return f.number
}

// outlook returns whether a setval may follow a read of a sequence. Of the running functions and the client's
// statement, the one with the greatest effect decides, and of those the innermost.
func (c *sequenceCalls) outlook(oid engine.OID) values.Outlook {
	s := c.s
	var plan *query.Plan
	if c.scope != nil {
		plan = c.scope.plan
	}

	frame := s.tx.frame
	if frame == nil && (plan == nil || !plan.MaySetval()) {
		return values.Outlook{}
	}

	seq, err := s.sequenceByOID(oid)
	if err != nil {
		return values.Outlook{}
	}

	var best values.Outlook
	for {
		next := values.Outlook{Scope: frame.scope(), Effect: s.effectOfPlan(plan, seq)}
		if frame != nil {
			next.Effect = max(next.Effect, setvals.EffectOn(seq, s.setvalsOf(frame).Calls))
			next.Outer = frame.outer.scope()
		}

		if next.Effect > best.Effect {
			best = next
		}
		if frame == nil || best.Effect == setvals.Computed {
			break
		}

		plan, frame = frame.caller.plan, frame.outer
	}

	if best.Effect != setvals.None && s.inOutage() {
		return values.Outlook{} // A turn needs the leader, and the setval may never come.
	}
	return best
}

// effectOfPlan returns what a plan, which may be nil, and its functions can do to a sequence.
func (s *Session) effectOfPlan(plan *query.Plan, seq *engine.Sequence) setvals.Effect {
	if plan == nil {
		return setvals.None
	}

	calls, functions := plan.Setvals()
	effect := setvals.EffectOn(seq, calls)
	for _, f := range functions {
		own := setvals.EffectOn(seq, s.setvalFinder().InFunction(s.Meter(), f.OID).Calls)
		if f.Conditional {
			own = min(own, setvals.Possible)
		}
		effect = max(effect, own)
	}

	return effect
}

// setvalsOf returns what a running function or DO block can do to sequences.
func (s *Session) setvalsOf(f *callFrame) setvals.Code {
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

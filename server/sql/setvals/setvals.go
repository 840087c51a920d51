// Package setvals predicts which sequences a statement or a function may set. A session uses the prediction to take a
// turn before it reads such a sequence. A wrong prediction costs time or causes a conflict, but never repeats a value.
// A session also locks the tables of code that can set any position. That prediction errs on the side of locking.
//
// The planner knows the calls in a statement, and which functions and triggers it runs. It does not know their bodies,
// because a statement in PL/pgSQL can be planned only when it runs. A Finder therefore reads the tokens of those bodies.
package setvals

import (
	"strings"

	"seqd/engine"
	"seqd/engine/sequence"
)

// Call is a call of setval. Calls with a nextval in their arguments are omitted, because they take their own turn.
type Call struct {
	// The call sets the sequence with this OID, or else with this name. If it has neither, it can set any sequence.
	Sequence engine.OID
	Name     string // The text of a regclass literal.

	Constant bool // The new value is Value.
	Value    int64

	// Conditional is set if the code can branch between the call and the previous nextval, or the start of the body.
	Conditional bool
}

// MakeConditional sets Conditional in some calls.
func MakeConditional(calls []Call) {
	for i := range calls {
		calls[i].Conditional = true
	}
}

// Function is a user-defined function that a statement can run.
type Function struct {
	OID         engine.OID
	Conditional bool // It is a trigger with a WHEN condition.
}

// Effect is what some calls can do to one sequence. Of two effects, the greater one counts.
type Effect byte

// The effects.
const (
	None     Effect = iota // No call can move the sequence beyond its start value.
	Possible               // A conditional call can.
	Constant               // A call sets it to a later constant.
	Computed               // A call sets it to a computed value.
)

// EffectOn returns the effect of some calls on a sequence.
func EffectOn(seq *engine.Sequence, calls []Call) (effect Effect) {
	start := sequence.State{LastValue: seq.Params.Start}
	for _, c := range calls {
		restarts := c.Constant && !sequence.MovesBackward(start, sequence.State{LastValue: c.Value}, seq.Params.Increment)
		switch {
		case restarts || !c.mayName(seq):
		case c.Conditional:
			effect = max(effect, Possible)
		case c.Constant:
			effect = max(effect, Constant)
		default:
			return Computed
		}
	}

	return effect
}

// mayName reports whether the call may be for a sequence. It ignores schemas and case, and so needs no search path.
func (c Call) mayName(seq *engine.Sequence) bool {
	if c.Name == "" {
		return c.Sequence == engine.InvalidOID || c.Sequence == seq.OID
	}

	name := strings.TrimRight(c.Name, `" `)
	start := len(name) - len(seq.Name)
	if start < 0 || !strings.EqualFold(name[start:], seq.Name) {
		return false
	}
	return start == 0 || strings.ContainsRune(`". `, rune(name[start-1]))
}

package sequence

// Past returns the position from which the next value is the first one beyond v. It moves by whole increments, so the
// resulting LastValue can be less than one increment short of v. It returns s if the next value is already beyond v.
// The value v must not be beyond the sequence's limit.
func Past(p Params, s State, v int64) State {
	if v != s.LastValue && (v > s.LastValue) != (p.Increment > 0) {
		return s
	}
	steps := distance(s.LastValue, v) / magnitude(p.Increment)
	if steps == 0 && s.IsCalled {
		return s
	}
	return State{LastValue: advance(s.LastValue, p.Increment, steps), IsCalled: true}
}

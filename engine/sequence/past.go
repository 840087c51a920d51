package sequence

// Past returns the first position at or beyond v that the sequence reaches by whole increments. If the sequence would
// be exhausted first, Past returns its last position. It returns s if s is already beyond v. The value v must not be
// beyond the sequence's limit.
//
// It would be enough for the next value to be beyond v. But Hibernate's pooled optimizer also uses all values between
// the position and the next value.
func Past(p Params, s State, v int64) State {
	if v != s.LastValue && (v > s.LastValue) != (p.Increment > 0) {
		return s
	}
	limit := p.Max
	if p.Increment < 0 {
		limit = p.Min
	}
	step, gap := magnitude(p.Increment), distance(s.LastValue, v)
	steps := gap / step
	if gap%step != 0 && steps < distance(s.LastValue, limit)/step {
		steps++
	}
	if steps == 0 && s.IsCalled {
		return s
	}
	return State{LastValue: advance(s.LastValue, p.Increment, steps), IsCalled: true}
}

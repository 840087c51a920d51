package timeorder

import (
	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
)

// minLifetime is the time for which a sequence must have values left when it becomes time-ordered, in milliseconds.
const minLifetime = 365 * 24 * 60 * 60 * 1000

// maxEpoch is 9999-12-31 in milliseconds since 1970. The limit prevents overflow in Layout.Time.
const maxEpoch = 253402214400000

const epochHint = "Specify the epoch as a date, or in milliseconds since 1970."

// Check returns an error with 22023 (invalid_parameter_value) if a sequence with the parameters p cannot be
// time-ordered with this layout at the given time, in milliseconds since 1970.
func (l Layout) Check(p sequence.Params, nowMillis int64) error {
	if err := l.CheckParams(p); err != nil {
		return err
	}

	switch {
	case l.Epoch > nowMillis:
		return invalid("the epoch of a time-ordered sequence must not be in the future").WithHint(epochHint)
	case l.Ends(p)-minLifetime < nowMillis:
		return invalid("the time-ordered sequence would be exhausted in less than one year").
			WithDetail("MAXVALUE is %d, and each millisecond since the epoch uses %d values.",
				p.Max, int64(1)<<l.Shift).
			WithHint("Increase MAXVALUE (which may require the type bigint), or set a smaller \"shift\" or a later \"epoch\" with ALTER SEQUENCE ... SET.")
	}

	return nil
}

// CheckParams is the part of Check that does not depend on the time.
func (l Layout) CheckParams(p sequence.Params) error {
	switch {
	case p.Cycle:
		return invalid("a time-ordered sequence cannot have CYCLE").WithHint("Use NO CYCLE.")
	case p.Increment <= 0:
		return invalid("a time-ordered sequence cannot be descending").WithHint("Use a positive INCREMENT.")
	case p.Cache > 1:
		return invalid("a time-ordered sequence cannot have a CACHE greater than 1").
			WithDetail("A cached value would encode an outdated time.").
			WithHint("Use CACHE 1. To allocate many values in one call, use seqd.nextval_range.")
	case p.Type == sequence.SmallInt || p.Type == sequence.Integer:
		return invalid("a time-ordered sequence cannot have the type " + p.Type.String()).
			WithHint("Use the type bigint for the sequence and its column.")
	case l.Shift < MinShift || l.Shift > MaxShift:
		return sqlstate.Errorf(sqlstate.InvalidParameterValue,
			"the shift of a time-ordered sequence must be between %d and %d", MinShift, MaxShift)
	case l.Epoch < 0 || l.Epoch > maxEpoch:
		return invalid("the epoch of a time-ordered sequence must be between the years 1970 and 9999").
			WithHint(epochHint)
	}

	return nil
}

func invalid(message string) *sqlstate.Error {
	return sqlstate.New(sqlstate.InvalidParameterValue, message)
}

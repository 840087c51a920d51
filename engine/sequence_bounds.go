package engine

import "seqd/protocol/sqlstate"

// CheckBounds returns the error of the named function, such as setval, if v is outside the bounds of the sequence.
func CheckBounds(function string, seq *Sequence, v int64) *sqlstate.Error {
	if seq.Params.InBounds(v) {
		return nil
	}
	return sqlstate.Errorf(sqlstate.NumericValueOutOfRange,
		"%s: value %d is out of bounds for sequence \"%s\" (%d..%d)", function, v, seq.Name, seq.Params.Min, seq.Params.Max)
}

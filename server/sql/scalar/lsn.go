package scalar

import (
	"fmt"
	"math/big"

	"github.com/cockroachdb/apd/v3"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/pgtypes"
)

func init() {
	add(map[string]Func{
		"pg_lsn_mi":       lsnDistance,
		"pg_wal_lsn_diff": lsnDistance,
		"pg_lsn_pli":      func(a []Value) (Value, error) { return moveLSN(a[0], a[1].Numeric(), false) },
		"pg_lsn_mii":      func(a []Value) (Value, error) { return moveLSN(a[0], a[1].Numeric(), true) },
		"numeric_pg_lsn": func(a []Value) (Value, error) {
			if isNaN(a[0].Numeric()) {
				return Value{}, sqlstate.New(sqlstate.FeatureNotSupported, "cannot convert NaN to pg_lsn")
			}
			return toLSN(a[0].Numeric())
		},
		"pg_walfile_name": func(a []Value) (Value, error) { return text(walFile(uint64(a[0].Int()))) },
	})
}

func lsnBig(v Value) *big.Int { return new(big.Int).SetUint64(uint64(v.Int())) }

func lsnDistance(a []Value) (Value, error) {
	return pgtypes.NewNumeric(pgtypes.NumericFromBig(new(big.Int).Sub(lsnBig(a[0]), lsnBig(a[1])), 0)), nil
}

// moveLSN adds a number of bytes to a position, or subtracts it.
func moveLSN(at Value, by *apd.Decimal, back bool) (Value, error) {
	if isNaN(by) {
		how := "add NaN to"
		if back {
			how = "subtract NaN from"
		}
		return Value{}, sqlstate.Errorf(sqlstate.FeatureNotSupported, "cannot %s pg_lsn", how)
	}

	sum, err := addNumeric(pgtypes.NumericFromBig(lsnBig(at), 0), by, back)
	if err != nil {
		return Value{}, err
	}

	return toLSN(sum)
}

// toLSN rounds a number that is not NaN.
func toLSN(d *apd.Decimal) (Value, error) {
	if isInf(d) {
		return Value{}, sqlstate.New(sqlstate.FeatureNotSupported, "cannot convert infinity to pg_lsn")
	}

	n := pgtypes.NumericBig(pgtypes.NumericRound(d, 0))
	if !n.IsUint64() {
		return Value{}, sqlstate.New(sqlstate.InvalidParameterValue, "pg_lsn out of range")
	}

	return pgtypes.NewInt(int64(n.Uint64())), nil
}

// walSegment is the size in bytes of a PostgreSQL WAL file (wal_segment_size).
const walSegment = 16 << 20

// walFile returns the name of the PostgreSQL WAL file on timeline 1 that contains the byte before lsn.
func walFile(lsn uint64) string {
	const perID = 1 << 32 / walSegment
	segment := (lsn - 1) / walSegment
	return fmt.Sprintf("%08X%08X%08X", 1, uint32(segment/perID), segment%perID)
}

// Package idrange chooses the ranges in which sequences start on a test server with --ids.
//
// A range is identified by its Offset, which is added to the values that the sequence would return in PostgreSQL. The
// sequence's definition does not change, so schema comparisons and schema dumps do not show the offset.
//
// Each size of integer has a pool of equal ranges. A pool ends below half of its type's maximum, so a sequence keeps
// most of its values. A range does not limit a sequence, which simply continues past its end.
//
// The server chooses a pool that fits the sequence's columns and the foreign keys that reference them. It cannot see
// what functions, triggers, CHECK constraints or the application do with a value.
//
// setval and RESTART WITH set exactly the given value, so they can move a sequence out of its range. Django's
// reset_sequences, Rails' reset_pk_sequence! on an empty table, and a dump with data can all do that. A plain RESTART,
// as in TRUNCATE … RESTART IDENTITY, returns to the start of the range.
package idrange

import (
	"hash/fnv"
	"math"
	"slices"

	"seqd/engine/sequence"
)

// Mode is a value of --ids. Any value other than the two constants disables the ranges.
type Mode string

const (
	Distinct Mode = "distinct" // Every range fits in 32 bits.
	Large    Mode = "large"    // Sequences that can use 64 bits start above 2^53.
)

// Enabled reports whether sequences get ranges.
func (m Mode) Enabled() bool { return m == Distinct || m == Large }

// Offset is the number of values by which a sequence is ahead. It is 0 for a sequence without a range.
type Offset int64

// Pool is a series of adjacent ranges. The zero Pool has none.
type Pool struct {
	base  int64 // The first range starts after this value.
	size  int64 // Values in each range.
	count int64 // Number of ranges.
}

// pools is sorted from the widest pool to the narrowest. In the first one, a float64 is a multiple of 128, and so is
// the start of each range. A float therefore changes each of a sequence's first 127 values.
var pools = []Pool{
	{base: 1e18, size: 1e9, count: 1e6},
	{base: 1e5, size: 1e5, count: 1e4},
	{base: 1000, size: 100, count: 150},
}

func (p Pool) end() int64 { return p.base + p.size*p.count }

// PoolFor returns the pool for a sequence whose values must fit in columns that hold numbers up to limit. It returns
// the zero Pool if the sequence has its own start or bounds, or if no pool fits.
func (m Mode) PoolFor(s sequence.Params, limit int64) Pool {
	// LIKE … INCLUDING IDENTITY and old dumps give a bigint sequence the maximum of a narrower type.
	defaultBounds := s.Min == 1 && slices.Contains([]int64{math.MaxInt16, math.MaxInt32, math.MaxInt64}, s.Max)
	if !m.Enabled() || !defaultBounds || s.Start != 1 || s.Increment < 0 {
		return Pool{}
	}
	if m != Large {
		limit = min(limit, math.MaxInt32)
	}

	for _, p := range pools {
		if p.end() <= min(limit, s.Max)/2 && s.Increment <= p.size {
			return p
		}
	}

	return Pool{}
}

// PoolOf returns the pool that contains a value, or the zero Pool.
func PoolOf(value int64) Pool {
	for _, p := range pools {
		if p.base <= value && value < p.end() {
			return p
		}
	}
	return Pool{}
}

// Pool returns the pool from which the offset was chosen.
func (o Offset) Pool() Pool { return PoolOf(int64(o)) }

// Covers reports whether a value lies in the offset's range.
func (o Offset) Covers(value int64) bool { return value > int64(o) && value-int64(o) <= o.Pool().size }

// Choose returns an offset for the named sequence. The argument used holds the first values of the other sequences. If
// every range contains one of them, the sequence shares a range, and free is false.
//
// The search starts at a hash of the name, so that the result seldom depends on the other sequences or on the order of
// their creation. The offset is a multiple of the increment, because interleaved sequences rely on their remainders.
func (p Pool) Choose(name string, increment int64, used []int64) (o Offset, free bool) {
	if p == (Pool{}) {
		return 0, true
	}

	taken := map[int64]bool{}
	for _, first := range used {
		if PoolOf(first-1) == p {
			taken[(first-1-p.base)/p.size] = true
		}
	}

	hash := fnv.New64a()
	hash.Write([]byte(name))
	i := int64(hash.Sum64() % uint64(p.count))
	free = int64(len(taken)) < p.count
	for free && taken[i] {
		i = (i + 1) % p.count
	}

	return Offset((p.base + i*p.size + increment - 1) / increment * increment), free
}

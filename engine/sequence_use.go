package engine

import (
	"fmt"
	"math"
	"slices"

	"seqd/engine/sequence"
)

// SequenceUse holds the usage statistics of a sequence. It is not part of the replicated state: the leader collects
// the statistics, and the other nodes copy them (see raftfsm/usage). The field names are part of a JSON format.
type SequenceUse struct {
	ID       SequenceID
	Position Position // the last value actually allocated, not the end of the reserved range
	// Values is the number of values allocated since statistics collection began. Unused values in a session's
	// cache count as allocated until the session discards them.
	Values  int64
	Skipped [SkipReasons]int64
	// Minute, Hour and Day are allocation rates in values per second. Each is averaged over roughly the period that
	// it names. Day is used to predict exhaustion. It stays 0 until the statistics cover an hour, because a
	// prediction from less data would be unreliable.
	Minute, Hour, Day float64
	// Current is the rate over the last few seconds, and 0 once the sequence is idle. Each node computes its own.
	Current float64 `json:"-"`
	// By describes the session that allocated the last value, if known.
	By          Holder
	Since, Last int64 // times at which the first and the last value were counted, in Unix microseconds
	// Warned records the last exhaustion warning that was logged. It is the number of values that were left at that
	// time, plus 1. It is 0 if no warning has been logged.
	Warned uint64 `json:",omitempty"`
	// Estimated is set if some node's counts were lost, for example because its process was killed. The fields
	// Values and Skipped are then approximate.
	Estimated bool `json:",omitempty"`
}

// RecentRate returns the number of values per second that clients receive from s. The last argument is the current
// time, in Unix microseconds.
//
// The statistics count the values of a session's cache when the session fetches them. The rate of a sequence with CACHE
// is therefore measured over a period that is long enough to contain several fetches.
func (u *SequenceUse) RecentRate(s *Sequence, now int64) float64 {
	cache := float64(s.Params.Cache)
	if cache == 1 || s.KeyUse() != AnyCalls || u.Current >= 2*cache {
		return u.Current
	}

	rate := u.Hour
	switch known := float64(now-u.Since) / 1e6; {
	case known >= 60 && 60*u.Minute >= 2*cache:
		rate = u.Minute
	case known < 3600: // The last fetch has not been used yet, and the others were used before it.
		rate = max(0, float64(u.Values)-cache) / max(10, float64(u.Last-u.Since)/1e6)
	}

	if idle := float64(now-u.Last) / 1e6; idle > 10 { // At a higher rate, there would have been another fetch.
		rate = min(rate, cache/idle)
	}

	return rate
}

// AddCounts returns a + b, saturating at math.MaxInt64. A sequence can have up to 2^64 values, which is more than
// an int64 can count.
func AddCounts(a, b int64) int64 {
	if b > 0 && a > math.MaxInt64-b {
		return math.MaxInt64
	}
	return a + b
}

// SkipReason is the reason why values were skipped and never returned to a client.
type SkipReason byte

// Skip reasons. The values are part of the protocol between nodes and must not change.
const (
	SkippedByCrash   SkipReason = iota // reserved by a seqd process that exited without giving them back
	SkippedByLeader                    // reserved by a leader that was replaced before it gave them back
	SkippedBySession                   // cached by a session that closed
	SkippedBySetval                    // skipped by setval, ALTER SEQUENCE or `seqd cluster skip`
	SkippedByNode                      // discarded from a node cache (order=node)
	SkipReasons                        // number of SkipReason values
)

// Room describes how close a sequence is to exhaustion.
type Room struct {
	Limit int64
	// Table and Column are set if Limit comes from the data type of a column. They identify that column. They are 0
	// if Limit comes from MAXVALUE or MINVALUE.
	Table  OID
	Column int16
	Left   uint64  // number of values remaining
	Used   float64 // fraction of the range that has been used, from 0 to 1
	Ends   bool    // false if the sequence wraps around at Limit (CYCLE)
}

// OIDs of the PostgreSQL types whose range can be smaller than that of bigint.
const (
	int2OID    OID = 21
	int4OID    OID = 23
	numericOID OID = 1700
)

// precision decodes the precision and scale from the type modifier of a numeric column. The scale is a signed
// 11-bit field.
func (c *Column) precision() (precision, scale int32) {
	packed := c.Typmod - 4
	return packed >> 16, packed << 21 >> 21
}

// IntegerRange returns the range of integers that the column can hold. The last result is true only if the column's
// type is known to have a smaller range than bigint.
func (c *Column) IntegerRange() (least, most int64, narrow bool) {
	switch precision, scale := c.precision(); {
	case c.Type == int2OID:
		return math.MinInt16, math.MaxInt16, true
	case c.Type == int4OID:
		return math.MinInt32, math.MaxInt32, true
	case c.Type == numericOID && precision > 0 && precision-scale <= 18:
		most = int64(math.Pow10(int(max(0, precision-scale)))) - 1
		return -most, most, true
	}

	return 0, 0, false
}

// RoomOf returns how close a sequence at the given position is to exhaustion. It uses whichever limit the sequence
// reaches first: its own MAXVALUE or MINVALUE, or the range of a column's type. A column is considered if it owns
// the sequence or uses the sequence in its default.
func (d *Database) RoomOf(s *Sequence, at sequence.State) Room {
	p := s.Params
	r := Room{Limit: p.Max, Ends: !p.Cycle}
	if p.Increment < 0 {
		r.Limit = p.Min
	}

	d.FedBy(s, func(t *Table, number int) {
		least, most, narrow := t.Columns[number-1].IntegerRange()
		if !narrow {
			return
		}

		// Name the column as the source of the limit even if the sequence has the same limit. Widening only the
		// sequence would not help in that case, so the user needs to know about the column.
		if (p.Increment > 0 && most <= r.Limit) || (p.Increment < 0 && least >= r.Limit) {
			limit := max(least, min(most, r.Limit))
			r.Table = t.OID
			r.Column = int16(number)
			r.Ends = r.Ends || limit != r.Limit
			r.Limit = limit
		}
	})

	if p.Increment > 0 {
		p.Max = r.Limit
	} else {
		p.Min = r.Limit
	}

	if last := at.LastValue; (p.Increment > 0 && last <= p.Max) || (p.Increment < 0 && last >= p.Min) {
		r.Left = p.ValuesLeft(at)
	}

	// The fraction would be negative if setval moved the sequence to before START.
	r.Used = max(0, 1-float64(r.Left)/totalValues(p))
	return r
}

// By describes the source of the limit: "MAXVALUE", "MINVALUE", or a column name followed by its type.
func (r Room) By(d *Database, s *Sequence) string {
	t, ok := d.TableByOID(r.Table)
	switch {
	case ok:
		c := &t.Columns[r.Column-1]
		name := map[OID]string{int2OID: "smallint", int4OID: "integer"}[c.Type]
		if precision, scale := c.precision(); c.Type == numericOID {
			name = fmt.Sprintf("numeric(%d,%d)", precision, scale)
		}
		return t.Name + "." + c.Name + " " + name
	case s.Params.Increment < 0:
		return "MINVALUE"
	}

	return "MAXVALUE"
}

// TimeLeft returns the number of seconds until the sequence is exhausted at its daily average rate. The second
// result is false if the sequence will not be exhausted within 10,000 years.
func (r Room) TimeLeft(u *SequenceUse) (seconds float64, ends bool) {
	seconds = float64(r.Left) / u.Day
	if r.Left == 0 {
		seconds = 0
	}
	return seconds, r.Ends && (r.Left == 0 || u.Day > 0) && seconds < 10_000*365*86400
}

// totalValues returns the number of values from START to the limit. If START is out of bounds, it returns the
// number of values in the whole range.
func totalValues(p sequence.Params) float64 {
	from := p.Min
	if p.Increment < 0 {
		from = p.Max
	}
	if p.InBounds(p.Start) {
		from = p.Start
	}

	return float64(p.StepsLeft(from)) + 1
}

// FedBy calls the given function for every column that owns the sequence or uses it in its default.
func (d *Database) FedBy(s *Sequence, each func(t *Table, number int)) {
	if t, ok := d.TableByOID(s.OwnedBy.Table); ok && int(s.OwnedBy.Column) <= len(t.Columns) && s.OwnedBy.Column > 0 {
		each(t, int(s.OwnedBy.Column))
	}

	d.DefaultUsers(s.OID, func(t *Table) bool {
		for i := range t.Columns {
			if c := &t.Columns[i]; !c.Dropped && c.Default != nil && slices.Contains(c.Default.Sequences, s.OID) {
				each(t, i+1)
			}
		}
		return true
	})
}

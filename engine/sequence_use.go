package engine

import (
	"fmt"
	"math"
	"slices"

	"seqd/engine/sequence"
)

// SequenceUse tells how a sequence is used. It is no part of the state: the leader counts it, and the
// other nodes have copies (raftfsm/usage).
type SequenceUse struct {
	ID       SequenceID
	Position Position // the exact one
	// Values is how many values sessions have taken since the counting began. Those that a session has
	// cached are among them until it ends.
	Values  int64
	Skipped [SkipReasons]int64
	// Minute, Hour and Day are values per second, over about that time. Day is 0 in the first hour: what
	// was taken then does not tell how long the sequence lasts.
	Minute, Hour, Day float64
	// By is who took the last value, as far as it is known.
	By          Holder
	Since, Last int64 // when the first and the last value were counted, in microseconds since 1970
	// Warned is one more than how many values were left when the log last warned that the sequence ends,
	// 0: never.
	Warned uint64 `json:",omitempty"`
	// Estimated is set if the counts of a node are missing, for example because it was killed. Values
	// and Skipped are then approximate.
	Estimated bool `json:",omitempty"`
}

// AddCounts adds two counts of values. A sequence may have twice as many values as a bigint can count, so the
// sum stops at the greatest one.
func AddCounts(a, b int64) int64 {
	if b > 0 && a > math.MaxInt64-b {
		return math.MaxInt64
	}
	return a + b
}

// SkipReason says why values were never given.
type SkipReason byte

// The reasons. Their numbers are on the wire between nodes.
const (
	SkippedByCrash   SkipReason = iota // reserved values of a process that ended without giving them back
	SkippedByLeader                    // the same, after which another node went on
	SkippedBySession                   // cached by a session that ended
	SkippedBySetval                    // by setval, ALTER SEQUENCE, or `seqd cluster skip`
	SkippedByNode                      // taken ahead by a node, with order "node", and given up
	SkipReasons                        // how many there are
)

// Room tells how far a sequence can go.
type Room struct {
	Limit int64
	// Column is the column whose type has no room for values behind Limit, 0: MAXVALUE or MINVALUE is
	// the limit.
	Table  OID
	Column int16
	Left   uint64  // how many values there still are
	Used   float64 // the share that is gone
	Ends   bool    // false: the sequence begins anew at its limit
}

// OIDs of the types in PostgreSQL that may be narrower than a bigint.
const (
	int2OID    OID = 21
	int4OID    OID = 23
	numericOID OID = 1700
)

// precision returns precision and scale of a numeric column that has them. The scale has 11 bits, with a sign.
func (c *Column) precision() (precision, scale int32) {
	packed := c.Typmod - 4
	return packed >> 16, packed << 21 >> 21
}

// wholeNumbers returns which of them a column takes, if they are fewer than those of a bigint.
func (c *Column) wholeNumbers() (least, most int64, narrow bool) {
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

// RoomOf returns how far a sequence can go from a position. Of MAXVALUE and the types of the columns that
// the sequence feeds, by owning it or in their DEFAULT, the tightest counts.
func (d *Database) RoomOf(s *Sequence, at sequence.State) Room {
	p := s.Params
	r := Room{Limit: p.Max, Ends: !p.Cycle}
	if p.Increment < 0 {
		r.Limit = p.Min
	}
	d.fedBy(s, func(t *Table, number int) {
		least, most, narrow := t.Columns[number-1].wholeNumbers()
		if !narrow {
			return
		}
		// A column that ends with the sequence is named as well: a wider sequence alone helps nobody.
		if p.Increment > 0 && most <= r.Limit || p.Increment < 0 && least >= r.Limit {
			limit := max(least, min(most, r.Limit))
			r.Table, r.Column, r.Ends, r.Limit = t.OID, int16(number), r.Ends || limit != r.Limit, limit
		}
	})
	if p.Increment > 0 {
		p.Max = r.Limit
	} else {
		p.Min = r.Limit
	}
	if last := at.LastValue; p.Increment > 0 && last <= p.Max || p.Increment < 0 && last >= p.Min {
		if r.Left = p.StepsLeft(last); !at.IsCalled {
			r.Left++
		}
	}
	r.Used = max(0, 1-float64(r.Left)/all(p)) // setval may have gone back to before START
	return r
}

// By returns what sets the limit: MAXVALUE, MINVALUE, or a column with its type.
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

// Lasts returns in how many seconds the sequence has no value left, at the rate of about the last day. ends
// is false if it does not end within ten thousand years.
func (r Room) Lasts(u *SequenceUse) (seconds float64, ends bool) {
	if seconds = float64(r.Left) / u.Day; r.Left == 0 {
		seconds = 0
	}
	return seconds, r.Ends && (r.Left == 0 || u.Day > 0) && seconds < 10_000*365*86400
}

// all returns how many values a lap has from START on, or the whole lap if START is not within it.
func all(p sequence.Params) float64 {
	from := p.Min
	if p.Increment < 0 {
		from = p.Max
	}
	if p.InBounds(p.Start) {
		from = p.Start
	}
	return float64(p.StepsLeft(from)) + 1
}

// fedBy calls each with the columns that take their values from a sequence.
func (d *Database) fedBy(s *Sequence, each func(t *Table, number int)) {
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

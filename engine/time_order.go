package engine

import (
	"seqd/engine/sequence"
	"seqd/engine/sequence/timeorder"
)

// TimeOrder returns the layout of a time-ordered sequence's values. The second result is false for other sequences.
func (s *Sequence) TimeOrder() (timeorder.Layout, bool) {
	if s.Values() != TimeValues {
		return timeorder.Layout{}, false
	}
	return timeorder.Layout{Epoch: s.Options.TimeEpoch, Shift: s.Options.Shift}, true
}

// TimeOrdered reports whether a sequence exists and is time-ordered.
func (c *Catalog) TimeOrdered(id SequenceID) bool {
	db, ok := c.DatabaseByOID(id.Database)
	if !ok {
		return false
	}
	seq, ok := db.SequenceByOID(id.Sequence)
	return ok && seq.Values() == TimeValues
}

// Outlook describes how close a sequence is to exhaustion at a given time.
type Outlook struct {
	Room
	// Seconds is the estimated time until the sequence is exhausted. It is valid only if Predicted is set.
	Seconds   float64
	Predicted bool
	// ByClock is set if the sequence is time-ordered, and the clock reaches the limit before the rate of use would.
	// Seconds is exact in that case.
	ByClock bool
	// Ahead is the number of seconds by which the position of a time-ordered sequence is ahead of the clock, or 0.
	Ahead float64
}

// OutlookOf combines RoomOf and Room.TimeLeft for any kind of sequence. The last argument is the current time, in
// milliseconds since 1970. A time-ordered sequence loses values as time passes, even if nextval is never called.
func (d *Database) OutlookOf(s *Sequence, u *SequenceUse, nowMillis int64) (o Outlook) {
	layout, timed := s.TimeOrder()
	at := u.Position.State
	if timed {
		o.Ahead = float64(max(0, layout.Time(at.LastValue)-nowMillis)) / 1000
		at = layout.CatchUp(s.Params, at, nowMillis)
	}

	o.Room = d.RoomOf(s, at)
	o.Seconds, o.Predicted = o.TimeLeft(u)
	if timed && o.Left > 0 {
		byClock := float64(layout.Ends(sequence.Params{Max: o.Limit})-nowMillis) / 1000
		if byClock < maxPredicted && (!o.Predicted || byClock < o.Seconds) {
			o.Seconds = byClock
			o.Predicted = true
			o.ByClock = true
		}
	}

	return o
}

// maxPredicted is the longest time until exhaustion that an Outlook reports, in seconds.
const maxPredicted = 10_000 * 365 * 86400

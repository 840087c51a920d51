package engine

import "fmt"

// A dump creates its sequences first, and sets their positions last. If its load stops in between, a sequence would
// start again at START. Each sequence therefore has a marker from its creation until the dump sets its position.
// Package partial in server/session decides when the marker suspends the sequence.

// Unpositioned is the state of a sequence that a dump has created, but whose position it has not set. The zero value
// has no effect, and is what the load of a schema leaves.
type Unpositioned struct {
	// Loader is the session that may still set the position. It clears this field before it closes, so if it is gone,
	// the load was interrupted.
	Loader    Loader
	Suspended bool // The cause is PositionNotLoaded.
}

// Loader identifies a session in the cluster.
type Loader struct {
	PID   uint32
	Start int64 // Microseconds since the Unix epoch. Process IDs are used again after a restart.
}

// unpositionedFormat has the fields of Unpositioned.
const unpositionedFormat = "%t %d %d"

// Unpositioned returns the state of a sequence, and false unless it awaits its position from a dump.
func (d *Database) Unpositioned(seq OID) (u Unpositioned, ok bool) {
	text, ok := d.notes.comment(ClassRelation, seq, columnUnpositioned)
	if !ok || text == awaitsPosition {
		return Unpositioned{}, ok
	}
	return parseUnpositioned(text), true
}

// awaitsPosition is the text for the zero value. It can stay permanently, so reading it must not allocate memory.
const awaitsPosition = "no position"

func parseUnpositioned(text string) (u Unpositioned) {
	_, _ = fmt.Sscanf(text, unpositionedFormat, &u.Suspended, &u.Loader.PID, &u.Loader.Start) // Our own text.
	return u
}

// MarksLoad reports whether c is the marker of Tx.SetUnpositioned.
func (c *Comment) MarksLoad() bool { return c.Column == columnUnpositioned }

// SetUnpositioned sets the result of Database.Unpositioned.
func (t *Tx) SetUnpositioned(seq OID, u Unpositioned) error {
	text := awaitsPosition
	if u != (Unpositioned{}) {
		text = fmt.Sprintf(unpositionedFormat, u.Suspended, u.Loader.PID, u.Loader.Start)
	}
	return t.SetMarker(&Comment{Class: ClassRelation, OID: seq, Column: columnUnpositioned, Text: text})
}

// SetPositioned removes the marker that Tx.SetUnpositioned has stored, if there is one.
func (t *Tx) SetPositioned(seq OID) error {
	if _, marked := t.Database().Unpositioned(seq); !marked {
		return nil
	}
	return t.DropMarker(&Comment{Class: ClassRelation, OID: seq, Column: columnUnpositioned})
}

package eventloop

import "time"

// deadline is a time in a third of the room of a time.Time, since every connection has two. Zero means never.
type deadline time.Duration

var origin = time.Now()

func deadlineAt(t time.Time) deadline {
	if t.IsZero() {
		return 0
	}
	return deadline(max(t.Sub(origin), 1))
}

func (d deadline) left() time.Duration { return time.Duration(d) - time.Since(origin) }

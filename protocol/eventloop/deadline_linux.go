package eventloop

import "time"

// deadline is a point in time, stored as an offset from origin. Zero means no deadline. Every connection has two
// deadlines, and this type is a third of the size of a time.Time.
type deadline time.Duration

var origin = time.Now()

func deadlineAt(t time.Time) deadline {
	if t.IsZero() {
		return 0
	}
	return deadline(max(t.Sub(origin), 1))
}

func (d deadline) left() time.Duration { return time.Duration(d) - time.Since(origin) }

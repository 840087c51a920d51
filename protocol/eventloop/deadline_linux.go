package eventloop

import "time"

// deadline is a point in time, stored as the time elapsed since the process started. Zero means no deadline. The
// type saves memory: every connection has two deadlines, and a time.Time would be three times as large.
type deadline time.Duration

var origin = time.Now()

func deadlineAt(t time.Time) deadline {
	if t.IsZero() {
		return 0
	}
	return deadline(max(t.Sub(origin), 1))
}

func (d deadline) left() time.Duration { return time.Duration(d) - time.Since(origin) }

package logsink

import "time"

const (
	// A healthy output takes at most perWrite for a write, plus perByte for each byte (4 MB per second).
	perWrite = time.Millisecond
	perByte  = 250 * time.Nanosecond

	// maxWait limits the wait for a line. Any goroutine may log, so it is far below the election timeout.
	maxWait = 100 * time.Millisecond

	// maxLongWait limits the wait for a line of at least longLine bytes. Such lines are the parts of a client's large
	// statement. They would fill the queue during a short pause of a healthy reader, unless their session waited.
	maxLongWait = time.Second
	longLine    = 128 << 10

	// idleShare is the idle time that restores one unit of credit. It limits the waits for a slow output to 1%
	// of the time.
	idleShare = 100
)

// pace decides how long a caller waits for its line. The output has a credit of time, which slow writes use up, and
// which fast writes and idle time restore. A caller waits for at most the remaining credit. It therefore sits out a
// short pause of a healthy output, but does not wait for one that is blocked or always slow.
type pace struct {
	credit     time.Duration // From 0 to maxWait.
	longCredit time.Duration // The credit for long lines, from 0 to maxLongWait.
	since      time.Time     // Start of the current write, or else the end of the last one.
}

func newPace() pace { return pace{credit: maxWait, longCredit: maxLongWait, since: time.Now()} }

// resume records that an idle output starts a write.
func (p *pace) resume() { p.earn(time.Since(p.since) / idleShare) }

// wrote records that a write of n bytes has ended, and that the next one, if any, starts.
func (p *pace) wrote(n int) { p.earn(perWrite + time.Duration(n)*perByte - time.Since(p.since)) }

func (p *pace) earn(d time.Duration) {
	p.credit = min(max(p.credit+d, 0), maxWait)
	p.longCredit = min(max(p.longCredit+d, 0), maxLongWait)
	p.since = time.Now()
}

// timeout returns how long to wait for a line of n bytes. The result is not positive if the caller must not wait.
func (p *pace) timeout(n int, idle bool) time.Duration {
	credit := p.credit
	if n >= longLine {
		credit = p.longCredit
	}

	if idle {
		return max(credit, perWrite) // The output may have recovered.
	}

	return credit - time.Since(p.since)
}

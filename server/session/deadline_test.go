package session

import (
	"testing"
	"time"
	"weak"

	"seqd/protocol/sqlstate"
)

// testTimeout detects a hang. Under the race detector, a session can need two seconds of CPU time, and a busy machine
// gives it a tenth of a core.
const testTimeout = 2 * time.Minute

// runSession calls s.Run. If that takes too long, it fails the test and terminates the session, which ends any wait.
func runSession(t testing.TB, s *Session) (waits bool, err error) {
	t.Helper()

	// The runtime can keep a stopped timer for long. Its function must not keep the session, whose memory
	// tests measure.
	running := weak.Make(s)
	timer := time.AfterFunc(testTimeout, func() {
		if s := running.Value(); s != nil {
			s.Terminate(sqlstate.Fatalf(sqlstate.AdminShutdown, "the test has timed out"))
		}
	})

	defer func() {
		if !timer.Stop() {
			t.Errorf("the session was still running after %v", testTimeout)
		}
	}()

	return s.Run()
}

package session

import (
	"testing"
	"time"

	"seqd/protocol/sqlstate"
)

// testTimeout detects a hang. Under the race detector, a session can need two seconds of CPU time, and a busy machine
// gives it a tenth of a core.
const testTimeout = 2 * time.Minute

// runSession calls s.Run. If that takes too long, it fails the test and terminates the session, which ends any wait.
func runSession(t testing.TB, s *Session) (waits bool, err error) {
	t.Helper()
	timer := time.AfterFunc(testTimeout, func() {
		s.Terminate(sqlstate.Fatalf(sqlstate.AdminShutdown, "the test has timed out"))
	})
	defer func() {
		if !timer.Stop() {
			t.Errorf("the session was still running after %v", testTimeout)
		}
	}()
	return s.Run()
}

package session

import (
	"testing"
	"time"

	"seqd/protocol/sqlstate"
)

// testTimeout is how long a test waits for an event that should happen at once.
const testTimeout = 20 * time.Second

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

package target

import (
	"net"
	"os"
	"testing"
	"time"
)

// TestListenerOfThisProcess uses the real /proc to find the test's own listener.
func TestListenerOfThisProcess(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()

	m := newCPUReader()
	pid, err := m.listener(t.Context(), "127.0.0.1", l.Addr().(*net.TCPAddr).Port)
	if err != nil || pid != os.Getpid() {
		t.Errorf("got process %d, %v; want this process, %d", pid, err, os.Getpid())
	}

	m.roots = []int{pid}
	before, err := m.read(t.Context())
	if err != nil || before <= 0 {
		t.Error(before, err)
	}

	for began := time.Now(); time.Since(began) < 3*time.Millisecond; { // Use CPU for less than one tick.
	}

	if after, err := m.read(t.Context()); err != nil || after <= before || after%(time.Second/ticksPerSecond) == 0 {
		t.Errorf("CPU time was %v before some work and %v after it, want a precise increase: %v", before, after, err)
	}
}

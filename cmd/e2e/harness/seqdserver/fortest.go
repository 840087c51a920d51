package seqdserver

import (
	"io"
	"os"
	"slices"
	"sync"
	"testing"

	"seqd/cmd/e2e/harness/must"
)

// Main is the body of TestMain in a package that uses this harness. It starts nothing, and calls CleanUp at the end.
func Main(m *testing.M) {
	defer CleanUp()
	_ = os.Unsetenv("GOGC") // make sets it to speed up the tests, but it would turn off a server's own tuning.
	m.Run()                 // When TestMain returns, the process exits with the result.
}

var atExit struct {
	sync.Mutex
	list []func()
}

// AtExit registers a function for CleanUp.
func AtExit(f func()) {
	atExit.Lock()
	defer atExit.Unlock()
	atExit.list = append(atExit.list, f)
}

// CleanUp closes the shared servers, and deletes the binary that Binary has built.
func CleanUp() {
	atExit.Lock()
	defer atExit.Unlock()
	for _, f := range slices.Backward(atExit.list) {
		f()
	}
	atExit.list = nil
}

// Shared returns a function that gives the same server or cluster to all tests of a package. The first call starts it,
// and Main closes it.
func Shared[T io.Closer](start func() (T, error)) func(testing.TB) T {
	get := sync.OnceValues(func() (T, error) {
		x, err := start()
		if err == nil {
			AtExit(func() { _ = x.Close() })
		}
		return x, err
	})

	return func(tb testing.TB) T {
		tb.Helper()
		x, err := get()
		must.OK(tb, err)
		return x
	}
}

// ForTest starts a server that is killed when the test ends. If the test fails, it shows the server log.
func ForTest(tb testing.TB, o Options) *Server {
	tb.Helper()
	s, err := Start(o)
	must.OK(tb, err)
	closeWithTest(tb, s.Close, s.Tail)
	return s
}

// LaunchForTest is like ForTest, but does not wait until the server is ready.
func LaunchForTest(tb testing.TB, o Options) *Server {
	tb.Helper()
	s := &Server{opts: o}
	must.OK(tb, s.Launch())
	closeWithTest(tb, s.Close, s.Tail)
	return s
}

// ClusterForTest starts a cluster with StartVoters, and kills it when the test ends. If the test fails, it shows the
// server logs.
func ClusterForTest(tb testing.TB, o ClusterOptions) *Cluster {
	tb.Helper()
	c, err := StartVoters(o)
	must.OK(tb, err)
	closeWithTest(tb, c.Close, c.Tail)
	return c
}

func closeWithTest(tb testing.TB, close func() error, log func() string) {
	tb.Cleanup(func() {
		_ = close() // The test may have stopped the server.
		if tb.Failed() {
			tb.Log("server log:\n" + log())
		}
	})
}

// BinaryForTest returns the result of Binary, or fails the test.
func BinaryForTest(tb testing.TB) string {
	tb.Helper()
	bin, err := Binary()
	must.OK(tb, err)
	return bin
}

// RunForTest returns the result of Run, or fails the test.
func RunForTest(tb testing.TB, args ...string) string {
	tb.Helper()
	out, err := Run(args...)
	must.OK(tb, err)
	return out
}

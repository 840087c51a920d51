// Package must ends a test at an unexpected error.
package must

import "testing"

// OK fails the test and ends it if err is not nil. Like Fatal, it must be called from the test's goroutine.
func OK(tb testing.TB, err error) {
	tb.Helper()
	if err != nil {
		tb.Fatal(err)
	}
}

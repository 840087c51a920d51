//go:build !race

package testskip

// Race reports whether the race detector is on.
const Race = false

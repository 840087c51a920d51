//go:build unix && !linux

package wire

// hungUp always returns false, because these platforms have no POLLRDHUP.
func hungUp(uintptr) bool { return false }

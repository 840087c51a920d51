//go:build !linux

package peer

// inFlight is unsupported on this platform, so only the socket's send buffer limits the data in flight.
func (f flow) inFlight() (waiting, most int, ok bool) { return 0, 0, false }

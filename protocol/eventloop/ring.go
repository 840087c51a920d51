package eventloop

import "sync/atomic"

var ringDisabled, ringMade atomic.Bool

// AvoidIOUring disables io_uring, so that the process makes no io_uring system calls. It must be called before
// Listen and Adopt.
func AvoidIOUring() { ringDisabled.Store(true) }

// UsesIOUring reports whether responses are sent with io_uring. The result is valid after Listen.
func UsesIOUring() bool { return ringMade.Load() }

package eventloop

import "sync/atomic"

var ringless, ringMade atomic.Bool

// AvoidIOUring keeps the process from ever asking for io_uring. It must be called before Listen and Adopt.
func AvoidIOUring() { ringless.Store(true) }

// UsesIOUring tells, after Listen, whether answers are sent by io_uring.
func UsesIOUring() bool { return ringMade.Load() }

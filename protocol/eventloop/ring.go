package eventloop

import "sync/atomic"

var ringless atomic.Bool

// AvoidIOUring keeps the process from ever asking for io_uring. It must be called before Listen and Adopt.
func AvoidIOUring() { ringless.Store(true) }

package eventloop

import (
	"runtime"
	"sync"
	"sync/atomic"
)

// Processors returns the number of CPUs available to the process. Use it instead of runtime.GOMAXPROCS, which the
// event loop increases by one.
var Processors = sync.OnceValue(func() int { return runtime.GOMAXPROCS(0) })

var ringDisabled, ringMade atomic.Bool

// AvoidIOUring disables io_uring, so that the process makes no io_uring system calls. It must be called before
// Listen and Adopt.
func AvoidIOUring() { ringDisabled.Store(true) }

// UsesIOUring reports whether responses are sent with io_uring. The result is valid after Listen.
func UsesIOUring() bool { return ringMade.Load() }

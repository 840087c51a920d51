package eventloop

import (
	"runtime"
	"sync"
)

// Processors returns the number of CPUs available to the process. Use it instead of runtime.GOMAXPROCS, which the
// event loop increases by one.
var Processors = sync.OnceValue(func() int { return runtime.GOMAXPROCS(0) })

package sessiontest

import (
	"fmt"
	"log/slog"
	"maps"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"seqd/server/session"
)

// Leaks checks that servers do not keep closed sessions or outdated data in memory.
//
// It keeps a server alive for as long as one of its sessions is alive, and the server's caches for as long as a version
// of its data is alive. An object that is reachable from there is therefore never collected. Unlike a measurement of
// the heap, this needs no garbage collection per server, and parallel tests do not affect it. The zero Leaks is ready
// to use.
type Leaks struct {
	mu    sync.Mutex
	alive map[string]int // Number of objects that have not been collected, by description.
}

// watcher identifies a server in a Leaks. A nil watcher watches nothing.
type watcher struct {
	leaks *Leaks
	name  string
}

// Start starts a Server whose objects are watched. The name identifies the server in the error of Await.
func (l *Leaks) Start(name string, logger *slog.Logger) (*Server, error) {
	return start(logger, func(b session.Backend) session.Backend { return b }, &watcher{l, name})
}

// watch keeps holder alive until object has been collected.
func watch[T any](w *watcher, kind string, object *T, holder any) {
	if w == nil {
		return
	}
	what := w.name + ": " + kind
	w.leaks.count(what, 1)
	runtime.AddCleanup(object, func(any) { w.leaks.count(what, -1) }, holder)
}

func (l *Leaks) count(what string, n int) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.alive == nil {
		l.alive = map[string]int{}
	}

	l.alive[what] += n
	if l.alive[what] == 0 {
		delete(l.alive, what)
	}
}

// longestPause is the last interval at which Await collects garbage. The intervals double up to it.
const longestPause = 20 * time.Second

// Await collects garbage until all watched objects are gone, and returns an error if some remain. The caller must have
// closed the servers, and must not refer to them.
func (l *Leaks) Await() error {
	var left []string
	for pause := time.Millisecond; pause <= longestPause; pause *= 2 {
		removeStoppedTimers()
		runtime.GC()
		time.Sleep(pause) // Cleanups run in the background.

		l.mu.Lock()
		left = slices.Sorted(maps.Keys(l.alive))
		l.mu.Unlock()

		if len(left) == 0 {
			return nil
		}
	}

	return fmt.Errorf("%d kinds of objects are still in memory, such as:\n%s",
		len(left), strings.Join(left[:min(len(left), 20)], "\n"))
}

// removeStoppedTimers makes the runtime forget stopped timers, whose functions can refer to a server or a session. A
// processor removes them only when they make up a quarter of its timers. No goroutine can choose its processor, so all
// timers are first moved to one.
func removeStoppedTimers() {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))

	var timers [4000]*time.Timer
	for i := range timers {
		timers[i] = time.AfterFunc(time.Hour, func() {})
	}

	for _, t := range timers {
		t.Stop()
	}

	runtime.Gosched()
}

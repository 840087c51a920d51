// Package oneproc runs the process on a single P (the Go scheduler's logical processor) while that is cheaper.
//
// A Raft log entry or a request to another node passes through about ten goroutines. While Go has an idle P, each of
// these steps can wake a thread, which costs more than the step itself. With one P, they run back to back
// on one thread.
//
// Invariants:
//   - The process drops to one P only after a calm period, in which round trips were frequent, one core was enough,
//     and nothing called Leave or Hold. An idle process, or one that answers from memory, keeps all of its Ps.
//   - Work that can occupy a CPU for long calls Leave, Hold or Beside first, because Go would let it run for 10 ms
//     before it served a client. Work that fails to do so shows up as CPU usage, which ends the mode within
//     five checks.
//   - No timer runs while round trips are rare.
//
// All package-level functions are safe for concurrent use. The number of Ps never changes unless Start has been called.
// Periodic work that should not end the mode paces itself with a Background.
//
// seqd always adds one P to GOMAXPROCS, for the thread that waits for clients.
package oneproc

import (
	"os"
	"runtime"
	"runtime/metrics"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	checkInterval = 20 * time.Millisecond
	// calmChecks is the number of consecutive calm checks after which the process drops to one P. Changing the number
	// of Ps stops the world, so it must stay rare.
	calmChecks = 5
	// Round trips are frequent if their costs add up to frequentCost within frequentSpan. The threshold is 100 log
	// appends or 400 messages per second, which is well above the traffic of an idle cluster.
	frequentCost = 64
	frequentSpan = 160 * time.Millisecond
	// maxUsage is the CPU usage, in cores, above which one P limits the throughput. The same load costs more on several
	// Ps, so one P is worth a try up to maxUsageToEnter. If it is not enough, the next try waits for retryChecks.
	maxUsage        = 0.92
	maxUsageToEnter = 1.2
	retryChecks     = 25
	// maxScan limits the work of a garbage collection, in bytes of heap that contain pointers. The number of Ps cannot
	// change during a collection, so a long one must not begin on one P.
	maxScan = 64 << 20
)

// Trip is a kind of round trip. Its value is its relative cost in wake-ups.
type Trip int64

// These are the kinds of round trip.
const (
	Message Trip = 1 // A request to another node, or a reply.
	Append  Trip = 4 // A write to the Raft log.
)

// governor decides how many Ps the process has.
type governor struct {
	setProcs func(int) (previous int)
	usedCPU  func() time.Duration
	scanSize func() uint64
	epoch    time.Time     // The origin of counted and frequent.
	wake     chan struct{} // Receives a value when round trips are frequent.

	cost      atomic.Int64 // Total cost of all round trips.
	counted   atomic.Int64 // When cost last passed a multiple of frequentCost, in nanoseconds.
	frequent  atomic.Int64 // When round trips were last found to be frequent, in nanoseconds.
	holds     atomic.Int64
	disturbed atomic.Bool // Leave has been called since the last check.
	active    atomic.Bool // Changed with mu held.

	mu    sync.Mutex
	procs int // The number of Ps to return to.
	lent  int // The number of running calls of Beside.
}

var process = &governor{
	setProcs: runtime.GOMAXPROCS,
	usedCPU:  usedCPU,
	scanSize: scanSize,
	epoch:    time.Now(),
	wake:     make(chan struct{}, 1),
}

// Start lets the process drop to one P from now on, unless the user has set GOMAXPROCS. Call it at most once. Nothing
// else may change the number of Ps afterward.
func Start() {
	if os.Getenv("GOMAXPROCS") == "" {
		go process.run()
	}
}

// Active reports whether the process has one P. It is cheap. The answer can change at any time, so it may only choose
// between ways that are both correct.
func Active() bool { return process.active.Load() }

// Count records a round trip. It is cheap, and never blocks.
func Count(t Trip) { process.count(t) }

// Leave gives the process all of its Ps, for at least one calm period. It is cheap unless the mode is active. In that
// case it stops the world, after waiting for a garbage collection in progress.
func Leave() { process.leave() }

// Hold is like Leave, but the calm period does not begin until Release has been called.
func Hold() { process.hold() }

// Release ends the effect of one call of Hold.
func Release() { process.holds.Add(-1) }

// Beside calls f, which computes or blocks for a few milliseconds, with a P of its own. Unlike Hold, it does not end
// the mode, so it suits work that recurs within a calm period. While the mode is active, it stops the world twice.
func Beside(f func()) { process.beside(f) }

func (g *governor) beside(f func()) {
	lend := func(n int) {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.lent += n
		if g.active.Load() {
			g.setProcs(1 + g.lent)
		}
	}

	lend(1)
	defer lend(-1)
	f()
}

func (g *governor) count(t Trip) {
	if g.cost.Add(int64(t))%frequentCost >= int64(t) {
		return
	}

	if now := int64(time.Since(g.epoch)); now-g.counted.Swap(now) <= int64(frequentSpan) {
		g.frequent.Store(now)
		select {
		case g.wake <- struct{}{}:
		default:
		}
	}
}

func (g *governor) hold() {
	g.holds.Add(1)
	g.leave()
}

func (g *governor) leave() {
	if !g.disturbed.Load() {
		g.disturbed.Store(true)
	}
	if !g.active.Load() {
		return
	}

	g.mu.Lock()
	defer g.mu.Unlock()

	if g.active.Swap(false) {
		g.setProcs(g.procs)
	}
}

// enter sets active before it checks for work, and leave does the reverse. One of them therefore sees the other.
func (g *governor) enter() {
	g.mu.Lock()
	defer g.mu.Unlock()

	if g.active.Swap(true) {
		return
	}
	if g.disturbed.Load() || g.holds.Load() > 0 {
		g.active.Store(false)
		return
	}

	g.procs = g.setProcs(1 + g.lent)
}

func (g *governor) run() {
	for range g.wake {
		g.watch()
	}
}

// watch checks the load at regular intervals until round trips have become rare. It returns with all Ps in use.
func (g *governor) watch() {
	defer g.leave()

	at := time.Since(g.epoch)
	used := g.usedCPU()
	usage := 0.0       // A moving average, in cores.
	wait := calmChecks // The number of checks until the process may drop to one P.
	for at-time.Duration(g.frequent.Load()) <= 2*frequentSpan {
		time.Sleep(checkInterval)
		now := time.Since(g.epoch)
		total := g.usedCPU()
		usage += (min(float64(total-used)/float64(now-at), 2) - usage) / 2
		at = now
		used = total

		saturated := g.active.Load() && usage > maxUsage
		if saturated || usage > maxUsageToEnter || g.holds.Load() > 0 || g.scanSize() > maxScan {
			g.leave()
		}

		wait--
		if g.disturbed.Swap(false) {
			wait = max(wait, calmChecks)
		}
		if saturated {
			wait = retryChecks
		}
		if wait <= 0 && !g.active.Load() {
			g.enter()
			usage = 0
		}
	}
}

func usedCPU() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u) // It fails only for invalid arguments.
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

func scanSize() uint64 {
	sample := []metrics.Sample{{Name: "/gc/scan/heap:bytes"}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}

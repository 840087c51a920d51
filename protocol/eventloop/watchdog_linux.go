package eventloop

import (
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// watchdogInterval is how often the watchdog goroutine checks the pollers. A poller that spends a whole
	// interval on one connection is stalling the other connections. The watchdog then moves the polling to another
	// goroutine.
	watchdogInterval = 5 * time.Millisecond
	// checksPerPeriod is the number of times that the watchdog checks the pollers before it adjusts their number.
	checksPerPeriod = 20
	// Thresholds for adjusting the number of pollers; see pollersNeeded. In each period, the watchdog counts the checks
	// in which all pollers were busy. It may add a poller if that count is at least growAt, and remove one if the count
	// is at most shrinkAt. A poller is considered fully loaded if it uses fullLoadCPUFraction of a CPU core.
	growAt, shrinkAt    = 16, 1
	fullLoadCPUFraction = 0.8
)

var watchdogRunning atomic.Bool

// startWatchdog starts the watchdog unless it is already running. The watchdog exits when all pollers have been
// idle for a while, so that an idle server uses no CPU time.
func startWatchdog() {
	if !watchdogRunning.Load() && watchdogRunning.CompareAndSwap(false, true) {
		go watchdog()
	}
}

func watchdog() {
	tick := time.NewTicker(watchdogInterval)
	defer tick.Stop()

	last := make([]uint64, len(pollers))
	busy := make([]int, len(pollers)+1) // busy[i] counts the checks in which at least i pollers were busy
	var cpu cpuUsage
	cpu.read()

	for n := 1; ; n++ {
		<-tick.C
		for i, p := range pollers {
			generation := p.generation.Load()
			if generation == last[i] && generation%2 == 1 {
				p.replace(generation)
			}
			last[i] = generation
			p.yield.Store(true)
		}

		for i := range busyPollers() + 1 {
			busy[i]++
		}

		if n%checksPerPeriod != 0 {
			continue
		}

		if !adapt(busy, cpu.read()) {
			watchdogRunning.Store(false)
			stopSpares()
			// A poller may have become busy just before watchdogRunning was cleared. That poller saw a running
			// watchdog and did not start a new one, so this watchdog must keep running.
			if busyPollers() == 0 || !watchdogRunning.CompareAndSwap(false, true) {
				return
			}
		}

		clear(busy)
	}
}

// busyPollers returns the number of pollers that are running and not blocked in epoll_wait.
func busyPollers() (n int) {
	for _, p := range pollers {
		if p.running.Load() && !p.idle.Load() {
			n++
		}
	}
	return n
}

// adapt starts or stops one poller if the load requires it. It returns false if the event loop is idle, meaning
// that only one poller is running and the watchdog never found it busy.
func adapt(busy []int, used float64) bool {
	active := 0
	for _, p := range pollers {
		if p.wanted.Load() {
			active++
		}
	}

	// While CPU usage is low, pollersNeeded prefers few pollers, because each then sends more responses per
	// io_uring system call. Without io_uring there is no such benefit, so pretend that every poller uses a whole
	// CPU core.
	if !UsesIOUring() {
		used = float64(active)
	}

	switch n := pollersNeeded(active, busy[active], used); {
	case n > active && active < len(pollers):
		pollers[active].activate()
	case n < active && active > 1:
		pollers[active-1].wanted.Store(false)
	}

	return busy[1] > 0 || active > 1
}

// pollersNeeded returns the desired number of pollers. The watchdog samples the pollers at regular intervals. The
// arguments are:
//   - active: the current number of pollers
//   - busy: the number of samples in which all pollers were busy
//   - used: the process's CPU usage, in cores
//
// A poller also appears busy while it is merely waiting for a CPU. Adding a poller would not help then, and would
// make the batches of responses smaller. If CPU usage is low, a poller is therefore added only if all pollers were
// busy in every sample.
func pollersNeeded(active, busy int, used float64) int {
	switch {
	case busy == checksPerPeriod, busy >= growAt && used >= fullLoadCPUFraction*float64(active):
		return active + 1
	case busy <= shrinkAt, used < fullLoadCPUFraction*float64(active-1):
		return active - 1
	}

	return active
}

// cpuUsage measures the CPU usage of the process.
type cpuUsage struct {
	at   time.Time
	used unix.Timespec
}

// read returns the average CPU usage, in cores, since the previous call.
func (u *cpuUsage) read() float64 {
	last := *u
	u.at = time.Now()
	_ = unix.ClockGettime(unix.CLOCK_PROCESS_CPUTIME_ID, &u.used) // fails only for an invalid clock ID
	return float64(u.used.Nano()-last.used.Nano()) / float64(u.at.Sub(last.at))
}

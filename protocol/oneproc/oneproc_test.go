package oneproc

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

const allProcs = 5

// machine is a governor with a simulated runtime.
type machine struct {
	*governor
	t                        *testing.T
	procs, used, scan, polls atomic.Int64
}

func simulate(t *testing.T, f func(*machine)) {
	synctest.Test(t, func(t *testing.T) {
		m := &machine{t: t}
		m.procs.Store(allProcs)

		m.governor = &governor{
			setProcs: func(n int) int { return int(m.procs.Swap(int64(n))) },
			usedCPU: func() time.Duration {
				m.polls.Add(1)
				return time.Duration(m.used.Load())
			},
			scanSize: func() uint64 { return uint64(m.scan.Load()) },
			epoch:    time.Now().Add(-time.Hour),
			wake:     make(chan struct{}, 1),
		}

		go m.run()
		defer func() {
			close(m.wake)
			time.Sleep(time.Second)
		}()

		f(m)
	})
}

// load makes a round trip after each interval for the given time, and uses the given number of cores.
func (m *machine) load(span, interval time.Duration, cores float64) {
	for range span / interval {
		// The governor runs at the same virtual instants. Let it finish first, or its samples would vary
		// from run to run.
		m.count(Append)
		synctest.Wait()
		m.used.Add(int64(cores * float64(interval)))
		time.Sleep(interval)
		synctest.Wait()
	}
}

func (m *machine) calm() { m.load((calmChecks+4)*checkInterval, time.Millisecond, 0.5) }

func (m *machine) expect(procs int64, when string) {
	m.t.Helper()
	if got := m.procs.Load(); got != procs || m.active.Load() != (procs == 1) {
		m.t.Fatalf("%s: %d Ps, want %d; active: %t", when, got, procs, m.active.Load())
	}
}

func TestBesideLendsAProc(t *testing.T) {
	simulate(t, func(m *machine) {
		m.beside(func() {
			m.expect(allProcs, "before the mode")
			m.calm()
			if m.procs.Load() != 2 {
				t.Errorf("the mode began with %d Ps during the work", m.procs.Load())
			}
		})

		m.expect(1, "after the work")
		m.beside(func() {
			if m.procs.Load() != 2 {
				t.Errorf("the work has one of %d Ps", m.procs.Load())
			}
			m.leave()
		})

		m.expect(allProcs, "after Leave")
	})
}

func TestOnlyFrequentTripsUseOneProc(t *testing.T) {
	simulate(t, func(m *machine) {
		m.load(time.Second, 20*time.Millisecond, 0.5)
		if m.polls.Load() > 0 {
			m.t.Error("rare trips cause polling")
		}

		m.expect(allProcs, "with rare trips")
		m.calm()
		m.expect(1, "with frequent trips")
		time.Sleep(time.Second)
		m.expect(allProcs, "when idle")
		polls := m.polls.Load()
		time.Sleep(time.Hour)

		if m.polls.Load() != polls {
			m.t.Error("an idle process polls")
		}

		m.calm()
		m.expect(1, "after the idle time")
	})
}

func TestWorkGetsAllProcs(t *testing.T) {
	simulate(t, func(m *machine) {
		m.calm()
		m.leave()
		m.expect(allProcs, "after Leave")
		m.load((calmChecks-1)*checkInterval, time.Millisecond, 0.5)
		m.expect(allProcs, "during the calm period")
		m.calm()
		m.expect(1, "after the calm period")

		m.hold()
		m.expect(allProcs, "after Hold")
		m.calm()
		m.expect(allProcs, "before Release")
		m.holds.Add(-1)
		m.calm()
		m.expect(1, "after Release")

		m.load(5*checkInterval, time.Millisecond, 1)
		m.expect(allProcs, "with a saturated core")
		m.calm()
		m.expect(allProcs, "soon after the saturation")
		m.load(2*retryChecks*checkInterval, time.Millisecond, 2)
		m.expect(allProcs, "with two busy cores")
		m.load((calmChecks+3)*checkInterval, time.Millisecond, 1.1)
		m.expect(1, "with a load that may fit one core")

		m.scan.Store(maxScan + 1)
		m.calm()
		m.expect(allProcs, "with a large heap")
	})
}

// Work can begin between the governor's last check and its decision.
func TestEnterSeesLateWork(t *testing.T) {
	simulate(t, func(m *machine) {
		m.leave()
		m.enter()
		m.expect(allProcs, "after Leave")
	})
}

func TestUsersGOMAXPROCSIsKept(t *testing.T) {
	t.Setenv("GOMAXPROCS", "4")
	synctest.Test(t, func(t *testing.T) {
		defer func(g *governor) { process = g }(process)
		process = &governor{wake: make(chan struct{}, 1)}
		Start() // A goroutine that it started would outlive the test, which synctest reports.
	})
}

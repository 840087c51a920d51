package eventloop

import (
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// watchEvery is how often the watch looks. A leader that serves one connection for longer is
	// replaced: it computes, or waits for a mutex or for memory.
	watchEvery = 5 * time.Millisecond
	// samples is after how many looks the watch decides how many leaders there are to be.
	samples = 20
	// callAt and restAt are numbers of looks, and full is a share of a processor: see needed.
	callAt, restAt = 16, 1
	full           = 0.8
)

var watched atomic.Bool

// watch begins to look after the leaders, unless somebody does. It ends when all have been idle for
// a while, so that a quiet server does nothing.
func watch() {
	if !watched.Load() && watched.CompareAndSwap(false, true) {
		go look()
	}
}

func look() {
	tick := time.NewTicker(watchEvery)
	defer tick.Stop()
	last := make([]uint64, len(leaders))
	busy := make([]int, len(leaders)+1) // how often so many leaders were busy at least
	var meter meter
	meter.read()
	for n := 1; ; n++ {
		<-tick.C
		for i, l := range leaders {
			turn := l.turn.Load()
			if turn == last[i] && turn%2 == 1 {
				l.replace(turn)
			}
			last[i] = turn
			l.yield.Store(true)
		}
		for i := range working() + 1 {
			busy[i]++
		}
		if n%samples != 0 {
			continue
		}
		if !adapt(busy, meter.read()) {
			watched.Store(false)
			dismiss()
			// A leader that went to work just before has relied on this watch.
			if working() == 0 || !watched.CompareAndSwap(false, true) {
				return
			}
		}
		clear(busy)
	}
}

// working returns how many leaders serve somebody, or look for whom to serve.
func working() (n int) {
	for _, l := range leaders {
		if l.running.Load() && !l.idle.Load() {
			n++
		}
	}
	return n
}

// adapt calls another leader, or lets one go. It returns false if none was busy.
func adapt(busy []int, used float64) bool {
	lead := 0
	for _, l := range leaders {
		if l.wanted.Load() {
			lead++
		}
	}
	if !UsesIOUring() { // long rounds save little then, so it only counts whether all are busy
		used = float64(lead)
	}
	switch n := needed(lead, busy[lead], used); {
	case n > lead && lead < len(leaders):
		leaders[lead].call()
	case n < lead && lead > 1:
		leaders[lead-1].wanted.Store(false)
	}
	return busy[1] > 0 || lead > 1
}

// needed returns how many should lead. So many do, all were busy in so many looks, and the process has used so many
// processors. A leader is busy, too, while it waits for a processor. Then another one would only make the rounds
// shorter and dearer, unless the leaders never catch up.
func needed(lead, busy int, used float64) int {
	switch {
	case busy == samples, busy >= callAt && used >= full*float64(lead):
		return lead + 1
	case busy <= restAt, used < full*float64(lead-1):
		return lead - 1
	}
	return lead
}

// meter measures the processor time of the process.
type meter struct {
	at   time.Time
	used unix.Timespec
}

// read returns how many processors the process has used since the last call.
func (m *meter) read() float64 {
	last := *m
	m.at = time.Now()
	_ = unix.ClockGettime(unix.CLOCK_PROCESS_CPUTIME_ID, &m.used) // fails for an unknown clock only
	return float64(m.used.Nano()-last.used.Nano()) / float64(m.at.Sub(last.at))
}

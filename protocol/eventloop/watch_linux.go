package eventloop

import (
	"sync/atomic"
	"time"
)

const (
	// watchEvery is how often the watch looks. A leader that serves one connection for longer is
	// replaced: it computes, or waits for a mutex or for memory.
	watchEvery = 5 * time.Millisecond
	// samples is after how many looks the watch decides how many leaders there are to be.
	samples = 20
	// Another leader is called when all were busy in so many of the looks, and one is let go when all
	// were in so few. It stays for little, because clients that wait for a single leader leave processors
	// idle.
	callAt, restAt = 16, 1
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
		if !adapt(busy) {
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
func adapt(busy []int) bool {
	lead := 0
	for _, l := range leaders {
		if l.wanted.Load() {
			lead++
		}
	}
	switch {
	case busy[lead] >= callAt && lead < len(leaders):
		leaders[lead].call()
	case busy[lead] <= restAt && lead > 1:
		leaders[lead-1].wanted.Store(false)
	}
	return busy[1] > 0 || lead > 1
}

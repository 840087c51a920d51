package budget

import (
	"sync/atomic"
	"time"
)

// Linux often queues a thread that wakes up behind a running one, even while another core is idle. The poller or a
// local client then waits for the next timer tick, which can be 4 ms away. A slow statement therefore offers its core
// to other threads at short intervals. Lowering the statement's priority instead would delay every call that needs a
// mutex that it holds.
const (
	// firstOffer is the run time after which a statement makes offers. A shorter statement should finish, instead of
	// waiting behind other threads.
	firstOffer = 400 * time.Microsecond
	// offerInterval is the shortest time between two offers of a statement. Each takes about a microsecond.
	offerInterval = 100 * time.Microsecond
	// offerShare limits the time that offers take to 1/offerShare of the statements' run time. On a busy machine, every
	// offer is accepted for a whole time slice of the kernel, so the statements would otherwise hardly run.
	offerShare = 25
	// maxOfferDebt is the time by which offers may exceed that share, so that a few slow ones do not stop the others.
	maxOfferDebt = 10 * time.Millisecond
)

// offers is the rate limit of the offers of all statements of a node. It is safe for concurrent use.
type offers struct {
	yield func()       // yieldThread, except in tests.
	debt  atomic.Int64 // Nanoseconds that offers have taken beyond their share.
}

// offer lets the threads run that wait for the caller's core, unless offers have taken too much time. The argument is
// the time since the statement's previous offer.
func (o *offers) offer(elapsed time.Duration) {
	if o.debt.Load() > 0 {
		ran := min(elapsed, stepInterval) // The statement has probably waited for the rest.
		o.debt.Add(-int64(ran / offerShare))
	}
	if o.debt.Load() > int64(maxOfferDebt) {
		return
	}

	began := clock()
	o.yield()
	o.debt.Add(int64(min(clock()-began, maxOfferDebt))) // The process may have been paused.
}

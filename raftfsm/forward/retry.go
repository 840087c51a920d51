package forward

import (
	"context"
	"errors"
	"time"

	"seqd/protocol/sqlstate"
	"seqd/raftfsm/allocator"
	"seqd/raftfsm/archive"
	"seqd/raftfsm/gather"
	"seqd/raftfsm/peer"
)

// Backend.retry is the one loop that resends a request until a leader answers it. It also decides whether a failed
// change had no effect or has an unknown outcome.
//
// Invariant: once an attempt of a change may have had an effect, no later error hides that. The change either succeeds
// or fails with 40003 (statement_completion_unknown).

// failure classifies an error by whether and how the request can be retried.
type failure byte

const (
	failedFinal   failure = iota // Success, or an error that must not be retried.
	failedSafe                   // The request had no effect; retry it.
	failedLost                   // The request may have had an effect; retry it.
	failedBlocked                // The request had no effect, because the sequence is locked.
)

// kindOf classifies the error of one attempt, which may be nil.
func kindOf(err error) failure {
	switch {
	case err == nil:
		return failedFinal
	case sqlstate.OutcomeOf(err) == sqlstate.Unknown, errors.Is(err, peer.ErrLost):
		return failedLost
	case errors.Is(err, allocator.ErrNotServing), errors.Is(err, peer.ErrNotSent), errors.Is(err, errLeaderUnknown):
		return failedSafe
	case errors.Is(err, allocator.ErrBlocked):
		return failedBlocked
	}

	return failedFinal
}

// persistence selects the failures after which a request is sent again.
type persistence byte

const (
	// whileUnavailable resends a request after failedSafe and failedLost, for up to waitLimit.
	whileUnavailable persistence = iota
	// whileQueued does the same without a time limit. It is for a batch, whose requests each have their own limit, and
	// for an unlock request, which runs in the background.
	whileQueued
	// whileInDoubt resends a request only after an attempt was lost, for up to waitLimit. An error such as a full disk
	// does not end these retries, because it says nothing about the lost attempt. An unavailable archive does, because
	// the leader has already waited for it.
	whileInDoubt
)

// policy tells Backend.retry how to treat a request.
type policy struct {
	resend  persistence
	waits   bool // The request may wait indefinitely for other sessions, so an attempt has no timeout.
	changes bool // The request changes replicated state, so its outcome can be unknown.
	// unblock waits for the release of the lock that blocked the request. The "lost" parameter is true if an earlier
	// attempt may have had an effect. If unblock is nil, the request fails with allocator.ErrBlocked.
	unblock func(ctx context.Context, lost bool) error
}

// retry calls attempt with the current route until it succeeds, the policy permits no further attempt, ctx is canceled
// or the Backend is closed. The result "lost" is true if a failed attempt may have had an effect.
func (b *Backend) retry(ctx context.Context, p policy, attempt func(*route) error) (lost bool, err error) {
	var failures int    // Number of consecutive failed attempts.
	var since time.Time // Time of the first of these failures.
	for {
		if ctx.Err() != nil {
			return lost, p.outcome(lost, allocator.Canceled(ctx))
		}
		if b.ctx.Err() != nil {
			return lost, p.outcome(lost, b.errNoLeader(nil))
		}

		r := b.route.Load()
		began := time.Now()
		err := attempt(r)
		kind := kindOf(err)
		if kind == failedLost {
			lost = true
		}

		if kind == failedBlocked && p.unblock != nil {
			if err := p.unblock(ctx, lost); err != nil {
				return lost, p.outcome(lost, err)
			}
			failures = 0
			continue
		}

		if !p.resends(lost, err) {
			return lost, p.outcome(lost, err)
		}

		if p.waits && time.Since(began) > b.callTimeout {
			// The attempt spent its time waiting for a lock on a live leader. That time does not count toward
			// waitLimit, so start counting again.
			failures = 0
		}
		failures++
		if failures == 1 {
			since = time.Now()
		}

		if p.resend != whileQueued && time.Since(since) >= b.waitLimit() {
			if kind != failedFinal {
				err = b.errNoLeader(err)
			}
			return lost, p.outcome(lost, err)
		}

		b.pause(ctx, r, failures)
	}
}

// sendBatches is the sender of a queue, and returns when the queue is empty. It passes batches of at most the given
// size to attempt. That function completes the tickets that have an outcome, and returns the others with the error of
// one of them. These are sent again, together with any new tickets, until they have waited for the duration that
// timeout returns. Between attempts they are in the queue, where their sessions can withdraw them.
func sendBatches[T any](
	ctx context.Context, b *Backend, q *gather.Queue[T], size int, timeout func() time.Duration,
	attempt func(*route, []*gather.Ticket[T]) (failed []*gather.Ticket[T], cause error),
) {
	for more := true; more; {
		_, err := b.retry(ctx, policy{resend: whileQueued}, func(r *route) error {
			batch := q.Take(size)
			more = len(batch) > 0
			if !more {
				return nil
			}

			failed, cause := attempt(r, batch)
			if len(failed) > 0 {
				q.Requeue(failed)
				q.Expire(timeout(), b.errNoLeader(cause))
			}

			return cause
		})
		if err != nil { // The Backend is closing.
			batch := q.Take(size)
			for _, t := range batch {
				t.Complete(err)
			}
			more = len(batch) > 0
		}
	}
}

// resends reports whether a request is sent again after an attempt has ended with err.
func (p policy) resends(lost bool, err error) bool {
	if p.resend != whileInDoubt {
		return retryable(err)
	}

	inDoubt := lost && err != nil
	return inDoubt && !errors.Is(err, errMalformed) && !archive.IsUnavailable(err)
}

// retryable reports whether an attempt has failed only because no leader has answered it.
func retryable(err error) bool {
	kind := kindOf(err)
	return kind == failedSafe || kind == failedLost
}

// outcome returns the error to report for a request whose last attempt ended with err. For a change, it reports an
// unknown outcome in two cases: an attempt may have taken effect, or the leader's reply could not be decoded.
func (p policy) outcome(lost bool, err error) error {
	if err == nil || !p.changes {
		return err
	}

	if lost || err == errNotResent || errors.Is(err, errMalformed) {
		return sqlstate.UnknownOutcome(err)
	}
	return err
}

// These constants control the backoff between attempts of a request. During the first maxEarlyRetries attempts, a
// change of leader triggers an immediate retry. Later attempts always wait. Otherwise two nodes that disagree about
// the leader could redirect a request to each other in a tight loop.
const (
	backoffMin      = 2 * time.Millisecond
	backoffMax      = 25 * time.Millisecond
	maxEarlyRetries = 4
)

// pause sleeps after the given number of failed attempts, with exponential backoff. The last attempt used the route r.
func (b *Backend) pause(ctx context.Context, r *route, failures int) {
	doublings := min(failures-1, 10) // The limit keeps the shift from overflowing.
	wait := time.NewTimer(min(backoffMin<<doublings, backoffMax))
	defer wait.Stop()

	changed := r.superseded
	if failures > maxEarlyRetries {
		changed = nil
	}

	select {
	case <-wait.C:
	case <-changed:
	case <-ctx.Done():
	case <-b.ctx.Done():
	}
}

// A request normally waits for a leader for up to Config.MaxWait, so that a failover causes no errors. A node is
// stranded if it cannot allocate values although other nodes possibly can. A request on such a node waits only briefly,
// because its client may be able to use another node. The limit affects only when a request fails. Whether it fails
// with 40003 (statement_completion_unknown) depends on its attempts alone.

const (
	// strandedDivisor is the factor by which a stranded node shortens Config.MaxWait.
	strandedDivisor = 20
	// healthPoll is the interval at which a waiting request checks the node's health.
	healthPoll = 100 * time.Millisecond
)

// Available reports whether this node can allocate values.
func (b *Backend) Available() bool { return b.node.Available() }

// waitLimit returns how long a request may wait for a leader in the node's current state.
func (b *Backend) waitLimit() time.Duration {
	switch {
	case b.node.Stranded():
		return b.maxWait / strandedDivisor
	case !b.arrived.Load() && b.node.Health().Reason == peer.ReasonArchive:
		// The archive's server may be starting too, so a login waits. It may also need an operator, so the login fails
		// before its client times out, and shows the cause.
		return b.maxWait / 2
	}

	return b.maxWait + b.diskWait()
}

// commitsPerRequest is the number of commits for which a request may wait, including those that are ahead of it.
const commitsPerRequest = 4

// diskWait returns the time by which slow disks extend a request's timeouts. Retrying would only add more commits.
func (b *Backend) diskWait() time.Duration { return commitsPerRequest * b.node.DiskDelay() }

// awaitLeader waits until a background request to the leader closes the channel. It fails if the wait, which began at
// the given time, exceeds the limit. The limit can change during the wait.
func (b *Backend) awaitLeader(
	ctx context.Context, done <-chan struct{}, began time.Time, limit func() time.Duration,
) error {
	tick := time.NewTicker(healthPoll)
	defer tick.Stop()

	for time.Since(began) < limit() {
		select {
		case <-done:
			return nil
		case <-tick.C:
		case <-b.ctx.Done():
			return b.errNoLeader(nil)
		case <-ctx.Done():
			return allocator.Canceled(ctx)
		}
	}

	return b.errNoLeader(nil)
}

// received waits for a value from the channel, and returns false if ctx is canceled first. It calls ctx.Done only if it
// has to block, because that call makes a session leave the event loop.
func received(ctx context.Context, done <-chan struct{}) bool {
	select {
	case <-done:
		return true
	default:
	}

	select {
	case <-done:
		return true
	case <-ctx.Done():
		return false
	}
}

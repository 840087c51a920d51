package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

// watchEvery is the pause between two surveys by a leader that is writing. It is below Timeout, so that a request which
// waits for a hung server survives if the URL has moved on. The leader follows a moved address within five seconds, or
// within 15 if another host in the URL hangs.
const watchEvery = 3 * time.Second

// errEvidence ends an attempt because a survey has found a copy that stops the cluster.
var errEvidence = fmt.Errorf("%w on another server", ErrConflict)

// copyWatching copies the log to the chosen copy for as long as the URL leads there. It returns ErrConflict if a survey
// shows that the leader must choose again, and otherwise the result of copy.
func (w *writer) copyWatching() error {
	ctx, cancel := context.WithCancelCause(w.ctx)
	chosen := w.used
	earlier := w.progress.Load().tip.Link

	var watching sync.WaitGroup
	watching.Go(func() { cancel(w.watch(ctx, chosen, earlier)) })
	err := w.copy(ctx)
	cancel(nil)
	watching.Wait()

	if cause := context.Cause(ctx); errors.Is(cause, ErrConflict) {
		w.patient = cause == errEvidence // Otherwise every attempt could miss a slow server.
		return ErrConflict
	}

	return err
}

// watch repeats the survey until ctx is done. It returns a conflict as soon as the leader must choose again, because a
// copy is ahead or the URL has moved. If new connections merely fail, it reports that and continues. The parameter
// "earlier" is the last record of an earlier attempt, which may have used another copy.
func (w *writer) watch(ctx context.Context, used candidate, earlier Link) error {
	defer w.reportReconnect(nil)

	failures := 0
	for pause(ctx, watchEvery, nil) {
		if last := w.progress.Load().tip.Link; last != earlier {
			used.Link = last
		}

		v, h, c, err := w.choose(ctx, thoroughly)
		if ctx.Err() != nil {
			break
		}
		if v.copies != nil {
			w.warnOfServers(h, v, c)
			w.a.noteSilence(v)
		}

		switch {
		case h.owns(c) && h.ahead(c):
			return errEvidence
		case h.movedFrom(used, v):
			return ErrConflict
		case v.has(used.continuedBy):
			failures = 0
			w.reportReconnect(nil)
		default: // The open connection is the only one that works, so the leader keeps it.
			failures++
			if failures >= lasting {
				w.reportReconnect(cmp.Or(h.objection(w.target(), c, err), v.failure))
			}
		}
	}

	return nil
}

// continuedBy reports whether a later survey has found c again, and could append to it. The number of the tip tells two
// servers apart even if they hide their timelines.
func (c candidate) continuedBy(later candidate) bool {
	return later.writable() && !later.Origin.Differs(c.Origin) && later.Number >= c.Number
}

// movedFrom reports whether the URL leads to another writable copy of the archive instead of the one in use. Silence is
// no sign of that, because the server may merely have refused a second connection.
func (h history) movedFrom(used candidate, v view) bool {
	if v.has(used.continuedBy) || v.missed(used) {
		return false
	}
	return v.has(func(c candidate) bool { return c.writable() && h.judge(c) != notOurs })
}

// reportReconnect publishes why a new connection could not continue the archive. The cause is nil if it could.
func (w *writer) reportReconnect(cause error) {
	before := w.progress.Load().reconnect
	if cause == nil && before == nil {
		return
	}

	var err error
	if cause != nil {
		err = errReconnect(cause)
	}
	if before == nil {
		w.a.Logger.Warn("cannot reconnect to the archive", logArgs(w.target(), err)...)
	}

	w.update(func(p *progress) { p.reconnect = err })
}

package archive

import (
	"errors"
	"time"

	"seqd/protocol/sqlstate"
)

// progress is what the leader knows about its writer. It is immutable, so requests read it without a lock.
type progress struct {
	changed chan struct{} // A signal, not a failure: it is closed when a newer progress is published.

	evidence

	unusable bool   // The last attempt has found no copy that belongs to the cluster.
	at       Place  // The copy to which this writer has last appended.
	tip      header // The last record that this writer has appended.
	current  bool   // The last append has succeeded, and the next one can archive new entries.
	overdue  bool   // No append has succeeded for Timeout.

	pendingUntil time.Time // When the wait to attach becomes a problem; valid while err has the type pending.

	err       error // Why the last attempt failed.
	upkeep    error // Why the last attempt to prune or count failed.
	second    error // Describes a second writable copy of the archive.
	reconnect error // Why the leader could not go on if its connection were closed.
}

// update publishes a change, and wakes everything that depends on it.
func (w *writer) update(change func(*progress)) {
	w.mu.Lock()
	old := w.progress.Load()
	p := *old
	p.changed = make(chan struct{})
	change(&p)
	w.progress.Store(&p)
	w.mu.Unlock()

	close(old.changed)
	w.a.Advanced()
	if p.evidence != old.evidence {
		w.a.Decided()
	}
	if p.current != old.current || p.overdue != old.overdue || p.at.Origin != old.at.Origin {
		signal(w.beat) // A follower that takes over should know exactly what is archived.
	}
}

// expect starts the timer that marks the archive as overdue if no append succeeds within Timeout. A timer that was
// started earlier keeps its deadline, so failed attempts do not postpone it.
func (w *writer) expect() {
	if w.deadline != nil {
		return
	}

	last := w.progress.Load().tip.Link
	w.deadline = time.AfterFunc(Timeout, func() {
		w.update(func(p *progress) {
			if p.tip.Link == last {
				p.overdue = true
				p.current = false
			}
		})
	})
}

func (w *writer) stopExpecting() {
	if w.deadline != nil {
		w.deadline.Stop()
		w.deadline = nil
	}
}

// succeeded publishes an append that began at the given time, and resets the overdue timer and the backoff. If the
// record makes this cluster restorable, its entries now count as archived. The parameter "behind" is true if entries
// can be archived only after a snapshot.
func (w *writer) succeeded(began time.Duration, behind bool) {
	a := w.a
	tip := w.tip
	before := w.progress.Load().tip

	// The record counts as archived only if a restore of it would replace this cluster.
	covers := tip.stage == restorable && tip.cluster == a.Cluster
	if covers {
		a.appended.Store(max(a.appended.Load(), tip.index))
	}

	a.written.Store(int64(began))
	w.stopExpecting()

	w.update(func(p *progress) {
		p.at = w.at
		p.tip = tip
		p.verified = true
		if covers {
			p.decided = true
		}
		p.current = !behind
		p.overdue = false
		p.err = nil
	})

	if tip.base != before.base {
		signal(w.rebased)
	}

	w.backoff = 0
	if !w.reported.IsZero() && covers {
		w.reported = time.Time{}
		a.Logger.Info("archive available again", "archive", a.target())
	}
}

// reportEvery limits how often the server log repeats that the archive fails.
const reportEvery = time.Minute

// ended publishes the result of an attempt, and logs a failure at a limited rate. It ignores a conflict if that is the
// first failure since the leadership began or an append succeeded.
func (w *writer) ended(err error) {
	a := w.a
	if errors.Is(err, ErrConflict) && w.backoff == 0 {
		return // One conflict is normal after a failover or a lost reply.
	}

	before := w.progress.Load().err
	w.update(func(p *progress) {
		p.decided = true
		p.current = false
		p.err = err

		switch {
		case errors.As(before, new(pending)): // The wait has begun earlier, and keeps its deadline.
		case sqlstate.CodeOf(before) == sqlstate.IOError && a.FSM.Archive().Detached():
			p.pendingUntil = time.Now() // An outage has ended, and with it the reason for the detach.
		default:
			p.pendingUntil = time.Now().Add(attachWithin)
		}
	})

	a.Decided()

	e := sqlstate.From(err)
	switch {
	case err == nil:
	case errors.As(err, new(pending)):
		if before == nil || before.Error() != err.Error() {
			a.Logger.Info("waiting to attach to the archive", "archive", a.target(), "reason", e.Message)
		}
	case w.reportIsDue(e.Code, before):
		w.reported = time.Now()
		a.Logger.Warn("cannot write to the archive", logArgs(a.target(), err)...)
	}
}

// reportIsDue reports whether a failure with the given code should be logged. A report is due sooner if the previous
// attempt had another result.
func (w *writer) reportIsDue(code sqlstate.Code, previous error) bool {
	if time.Since(w.reported) >= reportEvery {
		return true
	}
	return code != sqlstate.CodeOf(previous) && time.Since(w.reported) >= Timeout
}

// pending is the reason why the cluster cannot attach yet. It is normal during a rolling restart.
type pending struct {
	error
	remedy string // Shown if the reason lasts.
}

func logArgs(target string, err error) []any {
	e := sqlstate.From(err)
	args := []any{"archive", target, "error", e.Message}
	if e.Hint != "" {
		args = append(args, "remedy", e.Hint)
	}
	return args
}

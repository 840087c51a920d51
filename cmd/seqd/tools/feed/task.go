package feed

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"
)

// The polling goroutine never talks to a target itself, so a slow or frozen database cannot delay the others. It starts
// readings and tasks, waits briefly for them, and goes on with those that have finished. Each of the rest causes
// another poll when it finishes.
//
// Each database has at most one reading, and one task that replaces its blocks. One more task, the admission, assigns
// the first blocks, because that involves several databases.

// start runs work in a new goroutine, and returns a channel that is closed when it has finished.
func (f *Feeder) start(work func()) <-chan struct{} {
	done := make(chan struct{})
	f.workers.Go(func() {
		work()
		close(done)
		select {
		case f.finished <- struct{}{}:
		default:
		}
	})

	return done
}

func isClosed(done <-chan struct{}) bool {
	select {
	case <-done:
		return true
	default:
		return false
	}
}

// await waits briefly for work that has just started. This only saves polls.
func (f *Feeder) await(started []<-chan struct{}) {
	timeout := time.After(min(max(f.Every, 100*time.Millisecond), 500*time.Millisecond))
	for _, done := range started {
		select {
		case <-done:
		case <-timeout:
			return
		}
	}
}

// busy reports whether any work is running or has yet to be collected.
func (f *Feeder) busy() bool {
	return f.admission != nil ||
		slices.ContainsFunc(f.targets, func(t *target) bool { return t.reading != nil || t.task != nil }) ||
		f.background.busy()
}

// reading is one attempt to read a target. Its results are valid when done is closed.
type reading struct {
	began time.Time
	done  <-chan struct{}

	earlier, db *database // The first reading of a target reads it twice, in order to measure the rates.
	took        time.Duration
	err         error
}

// startReadings starts to read each target that is not being read already.
func (f *Feeder) startReadings(ctx context.Context) (started []<-chan struct{}) {
	for _, t := range f.targets {
		if t.reading != nil {
			continue
		}
		if t.alive == nil || t.alive.Err() != nil {
			t.alive, t.giveUp = context.WithCancel(ctx)
		}

		r := &reading{began: time.Now()}
		first := t.histories == nil
		before := t.latest
		r.done = f.start(func() {
			if r.db, r.err = t.read(ctx, before); r.err == nil && first {
				select {
				case <-ctx.Done():
				case <-time.After(min(f.Every, time.Second)):
				}
				r.earlier = r.db
				r.db, r.err = t.read(ctx, r.earlier)
			}

			r.took = time.Since(r.began)
		})

		t.reading = r
		started = append(started, r.done)
	}

	return started
}

// overdue is how much longer than usual a reading may take before its database counts as unavailable.
const overdue = 5 * time.Second

// collectReadings returns the latest reading of each available database. A database that --to names twice appears only
// once.
func (f *Feeder) collectReadings() (databases []*database) {
	for _, t := range f.targets {
		switch r := t.reading; {
		case r == nil:
		case isClosed(r.done):
			t.accept(r)
		case time.Since(r.began) > overdue+2*t.readTime:
			t.latest, t.err = nil, fmt.Errorf("%s: the server has not answered for %v",
				t.name, time.Since(r.began).Round(time.Second))
			t.giveUp()
		}

		db := t.latest
		if db != nil &&
			!slices.ContainsFunc(databases, func(other *database) bool { return other.server == db.server }) {
			databases = append(databases, db)
		}
	}

	return databases
}

// accept stores the result of a reading that has finished.
func (t *target) accept(r *reading) {
	t.reading = nil
	t.latest = nil
	t.err = r.err
	t.name = cmp.Or(r.db.name, t.name)
	if r.err != nil {
		return
	}
	if t.alive.Err() != nil { // The database was overdue, but has answered after all.
		t.alive, t.giveUp = context.WithCancel(context.Background())
	}
	if r.earlier != nil {
		t.remember(r.earlier)
	}

	t.remember(r.db)
	t.latest = r.db
	t.fresh = true
	t.readTime = r.took
	r.db.alive = t.alive
}

// whileAlive returns a context that also ends after the timeout, or when the database stops responding.
func (db *database) whileAlive(ctx context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	stop := context.AfterFunc(db.alive, cancel)
	return ctx, func() {
		stop()
		cancel()
	}
}

// task checks some members and gives them their blocks. Its results are valid when done is closed.
type task struct {
	members []*member // The members of the poll that started the task.
	copies  job       // The task's own copies of them.
	done    <-chan struct{}
	again   bool // Whether another poll could make further progress.
}

// startTasks starts the tasks that the new readings call for.
func (f *Feeder) startTasks(ctx context.Context, p *poll) (started []<-chan struct{}) {
	start := func(members []*member) *task {
		t := &task{members: members, copies: job(members).snapshot()}
		failed := p.unmatched != nil
		t.done = f.start(func() { t.again = f.runJobs(ctx, f.check(ctx, t.copies, failed)) })
		started = append(started, t.done)
		return t
	}

	var unmanaged []*member
	managed := map[*target][]*member{}
	for _, m := range p.members {
		if m.s.Note == nil {
			unmanaged = append(unmanaged, m)
		} else if m.pending() {
			managed[m.db.target] = append(managed[m.db.target], m)
		}
	}

	fresh := false
	for _, t := range f.targets {
		fresh = fresh || t.fresh
		if t.fresh && t.task == nil && len(managed[t]) > 0 {
			t.task = start(managed[t])
		}
		t.fresh = false
	}

	if f.admission == nil && slices.ContainsFunc(unmanaged, func(m *member) bool { return f.needsCheck(m, fresh) }) {
		f.admission = start(unmanaged)
	}

	return started
}

// needsCheck reports whether an unmanaged sequence calls for an admission. A negative outcome stays valid for a while.
// Otherwise a sequence that always fails its checks would make every poll read the full catalog.
func (f *Feeder) needsCheck(m *member, fresh bool) bool {
	h := m.history
	switch {
	case !m.pending():
		return false
	case h.checked.IsZero() || h.unverified != m.incomplete:
		return true
	case !fresh || m.db.readAt.Before(h.checked):
		return false
	}

	return h.verdict.passed() || h.retry || time.Since(h.checked) > min(6*f.Every, time.Minute)
}

// collectTasks records the outcomes of the tasks that have finished. It reports whether another poll could make further
// progress.
func (f *Feeder) collectTasks() (again bool) {
	collect := func(t *task) *task {
		if t == nil || !isClosed(t.done) {
			return t
		}

		for i, c := range t.copies {
			m := t.members[i]
			h := c.history
			if !m.pending() {
				continue
			}

			m.verdict = c.verdict
			m.assigned = c.assigned
			h.verdict = c.verdict
			h.checked = time.Now()
			h.unverified = c.incomplete
			h.retry = c.attempted
			if text := withoutDigits(fmt.Sprint(c.asides)); text != h.asides {
				h.asides = text
				logAsides(f.Log, c)
			}
		}

		again = again || t.again
		return nil
	}

	f.admission = collect(f.admission)
	for _, t := range f.targets {
		t.task = collect(t.task)
	}

	return f.background.collect() || again
}

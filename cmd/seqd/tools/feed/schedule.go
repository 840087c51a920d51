package feed

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"seqd/cmd/seqd/tools/pginspect"
)

// ALTER SEQUENCE waits for every open transaction that has called nextval. While it waits, new nextval calls queue
// behind it. Two rules keep this from delaying inserts or the work on other sequences:
//   - The polling goroutine waits for a lock no longer than quickWait. A job that needs longer runs in the
//     background, on its own connections.
//   - A job is postponed to a later poll if a blocking transaction is older than the job's maximum wait. Such a
//     transaction would probably outlast the wait.
const (
	quickWait         = 100 * time.Millisecond
	maxBackgroundJobs = 8
)

// maxWait returns how long the job may wait for a lock. The fewer values the sequence has left, the longer the
// wait, because delaying inserts is better than failing them.
func (j job) maxWait() time.Duration {
	switch m := j[0]; {
	case m.need == needFirst:
		return time.Second
	case m.timeLeft() < 30*time.Second:
		return 20 * time.Second
	case m.need != needMore || m.urgent():
		return 3 * time.Second
	}
	return time.Second
}

// background tracks the jobs that are waiting for locks.
type background struct {
	running sync.WaitGroup

	mu      sync.Mutex
	jobs    int
	holders map[string]bool // The sequences of the running jobs, keyed by member.holder.
}

// has reports whether a background job is already working on one of the sequences of j.
func (b *background) has(j job) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.ContainsFunc(j, func(m *member) bool { return b.holders[m.holder()] })
}

// start calls the function run in a new goroutine and returns true. If too many jobs are running, it only returns
// false.
func (b *background) start(j job, run func()) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.jobs == maxBackgroundJobs {
		return false
	}
	b.jobs++
	for _, m := range j {
		b.holders[m.holder()] = true
	}
	b.running.Go(func() {
		run()
		b.mu.Lock()
		defer b.mu.Unlock()
		b.jobs--
		for _, m := range j {
			delete(b.holders, m.holder())
		}
	})
	return true
}

// blockers caches the result of target.readBlockers during one poll.
type blockers map[*target]map[uint32][]pginspect.Blocker

// oldest finds the oldest transaction that holds a lock on one of the job's sequences. It returns the age of that
// transaction and an error that describes it. If it finds none, it returns 0 and a generic error.
func (b blockers) oldest(ctx context.Context, j job) (age time.Duration, err error) {
	err = errors.New("the sequence is locked by other transactions")
	for _, m := range j {
		t := m.db.target
		if _, read := b[t]; !read {
			b[t] = t.readBlockers(ctx)
		}
		for _, blocker := range b[t][m.s.OID] {
			if blocker.Age >= age {
				age, err = blocker.Age, fmt.Errorf("the sequence is locked in %s by %s", m.db.name, blocker)
			}
		}
	}
	return age, err
}

// runJobs runs the jobs, and records an error for every sequence that does not get its block of values. It reports
// whether another poll could make further progress. It returns an error only if seqd failed, which ends the poll
// early.
func (f *Feeder) runJobs(ctx context.Context, jobs []job) (again bool, err error) {
	known := blockers{}
	for _, j := range jobs {
		if err != nil {
			j.fail(err)
			continue
		}
		progress, failure := f.runJob(ctx, j, known)
		again = again || progress
		if failure != nil {
			j.fail(failure)
		}
		if isSourceError(failure) {
			err = failure
		}
	}
	return again, err
}

func (f *Feeder) runJob(ctx context.Context, j job, known blockers) (progress bool, err error) {
	age, blocked := known.oldest(ctx, j)
	if f.background.has(j) || age > j.maxWait() {
		return false, blocked
	}
	if age <= quickWait {
		conns := make([]*pginspect.Conn, len(j))
		for i, m := range j {
			conns[i] = m.db.target.conn
		}
		done, err := assign(ctx, &f.source, j, conns, quickWait)
		f.announce(done)
		for i, a := range done {
			j[i].assigned = &a
		}
		if !pginspect.IsLockTimeout(err) {
			return err == nil || errors.Is(err, errChanged), err
		}
		clear(known)
		_, blocked = known.oldest(ctx, j)
	}
	private, wait := j.snapshot(), j.maxWait()
	return f.background.start(j, func() { f.assignInBackground(ctx, private, wait) }), blocked
}

// snapshot returns a copy of the job that the poll does not modify.
func (j job) snapshot() job {
	copies := make(job, len(j))
	for i, m := range j {
		copies[i] = new(*m)
	}
	return copies
}

// assignInBackground runs a job and logs its result. It does not log a lock timeout, because the next poll reports
// the transaction that holds the lock.
func (f *Feeder) assignInBackground(ctx context.Context, j job, wait time.Duration) {
	done, err := f.assignOnNewConnections(ctx, j, wait)
	f.announce(done)
	if err != nil && ctx.Err() == nil && !pginspect.IsLockTimeout(err) {
		f.Log.Warn("could not assign block of values to locked sequence", "database", j[0].db.name, "sequence", j[0].s.SQL(),
			"error", pginspect.Reason(err))
	}
}

func (f *Feeder) assignOnNewConnections(ctx context.Context, j job, wait time.Duration) ([]assignment, error) {
	src := source{dsn: f.From}
	if err := src.connect(ctx); err != nil {
		return nil, err
	}
	defer src.close()
	conns := make([]*pginspect.Conn, len(j))
	for i, m := range j {
		conn, err := pginspect.Connect(ctx, m.db.target.dsn)
		if err != nil {
			return nil, &databaseError{m.db.name, err}
		}
		defer conn.Close()
		conns[i] = conn
	}
	return assign(ctx, &src, j, conns, wait)
}

package feed

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"seqd/cmd/seqd/tools/pgclient"
)

// ALTER SEQUENCE waits for every open transaction that has called nextval. While it waits, new nextval calls queue
// behind it. Two rules keep this from delaying inserts or the work on other sequences:
//   - A task waits for a lock no longer than quickWait. A job that needs longer runs in the background.
//   - A job is postponed to a later poll if a blocking transaction is older than the job's maximum wait. Such a
//     transaction would probably outlast the wait.
const (
	quickWait         = 100 * time.Millisecond
	maxBackgroundJobs = 8 // For each database.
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
	mu        sync.Mutex
	jobs      map[*member]job // By their first member.
	pollAgain bool            // Whether a job has ended after which the databases should be read again.
}

// has reports whether a background job is already working on one of the sequences of j.
func (b *background) has(j job) bool {
	b.mu.Lock()
	defer b.mu.Unlock()

	for _, running := range b.jobs {
		for _, r := range running {
			if slices.ContainsFunc(j, func(m *member) bool { return m.holder() == r.holder() }) {
				return true
			}
		}
	}

	return false
}

// add registers a job, unless its database already has too many. It reports whether it did.
func (b *background) add(j job) bool {
	b.mu.Lock()
	defer b.mu.Unlock()

	n := 0
	for first := range b.jobs {
		if first.db.target == j[0].db.target {
			n++
		}
	}

	if n == maxBackgroundJobs {
		return false
	}
	if b.jobs == nil {
		b.jobs = map[*member]job{}
	}

	b.jobs[j[0]] = j
	return true
}

// remove records the end of a job.
func (b *background) remove(j job, again bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.jobs, j[0])
	b.pollAgain = b.pollAgain || again
}

// collect returns and resets b.pollAgain.
func (b *background) collect() (again bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	again = b.pollAgain
	b.pollAgain = false
	return again
}

// busy reports whether a job is running, or has a result to collect.
func (b *background) busy() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.jobs) > 0 || b.pollAgain
}

// blockers caches the result of database.readBlockers for each target during one task.
type blockers map[*target]map[uint32][]pgclient.Blocker

// oldest finds the oldest transaction that holds a lock on one of the job's sequences. It returns the age of that
// transaction and an error that describes it. If it finds none, it returns 0 and a generic error.
func (b blockers) oldest(ctx context.Context, j job) (age time.Duration, err error) {
	err = errors.New("the sequence is locked by other transactions")
	for _, m := range j {
		t := m.db.target
		if _, read := b[t]; !read {
			b[t] = m.db.readBlockers(ctx)
		}

		for _, blocker := range b[t][m.s.OID] {
			if blocker.Age >= age {
				age = blocker.Age
				err = fmt.Errorf("the sequence is locked in %s by %s", m.db.name, blocker)
			}
		}
	}

	return age, err
}

// runJobs runs the jobs, and records an error for every sequence that does not get its block of values. It reports
// whether another poll could make further progress. It gives up if seqd fails.
func (f *Feeder) runJobs(ctx context.Context, jobs []job) (again bool) {
	known := blockers{}
	var err error
	for _, j := range jobs {
		if !isSourceError(err) {
			var progress bool
			progress, err = f.runJob(ctx, j, known)
			again = again || progress
		}

		for _, m := range j {
			m.attempted = true
			if m.assigned == nil {
				m.problem = err
			}
		}
	}

	return again
}

func (f *Feeder) runJob(ctx context.Context, j job, known blockers) (progress bool, err error) {
	age, blocked := known.oldest(ctx, j)
	if f.background.has(j) || age > j.maxWait() {
		return false, blocked
	}

	if age <= quickWait {
		done, err := assign(ctx, &f.source, j, quickWait)
		f.announce(done)
		for i, a := range done {
			j[len(j)-1-i].assigned = &a
		}

		if len(done) > 0 || !pgclient.IsLockTimeout(err) {
			return len(done) > 0 || errors.Is(err, errChanged), err
		}

		clear(known)
		_, blocked = known.oldest(ctx, j)
	}

	if private := j.snapshot(); f.background.add(private) {
		f.start(func() { f.background.remove(private, f.assignInBackground(ctx, private)) })
	}

	return false, blocked
}

// snapshot returns a copy of the job that no other goroutine modifies.
func (j job) snapshot() job {
	copies := make(job, len(j))
	for i, m := range j {
		copies[i] = new(*m)
	}
	return copies
}

// assignInBackground runs a job and logs its result. It does not log a lock timeout, because the next poll reports
// the transaction that holds the lock. It reports whether another poll should follow without a pause.
func (f *Feeder) assignInBackground(ctx context.Context, j job) (again bool) {
	done, err := assign(ctx, &f.source, j, j.maxWait())
	f.announce(done)
	if err != nil && ctx.Err() == nil && !pgclient.IsLockTimeout(err) && !errors.Is(err, errChanged) {
		f.Log.Warn("could not assign block of values to locked sequence",
			"database", j[0].db.name, "sequence", j[0].s.SQL(),
			"error", pgclient.Reason(err))
	}

	return len(done) > 0 || !f.running
}

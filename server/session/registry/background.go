package registry

import "time"

// run is the registry's background loop. Until the stop channel is closed, it makes idle sessions release their caches,
// and terminates sessions whose client has disconnected.
func (r *Registry) run(stop chan struct{}) {
	check := time.NewTicker(trimCheckInterval)
	defer check.Stop()

	disconnects := time.NewTicker(disconnectCheckInterval)
	defer disconnects.Stop()

	for {
		select {
		case now := <-check.C:
			if n := r.TrimIdle(now.Add(-trimAfter)); n > 0 && r.OnTrim != nil {
				r.OnTrim(n)
			}
		case now := <-disconnects.C:
			r.terminateDisconnected(now.Add(-disconnectCheckInterval))
		case <-stop:
			return
		}
	}
}

// Connection pools keep many connections idle for long periods. An idle session therefore releases its caches and
// buffers, which makes its next statement a few microseconds slower.
const (
	trimAfter         = time.Second     // Idle time after which a session releases its caches.
	trimCheckInterval = time.Second / 4 // Interval between scans for idle sessions.
)

// TrimIdle releases the caches of sessions that have been idle since before the given time. It skips sessions that
// are in a transaction or have already released their caches. It returns the number of sessions affected.
func (r *Registry) TrimIdle(before time.Time) (trimmed int) {
	r.mu.Lock()
	defer r.mu.Unlock()

	for _, e := range r.sessions {
		if e.shouldTrim(before.UnixMicro()) && e.member.Trim() {
			trimmed++
		}
	}

	return trimmed
}

// disconnectCheckInterval is the interval between calls of terminateDisconnected. It is also how long a statement
// must have run before its connection is checked.
const disconnectCheckInterval = 400 * time.Millisecond

// terminateDisconnected terminates sessions that are still running a statement although their client has
// disconnected. Nobody can receive the result, and the statement may hold locks that other sessions need. Only
// statements that started before the given time are checked.
func (r *Registry) terminateDisconnected(before time.Time) {
	var long []*Entry
	r.mu.Lock()
	for _, e := range r.sessions {
		if e.runningSince(before.UnixMicro()) {
			long = append(long, e)
		}
	}
	r.mu.Unlock()

	for _, e := range long {
		e.member.CheckClient()
	}
}

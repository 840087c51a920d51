package daemon

import (
	"context"
	"fmt"
	"slices"
	"time"

	"seqd/cmd/seqd/daemon/console"
	"seqd/engine"
	"seqd/server/session/registry/waitgraph"
	"seqd/server/sql/query"
)

// addLockWaits stores the blocked sessions of all nodes in d. It reports whether the leader has supplied its locks. If
// a session is blocked, it takes console.BlockedAfter to find out whether one holder is the cause.
func (x *runningServer) addLockWaits(ctx context.Context, d *console.Data) bool {
	sessions, backend := x.directory.Sessions, x.access.member.backend
	began := time.Now()
	earlier, ok := x.lockWaits(ctx)
	readAt := time.Now()
	if !anyBlocked(earlier, readAt) {
		return ok
	}

	select {
	case <-time.After(console.BlockedAfter):
	case <-ctx.Done():
		return false
	}

	groups, ok := x.lockWaits(ctx)
	if now := time.Now(); anyBlocked(groups, now) {
		readAt = now
	} else { // A session that retries with a short lock_timeout is never blocked in both readings.
		groups, earlier = earlier, nil
	}

	waitgraph.Confirm(groups, earlier, began.UnixMicro())
	all := sessions.Activity()
	if sessions.Cluster != nil {
		others, _, _ := sessions.Cluster.Activity(ctx) // A session that is missing is shown as unknown.
		all = append(all, others...)
	}

	d.Blocks = describeBlocks(groups, all, backend.Catalog(), readAt)
	return ok
}

// lockWaits returns the waiting sessions of all nodes. It reports whether the leader has supplied its locks.
func (x *runningServer) lockWaits(ctx context.Context) ([]waitgraph.Group, bool) {
	sessions, backend := x.directory.Sessions, x.access.member.backend
	table, ok := backend.Locks(), backend.Leads()
	if !ok && sessions.Cluster != nil {
		table, ok = sessions.Cluster.LeaderLocks(ctx)
	}

	if !ok || !slices.ContainsFunc(table, func(l engine.LockState) bool { return !l.Granted }) {
		return nil, ok
	}
	return waitgraph.ByRoot(sessions.DescribeLocks(table)), true
}

func anyBlocked(groups []waitgraph.Group, now time.Time) bool {
	return slices.ContainsFunc(groups, func(g waitgraph.Group) bool { return isBlocked(g.Waits[0], now) })
}

func isBlocked(request query.Lock, now time.Time) bool {
	return now.Sub(time.UnixMicro(request.WaitStart)) >= console.BlockedAfter
}

// describeBlocks returns the blocked sessions of each group, with the names of sessions and locks. The largest block
// comes first.
func describeBlocks(
	groups []waitgraph.Group, activity []query.Activity, catalog *engine.Catalog, now time.Time,
) (blocks []console.Block) {
	byPID := make(map[int32]*query.Activity, len(activity))
	for i := range activity {
		byPID[activity[i].PID] = &activity[i]
	}

	since := func(micros int64) time.Duration { return now.Sub(time.UnixMicro(micros)) }
	session := func(pid int32) console.Session {
		a := byPID[pid]
		if a == nil {
			return console.Session{PID: pid}
		}

		s := console.Session{
			PID:           pid,
			Application:   a.Application,
			State:         a.State,
			InState:       since(a.Change),
			Query:         a.Text,
			InTransaction: a.Transaction != 0,
			Transaction:   since(a.Transaction),
		}
		if a.State == "active" {
			s.WaitEvent = a.Wait
		}
		if role, ok := catalog.RoleByOID(a.Role); ok {
			s.Role = role.Name
		}
		if db, ok := catalog.DatabaseByOID(a.Database); ok {
			s.Database = db.Name
		}

		return s
	}

	for _, g := range groups {
		g.Waits = slices.DeleteFunc(g.Waits, func(l query.Lock) bool { return !isBlocked(l, now) })
		if len(g.Waits) == 0 {
			continue
		}

		b := console.Block{Root: session(g.Root), Shared: g.Shared, Deadlock: g.Deadlock, Blocked: len(g.Waits)}
		for _, l := range g.Waits[:min(len(g.Waits), console.WaitsMax)] {
			b.Waits = append(b.Waits,
				console.Wait{Session: session(l.PID), For: lockName(l, catalog), Since: since(l.WaitStart)})
		}

		if g.Root != 0 {
			b.Holds = lockName(g.Held, catalog)
		}
		blocks = append(blocks, b)
	}

	slices.SortStableFunc(blocks, func(a, b console.Block) int { return b.Blocked - a.Blocked })
	return blocks
}

// lockName describes a lock as the object of a sentence.
func lockName(l query.Lock, catalog *engine.Catalog) string {
	switch {
	case l.Type == "advisory" && l.Sub == 2:
		return fmt.Sprintf("advisory lock (%d, %d)", int32(l.Class), int32(l.Object))
	case l.Type == "advisory":
		return fmt.Sprintf("advisory lock %d", int64(l.Class)<<32|int64(l.Object))
	case l.Type == "transactionid": // As in PostgreSQL, pg_locks does not say which row, key or name is locked.
		return "a transaction lock"
	}

	if db, ok := catalog.DatabaseByOID(l.Database); ok {
		if r, ok := db.RelationByOID(l.Relation); ok {
			oid, name := r.Where()
			schema, _ := db.SchemaByOID(oid)
			return "a lock on " + shownName(schema.Name, name)
		}
	}

	return "a lock"
}

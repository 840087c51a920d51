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

// addLockWaits stores the blocked sessions of all nodes in d. It reports whether the leader has supplied its locks.
func (x *runningServer) addLockWaits(ctx context.Context, d *console.Data) bool {
	sessions, backend := x.directory.Sessions, x.access.member.backend
	table, ok := backend.Locks(), backend.Leads()
	if !ok && sessions.Cluster != nil {
		table, ok = sessions.Cluster.LeaderLocks(ctx)
	}

	if !ok || !slices.ContainsFunc(table, func(l engine.LockState) bool { return !l.Granted }) {
		return ok
	}

	groups := waitgraph.ByRoot(sessions.DescribeLocks(table))
	all := sessions.Activity()
	if sessions.Cluster != nil {
		others, _, _ := sessions.Cluster.Activity(ctx) // A session that is missing is shown as unknown.
		all = append(all, others...)
	}

	d.Blocks = describeBlocks(groups, all, backend.Catalog(), time.Now())
	return true
}

// describeBlocks adds the names of sessions and locks to groups of blocked sessions.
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

	return blocks
}

// lockName describes a lock as the object of a sentence.
func lockName(l query.Lock, catalog *engine.Catalog) string {
	switch {
	case l.Type == "advisory" && l.Sub == 2:
		return fmt.Sprintf("advisory lock (%d, %d)", int32(l.Class), int32(l.Object))
	case l.Type == "advisory":
		return fmt.Sprintf("advisory lock %d", int64(l.Class)<<32|int64(l.Object))
	case l.Type == "transactionid":
		return "a lock on a row or a name"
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

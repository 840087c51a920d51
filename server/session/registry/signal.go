package registry

import (
	"cmp"
	"context"
	"slices"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/query"
)

// Cluster gives access to the sessions of all nodes. Its methods call ctx.Done only on the caller's goroutine.
type Cluster interface {
	// Find returns the session with the given process ID on any node, or nil if there is none.
	Find(ctx context.Context, pid int32) (*query.Target, error)
	// Activity returns the sessions of the other nodes, and a warning for each node that did not list them.
	Activity(ctx context.Context) ([]query.Activity, []*sqlstate.Error, error)
	// LeaderLocks returns the lock table of the leader, if that is another node and it answers. As on the leader, the
	// owner of a lock equals a process ID only if the session is on this node.
	LeaderLocks(ctx context.Context) ([]engine.LockState, bool)
}

// Find returns this node's session with the given process ID, or nil if there is none.
func (r *Registry) Find(pid int32) *query.Target {
	e, backend := r.find(pid)
	if e == nil {
		return nil
	}

	start := e.start
	role := e.login.OID
	return &query.Target{
		Start:     start,
		Role:      role,
		Superuser: engine.Access{Catalog: backend.Catalog()}.Superuser(role),
		Signal:    func(terminate bool) (bool, error) { return r.Signal(pid, start, terminate), nil },
	}
}

// Signal cancels the statement of this node's session with the given process ID and start time, or terminates the
// session. It reports whether there is such a session.
func (r *Registry) Signal(pid int32, start int64, terminate bool) bool {
	switch e, _ := r.find(pid); {
	case e == nil, e.start != start:
		return false
	case terminate:
		e.member.Terminate(errTerminated())
	default:
		e.member.Cancel()
	}

	return true
}

// errTerminated returns the error for a session that another session terminates.
func errTerminated() *sqlstate.Error {
	return sqlstate.Fatalf(sqlstate.AdminShutdown, "terminating connection due to administrator command")
}

// host is the query.Host of one session. It adds what the other nodes know to the Registry.
type host struct {
	*Registry
	caller *Entry
	notice func(*sqlstate.Error)
}

// Host returns the registry as the session's statements see it. Warnings for the client are passed to notice.
func (e *Entry) Host(notice func(*sqlstate.Error)) query.Host { return host{e.registry, e, notice} }

// Find implements query.Host. It notices if a statement cancels or terminates its own session, so that the
// statement can fail.
func (h host) Find(pid int32) (*query.Target, error) {
	if pid == h.caller.pid {
		h.caller.SignaledSelf = true
	} else if h.Cluster != nil {
		ctx := h.caller.member.Context()
		t, err := h.Cluster.Find(ctx, pid)
		if err != nil {
			return nil, ctx.ClientError(err)
		}
		return t, nil
	}

	return h.Registry.Find(pid), nil
}

// ClusterActivity implements query.Host.
func (h host) ClusterActivity() ([]query.Activity, error) {
	if h.Cluster == nil {
		return h.Activity(), nil
	}

	ctx := h.caller.member.Context()
	list, warnings, err := h.Cluster.Activity(ctx)
	if err != nil {
		return nil, ctx.ClientError(err)
	}

	for _, w := range warnings {
		h.notice(w)
	}

	list = append(list, h.Activity()...)
	slices.SortFunc(list, func(a, b query.Activity) int { return cmp.Compare(a.PID, b.PID) })
	return list, nil
}

// Locks implements query.Host. If a follower gets no answer from the leader, it returns only the locks of its
// own sessions.
func (h host) Locks() []query.Lock {
	if h.Cluster != nil {
		if table, ok := h.Cluster.LeaderLocks(h.caller.member.Context()); ok {
			return h.locksWith(table, true)
		}
	}
	return h.localLocks()
}

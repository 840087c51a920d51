// Package waitgraph finds the sessions at the roots of lock waits.
package waitgraph

import (
	"cmp"
	"slices"

	"seqd/server/sql/query"
)

// Group holds the sessions that wait for one session, directly or through others.
type Group struct {
	// Root is the process ID of a session that holds a lock and is not waiting for one. It is 0 if the waits lead to no
	// such session.
	Root     int32
	Held     query.Lock   // The oldest request that waits for Root itself.
	Shared   bool         // Another session blocks such a request too.
	Deadlock bool         // The waits lead to a cycle.
	Waits    []query.Lock // The requests, oldest first.
}

// ByRoot groups the waiting requests among the rows of pg_locks. A session that waits for several others is in only one
// group. The largest group comes first. The running time is that of a sort, however long a queue is.
func ByRoot(locks []query.Lock) (groups []Group) {
	g := newGraph(locks)
	index := map[end]int{}
	for _, w := range g.requests {
		e := g.follow(w.PID)
		i, ok := index[e]
		if !ok {
			i = len(groups)
			index[e] = i
			groups = append(groups, Group{Root: e.root, Deadlock: e.deadlock})
		}

		group := &groups[i]
		group.Waits = append(group.Waits, w)
		if edge := g.edges[w.PID]; e.root != 0 && edge.to == e.root && group.Held.PID == 0 {
			group.Held = w
			group.Shared = edge.shared
		}
	}

	slices.SortStableFunc(groups, func(a, b Group) int { return cmp.Compare(len(b.Waits), len(a.Waits)) })
	return groups
}

// Confirm clears the Root and Deadlock of each group whose cause was not there in an earlier reading, which began at
// the given time, in Unix microseconds.
//
// One reading cannot tell a session that keeps a lock from one whose turn has just come. Its rows are also not read at
// the same instant. But locks are granted in order, so a root has not released its lock if it blocks a request that was
// already waiting when the root held that lock before.
func Confirm(groups, earlier []Group, began int64) {
	type cause struct {
		end
		lock object
	}

	causeOf := func(g *Group) cause { return cause{end{g.Root, g.Deadlock}, objectOf(&g.Held)} }
	before := map[cause]bool{}
	for i := range earlier {
		before[causeOf(&earlier[i])] = true
	}

	for i := range groups {
		if g := &groups[i]; !before[causeOf(g)] || max(g.Held.WaitStart, g.Waits[0].WaitStart) > began {
			*g = Group{Waits: g.Waits}
		}
	}
}

// edge leads from a waiting session to a session that blocks it, or to 0 if there is none.
type edge struct {
	to     int32
	shared bool // Another session holds a conflicting lock too.
}

// end is where a chain of waits ends.
type end struct {
	root     int32
	deadlock bool
}

type graph struct {
	requests []query.Lock   // One for each waiting session, oldest first.
	edges    map[int32]edge // By the process ID of the waiting session.
	ends     map[int32]end  // The results of follow.
}

// object identifies what a lock protects.
type object struct {
	kind                       string
	database, relation, hi, lo uint32
	sub                        int16
}

func objectOf(l *query.Lock) object {
	return object{l.Type, uint32(l.Database), uint32(l.Relation), l.Class, l.Object, l.Sub}
}

func newGraph(locks []query.Lock) *graph {
	g := &graph{edges: map[int32]edge{}, ends: map[int32]end{}}
	for _, l := range locks {
		if _, seen := g.edges[l.PID]; !l.Granted && !seen {
			g.edges[l.PID] = edge{}
			g.requests = append(g.requests, l)
		}
	}

	slices.SortFunc(g.requests, func(a, b query.Lock) int {
		return cmp.Or(cmp.Compare(a.WaitStart, b.WaitStart), cmp.Compare(a.PID, b.PID))
	})

	// For each object, keep the locks that best explain a wait: holders that are not waiting, then other holders, then
	// the front of the queue. Three of each mode are enough to find two that belong to other sessions.
	candidates := map[object][]*query.Lock{}
	for _, w := range g.requests {
		candidates[objectOf(&w)] = nil
	}

	consider := func(l *query.Lock) {
		list, wanted := candidates[objectOf(l)]
		same := 0
		for _, other := range list {
			if other.Mode == l.Mode {
				same++
			}
		}
		if wanted && same < 3 {
			candidates[objectOf(l)] = append(list, l)
		}
	}

	for _, waiting := range []bool{false, true} {
		for i := range locks {
			if l := &locks[i]; l.Granted && g.waits(l.PID) == waiting {
				consider(l)
			}
		}
	}

	for i := range g.requests {
		consider(&g.requests[i])
	}

	for _, w := range g.requests {
		g.edges[w.PID] = g.edgeOf(w, candidates[objectOf(&w)])
	}

	return g
}

func (g *graph) waits(pid int32) bool {
	_, ok := g.edges[pid]
	return ok
}

func (g *graph) edgeOf(w query.Lock, candidates []*query.Lock) (e edge) {
	if w.Type == "transactionid" { // pg_locks does not list the locks on rows and names.
		for _, pid := range w.Blockers {
			if !g.waits(pid) && e.to != 0 && !g.waits(e.to) {
				e.shared = true
			} else if e.to == 0 || !g.waits(pid) {
				e.to = pid
			}
		}
		return e
	}

	for _, l := range candidates {
		switch {
		case l.PID == w.PID || l.PID == e.to || !l.Stops(w):
		case e.to == 0:
			e.to = l.PID
		case l.Granted:
			e.shared = true
		}
	}

	return e
}

// follow returns the end of the chain of waits that starts at a session.
func (g *graph) follow(pid int32) end {
	if !g.waits(pid) {
		return end{root: pid}
	}

	e, known := g.ends[pid]
	if !known {
		g.ends[pid] = end{deadlock: true} // The result if the chain returns to this session.
		e = g.follow(g.edges[pid].to)
		g.ends[pid] = e
	}

	return e
}

package raftfsm

import (
	"cmp"
	"slices"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/raftfsm/codec"
	"seqd/raftfsm/lease"
)

const (
	// maxOutcomes is the number of request results stored per requesting node. If a node has more requests in
	// flight, its oldest requests can no longer be retried.
	maxOutcomes = 4096
	// A gateway is a node process that sends requests to the leader. A restarted node counts as a new gateway.
	// maxGateways is the number of gateways whose request results are stored. At the limit, the least recently used
	// gateway is evicted. Its process has most likely exited long ago.
	maxGateways = 1024
)

// putMember adds, updates or removes the record of a cluster member.
func putMember(c *codec.Cluster, m *codec.PutMember) {
	i, found := slices.BinarySearchFunc(c.Members, m.ID, func(x codec.Member, id string) int {
		return cmp.Compare(x.ID, id)
	})
	list := slices.Clone(c.Members) // a snapshot may share the old slice
	switch {
	case m.Gone && found:
		list = slices.Delete(list, i, i+1)
	case m.Gone:
	case found:
		list[i] = m.Member
	default:
		list = slices.Insert(list, i, m.Member)
	}

	c.Members = list
}

// The function remembered looks up the result of an already executed request, so that a retry is not executed
// again. If the stored result has been evicted, the returned result has an "outcome unknown" error. The request is
// not executed in that case either, because that could cause duplicate values.
func remembered(c *codec.Cluster, id codec.Request) (codec.Outcome, bool) {
	g := gateway(c, id.Gateway)
	if g == nil {
		return codec.Outcome{}, false
	}
	if i, found := outcome(g, id.Counter); found {
		return g.Results[i], true
	}

	if id.Counter < g.Below {
		err := sqlstate.New(sqlstate.StatementCompletionUnknown, "the outcome of the statement is unknown").
			WithDetail("The request was sent to the leader again, but the result of the first attempt is no longer stored.")
		return codec.Outcome{Counter: id.Counter, Result: engine.Result{Err: err}}, true
	}

	return codec.Outcome{}, false
}

// remember stores the result of a request that was executed at the given Raft log index.
func remember(c *codec.Cluster, index uint64, id codec.Request, r engine.Result, wait codec.OfflineWait) {
	g := gateway(c, id.Gateway)
	if g == nil {
		g = addGateway(c, id.Gateway)
	}

	g.Used = index
	i, _ := outcome(g, id.Counter)
	o := codec.Outcome{Counter: id.Counter, Result: r, Offline: wait}
	if i == len(g.Results) {
		g.Results = append(g.Results, o)
	} else { // Insert into a copy, because a snapshot may share the slice.
		g.Results = slices.Insert(slices.Clone(g.Results), i, o)
	}

	if n := len(g.Results) - maxOutcomes; n > 0 {
		g.Below = max(g.Below, g.Results[n].Counter)
	}

	acknowledge(g, id.AckBelow)
}

// updateResult stores the real result of a request that was applied in the background. It replaces the placeholder
// that was stored when the request was queued. It modifies a copy of the slice, because a snapshot may share the
// original.
func updateResult(c *codec.Cluster, id codec.Request, r engine.Result, wait codec.OfflineWait) {
	g := gateway(c, id.Gateway)
	if g == nil {
		return // the stored results of the requesting node have been evicted in the meantime
	}
	if i, found := outcome(g, id.Counter); found {
		g.Results = slices.Clone(g.Results)
		g.Results[i].Result = r
		g.Results[i].Offline = wait
	}
}

// acknowledge discards the stored results of the requests whose counter is less than the given value. The node that
// sent them has promised not to retry them.
func acknowledge(g *codec.Gateway, below uint64) {
	g.Below = max(g.Below, below)
	i, _ := outcome(g, g.Below)
	g.Results = g.Results[i:]
	if len(g.Results) == 0 {
		g.Results = nil
	}
}

func gateway(c *codec.Cluster, id uint64) *codec.Gateway {
	if i, found := findGateway(c, id); found {
		return &c.Gateways[i]
	}
	return nil
}

func findGateway(c *codec.Cluster, id uint64) (int, bool) {
	return slices.BinarySearchFunc(c.Gateways, id, func(g codec.Gateway, id uint64) int {
		return cmp.Compare(g.ID, id)
	})
}

func addGateway(c *codec.Cluster, id uint64) *codec.Gateway {
	if len(c.Gateways) >= maxGateways {
		oldest := 0
		for i, g := range c.Gateways {
			if g.Used < c.Gateways[oldest].Used {
				oldest = i
			}
		}
		c.Gateways = slices.Delete(c.Gateways, oldest, oldest+1)
	}

	i, _ := findGateway(c, id)
	c.Gateways = slices.Insert(c.Gateways, i, codec.Gateway{ID: id})
	return &c.Gateways[i]
}

func outcome(g *codec.Gateway, counter uint64) (int, bool) {
	return slices.BinarySearchFunc(g.Results, counter, func(o codec.Outcome, n uint64) int {
		return cmp.Compare(o.Counter, n)
	})
}

// forkCluster returns a copy of c that later commands do not affect.
//
// Invariant: the slices that the copy still shares with c are only appended to or replaced, never modified in
// place.
func forkCluster(c *codec.Cluster) *codec.Cluster {
	fork := *c
	fork.Gateways, fork.Archive = slices.Clone(c.Gateways), c.Archive.Fork()
	return &fork
}

// noteReservations updates the recorded size of the largest reservation of sequence values. It does nothing while
// the cluster uses log format 1. The snapshots of that format lack the size, and all nodes must have the same state. It
// ignores time-ordered sequences, which skip nearly all of their reserved values. It also ignores offline sequences,
// whose large node caches would raise the default skip of all other sequences.
func noteReservations(c *codec.Cluster, catalog *engine.Catalog, r engine.Result) {
	if c.Format < engine.CatalogFormat {
		return
	}

	for i := range r.Effects {
		e := &r.Effects[i]
		if e.Kind == engine.EffectReserved && e.Block.Count() > c.Largest &&
			!catalog.TimeOrdered(e.ID) && catalog.Offline(e.ID) == 0 {
			c.Largest = e.Block.Count()
		}
	}
}

// Format returns the cluster's format (see engine.BaseFormat). It takes no lock, so that an append to the Raft log can
// call it without waiting for Apply.
func (f *FSM) Format() uint64 { return f.format.Load() }

// LargestReservation returns the number of values in the largest reservation ever applied, or 0 if it is unknown.
func (f *FSM) LargestReservation() uint64 {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.state.Largest
}

// Members returns the records of the cluster's members, sorted by ID.
func (f *FSM) Members() []codec.Member {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return slices.Clone(f.state.Members)
}

// Lease returns the most recent leader lease in the Raft log.
func (f *FSM) Lease() lease.Record {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.state.Lease
}

package daemon

import (
	"seqd/cmd/seqd/daemon/admin"
	"seqd/cmd/seqd/daemon/console"
	"seqd/engine"
	"seqd/raftfsm/codec"
)

// eachOffline calls visit for each offline sequence. It does nothing on a single node.
func (x *runningServer) eachOffline(visit func(*engine.Database, *engine.Sequence, admin.OfflineSequence)) {
	all := x.access.member.forward.OfflineStatus()
	catalog := x.node.Catalog()
	for _, s := range all {
		db, ok := catalog.DatabaseByOID(s.ID.Database)
		if !ok {
			continue
		}

		seq, ok := db.SequenceByOID(s.ID.Sequence)
		if !ok {
			continue
		}

		schema, _ := db.SchemaByOID(seq.Schema)
		visit(db, seq, admin.OfflineSequence{
			Database: db.Name,
			Schema:   schema.Name,
			Name:     seq.Name,
			Period:   s.Period,
			Lease:    s.Lease,
			Cached:   s.Cached,
			Lasts:    s.Lasts,
			Limited:  s.Limited,
		})
	}
}

// offline returns the data for the offline metrics and for /readyz?offline.
func (x *runningServer) offline() (o admin.Offline) {
	x.eachOffline(func(_ *engine.Database, _ *engine.Sequence, s admin.OfflineSequence) {
		o.Sequences = append(o.Sequences, s)
	})
	o.Unconfirmed = unconfirmedChanges(x.node.Offline(), len(o.Sequences))
	return o
}

// unconfirmedChanges counts the unconfirmed changes. Every cluster records the removal of a node, but the record
// is of no interest unless the cluster has, or just had, offline sequences.
func unconfirmedChanges(state codec.OfflineState, sequences int) int {
	for _, change := range state.Unconfirmed {
		if sequences > 0 || change.Node == "" {
			return len(state.Unconfirmed)
		}
	}
	return 0
}

// consoleOffline converts the state of an offline sequence for the web console.
func consoleOffline(s admin.OfflineSequence) console.Offline {
	return console.Offline{Period: s.Period, Remaining: s.Remaining(), Lasts: s.Lasts, TooSmall: s.TooSmall()}
}

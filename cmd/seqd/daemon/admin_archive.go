package daemon

import (
	"math"
	"time"

	"seqd/cmd/seqd/daemon/admin"
	"seqd/cmd/seqd/daemon/console"
	"seqd/cmd/seqd/tools/status"
	"seqd/engine"
	"seqd/raftfsm/archive/attachment"
	"seqd/raftfsm/peer"
	"seqd/raftfsm/usage"
)

// inUseFor is how long a sequence counts as in use after a call. The time stands still during an outage of the archive,
// so that a sequence that has stopped stays visible.
const inUseFor = 10 * time.Minute

// archiveSource is the part of a node that describes its archive.
type archiveSource interface {
	ArchiveStatus() *peer.ArchiveStatus
	ArchiveMargin(engine.SequenceID) (left, margin uint64)
	Catalog() *engine.Catalog
}

func (x *runningServer) archiveState() *admin.Archive {
	return describeArchive(x.node, x.access.member.usage.RecentRates)
}

// describeArchive adds the sequence whose margin is the shortest to a node's status. It returns nil without an archive.
func describeArchive(n archiveSource, rates func(within time.Duration) []usage.Recent) *admin.Archive {
	s := n.ArchiveStatus()
	if s == nil {
		return nil
	}

	a, catalog := &admin.Archive{ArchiveStatus: *s, Lasts: math.Inf(1)}, n.Catalog()
	if s.State != peer.ArchiveAttached {
		return a
	}

	for _, r := range rates(s.Age + inUseFor) {
		db, ok := catalog.DatabaseByOID(r.ID.Database)
		if !ok {
			continue
		}

		seq, ok := db.SequenceByOID(r.ID.Sequence)
		if !ok {
			continue
		}

		left, margin := n.ArchiveMargin(r.ID)
		if !s.Unavailable {
			left = margin // The next write archives every change and reservation.
		}

		var lasts float64
		if left > 0 {
			lasts = float64(left) / r.PerSecond
			if seq.Values() == engine.TimeValues {
				lasts += max(0, attachment.Window-s.Age).Seconds()
			}
		}

		if lasts < a.Lasts {
			schema, _ := db.SchemaByOID(seq.Schema)
			a.Lasts, a.Database, a.Sequence = lasts, db.Name, shownName(schema.Name, seq.Name)
		}
	}

	return a
}

// consoleArchive combines this node's view of the archive, which may be nil, with the problems of all nodes.
func consoleArchive(a *admin.Archive, view *status.View) (c console.Archive) {
	if a != nil {
		c = console.Archive{
			State:    string(a.State),
			Attached: a.State == peer.ArchiveAttached,
			Age:      a.Age,
			Database: a.Database,
			Sequence: a.Sequence,
			Lasts:    a.Lasts,
		}
	}

	for _, p := range view.ArchiveProblems() {
		c.Problems = append(c.Problems, console.ArchiveProblem{Text: p.Text, Remedy: p.Remedy, Outage: p.Outage})
	}

	return c
}

package archive

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"seqd/protocol/sqlstate"
	"seqd/raftfsm/archive/attachment"
	"seqd/raftfsm/hold"
)

// PostgreSQL copies the archive to its standbys, and more than one server can become writable: an old primary can boot
// again after a failover, or a standby can be promoted for a drill. Neither an address nor a timeline tells these two
// apart, but the records do. This file compares the copies for a restore, and choice.go does so for a cluster.

// These are the times for which a survey waits for further servers.
const (
	// briefly is for a running leader, whose requests are waiting. It has all data, and its next survey is thorough.
	briefly = 500 * time.Millisecond
	// thoroughly is for a process that depends on the archive to learn what is current.
	thoroughly = Timeout
)

// patience returns how long a survey waits for the remaining servers once it has found a writable copy.
func patience(hurried bool) time.Duration {
	if hurried {
		return briefly
	}
	return thoroughly
}

// candidate is a copy with the decoded header of its tip, which is zero if the copy is empty.
type candidate struct {
	Copy
	header
	written int64 // When the tip was appended, in milliseconds since 1970 by this process's clock.
}

// view is a decoded Survey. It has at least one primary.
type view struct {
	copies   []candidate
	silent   []string
	rejected []string // The hosts that are running, but could not take over.
	failed   []string
	failure  error
}

// survey reads all copies, and fails unless it can read one on a primary. A copy whose tip cannot be decoded counts as
// silent and rejected. A standby's copy is left out if its tip has no stamp, and a standby of another PostgreSQL system
// counts as rejected.
func survey(ctx context.Context, store Store, patience time.Duration, wall func() time.Time) (view, error) {
	ctx, cancel := context.WithTimeout(ctx, 3*Timeout) // A new connection takes several round trips.
	defer cancel()

	s, err := store.Survey(ctx, patience)
	if err != nil {
		return view{}, couldNot("read", err)
	}

	v := view{silent: s.Silent, rejected: s.Rejected, failed: s.Failed, failure: s.Failure}
	for _, c := range s.Copies {
		var r record
		if !c.Tip.empty() {
			r, err = decode(c.Tip)
			if err != nil {
				v.silent = append(v.silent, c.Host)
				v.rejected = append(v.rejected, c.Host)
				v.failure = err
				continue
			}
		}

		if !c.Standby || r.stamp != (stamp{}) { // Without a stamp, it is unknown which primary a standby follows.
			written := wall().Add(-c.Age).UnixMilli()
			v.copies = append(v.copies, candidate{Copy: c, header: r.header, written: written})
		}
	}

	if !v.has(candidate.primary) {
		return view{}, v.failure
	}

	for _, c := range s.Copies {
		if c.Standby && !v.hasPrimaryFor(c) {
			v.rejected = append(v.rejected, c.Host)
			v.failure = cmp.Or(v.failure, errForeignStandby(c.Server))
		}
	}

	return v, nil
}

func (v view) where(match func(candidate) bool) []candidate {
	return slices.DeleteFunc(slices.Clone(v.copies), func(c candidate) bool { return !match(c) })
}

func (v view) has(match func(candidate) bool) bool { return slices.ContainsFunc(v.copies, match) }

// hasPrimaryFor reports whether the view has a primary that the given standby could be following.
func (v view) hasPrimaryFor(standby Copy) bool {
	return v.has(func(c candidate) bool { return c.primary() && c.Origin.SameSystem(standby.Origin) })
}

// missed reports whether the survey has tried in vain to reach the server on which an earlier one had found c.
func (v view) missed(c candidate) bool {
	return slices.Contains(v.silent, c.Host) || slices.Contains(v.failed, c.Server)
}

func (c candidate) primary() bool  { return !c.Standby }
func (c candidate) writable() bool { return c.Unwritable == nil }

// native reports whether the tip was written to this very copy, or may have been. Otherwise the server has inherited
// it.
func (c candidate) native() bool { return c.primary() && !c.origin.Differs(c.Origin) }

// writtenTo returns the origin to which the tip was appended. Without a stamp, that is taken to be the copy's own.
func (c candidate) writtenTo() attachment.Origin { return cmp.Or(c.origin, c.Origin) }

// began returns when the tip's cluster began to write to the copy, or a later time if that is unknown.
func (c candidate) began() int64 { return cmp.Or(int64(c.arrived), c.written) }

// compareProgress orders copies of one history by how much of it they have. If that is the same, a writable copy is
// the greater. After that, the copy on the server that wrote the tip is, because only there does a restore fence a
// cluster that is still running.
func compareProgress(a, b candidate) int {
	return cmp.Or(
		cmp.Compare(a.index, b.index),
		cmp.Compare(a.Number, b.Number),
		compareBools(a.writable(), b.writable()),
		compareBools(!a.empty() && a.native(), !b.empty() && b.native()),
		cmp.Compare(a.Origin.Timeline, b.Origin.Timeline),
	)
}

// compareBools orders false before true.
func compareBools(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}

	return -1
}

// compareRecency orders any two copies. The indexes of different clusters have no order.
func compareRecency(a, b candidate) int {
	if a.cluster == b.cluster || a.empty() || b.empty() {
		return compareProgress(a, b)
	}
	return cmp.Compare(a.written, b.written)
}

// newest returns the most recent of the matching copies, of which there must be one. It fails if two clusters have
// written to different copies at the same time, because only the operator knows which of them has served the clients.
func (v view) newest(match func(candidate) bool) (candidate, error) {
	copies := v.where(match)
	last := slices.MaxFunc(copies, compareRecency)
	for _, c := range copies {
		otherCluster := !c.empty() && c.cluster != last.cluster
		if otherCluster && c.written > last.began() {
			return last, errForked(last, c)
		}
	}

	return last, nil
}

// forRestore returns the copy from which a new cluster continues: the newest writable one or, if none is writable, the
// newest on a primary. It fails like newest.
func (v view) forRestore() (candidate, error) {
	if !v.has(candidate.writable) {
		return v.newest(candidate.primary) // The append will say what is wrong.
	}
	return v.newest(candidate.writable)
}

// newerThan returns a copy that has more recent records than c, the copy to restore. Such a copy is not writable, or it
// would have been chosen instead.
func (v view) newerThan(c candidate) (candidate, bool) {
	for _, other := range v.copies {
		// A standby that is read after its running primary can be slightly ahead.
		if other.hasRecordsAfter(c) && !other.followsRunning(c) {
			return other, true
		}
	}

	return candidate{}, false
}

// hasRecordsAfter reports whether c has more recent records than other. If their clusters differ, the indexes have no
// order, and c is more recent if its cluster began to write after the tip of other was appended.
func (c candidate) hasRecordsAfter(other candidate) bool {
	switch {
	case c.empty():
		return false
	case c.cluster == other.cluster:
		return c.index > other.index
	}

	return c.began() > other.written
}

// followsRunning reports whether c is a standby of the given copy, and that copy was written within quietPeriod.
func (c candidate) followsRunning(primary candidate) bool {
	follows := c.Standby && c.origin == primary.origin
	running := primary.native() && primary.Age < quietPeriod
	return follows && running
}

// decide returns whether a restore of c starts on hold, and why. The parameter "stated" is true if the operator knows
// that c has every record.
func (v view) decide(c candidate, stated bool) hold.Decision {
	newer, _ := v.newerThan(c)

	// The witness is the copy to which the tip was written, if the survey has found it.
	witness := c
	writers := v.where(func(other candidate) bool { return other.Link == c.Link && other.native() })
	if len(writers) > 0 {
		witness = writers[0]
	}

	return hold.Decide(hold.Facts{
		Stated: stated,
		Record: hold.Record{
			Server:    c.Server,
			Newer:     newer.Server,
			Silent:    strings.Join(v.silent, ", "),
			Stamped:   c.stamp != stamp{},
			Owed:      c.owed != 0,
			WrittenTo: c.origin,
			FoundIn:   witness.Origin,
			Restarted: witness.Restarted,
		},
	})
}

// unwritable returns the error for copies that could be continued, but are all read-only.
func (v view) unwritable(copies []candidate) error {
	c := slices.MaxFunc(copies, func(a, b candidate) int { return compareBools(a.primary(), b.primary()) })
	e := *sqlstate.From(c.Unwritable)
	e.Message = c.Server + ": " + e.Message
	if v.failure != nil {
		e.Message += "; " + sqlstate.From(v.failure).Message
	}

	return couldNot("write to", &e)
}

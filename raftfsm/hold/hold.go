// Package hold decides whether a new history starts on hold, and tells the operator how to end the hold. A new history
// is a cluster that continues from a copy of another cluster's data. Package engine enforces the hold.
//
// There is one rule: a new history starts on hold, unless seqd has proof that nothing was lost, or the operator has
// stated it. Only an archive can provide that proof. What seqd cannot read is unknown, and proves nothing.
//
// These are all the ways to start a new history, with the statement that each accepts:
//
//	Backup      seqd restore                          omitting --hold
//	Survivor    seqd cluster recover                  omitting --hold
//	Merge       seqd cluster recover --merge          omitting --hold
//	Archive     seqd restore --from-archive           --complete
//	Superseded  removing --archive from every voter   none
//
// The other ways to leave a history continue from no copy that seqd knows of, and so do not come here:
//
//   - An outdated archive is saved with seqd backup --archive, and is then a Backup.
//   - A replaced node copies the data of a running cluster.
//   - seqd cluster detach is the operator's statement that the disks are current. If the archive later refutes it, the
//     cluster stops, and its hint leads to a Survivor. Superseded is the way out that release 0.7.0 has offered.
//   - A dump loses no allocation of its target. Sequences that it leaves incomplete are suspended one by one.
//   - Empty nodes wait, and a copy of a data directory does not start, until the operator starts a new history.
//   - A reverted disk looks like a restart. Only an archive or another node can tell, and it then stops the cluster.
package hold

import (
	"fmt"

	"seqd/raftfsm/archive/attachment"
)

// Source is the kind of copy from which a new history continues.
type Source uint8

// These are the sources. The package comment says how each is used.
const (
	Backup Source = iota
	Survivor
	Merge
	Archive
	Superseded
)

// Facts holds what is known about the copy.
type Facts struct {
	Source Source
	Stated bool // The operator has stated that no hold is needed.

	// Unfinished is set if a backup or a data directory is on hold itself. An archive needs no such fact, because it
	// also restores the earlier hold, with every sequence that has been resumed.
	Unfinished bool
	Unmerged   bool // A merge could not continue after some sequence of another data directory.
	Record     Record
}

// Record describes the last record of an archive.
type Record struct {
	Server string // The server on which it was found.
	Newer  string // A read-only server that has later records, if any.

	// Stamped is false for a record of release 0.6.0, to which none of the following fields apply.
	Stamped bool
	Owed    bool // Its writer was still replacing records that PostgreSQL may have lost.
	// WrittenTo identifies the table to which the record was appended. FoundIn identifies the table that has it now,
	// which is the same one if the writer's server has answered.
	WrittenTo, FoundIn attachment.Origin
	Restarted          bool // The server of FoundIn has started since the record was appended.
}

// Decision says how a new history starts.
type Decision struct {
	Hold   bool
	Proven bool   // Nothing was lost. If Hold is false too, seqd relies on the operator.
	Reason string // A clause that can follow "because".
}

// Decide applies the rule. The operator's statement prevents a hold, except in the four cases that are checked first.
// Those are the cases in which evidence of a loss overruled the statement in release 0.7.0.
func Decide(f Facts) Decision {
	r := f.Record

	switch {
	case f.Source == Superseded:
		return held("the archive has data that the cluster lacks")
	case f.Unfinished:
		return held("the data is from a cluster that was still on hold")
	case f.Unmerged:
		return held("some sequences could not be merged")
	case r.Newer != "":
		return held("%s has newer records than %s, but is not writable", r.Newer, r.Server)
	}

	var d Decision
	switch f.Source {
	case Backup:
		d = held("a backup lacks the values that were returned after it was taken")
	case Survivor:
		d = held("the node may lack the last values that its cluster returned")
	case Merge:
		d = held("the last values that the cluster returned may be in none of the data directories")
	default:
		d = r.decide()
	}

	if f.Stated {
		d.Hold = false
	}

	return d
}

// decide returns the decision for an archive whose last record is r. It accepts one proof that nothing was lost: the
// server that stored the record has been running ever since. A record of release 0.6.0 proves nothing, but causes no
// hold.
func (r Record) decide() Decision {
	was := r.WrittenTo
	is := r.FoundIn

	switch {
	case !r.Stamped: // Such an archive restores as it did in its release.
		return Decision{Reason: "the records are from release 0.6.0, and cannot show whether PostgreSQL has lost any"}
	case r.Owed:
		return held("PostgreSQL may have lost records, and the cluster had not finished writing them again")
	case was.Timeline == 0 || is.Timeline == 0:
		return held("the role could not read PostgreSQL's timeline, which would show a failover")
	case was.System == 0 || is.System == 0:
		return held("the role could not read PostgreSQL's system identifier, " +
			"which would show a move to another server")
	case was.System != is.System:
		return held("the table has been moved to another PostgreSQL installation since the last record, " +
			"as pg_upgrade or a dump does")
	case was.Timeline != is.Timeline:
		return held("PostgreSQL has failed over or was recovered since the last record (from timeline %d to %d)",
			was.Timeline, is.Timeline)
	case was.Differs(is):
		return held("the table has been copied or loaded from a dump since the last record")
	case r.Restarted:
		return held("PostgreSQL has restarted since the last record, " +
			"and may have been set back to a snapshot or replaced by a standby")
	}

	return Decision{Proven: true, Reason: "PostgreSQL has been running ever since the last record"}
}

// held returns the decision to start on hold, with a formatted reason.
func held(format string, args ...any) Decision {
	return Decision{Hold: true, Reason: fmt.Sprintf(format, args...)}
}

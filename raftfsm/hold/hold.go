// Package hold decides whether a new history starts on hold, and tells the operator how to end the hold. A new history
// is a cluster that continues from a copy of another cluster's data. Package engine enforces the hold.
//
// There is one rule: a new history starts on hold, unless it comes from an archive, and either seqd has proof that
// nothing was lost, or the operator has stated it with --complete. Evidence of a loss overrules that statement. What
// seqd cannot read is unknown, and proves nothing.
//
// Only seqd restore --from-archive therefore needs a decision. These ways to start a new history always have a hold:
//
//   - seqd restore with a file.
//   - seqd cluster recover, with or without --merge.
//   - Removing --archive from every voter of a superseded cluster.
//
// The other ways to leave a history continue from no copy that seqd knows of, and so do not come here:
//
//   - An outdated archive is saved with seqd backup --archive, and is then a file like any other.
//   - A closed or incomplete archive cannot be restored.
//   - A replaced node copies the data of a running cluster.
//   - seqd cluster detach is the operator's statement that the disks are current. If the archive later refutes it, the
//     cluster stops, and its hint leads to a recovery.
//   - A dump loses no allocation of its target. Sequences that it leaves incomplete are suspended one by one.
//   - Empty nodes wait, and a copy of a data directory does not start, until the operator starts a new history.
//   - A reverted disk looks like a restart. Only an archive or another node can tell, and it then stops the cluster.
package hold

import (
	"fmt"

	"seqd/raftfsm/archive/attachment"
)

// Facts holds what is known about an archive.
type Facts struct {
	Stated     bool // The operator has stated that the archive has every record.
	Unfinished bool // The archived cluster was on hold itself.
	Record     Record
}

// Record describes the last record of an archive.
type Record struct {
	Server string // The server on which it was found.
	Newer  string // A read-only server that has later records, if any.
	Silent string // The servers that could not be read, if any.

	// Stamped is false for a record of release 0.6.0, to which none of the following fields apply.
	Stamped bool
	Owed    bool // Its writer had log entries that this copy lacks, or was a restore that needed a hold.
	// WrittenTo identifies the table to which the record was appended. FoundIn identifies the table that has it now,
	// which is the same one if the writer's server has answered.
	WrittenTo, FoundIn attachment.Origin
	Restarted          bool // The server of FoundIn has started since the record was appended.
}

// Decision says how a new history starts.
type Decision struct {
	Hold      bool
	Proven    bool   // Nothing was lost. If Hold is false too, seqd relies on the operator.
	Overruled bool   // There is a hold in spite of the operator's statement.
	Reason    string // A clause that can follow "because".
}

// Decide applies the rule.
func Decide(f Facts) Decision {
	if d := f.evidence(); d.Hold {
		d.Overruled = f.Stated
		return d
	}

	d := f.Record.proof()
	if f.Stated {
		d.Hold = false
	}

	return d
}

// evidence returns a hold if the archive itself shows that it lacks something. The operator's statement is about
// PostgreSQL's commits, and cannot refute that.
func (f Facts) evidence() Decision {
	switch r := f.Record; {
	case f.Unfinished:
		return held("the lost cluster was still on hold")
	case r.Newer != "":
		return held("%s has newer records than %s, but is not writable", r.Newer, r.Server)
	case r.Owed:
		return held("PostgreSQL may have lost records and the cluster had not finished writing them again, " +
			"or a restore that needed a hold was interrupted")
	}

	return Decision{}
}

// proof returns a hold unless an archive whose last record is r proves that nothing was lost. It accepts one proof: the
// server that stored the record has been running ever since, and no other can have taken over.
func (r Record) proof() Decision {
	was := r.WrittenTo
	is := r.FoundIn

	switch {
	case !r.Stamped:
		return held("the records are from release 0.6.0, and cannot show whether PostgreSQL has lost any")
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
	case r.Silent != "":
		return held("%s cannot be read, and has later records if it has been the primary since", r.Silent)
	}

	return Decision{Proven: true, Reason: "PostgreSQL has been running ever since the last record"}
}

// held returns the decision to start on hold, with a formatted reason.
func held(format string, args ...any) Decision {
	return Decision{Hold: true, Reason: fmt.Sprintf(format, args...)}
}

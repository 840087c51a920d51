package hold

import "seqd/engine"

// Procedure returns the three steps of every recovery, as an instruction that can follow a condition. Only the second
// step depends on the situation.
func Procedure(start string) string {
	return "follow " + engine.RestoreProcedure + ": (1) stop the clients and all nodes; (2) " + start +
		", and repeat any lost changes; (3) end any hold with seqd advance --resume"
}

// These are the usual arguments of Procedure. FromArchive does not name the cluster's ID, which the operator must get
// together with the time of the archive's last write.
const (
	FromBackup   = "run seqd restore FILE --hold"
	FromSurvivor = "run seqd cluster recover --hold on a remaining node"
	FromMerge    = "run seqd cluster recover --hold with --merge DIR for every other node"
	FromDetached = "run seqd cluster recover --hold on one node, drop the table seqd_archive"
	FromArchive  = "start all nodes with empty data directories, restore the archive as seqd health then says"
)

// Effect and Remedy explain a hold to the operator.
const (
	Effect = "nextval fails for every sequence that has not been resumed, including new ones"
	Remedy = "finish " + engine.RestoreProcedure + ": keep the old cluster and the clients stopped, repeat any lost changes, " +
		"and end the hold with seqd advance --resume"
)

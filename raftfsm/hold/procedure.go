package hold

import "seqd/engine"

// Restore tells the operator to replace the cluster, and can follow a condition. It names no command, because only the
// manual's table chooses the source of a restore. The rest of a message should state what the table asks about.
const Restore = "stop the clients and all nodes that have data, and follow " + engine.RestoreProcedure

// ActiveMessage and EndedMessage are the messages in the server log, which the web console recognizes.
const (
	ActiveMessage = "the cluster is on hold after a restore or a recovery"
	EndedMessage  = "the hold has ended"
)

// Effect and Remedy explain a hold to the operator.
const (
	Effect = "nextval fails for every sequence that has not been resumed, worker IDs cannot be leased, " +
		"and only superusers can change rows"
	Remedy = "keep the old cluster and the clients stopped, repeat any lost changes, " +
		"and end the hold with seqd advance ids.yaml --resume, " +
		"or with SELECT seqd.end_hold() if no sequence is suspended and all counters in rows are current (" +
		engine.RestoreProcedure + ")"
)

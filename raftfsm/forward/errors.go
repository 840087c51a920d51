package forward

import (
	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/raftfsm/peer"
)

// errNoLeader returns the error for a request that could not reach a leader. It includes the reason for the outage,
// if this node knows it.
func (b *Backend) errNoLeader(cause error) *sqlstate.Error {
	h := b.node.Health()
	message := "could not reach the cluster leader"
	hint := "Try again in a moment. The cluster can elect a leader only if a quorum (a majority of its voting nodes) is running and connected."
	switch h.Reason {
	case peer.ReasonDiskFull, peer.ReasonNoLeader:
		// While other nodes can serve, the error stays 57P03, after which clients try one of them.
		switch nodeIsFull, clusterIsFull := b.node.OutOfSpace(); {
		case clusterIsFull:
			return sqlstate.New(sqlstate.DiskFull,
				"could not write to the Raft log of a quorum: No space left on device").
				WithDetail("%s.", h.Detail).WithHint(peer.FullDisksHint)
		case nodeIsFull:
			message = "the disk of this node is full"
			hint = "Free some space on the file system of the data directory."
		}
	case peer.ReasonDiskHung:
		message = "the disk of this node does not respond"
		hint = "Check the storage of the data directory."
	case peer.ReasonFenced:
		return sqlstate.New(sqlstate.CannotConnectNow, "the cluster is fenced, because its archive has newer data").
			WithDetail("%s.", h.Detail).
			WithHint("Connect to the cluster that has the newer data, or follow %s.", engine.RestoreProcedure)
	case peer.ReasonDiffers:
		message = "this node does not serve, because its data differs from the cluster's"
		hint = "Use another node."
	case peer.ReasonWrongArchive:
		message = "this node does not serve, because its archive belongs to another cluster"
		hint = "Run seqd health to see the remedy."
	case peer.ReasonUnconfirmed:
		message = "the cluster has stopped, because its replicas differ"
		hint = "Run seqd health to see the remedy."
	case peer.ReasonArchive:
		message = "the cluster leader is waiting for the archive"
		hint = "Run seqd health to see the cause."
	case peer.ReasonBehind:
		message = "this node has not caught up with the cluster leader"
		hint = "Try again in a moment. If the error persists, check the network from the leader to this node."
	}

	e := sqlstate.New(sqlstate.CannotConnectNow, message).
		WithHint("%s To connect to a node that can serve, list all nodes in the "+
			"connection string and add target_session_attrs=read-write (JDBC: targetServerType=primary).", hint)
	if !h.OK() {
		e = e.WithDetail("%s.", h.Detail)
	}

	// Do not attach a cause that says that the request's outcome is unknown. That warning matters only for requests
	// that change state, and policy.outcome adds it to their errors separately.
	if sqlstate.OutcomeOf(cause) != sqlstate.Unknown {
		e.Cause = cause
	}

	return e
}

func errInvalidRequest(kind byte, cause error) *sqlstate.Error {
	return sqlstate.Errorf(sqlstate.ProtocolViolation, "invalid request of type %d from another node: %w", kind, cause)
}

func errNoSequence(id engine.SequenceID) *sqlstate.Error {
	return sqlstate.Errorf(sqlstate.UndefinedTable, "could not open relation with OID %d", id.Sequence)
}

package node

import (
	"context"
	"errors"

	"seqd/protocol/sqlstate"
	"seqd/raftfsm/codec"
)

// A node stops if it encounters a command or field that it does not understand, so a new command or field may be
// proposed only when every member supports it. The cluster's format is the newest format version that all members
// support. The leader raises it with a log entry, after asking every member for its current version. Versions
// reported earlier are not trusted, because a member may have been downgraded since. The format never decreases. An
// unreachable member blocks the upgrade until it returns or is removed.

// formatEvery is the number of ticks of manageMembership between attempts to raise the format.
const formatEvery = 6

// Format returns the cluster's format version, according to the log entries applied on this node.
func (n *Node) Format() uint64 {
	if n.config.Seams.Mistakes.OldMoves {
		return 2
	}
	return n.fsm.Format()
}

// raiseFormat raises the cluster's format to the newest version that all members support. If a member prevents an
// upgrade, the error names it.
func (n *Node) raiseFormat(term uint64, stop <-chan struct{}) error {
	now := n.fsm.Format()
	if now >= uint64(n.config.maxFormat()) {
		return nil
	}
	common, err := n.commonFormat()
	if common <= now {
		return err
	}
	_, failed := n.log(codec.Entry{Term: term, Format: common}, stop)
	return errors.Join(failed, err)
}

// commonFormat asks every member for its version and returns the lowest. It returns 0 if any member does not
// respond.
func (n *Node) commonFormat() (common uint64, err error) {
	common = uint64(n.config.maxFormat())
	for _, x := range n.servers() {
		if string(x.ID) == n.identity.Node {
			continue
		}
		ctx, cancel := context.WithTimeout(context.Background(), askTimeout)
		status, failed := n.config.Peer.Admin(string(x.Address)).StatusHere(ctx)
		cancel()
		switch {
		case failed != nil:
			return 0, sqlstate.Errorf(sqlstate.CannotConnectNow, "could not get the format version of node %q: %w", x.ID, failed)
		case status.Node != string(x.ID):
			return 0, sqlstate.Errorf(sqlstate.CannotConnectNow, "address %s belongs to node %q, not %q", x.Address, status.Node, x.ID)
		}
		if version := uint64(status.Version); version < common {
			common = version
			err = sqlstate.Errorf(sqlstate.FeatureNotSupported, "node %q supports only data formats up to %d", x.ID, version)
		}
	}
	return common, err
}

// require returns an error unless the cluster has at least the given format. It first tries to raise the format if
// necessary.
func (n *Node) require(format, term uint64) error {
	if n.fsm.Format() >= format {
		return nil
	}
	err := n.raiseFormat(term, n.leave)
	if n.fsm.Format() >= format {
		return nil
	}
	refusal := codec.ErrOldFormat(n.fsm.Format())
	if err != nil {
		refusal = refusal.WithDetail("%s", err.Error())
	}
	return refusal
}

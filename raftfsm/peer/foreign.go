package peer

import "net"

// ForeignCall describes an authenticated connection from a member of a cluster to which this node does not belong.
type ForeignCall struct {
	From Identity
	Host string // The caller's IP address.
	// Leads answers the handshake, waits for the other node's first Raft message, and reports whether only a leader
	// sends such a message. It is nil unless the connection is for Raft. If Leads is called, the other node sees a
	// broken connection instead of a refusal.
	Leads func() bool
	// Supersede makes the refusal say that this node's cluster has replaced the caller's. See SupersededBy.
	Supersede func()
}

// supersededText precedes the ID of the new cluster in such a refusal. The caller acts on it, so it must never change.
const supersededText = "a restore or a recovery has replaced the caller's cluster by cluster "

// SupersededBy returns the cluster that has replaced this node's, if that is why a connection was refused.
func SupersededBy(err error) (cluster string, ok bool) { return cutRefusal(err, supersededText) }

// The first byte of a message of hashicorp/raft's network transport is its type.
const (
	raftAppendEntries   = 0
	raftInstallSnapshot = 2
)

// HandleForeign sets the function that is called during the handshake of each ForeignCall. The function cannot
// change whether the connection is admitted.
func (t *Transport) HandleForeign(f func(ForeignCall)) { t.foreign.Store(&f) }

// reportForeign passes a connection to the function of HandleForeign if it comes from a member of another cluster. It
// reports whether that function has called ForeignCall.Leads, in which case the handshake must not be answered again.
// It also returns the result of the handshake, which is err unless that function has changed the reason.
func (t *Transport) reportForeign(conn net.Conn, s StreamType, own, from Identity, err error) (answered bool, _ error) {
	report := t.foreign.Load()
	fromOtherCluster := from.ClusterID != "" && from.ClusterID != own.ClusterID
	if report == nil || !fromOtherCluster {
		return false, err
	}

	call := ForeignCall{From: from, Supersede: func() { err = &Refused{Reason: supersededText + own.ClusterID} }}
	call.Host, _, _ = net.SplitHostPort(callerAddr(conn)) // The host is only for messages.

	if s == StreamRaft {
		// The handshake of released nodes does not say whether the caller leads, and they send nothing more unless the
		// answer has their own cluster ID. The message never reaches Raft and gets no response, so it has no effect.
		call.Leads = func() bool {
			answered = true
			b, err := appendOK(nil, Identity{ClusterID: from.ClusterID, NodeID: own.NodeID})
			if err != nil {
				return false
			}
			if _, err := conn.Write(b); err != nil {
				return false
			}

			var messageType [1]byte
			if err := fill(conn, messageType[:]); err != nil {
				return false
			}
			return messageType[0] == raftAppendEntries || messageType[0] == raftInstallSnapshot
		}
	}

	(*report)(call)
	return answered, err
}

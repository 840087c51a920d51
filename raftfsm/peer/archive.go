package peer

import (
	"context"
	"time"
)

// ArchiveState says whether a cluster has an archive. The values are a stable format.
type ArchiveState string

// These are the states of a cluster's archive.
const (
	ArchiveAttaching ArchiveState = "attaching" // The node has --archive, but the archive cannot be restored yet.
	ArchiveAttached  ArchiveState = "attached"  // The archive covers the cluster.
	ArchiveDetached  ArchiveState = "detached"  // The node still has --archive after seqd cluster detach.
	ArchiveFenced    ArchiveState = "fenced"    // The archive is ahead of the cluster, which will never serve again.
)

// ArchiveStatus is one node's view of the archive. It contains no credentials.
type ArchiveStatus struct {
	State ArchiveState `json:"state"`
	// Target names the cluster's archive. Option names the archive in this node's --archive, and is empty without one.
	Target string `json:"target"`
	Option string `json:"option"`
	// Margin is the largest number of values by which a sequence may be ahead of the archive.
	Margin uint64 `json:"margin"`
	// Age is the time since the last successful write began. It is 0 unless the cluster is attached.
	Age time.Duration `json:"age"`
	// Unavailable is true if the cluster is attached, and has been unable to write to the archive for five seconds.
	Unavailable bool `json:"unavailable,omitempty"`
	// Problem says what is wrong, in the style of Health.Detail. Remedy, in full sentences, may be empty.
	Problem string `json:"problem,omitempty"`
	Remedy  string `json:"remedy,omitempty"`
	// Pending says what the leader waits for before it attaches. That is no problem during a rolling restart.
	Pending string `json:"pending,omitempty"`
	// CanLead is true if the node could serve as leader without reaching the archive.
	CanLead bool `json:"can_lead,omitempty"`
	// StartIndex is the last index that was on the node's disk. It is 0 once the node has reached a serving leader.
	StartIndex uint64 `json:"start_index,omitempty"`
	// Reaches is true if the node has been able to read the archive for several seconds while it was Unavailable.
	Reaches bool `json:"reaches,omitempty"`
	// CutOff is true if the cluster is attached, and this follower has found that it could not use the
	// archive as leader.
	CutOff bool `json:"cut_off,omitempty"`
}

// CutOffFromArchive reports whether commits would stop if the node became the leader.
func (s Status) CutOffFromArchive() bool { return s.Archive != nil && s.Archive.CutOff }

// DetachReply describes the archive from which a cluster has been detached.
type DetachReply struct {
	Target string `json:"target"`
	// NotClosed says why the archive could not be closed against restores. It is empty if no restore is possible.
	NotClosed string `json:"not_closed,omitempty"`
	// Reattaches is true if the table was empty or missing, so that the cluster starts a new archive there.
	Reattaches bool `json:"reattaches,omitempty"`
}

// Detach detaches the cluster from its archive.
func (c *AdminClient) Detach(ctx context.Context) (reply DetachReply, err error) {
	err = c.call(ctx, AdminDetach, nil, &reply)
	return reply, err
}

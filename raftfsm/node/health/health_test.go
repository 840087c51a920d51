package health

import (
	"slices"
	"testing"
	"time"

	"seqd/raftfsm/peer"
)

// A change alters the facts of a follower that is healthy and has caught up.
type change func(*Facts)

func factsWith(changes ...change) Facts {
	f := Facts{Started: true, Contacted: true, CaughtUp: true, Sample: &Sample{Node: "A"}}
	for _, apply := range changes {
		apply(&f)
	}
	return f
}

func lostCommits(f *Facts) { f.LostCommits = "commits are lost" }
func stopping(f *Facts)    { f.Stopping = true }
func choosing(f *Facts)    { f.Choosing = true }
func opening(f *Facts) {
	f.Started = false
	f.Sample = nil
	f.Contacted = false
	f.CaughtUp = false
}
func refused(f *Facts)   { f.Refusal = "the archive is in use" }
func unchecked(f *Facts) { f.Sample = nil }
func uncontacted(f *Facts) {
	f.Sample = nil
	f.Contacted = false
	f.CaughtUp = false
}
func catchingUp(f *Facts)     { f.CaughtUp = false }
func archiveUnready(f *Facts) { f.ArchiveUnready = "wrong password" }

func leads(f *Facts) { f.Sample.Leads = true }
func alone(f *Facts) {
	f.Sample.Leads = true
	f.Sample.OnlyVoter = true
}

func differs(f *Facts) {
	f.Sample.Replica = peer.Health{Reason: peer.ReasonDiffers, Detail: "other data"}
}

func disputed(f *Facts) {
	f.Sample.Replica = peer.Health{Reason: peer.ReasonUnconfirmed, Detail: "a dispute"}
}

func blocked(f *Facts)     { f.Sample.Disk.Blocked = 9100 * time.Millisecond }
func hung(f *Facts)        { f.Sample.Disk.Hung = true }
func slow(f *Facts)        { f.Sample.Disk.Slow = 500 * time.Millisecond }
func almostFull(f *Facts)  { f.Sample.Disk.AlmostFull = true }
func awaitsSpace(f *Facts) { f.Sample.Disk.AwaitsSpace = true }

func fenced(f *Facts)    { f.Sample.Archive.Fenced = "newer data" }
func unrelated(f *Facts) { f.Sample.Archive.Unrelated = "another cluster" }
func objection(f *Facts) { f.Sample.Archive.Objection = "an objection" }
func undecided(f *Facts) {
	f.Sample.Archive.Objection = "unreadable"
	f.Sample.Archive.Undecided = true
}

func lapsed(f *Facts)      { f.Sample.Lapse = 5200 * time.Millisecond }
func uncommitted(f *Facts) { f.Sample.Leader.Uncommitted = 4200 * time.Millisecond }
func resigned(f *Facts)    { f.Sample.Leader.Resigned = true }
func applying(f *Facts)    { f.Sample.Leader.Step = "applying the Raft log" }

func behind(f *Facts) { f.Sample.Follower.Behind = true }
func lacksEntry(f *Facts) {
	f.Sample.Follower.Behind = true
	f.Sample.Follower.LacksEntry = true
}
func unreachable(f *Facts) { f.Sample.Follower.Unreachable = "B" }
func complaint(f *Facts)   { f.Sample.Follower.Complaint = "a complaint" }

func awaitsArchive(f *Facts) {
	f.Sample.Follower.Complaint = "a complaint"
	f.Sample.Follower.AwaitsArchive = true
}

func noQuorum(f *Facts) { f.Sample.Follower.NoLeader = "no quorum" }
func electing(f *Facts) {
	f.Sample.Follower.NoLeader = "an election"
	f.Sample.Follower.Electing = true
}

// What a node's clients experience.
const (
	served    = "are served"
	waiting   = "wait"
	elsewhere = "go elsewhere"
)

const (
	isBlocked   = "a write to the Raft log of node A has been blocked for 9s"
	isVerySlow  = "writes to the Raft log of node A are very slow"
	isFull      = "disk full: the Raft log of node A is waiting for free space"
	isBehind    = "this node has not caught up with the leader's Raft log"
	isElected   = "node A has been elected leader but is not serving"
	noContact   = "no contact with a leader for 5s"
	noCommit    = "node A is the leader but has not committed any entry for 4s"
	cannotReach = "this node receives heartbeats from the leader B but cannot reach its cluster port"
)

// released lists the verdicts of release 0.7.0, in their order of precedence. Most rows include the fault of a later
// row, which must not show.
var released = []struct {
	changes []change
	reason  peer.Reason
	detail  string
	clients string
}{
	{[]change{lostCommits, stopping}, peer.ReasonCommitsLost, "commits are lost", waiting},
	{[]change{opening, lostCommits}, peer.ReasonCommitsLost, "commits are lost", waiting},
	{[]change{stopping, choosing}, peer.ReasonStopping, "the server is shutting down", waiting},
	{[]change{stopping, differs}, peer.ReasonStopping, "the server is shutting down", elsewhere},
	{[]change{choosing, leads, objection, catchingUp}, peer.ReasonStarting,
		"the node is waiting for the other nodes that --join lists", waiting},
	{[]change{opening, refused}, peer.ReasonStarting, "the archive is in use", waiting},
	{[]change{opening}, peer.ReasonStarting, "the server is starting", waiting},
	{[]change{uncontacted}, peer.ReasonStarting, "no contact with a leader since startup", waiting},

	{[]change{differs}, peer.ReasonDiffers, "other data", elsewhere},
	{[]change{differs, alone, blocked, slow}, peer.ReasonDiffers, "other data", elsewhere},
	{[]change{disputed, catchingUp}, peer.ReasonUnconfirmed, "a dispute", waiting},
	{[]change{disputed, lapsed, electing, slow}, peer.ReasonUnconfirmed, "a dispute", waiting},
	{[]change{disputed, lapsed, noQuorum}, peer.ReasonUnconfirmed, "a dispute", elsewhere},
	{[]change{disputed, leads, blocked}, peer.ReasonUnconfirmed, "a dispute", elsewhere},
	{[]change{disputed, hung}, peer.ReasonUnconfirmed, "a dispute", waiting},
	{[]change{disputed, almostFull}, peer.ReasonUnconfirmed, "a dispute", waiting},

	{[]change{leads, blocked, awaitsSpace, slow}, peer.ReasonDiskHung, isBlocked, elsewhere},
	{[]change{alone, blocked, fenced}, peer.ReasonDiskHung, isBlocked, waiting},
	{[]change{blocked, hung}, peer.ReasonDiskHung, isBlocked, elsewhere},
	{[]change{blocked, lapsed}, peer.ReasonDiskHung, isBlocked, elsewhere},
	{[]change{blocked, behind}, peer.ReasonDiskHung, isBlocked, elsewhere},
	{[]change{blocked, unrelated}, peer.ReasonDiskHung, isBlocked, elsewhere},
	{[]change{hung, awaitsSpace}, peer.ReasonDiskHung, isVerySlow, waiting},
	{[]change{hung, lacksEntry}, peer.ReasonDiskHung, isVerySlow, elsewhere},
	{[]change{almostFull, slow}, peer.ReasonDiskFull, isFull, waiting},
	{[]change{almostFull, fenced}, peer.ReasonDiskFull, isFull, elsewhere},
	{[]change{awaitsSpace, lapsed}, peer.ReasonDiskFull, isFull, elsewhere},
	{[]change{alone, awaitsSpace, uncommitted}, peer.ReasonDiskFull, isFull, waiting},

	{[]change{fenced, unrelated}, peer.ReasonFenced, "newer data", elsewhere},
	{[]change{leads, fenced, objection, lapsed}, peer.ReasonFenced, "newer data", elsewhere},
	{[]change{unrelated, lapsed}, peer.ReasonWrongArchive, "another cluster", elsewhere},
	{[]change{leads, objection, catchingUp}, peer.ReasonArchive, "an objection", waiting},
	{[]change{leads, objection, lapsed, unrelated}, peer.ReasonArchive, "an objection", waiting},
	{[]change{leads, undecided, uncommitted}, peer.ReasonArchive, "unreadable", waiting},

	{[]change{leads, uncommitted, resigned}, peer.ReasonCannotCommit, noCommit, waiting},
	{[]change{leads, uncommitted, slow}, peer.ReasonCannotCommit,
		noCommit + "; node A has a slow disk (500ms per sync)", waiting},
	{[]change{leads, lapsed, resigned, applying}, peer.ReasonNoLeader, "node A is stepping down as leader", waiting},
	{[]change{leads, lapsed, applying}, peer.ReasonNoLeader,
		isElected + ", because it is applying the Raft log", waiting},
	{[]change{leads, lapsed}, peer.ReasonNoLeader, isElected, waiting},

	{[]change{lapsed, unreachable, complaint}, peer.ReasonLeaderUnreachable, cannotReach, elsewhere},
	{[]change{lapsed, awaitsArchive}, peer.ReasonArchive, "a complaint", waiting},
	{[]change{lapsed, complaint}, peer.ReasonCannotCommit, "a complaint", waiting},
	{[]change{lapsed, noQuorum}, peer.ReasonNoLeader, "no quorum", elsewhere},
	{[]change{lapsed, electing}, peer.ReasonNoLeader, "an election", waiting},
	{[]change{lapsed, lacksEntry, objection}, peer.ReasonNoLeader, noContact, waiting},
	{[]change{lacksEntry}, peer.ReasonBehind, isBehind, elsewhere},
	{[]change{behind, catchingUp}, peer.ReasonBehind, isBehind, waiting},

	{[]change{catchingUp, archiveUnready}, peer.ReasonStarting, "the node is catching up with the leader", served},
	{[]change{leads, undecided, catchingUp}, peer.ReasonStarting, "the node is catching up with the leader", served},
	{[]change{archiveUnready}, peer.ReasonStarting, "wrong password", served},

	// These resemble faults, but are none, or not yet.
	{nil, "", "", served},
	{[]change{unchecked}, "", "", served},
	{[]change{disputed}, "", "", served},
	{[]change{disputed, blocked}, "", "", served},
	{[]change{blocked, slow}, "", "", served},
	{[]change{leads, hung}, "", "", served},
	{[]change{leads, unrelated}, "", "", served},
	{[]change{leads, objection}, "", "", served},
	{[]change{leads, resigned, applying}, "", "", served},
	{[]change{unreachable, complaint}, "", "", served},
	{[]change{noQuorum}, "", "", served},
}

func TestReleasedVerdicts(t *testing.T) {
	var covered []peer.Reason

	for i, row := range released {
		f := factsWith(row.changes...)
		v := Of(f)

		clients := waiting
		if v.Available {
			clients = served
		}
		if f.Sample != nil && f.Sample.Stranded() {
			clients = elsewhere
		}

		if v.Reason != row.reason || v.Detail != row.detail || clients != row.clients {
			t.Errorf("row %d: got %s (%s), and clients %s; want %s (%s), and clients %s",
				i, v.Reason, v.Detail, clients, row.reason, row.detail, row.clients)
		}

		covered = append(covered, row.reason)
	}

	for _, reason := range peer.Reasons {
		if !slices.Contains(covered, reason) {
			t.Errorf("no row has the reason %s", reason)
		}
	}
}

// A follower takes any fault of the leader as a reason to send its own clients away.
func TestFaultOmitsStartingAndStopping(t *testing.T) {
	for i, row := range []struct {
		changes []change
		want    peer.Reason
	}{
		{[]change{leads, stopping}, ""},
		{[]change{uncontacted}, ""},
		{[]change{leads, catchingUp, archiveUnready}, ""},
		{[]change{leads, stopping, almostFull}, peer.ReasonDiskFull},
		{[]change{lostCommits, lapsed}, peer.ReasonNoLeader},
		{[]change{choosing}, peer.ReasonStarting},
	} {
		if got := Fault(factsWith(row.changes...)); got.Reason != row.want {
			t.Errorf("row %d: got %+v, want %q", i, got, row.want)
		}
	}
}

// Sessions ask before they tell a client that they are ready for a query.
func TestHealthyNodeAllocatesNothing(t *testing.T) {
	f := factsWith(leads)
	if n := testing.AllocsPerRun(10, func() { Of(f) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

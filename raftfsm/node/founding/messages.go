package founding

import (
	"fmt"
	"strings"

	"seqd/protocol/sqlstate"
	"seqd/raftfsm/hold"
)

// A remedy lists the way that can repeat values last. A command stands at its very end, so that it can be pasted. No
// remedy tells the operator to delete a directory, only to move it aside.

// EmptyPhrase is part of every reason for which a node with an empty data directory waits.
const EmptyPhrase = " is empty"

const elsewhere = "If the data is elsewhere, stop this server, and correct --data-dir or mount the volume. "

func wait(reason, remedy string) Decision {
	return Decision{Action: Wait, Reason: reason, Remedy: remedy}
}

// isEmpty begins the reason of an empty node.
func (f Facts) isEmpty() string {
	if f.Own.Dir == "" {
		return "this ephemeral node has no cluster"
	}
	return "the data directory " + f.Own.Dir + EmptyPhrase
}

// ifElsewhere begins the remedy of an empty node.
func (f Facts) ifElsewhere() string {
	if f.Own.Dir == "" {
		return ""
	}
	return elsewhere
}

func (f Facts) nothingFound() Decision {
	others := "If a running cluster has it, restart this server with --join. "
	if len(f.Peers) > 0 {
		others = "If other nodes have it, start them, and make sure that this node can reach them. "
	}
	if f.Archive != "" {
		others += "If an archive has it, check that --archive names that database. "
	}
	advance := "seqd advance ids.yaml --resume"
	if strings.HasPrefix(f.Own.Restore, "sudo ") {
		advance = "sudo " + advance
	}
	lost := "If it is lost, " + hold.Restore + `: on one node, run "` + f.Own.Restore + `", and then "` + advance + `". `
	first := "If this is the first start, "
	if f.Own.BeforeInit != "" {
		first += f.Own.BeforeInit + ", and "
	}

	switch {
	case f.Own.Dir == "":
		return wait(f.isEmpty()+", and has found none to join",
			"Start the other nodes. To create a new cluster, start one ephemeral node without --join")
	case f.Own.Nearby != "":
		return wait(f.isEmpty()+", but "+f.Own.Nearby+" holds seqd's data",
			elsewhere+others+lost+"For a new cluster, choose a directory that is neither inside nor above that one")
	case len(f.Peers) > 0:
		return wait(f.isEmpty()+", and no cluster was found at the addresses in --join",
			elsewhere+others+lost+first+"create the cluster on one node only: "+f.Own.Init)
	}

	return wait(f.isEmpty(), elsewhere+others+lost+first+"create the cluster: "+f.Own.Init)
}

func (f Facts) disturbed() Decision {
	return wait(fmt.Sprintf("the data directory %s has changed while this server was waiting: %v", f.Own.Dir, f.Own.Disturbed),
		"Restart the server when the directory is complete")
}

func (f Facts) joining(addrs []string) Decision {
	return Decision{
		Action: Join,
		Addrs:  addrs,
		Reason: f.isEmpty() + ", so this node is joining the cluster at " + strings.Join(addrs, ", "),
	}
}

// emptyAnd returns the wait of an empty node for an objection, or a problem with its archive.
func (f Facts) emptyAnd(problem error) Decision {
	e := sqlstate.From(problem)
	remedy := e.Hint
	if remedy == "" {
		remedy = "Check --archive and its PostgreSQL server."
	}
	return wait(f.isEmpty()+", and "+e.Message, f.ifElsewhere()+remedy)
}

// cannotRejoin returns the wait of an empty node that knows of a cluster, but of no leader.
func (f Facts) cannotRejoin(s survey) Decision {
	reason := ", and this node cannot rejoin its cluster yet: it was called by " + f.Own.Caller
	remedy := "Start that cluster's other nodes, so that it has a quorum. "
	anew := "To create a new cluster instead, stop all nodes of the old one, and move their data directories aside."
	if f.Own.Caller == "" {
		reason = ", and the cluster at " + s.leaderless[0].Addr + " has no leader"
	} else {
		anew += " Then " + f.Own.Release + "."
	}
	if len(f.Peers) == 0 {
		remedy = "To rejoin that cluster, restart this node with --join and the addresses of its nodes. "
	}

	return wait(f.isEmpty()+reason,
		f.ifElsewhere()+remedy+"If most of the nodes have lost their data, "+hold.Restore+". "+anew)
}

// objectionOf returns an error if a peer without a cluster knows of data that a new cluster would ignore. That includes
// an archive which this node does not name. A peer that would never join objects too.
func (f Facts) objectionOf(p Peer) error {
	if p.Status.Disturbed {
		return sqlstate.Errorf(sqlstate.CannotConnectNow, "the node at %s has found files in its data directory", p.Addr).
			WithHint("If they are complete, and that node does not continue by itself, restart it.")
	}
	if p.Status.Nearby != "" {
		return sqlstate.Errorf(sqlstate.CannotConnectNow, "the node at %s is empty, but has seqd's data in %s", p.Addr, p.Status.Nearby).
			WithHint("Correct that node's --data-dir, and restart it.")
	}

	if a := p.Status.Archive; a != nil && a.Option != f.Archive && a.Problem != "" {
		return sqlstate.Errorf(sqlstate.CannotConnectNow, "the node at %s objects to a new cluster: %s", p.Addr, a.Problem).
			WithHint("Give every node the same archive settings. That node's --archive names %s.", a.Option)
	}
	if p.Status.LacksJoin { // It would keep advising seqd init, and that would start a second cluster.
		return sqlstate.Errorf(sqlstate.CannotConnectNow, "the node at %s has no --join, so it would not join a cluster here", p.Addr).
			WithHint("Restart that node with the same --join. If it is meant to be the first node, follow seqd health there.")
	}

	return nil
}

const isAlone = "this node is the only member of its cluster"

// rejoin tells the operator how this node gives up its cluster.
func (f Facts) rejoin() string {
	return "stop this node, move its data directory " + f.Own.Dir + " aside, and start it again with --join"
}

// rival returns the failure of a node that has found a leader of another cluster, which may hold data.
func (f Facts) rival(p Peer) Decision {
	d := Decision{Action: Fail, Reason: "the node at " + p.Addr + " belongs to another cluster"}
	if f.Own.Kind == Unused {
		d.Reason += ", and this node's own cluster has not been used"
		d.Remedy = "Run seqd init only once, on one node. To join that cluster, " + f.rejoin()
		return d
	}

	const replace = "stop all nodes of that cluster, move their data directories aside, and start them again, so that they join this node. "
	const separate = "Do not remove --join unless the clusters are unrelated, because they could return the same values"
	if f.Own.Kind == Restored { // The backup or the archive still has this node's data.
		d.Reason += ", and this node has restored data"
		d.Remedy = "If that cluster is serving your clients, it has newer data: " + f.rejoin() + ". " +
			"Only if the restored data must replace it, " + replace + separate
		return d
	}

	d.Reason += ", and this node has data of its own"
	d.Remedy = "To keep this node's data, " + replace +
		"Only if that cluster has the data that your clients need, " + f.rejoin() + ". " + separate
	return d
}

// unusedRival returns the wait of a node that has found another cluster in which there is nothing to lose.
func (f Facts) unusedRival(p Peer) Decision {
	if f.Own.Kind == Unused {
		return wait("seqd init has created separate clusters on this node and on the node at "+p.Addr,
			"Run seqd init on one node only. Stop one of these two nodes, move its data directory aside, and start it again. "+
				"Leave the other nodes as they are, because they may have data")
	}
	return wait("this node has data, and the node at "+p.Addr+" has another cluster that has not been used",
		"Stop that node, move its data directory aside, and start it again with --join, so that it joins this node")
}

func (f Facts) leaderlessRival(p Peer) Decision {
	remedy := "If that cluster is not needed, stop its nodes, move their data directories aside, and start them again, so that they join this node."
	if f.Own.Kind == Unused {
		remedy = "If this node has lost that cluster's data, do not run seqd init. Instead, " + f.rejoin() +
			". If most of the nodes have lost their data, " + hold.Restore + ". " + remedy
	}
	return wait(isAlone+", and the node at "+p.Addr+" has the data of another cluster", remedy)
}

// called returns the wait of a node that has yielded to a caller while it was deciding.
func (f Facts) called() Decision {
	return wait("this node runs at the address of a member of another cluster: it was called by "+f.Own.Caller,
		"If that cluster has the data that your clients need, "+f.rejoin()+". If most of its nodes have lost their data, "+
			hold.Restore+". To keep this node's cluster instead, stop that cluster's nodes, and move their data directories aside. Then "+
			f.Own.Release+".")
}

func (f Facts) aloneAnd(problem error) Decision {
	e := sqlstate.From(problem)
	return wait(isAlone+", and "+e.Message, e.Hint)
}

func twinRuns(addr string) Decision {
	return Decision{
		Action: Fail,
		Reason: "the node at " + addr + " is running on a copy of this data directory, so both nodes would return the same values",
		Remedy: "Keep the node that clients have used last. Stop the other, move its data directory aside, and start it again",
	}
}

// startOthers is the remedy while nodes are silent. They may have the only data, so the operator must not empty them.
const startOthers = "Start the other nodes as they are, and do not empty their data directories. Those without data join this node."

func (f Facts) awaitingOthers(s survey, expected int) Decision {
	remedy := startOthers
	switch f.Own.Kind {
	case Unused:
		remedy += " If one of them has data, seqd init was a mistake: " + f.rejoin() + "."
	case Standalone:
		remedy += " To run this node standalone instead, remove --join."
	}

	return wait(fmt.Sprintf("%s, and is waiting for the nodes in --join: %d of %d have answered",
		isAlone, len(s.empty), expected-1), remedy)
}

func (f Facts) oldClusterMayRun(addrs []string) Decision {
	return wait("this node has restored data, and the old cluster may still be running at "+strings.Join(addrs, ", "),
		"Start the nodes at these addresses. If the old cluster then serves, it has newer data than this node. "+
			"Only if it is lost, start them with empty data directories, or remove them from --join and lower any --bootstrap-expect.")
}

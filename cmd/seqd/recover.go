package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"seqd/cmd/seqd/config"
	"seqd/cmd/seqd/owner"
	"seqd/protocol/phrase"
	"seqd/raftfsm/hold"
	"seqd/raftfsm/node/recovery"
	"seqd/raftfsm/node/storage"
	"seqd/raftfsm/peer"
)

// These timeouts limit the two steps of checking a member of the old cluster: connecting, and requesting its status.
var probeDialTimeout, probeStatusTimeout = 3 * time.Second, 3 * time.Second

// recoverCluster implements the command "seqd cluster recover", which creates a new cluster from one node's data.
// With --dry-run, or without --yes, it only shows what it would do.
func recoverCluster(c *config.Cluster, out io.Writer) error {
	t, _, err := dialer(c.TLS()) // Load the key first, because the owner of the data directory may be unable to read it.
	if err != nil {
		return err
	}
	defer t.Close()

	dir, err := owner.Of(c.Recover.DataDir, os.Stderr)
	if err != nil {
		return err
	}

	dir.KeepRootIfOwns(identityFile)
	return dir.Do(func() error { return recoverNode(c, t, out) })
}

func recoverNode(c *config.Cluster, t *peer.Transport, out io.Writer) error {
	interrupted := storage.RecoveryInterrupted(c.Recover.DataDir)
	if c.Recover.DryRun && interrupted {
		return fmt.Errorf("a recovery of %s was interrupted; to complete it, run the command with --hold --yes instead of --dry-run", c.Recover.DataDir)
	}

	s, err := recovery.OpenSurvivor(c.Recover.DataDir)
	if err != nil {
		return err
	}
	defer s.Close()

	if interrupted { // The directory now belongs to the new cluster, which has everything that was merged.
		fmt.Fprintln(out, "completed the interrupted recovery; to print the remaining steps, the command now recovers its result")
		c.Recover.Merge = nil
	}

	self := describeSurvivor(s, out)
	choice, differ, err := mergeOthers(s, c.Recover.Merge, out)
	if err != nil {
		return err
	}

	others := slices.DeleteFunc(slices.Clone(s.Members), func(x peer.NodeStatus) bool { return x.ID == s.Node })
	if err := requireDown(t, s, others, c.Recover.AssumeDown, out); err != nil {
		return err
	}
	if differ && s.Archive != "" && !c.Recover.Detach {
		return fmt.Errorf("replicas differ, so the archive %s may lack values too; nothing was changed. Repeat this command with --detach --hold", s.Archive)
	}
	if err := requireDetach(s.Cluster, s.Archive, c.Recover.Detach); err != nil {
		return err
	}
	if err := s.CheckSkip(c.Recover.Skip); err != nil {
		return err
	}

	options := recovery.Options{Skip: c.Recover.Skip, Hold: c.Recover.Hold}
	if !c.Recover.Confirmed() {
		fmt.Fprintf(out, `
With --yes, node %s becomes the only node of a new cluster. The other nodes can never rejoin it with
their data, and changes that did not reach this node are lost. %s
The old data is kept in a subdirectory named "before-…" in the data directory. The result would be:

%s
`, self, choice, s.Preview(options).Summary())

		warnDetached(s.Archive, os.Stderr)
		if c.Recover.DryRun {
			_, err := fmt.Fprintf(out, "Nothing was changed. To perform the recovery, replace --dry-run with --yes, and pass --hold --data-dir %s.\n", phrase.ShellPath(s.DataDir))
			return err
		}

		return fmt.Errorf("nothing was changed; pass --yes to perform the recovery, together with --hold --data-dir %s, or --dry-run for a preview", phrase.ShellPath(s.DataDir))
	}

	founded, err := s.Recover(options)
	if err != nil {
		return err
	}
	defer warnDetached(s.Archive, os.Stderr)

	return printFounded(out, founded)
}

// describeSurvivor prints what a data directory holds, and returns the description of its node.
func describeSurvivor(s *recovery.Survivor, out io.Writer) (self string) {
	self = (&peer.Status{Nodes: s.Members}).Describe(s.Node)
	fmt.Fprintf(out, "%s: node %s of cluster %s, Raft log up to entry %d of term %d, %s\n",
		s.DataDir, self, s.Cluster, s.Index, s.Term, phrase.Count(s.Sequences, "sequence"))

	if s.Warning != "" {
		fmt.Fprintf(out, "WARNING: %s\n", s.Warning)
	}

	return self
}

// divergence returns the evidence that the nodes have different histories, or "" if there is none.
func divergence(s *recovery.Survivor) string {
	switch {
	case s.LostCommit != "":
		return "the cluster has lost commits: " + s.LostCommit
	case s.Difference != "":
		return "replicas differ: " + s.Difference
	}

	return ""
}

// mergeOthers adds the data directories that --merge names. It returns the advice on which node to recover, and reports
// whether any node has found that replicas differ.
func mergeOthers(s *recovery.Survivor, dirs []string, out io.Writer) (choice string, differ bool, err error) {
	evidence, differ := divergence(s), s.Difference != ""
	read := map[string]bool{s.Node: true}
	for _, dir := range dirs {
		other, err := s.Merge(dir)
		if err != nil {
			return "", false, fmt.Errorf("--merge %s: %w", dir, err)
		}

		describeSurvivor(other, out)
		evidence, differ = cmp.Or(evidence, divergence(other)), differ || other.Difference != ""
		read[other.Node] = true
	}

	if evidence == "" && len(dirs) == 0 {
		return `If several nodes survived, recover
the one with the highest Raft term; if the terms are equal, choose the one with the highest log entry.`, false, nil
	}

	if evidence != "" {
		fmt.Fprintf(out, "WARNING: %s. Each node can have data that the others lack. Neither its Raft term nor this report shows which one is intact.\n", evidence)
	}

	for _, x := range s.Members {
		if !read[x.ID] {
			fmt.Fprintf(out, "WARNING: node %s is not merged. Unless it is lost, pass its data directory with --merge.\n", peer.Name(x.ID, x.Addr))
		}
	}

	if len(dirs) > 0 {
		fmt.Fprint(out, s.Differences())
	}

	return `Only this node's definitions, privileges
and rows are kept. Recover the node that has the changes you want, as --merge lists them, and repeat the others afterward.`, differ, nil
}

// probe is the result of checking whether one member of the old cluster is still running.
type probe struct {
	accepts bool // The member's address accepted a TCP connection.
	status  peer.Status
	err     error // The error from connecting or from requesting the status.
}

// probeMember checks whether a member is up by opening a plain TCP connection to it. It also requests the member's
// status, but only to make the output more informative. That request can fail for a member that is up, for example
// if the member is paused or uses other certificates.
func probeMember(t *peer.Transport, addr string) probe {
	conn, err := net.DialTimeout("tcp", addr, probeDialTimeout)
	if err != nil {
		return probe{err: err}
	}

	_ = conn.Close()
	ctx, cancel := context.WithTimeout(context.Background(), probeStatusTimeout)
	defer cancel()

	status, err := t.Admin(addr).StatusHere(ctx)
	return probe{accepts: true, status: status, err: err}
}

// requireDown prints the state of every other member, and returns an error unless all are down. A member normally
// counts as up if its address accepts connections. A member named by --assume-down counts as up only if it also
// identifies itself as a node of this cluster.
func requireDown(t *peer.Transport, s *recovery.Survivor, others []peer.NodeStatus, assumeDown []string, out io.Writer) error {
	for _, id := range assumeDown {
		if !slices.ContainsFunc(others, func(x peer.NodeStatus) bool { return peer.NameOf(x.ID) == id }) {
			return fmt.Errorf("--assume-down %q: the cluster has no other member with this node ID", id)
		}
	}

	probes := make([]probe, len(others))
	var probing sync.WaitGroup
	for i, x := range others {
		probing.Go(func() { probes[i] = probeMember(t, x.Addr) })
	}

	probing.Wait()
	var up []string
	var leader, hint string
	for i, x := range others {
		p := probes[i]
		where := peer.NameOf(x.ID) + " at " + x.Addr
		switch {
		case !p.accepts:
			fmt.Fprintf(out, "node %s does not accept connections, so it is considered down (%v)\n", where, p.err)
			continue
		case p.err == nil && p.status.ClusterID == s.Cluster:
			fmt.Fprintf(out, "node %s is RUNNING, and has applied Raft log entry %d in term %d\n", where, p.status.Applied, p.status.Term)
			if a := p.status.Archive; a == nil || a.State != peer.ArchiveFenced { // The leader of a fenced cluster never serves.
				leader = or(leader, p.status.Describe(p.status.Leader))
			}
		case slices.Contains(assumeDown, peer.NameOf(x.ID)):
			fmt.Fprintf(out, "node %s accepts connections, but is considered down because of --assume-down\n", where)
			continue
		case p.err != nil:
			fmt.Fprintf(out, "node %s ACCEPTS CONNECTIONS, but the handshake failed: %v\n", where, p.err)
			hint = "\nA node whose handshake failed may still be running. It may be paused, it may belong to another user, or its TLS settings may differ. To see the node's state, " +
				"repeat this command with the node's --config file. Alternatively, pass the node's --cluster-cert, --cluster-key and --cluster-ca. If the cluster does not use TLS, omit these three flags."
		case p.status.ClusterID == "":
			fmt.Fprintf(out, "node %s is RUNNING, and is waiting to join a cluster\n", where)
		default:
			fmt.Fprintf(out, "node %s is RUNNING in another cluster (%s). If that cluster is a recovered or restored copy of this one, do not recover again; join that cluster instead\n", where, p.status.ClusterID)
		}

		up = append(up, where)
	}

	switch {
	case len(up) > 0 && divergence(s) != "":
		return fmt.Errorf("cannot recover while other members are running (%s), and they may be repeating values. Nothing was changed. Keep every data directory, %s",
			strings.Join(up, ", "), hold.Restore)
	case leader != "":
		return fmt.Errorf("the cluster has a leader (node %s), so the cluster is working and needs no recovery. "+
			"Start this node as usual, or see \"Replacing a node that lost its data\" in docs/backup-and-recovery.md", leader)
	case len(up) > 0:
		return fmt.Errorf("cannot recover while other members accept connections (%s): two clusters would return the same values. "+
			"Nothing was changed. If the cluster has permanently lost its quorum, stop these nodes and try again.%s", strings.Join(up, ", "), hint)
	}

	return nil
}

package main

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"slices"

	"seqd/cmd/seqd/config"
	"seqd/cmd/seqd/owner"
	"seqd/protocol/phrase"
	"seqd/raftfsm/node/recovery"
	"seqd/raftfsm/node/storage"
	"seqd/raftfsm/peer"
)

// recoverCluster implements the command "seqd cluster recover", which creates a new cluster from one node's data.
// With --dry-run, or without --yes, it only shows what it would do.
func recoverCluster(c *config.Cluster, out io.Writer) error {
	// Load the key first, because the owner of the data directory may be unable to read it.
	t, _, err := dialer(c.TLS())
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

// recoverNode is the part of recoverCluster that runs as the owner of the data directory.
func recoverNode(c *config.Cluster, t *peer.Transport, out io.Writer) error {
	interrupted := storage.RecoveryInterrupted(c.Recover.DataDir)
	if c.Recover.DryRun && interrupted {
		return fmt.Errorf("a recovery of %s was interrupted; to complete it, run the command with --yes instead of --dry-run",
			c.Recover.DataDir)
	}

	s, err := recovery.OpenSurvivor(c.Recover.DataDir)
	if err != nil {
		return err
	}
	defer s.Close()

	if interrupted { // The directory now belongs to the new cluster, which has everything that was merged.
		fmt.Fprintln(out,
			"completed the interrupted recovery; to print the remaining steps, the command now recovers its result")
		c.Recover.Merge = nil
	}

	self := describeSurvivor(s, out)
	advice, differ, err := mergeOthers(s, c.Recover.Merge, out)
	if err != nil {
		return err
	}

	others := slices.DeleteFunc(slices.Clone(s.Members), func(m peer.NodeStatus) bool { return m.ID == s.Node })
	if err := requireDown(t, s, others, c.Recover.AssumeDown, out); err != nil {
		return err
	}
	if err := checkRecoverFlags(&c.Recover, s, differ); err != nil {
		return err
	}

	if !c.Recover.Confirmed() {
		return previewRecovery(&c.Recover, s, self, advice, out)
	}

	founded, err := s.Recover(recoveryOptions(&c.Recover))
	if err != nil {
		return err
	}
	if err := printFounded(out, founded); err != nil {
		return err
	}

	_, err = io.WriteString(out, "\n"+recoverySteps(founded.DataDir, s.Archive, founded.Skipped.Sequences > 0))
	return err
}

// checkRecoverFlags returns an error if the survivor cannot be recovered with the given flags. The argument differ is
// true if a node has found that replicas differ.
func checkRecoverFlags(c *config.Recover, s *recovery.Survivor, differ bool) error {
	if differ && s.Archive != "" && !c.Detach {
		return fmt.Errorf("replicas differ, so the archive %s may lack values too; nothing was changed. Repeat this command with --detach",
			s.Archive)
	}
	if err := requireDetach(s.Cluster, s.Archive, c.Detach); err != nil {
		return err
	}

	return s.CheckSkip(c.Skip)
}

func recoveryOptions(c *config.Recover) recovery.Options {
	return recovery.Options{Skip: c.Skip}
}

// previewRecovery prints what a recovery would do. Without --dry-run, it returns an error that asks for --yes.
func previewRecovery(c *config.Recover, s *recovery.Survivor, self, advice string, out io.Writer) error {
	fmt.Fprintf(out, `
With --yes, node %s becomes the only node of a new cluster. The other nodes can never rejoin it with
their data, and changes that did not reach this node are lost. %s
The old data is kept in a subdirectory named "before-…" in the data directory. The result would be:

%s
`, self, advice, s.Preview(recoveryOptions(c)).Summary())

	if s.Archive != "" {
		fmt.Fprintf(out, "The archive %s does not cover the new cluster.\n", s.Archive)
	}
	if c.DryRun {
		_, err := fmt.Fprintf(out,
			"Nothing was changed. To perform the recovery, replace --dry-run with --yes, and pass --data-dir %s.\n",
			phrase.ShellPath(s.DataDir))
		return err
	}

	return fmt.Errorf("nothing was changed; pass --yes to perform the recovery, together with --data-dir %s, or --dry-run for a preview",
		phrase.ShellPath(s.DataDir))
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
func mergeOthers(s *recovery.Survivor, dirs []string, out io.Writer) (advice string, differ bool, err error) {
	evidence := divergence(s)
	differ = s.Difference != ""
	read := map[string]bool{s.Node: true}
	for _, dir := range dirs {
		other, err := s.Merge(dir)
		if err != nil {
			return "", false, fmt.Errorf("--merge %s: %w", dir, err)
		}

		describeSurvivor(other, out)
		evidence = cmp.Or(evidence, divergence(other))
		differ = differ || other.Difference != ""
		read[other.Node] = true
	}

	if evidence == "" && len(dirs) == 0 {
		return `If several nodes survived, recover
the one with the highest Raft term; if the terms are equal, choose the one with the highest log entry.`, false, nil
	}

	if evidence != "" {
		fmt.Fprintf(out, "WARNING: %s. Each node can have data that the others lack. Neither its Raft term nor this report shows which one is intact.\n",
			evidence)
	}

	for _, m := range s.Members {
		if !read[m.ID] {
			fmt.Fprintf(out,
				"WARNING: node %s is not merged. Unless it is lost, pass its data directory with --merge.\n",
				peer.Name(m.ID, m.Addr))
		}
	}

	if len(dirs) > 0 {
		fmt.Fprint(out, s.Differences())
	}

	return `Only this node's definitions, privileges
and rows are kept. Recover the node that has the changes you want, as --merge lists them, and repeat the others afterward.`, differ, nil
}

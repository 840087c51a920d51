package main

import (
	"fmt"
	"io"
	"os"
	"path/filepath"

	"seqd/cmd/seqd/config"
	"seqd/raftfsm/node"
)

// remainingSteps summarizes the restore procedure of docs/backup.md, with the same numbers and titles. The order
// matters: a setval or RESTART that is repeated later would undo the steps that advance a sequence.
const remainingSteps = `
This data is not yet safe for clients. Continue with "Restore procedure" in docs/backup.md, in this order:
  3. Start the node on a private port. No node of the old cluster may be running.
       %s --data-dir %s --listen 127.0.0.1:6433 --cluster-listen off
  4. Repeat the lost changes. Do this first, because setval and RESTART can move a sequence back.
  5. Correct the counters. Load keys and request IDs, resume the sequences, and update counters in rows.
  6. Advance the sequences that seqd sync cannot check. These include time-ordered and shuffled ones.
  7. Run seqd sync. Continue only if it exits with status 0.
  8. Run seqd feed once, if you use it. Name all of its databases.
  9. Start the cluster. Stop the node, and start it with %s.
     Start the other nodes with empty data directories, and then the clients.
`

// printFounded reports what a restore or a recovery did, and what the operator must do next.
func printFounded(out io.Writer, f node.Founded) error {
	text := fmt.Sprintf("%s now holds node %s, the only member of the new cluster %s\n%s\n", f.DataDir, f.Node, f.Cluster, f.Summary())
	if path, err := f.WriteChecklist(); err != nil { // Only warn, because the new data directory is usable without the checklist.
		text += fmt.Sprintf("WARNING: could not write the checklist: %v\n", err)
	} else {
		text += fmt.Sprintf("The full checklist of sequences and tables is in %s.\n", path)
	}
	program, start := "seqd", "its usual options"
	if config.ServiceUserFor(f.DataDir) != "" {
		program, start = "sudo seqd", `"sudo systemctl start seqd"`
	}
	_, err := io.WriteString(out, text+fmt.Sprintf(remainingSteps, program, shellWord(f.DataDir), start))
	return err
}

// isRestored reports whether the server's data directory comes from a restore or a recovery.
func isRestored(c *config.Serve) bool {
	_, err := os.Stat(filepath.Join(c.DataDir, node.ChecklistFile))
	return err == nil && !c.Ephemeral
}

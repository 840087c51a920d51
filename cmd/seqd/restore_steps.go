package main

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"seqd/cmd/seqd/config"
	"seqd/raftfsm/node/recovery"
	"seqd/raftfsm/node/storage"
)

// remainingSteps summarizes the restore procedure of docs/backup-and-recovery.md, with the same numbers and titles. The order
// matters: a setval or RESTART that is repeated later would undo the steps that advance a sequence.
const remainingSteps = `
This data is not yet safe for clients. Continue with "Restore procedure" in docs/backup-and-recovery.md, in this order:
  3. Start the node on a private port. No node of the old cluster may be running.
       %s --data-dir %s --listen 127.0.0.1:6433 --cluster-listen off
  4. Repeat the lost changes. The data lacks all later DDL and setval calls, and these can move a sequence back.
  5. Correct the counters. Load keys and request IDs, resume the sequences, and update counters in rows.
  6. Advance the sequences that seqd sync cannot check. These include time-ordered and shuffled ones.
  7. Run seqd sync. Continue only if it exits with status 0.
  8. Run seqd feed once, if you use it. Name all of its databases.
  9. Start the cluster. Stop the node, and start it with %s.
     Start the other nodes with empty data directories, and then the clients.
`

// printFounded reports what a restore or a recovery did, and what the operator must do next.
func printFounded(out io.Writer, f recovery.Founded) error {
	var text strings.Builder
	fmt.Fprintf(&text, "%s now holds node %s, the only member of the new cluster %s\n%s", f.DataDir, f.Node, f.Cluster, f.Summary())
	path, err := f.WriteChecklist()
	if err == nil {
		fmt.Fprintf(&text, "The full checklist is in %s.\n", path)
	} else { // Only warn, because the new data directory is usable without the file.
		fmt.Fprintf(&text, "WARNING: could not write the checklist (%v), so it follows here:\n", err)
		_ = f.PrintChecklist(&text) // Writing to a strings.Builder cannot fail.
	}
	program, start := "seqd", "its usual options"
	if config.ServiceUserFor(f.DataDir) != "" {
		program, start = "sudo seqd", `"sudo systemctl start seqd"`
	}
	fmt.Fprintf(&text, remainingSteps, program, shellWord(f.DataDir), start)
	_, err = io.WriteString(out, text.String())
	return err
}

// isRestored reports whether the server's data directory comes from a restore or a recovery.
func isRestored(c *config.Serve) bool {
	_, err := os.Stat(filepath.Join(c.DataDir, storage.ChecklistFile))
	return err == nil && !c.Ephemeral
}

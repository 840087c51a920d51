package main

import (
	"fmt"
	"io"
	"strings"

	"seqd/cmd/seqd/config"
	"seqd/engine"
	"seqd/raftfsm/node/recovery"
)

// procedure summarizes the restore procedure, with the numbers and titles of the manual. The order matters: a setval
// or RESTART that is repeated later would undo the step that advances a sequence.
const procedure = `
This data is not yet safe for clients. ` + engine.RestoreProcedure + ` has the commands for these steps:
  1. Stop the old cluster and its clients. Make sure that lost nodes cannot come back.
  2. Start the new cluster, and repeat the lost changes. Unless this node is waiting already, start it with %s. Start any others with empty data directories.
     The data lacks all later DDL and setval calls. Repeat them now, because they can move a sequence back.
  3. Advance and resume the sequences. Users of worker IDs have extra steps. Otherwise, run:
       seqd advance ids.yaml --resume
     The file says where your IDs are stored; "seqd advance --draft DSN" prints a first draft.
     When the hold has ended, start the clients, and take a new backup.
`

// testCopy follows the procedure after a restore, whose first step would otherwise stop production for a rehearsal.
const testCopy = `
For a test copy, leave production running, and follow docs/backup.md#restoring-a-test-copy instead.
`

// rehearsal replaces testCopy if the backup was read from an archive, which is how an operator checks it.
// The operator may instead be replacing an outdated archive, which the new cluster would otherwise offer to restore.
const rehearsal = `
If this was a rehearsal, it has succeeded: the archive is intact. Skip these steps, leave the cluster running, and delete the copy.
Otherwise, once the old cluster has stopped, drop the table seqd_archive before you start the new nodes, and keep the backup file.
`

// procedureFor completes procedure for a new cluster.
func procedureFor(f recovery.Founded) string {
	how := "its usual options"
	if config.ServiceUserFor(f.DataDir) != "" {
		how = `"sudo systemctl start seqd"`
	}

	return fmt.Sprintf(procedure, how)
}

// printFounded reports what a restore or a recovery did, and what the operator must do next.
func printFounded(out io.Writer, f recovery.Founded) error {
	var text strings.Builder
	fmt.Fprintf(&text, "%s now holds node %s, the only member of the new cluster %s\n%s",
		f.DataDir, f.Node, f.Cluster, f.Summary())

	path, err := f.WriteChecklist()
	if err == nil {
		fmt.Fprintf(&text, "The full checklist is in %s.\n", path)
	} else { // Only warn, because the new data directory is usable without the file.
		fmt.Fprintf(&text, "WARNING: could not write the checklist (%v), so it follows here:\n", err)
		_ = f.PrintChecklist(&text) // Writing to a strings.Builder cannot fail.
	}

	text.WriteString(procedureFor(f))
	_, err = io.WriteString(out, text.String())
	return err
}

package main

import (
	"fmt"
	"io"
	"strings"

	"seqd/cmd/seqd/config"
	"seqd/raftfsm/node/recovery"
)

// procedure summarizes the restore procedure of docs/backup-and-recovery.md, with the same numbers and titles. The order
// matters: a setval or RESTART that is repeated later would undo the step that advances a sequence.
const procedure = `
This data is not yet safe for clients. "Restore procedure" in docs/backup-and-recovery.md has the commands for these steps:
  1. Stop the old cluster and its clients. Make sure that lost nodes cannot come back.
  2. Start the new cluster, and repeat the lost changes. %s
     The data lacks all later DDL and setval calls. Repeat them now, because they can move a sequence back.
  3. Advance and resume the sequences. Users of worker IDs or seqd feed have extra steps. Otherwise, run:
       seqd advance ids.yaml --resume
     The file says where your IDs are stored; "seqd advance --draft DSN" prints a first draft.
     %s
`

// rehearsal follows the procedure if the backup was read from an archive, which is how an operator checks it.
// The operator may instead be replacing an outdated archive, which the new cluster would otherwise offer to restore.
const rehearsal = `
If this was a rehearsal, it has succeeded: the archive is intact. Skip these steps, leave the cluster running, and delete the copy.
Otherwise, once the old cluster has stopped, drop the table seqd_archive before you start the new nodes, and keep the backup file.
`

// procedureFor completes procedure for a new cluster.
func procedureFor(f recovery.Founded) string {
	program, how := "seqd", "its usual options"
	if config.ServiceUserFor(f.DataDir) != "" {
		program, how = "sudo seqd", `"sudo systemctl start seqd"`
	}
	start := fmt.Sprintf("Start this node with %s, and any others with empty data directories.", how)
	if f.Held && f.Merged {
		return "\n" + start + ` Then continue with step 4 under "Replicas differ" in docs/runbook.md, which says what to check.` + "\n"
	}
	if f.Held {
		return fmt.Sprintf(procedure, start, "When the hold has ended, start the clients, and take a new backup.")
	}
	private := fmt.Sprintf(`Without --hold, nextval serves from the estimates at once, so start only this node, on a private port:
       %s --data-dir %s --listen 127.0.0.1:6433 --cluster-listen off`, program, shellWord(f.DataDir))
	return fmt.Sprintf(procedure, private, "Use the private port in it, and then stop the node. "+start+"\n     Then start the clients, and take a new backup.")
}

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
	text.WriteString(procedureFor(f))
	_, err = io.WriteString(out, text.String())
	return err
}
